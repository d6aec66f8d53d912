//! Writes a version in Go.

use super::schema::{Conversion, Field, Kind, Version, join, join_pairs};

fn exported(field: &Field) -> String {
    field.name[..1].to_uppercase() + &field.name[1..]
}

/// Declares the state, its records and its constructor, with names that contain `prefix`.
fn types(prefix: &str, fields: &[Field]) -> String {
    let type_of = |field: &Field| match &field.kind {
        Kind::Integer | Kind::Cents => "int".to_owned(),
        Kind::Wide => "float64".to_owned(),
        Kind::Text => "string".to_owned(),
        Kind::Flag => "bool".to_owned(),
        Kind::List => "[]int".to_owned(),
        Kind::Records(record) => format!("map[string]{prefix}{}", record.type_name),
    };
    let declare = |name: &str, fields: &[Field]| {
        let members =
            join(fields, "\n", |it| format!("{} {} `json:\"{}\"`", exported(it), type_of(it), it.name));
        format!("type {prefix}{name} struct {{\n{members}\n}}\n")
    };
    let initial = join(fields, "", |field| match field.kind {
        Kind::Records(_) => format!("{}: {}{{}}, ", exported(field), type_of(field)),
        _ if field.starts_true => format!("{}: true, ", exported(field)),
        _ => String::new(),
    });
    let records: String =
        fields.iter().filter_map(Field::record).map(|it| declare(it.type_name, &it.fields)).collect();
    let state = declare("State", fields);
    format!(
        "{records}{state}func new{prefix}State() *{prefix}State {{ return &{prefix}State{{{initial}}} }}\n"
    )
}

fn value(owner: &str, to: &Field, from: &Field) -> String {
    let value = format!("{owner}.{}", exported(from));
    match (&from.kind, &to.kind) {
        (Kind::Integer, Kind::Text) => format!("fmt.Sprint({value})"),
        (Kind::Integer, Kind::Cents) => format!("{value} * 100"),
        _ => value,
    }
}

/// Copies the variable `from` into the variable `to`, whose types have this prefix.
fn copy(prefix: &str, to: &[Field], from: &[Field]) -> String {
    let member = |to: &Field, from: &Field| format!("{}: {}", exported(to), value("it", to, from));
    join_pairs(to, from, "\n", |to, from| match to.record().zip(from.record()) {
        Some((new, old)) => format!(
            "for key, it := range from.{} {{ to.{}[key] = {prefix}{}{{{}}} }}",
            exported(from),
            exported(to),
            new.type_name,
            join_pairs(&new.fields, &old.fields, ", ", member)
        ),
        None => format!("to.{} = {}", exported(to), value("from", to, from)),
    })
}

fn convert(version: &Version, conversion: &Conversion) -> String {
    let test = format!("if version != {} {{ return glomers.ErrUnknownVersion }}", version.number - 1);
    format!(
        "{}func (to *State) Convert(version int, saved []byte) error {{
{}
var from OldState
if err := json.Unmarshal(saved, &from); err != nil {{ return err }}
{}
return nil
}}",
        types("Old", &conversion.old),
        if conversion.tests_version() { &test } else { "" },
        copy("", &version.fields, &conversion.inputs())
    )
}

pub fn source(version: &Version, edition: usize) -> String {
    let Version { number, fields, remark, .. } = version;
    let protocol = version.protocol();
    let types = types("", fields) + &types("Wire", &protocol);
    let (put, read) = (copy("", fields, &protocol), copy("Wire", &protocol, fields));
    let convert = version.conversion.as_ref().map(|it| convert(version, it)).unwrap_or_default();
    format!(
        r#"package main
import ("encoding/json"; "fmt"; "glomers")
{types}
{convert}
func main() {{
node, state := glomers.NewNode(), newState()
node.Migrate({number}, state)
node.Handle("put", func(msg glomers.Message) error {{
var body struct{{ State WireState }}
if err := json.Unmarshal(msg.Body, &body); err != nil {{ return fmt.Errorf("put: %w", err) }}
from, to := body.State, state
{put}
return node.Reply(msg, map[string]any{{"type": "put_ok", "remark": "{remark}"}})
}})
node.Handle("read", func(msg glomers.Message) error {{
from, to := state, newWireState()
{read}
return node.Reply(msg, map[string]any{{"type": "read_ok", "edition": {edition}, "state": to}})
}})
if err := node.Run(); err != nil {{ panic(err) }}
}}
"#
    )
}

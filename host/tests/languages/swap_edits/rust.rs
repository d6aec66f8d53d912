//! Writes a version in Rust.

use super::schema::{Conversion, Field, Kind, Version, join, join_pairs};

/// Declares the state and its records, with names that begin with `prefix`.
fn types(prefix: &str, fields: &[Field]) -> String {
    let declare = |name: &str, fields: &[Field], is_record: bool| {
        let members = join(fields, " ", |field| {
            let kind = match &field.kind {
                Kind::Integer | Kind::Cents => "i64",
                Kind::Wide => "f64",
                Kind::Text => "String",
                Kind::Flag => "bool",
                Kind::List => "Vec<i64>",
                Kind::Records(record) => &format!("BTreeMap<String, {prefix}{}>", record.type_name),
            };
            // `init` supplies the new fields of the state itself.
            let default = if is_record && field.is_new { "#[serde(default)] " } else { "" };
            format!("{default}{}: {kind},", field.name)
        });
        format!("#[derive(Default, Serialize, Deserialize)]\nstruct {prefix}{name} {{ {members} }}\n")
    };
    let records = fields.iter().filter_map(Field::record);
    records
        .map(|it| declare(it.type_name, &it.fields, true))
        .chain([declare("State", fields, false)])
        .collect()
}

fn value(owner: &str, to: &Field, from: &Field) -> String {
    let suffix = match (&from.kind, &to.kind) {
        (Kind::Integer, Kind::Text) => ".to_string()",
        (Kind::Integer, Kind::Cents) => " * 100",
        _ => ".clone()",
    };
    format!("{owner}.{}{suffix}", from.name)
}

/// Copies the variable `from` into the variable `to`, whose types have this prefix.
fn copy(prefix: &str, to: &[Field], from: &[Field]) -> String {
    join_pairs(to, from, "\n", |to, from| match to.record().zip(from.record()) {
        Some((new, old)) => format!(
            "for (key, it) in &from.{} {{ to.{}.insert(key.clone(), {prefix}{} {{ {} ..Default::default() }}); }}",
            from.name,
            to.name,
            new.type_name,
            join_pairs(&new.fields, &old.fields, " ", |to, from| format!(
                "{}: {},",
                to.name,
                value("it", to, from)
            ))
        ),
        None => format!("to.{} = {};", to.name, value("from", to, from)),
    })
}

fn convert(version: &Version, conversion: &Conversion) -> String {
    let test =
        format!("if version != {} {{ return Err(unknown_version::<Self>(version)); }}", version.number - 1);
    format!(
        "fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {{
{}
{}
let (from, mut to): (OldState, _) = (from_saved(saved)?, State::init(context)?);
{}
Ok(to)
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
    let initial =
        join(fields, "", |it| if it.starts_true { format!("{}: true, ", it.name) } else { String::new() });
    let (put, read) = (copy("", fields, &protocol), copy("Wire", &protocol, fields));
    let convert = version.conversion.as_ref().map(|it| convert(version, it)).unwrap_or_default();
    format!(
        r#"#![allow(unused)]
use std::collections::BTreeMap;
use guest_sdk::{{Context, Handler, Migrate, Node, Origin, Result, from_saved, unknown_version}};
use serde::{{Deserialize, Serialize}};
{types}
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {{ Put {{ state: WireState }}, Read }}
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {{ PutOk {{ remark: &'static str }}, ReadOk {{ edition: usize, state: WireState }} }}
impl Handler for State {{
type Request = Request;
type Response = Response;
fn init(_: &Context) -> Result<Self> {{ Ok(State {{ {initial}..Default::default() }}) }}
async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {{
if let Request::Put {{ state: from }} = request {{
let mut to = node.state();
{put}
return Ok(Response::PutOk {{ remark: "{remark}" }});
}}
let (from, mut to) = (node.state(), WireState::default());
{read}
Ok(Response::ReadOk {{ edition: {edition}, state: to }})
}}
}}
impl Migrate for State {{
const VERSION: u32 = {number};
{convert}
}}
guest_sdk::export!(State, migrate);
"#
    )
}

//! Writes a version in Python.

use super::schema::{Conversion, Field, Kind, Record, Version, join, join_pairs};

/// The annotation, and the function that makes the initial value.
fn type_of(field: &Field) -> (String, &'static str) {
    let plain = |name: &'static str| (name.to_owned(), name);
    match &field.kind {
        Kind::Integer | Kind::Cents => plain("int"),
        Kind::Wide => plain("float"),
        Kind::Text => plain("str"),
        Kind::Flag => plain("bool"),
        Kind::List => ("list[int]".to_owned(), "list"),
        Kind::Records(record) if record.is_literal => ("dict[str, dict]".to_owned(), "dict"),
        Kind::Records(record) => (format!("dict[str, {}]", record.type_name), "dict"),
    }
}

fn class(name: &str, fields: &[Field]) -> String {
    let members = join(fields, "\n", |field| {
        let (annotation, factory) = type_of(field);
        let default = match field.kind {
            Kind::Integer | Kind::Cents => "0",
            Kind::Wide => "0.0",
            Kind::Text => "''",
            Kind::Flag if field.starts_true => "True",
            Kind::Flag => "False",
            Kind::List | Kind::Records(_) => &format!("field(default_factory={factory})"),
        };
        format!("    {}: {annotation} = {default}", field.name)
    });
    format!("@dataclass\nclass {name}:\n{members}\n")
}

fn value(owner: &str, is_dict: bool, to: &Field, from: &Field) -> String {
    let value = match (is_dict, from.is_new) {
        (true, true) => format!("{owner}.get('{}')", from.name),
        (true, false) => format!("{owner}['{}']", from.name),
        (false, _) => format!("{owner}.{}", from.name),
    };
    match (&from.kind, &to.kind) {
        (Kind::Integer, Kind::Text) => format!("str({value})"),
        (Kind::Integer, Kind::Cents) => format!("{value} * 100"),
        _ => value,
    }
}

/// Creates a record from the variable `it`.
fn record(to: &Record, from: &Record, is_from_dict: bool) -> String {
    let members = join_pairs(&to.fields, &from.fields, ", ", |field, from| {
        let value = value("it", is_from_dict, field, from);
        if to.is_literal { format!("'{}': {value}", field.name) } else { format!("{}={value}", field.name) }
    });
    if to.is_literal { format!("{{{members}}}") } else { format!("{}({members})", to.type_name) }
}

/// The new value of a top-level field. If its owner is a dict, so are its records.
fn top_level(owner: &str, is_dict: bool, to: &Field, from: &Field) -> String {
    let value = value(owner, is_dict, to, from);
    match to.record().zip(from.record()) {
        Some((new, old)) => {
            format!("{{key: {} for key, it in {value}.items()}}", record(new, old, is_dict || old.is_literal))
        }
        None => value,
    }
}

fn convert(version: &Version, conversion: &Conversion) -> String {
    let members = join_pairs(&version.fields, &conversion.inputs(), "\n", |to, from| {
        let code = if to.kind == from.kind { value } else { top_level };
        format!("        '{}': {},", to.name, code("old", true, to, from))
    });
    let test = format!("    if version != {}:\n        return None\n", version.number - 1);
    let test = if conversion.tests_version() { &test } else { "" };
    format!("@node.on_convert\ndef convert(old, version):\n{test}    return {{\n{members}\n    }}")
}

pub fn source(version: &Version, edition: usize) -> String {
    let Version { number, fields, remark, .. } = version;
    let protocol = version.protocol();
    let records = version.records().filter(|it| !it.is_literal).map(|it| class(it.type_name, &it.fields));
    let classes: String = records.chain([class("State", fields)]).collect();
    let convert = version.conversion.as_ref().map(|it| convert(version, it)).unwrap_or_default();
    let put = join_pairs(fields, &protocol, "\n", |to, from| {
        let operator = if to.record().is_some() { "|=" } else { "=" };
        format!("    state.{} {operator} {}", to.name, top_level("body", true, to, from))
    });
    let read = join_pairs(&protocol, fields, "\n", |to, from| {
        format!("        '{}': {},", to.name, top_level("state", false, to, from))
    });
    format!(
        "from dataclasses import dataclass, field
from glomers import node
{classes}
state = node.state(State(), version={number})
{convert}
@node.handler('put')
async def put(message):
    body = message.body['state']
{put}
    return {{'type': 'put_ok', 'remark': '{remark}'}}
@node.handler('read')
async def read(_):
    return {{'type': 'read_ok', 'edition': {edition}, 'state': {{
{read}
    }}}}
"
    )
}

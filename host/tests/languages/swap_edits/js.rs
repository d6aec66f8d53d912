//! Writes a version in JavaScript.

use super::schema::{Conversion, Field, Kind, Record, Version, find, join, join_pairs};

fn initial(field: &Field) -> &'static str {
    match field.kind {
        Kind::Integer | Kind::Cents => "0",
        Kind::Wide => "0n",
        Kind::Text => "''",
        Kind::Flag if field.starts_true => "true",
        Kind::Flag => "false",
        Kind::List => "[]",
        Kind::Records(_) => "new Map()",
    }
}

fn class(record: &Record) -> String {
    let arguments = join(&record.fields, ", ", |it| format!("{} = {}", it.name, initial(it)));
    let body = join(&record.fields, " ", |it| format!("this.{0} = {0};", it.name));
    format!("class {} {{ constructor({arguments}) {{ {body} }} }}\n", record.type_name)
}

/// `wide` is the function that a `Wide` value passes through: requests have numbers, and the state has BigInts.
fn value(owner: &str, to: &Field, from: &Field, wide: &str) -> String {
    let value = format!("{owner}.{}", from.name);
    let value = if from.is_new { format!("({value} ?? {})", initial(from)) } else { value };
    match (&from.kind, &to.kind) {
        (Kind::Integer, Kind::Text) => format!("String({value})"),
        (Kind::Integer, Kind::Cents) => format!("{value} * 100"),
        (_, Kind::Wide) => format!("{wide}({value})"),
        _ => value,
    }
}

/// Creates a record from the variable `it`.
fn record(to: &Record, from: &Record, wide: &str) -> String {
    if to.is_literal {
        let member = |to: &Field, from: &Field| format!("{}: {}", to.name, value("it", to, from, wide));
        return format!("{{ {} }}", join_pairs(&to.fields, &from.fields, ", ", member));
    }
    let argument = |to: &Field| {
        find(&from.fields, to.id).map_or("undefined".to_owned(), |from| value("it", to, from, wide))
    };
    format!("new {}({})", to.type_name, join(&to.fields, ", ", argument))
}

fn convert(version: &Version, conversion: &Conversion) -> String {
    let members = join_pairs(&version.fields, &conversion.inputs(), ",\n", |to, from| {
        let value = match to.record().zip(from.record()) {
            Some((new, old)) if new != old => {
                format!(
                    "new Map([...old.{}].map(([key, it]) => [key, {}]))",
                    from.name,
                    record(new, old, "BigInt")
                )
            }
            _ => value("old", to, &Field { is_new: false, ..from.clone() }, "BigInt"),
        };
        format!("{}: {value}", to.name)
    });
    let test = format!("if (version !== {}) return undefined;", version.number - 1);
    let test = if conversion.tests_version() { &test } else { "" };
    format!("convert(old, version) {{\n{test}\nreturn {{\n{members}\n}};\n}}")
}

pub fn source(version: &Version, edition: usize) -> String {
    let Version { number, fields, remark, .. } = version;
    let protocol = version.protocol();
    let classes: String = version.records().filter(|it| !it.is_literal).map(class).collect();
    let initial = join(fields, ", ", |it| format!("{}: {}", it.name, initial(it)));
    let convert = version.conversion.as_ref().map(|it| convert(version, it)).unwrap_or_default();
    let put = join_pairs(fields, &protocol, "\n", |to, from| match to.record().zip(from.record()) {
        Some((new, old)) => format!(
            "for (const [key, it] of Object.entries(body.state.{})) state.{}.set(key, {});",
            from.name,
            to.name,
            record(new, old, "BigInt")
        ),
        None => format!("state.{} = {};", to.name, value("body.state", to, from, "BigInt")),
    });
    let read = join_pairs(&protocol, fields, ",\n", |to, from| match to.record().zip(from.record()) {
        Some((new, old)) => format!(
            "{}: Object.fromEntries([...state.{}].map(([key, it]) => [key, {}]))",
            to.name,
            from.name,
            record(new, old, "Number")
        ),
        None => format!("{}: {}", to.name, value("state", to, from, "Number")),
    });
    format!(
        "import {{ node }} from 'glomers';
{classes}
const state = node.state({{ {initial} }}, {{ version: {number}, {convert} }});
node.on('put', ({{ body }}) => {{
{put}
return {{ type: 'put_ok', remark: '{remark}' }};
}});
node.on('read', () => ({{ type: 'read_ok', edition: {edition}, state: {{
{read}
}} }}));
"
    )
}

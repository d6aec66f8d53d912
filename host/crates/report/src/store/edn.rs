//! Writes `results.edn` and `history.edn`, for scripts and tools that read Maelstrom's output directory. The
//! files hold the data of `results.json` and `history.jsonl` with Maelstrom's keywords and layout, and are
//! never compressed.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::Path;

use glomers_checker::checker::Valid;
use glomers_checker::history::{History, Op, Process, Value, is_transaction};

/// The file with the verdict and the checkers' results, in EDN.
pub const RESULTS: &str = "results.edn";
/// The file with the history of client operations, one EDN record per line.
pub const HISTORY: &str = "history.edn";

/// The same in Jepsen's columns: the process, the type, the function, the value and any error.
pub(crate) const TEXT_HISTORY: &str = "history.txt";

/// By default, `history.edn` is written only if the history is within these two limits. A larger file would
/// slow down the run, and take more space than all of the run's other files together.
const MAX_RECORDS: usize = 200_000;
const MAX_HISTORY_BYTES: usize = 32 << 20;

/// The top-level keys of Maelstrom's results, in the order in which Maelstrom prints them.
const PARTS: [&str; 6] = ["perf", "exceptions", "stats", "availability", "net", "workload"];

/// The result fields whose values Maelstrom writes as keywords rather than strings.
const KEYWORD_FIELDS: [&str; 8] =
    ["valid?", "type", "f", "anomaly-types", "not", "also-not", "error-types", "bad-error-types"];

/// The line width of Clojure's `pprint`, with which Maelstrom prints its results. Scripts that `grep` the
/// results rely on the same line breaks.
const WIDTH: usize = 72;

/// Writes `results.edn`, given the text of `results.json`.
pub fn write_results(folder: &Path, json: &str) -> io::Result<()> {
    let all = Value::from_json(json).or_else(|_| parsable_fields(json))?;
    let part = |key: &str| Some((key.into(), all.get(key)?.clone()));
    // Some of our checks do not exist in Maelstrom. Include the result of such a check only if it did not
    // pass, because the result then explains the verdict.
    let is_own_failure = |(key, part): &&(Value, Value)| {
        !PARTS.contains(&key.as_str().unwrap_or_default())
            && part.get("valid?").is_some_and(|it| it.as_bool() != Some(true))
    };
    let own = all.as_map().unwrap_or_default().iter().filter(is_own_failure).cloned();
    let parts = Vec::from_iter(PARTS.into_iter().filter_map(part).chain(own));
    // As in Maelstrom, the verdict is the worst of the parts. The workload's part has its original checker's verdict.
    let verdicts = parts.iter().filter_map(|(_, part)| part.get("valid?").cloned());
    let unparsed = all.get("valid?").filter(|_| all.get("workload").is_none()).cloned();
    let worst = verdicts.chain(unparsed).max_by_key(|it| it.as_bool().map_or(Valid::Unknown, Valid::from));
    let results = Value::Map(parts.into_iter().chain(worst.map(|it| ("valid?".into(), it))).collect());
    let mut text = String::new();
    write_pretty(&mut text, &with_keywords(&results, false), 0);
    fs::write(folder.join(RESULTS), text + "\n")
}

/// Parses each top-level field of the results separately, and drops those that are nested too deeply to
/// parse.
fn parsable_fields(json: &str) -> io::Result<Value> {
    let parts: std::collections::BTreeMap<&str, &serde_json::value::RawValue> = serde_json::from_str(json)?;
    let parts =
        parts.into_iter().filter_map(|(key, part)| Some((key.into(), Value::from_json(part.get()).ok()?)));
    Ok(Value::Map(parts.collect()))
}

/// Writes `history.edn`, however long it is.
pub fn write_history(folder: &Path, history: &History) -> io::Result<()> {
    let mut out = BufWriter::new(File::create(folder.join(HISTORY))?);
    let mut line = String::new();
    for op in history.each() {
        line.clear();
        write_op(&mut line, &op);
        out.write_all(line.as_bytes())?;
    }
    out.flush()
}

/// Writes `history.edn` and `history.txt`, unless the history exceeds `MAX_RECORDS` or `MAX_HISTORY_BYTES`.
pub(super) fn write_short_history(folder: &Path, history: &History) -> io::Result<()> {
    let (mut records, mut rows) = (String::new(), String::new());
    let is_short = history.len() <= MAX_RECORDS
        && history.each().all(|op| {
            let columns = write_op(&mut records, &op);
            for (index, column) in columns.into_iter().flatten().enumerate() {
                rows.push_str(if index == 0 { "" } else { "\t" });
                rows.push_str(&records[column]);
            }
            rows.push('\n');
            records.len() <= MAX_HISTORY_BYTES
        });
    if !is_short {
        return Ok(());
    }
    fs::write(folder.join(HISTORY), records)?;
    fs::write(folder.join(TEXT_HISTORY), rows)
}

/// Appends a record of `history.edn`. Returns the positions in `out` of the columns of `history.txt`, so that no
/// value is formatted twice.
fn write_op(out: &mut String, op: &Op) -> [Option<Range<usize>>; 5] {
    let _ = write!(out, "{{:index {}, :time {}", op.index, op.time_ns);
    let colon = if op.process == Process::Nemesis { ":" } else { "" };
    let kind = write_field(out, "type", |out| out.extend([":", op.kind.as_str()]));
    let process = write_field(out, "process", |out| _ = write!(out, "{colon}{}", op.process));
    let mut field = |name: &str, value: &Value| write_field(out, name, |out| write_value(out, value));
    let f = field("f", &keyword(&(*op.f).into()));
    let value = field("value", value_with_keywords(op).as_ref().unwrap_or(&op.value));
    let error = op.error.as_ref().map(|error| field("error", &tagged(error)));
    op.exception.iter().for_each(|text| _ = field("exception", &(**text).into()));
    let flags = [("final?", op.is_final), ("seek-to-beginning?", op.seek_to_beginning)];
    flags.into_iter().filter(|(_, is_set)| *is_set).for_each(|(name, _)| _ = field(name, &true.into()));
    out.push_str("}\n");
    [Some(process), Some(kind), Some(f), Some(value), error]
}

/// Appends a field to a record, and returns the position of its value.
fn write_field(out: &mut String, name: &str, write: impl FnOnce(&mut String)) -> Range<usize> {
    out.extend([", :", name, " "]);
    let start = out.len();
    write(out);
    start..out.len()
}

/// Converts an operation's value to use EDN keywords where Maelstrom does. Returns `None` if no conversion is
/// needed. Application data is never converted.
fn value_with_keywords(op: &Op) -> Option<Value> {
    match (&*op.f, &op.value) {
        (_, value) if op.process == Process::Nemesis => Some(tagged(value)),
        ("echo", Value::Map(body)) => {
            Some(Value::Map(body.iter().map(|(key, it)| (keyword(key), it.clone())).collect()))
        }
        ("send" | "poll", Value::List(steps)) => Some(steps.iter().map(tagged).collect()),
        ("txn", value) if is_transaction(value) => Some(value.elements()?.map(tagged).collect()),
        _ => None,
    }
}

/// Converts a string, or the first element of a list, to an EDN keyword.
fn tagged(value: &Value) -> Value {
    match value {
        Value::List(parts) => {
            parts.iter().take(1).map(keyword).chain(parts.iter().skip(1).cloned()).collect()
        }
        other => keyword(other),
    }
}

/// Converts a string to an EDN keyword if it is a valid keyword name. Returns other values unchanged.
fn keyword(value: &Value) -> Value {
    let is_name = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_alphabetic())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_?'".contains(&byte))
    };
    match value {
        Value::Str(text) if is_name(text) => Value::Name(format!(":{text}").into()),
        other => other.clone(),
    }
}

/// Restores the keywords and numeric map keys that JSON represents as strings.
fn with_keywords(value: &Value, are_names: bool) -> Value {
    let entry = |(key, value): &(Value, Value)| {
        let name = key.as_str().unwrap_or_default();
        let number = Value::from_json(name).ok().filter(|it| matches!(it, Value::Int(_) | Value::Float(_)));
        let key = number.filter(|number| number.to_string() == name).unwrap_or_else(|| keyword(key));
        (
            key,
            if name == "value" {
                value.clone()
            } else {
                with_keywords(value, KEYWORD_FIELDS.contains(&name))
            },
        )
    };
    match value {
        Value::Map(entries) => Value::Map(entries.iter().map(entry).collect()),
        Value::List(elements) => elements.iter().map(|element| with_keywords(element, are_names)).collect(),
        name if are_names => keyword(name),
        other => other.clone(),
    }
}

/// A value as EDN, on one line.
pub fn text(value: &Value) -> String {
    let mut text = String::new();
    write_value(&mut text, value);
    text
}

/// Appends `value` to `out` as one line of EDN.
fn write_value(out: &mut String, value: &Value) {
    match value {
        Value::Null => out.push_str("nil"),
        Value::Name(name) => out.push_str(name),
        Value::Int(number) => _ = write!(out, "{number}"),
        Value::BigInt(number) => _ = write!(out, "{number}N"),
        // Booleans, floats and strings have the same syntax in EDN as in JSON.
        Value::Bool(_) | Value::Float(_) | Value::Str(_) => _ = write!(out, "{value}"),
        Value::List(_) | Value::Long(_) => {
            write_each(out, ['[', ']'], " ", value.elements().into_iter().flatten(), write_value);
        }
        Value::Map(entries) => write_each(out, ['{', '}'], ", ", entries.iter(), |out, (key, value)| {
            write_value(out, key);
            out.push(' ');
            write_value(out, value);
        }),
    }
}

/// Pretty-prints a value that starts at `column`. A map that is too wide gets one line per entry.
fn write_pretty(out: &mut String, value: &Value, column: usize) {
    let start = out.len();
    write_value(out, value);
    let is_long = column + out.len() - start > WIDTH;
    let indent = " ".repeat(column + 1);
    match value {
        Value::Map(entries) if is_long => {
            out.truncate(start);
            write_each(out, ['{', '}'], &format!(",\n{indent}"), entries.iter(), |out, (key, value)| {
                let key_start = out.len();
                write_value(out, key);
                out.push(' ');
                let key_width = out.len() - key_start;
                write_pretty(out, value, column + 1 + key_width);
            });
        }
        Value::List(elements) if is_long && elements.iter().any(|element| element.as_map().is_some()) => {
            out.truncate(start);
            write_each(out, ['[', ']'], &format!("\n{indent}"), elements.iter(), |out, it| {
                write_pretty(out, it, column + 1)
            });
        }
        _ => {}
    }
}

fn write_each<T>(
    out: &mut String,
    [opening, closing]: [char; 2],
    separator: &str,
    items: impl Iterator<Item = T>,
    write: impl Fn(&mut String, T),
) {
    out.push(opening);
    for (index, item) in items.enumerate() {
        out.push_str(if index == 0 { "" } else { separator });
        write(out, item);
    }
    out.push(closing);
}

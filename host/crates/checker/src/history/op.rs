//! The record type of a history, and its representation as a map in `history.jsonl` and in Jepsen's `history.edn`.

use std::borrow::Cow;
use std::fmt;

use serde::ser::{Serialize, Serializer};

use super::Value;
use super::value::shortened;
use super::value::text::{display, serialize, write_string};

/// The type of a record: an invocation, or one of three kinds of completion (spec
/// 6.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The client is about to send a request.
    Invoke,
    /// The operation definitely took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The outcome is unknown: the operation may have taken effect, may take effect later, or may never do so.
    Info,
}

impl Kind {
    /// The name of this kind in a record's `type` field.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    fn named(name: &str) -> Option<Kind> {
        [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info].into_iter().find(|kind| kind.as_str() == name)
    }
}

/// The process that performed an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Process {
    /// A logical client process. A worker switches to a new process number after every `info` completion (spec
    /// 6.3).
    Client(u64),
    /// The fault injector.
    Nemesis,
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Client(number) => write!(f, "{number}"),
            Process::Nemesis => f.write_str("nemesis"),
        }
    }
}

impl Serialize for Process {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Process::Client(number) => serializer.serialize_u64(*number),
            Process::Nemesis => serializer.serialize_str("nemesis"),
        }
    }
}

/// One record of a history.
#[derive(Clone, Debug, PartialEq)]
pub struct Op {
    /// The record's position in the history, numbered consecutively from 0.
    pub index: usize,
    /// The record's timestamp, in nanoseconds since the load began.
    pub time_ns: u64,
    /// Whether the record is an invocation or an `ok`, `fail` or `info` completion.
    pub kind: Kind,
    /// The client process or fault injector that performed the operation.
    pub process: Process,
    /// The operation's name: `read`, `broadcast`, `txn`, …
    pub f: Cow<'static, str>,
    /// The argument of an invocation, or the result of a completion.
    pub value: Value,
    /// The reason why the operation failed or has an unknown outcome: `name` or `[name, text]`.
    pub error: Option<Box<Value>>,
    /// The error message if the client itself failed, for example on a malformed reply.
    pub exception: Option<Box<str>>,
    /// The `final?` field: whether this is a final read, made after the quiet period at the end of a test.
    pub is_final: bool,
    /// The `seek-to-beginning?` field of the Kafka workload's `assign` operation.
    pub seek_to_beginning: bool,
}

impl Op {
    /// Converts a map to a record, or returns the reason why the map is invalid. `type`, `process` and `f` are
    /// required, and unknown fields are ignored. A missing or invalid `index` defaults to `position`. A missing or
    /// invalid `time` defaults to 0 (Jepsen writes -1 for a missing value).
    pub fn from_value(mut record: Value, position: usize) -> Result<Op, String> {
        if record.as_map().is_none() {
            return Err("an operation must be a map".to_owned());
        }
        let natural = |key: &str| match record.get(key)? {
            Value::Int(integer) => u64::try_from(*integer).ok(),
            Value::Float(float) => (0.0..9e18).contains(float).then_some(*float as u64),
            Value::Str(text) => text.trim().parse::<i64>().ok()?.try_into().ok(),
            _ => None,
        };
        let kind = record.get("type").ok_or_else(|| without_type(&record))?;
        let kind = kind.as_str().and_then(Kind::named);
        let f = record.get("f").and_then(Value::as_str).map(interned);
        Ok(Op {
            index: natural("index").map_or(position, |index| index as usize),
            time_ns: natural("time").unwrap_or(0),
            kind: kind.ok_or("`type` must be invoke, ok, fail or info")?,
            process: process(record.get("process")).ok_or("`process` must be a natural number or nemesis")?,
            f: f.ok_or("`f` must name the operation")?,
            is_final: flag(&record, "final?")? || flag(&record, "final")?,
            seek_to_beginning: flag(&record, "seek-to-beginning?")?,
            exception: record.get("exception").filter(|value| !value.is_null()).map(message),
            error: record.take("error").filter(|value| !value.is_null()).map(Box::new),
            value: record.take("value").unwrap_or_default(),
        })
    }
}

impl Op {
    /// Appends the record to `out` in the format of `history.jsonl`: a JSON map with the fields that [`Op::from_value`]
    /// reads. Unset optional fields are omitted.
    pub fn write(&self, out: &mut Vec<u8>) {
        let Op { index, time_ns, kind, process, .. } = self;
        write_natural(out, r#"{"index":"#, *index as u64);
        write_natural(out, r#","time":"#, *time_ns);
        out.extend_from_slice(br#","type":""#);
        out.extend_from_slice(kind.as_str().as_bytes());
        match process {
            Process::Client(number) => write_natural(out, r#"","process":"#, *number),
            Process::Nemesis => out.extend_from_slice(br#"","process":"nemesis""#),
        }
        out.extend_from_slice(br#","f":"#);
        write_string(out, &self.f);
        out.extend_from_slice(br#","value":"#);
        self.value.write(out);
        if let Some(error) = &self.error {
            out.extend_from_slice(br#","error":"#);
            error.write(out);
        }
        if let Some(exception) = &self.exception {
            out.extend_from_slice(br#","exception":"#);
            write_string(out, exception);
        }
        let marks =
            [(self.is_final, r#","final?":true"#), (self.seek_to_beginning, r#","seek-to-beginning?":true"#)];
        marks.iter().filter(|(is_so, _)| *is_so).for_each(|(_, mark)| out.extend_from_slice(mark.as_bytes()));
        out.push(b'}');
    }
}

/// Appends the text `field` to `out`, followed by `number` in decimal.
pub fn write_natural(out: &mut Vec<u8>, field: &str, number: u64) {
    out.extend_from_slice(field.as_bytes());
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

/// Formats the record as JSON, like [`Op::write`].
impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        display(f, |text| self.write(text))
    }
}

impl Serialize for Op {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize(self, serializer)
    }
}

/// The error message for a map without `type`. Such a map is usually not an operation at all, so this function guesses
/// the user's mistake from the map's keys.
fn without_type(record: &Value) -> String {
    let entries = record.as_map().unwrap_or_default();
    let holds_maps =
        |value: &Value| value.as_list().is_some_and(|list| list.iter().any(|entry| entry.as_map().is_some()));
    if record.get("valid?").is_some() {
        return "this is a test result, not an operation; the history is in another file, such as history.edn".to_owned();
    }
    if let Some((key, _)) = entries.iter().find(|(_, value)| holds_maps(value)) {
        return format!(
            "this is not an operation; if {} is a list of operations, rename it to \"history\"",
            key.told()
        );
    }
    let keys: Vec<String> = entries.iter().take(5).map(|(key, _)| key.told().to_string()).collect();
    match keys.is_empty() {
        true => "an operation must have a `type`".to_owned(),
        false => format!("an operation must have a `type`; this has {}", keys.join(", ")),
    }
}

fn process(value: Option<&Value>) -> Option<Process> {
    match value? {
        name if name.as_str() == Some("nemesis") => Some(Process::Nemesis),
        number => u64::try_from(number.as_whole()?).ok().map(Process::Client),
    }
}

fn flag(record: &Value, key: &str) -> Result<bool, String> {
    match record.get(key) {
        None | Some(Value::Null) => Ok(false),
        Some(value) => value.as_bool().ok_or_else(|| format!("`{key}` must be true or false")),
    }
}

/// Extracts the message of an exception. Jepsen writes exceptions with `Throwable->map`, which puts the message under
/// `cause`.
fn message(exception: &Value) -> Box<str> {
    let text = exception.as_str().or_else(|| exception.get("cause")?.as_str());
    text.map_or_else(|| exception.told().to_string().into(), |text| shortened(text, 4_000).into())
}

/// Returns a static string for the operation names of Maelstrom's workloads, to avoid an allocation per record.
fn interned(name: &str) -> Cow<'static, str> {
    const NAMES: [&str; 12] = [
        "read",
        "write",
        "cas",
        "add",
        "broadcast",
        "echo",
        "generate",
        "txn",
        "send",
        "poll",
        "assign",
        "crash",
    ];
    match NAMES.iter().find(|known| **known == name) {
        Some(known) => Cow::Borrowed(known),
        None => Cow::Owned(name.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Op, String> {
        Op::from_value(Value::from_json(line).unwrap(), 5)
    }

    #[test]
    fn a_record_written_is_the_record_read() {
        for line in [
            r#"{"index":5,"time":123,"type":"invoke","process":0,"f":"read","value":null}"#,
            r#"{"index":5,"time":9,"type":"fail","process":12,"f":"cas","value":[1,[2,3]],"error":["abort","no"]}"#,
            r#"{"index":5,"time":0,"type":"ok","process":1,"f":"read","value":[1],"final?":true}"#,
            r#"{"index":5,"time":0,"type":"info","process":"nemesis","f":"start-partition","value":["n1"]}"#,
            r#"{"index":5,"time":0,"type":"ok","process":1,"f":"assign","value":["0"],"seek-to-beginning?":true}"#,
            r#"{"index":5,"time":0,"type":"info","process":1,"f":"add","value":1,"exception":"malformed reply"}"#,
        ] {
            assert_eq!(read(line).unwrap().to_string(), line);
        }
    }

    #[test]
    fn index_time_and_value_may_be_missing() {
        let op = read(r#"{"type":"invoke","process":0,"f":"read"}"#).unwrap();
        assert_eq!((op.index, op.time_ns, op.value), (5, 0, Value::Null));
        for nothing in ["-1", "null", r#""2026-01-01T00:00:00Z""#, "1e300"] {
            let line =
                format!(r#"{{"type":"invoke","process":0,"f":"read","time":{nothing},"index":{nothing}}}"#);
            let op = read(&line).unwrap();
            assert_eq!((op.index, op.time_ns), (5, 0), "{nothing}");
        }
    }

    #[test]
    fn jepsens_exceptions_are_reduced_to_their_message() {
        let op = Value::from_edn(
            r#"{:type :info, :process 1, :f :add, :exception {:via [], :cause "timed out"}}"#,
        );
        assert_eq!(Op::from_value(op.unwrap(), 0).unwrap().exception.as_deref(), Some("timed out"));
    }

    #[test]
    fn damaged_records_are_refused_with_the_reason() {
        let reason = |line: &str| read(line).unwrap_err();
        assert_eq!(reason("[]"), "an operation must be a map");
        assert_eq!(
            reason(r#"{"type":"okay","process":0,"f":"read"}"#),
            "`type` must be invoke, ok, fail or info"
        );
        for (line, told) in [
            ("{}", "an operation must have a `type`"),
            (r#"{":type":"ok",":f":"read"}"#, r#"an operation must have a `type`; this has ":type", ":f""#),
            (
                r#"{"ops":[{"type":"ok"}]}"#,
                r#"this is not an operation; if "ops" is a list of operations, rename it to "history""#,
            ),
            (
                r#"{"stats":{},"valid?":true}"#,
                "this is a test result, not an operation; the history is in another file, such as history.edn",
            ),
        ] {
            assert_eq!(reason(line), told);
        }
        assert_eq!(reason(r#"{"type":"ok","f":"read"}"#), "`process` must be a natural number or nemesis");
        assert_eq!(
            reason(r#"{"type":"ok","process":-1,"f":"read"}"#),
            "`process` must be a natural number or nemesis"
        );
        assert_eq!(reason(r#"{"type":"ok","process":0}"#), "`f` must name the operation");
        assert_eq!(
            reason(r#"{"type":"ok","process":0,"f":"read","final?":1}"#),
            "`final?` must be true or false"
        );
    }
}

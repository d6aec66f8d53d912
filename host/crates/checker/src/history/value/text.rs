//! Formats values as single-line JSON.

use std::fmt;
use std::io::Write;

use serde::ser::{Error, Serialize, Serializer};
use serde_json::value::RawValue;

use super::Value;

impl Value {
    /// Appends the value to `out` as JSON. As in Clojure's JSON writers, a non-string map key is written as its JSON
    /// text, and a keyword is written as a string without its colon. Infinities and NaN become `null`, because JSON
    /// cannot represent them.
    pub fn write(&self, out: &mut Vec<u8>) {
        match self {
            Value::Null => out.extend_from_slice(b"null"),
            Value::Bool(flag) => out.extend_from_slice(if *flag { b"true" } else { b"false" }),
            Value::Int(integer) => out.extend_from_slice(itoa::Buffer::new().format(*integer).as_bytes()),
            Value::BigInt(integer) => write!(out, "{integer}").expect("memory takes everything"),
            Value::Float(float) => serde_json::to_writer(out, float).expect("memory takes everything"),
            Value::Str(text) => write_string(out, text),
            Value::Name(name) => write_string(out, plain(name)),
            Value::List(elements) => {
                out.push(b'[');
                write_list(out, elements.iter());
                out.push(b']');
            }
            Value::Long(list) => {
                out.push(b'[');
                list.write(out);
                out.push(b']');
            }
            Value::Map(entries) => {
                out.push(b'{');
                for (place, (key, value)) in entries.iter().enumerate() {
                    out.extend_from_slice(if place == 0 { b"" } else { b"," });
                    match key {
                        Value::Str(_) | Value::Name(_) => key.write(out),
                        other => write_string(out, &other.to_string()),
                    }
                    out.push(b':');
                    value.write(out);
                }
                out.push(b'}');
            }
        }
    }
}

/// Appends elements with commas between them.
pub(super) fn write_list<'v>(out: &mut Vec<u8>, elements: impl Iterator<Item = &'v Value>) {
    for (place, element) in elements.enumerate() {
        out.extend_from_slice(if place == 0 { b"" } else { b"," });
        element.write(out);
    }
}

/// Appends a string as a quoted JSON string.
pub(in super::super) fn write_string(out: &mut Vec<u8>, text: &str) {
    // Few strings need escapes, so check for them in one pass without branches, which is much faster than escaping byte
    // by byte.
    if text.bytes().fold(false, |found, byte| found | (byte < 0x20) | (byte == b'"') | (byte == b'\\')) {
        return serde_json::to_writer(out, text).expect("memory takes everything");
    }
    out.push(b'"');
    out.extend_from_slice(text.as_bytes());
    out.push(b'"');
}

/// Strips the colon from a keyword, or the backslash from a character.
fn plain(name: &str) -> &str {
    name.strip_prefix([':', '\\']).unwrap_or(name)
}

/// Formats the value as JSON; see [`Value::write`].
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        display(f, |text| self.write(text))
    }
}

/// Passes the JSON bytes that `write` produces to a formatter.
pub(in super::super) fn display(f: &mut fmt::Formatter<'_>, write: impl FnOnce(&mut Vec<u8>)) -> fmt::Result {
    let mut text = Vec::new();
    write(&mut text);
    f.write_str(str::from_utf8(&text).map_err(|_| fmt::Error)?)
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize(self, serializer)
    }
}

/// Serializes preformatted JSON text as a raw value, which preserves integers beyond 64 bits. This works only with
/// serde_json's serializers.
pub(in super::super) fn serialize<S: Serializer>(
    json: &impl fmt::Display,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    RawValue::from_string(json.to_string()).map_err(S::Error::custom)?.serialize(serializer)
}

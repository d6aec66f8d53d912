//! JSON values that pass through a plugin unchanged.
//!
//! `serde_json::Value` rounds integers beyond 64 bits and rejects `1e400` and lone surrogates. The types here
//! keep the text instead, so they suit any value that a plugin stores for a client without interpreting it.

mod key;
pub(crate) mod nesting;
mod normal_form;
pub(crate) mod raw;
pub(crate) mod tokens;

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::RawValue;

use normal_form::{MemberOrder, normal_form};
use raw::Raw;

pub use key::JsonKey;

/// Any JSON value, exactly as it was written except for whitespace between tokens. Clones share the text.
///
/// Equality is structural and exact: member order, string escapes and the spelling of a float do not matter,
/// but `1` differs from `1.0`, and `0.0` from `-0.0`. Use [`JsonKey`] in sets and as a map key.
///
/// ```
/// use guest_sdk::Json;
///
/// let value: Json = r#"{"id": 18446744073709551617, "size": 1e400}"#.parse()?;
/// assert_eq!(value.to_string(), r#"{"id":18446744073709551617,"size":1e400}"#);
/// assert_eq!(value, r#"{"size":10e399,"id":18446744073709551617}"#.parse()?);
/// # Ok::<(), serde_json::Error>(())
/// ```
///
/// Like `RawValue`, it cannot be deserialized inside `#[serde(flatten)]`, `#[serde(untagged)]` or
/// `#[serde(tag)]`, and `Option<Json>` reads `null` as `None`.
#[derive(Clone)]
pub struct Json(Repr);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Repr {
    /// An integer. This common case needs no allocation.
    Integer(i64),
    Text(Arc<str>),
}

impl Json {
    /// The deepest nesting accepted. It is counted from the value itself, so a value that was accepted once
    /// can be read back from inside any message or record.
    pub const MAX_DEPTH: usize = 128;

    /// The value `null`.
    pub fn null() -> Json {
        Json(Repr::Text("null".into()))
    }

    /// Whether the value is `null`.
    pub fn is_null(&self) -> bool {
        matches!(&self.0, Repr::Text(text) if &**text == "null")
    }

    /// The JSON text.
    pub fn text(&self) -> Cow<'_, str> {
        match &self.0 {
            Repr::Integer(integer) => integer.to_string().into(),
            Repr::Text(text) => Cow::Borrowed(text),
        }
    }

    /// The text with strings and floats spelled as serde_json spells them, but never rounded. Members keep
    /// their order.
    pub fn normalized(&self) -> String {
        normal_form(&self.text(), MemberOrder::Original)
    }

    /// At most the first 200 bytes of the text, for error messages and inspection.
    pub fn excerpt(&self) -> String {
        let text = self.text();
        let end = text.floor_char_boundary(200);
        if end == text.len() { text.into_owned() } else { format!("{}…", &text[..end]) }
    }

    /// A representation that is identical for equal values.
    fn canonical(&self) -> Repr {
        let Repr::Text(text) = &self.0 else { return self.0.clone() };
        let canonical = normal_form(text, MemberOrder::Sorted);
        if canonical == **text { self.0.clone() } else { Repr::Text(canonical.into()) }
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Json) -> bool {
        self.0 == other.0 || self.canonical() == other.canonical()
    }
}

impl Eq for Json {}

impl From<i64> for Json {
    fn from(integer: i64) -> Json {
        Json(Repr::Integer(integer))
    }
}

impl FromStr for Json {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Json, serde_json::Error> {
        serde_json::from_str(text)
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

impl fmt::Debug for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Repr::Integer(integer) => serializer.serialize_i64(*integer),
            Repr::Text(text) => Raw(&**text).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        let raw = Box::<RawValue>::deserialize(deserializer)?;
        let text = raw.get();
        if !text.starts_with(['[', '{']) {
            let integer = text.parse().ok().filter(|_| text != "-0");
            return Ok(Json(integer.map_or_else(|| Repr::Text(text.into()), Repr::Integer)));
        }
        if nesting::exceeds(text, Json::MAX_DEPTH) {
            return Err(de::Error::custom(format_args!(
                "a value is nested more than {} deep",
                Json::MAX_DEPTH
            )));
        }
        let has_whitespace = text.bytes().any(|byte| byte <= b' ');
        Ok(Json(Repr::Text(if has_whitespace {
            tokens::tokens(text).collect::<String>().into()
        } else {
            text.into()
        })))
    }
}

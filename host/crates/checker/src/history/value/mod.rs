//! The values in a history: any JSON or EDN data, compared as in Clojure (`1` is not `1.0`). This module has its own
//! parsers for both notations, because integers beyond 64 bits must stay exact: Maelstrom passes them to its checkers
//! exactly as the node wrote them.

mod cursor;
pub(super) mod edn;
pub(super) mod json;
mod long;
mod number;
mod order;
mod packed;
pub(super) mod text;

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use num_bigint::BigInt;

pub use long::{Elements, Long, Sharing};
pub(super) use packed::Words;

/// The maximum nesting depth of lists and maps in parsed text. Deeper input is rejected, so that recursion over a value
/// cannot overflow the stack.
pub const MAX_DEPTH: usize = 128;

/// A value in an operation. Integers of any size are exact. Maps preserve the order of their entries, but comparisons
/// ignore that order.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// JSON `null`, EDN `nil`.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer that fits 64 bits.
    Int(i64),
    /// An integer that is too large for [`Value::Int`]. [`Value::from_big`] selects the right variant.
    BigInt(Box<BigInt>),
    /// A number written with a fraction or an exponent. Never equal to an integer.
    Float(f64),
    /// A string.
    Str(Arc<str>),
    /// An EDN keyword, symbol, character or tagged string, stored in EDN syntax (`:a`, `a`, `\\a`, `#inst 1985`). As in
    /// Clojure, a name never equals a string.
    Name(Arc<str>),
    /// A JSON array; an EDN vector, list or set.
    List(Vec<Value>),
    /// A long list, stored in pieces that other lists can share. Only [`Sharing`] creates this variant. It equals a
    /// [`Value::List`] with the same elements.
    Long(Long),
    /// A JSON object or EDN map; a key that occurs twice keeps its last value. Parsed keys contain no maps.
    Map(Box<[(Value, Value)]>),
}

impl Value {
    /// Parses exactly one JSON value. Trailing text is an error.
    pub fn from_json(text: &str) -> Result<Value, ParseError> {
        json::parse(text, None)
    }

    /// Converts a Rust value through its JSON representation.
    pub(crate) fn from_serializable(value: &impl serde::Serialize) -> Result<Value, String> {
        let json = serde_json::to_string(value).map_err(|error| error.to_string())?;
        Value::from_json(&json).map_err(|error| error.reason)
    }

    /// Parses exactly one EDN value. Trailing text is an error. A tag is dropped unless it tags a string, so a Clojure
    /// record becomes a map. Sets become lists.
    pub fn from_edn(text: &str) -> Result<Value, ParseError> {
        edn::parse(text)
    }

    /// Formats the value for quoting in a message: as JSON, except that an EDN name keeps its EDN syntax. Long values
    /// are truncated.
    pub fn told(&self) -> Told<'_> {
        Told(self)
    }

    /// Converts an integer to its canonical form: [`Value::Int`] if it fits, and [`Value::BigInt`] otherwise.
    pub fn from_big(integer: BigInt) -> Value {
        match i64::try_from(&integer) {
            Ok(small) => Value::Int(small),
            Err(_) => Value::BigInt(Box::new(integer)),
        }
    }

    /// Whether this is `null`.
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// Returns the boolean, or `None` for any other type.
    pub fn as_bool(&self) -> Option<bool> {
        match self {
            Value::Bool(flag) => Some(*flag),
            _ => None,
        }
    }

    /// Returns the integer if the value is an integer that fits in an `i64`.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Value::Int(integer) => Some(*integer),
            _ => None,
        }
    }

    /// Like [`Value::as_i64`], but also accepts a whole float such as `3.0`, because some tools write all numbers as
    /// floats.
    pub fn as_whole(&self) -> Option<i64> {
        match self {
            Value::Float(float) if float.fract() == 0.0 && float.abs() < 9e18 => Some(*float as i64),
            _ => self.as_i64(),
        }
    }

    /// Returns the integer, of any size, or `None` for any other type.
    pub fn to_big(&self) -> Option<BigInt> {
        match self {
            Value::Int(integer) => Some(BigInt::from(*integer)),
            Value::BigInt(integer) => Some(BigInt::clone(integer)),
            _ => None,
        }
    }

    /// Returns the text of a string, or the name of a keyword or symbol without a leading colon. Use this for fields
    /// that JSON writes as strings and EDN as keywords, such as an operation's type. To compare data, compare the
    /// `Value`s themselves.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Value::Str(text) => Some(text),
            Value::Name(name) => Some(name.strip_prefix(':').unwrap_or(name)),
            _ => None,
        }
    }

    /// Returns the elements of a list as a slice. Prefer [`Value::elements`] if the list may be long, because this
    /// method copies a [`Value::Long`].
    pub fn as_list(&self) -> Option<&[Value]> {
        match self {
            Value::List(elements) => Some(elements),
            Value::Long(list) => Some(list.whole()),
            _ => None,
        }
    }

    /// Returns an iterator over the elements of a list, or `None` for any other type.
    pub fn elements(&self) -> Option<Elements<'_>> {
        match self {
            Value::List(elements) => Some(Elements::of(elements)),
            Value::Long(list) => Some(list.elements()),
            _ => None,
        }
    }

    /// Returns the entries of a map in their original order, or `None` for any other type.
    pub fn as_map(&self) -> Option<&[(Value, Value)]> {
        match self {
            Value::Map(entries) => Some(entries),
            _ => None,
        }
    }

    /// Looks up a string key in a map, and returns its value.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let (_, value) = self.as_map()?.iter().find(|(candidate, _)| candidate.as_str() == Some(key))?;
        Some(value)
    }

    /// Takes the value under a string key out of a map, leaving `null` in its place.
    pub fn take(&mut self, key: &str) -> Option<Value> {
        let Value::Map(entries) = self else { return None };
        let (_, value) = entries.iter_mut().find(|(candidate, _)| candidate.as_str() == Some(key))?;
        Some(std::mem::take(value))
    }

    /// Builds a map from entries. If a key occurs more than once, its last value wins.
    fn map_of(entries: Vec<(Value, Value)>) -> Value {
        // Most maps are small messages, which can be checked for duplicate keys without a hash table.
        let is_new = |(place, (key, _)): (usize, &(Value, Value))| {
            entries[..place].iter().all(|(other, _)| other != key)
        };
        if entries.len() <= 8 && entries.iter().enumerate().all(is_new) {
            return Value::Map(entries.into());
        }
        let mut position_of = HashMap::with_capacity(entries.len());
        for (key, _) in &entries {
            let next = position_of.len();
            position_of.entry(key).or_insert(next);
        }
        if position_of.len() == entries.len() {
            return Value::Map(entries.into());
        }
        let mut unique = vec![None; position_of.len()];
        for (key, value) in &entries {
            unique[position_of[key]] = Some((key.clone(), value.clone()));
        }
        Value::Map(unique.into_iter().flatten().collect())
    }
}

impl From<i64> for Value {
    fn from(integer: i64) -> Value {
        Value::Int(integer)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Str(text.into())
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Value {
        Value::Bool(flag)
    }
}

impl<V: Into<Value>> From<Vec<V>> for Value {
    fn from(elements: Vec<V>) -> Value {
        Value::List(elements.into_iter().map(Into::into).collect())
    }
}

impl FromIterator<Value> for Value {
    fn from_iter<I: IntoIterator<Item = Value>>(elements: I) -> Value {
        Value::List(elements.into_iter().collect())
    }
}

/// A value formatted for quoting in a message; see [`Value::told`].
#[derive(Clone, Copy, Debug)]
pub struct Told<'v>(&'v Value);

/// The maximum number of bytes of a value that a message quotes.
const TOLD_BYTES: usize = 400;

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Value::Name(name) = self.0 {
            let control = |c: char| c.is_control().then(|| c.escape_default().to_string());
            let escaped = |c: char| control(c).unwrap_or_else(|| c.to_string());
            return shortened(name, TOLD_BYTES).chars().try_for_each(|c| f.write_str(&escaped(c)));
        }
        f.write_str(&shortened(&self.0.to_string(), TOLD_BYTES))
    }
}

/// Returns `text` unchanged if it has at most `most` bytes. Otherwise truncates it and appends its original length.
pub fn shortened(text: &str, most: usize) -> Cow<'_, str> {
    match text.len() <= most {
        true => Cow::Borrowed(text),
        false => format!("{}… ({} bytes)", &text[..text.floor_char_boundary(most)], text.len()).into(),
    }
}

/// A syntax error in the text of a value, with its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// The byte offset of the error in the text.
    pub offset: usize,
    /// A description of the error.
    pub reason: String,
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "byte {}: {}", self.offset, self.reason)
    }
}

impl std::error::Error for ParseError {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::order::tests::any_value;
    use super::*;

    fn json(text: &str) -> Value {
        Value::from_json(text).unwrap()
    }

    #[test]
    fn a_repeated_key_keeps_its_first_place_and_its_last_value() {
        assert_eq!(json(r#"{"a":1,"b":2,"a":3}"#).to_string(), r#"{"a":3,"b":2}"#);
    }

    #[test]
    fn display_writes_json_that_reads_back_exactly() {
        for text in
            [r#"{"a":[1,-2.5,null,true,"x\n\"é"],"b":{}}"#, "1180591620717411303424", "1.0", "1e+300", "-7"]
        {
            assert_eq!(json(text).to_string(), text);
        }
    }

    #[test]
    fn keys_that_are_not_strings_are_written_as_their_json_text() {
        assert_eq!(Value::from_edn("{1 :a, [2 nil] :b}").unwrap().to_string(), r#"{"1":"a","[2,null]":"b"}"#);
    }

    #[test]
    fn a_message_quotes_the_beginning_of_a_long_value() {
        let long = Value::from("é".repeat(1_000_000).as_str());
        let told = long.told().to_string();
        assert!(
            told.starts_with("\"éé") && told.ends_with("é… (2000002 bytes)") && told.len() < 500,
            "{told}"
        );
        assert_eq!(json(r#"{"a":[1,"b"]}"#).told().to_string(), r#"{"a":[1,"b"]}"#);
        let edn = |text: &str| Value::from_edn(text).unwrap().told().to_string();
        assert_eq!([edn(":a"), edn(r"\newline"), edn("#inst \"1985\"")], [":a", r"\\n", "#inst 1985"]);
    }

    #[test]
    fn taking_a_value_leaves_null() {
        let mut map = json(r#"{"a":1}"#);
        assert_eq!(map.take("a"), Some(Value::Int(1)));
        assert_eq!(map.get("a"), Some(&Value::Null));
        assert_eq!(map.take("b"), None);
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(value in any_value()) {
            prop_assert_eq!(json(&value.to_string()), value);
        }

        #[test]
        fn no_text_makes_the_readers_panic(text in ".{0,40}", dense in r#"[\[\]{}()#_:"\\^,;nu0-9eEN./+ -]{0,40}"#) {
            for text in [text, dense] {
                let _either = (Value::from_json(&text), Value::from_edn(&text));
            }
        }
    }
}

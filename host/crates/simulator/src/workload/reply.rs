//! Schemas for replies to clients (spec §3.3), and the messages that explain a mismatch. Error replies have
//! no schema, and are handled separately.

use std::fmt;

use glomers_checker::history::Value;
use glomers_protocol::{ErrorCode, excerpt, quote};

/// The maximum length of a value quoted in an error message, in characters.
const EXCERPT: usize = 60;

/// The body of one kind of reply: its `type`, at most one field of its own, the integer `in_reply_to`,
/// perhaps an integer `msg_id`, and nothing else.
#[derive(Debug)]
pub struct Schema {
    kind: &'static str,
    content: Option<(&'static str, Type)>,
}

/// The JSON type that a field must have.
#[derive(Clone, Copy, Debug)]
pub enum Type {
    /// Any value, including `null`.
    Any,
    /// Only the JSON value `null`.
    Null,
    /// An integer of any size. `3.0` does not qualify.
    Integer,
    /// An integer that fits 64 bits.
    Int64,
    /// An array with elements of this type. `null` counts as an empty array.
    List(&'static Type),
    /// An object with values of this type.
    Map(&'static Type),
    /// An array with exactly one element of each type, in this order.
    Tuple(&'static [Type]),
    /// Exactly this string.
    Word(&'static str),
    /// A value of one of these types.
    OneOf(&'static [Type]),
}

/// Lists the ways in which a reply violates its schema, in one sentence without a full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed(pub(super) String);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Malformed {}

impl Schema {
    /// A reply that says only that the request was carried out.
    pub(super) const fn acknowledgement(kind: &'static str) -> Schema {
        Schema { kind, content: None }
    }

    /// A reply with one field.
    pub(super) const fn with(kind: &'static str, field: &'static str, content: Type) -> Schema {
        Schema { kind, content: Some((field, content)) }
    }

    /// Validates a reply and returns its payload field, or `null` for an acknowledgement. A `null` in a list
    /// field becomes an empty list.
    pub fn accept(&self, mut body: Value) -> Result<Value, Malformed> {
        self.check(&body)?;
        let Some((field, content)) = &self.content else { return Ok(Value::Null) };
        match (content, body.take(field).unwrap_or_default()) {
            (Type::List(_), Value::Null) => Ok(Value::List(Vec::new())),
            (_, value) => Ok(value),
        }
    }

    /// Validates a reply's body against this schema.
    pub fn check(&self, body: &Value) -> Result<(), Malformed> {
        let Some(entries) = body.as_map() else {
            return Err(Malformed(format!("a body must be an object, got {}", shown(body))));
        };
        self.check_kind(body)?;
        let mut faults = Vec::new();
        let content = self.content.iter().copied();
        for (field, expected) in content.chain([("in_reply_to", Type::Integer)]) {
            match body.get(field) {
                None => faults.push(format!("`{field}` is missing; {}", expected.as_requirement())),
                Some(value) => faults.extend(expected.fault(&Place::Field(field), value)),
            }
        }
        faults.extend(body.get("msg_id").and_then(|id| Type::Integer.fault(&Place::Field("msg_id"), id)));
        let unexpected =
            entries.iter().filter_map(|(key, _)| key.as_str()).filter(|key| !self.has_field(key));
        faults.extend(unexpected.map(|key| format!("unexpected field `{}`", excerpt(key, EXCERPT))));
        if faults.is_empty() { Ok(()) } else { Err(Malformed(faults.join("; "))) }
    }

    fn check_kind(&self, body: &Value) -> Result<(), Malformed> {
        let got = match body.get("type") {
            Some(Value::Str(kind)) if **kind == *self.kind => return Ok(()),
            Some(Value::Str(kind)) => {
                format!("got {}", told_error(body).unwrap_or_else(|| refusal(body, kind)))
            }
            Some(other) => format!("got {}", shown(other)),
            None => "but there is no `type`".to_owned(),
        };
        Err(Malformed(format!("expected type {}, {got}", self.kind)))
    }

    fn has_field(&self, key: &str) -> bool {
        matches!(key, "type" | "in_reply_to" | "msg_id")
            || self.content.is_some_and(|(field, _)| field == key)
    }
}

impl Type {
    /// Returns an error message if a field's value does not have this type.
    pub(super) fn fault_of(&self, field: &str, value: &Value) -> Option<String> {
        self.fault(&Place::Field(field), value)
    }

    /// Returns an error message if the value at `place` does not have this type.
    fn fault(&self, place: &Place<'_>, value: &Value) -> Option<String> {
        if self.admits(value) {
            return None;
        }
        match (self, value) {
            (Type::List(element), Value::List(_) | Value::Long(_)) => {
                let mut values = value.elements()?.enumerate();
                values.find_map(|(index, value)| element.fault(&Place::Element(place, index), value))
            }
            (Type::Map(member), Value::Map(entries)) => {
                let mut entries = entries.iter();
                entries.find_map(|(key, value)| member.fault(&Place::Member(place, key), value))
            }
            _ => Some(format!("`{place}` must be {self}, got {}", shown(value))),
        }
    }

    /// Whether the value is of this type.
    fn admits(&self, value: &Value) -> bool {
        match (self, value) {
            (Type::Any, _)
            | (Type::Null, Value::Null)
            | (Type::List(_), Value::Null)
            | (Type::List(Type::Any), Value::List(_) | Value::Long(_))
            | (Type::Integer, Value::Int(_) | Value::BigInt(_))
            | (Type::Int64, Value::Int(_)) => true,
            (Type::List(element), Value::List(values)) => values.iter().all(|value| element.admits(value)),
            (Type::List(element), Value::Long(list)) => list.elements().all(|value| element.admits(value)),
            (Type::Map(member), Value::Map(entries)) => entries.iter().all(|(_, value)| member.admits(value)),
            (Type::Tuple(types), Value::List(values)) => {
                types.len() == values.len() && types.iter().zip(values).all(|(is, value)| is.admits(value))
            }
            (Type::OneOf(types), _) => types.iter().any(|is| is.admits(value)),
            (Type::Word(word), Value::Str(text)) => **text == **word,
            _ => false,
        }
    }

    fn as_requirement(&self) -> String {
        match self {
            Type::Any => "it may have any value, including null".to_owned(),
            _ => format!("it must be {self}"),
        }
    }

    /// The type's name without an article, for use inside a tuple's description.
    fn noun(&self) -> String {
        match self {
            Type::Any => "anything".to_owned(),
            Type::Null => "null".to_owned(),
            Type::Integer | Type::Int64 => "integer".to_owned(),
            Type::List(_) => "array".to_owned(),
            Type::Map(_) => "object".to_owned(),
            Type::Tuple(_) | Type::Word(_) | Type::OneOf(_) => self.to_string(),
        }
    }
}

/// Prints a phrase that completes "must be", such as `an array`.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed = |types: &[Type], separator| {
            let nouns: Vec<String> = types.iter().map(Type::noun).collect();
            nouns.join(separator)
        };
        match self {
            Type::Any => f.write_str("anything"),
            Type::Null => f.write_str("null"),
            Type::Integer => f.write_str("an integer"),
            Type::Int64 => f.write_str("an integer of at most 64 bits"),
            Type::List(_) => f.write_str("an array"),
            Type::Map(_) => f.write_str("an object"),
            Type::Tuple(types) => write!(f, "[{}]", listed(types, ", ")),
            Type::Word(word) => write!(f, "\"{word}\""),
            Type::OneOf(types) => f.write_str(&listed(types, " or ")),
        }
    }
}

/// The path to a value within a body, printed like `msgs.9[0]`.
enum Place<'p> {
    Field(&'p str),
    Member(&'p Place<'p>, &'p Value),
    Element(&'p Place<'p>, usize),
}

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Field(name) => f.write_str(name),
            Place::Member(map, key) => {
                write!(f, "{map}.{}", excerpt(key.as_str().unwrap_or_default(), EXCERPT))
            }
            Place::Element(list, index) => write!(f, "{list}[{index}]"),
        }
    }
}

/// Formats an unexpected reply type. If the reply looks like a non-standard error, its details are appended.
fn refusal(body: &Value, kind: &str) -> String {
    let may_be_error = ["err", "fail"].iter().any(|word| kind.contains(word)) || body.get("text").is_some();
    let kind = excerpt(kind, EXCERPT);
    match said(body).filter(|_| may_be_error) {
        Some(said) => format!("{kind}: {}", shown(&said)),
        None => kind,
    }
}

/// Extracts the details of an error body: its `text`, or else its non-standard fields.
pub fn said(body: &Value) -> Option<Value> {
    if let Some(text) = body.get("text").filter(|text| !text.is_null()) {
        return Some(text.clone());
    }
    let is_said = |(key, value): &&(Value, Value)| {
        let is_of_all = matches!(key.as_str(), Some("type" | "in_reply_to" | "msg_id" | "code"));
        !is_of_all && !value.is_null()
    };
    let mut entries = body.as_map()?.iter().filter(is_said).cloned();
    match (entries.next()?, entries.next()) {
        ((_, text @ Value::Str(_)), None) => Some(text),
        (first, second) => Some(Value::Map([first].into_iter().chain(second).chain(entries).collect())),
    }
}

/// Formats an error body as `error 13 (crash): "text"`. Returns `None` for any other body.
pub fn told_error(body: &Value) -> Option<String> {
    if body.get("type").and_then(Value::as_str) != Some("error") {
        return None;
    }
    let code = match body.get("code").and_then(Value::as_i64) {
        None => " without a code".to_owned(),
        Some(code) => {
            let name = u32::try_from(code).map_or("unknown", |code| ErrorCode(code).name());
            format!(" {code} ({name})")
        }
    };
    let text = said(body).map(|said| match said.as_str() {
        Some(text) => format!(": \"{}\"", quote(text)),
        None => format!(": {}", quote(&said.to_string())),
    });
    Some(format!("error{code}{}", text.unwrap_or_default()))
}

/// Formats a value as JSON for an error message, and truncates it if it is long.
fn shown(value: &Value) -> String {
    excerpt(&value.to_string(), EXCERPT)
}

#[cfg(test)]
mod tests {
    use super::*;

    static MESSAGES: Schema = Schema::with("read_ok", "messages", Type::List(&Type::Any));
    static INTEGER: Schema = Schema::with("read_ok", "value", Type::Integer);
    static ANYTHING: Schema = Schema::with("echo_ok", "echo", Type::Any);
    static LOGS: Schema =
        Schema::with("poll_ok", "msgs", Type::Map(&Type::List(&Type::Tuple(&[Type::Int64, Type::Any]))));

    fn accepted(schema: &Schema, body: &str) -> String {
        schema.accept(Value::from_json(body).unwrap()).unwrap().to_string()
    }

    fn fault(schema: &Schema, body: &str) -> String {
        schema.accept(Value::from_json(body).unwrap()).unwrap_err().to_string()
    }

    #[test]
    fn a_reply_with_exactly_its_fields_is_accepted() {
        assert_eq!(
            accepted(&MESSAGES, r#"{"type":"read_ok","messages":[1,"a"],"in_reply_to":3}"#),
            r#"[1,"a"]"#
        );
        let ok = Schema::acknowledgement("add_ok");
        assert_eq!(accepted(&ok, r#"{"in_reply_to":3,"type":"add_ok"}"#), "null");
    }

    #[test]
    fn a_message_id_is_optional_but_must_be_an_integer() {
        assert_eq!(accepted(&INTEGER, r#"{"type":"read_ok","msg_id":9,"value":1,"in_reply_to":3}"#), "1");
        let text = fault(&INTEGER, r#"{"type":"read_ok","msg_id":null,"value":1,"in_reply_to":3}"#);
        assert_eq!(text, "`msg_id` must be an integer, got null");
    }

    #[test]
    fn in_reply_to_must_be_an_integer() {
        let text = fault(&INTEGER, r#"{"type":"read_ok","value":1,"in_reply_to":3.0}"#);
        assert_eq!(text, "`in_reply_to` must be an integer, got 3.0");
        let text = fault(&INTEGER, r#"{"type":"read_ok","value":1}"#);
        assert_eq!(text, "`in_reply_to` is missing; it must be an integer");
    }

    #[test]
    fn another_type_is_refused() {
        let text = fault(&MESSAGES, r#"{"type":"echo_ok","echo":1,"in_reply_to":3}"#);
        assert_eq!(text, "expected type read_ok, got echo_ok");
        assert_eq!(fault(&MESSAGES, r#"{"type":7}"#), "expected type read_ok, got 7");
        assert_eq!(
            fault(&MESSAGES, r#"{"type":"read_error","text":"not a leader","in_reply_to":3}"#),
            r#"expected type read_ok, got read_error: "not a leader""#
        );
        assert_eq!(fault(&MESSAGES, "{}"), "expected type read_ok, but there is no `type`");
        assert_eq!(fault(&MESSAGES, "[]"), "a body must be an object, got []");
    }

    #[test]
    fn every_missing_wrong_and_unexpected_field_is_named() {
        let text = fault(&MESSAGES, r#"{"type":"read_ok","value":[1],"in_reply_to":3,"extra":null}"#);
        assert_eq!(
            text,
            "`messages` is missing; it must be an array; unexpected field `value`; unexpected field `extra`"
        );
        let text = fault(&MESSAGES, r#"{"type":"read_ok","messages":7,"in_reply_to":3}"#);
        assert_eq!(text, "`messages` must be an array, got 7");
    }

    #[test]
    fn any_field_may_be_null_but_must_be_there() {
        assert_eq!(accepted(&ANYTHING, r#"{"type":"echo_ok","echo":null,"in_reply_to":3}"#), "null");
        let text = fault(&ANYTHING, r#"{"type":"echo_ok","in_reply_to":3}"#);
        assert_eq!(text, "`echo` is missing; it may have any value, including null");
    }

    #[test]
    fn a_list_may_be_null_which_is_an_empty_one() {
        assert_eq!(accepted(&MESSAGES, r#"{"type":"read_ok","messages":null,"in_reply_to":3}"#), "[]");
        let text = fault(&LOGS, r#"{"type":"poll_ok","msgs":null,"in_reply_to":3}"#);
        assert_eq!(text, "`msgs` must be an object, got null");
    }

    #[test]
    fn an_integer_is_not_a_float_a_string_or_null_but_may_be_large() {
        for value in ["3.0", "\"3\"", "null", "[3]"] {
            let text = fault(&INTEGER, &format!(r#"{{"type":"read_ok","value":{value},"in_reply_to":3}}"#));
            assert_eq!(text, format!("`value` must be an integer, got {value}"));
        }
        let large = "1180591620717411303424";
        let body = format!(r#"{{"type":"read_ok","value":{large},"in_reply_to":3}}"#);
        assert_eq!(accepted(&INTEGER, &body), large);
    }

    #[test]
    fn a_nested_mismatch_is_reported_with_its_path() {
        let body = |msgs| format!(r#"{{"type":"poll_ok","msgs":{msgs},"in_reply_to":3}}"#);
        assert_eq!(accepted(&LOGS, &body(r#"{"9":[[1000,3]],"4":null}"#)), r#"{"9":[[1000,3]],"4":null}"#);
        let text = fault(&LOGS, &body(r#"{"9":[[1000,3],[1001.0,5]]}"#));
        assert_eq!(text, "`msgs.9[1]` must be [integer, anything], got [1001.0,5]");
        assert_eq!(fault(&LOGS, &body(r#"{"9":{}}"#)), "`msgs.9` must be an array, got {}");
        assert_eq!(fault(&LOGS, &body(r#"{"9":[[1]]}"#)), "`msgs.9[0]` must be [integer, anything], got [1]");
    }

    #[test]
    fn long_values_are_truncated() {
        let text = fault(
            &INTEGER,
            &format!(r#"{{"type":"read_ok","value":"{}","in_reply_to":3}}"#, "é".repeat(500)),
        );
        assert_eq!(text, format!("`value` must be an integer, got \"{}…", "é".repeat(59)));
    }
}

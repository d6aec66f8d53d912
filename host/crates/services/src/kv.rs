//! Parses the requests of the three key-value services, and applies an operation to a value (spec §8.1). Each
//! service's consistency model decides which version of the value the operation sees.

use glomers_checker::history::Value;
use glomers_protocol::{Body, ErrorCode, MsgId, json, write_error_body};

use super::{Unanswered, in_reply_to};

/// A request to a key-value store.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// The key, which is any JSON value.
    pub key: Value,
    /// What to do with it.
    pub operation: Operation,
}

/// An operation on one key.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// Returns the value.
    Read,
    /// Replaces the value.
    Write(Value),
    /// Replaces the value if it is the expected one.
    Cas {
        /// The expected value.
        from: Value,
        /// The new value.
        to: Value,
        /// Whether a missing key is created, regardless of `from`.
        create: bool,
    },
}

/// The reply to an operation, and its effect on the key.
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome {
    /// The body of the reply, without `in_reply_to`.
    pub reply: String,
    /// The key's new value, if the operation wrote one.
    pub written: Option<Value>,
}

impl Outcome {
    /// Whether the operation wrote a value that differs from `current`.
    pub fn changes(&self, current: Option<&Value>) -> bool {
        self.written.is_some() && self.written.as_ref() != current
    }
}

impl Operation {
    /// Applies the operation to the key's `current` value, which is `None` if the key does not exist.
    pub fn apply(&self, current: Option<&Value>) -> Outcome {
        match (self, current) {
            (Operation::Write(value), _) => written("write_ok", value),
            (Operation::Read, Some(value)) => {
                Outcome { reply: format!(r#"{{"type":"read_ok","value":{value}}}"#), written: None }
            }
            (Operation::Cas { from, to, .. }, Some(current)) if from == current => written("cas_ok", to),
            (Operation::Cas { to, create: true, .. }, None) => written("cas_ok", to),
            (Operation::Cas { from, .. }, Some(current)) => {
                failed(ErrorCode::PRECONDITION_FAILED, &format!("current value {current} is not {from}"))
            }
            (Operation::Read | Operation::Cas { .. }, None) => {
                failed(ErrorCode::KEY_DOES_NOT_EXIST, "key does not exist")
            }
        }
    }
}

fn written(kind: &str, value: &Value) -> Outcome {
    Outcome { reply: format!(r#"{{"type":"{kind}"}}"#), written: Some(value.clone()) }
}

fn failed(code: ErrorCode, text: &str) -> Outcome {
    Outcome { reply: error(code, text), written: None }
}

/// The body of an error reply.
pub fn error(code: ErrorCode, text: &str) -> String {
    let mut body = Vec::new();
    write_error_body(&mut body, code.0, text);
    String::from_utf8(body).expect("JSON is UTF-8")
}

/// Parses a request, passes it to `serve`, and adds `in_reply_to` to the reply. A request with an invalid
/// argument gets error 12.
pub(super) fn answer(body: &str, serve: impl FnOnce(Request) -> String) -> Result<String, Unanswered> {
    let (msg_id, request) = read(body)?;
    Ok(in_reply_to(msg_id.as_ref(), request.map_or_else(|refusal| refusal, serve)))
}

/// Parses a request and its `msg_id`. If an argument is invalid, the inner `Err` holds the body of an error
/// reply, which the caller completes with [`in_reply_to`].
pub fn read(body: &str) -> Result<(Option<MsgId>, Result<Request, String>), Unanswered> {
    let head = Body::scan(body).map_err(Unanswered::not_an_object)?;
    let fields = Fields::scan(body).map_err(Unanswered::not_an_object)?;
    let operation = if head.is("read") {
        Ok(Operation::Read)
    } else if head.is("write") {
        fields.write()
    } else if head.is("cas") {
        fields.cas()
    } else {
        return Err(Unanswered::unknown_type(
            "a key-value service supports only `read`, `write` and `cas`",
            &head,
        ));
    };
    let request = operation.and_then(|operation| Ok(Request { key: value("key", fields.key)?, operation }));
    Ok((head.msg_id, request.map_err(|reason| error(ErrorCode::MALFORMED_REQUEST, &reason))))
}

/// Returns the first required field that a request lacks. A `cas` with `create_if_not_exists` does not need
/// `from`.
pub fn left_out(body: &str) -> Option<&'static str> {
    let (kind, fields) = (json::field(body, "type")?, Fields::scan(body).ok()?);
    let needed: &[_] = match kind {
        r#""read""# => &[("key", fields.key)],
        r#""write""# => &[("key", fields.key), ("value", fields.value)],
        r#""cas""# if fields.create => &[("key", fields.key), ("to", fields.to)],
        r#""cas""# => &[("key", fields.key), ("from", fields.from), ("to", fields.to)],
        _ => &[],
    };
    needed.iter().find(|(_, field)| field.is_none()).map(|(name, _)| *name)
}

/// The arguments of a request, as unparsed JSON.
#[derive(Default)]
struct Fields<'a> {
    key: Option<&'a str>,
    value: Option<&'a str>,
    from: Option<&'a str>,
    to: Option<&'a str>,
    create: bool,
}

impl<'a> Fields<'a> {
    fn scan(body: &'a str) -> Result<Fields<'a>, json::SyntaxError> {
        let mut fields = Fields::default();
        json::scan_object(body, |member| {
            let value = &body[member.value];
            if member.key.is("key") {
                fields.key = Some(value);
            } else if member.key.is("value") {
                fields.value = Some(value);
            } else if member.key.is("from") {
                fields.from = Some(value);
            } else if member.key.is("to") {
                fields.to = Some(value);
            } else if member.key.is("create_if_not_exists") {
                fields.create = !matches!(value, "null" | "false");
            }
        })?;
        Ok(fields)
    }

    fn write(&self) -> Result<Operation, String> {
        Ok(Operation::Write(value("value", self.value)?))
    }

    fn cas(&self) -> Result<Operation, String> {
        Ok(Operation::Cas { from: value("from", self.from)?, to: value("to", self.to)?, create: self.create })
    }
}

/// Parses an argument. A missing one counts as `null`, as in Maelstrom. JavaScript nodes rely on this,
/// because they omit `undefined` fields.
fn value(name: &str, field: Option<&str>) -> Result<Value, String> {
    if field.is_some_and(has_lone_surrogate) {
        return Err(format!(
            "`{name}`: a string with an unpaired UTF-16 surrogate cannot be stored unchanged"
        ));
    }
    field.map_or(Ok(Value::Null), Value::from_json).map_err(|error| format!("`{name}`: {error}"))
}

/// Whether valid JSON text escapes half of a surrogate pair, which [`Value`] would replace with another
/// character.
fn has_lone_surrogate(json: &str) -> bool {
    if !json.contains("\\u") {
        return false;
    }
    let mut bytes = json.bytes();
    // Only `\u` escapes can be surrogates, so every other byte counts as an ordinary code unit.
    let units = std::iter::from_fn(|| {
        if bytes.next()? != b'\\' || bytes.next()? != b'u' {
            return Some(0);
        }
        bytes
            .by_ref()
            .take(4)
            .try_fold(0, |unit: u16, digit| Some(unit << 4 | char::from(digit).to_digit(16)? as u16))
    });
    char::decode_utf16(units).any(|decoded| decoded.is_err())
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;

    use super::super::Service;
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    /// A test client that owns a service and the random source for its choices.
    pub struct TestClient<S>(pub S, pub ChaCha8Rng);

    impl<S: Service> TestClient<S> {
        pub fn new(service: S) -> TestClient<S> {
            TestClient(service, ChaCha8Rng::seed_from_u64(1))
        }

        /// Sends a request with these members, and returns the reply's members without `in_reply_to`.
        fn ask(&mut self, src: &str, request: &str) -> String {
            let request = format!(r#"{{"msg_id":1,{request}}}"#);
            let reply = self.0.handle(src, &request, &mut self.1).unwrap();
            reply.strip_suffix(r#","in_reply_to":1}"#).unwrap()[1..].to_owned()
        }

        /// Reads a key. Returns `None` if it does not exist.
        pub fn read(&mut self, src: &str, key: &str) -> Option<String> {
            let reply = self.ask(src, &format!(r#""type":"read","key":{key}"#));
            match reply.strip_prefix(r#""type":"read_ok","value":"#) {
                Some(value) => Some(value.to_owned()),
                None => {
                    assert_eq!(reply, r#""type":"error","code":20,"text":"key does not exist""#);
                    None
                }
            }
        }

        pub fn write(&mut self, src: &str, key: &str, value: impl std::fmt::Display) {
            let reply = self.ask(src, &format!(r#""type":"write","key":{key},"value":{value}"#));
            assert_eq!(reply, r#""type":"write_ok""#);
        }

        /// Sends a compare-and-set, and returns its error code, or 0 on success.
        pub fn cas(&mut self, src: &str, key: &str, from: &str, to: &str, create: bool) -> u32 {
            let request = format!(
                r#""type":"cas","key":{key},"from":{from},"to":{to},"create_if_not_exists":{create}"#
            );
            let reply = self.ask(src, &request);
            if reply == r#""type":"cas_ok""# {
                return 0;
            }
            let code =
                reply.strip_prefix(r#""type":"error","code":"#).and_then(|rest| rest.split(',').next());
            code.unwrap().parse().unwrap()
        }
    }

    fn reply_to(body: &str) -> String {
        answer(body, |request| request.operation.apply(Some(&Value::Int(4))).reply).unwrap()
    }

    #[test]
    fn replies_have_exactly_the_documented_fields() {
        for (request, reply) in [
            (r#"{"type":"read","key":"x","msg_id":1}"#, r#"{"type":"read_ok","value":4,"in_reply_to":1}"#),
            (
                r#"{"type":"cas","key":"x","from":4,"to":1,"msg_id":3}"#,
                r#"{"type":"cas_ok","in_reply_to":3}"#,
            ),
            (
                r#"{"type":"cas","key":"x","from":"9","to":1,"msg_id":6}"#,
                r#"{"type":"error","code":22,"text":"current value 4 is not \"9\"","in_reply_to":6}"#,
            ),
        ] {
            assert_eq!(reply_to(request), reply);
        }
    }

    #[test]
    fn a_request_that_cannot_be_read_gets_error_12() {
        let deep = format!(r#"{{"type":"write","key":1,"value":{}1{}}}"#, "[".repeat(500), "]".repeat(500));
        let reason = "`value`: byte 128: nested too deeply: the limit is 128 levels";
        let expected = format!(r#"{{"type":"error","code":12,"text":"{reason}","in_reply_to":null}}"#);
        assert_eq!(reply_to(&deep), expected);
    }

    #[test]
    fn what_a_request_leaves_out_counts_as_null() {
        let mut kv = TestClient::new(super::super::LinKv::default());
        assert_eq!(kv.ask("n1", r#""type":"write","key":1"#), r#""type":"write_ok""#);
        assert_eq!(kv.read("n1", "1").as_deref(), Some("null"));
        assert_eq!(kv.ask("n1", r#""type":"cas","key":1,"to":4"#), r#""type":"cas_ok""#);
        assert!(kv.ask("n1", r#""type":"cas","key":1,"to":5"#).starts_with(r#""type":"error","code":22"#));
        assert!(kv.ask("n1", r#""type":"cas","key":2,"to":5"#).starts_with(r#""type":"error","code":20"#));
        assert!(kv.ask("n1", r#""type":"read""#).starts_with(r#""type":"error","code":20"#));
    }

    #[test]
    fn what_a_request_leaves_out_is_named() {
        for (request, missing) in [
            (r#"{"type":"read"}"#, Some("key")),
            (r#"{"type":"write","key":1}"#, Some("value")),
            (r#"{"type":"cas","key":1,"to":1}"#, Some("from")),
            (r#"{"type":"cas","key":1,"from":1}"#, Some("to")),
            (r#"{"type":"cas","key":1,"to":1,"create_if_not_exists":true}"#, None),
            (r#"{"type":"write","key":null,"value":null}"#, None),
            (r#"{"type":"ts"}"#, None),
        ] {
            assert_eq!(left_out(request), missing, "{request}");
        }
    }

    #[test]
    fn anything_but_null_and_false_asks_for_a_missing_key_to_be_made() {
        for (flag, creates) in
            [("true", true), ("0", true), (r#""""#, true), ("false", false), ("null", false)]
        {
            let body = format!(r#"{{"type":"cas","key":1,"from":2,"to":3,"create_if_not_exists":{flag}}}"#);
            let operation = Fields::scan(&body).unwrap().cas().unwrap();
            assert_eq!(operation.apply(None).written.is_some(), creates, "{flag}");
        }
    }

    #[test]
    fn a_cas_that_may_create_may_leave_out_from() {
        let body = r#"{"type":"cas","key":1,"to":3,"create_if_not_exists":true}"#;
        let operation = Fields::scan(body).unwrap().cas().unwrap();
        assert_eq!(operation.apply(None).written, Some(Value::Int(3)));
        assert_eq!(operation.apply(Some(&Value::Int(4))).written, None);
    }

    #[test]
    fn null_is_a_value_like_any_other() {
        let outcome = Operation::Read.apply(Some(&Value::Null));
        assert_eq!(outcome.reply, r#"{"type":"read_ok","value":null}"#);
        let cas = Operation::Cas { from: Value::Null, to: Value::Int(1), create: false };
        assert_eq!(cas.apply(Some(&Value::Null)).written, Some(Value::Int(1)));
    }

    proptest! {
        #[test]
        fn no_request_makes_a_service_panic(
            members in prop::collection::vec((
                prop::sample::select(vec!["type", "key", "value", "from", "to", "msg_id"]),
                r#""(read|write|cas)"|1|null|[a-z0-9"\\\[{},:]{0,6}"#,
            ), 0..6)
        ) {
            let members: Vec<_> = members.iter().map(|(key, value)| format!(r#""{key}":{value}"#)).collect();
            let body = format!("{{{}}}", members.join(","));
            if let Ok(reply) = answer(&body, |request| request.operation.apply(None).reply) {
                prop_assert!(json::scan_object(&reply, |_| {}).is_ok(), "{}", reply);
            }
        }
    }
}

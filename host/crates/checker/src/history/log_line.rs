//! Parses operations in Jepsen's log format: `process type f value`, optionally followed by a tab and an error.
//! `history.txt` holds only such lines. In `jepsen.log` and in console output, they have a logger prefix and are mixed
//! with unrelated lines.

use super::Value;
use super::value::edn;

/// The Clojure namespaces under which different versions of Jepsen log operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// The length of `2024-02-22 07:31:46,533`.
const TIMESTAMP_BYTES: usize = 23;

/// Parses a log line into the map that `history.edn` has for the same operation. Returns `None` if the line is not an
/// operation, and an error if it is a malformed operation.
pub(super) fn operation(line: &str) -> Option<Result<Value, String>> {
    let (prefix, message) = split_prefix(line);
    let (process, rest) = word(message);
    let (kind, rest) = word(rest);
    let (f, rest) = word(rest);
    let number = process.parse().ok().map(Value::Int);
    let is_process =
        number.is_some() || process == ":nemesis" || process.starts_with(':') && rest.starts_with('\t');
    if !is_process || !TYPES.contains(&kind) {
        return None;
    }
    let (mut value, mut error) = match edn::value_at(rest, 0) {
        Ok((value, end)) => (value, text_or_value(&rest[end..])),
        Err(_) if process == ":nemesis" => (rest.trim().into(), Value::Null),
        Err(error) => return Some(Err(format!("in the value of this operation, {}", error.reason))),
    };
    // Early versions of Jepsen logged the error in place of the value: `:info :write :timed-out`.
    if matches!(kind, ":fail" | ":info")
        && number.is_some()
        && error.is_null()
        && matches!(value, Value::Name(_))
    {
        error = std::mem::take(&mut value);
    }
    let name = |name: &str| Value::Name(name.into());
    let fields = [
        ("process", number.unwrap_or_else(|| name(process))),
        ("type", name(kind)),
        ("f", name(f)),
        ("value", value),
        ("error", error),
        ("time", timestamp(prefix).map_or(Value::Null, Value::from)),
    ];
    let present = fields.into_iter().filter(|(key, value)| *key == "value" || !value.is_null());
    Some(Ok(Value::Map(present.map(|(key, value)| (key.into(), value)).collect())))
}

/// Whether this is the line that Jepsen logs once at the start of each test.
pub(super) fn starts_test(line: &str) -> bool {
    line.split_once("jepsen.core").is_some_and(|(_, message)| message.trim_end().ends_with("Running test:"))
}

/// Splits a line into the logger's prefix and the message. The prefix is empty if the line names no logger.
fn split_prefix(line: &str) -> (&str, &str) {
    // Search only before the operation's type keyword, because a value or an error may also contain a logger's name.
    let head = &line[..TYPES.iter().filter_map(|kind| line.find(kind)).min().unwrap_or(0)];
    let Some(end) = LOGGERS.iter().find_map(|logger| Some(head.find(logger)? + logger.len())) else {
        return ("", line);
    };
    let (prefix, rest) = line.split_at(end);
    (prefix, rest.strip_prefix(':').or_else(|| rest.strip_prefix(" - ")).unwrap_or(rest))
}

/// Splits a text into its first word and the remainder.
fn word(text: &str) -> (&str, &str) {
    let text = text.trim_ascii_start();
    text.split_at(text.bytes().position(|byte| byte.is_ascii_whitespace()).unwrap_or(text.len()))
}

/// Parses an error as EDN, or else keeps it as text. Jepsen prints errors without quoting strings, so an error may not
/// be valid EDN.
fn text_or_value(text: &str) -> Value {
    match text.trim() {
        "" => Value::Null,
        text => Value::from_edn(text).unwrap_or_else(|_| text.into()),
    }
}

/// The date and time in a logger's prefix.
fn timestamp(prefix: &str) -> Option<&str> {
    let start = prefix.find(|letter: char| letter.is_ascii_digit())?;
    prefix.get(start..start + TIMESTAMP_BYTES).filter(|text| text.as_bytes()[4] == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(line: &str) -> Option<String> {
        operation(line).map(|record| record.unwrap().to_string())
    }

    #[test]
    fn every_prefix_gives_the_same_operation() {
        let plain = r#"{"process":3,"type":"ok","f":"cas","value":[1,2]"#;
        for line in ["3\t:ok\t:cas\t[1 2]", "INFO  jepsen.util - 3   :ok     :cas    [1 2]"] {
            assert_eq!(json(line).unwrap(), format!("{plain}}}"));
        }
        for prefix in [
            "2024-02-22 07:31:46,533{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
            "INFO [2024-02-22 07:31:46,533] jepsen worker 3 - jepsen.print ",
        ] {
            let timed = format!(r#"{plain},"time":"2024-02-22 07:31:46,533"}}"#);
            assert_eq!(json(&format!("{prefix}3\t:ok\t:cas\t[1 2]")).unwrap(), timed);
        }
    }

    #[test]
    fn errors_are_kept_apart_from_values() {
        let error = |line: &str| json(line).unwrap().split_once(r#""value":"#).unwrap().1.to_owned();
        assert_eq!(error("0\t:info\t:write\t:timed-out"), r#"null,"error":"timed-out"}"#);
        assert_eq!(error("0\t:fail\t:write\t3\t[:abort no]"), r#"3,"error":["abort","no"]}"#);
        assert_eq!(error("0\t:info\t:write\t3\tat jepsen.util ("), r#"3,"error":"at jepsen.util ("}"#);
    }

    #[test]
    fn other_lines_are_skipped_and_damaged_operations_are_not() {
        for line in
            ["", "INFO jepsen.util - Relative time begins now", " :type :ok :f :read", "n1 - 0 :ok :read 1"]
        {
            assert_eq!(json(line), None, "{line}");
        }
        for line in ["0\t:ok\t:read\t[1 2", "INFO  jepsen.util - 0\t:ok\t:re"] {
            assert!(operation(line).unwrap().is_err(), "{line}");
        }
    }
}

//! Formats operations for people: `read x → 1`, `cas key 0 from 1 to 2 → failed (precondition-failed)`.
//!
//! The format depends only on an operation's name and the shape of its value, so it also works for histories from other
//! tools. An unrecognized operation prints as its name and its value. Long values are truncated.

use super::{Kind, Op, Value};

/// A formatted request or result is truncated after this many bytes.
const MAX_BYTES: usize = 120;
/// A formatted error is truncated after this many bytes.
const MAX_ERROR_BYTES: usize = 80;

/// Formats the request of an invocation: `read x`, `write key 0 = 3`, `broadcast 5`.
pub fn request(invocation: &Op) -> String {
    call(&invocation.f, &invocation.value)
}

/// Formats a request from its operation name and argument.
pub fn call(f: &str, argument: &Value) -> String {
    let text = steps(f, argument, false).unwrap_or_else(|| match (f, argument.as_list()) {
        ("read" | "get", Some([name, _])) => format!("{f} {}", key(name)),
        ("write" | "put", Some([name, new])) => format!("{f} {} = {}", key(name), value(new)),
        ("append", Some([name, new])) => format!("append {} to {}", value(new), key(name)),
        ("cas", Some([first, second])) => match second.as_list() {
            Some([from, to]) => format!("cas {} from {} to {}", key(first), value(from), value(to)),
            _ => format!("cas from {} to {}", value(first), value(second)),
        },
        _ if argument.is_null() => f.to_owned(),
        _ => format!("{f} {}", value(argument)),
    });
    cut(text, MAX_BYTES)
}

/// Formats an operation with its outcome: `read x → 1`, `write key 0 = 3 → ok`, `add 2 → unknown (net-timeout)`.
pub fn operation(invocation: &Op, completion: Option<&Op>) -> String {
    let done = completion.filter(|end| end.kind == Kind::Ok);
    match done.and_then(|end| steps(&end.f, &end.value, true)) {
        Some(steps) => cut(steps, 2 * MAX_BYTES),
        None => format!("{} → {}", request(invocation), outcome(invocation, completion)),
    }
}

fn outcome(invocation: &Op, completion: Option<&Op>) -> String {
    let Some(end) = completion else { return "unknown (no reply)".to_owned() };
    let word = match end.kind {
        Kind::Ok => return cut(result(invocation, &end.value), MAX_BYTES),
        Kind::Fail => "failed",
        Kind::Info | Kind::Invoke => "unknown",
    };
    match end.error.as_deref() {
        Some(reason) => format!("{word} ({})", error(reason)),
        None => word.to_owned(),
    }
}

fn result(invocation: &Op, returned: &Value) -> String {
    match (&*invocation.f, invocation.value.as_list(), returned) {
        // Avoid `as_list`: it would make and cache a full copy of a `Value::Long`, for every read in a report.
        ("read" | "get", Some([asked, _]), Value::List(pair)) if pair.len() == 2 && pair[0] == *asked => {
            value(&pair[1])
        }
        ("read" | "get", ..) => value(returned),
        ("echo", ..) => value(returned.get("echo").unwrap_or(returned)),
        _ if returned.is_null() || *returned == invocation.value => "ok".to_owned(),
        _ => value(returned),
    }
}

/// Formats an operation's error, which is either `name` or `[name, text]`, as `name` or `name: text`.
pub fn error(error: &Value) -> String {
    let word = |part: &Value| part.as_str().map_or_else(|| value(part), str::to_owned);
    let text = match error.as_list() {
        Some([name]) | Some([name, Value::Null]) => word(name),
        Some([name, text]) => format!("{}: {}", word(name), word(text)),
        _ => word(error),
    };
    cut(text, MAX_ERROR_BYTES)
}

/// Formats the list of micro-operations of a transaction or a Kafka operation. If `is_done`, their results are
/// included.
fn steps(f: &str, list: &Value, is_done: bool) -> Option<String> {
    let has_steps = match f {
        // Multi-register tests name their transactions `read` and `write`.
        "read" | "write" => matches!(list, Value::List(steps) if !steps.is_empty()),
        _ => matches!(f, "txn" | "send" | "poll"),
    };
    let list = list.elements().filter(|_| has_steps)?;
    let steps: Option<Vec<String>> = list.take(MAX_BYTES).map(|one| step(one, is_done)).collect();
    match &steps?[..] {
        [only] if f != "txn" => Some(only.clone()),
        steps => Some(format!("{f} [{}]", steps.join(", "))),
    }
}

fn step(step: &Value, is_done: bool) -> Option<String> {
    let (f, arguments) = step.as_list()?.split_first()?;
    Some(match (f.as_str()?.trim_start_matches(':'), arguments) {
        ("r" | "read", [name, found]) if is_done => format!("read {} → {}", key(name), value(found)),
        ("r" | "read", [name, _]) => format!("read {}", key(name)),
        ("w" | "write", [name, new]) => format!("write {} = {}", key(name), value(new)),
        ("append", [name, new]) => format!("append {} to {}", value(new), key(name)),
        ("send", [name, sent]) => match sent.as_list().filter(|_| is_done) {
            Some([offset, sent]) => {
                format!("send {} to {} → offset {}", value(sent), key(name), value(offset))
            }
            _ => format!("send {} to {}", value(sent), key(name)),
        },
        ("poll", [logs]) if is_done => format!("poll → {}", polled(logs)?),
        ("poll", [] | [Value::Null]) => "poll".to_owned(),
        _ => return None,
    })
}

/// Formats the messages of a poll, grouped by key. If the full text would be truncated, shows only the messages'
/// offsets, so that the later keys still fit.
fn polled(logs: &Value) -> Option<String> {
    let (mut whole, mut brief) = (Vec::new(), Vec::new());
    for (name, log) in logs.as_map()?.iter().take(MAX_BYTES) {
        let entries = log.elements()?.map(|entry| match entry.as_list()? {
            [offset, message] => Some((offset, message)),
            _ => None,
        });
        let entries: Vec<(&Value, &Value)> = entries.collect::<Option<_>>()?;
        if !entries.is_empty() {
            let placed = |(offset, message): &(&Value, &Value)| {
                format!("{} at offset {}", value(message), value(offset))
            };
            let messages: Vec<String> = entries.iter().take(MAX_BYTES).map(placed).collect();
            whole.push(format!("{}: {}", key(name), messages.join(", ")));
            brief.push(format!("{}: {}", key(name), offset_ranges(&entries)));
        }
    }
    Some(match whole.join("; ") {
        text if text.is_empty() => "no messages".to_owned(),
        text if text.len() + "poll → ".len() <= 2 * MAX_BYTES => text,
        _ => format!("offsets of {}", brief.join("; ")),
    })
}

/// Formats the offsets of log entries in order, joining consecutive offsets into a range: `0–7, 9`.
fn offset_ranges(entries: &[(&Value, &Value)]) -> String {
    let follows = |(earlier, _): &(&Value, &Value), (later, _): &(&Value, &Value)| {
        earlier
            .as_i64()
            .and_then(|offset| offset.checked_add(1))
            .is_some_and(|next| later.as_i64() == Some(next))
    };
    let range = |run: &[(&Value, &Value)]| match run {
        [(first, _), .., (last, _)] => format!("{}–{}", value(first), value(last)),
        _ => value(run[0].0),
    };
    entries.chunk_by(follows).take(MAX_BYTES).map(range).collect::<Vec<_>>().join(", ")
}

/// Formats a key. A word prints as itself (`x`). Any other key gets a prefix (`key 0`), so that it cannot be mistaken
/// for a value.
pub(crate) fn key(key: &Value) -> String {
    let is_word = |name: &&str| {
        name.starts_with(char::is_alphabetic) && name.len() <= 32 && name.chars().all(char::is_alphanumeric)
    };
    let word = key.as_str().map(|name| name.trim_start_matches(':')).filter(is_word);
    word.map_or_else(|| format!("key {}", value(key)), str::to_owned)
}

/// Formats a value. Only the first elements of a long list are visited.
fn value(value: &Value) -> String {
    let Some(elements) = value.elements() else { return value.told().to_string() };
    let mut text = "[".to_owned();
    for (place, element) in elements.enumerate() {
        if place > 0 {
            text.push(',');
        }
        if text.len() > MAX_BYTES / 2 {
            text.push('…');
            break;
        }
        text += &element.told().to_string();
    }
    text + "]"
}

fn cut(mut text: String, most: usize) -> String {
    if text.len() > most {
        text.truncate(text.floor_char_boundary(most));
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    fn noted(f: &str, argument: &str, kind: &str, result: &str) -> String {
        let history = written(&[&format!("0 invoke {f} {argument}"), &format!("0 {kind} {f} {result}")]);
        operation(&history.ops()[0], history.completion_of(0))
    }

    #[test]
    fn every_built_in_operation_reads_as_people_write_it() {
        for (f, argument, result, expected) in [
            ("read", r#"["x",null]"#, r#"["x",1]"#, "read x → 1"),
            ("read", "[0,null]", "[0,null]", "read key 0 → null"),
            ("read", "null", "[1,2]", "read → [1,2]"),
            ("write", "[0,3]", "[0,3]", "write key 0 = 3 → ok"),
            ("cas", "[0,[1,2]]", "[0,[1,2]]", "cas key 0 from 1 to 2 → ok"),
            ("cas", "[1,2]", "[1,2]", "cas from 1 to 2 → ok"),
            ("broadcast", "5", "5", "broadcast 5 → ok"),
            ("add", "-2", "-2", "add -2 → ok"),
            ("generate", "null", r#""n1-0""#, r#"generate → "n1-0""#),
            ("echo", r#""a""#, r#"{"type":"echo_ok","echo":"a"}"#, r#"echo "a" → "a""#),
            (
                "txn",
                r#"[["r",9,null],["append",9,3],["w",1,2]]"#,
                r#"[["r",9,[1]],["append",9,3],["w",1,2]]"#,
                "txn [read key 9 → [1], append 3 to key 9, write key 1 = 2]",
            ),
            ("send", r#"[["send","9",5]]"#, r#"[["send","9",[0,5]]]"#, r#"send 5 to key "9" → offset 0"#),
            (
                "poll",
                r#"[["poll"]]"#,
                r#"[["poll",{"8":[],"9":[[0,5]]}]]"#,
                r#"poll → key "9": 5 at offset 0"#,
            ),
            ("poll", r#"[["poll"]]"#, r#"[["poll",{}]]"#, "poll → no messages"),
            ("assign", r#"["9"]"#, r#"["9"]"#, r#"assign ["9"] → ok"#),
            ("txn", r#"[["odd"]]"#, "7", r#"txn [["odd"]] → 7"#),
        ] {
            assert_eq!(noted(f, argument, "ok", result), expected);
        }
    }

    #[test]
    fn an_operation_that_did_not_succeed_shows_its_request_and_no_result() {
        let read = r#"[["r",9,null]]"#;
        assert_eq!(noted("txn", read, "fail", read), "txn [read key 9] → failed");
        let timeout = r#"[0,3],"error":["timeout","no leader"]"#;
        assert_eq!(
            noted("write", "[0,3]", "info", timeout),
            "write key 0 = 3 → unknown (timeout: no leader)"
        );
    }

    #[test]
    fn a_long_poll_shows_the_offsets_of_every_key() {
        let log: Vec<[u32; 2]> = (0..500).map(|offset| [offset, offset + 1]).collect();
        let polled = format!(r#"[["poll",{{"7":{log:?},"8":[],"9":[[0,5],[1,6],[3,8],[2,7]]}}]]"#);
        assert_eq!(
            noted("poll", r#"[["poll"]]"#, "ok", &polled),
            r#"poll → offsets of key "7": 0–499; key "9": 0–1, 3, 2"#
        );
    }

    #[test]
    fn large_values_are_cut() {
        let list = format!("{:?}", (0..10_000).collect::<Vec<_>>());
        let text = noted("read", "null", "ok", &list);
        assert!(text.starts_with("read → [0,1,2,") && text.ends_with(",…]") && text.len() < 100, "{text}");
        let long = format!("{:?}", "ü".repeat(10_000));
        assert!(noted("echo", &long, "ok", &long).len() < 300);
    }
}

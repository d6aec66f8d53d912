//! Detects forgotten writes: after a write was acknowledged, a later read returns `null` or reports that the key does
//! not exist. Maelstrom's checker accepts both replies, because it allows a read of `null` in any state and ignores
//! failed operations (spec 9.7).

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::Anomaly;
use super::super::verdict::{Finding, at_time};
use super::calls::{Parts, left_by};
use super::negative::{NO_KEY, error_name};
use crate::history::{History, Kind, Op, Value};

/// Returns a strict warning about the first read that missed an acknowledged write, with a count of the other such
/// reads.
pub(super) fn of(history: &History, parts: Parts) -> Option<Finding> {
    let mut written: FxHashMap<&Value, &Op> = FxHashMap::default();
    // The keys to which a client tried to write `null`. A read of such a key may correctly find no value.
    let mut emptied = FxHashSet::default();
    let (mut first, mut others) = (None, 0);
    for op in history.client_ops() {
        let Ok((key, argument)) = parts(op) else { continue };
        match (op.kind, &*op.f) {
            (Kind::Invoke, f) if left_by(f, argument).is_some_and(Value::is_null) => _ = emptied.insert(key),
            (Kind::Ok, "write" | "cas") => _ = written.entry(key).or_insert(op),
            (Kind::Ok | Kind::Fail, "read") if found_nothing(op, argument) && !emptied.contains(key) => {
                let began = history.invocation_of(op.index).map(|began| began.index);
                let Some(write) = written.get(key).filter(|write| began > Some(write.index)) else {
                    continue;
                };
                match first {
                    None => first = Some((op, *write, key)),
                    Some(_) => others += 1,
                }
            }
            _ => {}
        }
    }
    let (read, write, key) = first?;
    let what = if key.is_null() { "the register".to_owned() } else { format!("key {}", key.told()) };
    let text = format!(
        "{what}: a read by {}{} found no value, although a {} had been acknowledged{}",
        history.speaker(read.process),
        at_time(history, read.time_ns),
        write.f,
        at_time(history, write.time_ns),
    );
    let parts = [(write.index, "acknowledged"), (read.index, "found no value")];
    let finding = Finding::at(Anomaly::NotLinearizable, read, text).involving(parts);
    Some(Finding { others, ..finding }.strictly())
}

fn found_nothing(read: &Op, found: &Value) -> bool {
    match read.kind {
        Kind::Ok => found.is_null(),
        _ => error_name(read) == Some(NO_KEY),
    }
}

#[cfg(test)]
mod tests {
    use super::super::calls::key_and_rest;
    use super::*;

    fn told(records: &[&str]) -> Option<String> {
        let ops = records.iter().enumerate();
        let ops =
            ops.map(|(index, record)| Op::from_value(Value::from_json(record).unwrap(), index).unwrap());
        of(&History::new(ops.collect()).unwrap(), key_and_rest).map(|finding| finding.text)
    }

    const WRITE: [&str; 2] = [
        r#"{"type":"invoke","process":0,"f":"write","value":[7,1]}"#,
        r#"{"type":"ok","process":0,"f":"write","value":[7,1]}"#,
    ];
    const READ: &str = r#"{"type":"invoke","process":1,"f":"read","value":[7,null]}"#;
    const NULL: &str = r#"{"type":"ok","process":1,"f":"read","value":[7,null]}"#;
    const NONE: &str =
        r#"{"type":"fail","process":1,"f":"read","value":[7,null],"error":["key-does-not-exist","no"]}"#;

    #[test]
    fn a_read_that_finds_nothing_after_an_acknowledged_write_is_told() {
        for found in [NULL, NONE] {
            let text = told(&[WRITE[0], WRITE[1], READ, found]).expect("it is told");
            assert!(
                text.starts_with("key 7: a read by process 1 at ") && text.contains("a write had been"),
                "{text}"
            );
        }
    }

    #[test]
    fn what_may_be_right_is_not() {
        assert_eq!(told(&[READ, WRITE[0], WRITE[1], NULL]), None, "it may have been earlier");
        assert_eq!(told(&[WRITE[0], READ, NONE, WRITE[1]]), None, "nothing was acknowledged yet");
        let other = READ.replace('7', "8");
        assert_eq!(told(&[WRITE[0], WRITE[1], &other, &NONE.replace('7', "8")]), None, "another key");
        let timeout = NONE.replace("key-does-not-exist", "timeout");
        assert_eq!(told(&[WRITE[0], WRITE[1], READ, &timeout]), None, "it found out nothing");
        let emptying = WRITE.map(|record| record.replace("[7,1]", "[7,null]").replace(":0", ":2"));
        assert_eq!(
            told(&[WRITE[0], WRITE[1], &emptying[0], &emptying[1], READ, NULL]),
            None,
            "somebody wrote null"
        );
    }
}

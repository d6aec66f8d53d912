//! Jepsen's `sequential` checker, from its tests of CockroachDB, TiDB and Dgraph: a client's later write must never be
//! visible without its earlier writes. Each key consists of several separately stored parts. A writer inserts the parts
//! in order, with one request per part. A reader fetches the parts in reverse order, also with one request per part.
//! Once the reader has found a part, it must therefore find all the remaining parts.

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Anomaly, Valid};
use crate::history::{History, Op, Value};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of the sequential consistency check. The field names are Jepsen's.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct SequentialResult {
    /// False if a read shows a later part without an earlier part. Unknown if no violation was found, but a read's
    /// value is not `[key, parts]`.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of reads that found every part.
    pub all_count: usize,
    /// The number of reads that missed at least one part.
    pub some_count: usize,
    /// The number of reads that found no part.
    pub none_count: usize,
    /// The number of reads that show a later part without an earlier part.
    pub bad_count: usize,
    /// The values of the reads counted in `bad_count`.
    pub bad: Vec<Value>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
}

/// Checks a history of `read` operations that return `[key, parts]`. The parts are listed from the last written to the
/// first written, with `null` for each part that was not found.
pub fn check(history: &History) -> SequentialResult {
    let mut result = SequentialResult::default();
    for read in history.oks("read") {
        let parts = match read.value.as_list() {
            Some([_, parts]) => parts.as_list(),
            _ => None,
        };
        let Some(parts) = parts else {
            let reason = format!("a read must return [key, parts], not {}", read.value.told());
            result.unjudged.push(Unjudgeable::malformed(read, reason).finding(history));
            continue;
        };
        let found = parts.iter().position(|part| !part.is_null());
        let overtaken = found.and_then(|found| Some(found + parts[found..].iter().position(Value::is_null)?));
        result.none_count += usize::from(found.is_none());
        result.some_count += usize::from(parts.iter().any(Value::is_null));
        result.all_count += usize::from(found.is_some() && overtaken.is_none() && !parts[0].is_null());
        if let (Some(found), Some(overtaken)) = (found, overtaken) {
            result.bad.push(read.value.clone());
            result.violations.push(overtook(history, read, parts, (found, overtaken)));
        }
    }
    result.bad_count = result.bad.len();
    result.valid = Valid::of(&result.violations, &result.unjudged);
    keep_first(&mut result.violations, TOLD);
    keep_first(&mut result.unjudged, TOLD);
    result
}

fn overtook(history: &History, read: &Op, parts: &[Value], (found, overtaken): (usize, usize)) -> Finding {
    let key = read.value.as_list().and_then(<[_]>::first).unwrap_or(&Value::Null);
    let text = format!(
        "{} found {} of key {}, but then missed the part written {} before it",
        named(history, read.index),
        parts[found].told(),
        key.told(),
        match overtaken - found {
            1 => "just".to_owned(),
            steps => format!("{steps} steps"),
        },
    );
    Finding::at(Anomaly::NonmonotonicWrite, read, text)
}

explained_by_fields!(SequentialResult: violations, unjudged);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    fn judged(value: &str) -> SequentialResult {
        check(&written(&["0 invoke read [3,null]", &format!("0 ok read {value}")]))
    }

    #[test]
    fn a_later_part_is_not_seen_without_the_earlier_ones() {
        for fine in ["[3,[null,null,null]]", "[3,[null,\"b\",\"a\"]]", "[3,[\"c\",\"b\",\"a\"]]"] {
            assert_eq!(judged(fine).valid, Valid::True, "{fine}");
        }
        let result = judged("[3,[null,\"b\",null]]");
        assert_eq!((result.valid, result.bad_count, result.some_count), (Valid::False, 1, 1));
        assert_eq!(
            result.violations[0].text,
            "operation 1 (process 0, 0.001 s) found \"b\" of key 3, but then missed the part written just before it"
        );
        assert_eq!(judged("[3,[\"c\",\"b\",null]]").valid, Valid::False);
    }

    #[test]
    fn another_value_cannot_be_judged() {
        assert_eq!(judged("7").valid, Valid::Unknown);
    }
}

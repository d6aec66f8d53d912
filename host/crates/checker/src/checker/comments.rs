//! Jepsen's `comments` checker, from its CockroachDB tests. If write A was acknowledged before write B began, every
//! read that sees B must also see A. For example, a reply must not be visible without the comment that it answers.
//! Strict serializability guarantees this, but serializability alone does not.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Anomaly, Valid};
use crate::history::{History, Op, Value};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of checking a history in which each write inserts one value, and each read lists all values.
#[derive(Clone, Debug, Serialize)]
pub struct CommentsResult {
    /// False if a read omits a write that it must include. Unknown if no violation was found, but a read's value is not
    /// a list.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The reads that omit required writes.
    pub errors: Vec<Gap>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
}

/// The required writes that one read omits.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Gap {
    /// The index of the read.
    pub op: usize,
    /// The omitted values, in the order in which their writes were acknowledged.
    pub missing: Vec<Value>,
    /// The number of writes that the read must include. These are the writes that were acknowledged before some write
    /// in the read's result began.
    pub expected_count: usize,
}

/// Checks a history in which each `write` has a single value, and each `read` returns a list of values.
pub fn check(history: &History) -> CommentsResult {
    let writes = Writes::of(history);
    let (mut errors, mut violations, mut unjudged) = (Vec::new(), Vec::new(), Vec::new());
    for read in history.oks("read") {
        let shown = if read.value.is_null() { Some(&[][..]) } else { read.value.as_list() };
        let Some(shown) = shown else {
            let reason = format!("a read must return a list, not {}", read.value.told());
            unjudged.push(Unjudgeable::malformed(read, reason).finding(history));
            continue;
        };
        if let Some((gap, finding)) = writes.gap(history, read, shown) {
            errors.push(gap);
            violations.push(finding);
        }
    }
    let valid = Valid::of(&violations, &unjudged);
    keep_first(&mut violations, TOLD);
    keep_first(&mut unjudged, TOLD);
    CommentsResult { valid, errors, violations, unjudged }
}

struct Writes<'h> {
    /// For each value, the index of the first invocation that writes it.
    begun: HashMap<&'h Value, usize>,
    /// The completion index and value of each acknowledged write, in order.
    acknowledged: Vec<(usize, &'h Value)>,
}

impl<'h> Writes<'h> {
    fn of(history: &'h History) -> Writes<'h> {
        let mut begun = HashMap::new();
        for write in history.invocations().filter(|op| op.f == "write") {
            begun.entry(&write.value).or_insert(write.index);
        }
        let written = |op: &'h Op| (op.index, &history.invocation_of(op.index).unwrap_or(op).value);
        Writes { begun, acknowledged: history.oks("write").map(written).collect() }
    }

    /// Finds the required writes that a read omits. Let W be the write that began last among those in the read's
    /// result. Every write that was acknowledged before W began is required.
    fn gap(&self, history: &History, read: &Op, shown: &[Value]) -> Option<(Gap, Finding)> {
        let begun = shown.iter().filter_map(|value| Some((*self.begun.get(value)?, value)));
        let (latest_begun, latest) = begun.max_by_key(|(begun, _)| *begun)?;
        let expected_count = self.acknowledged.partition_point(|(index, _)| *index < latest_begun);
        let shown: HashSet<&Value> = shown.iter().collect();
        let missing = self.acknowledged[..expected_count].iter().filter(|(_, value)| !shown.contains(value));
        let missing: Vec<&(usize, &Value)> = missing.collect();
        let (acknowledged, first) = missing.first()?;
        let others =
            if missing.len() > 1 { format!(" nor {} others", missing.len() - 1) } else { String::new() };
        let text = format!(
            "{} saw {} but not {}{others}, acknowledged in operation {acknowledged}, before the write of {} began in \
             operation {latest_begun}",
            named(history, read.index),
            latest.told(),
            first.told(),
            latest.told(),
        );
        let parts =
            [(*acknowledged, "acknowledged"), (latest_begun, "began later"), (read.index, "saw only this")];
        let finding = Finding::at(Anomaly::GSingleItemRealtime, read, text).involving(parts);
        let missing = missing.iter().map(|(_, value)| (*value).clone()).collect();
        Some((Gap { op: read.index, missing, expected_count }, finding))
    }
}

explained_by_fields!(CommentsResult: violations, unjudged);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    fn judged(writes: &[&str], read: &str) -> CommentsResult {
        let read = format!("9 ok read {read}");
        check(&written(&[writes, &["9 invoke read null", &read]].concat()))
    }

    #[test]
    fn an_answer_is_not_seen_without_its_comment() {
        let writes = ["0 invoke write 1", "0 ok write 1", "1 invoke write 2", "1 ok write 2"];
        for read in ["[]", "[1]", "[2,1]"] {
            assert_eq!(judged(&writes, read).valid, Valid::True, "{read}");
        }
        let result = judged(&writes, "[2]");
        let gap = Gap { op: 5, missing: vec![Value::Int(1)], expected_count: 1 };
        assert_eq!((result.valid, result.errors), (Valid::False, vec![gap]));
        assert_eq!(
            result.violations[0].text,
            "operation 5 (process 9, 0.005 s) saw 2 but not 1, acknowledged in operation 1, before the write of 2 began \
             in operation 2"
        );
    }

    #[test]
    fn concurrent_and_unacknowledged_writes_may_be_seen_in_any_order() {
        let concurrent = ["0 invoke write 1", "1 invoke write 2", "0 ok write 1", "1 ok write 2"];
        let crashed = ["0 invoke write 1", "0 info write 1", "1 invoke write 2", "1 ok write 2"];
        assert_eq!(judged(&concurrent, "[2]").valid, Valid::True);
        assert_eq!(judged(&crashed, "[2]").valid, Valid::True);
    }

    #[test]
    fn a_read_that_is_no_list_cannot_be_judged() {
        assert_eq!(judged(&[], "7").valid, Valid::Unknown);
        assert_eq!(judged(&[], "null").valid, Valid::True);
    }
}

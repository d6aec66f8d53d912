//! Jepsen's `counter` checker: every read must lie between two bounds. A read must include all additions that were
//! acknowledged before it began, and may include all additions that began before it ended. Maelstrom's counter
//! workloads give a weaker guarantee, which covers only final reads: see [`counter`](super::counter).

use std::collections::HashMap;

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Op, Process};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of checking a counter's reads. The field names are Jepsen's.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CounterReadsResult {
    /// False if a read is outside its bounds. Unknown if no violation was found, but an operation has a non-integer
    /// value.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The lower bound, returned value and upper bound of every read.
    pub reads: Vec<Bounded>,
    /// The reads that are outside their bounds.
    pub errors: Vec<Bounded>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
}

/// A read as `(lower bound, returned value, upper bound)`.
pub type Bounded = (i128, i128, i128);

/// Running totals of the deltas. Positive and negative deltas are summed separately, because they affect opposite
/// bounds.
#[derive(Clone, Copy, Default)]
struct Sums {
    added: i128,
    subtracted: i128,
}

impl Sums {
    fn count(&mut self, delta: i64) {
        let sum = if delta < 0 { &mut self.subtracted } else { &mut self.added };
        *sum += i128::from(delta);
    }
}

/// Checks a history of `add` and `read` operations.
pub fn check(history: &History) -> CounterReadsResult {
    let (mut reads, mut violations, mut unjudged) = (Vec::new(), Vec::new(), Vec::new());
    let (mut acknowledged, mut begun) = (Sums::default(), Sums::default());
    let mut acknowledged_before: HashMap<Process, Sums> = HashMap::new();
    for op in history.client_ops() {
        match (&*op.f, op.kind) {
            ("add", Kind::Invoke | Kind::Ok) => match delta(history, op) {
                Ok(None) => {}
                Ok(Some(delta)) if op.kind == Kind::Invoke => begun.count(delta),
                Ok(Some(delta)) => acknowledged.count(delta),
                Err(reason) => unjudged.push(reason.finding(history)),
            },
            ("read", Kind::Invoke) => {
                acknowledged_before.insert(op.process, acknowledged);
            }
            ("read", Kind::Ok) => {
                let before = acknowledged_before.get(&op.process).copied().unwrap_or_default();
                let (low, high) = (before.added + begun.subtracted, begun.added + before.subtracted);
                match op.value.as_whole().map(i128::from) {
                    Some(value) => {
                        reads.push((low, value, high));
                        violations.extend(out_of_bounds(history, op, (low, value, high)));
                    }
                    None => {
                        let reason = format!("a counter must be an integer, not {}", op.value.told());
                        unjudged.push(Unjudgeable::malformed(op, reason).finding(history));
                    }
                }
            }
            _ => {}
        }
    }
    let errors: Vec<_> = reads.iter().copied().filter(is_out_of_bounds).collect();
    let valid = Valid::of(&violations, &unjudged);
    keep_first(&mut violations, TOLD);
    keep_first(&mut unjudged, TOLD);
    CounterReadsResult { valid, reads, errors, violations, unjudged }
}

/// The delta of an `add`, or `None` if the operation failed. A value in an `ok` completion overrides the invocation's
/// value.
fn delta(history: &History, op: &Op) -> Result<Option<i64>, Unjudgeable> {
    let completion = history.completion_of(op.index);
    if completion.is_some_and(|completion| completion.kind == Kind::Fail) {
        return Ok(None);
    }
    let done = completion.filter(|completion| completion.kind == Kind::Ok && !completion.value.is_null());
    let value = &done.unwrap_or(op).value;
    let malformed = || Unjudgeable::malformed(op, format!("`add` needs an integer, not {}", value.told()));
    value.as_whole().map(Some).ok_or_else(malformed)
}

fn is_out_of_bounds((low, value, high): &Bounded) -> bool {
    !(low..=high).contains(&value)
}

fn out_of_bounds(history: &History, read: &Op, bounded: Bounded) -> Option<Finding> {
    if !is_out_of_bounds(&bounded) {
        return None;
    }
    let (low, value, high) = bounded;
    let possible = if low == high { low.to_string() } else { format!("{low} to {high}") };
    let text = format!(
        "{} returned {value}; the additions before and during it allow only {possible}",
        named(history, read.index)
    );
    Some(Finding::at(Anomaly::ImpossibleSum, read, text))
}

explained_by_fields!(CounterReadsResult: violations, unjudged);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    fn reads(lines: &[&str]) -> (Valid, Vec<Bounded>, Vec<Bounded>) {
        let CounterReadsResult { valid, reads, errors, .. } = check(&written(lines));
        (valid, reads, errors)
    }

    #[test]
    fn a_read_shows_what_was_added_before_it_and_may_show_what_is_added_meanwhile() {
        let lines = [
            "0 invoke add 5",
            "0 ok add 5",
            "1 invoke read null",
            "0 invoke add 3",
            "1 ok read 8",
            "1 invoke read null",
            "1 ok read 5",
            "0 ok add 3",
            "1 invoke read null",
            "1 ok read 5",
        ];
        let bounded = [(5, 8, 8), (5, 5, 8), (8, 5, 8)];
        assert_eq!(reads(&lines), (Valid::False, bounded.to_vec(), vec![(8, 5, 8)]));
        assert_eq!(reads(&lines[..8]).0, Valid::True);
        assert_eq!(
            check(&written(&lines)).violations[0].text,
            "operation 9 (process 1, 0.009 s) returned 5; the additions before and during it allow only 8"
        );
    }

    #[test]
    fn failed_additions_do_not_count_and_crashed_ones_may() {
        let read = |outcome: &str, value: &str| {
            let (add, value) = (format!("0 {outcome} add 1"), format!("1 ok read {value}"));
            reads(&["0 invoke add 1", &add, "1 invoke read null", &value]).0
        };
        assert_eq!([read("fail", "0"), read("fail", "1")], [Valid::True, Valid::False]);
        assert_eq!(
            [read("info", "0"), read("info", "1"), read("info", "2")],
            [Valid::True, Valid::True, Valid::False]
        );
    }

    #[test]
    fn what_is_subtracted_meanwhile_lowers_only_the_lower_bound() {
        let lines = [
            "0 invoke add 9",
            "0 ok add 9",
            "1 invoke read null",
            "0 invoke add -2",
            "1 ok read 7",
            "0 ok add -2",
        ];
        assert_eq!(reads(&lines).1, [(7, 7, 9)]);
        let after = [&lines[..], &["1 invoke read null", "1 ok read 9"]].concat();
        assert_eq!(reads(&after).2, [(7, 9, 7)]);
    }

    #[test]
    fn what_is_not_a_number_cannot_be_judged() {
        assert_eq!(reads(&["0 invoke add \"much\"", "0 info add \"much\""]).0, Valid::Unknown);
        assert_eq!(reads(&["0 invoke read null", "0 ok read []"]).0, Valid::Unknown);
    }
}

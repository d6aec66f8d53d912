//! Jepsen's `set` checker: the last read must contain every acknowledged element, and must contain only elements that a
//! client tried to add. The checker needs one read at the end of the history. For a history with reads throughout,
//! [`set_full`](super::set_full) gives more detail. Unlike in Jepsen, an element is lost only if it is missing from a
//! read that began after the element was acknowledged.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Op, Value};

/// The maximum number of violations, and of warnings, that are reported.
const TOLD: usize = 1000;

/// The result of checking a set. The field names are Jepsen's, and elements are listed in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct SetResult {
    /// False if an element is lost or unexpected. Unknown if an acknowledged element is missing, but no read began
    /// after the element was acknowledged.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of distinct elements that clients tried to add.
    pub attempt_count: usize,
    /// The number of elements whose addition was acknowledged.
    pub acknowledged_count: usize,
    /// The number of elements that a client tried to add and that the last read contains.
    pub ok_count: usize,
    /// The number of elements in `lost`.
    pub lost_count: usize,
    /// The number of elements in `recovered`.
    pub recovered_count: usize,
    /// The number of elements in `unexpected`.
    pub unexpected_count: usize,
    /// The elements that were acknowledged before the last read began, but are missing from that read.
    pub lost: Vec<Value>,
    /// The elements in the last read whose addition was attempted but not acknowledged.
    pub recovered: Vec<Value>,
    /// The elements in the last read that no client tried to add.
    pub unexpected: Vec<Value>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// Checks the last read of a set. The value of each `add` is an element, and the value of each `read` is a list of
/// elements.
pub fn check(history: &History) -> SetResult {
    let unknown =
        |finding| SetResult { valid: Valid::Unknown, unjudged: vec![finding], ..SetResult::default() };
    let Some(read) = history.oks("read").last() else {
        return unknown(Finding::overall(Anomaly::NothingJudged, "no client read the set".to_owned()));
    };
    let Some(shown) = read.value.as_list() else {
        let reason = format!("a read of a set must return a list, not {}", read.value.told());
        return unknown(Unjudgeable::malformed(read, reason).finding(history));
    };
    let shown: HashSet<&Value> = shown.iter().collect();
    let invocations = history.invocations().filter(|op| op.f == "add");
    let attempted: HashSet<&Value> = invocations.map(|op| &op.value).collect();
    let mut acknowledged: HashMap<&Value, &Op> = HashMap::new();
    for add in history.oks("add") {
        acknowledged.entry(history.result_of(add)).or_insert(add);
    }
    let ok: Vec<&Value> = shown.intersection(&attempted).copied().collect();
    let missing = acknowledged.iter().filter(|(element, _)| !shown.contains(*element));
    let Missing { lost, unread } = Missing::of(history, read, missing.map(|(element, add)| (*element, *add)));
    let recovered = sorted(ok.iter().copied().filter(|element| !acknowledged.contains_key(element)));
    let unexpected = sorted(shown.difference(&attempted).copied());
    let reader = named(history, read.index);
    let losses = lost.iter().map(|(element, read)| {
        let add = acknowledged[element];
        let (element, add_name, reader) =
            (element.told(), named(history, add.index), named(history, read.index));
        let text =
            format!("element {element}, acknowledged in {add_name}, is missing from the last read, {reader}");
        let parts = [(add.index, "acknowledged"), (read.index, "missing")];
        Finding::at(Anomaly::LostElement, read, text).involving(parts)
    });
    let additions = unexpected.iter().map(|element| {
        let text = format!("the last read, {reader}, contains {}, which no client added", element.told());
        Finding::at(Anomaly::UnwrittenRead, read, text)
    });
    let possible = possible(history);
    let failed = recovered.iter().filter(|element| !possible.contains(element));
    let warnings = failed.map(|element| {
        let text = format!(
            "the last read, {reader}, contains {}, although every attempt to add it failed",
            element.told()
        );
        Finding::at(Anomaly::G1a, read, text).strictly()
    });
    let violations: Vec<Finding> = losses.chain(additions).take(TOLD).collect();
    let unjudged = Vec::from_iter(unread_finding(history, &unread));
    SetResult {
        valid: Valid::of(&violations, &unjudged),
        warnings: warnings.take(TOLD).collect(),
        attempt_count: attempted.len(),
        acknowledged_count: acknowledged.len(),
        ok_count: ok.len(),
        lost_count: lost.len(),
        recovered_count: recovered.len(),
        unexpected_count: unexpected.len(),
        violations,
        unjudged,
        lost: lost.into_keys().cloned().collect(),
        recovered,
        unexpected,
    }
}

/// The acknowledged elements that the last read lacks.
#[derive(Default)]
struct Missing<'h> {
    /// The lost elements. Each maps to a read that omits the element, although the read began after the element was
    /// acknowledged.
    lost: BTreeMap<&'h Value, &'h Op>,
    /// The acknowledged additions that cannot be checked, because no successful read began after them.
    unread: Vec<&'h Op>,
}

impl<'h> Missing<'h> {
    /// Classifies the acknowledged elements that are missing from `last`, the last read to complete. If `last` began
    /// before an element was acknowledged, it proves no loss, so the read that began last decides whether the element
    /// is lost.
    fn of(
        history: &'h History,
        last: &'h Op,
        adds: impl Iterator<Item = (&'h Value, &'h Op)>,
    ) -> Missing<'h> {
        let began = |read: &Op| history.partner(read.index);
        let reads = history.oks("read").filter(|read| read.value.elements().is_some());
        let latest = reads.max_by_key(|read| began(read)).unwrap_or(last);
        let in_latest: HashSet<&Value> = latest.value.elements().into_iter().flatten().collect();
        let mut missing = Missing::default();
        for (element, add) in adds {
            if began(last) > Some(add.index) {
                missing.lost.insert(element, last);
            } else if !in_latest.contains(element) {
                match began(latest) > Some(add.index) {
                    true => _ = missing.lost.insert(element, latest),
                    false => missing.unread.push(add),
                }
            }
        }
        missing
    }
}

fn unread_finding(history: &History, adds: &[&Op]) -> Option<Finding> {
    let first = adds.iter().min_by_key(|add| add.index)?;
    let text = format!(
        "no successful read began after element {} was acknowledged in {}, so it could not be checked",
        history.result_of(first).told(),
        named(history, first.index)
    );
    Some(Finding { others: adds.len() - 1, ..Finding::at(Anomaly::NothingJudged, first, text) })
}

/// The elements with at least one `add` that did not definitely fail.
fn possible(history: &History) -> HashSet<&Value> {
    let attempts = history.invocations().filter(|op| op.f == "add");
    let may_succeed = |add: &&Op| history.completion_of(add.index).is_none_or(|end| end.kind != Kind::Fail);
    attempts.filter(may_succeed).map(|op| &op.value).collect()
}

fn sorted<'v>(elements: impl Iterator<Item = &'v Value>) -> Vec<Value> {
    let mut elements: Vec<Value> = elements.cloned().collect();
    elements.sort_unstable();
    elements
}

explained_by_fields!(SetResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    const ADDS: [&str; 6] =
        ["0 invoke add 0", "0 ok add 0", "0 invoke add 1", "0 info add 1", "1 invoke add 2", "1 fail add 2"];

    fn judged(reads: &[&str]) -> SetResult {
        let reads =
            reads.iter().flat_map(|read| ["9 invoke read null".to_owned(), format!("9 ok read {read}")]);
        let reads: Vec<String> = reads.collect();
        let lines: Vec<&str> = ADDS.into_iter().chain(reads.iter().map(String::as_str)).collect();
        check(&written(&lines))
    }

    #[test]
    fn the_last_read_must_show_what_was_acknowledged_and_may_show_what_was_tried() {
        assert_eq!(judged(&["[0]"]).valid, Valid::True);
        let recovered = judged(&["[]", "[1,0]"]);
        assert_eq!((recovered.valid, recovered.recovered), (Valid::True, vec![Value::Int(1)]));
        let lost = judged(&["[0]", "[1]"]);
        assert_eq!((lost.valid, lost.lost), (Valid::False, vec![Value::Int(0)]));
        assert_eq!(
            lost.violations[0].text,
            "element 0, acknowledged in operation 1 (process 0, 0.001 s), is missing from the last read, operation 9 \
             (process 9, 0.009 s)"
        );
    }

    #[test]
    fn what_nobody_tried_to_add_is_an_anomaly() {
        let result = judged(&["[0,7]"]);
        assert_eq!((result.valid, result.unexpected), (Valid::False, vec![Value::Int(7)]));
        assert_eq!(result.violations[0].kind, Anomaly::UnwrittenRead);
    }

    #[test]
    fn an_element_whose_every_addition_failed_counts_when_strict() {
        let result = judged(&["[0,2]"]);
        assert_eq!((result.valid, result.warnings.len()), (Valid::True, 1));
        assert!(result.warnings[0].is_strict);
    }

    #[test]
    fn what_was_added_is_what_the_completion_says() {
        let lines = ["0 invoke add 1", "0 ok add 2", "0 invoke read null", "0 ok read [1]"];
        assert_eq!(check(&written(&lines)).lost, vec![Value::Int(2)]);
    }

    #[test]
    fn only_a_read_that_began_after_the_acknowledgement_shows_a_loss() {
        let (add, added) = ("0 invoke add 1", "0 ok add 1");
        let (read, empty, failed) = ("1 invoke read null", "1 ok read []", "1 fail read null");
        let verdict = |lines: &[&str]| {
            let result = check(&written(lines));
            (result.valid, result.lost_count)
        };
        assert_eq!(verdict(&[read, empty, add, added, read, failed]), (Valid::Unknown, 0));
        assert_eq!(verdict(&[add, read, added, empty]), (Valid::Unknown, 0));
        assert_eq!(verdict(&[add, added, read, empty, read, failed]), (Valid::False, 1));
        let other = "2 invoke read null";
        assert_eq!(verdict(&[read, add, added, other, "2 ok read []", empty]), (Valid::False, 1));
        assert_eq!(verdict(&[read, add, added, other, "2 ok read [1]", empty]), (Valid::True, 0));
    }

    #[test]
    fn a_set_that_nobody_read_cannot_be_judged() {
        assert_eq!(judged(&[]).valid, Valid::Unknown);
        assert_eq!(judged(&["7"]).valid, Valid::Unknown);
    }
}

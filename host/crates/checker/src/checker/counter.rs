//! Checks g-counter and pn-counter histories (spec 9.5): each final read must be a sum that the additions can produce.
//! Earlier reads may return any value. However, if nothing is subtracted and a process reads a lower value than before,
//! the checker reports a warning.

use std::collections::HashMap;
use std::fmt::Write;

use serde::Serialize;

use super::verdict::{Finding, at_time, explained_by_fields, note_others};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Op, Process, Value};

/// The acceptable sums are stored as intervals. If they need more intervals than this, the verdict is unknown.
/// Additions with unknown outcomes can produce exponentially many intervals. Maelstrom's additions, which range from −5
/// to 4, produce only a few.
const MAX_INTERVALS: usize = 1 << 16;

/// The maximum number of ranges listed in a finding, and the maximum number of warnings about decreasing reads.
const EXPLAINED: usize = 8;

/// The maximum number of wrong reads that are reported as findings.
const TOLD: usize = 1000;

/// The verdict on a counter's history.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct CounterResult {
    /// False if a final read is not an acceptable sum. Unknown if no violation was found, but the acceptable sums
    /// cannot be determined.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The final reads that are not acceptable sums. `None` (serialized as `null`) if there are no such reads.
    pub errors: Option<Vec<Op>>,
    /// The values that the final reads returned.
    pub final_reads: Vec<Value>,
    /// The acceptable sums, as closed intervals in ascending order. No two intervals overlap or are adjacent.
    pub acceptable: Vec<Interval>,
    /// The reason why the acceptable sums could not be determined, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// An inclusive range of integers, as `(low, high)`.
pub type Interval = (i128, i128);

/// Checks that every successful final read is a possible sum: all acknowledged additions, plus any subset of the
/// additions with unknown outcomes.
pub fn check(history: &History) -> CounterResult {
    let final_reads: Vec<&Op> =
        history.completions().filter(|op| op.f == "read" && op.kind == Kind::Ok && op.is_final).collect();
    let (acceptable, unjudged) = match acceptable(history) {
        Ok(acceptable) => (acceptable, Vec::new()),
        Err(finding) => (Vec::new(), vec![*finding]),
    };
    // Even if the acceptable sums are unknown, a read that is not an integer is wrong.
    let is_error = |read: &&Op| match unjudged.is_empty() {
        true => !contains(&acceptable, &read.value),
        false => read.value.to_big().is_none(),
    };
    let errors: Vec<Op> = final_reads.iter().copied().filter(is_error).cloned().collect();
    let valid = match (errors.is_empty(), unjudged.is_empty()) {
        (false, _) => Valid::False,
        (true, true) => Valid::True,
        (true, false) => Valid::Unknown,
    };
    let mut warnings = backward_reads(history);
    if final_reads.is_empty() && history.client_ops().next().is_some() {
        let text = "no final read succeeded, so nothing was checked: only reads marked `final?` count";
        warnings.insert(0, Finding::nothing_judged(text));
    }
    let mut violations: Vec<Finding> =
        errors.iter().take(TOLD).map(|op| explain(history, op, &acceptable)).collect();
    note_others(&mut violations, errors.len().saturating_sub(TOLD));
    CounterResult {
        valid,
        violations,
        errors: (!errors.is_empty()).then_some(errors),
        final_reads: final_reads.iter().map(|op| op.value.clone()).collect(),
        acceptable,
        error: unjudged.first().map(|finding| finding.text.clone()),
        unjudged,
        warnings,
    }
}

/// Computes all possible sums. Fails with a finding if they cannot be determined.
fn acceptable(history: &History) -> Result<Vec<Interval>, Box<Finding>> {
    let mut definite: i128 = 0;
    let mut indeterminate = Vec::new();
    for add in history.completions().filter(|op| op.f == "add" && matches!(op.kind, Kind::Ok | Kind::Info)) {
        let delta = integer(&add.value).ok_or_else(|| {
            let (delta, time) = (add.value.told(), at_time(history, add.time_ns));
            let text = format!("the delta {delta} of `add`{time} is not an integer of at most 127 bits");
            Box::new(Finding::at(Anomaly::MalformedOperation, add, text))
        })?;
        match add.kind {
            Kind::Ok => definite = definite.checked_add(delta).ok_or_else(overflow)?,
            _ => indeterminate.push(delta),
        }
    }
    let mut acceptable = vec![(definite, definite)];
    for delta in indeterminate {
        acceptable = with_and_without(&acceptable, delta).ok_or_else(overflow)?;
        if acceptable.len() > MAX_INTERVALS {
            let text = format!(
                "additions of unknown outcome allow more than {MAX_INTERVALS} separate ranges of sums"
            );
            return Err(Box::new(Finding::overall(Anomaly::Undecided, text)));
        }
    }
    Ok(acceptable)
}

fn overflow() -> Box<Finding> {
    let text = "the sum of all additions does not fit in 127 bits";
    Box::new(Finding::overall(Anomaly::Undecided, text.to_owned()))
}

/// The union of `intervals` and the same intervals shifted by `delta`. `None` on overflow.
fn with_and_without(intervals: &[Interval], delta: i128) -> Option<Vec<Interval>> {
    let moved = intervals.iter().map(|(low, high)| Some((low.checked_add(delta)?, high.checked_add(delta)?)));
    let moved: Vec<Interval> = moved.collect::<Option<_>>()?;
    let mut all = [intervals, &moved].concat();
    all.sort_unstable();
    let mut merged: Vec<Interval> = Vec::with_capacity(all.len());
    for (low, high) in all {
        match merged.last_mut() {
            Some((_, end)) if low <= end.saturating_add(1) => *end = high.max(*end),
            _ => merged.push((low, high)),
        }
    }
    Some(merged)
}

fn contains(intervals: &[Interval], value: &Value) -> bool {
    let Some(value) = integer(value) else { return false };
    let next = intervals.partition_point(|(low, _)| *low <= value);
    next > 0 && value <= intervals[next - 1].1
}

fn integer(value: &Value) -> Option<i128> {
    match value {
        Value::Int(small) => Some(i128::from(*small)),
        Value::BigInt(big) => i128::try_from(&**big).ok(),
        _ => None,
    }
}

fn explain(history: &History, read: &Op, acceptable: &[Interval]) -> Finding {
    let mut possible = String::new();
    if acceptable.is_empty() {
        possible.push_str("integers");
    }
    for (low, high) in acceptable.iter().take(EXPLAINED) {
        let separator = if possible.is_empty() { "" } else { ", " };
        let end = if low == high { String::new() } else { format!(" to {high}") };
        let _infallible = write!(possible, "{separator}{low}{end}");
    }
    if acceptable.len() > EXPLAINED {
        possible.push_str(", …");
    }
    let kind = match read.value.to_big() {
        Some(_) => Anomaly::ImpossibleSum,
        None => Anomaly::MalformedOperation,
    };
    let (process, time, value) = (read.process, at_time(history, read.time_ns), read.value.told());
    let text = format!(
        "the final read by process {process}{time} returned {value}; the additions allow only {possible}"
    );
    Finding::at(kind, read, text)
}

/// Warns when a process reads a lower value than before, in a history without subtractions.
fn backward_reads(history: &History) -> Vec<Finding> {
    let subtracts = |op: &Op| op.f == "add" && integer(&op.value).is_none_or(|delta| delta < 0);
    if history.invocations().any(subtracts) {
        return Vec::new();
    }
    let mut latest: HashMap<Process, (i128, u64)> = HashMap::new();
    let mut findings = Vec::new();
    for read in history.completions().filter(|op| op.f == "read" && op.kind == Kind::Ok) {
        let Some(value) = integer(&read.value) else { continue };
        match latest.insert(read.process, (value, read.time_ns)) {
            Some((earlier, then)) if value < earlier && findings.len() < EXPLAINED => {
                let (then, now) = (at_time(history, then), at_time(history, read.time_ns));
                let process = read.process;
                let text = format!(
                    "process {process} read {earlier}{then} and {value}{now}, though nothing was subtracted"
                );
                findings.push(Finding::at(Anomaly::NonmonotonicRead, read, text));
            }
            _ => {}
        }
    }
    findings
}

explained_by_fields!(CounterResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::checker::verdict::Explain;
    use crate::history::written;

    /// Checks a history of these additions, each written as `outcome delta`, followed by one final read.
    fn counted(additions: &[&str], read: &str) -> CounterResult {
        let mut lines = Vec::new();
        for (process, addition) in additions.iter().enumerate() {
            let (outcome, delta) = addition.split_once(' ').unwrap();
            lines.push(format!("{process} invoke add {delta}"));
            lines.push(format!("{process} {outcome} add {delta}"));
        }
        lines.push("99 invoke read! null".to_owned());
        lines.push(format!("99 ok read! {read}"));
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        check(&written(&lines))
    }

    #[test]
    fn acknowledged_additions_leave_one_sum() {
        assert_eq!(counted(&["ok 2", "ok 3"], "5").acceptable, [(5, 5)]);
        assert_eq!(counted(&[], "0").acceptable, [(0, 0)]);
    }

    #[test]
    fn additions_of_unknown_outcome_may_count_or_not() {
        let result = counted(&["ok 10", "info 5", "info -1", "info -1"], "14");
        assert_eq!(result.acceptable, [(8, 10), (13, 15)]);
        assert_eq!(result.valid, Valid::True);
    }

    #[test]
    fn failed_additions_do_not_count() {
        assert_eq!(counted(&["ok 1", "fail 7"], "1").acceptable, [(1, 1)]);
        assert_eq!(counted(&["ok 1", "fail 7"], "8").valid, Valid::False);
    }

    #[test]
    fn a_lost_addition_is_invalid_and_told() {
        let result = counted(&["ok 2", "ok 3", "info 10"], "3");
        assert_eq!(result.valid, Valid::False);
        assert_eq!(result.errors.as_ref().map(Vec::len), Some(1));
        let text = "the final read by process 99 at 0.007 s returned 3; the additions allow only 5, 15";
        assert_eq!(result.violations()[0].text, text);
        assert_eq!(
            (result.violations()[0].kind, result.violations()[0].op_index),
            (Anomaly::ImpossibleSum, Some(7))
        );
    }

    #[test]
    fn reads_that_are_no_integers_are_errors() {
        assert_eq!(counted(&["ok 1"], "null").valid, Valid::False);
        assert_eq!(counted(&["ok 1"], "1.0").valid, Valid::False);
    }

    #[test]
    fn intermediate_and_failed_reads_are_ignored() {
        let history =
            written(&["0 invoke read null", "0 ok read 7", "0 invoke read! null", "0 info read! null"]);
        let expected = r#"{"valid?":true,"errors":null,"final-reads":[],"acceptable":[[0,0]]}"#;
        assert_eq!(serde_json::to_string(&check(&history)).unwrap(), expected);
    }

    #[test]
    fn a_grow_only_counter_that_goes_backwards_is_a_warning() {
        let lines = ["0 invoke read null", "0 ok read 4", "0 invoke read null", "0 ok read 3"];
        let result = check(&written(&lines));
        assert_eq!(result.valid, Valid::True);
        let text = "process 0 read 4 at 0.001 s and 3 at 0.003 s, though nothing was subtracted";
        let told = |result: &CounterResult| result.warnings().iter().any(|warning| warning.text == text);
        assert!(told(&result));
        let subtracting = [&lines[..], &["1 invoke add -1"]].concat();
        assert!(!told(&check(&written(&subtracting))));
    }

    #[test]
    fn what_cannot_be_counted_is_unknown() {
        let sparse: Vec<String> = (0..40).map(|power| format!("info {}", 1u64 << power << 1)).collect();
        let sparse: Vec<&str> = sparse.iter().map(String::as_str).collect();
        for additions in [&sparse[..], &["ok null"], &["ok 170141183460469231731687303715884105727", "ok 1"]]
        {
            let result = counted(additions, "0");
            assert_eq!(result.valid, Valid::Unknown);
            assert_eq!(result.error.as_ref(), Some(&result.unjudged()[0].text));
            assert_eq!(result.violations(), []);
        }
    }

    #[test]
    fn a_final_read_that_is_no_integer_is_invalid_whatever_the_sum() {
        let result = counted(&["ok null"], "\"many\"");
        assert_eq!((result.valid, result.unjudged().len()), (Valid::False, 1));
        let text =
            "the final read by process 99 at 0.003 s returned \"many\"; the additions allow only integers";
        assert_eq!(result.violations()[0].text, text);
    }

    #[test]
    fn a_history_without_a_final_read_is_not_silently_valid() {
        for lines in [
            &["0 invoke add 1", "0 ok add 1", "0 invoke read null", "0 ok read 7"][..],
            &["0 invoke add 1", "0 ok add 1", "0 invoke read! null", "0 info read! null"],
        ] {
            let result = check(&written(lines));
            assert_eq!(result.valid, Valid::True);
            let [warning] = result.warnings() else { panic!("one warning") };
            assert!(warning.text.starts_with("no final read succeeded") && warning.is_strict);
        }
        assert_eq!(counted(&["ok 1"], "1").warnings(), []);
    }

    proptest! {
        #[test]
        fn acceptable_are_exactly_the_sums_of_all_subsets(deltas in prop::collection::vec(-20..20i64, 0..7)) {
            let additions: Vec<String> = deltas.iter().map(|delta| format!("info {delta}")).collect();
            let additions: Vec<&str> = additions.iter().map(String::as_str).collect();
            let mut sums = BTreeSet::from([0]);
            for delta in deltas {
                sums.extend(sums.clone().iter().map(|sum| sum + i128::from(delta)));
            }
            let acceptable = counted(&additions, "0").acceptable;
            let touching = acceptable.windows(2).any(|pair| pair[0].1 + 1 >= pair[1].0);
            prop_assert!(!touching, "{:?}", acceptable);
            prop_assert!(acceptable.into_iter().flat_map(|(low, high)| low..=high).eq(sums));
        }
    }
}

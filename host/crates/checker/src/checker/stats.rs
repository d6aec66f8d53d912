//! Counts how many operations of each kind succeeded (spec
//! 12.2). If some kind of operation never succeeds, the run did not test that operation, so the run is invalid.

use std::collections::BTreeMap;

use serde::Serialize;

use super::verdict::{Finding, explained_by_fields, is_zero};
use super::{Anomaly, Valid};
use crate::history::{History, Kind};

/// Counts of the clients' completions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Counts {
    /// False if there are operations, but none succeeded.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of completions.
    pub count: usize,
    /// The number of operations that succeeded.
    pub ok_count: usize,
    /// The number of operations that definitely failed.
    pub fail_count: usize,
    /// The number of operations with an unknown outcome.
    pub info_count: usize,
}

/// Completion counts, in total and by operation name. The result is valid if each kind of operation succeeded at least
/// once, except for the kinds passed to [`check`] as `exempt`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct StatsResult {
    /// The counts over all operations. Its `valid` field is the overall verdict.
    #[serde(flatten)]
    pub total: Counts,
    /// The number of unknown outcomes that the test caused by crashing clients on purpose.
    #[serde(skip_serializing_if = "is_zero")]
    pub staged_count: usize,
    /// The counts for each operation name.
    pub by_f: BTreeMap<String, Counts>,
    #[serde(skip)]
    violations: Vec<Finding>,
}

/// Counts completions. The operations named in `exempt` need not succeed, as long as some other operation succeeds. For
/// example, the Kafka workload's `crash` never succeeds.
pub fn check(history: &History, exempt: &[&str]) -> StatsResult {
    let mut result = StatsResult::default();
    for (_, completion) in history.completed() {
        result.total.add(completion.kind);
        // A deliberate client crash is recorded as `info` without an error.
        let is_staged = completion.kind == Kind::Info
            && exempt.contains(&completion.f)
            && history.op(completion.index).is_some_and(|op| op.error.is_none());
        result.staged_count += usize::from(is_staged);
        result.by_f.entry(completion.f.to_string()).or_default().add(completion.kind);
    }
    for (f, counts) in &mut result.by_f {
        counts.valid = Valid::from(counts.ok_count > 0);
        if counts.valid == Valid::False && !exempt.contains(&f.as_str()) {
            let text = format!(
                "no `{f}` operation succeeded: {} failed, {} of unknown outcome",
                counts.fail_count, counts.info_count
            );
            let finding = Finding::overall(Anomaly::NoSuccess, text);
            result.violations.push(Finding { which: Some(f.clone()), ..finding });
        }
    }
    let Counts { count, ok_count, fail_count, info_count, .. } = result.total;
    if result.violations.is_empty() && ok_count == 0 && count > result.staged_count {
        // Exempt operations need not succeed, but a run in which no operation succeeded has tested nothing.
        let text = format!("no operation succeeded: {fail_count} failed, {info_count} of unknown outcome");
        result.violations.push(Finding::overall(Anomaly::NoSuccess, text));
    }
    result.total.valid = Valid::from(result.violations.is_empty());
    result
}

impl Counts {
    fn add(&mut self, kind: Kind) {
        self.count += 1;
        match kind {
            Kind::Ok => self.ok_count += 1,
            Kind::Fail => self.fail_count += 1,
            Kind::Info | Kind::Invoke => self.info_count += 1,
        }
    }
}

explained_by_fields!(StatsResult: violations);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::verdict::Explain;
    use crate::history::written;

    #[test]
    fn completions_are_counted_by_operation() {
        let history = written(&[
            "0 invoke read null",
            "1 invoke add 1",
            "0 ok read []",
            "1 ok add 1",
            "0 invoke read null",
            "1 invoke add 2",
            "0 fail read null",
            "1 info add 2",
            "2 invoke add 3",
        ]);
        let expected = concat!(
            r#"{"valid?":true,"count":4,"ok-count":2,"fail-count":1,"info-count":1,"by-f":{"#,
            r#""add":{"valid?":true,"count":2,"ok-count":1,"fail-count":0,"info-count":1},"#,
            r#""read":{"valid?":true,"count":2,"ok-count":1,"fail-count":1,"info-count":0}}}"#
        );
        assert_eq!(serde_json::to_string(&check(&history, &[])).unwrap(), expected);
    }

    #[test]
    fn every_kind_of_operation_must_succeed_once() {
        let history = written(&["0 invoke read null", "0 ok read []", "0 invoke add 1", "0 fail add 1"]);
        let result = check(&history, &[]);
        assert_eq!(result.total.valid, Valid::False);
        assert_eq!(
            result.violations()[0].text,
            "no `add` operation succeeded: 1 failed, 0 of unknown outcome"
        );
    }

    #[test]
    fn exempt_operations_need_not_succeed() {
        let history = written(&["0 invoke crash null", "0 info crash null"]);
        assert_eq!(check(&history, &[]).total.valid, Valid::False);
        let exempted = check(&history, &["crash"]);
        assert_eq!((exempted.total.valid, exempted.by_f["crash"].valid), (Valid::True, Valid::False));
        assert_eq!(exempted.staged_count, 1);
        let refused =
            ["0 invoke lock null", "0 fail lock null", "0 invoke unlock null", "0 fail unlock null"];
        let refused = check(&written(&refused), &["lock", "unlock"]);
        assert_eq!(refused.total.valid, Valid::False);
        assert_eq!(refused.violations()[0].text, "no operation succeeded: 2 failed, 0 of unknown outcome");
    }

    #[test]
    fn a_history_without_clients_is_valid() {
        assert_eq!(check(&written(&[]), &[]).total.valid, Valid::True);
        assert_eq!(check(&written(&["nemesis info start null"]), &[]).total.count, 0);
    }
}

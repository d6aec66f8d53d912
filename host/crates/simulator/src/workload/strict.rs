//! Adds the checks that Maelstrom lacks to a workload's result, for a run and for `host check` alike. The manual's
//! `extra-checks.md` lists the replies that Maelstrom's checkers ignore, and which of them are checked here.

use std::collections::BTreeSet;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Kind, Op};
use glomers_protocol::ErrorCode;

use super::errors::error_code;

/// Promotes strict warnings to violations. If there is still none apart from unavailability, it also runs
/// `check_ignored_replies` and promotes its strict findings.
pub fn apply_strict_checks(checked: &mut Checked, check_ignored_replies: impl FnOnce() -> Vec<Finding>) {
    if !checked.violations.is_empty()
        && checked.violations.iter().all(|it| it.kind == Anomaly::EmptyTransactionGraph)
    {
        // Maelstrom fails a run that is too short for one operation to depend on another.
        checked.warnings.extend(checked.violations.drain(..).map(|it| Finding::nothing_judged(&it.text)));
        (checked.summary, checked.valid) = (None, Valid::of(&[], &checked.unjudged));
    }
    let count = checked.violations.len();
    checked.hold_strictly();
    if checked.violations.iter().all(|finding| finding.kind.is_mere_unavailability()) {
        checked.warnings.extend(check_ignored_replies());
        checked.hold_strictly();
    }
    // Annotate only the first finding of each kind, because that is the one that reports print.
    let mut kinds = BTreeSet::new();
    for finding in checked.violations[count..].iter_mut().filter(|finding| kinds.insert(finding.kind)) {
        finding.details.push("Maelstrom's checker misses this".to_owned());
    }
}

/// Returns a copy of the history in which each `add` with a definite error is marked `fail`, or `None` if
/// there is no such `add`. Maelstrom's counter and `g-set` clients record every error as an unknown outcome.
pub(super) fn with_definite_failures(history: &History) -> Option<History> {
    let has_failed = |op: &Op| {
        op.kind == Kind::Info && op.f == "add" && error_code(op).is_some_and(ErrorCode::is_definite)
    };
    history.ops().iter().any(has_failed).then_some(())?;
    let corrected = |op: &Op| Op { kind: if has_failed(op) { Kind::Fail } else { op.kind }, ..op.clone() };
    history.derive(history.ops().iter().map(corrected).collect()).ok()
}

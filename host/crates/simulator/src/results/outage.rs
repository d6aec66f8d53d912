//! Recognizes a run in which the injected faults left the nodes no chance to serve a kind of operation. That
//! none succeeded then says nothing about the nodes, and the verdict is unknown.

use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::{Explain, Finding};
use glomers_checker::history::Outline;
use glomers_protocol::ErrorCode;

use crate::Run;
use crate::nemesis::{Span, describe_named};
use crate::workload::errors::{error_code, is_expected};
use crate::workload::unlucky::{MIN_TRIES, RECOVERY_NS};

/// Turns the violations of `stats` into inconclusive findings. Returns none unless faults explain all of
/// them.
pub(super) fn findings(run: &Run, stats: &StatsResult) -> Vec<Finding> {
    let excuse = |finding: &Finding| {
        let fault = &explaining_fault(run, finding.which.as_deref())?.family;
        Some(Finding {
            text: format!("{}; the fault `{fault}` may have left no node able to serve them", finding.text),
            details: vec![
                "try a longer --time-limit, a shorter --nemesis-interval or another --seed".to_owned(),
            ],
            ..finding.clone()
        })
    };
    stats.violations().iter().map(excuse).collect::<Option<_>>().unwrap_or_default()
}

/// The first fault that hit the operations named `f`, unless one of them failed in a way that no fault
/// explains.
fn explaining_fault<'r>(run: &'r Run, f: Option<&str>) -> Option<&'r Span> {
    let cooperates = run.journal.net_stats(0).servers.msg_count > 0 || run.observed.server.is_some();
    let (mut first, mut unaffected) = (None, 0);
    for (begin, end) in run.history.completed().filter(|(_, end)| f.is_none_or(|f| f == end.f)) {
        let op = run.history.op(end.index).filter(|op| op.exception.is_none())?;
        let node = run.history.node_of(end.process)?;
        let is_relevant = |fault: &&Span| cooperates || fault.nodes.iter().any(|victim| victim == node);
        let fault = run.faults.iter().filter(is_relevant).find(|fault| can_prevent(fault, begin, end));
        match (error_code(&op), fault) {
            (Some(ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST), _) => return None,
            // A few `cas` operations can all fail their comparisons by chance.
            (Some(code), _) if is_expected(end.f, code) => unaffected += 1,
            (_, fault) => first = first.or(Some(fault?)),
        }
    }
    first.filter(|_| unaffected < MIN_TRIES)
}

/// Whether a fault can keep a correct node from completing an operation. A partition does not count, because
/// it leaves a majority, so a long run must have successes.
fn can_prevent(fault: &Span, begin: Outline<'_>, end: Outline<'_>) -> bool {
    describe_named(&fault.family).is_some_and(|row| !matches!(row.family, "partition" | "duplicate" | "skew"))
        && !fault.hits_nobody()
        && fault.from_ns <= end.time_ns
        && fault.to_ns.is_none_or(|to_ns| begin.time_ns <= to_ns + RECOVERY_NS)
}

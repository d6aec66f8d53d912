//! Names a restart that may have erased the data which a finding misses.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{Kind, Op, Outline};

use super::duplicates::restart_ns;
use super::{Cause, CauseKind, add_of, elements_of};
use crate::Run;

/// The first restart between the operations of a finding about lost data. For a counter, any earlier restart
/// counts. For a value that no node has in the end, any later restart does.
pub(super) fn explain(finding: &Finding, nodes: &[String], run: &Run) -> Option<Cause> {
    let (history, ops) = (&run.history, run.history.ops());
    let involved = || finding.op_index.into_iter().chain(finding.involved.iter().map(|it| it.op_index));
    let is_gone = |add: &Op| {
        let mut final_reads = history.oks("read").filter(|read| read.is_final);
        !final_reads.any(|read| elements_of(read).any(|it| *it == add.value))
    };
    let (first, last) = (involved().min()?, involved().max()?);
    let (first, last) = match finding.kind {
        _ if run.faults.is_empty() => return None,
        Anomaly::ImpossibleSum => (ops.first()?.index, last),
        Anomaly::LostElement if is_gone(&*add_of(finding, history)?) => (first, ops.last()?.index),
        Anomaly::LostElement | Anomaly::LostWrite | Anomaly::InconsistentOffsets => (first, last),
        _ => return None,
    };
    let (first, last) = (history.op(first)?, history.op(last)?);
    let (time_ns, node) =
        nodes.iter().filter_map(|node| Some((restart_ns(node, &first, &last, run)?, node))).min()?;
    Some(Cause::new(
        CauseKind::Restart,
        format!("{node} lost its memory in a restart at {}", seconds(time_ns)),
    ))
}

/// A crash that lost a write which a node made during one of the finding's operations, after it had replied.
pub(super) fn lost_sync(finding: &Finding, nodes: &[String], run: &Run) -> Option<Cause> {
    let history = &run.history;
    let mut losses = run.disks.iter().filter(|(_, crash)| crash.loss.writes > 0 || crash.loss.torn.is_some());
    losses.find_map(|(&(crash_ns, node), crash)| {
        let node = nodes.get(node)?;
        let was_unsynced = |(begin, end): &(Outline<'_>, Outline<'_>)| {
            let span = run.load_began_ns + begin.time_ns..=run.load_began_ns + end.time_ns;
            // A wrong sum involves every addition.
            let is_involved = finding.kind == Anomaly::ImpossibleSum
                || finding.involved.iter().any(|it| [begin.index, end.index].contains(&it.op_index));
            (end.kind, history.node_of(end.process)) == (Kind::Ok, Some(node.as_str()))
                && end.time_ns <= crash_ns
                && !matches!(end.f, "read" | "poll")
                && is_involved
                && crash.unsynced_ns.iter().any(|time_ns| span.contains(time_ns))
        };
        let (_, end) = history.completed().find(was_unsynced)?;
        let (f, replied, crashed) = (end.f, seconds(end.time_ns), seconds(crash_ns));
        let text = format!(
            "{node} acknowledged a `{f}` at {replied} before its disk had synced, and lost {} in a crash at {crashed}",
            crash.loss
        );
        Some(Cause::new(CauseKind::LostSync, text))
    })
}

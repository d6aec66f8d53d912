//! Decides whether a valid run is unproven: there was nothing to check, the nodes refused most requests, one
//! of them served none, or their replies do not depend on the writes.

use std::collections::BTreeSet;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::Kind;
use glomers_protocol::quote;

use super::{checker_doubt, replication};
use crate::liveness::has_timed_out;
use crate::nemesis::Span;
use crate::outcome::Stall;
use crate::workload::{Errors, Workload, must_succeed};
use crate::{Run, Test};

/// Identical read results are suspicious if this many values were added after the first read.
const MIN_ADDITIONS: usize = 10;

/// Why a valid run is unproven, if it is, as a clause that follows "no anomalies found, but".
pub(super) fn of(
    test: &Test,
    run: &Run,
    workload: &dyn Workload,
    stats: &StatsResult,
    errors: &Errors,
    warnings: &[Finding],
) -> Option<String> {
    if let Some(reason) = checker_doubt(warnings) {
        return Some(reason.to_owned());
    }
    let is_refused = |f: &str| {
        let counts = &stats.by_f[f];
        must_succeed(workload, f) && errors.unexpected(f, counts) * 2 > counts.count
    };
    if let Some(refused) = stats.by_f.keys().find(|f| is_refused(f) && !is_excused(run, f)) {
        return Some(format!("most `{refused}` operations did not succeed"));
    }
    let descriptor = test.workload.descriptor()?;
    let has_idle_node = || idle_nodes(run).or_else(|| unanswered_final_reads(run));
    let forgets_commits =
        |warning: &&Finding| warning.kind == Anomaly::ImpossibleCommit && warning.which.is_some();
    (descriptor.is_served_by_every_node.then(has_idle_node).flatten())
        .or_else(|| unresponsive_node(run))
        .or_else(|| constant_reads(run, descriptor.spread_request?))
        .or_else(|| warnings.iter().find(forgets_commits).map(|warning| warning.text.clone()))
        .or_else(|| descriptor.expects_replication.then(|| replication::doubt(run))?)
}

/// Describes the first node that stopped serving for good, as words that follow "no anomalies found, but".
pub fn unresponsive_node(run: &Run) -> Option<String> {
    let stalls = run.observed.stalls.iter().filter(|stall| stall.is_doubt);
    let Stall { node, kind, since_ns, waited_ns, error, crash, .. } =
        stalls.min_by_key(|stall| stall.since_ns)?;
    let (time, waited_s) = (seconds(since_ns.saturating_sub(run.load_began_ns)), waited_ns / 1_000_000_000);
    Some(match error {
        _ if let Some(reason) = crash => format!(
            "{node} stopped serving `{kind}` requests at {time}, and crashed while the host repeated one after the run ({})",
            quote(reason)
        ),
        None => format!(
            "{node} stopped answering `{kind}` requests at {time}, and answered none in the {waited_s} s after the run"
        ),
        Some(error) => format!(
            "{node} stopped serving `{kind}` requests at {time}, and still refused them {waited_s} s after the run ({})",
            quote(error)
        ),
    })
}

/// Whether a fault was in effect at some time of this period.
pub(super) fn is_disturbed(run: &Run, from_ns: u64, to_ns: u64) -> bool {
    let overlaps =
        |fault: &Span| fault.from_ns <= to_ns && fault.to_ns.is_none_or(|end_ns| from_ns <= end_ns);
    run.faults.iter().any(|fault| overlaps(fault) && !fault.hits_nobody())
}

/// Formats a list of nodes as "n0 and 2 other nodes". Returns `None` if it is empty.
pub(super) fn and_others<'n>(mut nodes: impl Iterator<Item = &'n str>) -> Option<String> {
    let first = nodes.next()?;
    Some(match nodes.count() {
        0 => first.to_owned(),
        1 => format!("{first} and 1 other node"),
        count => format!("{first} and {count} other nodes"),
    })
}

/// Whether faults explain the failures of `f`: at least half of its operations outside faults succeeded.
fn is_excused(run: &Run, f: &str) -> bool {
    let of_kind = run.history.completed().filter(|(_, end)| end.f == f);
    let calm = of_kind.filter(|(begin, end)| !is_disturbed(run, begin.time_ns, end.time_ns));
    let (all, ok) =
        calm.fold((0, 0), |(all, ok), (_, end)| (all + 1, ok + usize::from(end.kind == Kind::Ok)));
    ok * 2 >= all
}

/// Names the nodes at which a kind of operation succeeded neither in the run nor in its probe. The other
/// nodes take over the load, so the totals hide them.
fn idle_nodes(run: &Run) -> Option<String> {
    let is_idle = |stall: &&Stall| {
        let mut succeeded = run.history.completed().filter(|(_, end)| end.kind == Kind::Ok);
        !succeeded.any(|(_, end)| end.f == stall.f && run.history.node_of(end.process) == Some(&stall.node))
    };
    // `unresponsive_node` describes a node that has crashed, and quotes the crash.
    let alive = run.observed.stalls.iter().filter(|stall| !stall.is_doubt || stall.crash.is_none());
    let idle: Vec<&Stall> = alive.filter(is_idle).collect();
    let f = &idle.first()?.f;
    let nodes = and_others(idle.iter().filter(|stall| stall.f == *f).map(|stall| &*stall.node))?;
    Some(format!("no `{f}` succeeded at {nodes}"))
}

/// Reports the nodes whose final read timed out without a fault. Checkers would silently skip such a read.
fn unanswered_final_reads(run: &Run) -> Option<String> {
    let reads = run.history.completed().filter(|(begin, _)| begin.is_final && begin.f == "read");
    let unanswered = reads
        .filter(|(begin, end)| has_timed_out(begin, end) && !is_disturbed(run, begin.time_ns, end.time_ns));
    let nodes: BTreeSet<&str> = unanswered.filter_map(|(_, end)| run.history.node_of(end.process)).collect();
    Some(format!(
        "{} did not answer the final read, which is the one that is checked",
        and_others(nodes.into_iter())?
    ))
}

/// Detects reads that never change. A node that returns every possible value would pass the set checker.
fn constant_reads(run: &Run, add: &str) -> Option<String> {
    let succeeded = || run.history.completed().filter(|(_, end)| end.kind == Kind::Ok);
    let mut reads =
        succeeded().filter(|(_, end)| end.f == "read").filter_map(|(_, end)| run.history.op(end.index));
    let first = reads.next()?;
    reads.all(|read| read.value == first.value).then_some(())?;
    let added = succeeded().filter(|(begin, _)| begin.f == add && begin.index > first.index).count();
    (added >= MIN_ADDITIONS)
        .then(|| format!("every read returned the same values, although {added} were added after the first"))
}

//! Finds a node that has stopped answering a type of request for good. Checkers ignore requests without a
//! reply, so such a run can be valid. A node that may only be slow, or that a fault may have stopped, does
//! not count.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;
use glomers_protocol::is_client;

use crate::journal::calls::{self, Call};
use crate::network::DropReason;
use crate::workload::RPC_TIMEOUT_NS;
use crate::{Run, Test};

/// If all replies of a run took less than this, a request that timed out was not merely slow.
const PROMPT_NS: u64 = 1_000_000_000;

/// Describes the first node that stopped answering, as words that follow "no anomalies found, but".
pub fn unresponsive_node(test: &Test, run: &Run) -> Option<String> {
    // The liveness check waits much longer, so its result is the better evidence.
    let applies = test.workload.descriptor()?.is_served_by_every_node
        && test.variation.model.uses_all_evidence()
        && run.recovery.is_none()
        && !run.observed().waiting.is_empty();
    let settled_ns = applies.then(|| settled_ns(run))??;
    let calls = calls::since(&run.journal, 0);
    let mut unanswered: BTreeMap<(&str, &str), Vec<&Call<'_>>> = BTreeMap::new();
    for request in calls.iter().filter(|call| is_client(call.src) && call.delivery.is_some()) {
        let since_last_reply = unanswered.entry((request.dest, &request.kind)).or_default();
        if request.reply.is_some() { since_last_reply.clear() } else { since_last_reply.push(request) }
    }
    let stopped = unanswered.values().filter(|requests| has_stopped(requests, &calls, settled_ns, run));
    let requests = stopped.min_by_key(|requests| requests[0].message)?;
    let Call { dest, kind, sent_ns, .. } = requests[0];
    let time = seconds(sent_ns.saturating_sub(run.load_began_ns));
    Some(match requests.len() {
        1 => format!("{dest} never answered its last `{kind}` request, sent at {time}"),
        _ => format!("{dest} stopped answering `{kind}` requests at {time}"),
    })
}

/// The time from which no fault explains a missing reply, if there is such a time.
fn settled_ns(run: &Run) -> Option<u64> {
    let faults = || run.faults.iter().filter(|fault| !fault.hits_nobody());
    let is_lossy = run.journal.reasons().iter().any(|reason| reason == DropReason::Loss.as_str());
    if is_lossy || !run.crashes.is_empty() || faults().any(|fault| fault.family != "partition") {
        return None;
    }
    let Some(first) = faults().next() else {
        let is_cut = run.journal.reasons().iter().any(|reason| reason == DropReason::Partition.as_str());
        return (!is_cut).then_some(0);
    };
    let healed_ns = faults().try_fold(0, |latest, fault| Some(fault.to_ns?.max(latest)))?;
    // A back-off that doubles can wait once more for as long as the partitions have lasted.
    Some(run.load_began_ns + healed_ns + (healed_ns - first.from_ns))
}

/// Whether `requests`, the last ones of a type at one node, would never have got a reply.
fn has_stopped(requests: &[&Call<'_>], calls: &[Call<'_>], settled_ns: u64, run: &Run) -> bool {
    let (Some(first), Some(last)) = (requests.first(), requests.last()) else { return false };
    let waiting = &run.observed().waiting;
    if last.sent_ns < settled_ns || waiting.get(first.dest).is_none_or(|node| node.has_replied_late) {
        return false;
    }
    let is_working = |call: &Call<'_>| {
        call.src == last.dest && call.reply.is_some() && call.sent_ns > last.sent_ns + PROMPT_NS
    };
    let is_silent = !calls.iter().any(is_working);
    let latency_ns = calls::longest_latency_ns(calls);
    let is_overdue = is_overdue(first, latency_ns, run);
    // A final read has more work to do than any earlier request, so their latencies say little about it.
    let is_of_load = first.sent_ns <= run.load_began_ns + run.load_ended_ns;
    if latency_ns < PROMPT_NS && settled_ns == 0 {
        is_silent || is_overdue && is_of_load
    } else {
        is_silent && requests.len() > 1 && (is_overdue || waiting.values().all(|node| node.is_idle))
    }
}

/// Whether the run went on long enough for a reply to `request`, even from a slow node.
pub(super) fn is_overdue(request: &Call<'_>, longest_latency_ns: u64, run: &Run) -> bool {
    run.ended_ns.saturating_sub(request.sent_ns) >= 2 * longest_latency_ns.max(RPC_TIMEOUT_NS)
}

//! Explains calls between nodes that were answered too late: they waited for each other, or their timeout is too short.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;
use glomers_protocol::{excerpt, is_client, json};

use super::{Cause, CauseKind, MAX_TYPE};
use crate::Run;
use crate::journal::calls::{self, Call};

/// How many replies to one type of call must be late. They must also be most of its replies.
const MIN_LATE: usize = 10;

/// How long the calls of a cycle must all be waiting.
const MIN_WAIT_NS: u64 = 20_000_000;

/// The wait that counts as a timeout for a program, which keeps its timeouts to itself.
const LONG_WAIT_NS: u64 = 400_000_000;

/// How many waiting calls are examined.
const MAX_WAITING: usize = 1_000;

/// The type of call whose replies keep arriving after the timeout, if there is one.
pub fn late_replies(run: &Run) -> Option<Cause> {
    (!run.observed.timed_out.is_empty()).then(|| late_among(&calls::since(&run.journal, 0), run))?
}

pub(super) fn late_among(calls: &[Call<'_>], run: &Run) -> Option<Cause> {
    let mut by_kind: BTreeMap<&str, (usize, Vec<u64>)> = BTreeMap::new();
    for (call, arrival) in calls.iter().filter_map(|call| Some((call, call.reply_delivery?))) {
        let (replies, round_trips_ns) = by_kind.entry(&call.kind).or_default();
        *replies += usize::from(!is_client(call.src));
        round_trips_ns.extend(has_timed_out(call, run).then_some(arrival.time_ns - call.sent_ns));
    }
    let (kind, (replies, mut late)) = by_kind.into_iter().max_by_key(|(_, (_, late))| late.len())?;
    late.sort_unstable();
    (late.len() >= MIN_LATE && 2 * late.len() > replies).then(|| {
        let (count, kind, usual_ms) = (late.len(), excerpt(kind, MAX_TYPE), late[late.len() / 2] / 1_000_000);
        let text = format!(
            "{count} of {replies} replies to `{kind}` arrived after their calls had timed out, typically {usual_ms} ms after the call"
        );
        Cause::new(CauseKind::LateReplies, text)
    })
}

/// The first cycle of calls that waited for each other until one timed out. No fault may have stopped a node.
pub(super) fn cycle(calls: &[Call<'_>], run: &Run) -> Option<Cause> {
    let wait = |call: &Call<'_>| Some((call.delivery?.time_ns, call.replied_ns?));
    let waiting = calls.iter().filter(|call| !is_client(call.src) && call.src != call.dest);
    let waiting =
        waiting.filter_map(|call| Some((call, wait(call).filter(|it| it.0 + MIN_WAIT_NS <= it.1)?)));
    let waiting = Vec::from_iter(waiting.take(MAX_WAITING));
    // A receiver that makes calls of its own is at work on the request, and not blocked.
    let is_blocked = |call: &Call<'_>, since_ns: u64| {
        let later =
            calls[calls.partition_point(|it| Some(it.message) < call.delivery.map(|it| it.next))..].iter();
        later.take_while(|it| it.sent_ns < since_ns + MIN_WAIT_NS).all(|it| it.src != call.dest)
    };
    let cycle_from = |&(first, mut span): &(_, (u64, u64))| {
        let mut path: Vec<&Call<'_>> = vec![first];
        while let Some(node) = path.last().map(|call| call.dest).filter(|node| *node != first.src) {
            let shared = |other: (u64, u64)| (span.0.max(other.0), span.1.min(other.1));
            let next = waiting.iter().map(|(call, other)| (*call, shared(*other))).filter(|(call, span)| {
                call.src == node
                    && span.0 + MIN_WAIT_NS <= span.1
                    && path.iter().all(|it| it.dest != call.dest)
            });
            let (call, rest) = next.min_by_key(|(call, _)| call.dest != first.src)?;
            path.push(call);
            span = rest;
        }
        let is_timeout = match run.observed.timed_out.is_empty() {
            true => span.0 + LONG_WAIT_NS <= span.1,
            false => path.iter().any(|call| has_timed_out(call, run)),
        };
        is_timeout.then_some((path, span))
    };
    let (path, (from_ns, to_ns)) =
        waiting.iter().filter(|(call, span)| is_blocked(call, span.0)).find_map(cycle_from)?;
    let callers = Vec::from_iter(path.iter().map(|call| call.src)).join(" → ");
    let [from, to] = [from_ns, to_ns].map(|time_ns| seconds(time_ns.saturating_sub(run.load_began_ns)));
    let (kind, start) = (excerpt(&path[0].kind, MAX_TYPE), path[0].src);
    let text = format!(
        "`{kind}` calls waited for each other in a cycle, {callers} → {start}, from {from} until {to}, as when a \
         node holds a lock until its call times out"
    );
    Some(Cause::new(CauseKind::Cycle, text))
}

fn has_timed_out(call: &Call<'_>, run: &Run) -> bool {
    run.observed.timed_out.get(call.src).is_some_and(|ids| {
        let id = json::field(&run.journal.body(call.message), "msg_id").and_then(|id| id.parse().ok());
        id.is_some_and(|id| ids.contains(&id))
    })
}

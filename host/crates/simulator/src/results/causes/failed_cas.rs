//! Finds a write that a node acknowledged although its `cas` had failed, as after a bounded retry loop.

use std::ops::Deref;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_protocol::{is_client, json};
use glomers_services as services;

use super::counts::{Counts, field, is_update};
use super::service_errors::error_in;
use super::{Cause, CauseKind, scalars};
use crate::Run;
use crate::journal::calls::Call;

/// How many such writes are compared with the later updates.
const MAX_FAILURES: usize = 16;

/// Whether a write that never reached a service could explain this violation.
pub(super) fn may_explain<'j>(
    finding: &Finding,
    counts: &impl Deref<Target = Counts<'j>>,
    run: &Run,
) -> bool {
    use Anomaly::{ImpossibleSum, InconsistentOffsets, LostElement, LostWrite, Unseen};
    matches!(finding.kind, ImpossibleSum | InconsistentOffsets | LostElement | LostWrite | Unseen)
        && run.journal.names().iter().any(|name| services::NAMES.contains(&name.as_str()))
        && !(finding.kind == ImpossibleSum && is_surplus(finding, counts, run))
}

/// Whether a counter that only grows is too high, which a missing addition cannot explain.
fn is_surplus(finding: &Finding, counts: &Counts<'_>, run: &Run) -> bool {
    let read = finding.op_index.and_then(|op| run.history.op(op)?.value.as_i64());
    read.zip(counts.sums.last()).is_some_and(|(read, (_, high))| i128::from(read) > *high)
        && run.history.invocations().all(|op| op.value.as_i64().is_none_or(|delta| delta >= 0))
}

/// Describes the first acknowledged write during which every update failed, and the node's last call was a
/// `cas`. A write that was stored later is not blamed.
pub(super) fn first<'j>(
    calls: &[Call<'_>],
    counts: &impl Deref<Target = Counts<'j>>,
    run: &Run,
) -> Option<Cause> {
    let journal = &run.journal;
    let is_write = |call: &Call<'_>| {
        matches!(call.kind.as_str(), "add" | "broadcast" | "send")
            && is_client(call.src)
            && json::field(&journal.body(call.message), "delta") != Some("0")
    };
    let failures = calls.iter().filter(|call| is_write(call)).filter_map(|request| {
        let (begin, reply) = (request.delivery?.next, request.reply?);
        let later = &calls[calls.partition_point(|call| call.message < begin)..];
        let own = later.iter().take_while(|call| call.message < reply).filter(|it| it.src == request.dest);
        let is_rejected = |call: &Call<'_>| {
            let has_code = |reply| matches!(json::field(&journal.body(reply), "code"), Some("20" | "22"));
            is_cas(call)
                && call.reply_delivery.is_some_and(|arrival| arrival.next <= reply)
                && call.reply.is_some_and(has_code)
        };
        let last = own.clone().last().filter(|call| is_rejected(call))?;
        let updates: Vec<_> = own.filter(|call| call.kind != "read").collect();
        (updates.iter().all(|call| is_rejected(call)) && error_in(journal, reply).is_none()).then_some(())?;
        Some((request, last, updates.len()))
    });
    let is_lost = |request, cas| match field(request, &["delta"], run) {
        Some(_) => !counts.has_all_additions(),
        None => !is_stored_later(request, cas, calls, run),
    };
    failures.take(MAX_FAILURES).find(|(request, last, _)| is_lost(request, last)).and_then(
        |(request, last, count)| {
            let times = if count == 1 { String::new() } else { format!(" {count} times") };
            let text = format!(
                "{} acknowledged the `{}` of {} although its `cas` had failed{times}, with {}",
                request.dest,
                request.kind,
                seconds(request.sent_ns.saturating_sub(run.load_began_ns)),
                error_in(journal, last.reply?)?
            );
            Some(
                Cause::new(CauseKind::FailedCas, text)
                    .advising("retry until the `cas` succeeds, or reply with an error"),
            )
        },
    )
}

/// Whether an update after the failed `cas` has the request's value.
fn is_stored_later(request: &Call<'_>, cas: &Call<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let value = field(request, &["message", "element", "msg"], run);
    let Some(value) = value.and_then(|it| scalars::only(&it.to_string())) else { return false };
    let later = calls.iter().filter(|it| it.message > cas.message && it.dest == cas.dest);
    let mut stored = later.filter(|it| is_update(it, run)).filter_map(|it| field(it, &["to", "value"], run));
    stored.any(|stored| scalars::contains(&stored.to_string(), &value))
}

/// Whether a call is a `cas` to a service. Between peers, that type can have any meaning.
fn is_cas(call: &Call<'_>) -> bool {
    call.kind == "cas" && services::NAMES.contains(&call.dest)
}

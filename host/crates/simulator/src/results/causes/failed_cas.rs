//! Finds a write that a node acknowledged although its `cas` had failed, as after a bounded retry loop.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_protocol::{is_client, json, services};

use super::service_errors::error_in;
use crate::Run;
use crate::journal::calls::Call;

/// Whether a write that never reached a service could explain this violation.
pub(super) fn may_explain(finding: &Finding, run: &Run) -> bool {
    use Anomaly::{ImpossibleSum, InconsistentOffsets, LostElement, LostWrite, Unseen};
    matches!(finding.kind, ImpossibleSum | InconsistentOffsets | LostElement | LostWrite | Unseen)
        && run.journal.names().iter().any(|name| services::NAMES.contains(&name.as_str()))
}

/// Describes the first acknowledged write during which every update failed, and the node's last call was a
/// `cas`.
pub(super) fn first(calls: &[Call<'_>], run: &Run) -> Option<String> {
    let journal = &run.journal;
    let is_write = |call: &Call<'_>| {
        matches!(call.kind.as_str(), "add" | "broadcast" | "send")
            && is_client(call.src)
            && json::field(&journal.body(call.message), "delta") != Some("0")
    };
    calls.iter().filter(|call| is_write(call)).find_map(|request| {
        let (begin, reply) = (request.delivery?.next, request.reply?);
        let later = &calls[calls.partition_point(|call| call.message < begin)..];
        let own = later.iter().take_while(|call| call.message < reply).filter(|it| it.src == request.dest);
        let is_rejected = |call: &Call<'_>| {
            let has_code = |reply| matches!(json::field(&journal.body(reply), "code"), Some("20" | "22"));
            call.kind == "cas"
                && call.reply_delivery.is_some_and(|arrival| arrival.next <= reply)
                && call.reply.is_some_and(has_code)
        };
        let last = own.clone().last().filter(|call| is_rejected(call))?;
        let updates: Vec<_> = own.filter(|call| call.kind != "read").collect();
        (updates.iter().all(|call| is_rejected(call)) && error_in(journal, reply).is_none()).then_some(())?;
        let times = if updates.len() == 1 { String::new() } else { format!(" {} times", updates.len()) };
        Some(format!(
            "{} acknowledged the `{}` of {} although its `cas` had failed{times}, with {}; retry until the \
             `cas` succeeds, or reply with an error",
            request.dest,
            request.kind,
            seconds(request.sent_ns.saturating_sub(run.load_began_ns)),
            error_in(journal, last.reply?)?
        ))
    })
}

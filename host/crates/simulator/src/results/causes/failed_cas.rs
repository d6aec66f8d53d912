//! Finds a write that a node acknowledged although its `cas` had failed, as after a bounded retry loop.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{Kind, Value};
use glomers_protocol::{is_client, json, services};

use super::scalars;
use super::service_errors::error_in;
use super::stale_reads::total;
use crate::Run;
use crate::journal::calls::Call;

/// How many such writes are compared with the later updates.
const MAX_FAILURES: usize = 16;

/// Whether a write that never reached a service could explain this violation.
pub(super) fn may_explain(finding: &Finding, run: &Run) -> bool {
    use Anomaly::{ImpossibleSum, InconsistentOffsets, LostElement, LostWrite, Unseen};
    matches!(finding.kind, ImpossibleSum | InconsistentOffsets | LostElement | LostWrite | Unseen)
        && run.journal.names().iter().any(|name| services::NAMES.contains(&name.as_str()))
}

/// Describes the first acknowledged write during which every update failed, and the node's last call was a
/// `cas`. A write that was stored later is not blamed.
pub(super) fn first(calls: &[Call<'_>], run: &Run) -> Option<String> {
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
            call.kind == "cas"
                && call.reply_delivery.is_some_and(|arrival| arrival.next <= reply)
                && call.reply.is_some_and(has_code)
        };
        let last = own.clone().last().filter(|call| is_rejected(call))?;
        let updates: Vec<_> = own.filter(|call| call.kind != "read").collect();
        (updates.iter().all(|call| is_rejected(call)) && error_in(journal, reply).is_none()).then_some(())?;
        Some((request, last, updates.len()))
    });
    failures.take(MAX_FAILURES).find(|(request, last, _)| is_lost(request, last, calls, run)).and_then(|(request, last, count)| {
        let times = if count == 1 { String::new() } else { format!(" {count} times") };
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

/// Whether no update after the failed `cas` has the request's value. For a counter, whether the key's last
/// value differs from the sum of the acknowledged additions.
fn is_lost(request: &Call<'_>, cas: &Call<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let field = |call: &Call<'_>, names: &[&str]| {
        let body = run.journal.body(call.message);
        names.iter().find_map(|name| Value::from_json(json::field(&body, name)?).ok())
    };
    let key = field(cas, &["key"]);
    let is_update = |call: &&Call<'_>| {
        call.dest == cas.dest
            && call.kind != "read"
            && call.reply.is_some_and(|reply| error_in(&run.journal, reply).is_none())
    };
    let updates = calls.iter().filter(is_update);
    if field(request, &["delta"]).is_some() {
        let last = updates.filter(|call| field(call, &["key"]) == key).max_by_key(|call| call.reply);
        let added = run.history.ops().iter().filter(|op| op.kind == Kind::Ok && op.f == "add");
        let sum: i128 = added.map(|op| total(Some(&op.value))).sum();
        return total(last.and_then(|call| field(call, &["to", "value"])).as_ref()) != sum;
    }
    let value = field(request, &["message", "element", "msg"]).and_then(|it| scalars::only(&it.to_string()));
    let mut is_stored = false;
    for stored in
        updates.filter(|call| call.message > cas.message).filter_map(|it| field(it, &["to", "value"]))
    {
        scalars::each(&stored.to_string(), 0, &mut |_, scalar| is_stored |= value.as_deref() == Some(scalar));
    }
    !is_stored
}

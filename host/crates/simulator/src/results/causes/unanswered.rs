//! Finds calls between nodes that were delivered and never answered, although the caller's client got a reply
//! in the end, usually after a timeout. `hang` covers the clients that got none.
//!
//! Some programs give every message a `msg_id`, so a missing reply counts only if requests waited for it.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;
use glomers_protocol::{excerpt, is_client};
use glomers_services as services;

use super::{Cause, CauseKind, Found, MAX_TYPE};
use crate::Run;
use crate::journal::calls::Call;

/// A message counts as caused by a delivery if the node sends it within this time.
const REACTION_NS: u64 = 2_000_000;

/// A request has waited for a call if it stayed open this long after the call was delivered.
const WAIT_NS: u64 = 20_000_000;

/// How many requests are examined, and how many calls after each.
const MAX_REQUESTS: usize = 200;
const MAX_CALLS: usize = 2_000;

/// Describes an unanswered call of the type that most of the slow client requests appear to have waited for.
/// The run must have had no fault that stops a node from replying.
pub(super) fn first_call(calls: &[Call<'_>], run: &Run) -> Option<Found> {
    let slow: Vec<_> =
        (0..calls.len()).filter_map(|at| effects_of_slow_request(&calls[at..])).take(MAX_REQUESTS).collect();
    let mut ignored: BTreeMap<&str, Vec<(&Call<'_>, &Call<'_>)>> = BTreeMap::new();
    for (request, effects) in &slow {
        let is_ignored = |call: &&&Call<'_>| {
            let times = call.delivery.zip(request.reply_delivery);
            call.reply.is_none()
                && !services::NAMES.contains(&call.dest)
                && times.is_some_and(|(delivery, end)| delivery.time_ns + WAIT_NS <= end.time_ns)
        };
        if let Some(call) = effects.iter().find(is_ignored) {
            ignored.entry(&call.kind).or_default().push((request, call));
        }
    }
    // Require a majority, because a timer's message can follow a few requests by chance.
    let waits = ignored.into_values().find(|waits| 2 * waits.len() > slow.len())?;
    let (request, call) = waits[0];
    let time = |time_ns: u64| seconds(time_ns.saturating_sub(run.load_began_ns));
    let (Call { src, dest, .. }, kind) = (call, excerpt(&call.kind, MAX_TYPE));
    let text = format!(
        "{dest} received the `{kind}` that {src} sent at {}, and never answered it",
        time(call.sent_ns)
    );
    let details = vec![format!(
        "  {src} answered its client's `{}` only at {}; if it waits for that call, the `{kind}` handler must reply",
        excerpt(&request.kind, MAX_TYPE),
        time(request.reply_delivery?.time_ns)
    )];
    Some(Found::of(Cause::new(CauseKind::NoReply, text).with_evidence(details), vec![call.message]))
}

/// If the first call is a client's request whose reply was slow, returns it with the calls that followed from
/// it, directly or through their replies. Returns `None` if a lost message or a slow reply explains the wait.
fn effects_of_slow_request<'c>(calls: &'c [Call<'c>]) -> Option<(&'c Call<'c>, Vec<&'c Call<'c>>)> {
    let request = calls.first().filter(|call| is_client(call.src))?;
    let (began_ns, ended_ns) = (request.delivery?.time_ns, request.reply_delivery?.time_ns);
    let (mut triggers_ns, mut effects) = (vec![began_ns], Vec::new());
    let meanwhile = calls.iter().take(MAX_CALLS).take_while(|call| call.sent_ns <= ended_ns);
    for call in meanwhile.filter(|call| call.src == request.dest) {
        if !triggers_ns.iter().any(|time_ns| (*time_ns..=time_ns + REACTION_NS).contains(&call.sent_ns)) {
            continue;
        }
        if call.is_dropped || call.reply.is_some() && call.reply_delivery.is_none() {
            return None;
        }
        triggers_ns.extend(call.reply_delivery.map(|arrival| arrival.time_ns));
        effects.push(call);
    }
    triggers_ns.iter().all(|time_ns| time_ns + WAIT_NS <= ended_ns).then_some((request, effects))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::results::tests::ring::{self, Handler, Message, Node, SECOND_NS};

    fn is_blamed(handler: Handler) -> bool {
        let test = crate::Test { time_limit_ns: 10 * SECOND_NS, ..crate::run::tests::test("echo", 3) };
        let results = ring::run(&test, handler).1;
        assert!(!results.violations.is_empty(), "only a failed run is examined");
        results.has_cause(super::CauseKind::NoReply)
    }

    /// Calls the next node for each request, and fails the request a second later.
    fn times_out(node: &mut Node, message: &Message) {
        if message.kind() == "echo" {
            node.open.push(message.clone());
            node.ask_next();
            node.tick_in(SECOND_NS);
        } else if message.kind() == "tick" {
            std::mem::take(&mut node.open).iter().for_each(|open| node.reply_with(open, json!({"code": 0})));
        }
    }

    #[test]
    fn a_call_is_named_only_if_it_lacks_a_reply_and_a_request_waited() {
        assert!(is_blamed(times_out));
        assert!(!is_blamed(|node, message| match message.kind() {
            "ask" => node.reply(message),
            _ => times_out(node, message),
        }));
        assert!(!is_blamed(|node, message| {
            if message.kind() == "echo" {
                node.ask_next();
                node.reply_with(message, json!({"code": 0}));
            }
        }));
    }
}

//! Calls to the services: their replies, and the failures that the `service` fault injects.

use glomers_protocol::{Body, ErrorCode, json};
use glomers_services::kv::{Operation, Request};
use glomers_services::{in_reply_to, kv};
use rustc_hash::FxHashMap;
use smol_str::SmolStr;

use super::{NS_PER_MS, World};
use crate::journal::MessageId;
use crate::nemesis::{CallFailure, Fault, FaultAction, Outage};
use crate::network::{Chance, DropReason};
use crate::offence::Kind as Offending;
use crate::{Test, schedule};

/// Each consecutive failure of a node's calls takes a millisecond longer, up to this limit. Without latency,
/// a node that retries at once would otherwise stop virtual time, and the outage would never end.
const MAX_ERROR_DELAY_MS: u64 = 100;

/// The `max_payload` of a NATS server with default settings.
const MAX_VALUE_BYTES: usize = 1 << 20;

/// Whether a run has the `service` fault. A schedule must have it as an entry, because shrinking drops the flag.
pub(super) fn imitates_cluster(test: &Test) -> bool {
    let scripted = test.script.as_ref().map(|script| schedule::faults(&script.schedule.entries));
    test.all_faults().has(Fault::Service) || scripted.is_some_and(|faults| faults.has(Fault::Service))
}

/// The reply to a write whose value a real cluster would refuse.
fn refuse_large_value(request: &str) -> Option<String> {
    let (msg_id, parsed) = kv::read(Some(request).filter(|it| it.len() > MAX_VALUE_BYTES)?).ok()?;
    let Ok(Request { operation: Operation::Write(value) | Operation::Cas { to: value, .. }, .. }) = parsed
    else {
        return None;
    };
    let text = "the value exceeds 1 MiB, the default max_payload of a NATS server; split it";
    (value.to_string().len() > MAX_VALUE_BYTES)
        .then(|| in_reply_to(msg_id.as_ref(), kv::error(ErrorCode::MALFORMED_REQUEST, text)))
}

/// The state of the `service` fault.
pub(super) struct Outages {
    /// The current outage of each node.
    current: Vec<Option<Outage>>,
    /// For each node, how many of its latest calls have failed in a row.
    streaks: Vec<u64>,
    /// The requests in flight that will fail.
    failing: FxHashMap<MessageId, FailingCall>,
}

#[derive(Clone, Copy)]
pub(super) struct FailingCall {
    pub failure: CallFailure,
    /// The incarnation of the caller.
    caller: Result<u32, DropReason>,
    delay_ms: u64,
}

impl Outages {
    /// Creates the fault's state, or returns `None` if no service call can fail in this test.
    pub fn of(test: &Test) -> Option<Outages> {
        let nodes = test.options.nodes.len();
        (test.script.is_some() || test.all_faults().has(Fault::Service)).then(|| Outages {
            current: vec![None; nodes],
            streaks: vec![0; nodes],
            failing: FxHashMap::default(),
        })
    }

    /// Sets each node's outage to that of the latest fault in `lasting` that targets the node.
    pub fn update(&mut self, lasting: &[FaultAction]) {
        for (node, outage) in self.current.iter_mut().enumerate() {
            *outage = lasting.iter().rev().find_map(|fault| fault.outage_of(node));
        }
    }
}

impl World {
    /// Decides whether the message that was just posted will fail, if it is a node's request to a service.
    pub(super) fn decide_call(&mut self, message: MessageId, src: &str, dest: &str) {
        let Some(outages) = self.outages.as_mut().filter(|_| self.network.is_service(dest)) else { return };
        let Some((node, ends)) = self.network.node(src).zip(self.network.ends(src, dest)) else { return };
        let Some(failure) = self.decisions.call_failure(ends, outages.current[node]) else {
            outages.streaks[node] = 0;
            return;
        };
        let delay_ms = outages.streaks[node].min(MAX_ERROR_DELAY_MS);
        outages.streaks[node] += 1;
        outages
            .failing
            .insert(message, FailingCall { failure, caller: self.network.receiver(src), delay_ms });
    }

    /// How a request that has just arrived at its service fails, if it does.
    pub(super) fn take_failure(&mut self, message: MessageId) -> Option<FailingCall> {
        let failing = self.outages.as_mut().and_then(|outages| outages.failing.remove(&message));
        self.observed.failed_calls += usize::from(failing.is_some());
        failing
    }

    /// Delivers a request to its service, and sends the reply. Returns the request's protocol violation, if
    /// any.
    pub(super) fn serve(&mut self, message: MessageId) -> Option<(Offending, String)> {
        let failing = self.take_failure(message);
        if failing.is_some_and(|call| call.failure == CallFailure::LostRequest) {
            self.lose(message, DropReason::Loss);
            return None;
        }
        let (src, dest) = (SmolStr::new(self.journal.src(message)), SmolStr::new(self.journal.dest(message)));
        let body = self.journal.body(message);
        let mut reply = failing.and_then(|call| error_reply(call.failure, &body));
        let mut offence = None;
        if failing.is_none_or(|call| call.failure.takes_effect()) {
            self.decisions.prepare_reply(&dest, self.network.ends(&dest, &src));
            let refusal = self.has_real_limits.then(|| refuse_large_value(&body)).flatten().map(Ok);
            let Some(result) =
                refusal.or_else(|| self.services.handle(&dest, &src, &body, &mut self.decisions))
            else {
                self.lose(message, DropReason::Unknown);
                return None;
            };
            offence = match &result {
                Ok(reply) => complaint(&dest, &body, reply),
                Err(reason) => Some((Offending::BadRequest, format!("{dest} did not reply to it: {reason}"))),
            };
            reply = reply.or(result.ok());
        }
        drop(body);
        self.journal.recv(self.now_ns, message);
        if let Some(reply) = reply {
            self.on_throttle(|throttle| throttle.follow(Some(message)));
            self.send_reply(&dest, &src, &reply, failing);
            self.on_throttle(|throttle| throttle.follow(None));
        }
        offence
    }

    pub(super) fn send_reply(
        &mut self,
        service: &str,
        node: &str,
        reply: &str,
        failing: Option<FailingCall>,
    ) {
        let reason = match failing {
            Some(call) if call.failure == CallFailure::LostReply => DropReason::Loss,
            // The next incarnation numbers its calls from 1 again, and would apply the error to one of its
            // own.
            Some(call) if call.caller != self.network.receiver(node) => DropReason::Down,
            _ => {
                self.post_after(failing.map_or(0, |call| call.delay_ms * NS_PER_MS), service, node, reply);
                return;
            }
        };
        // Count the dropped reply, because schedules number lost messages too.
        if let Some(ends) = self.network.ends(service, node) {
            self.decisions.sent(ends);
        }
        let message = self.accept(service, node, reply);
        self.lose(message, reason);
    }
}

/// The error with which a request fails, unless it gets no reply.
pub(super) fn error_reply(failure: CallFailure, request: &str) -> Option<String> {
    let (code, text) = failure.error()?;
    Some(in_reply_to(Body::scan(request).ok()?.msg_id.as_ref(), kv::error(code, text)))
}

/// The protocol violation in a request that a service did reply to: the request was malformed, omitted a
/// required field, or lacked the `msg_id` that its sender needs to match the reply.
fn complaint(service: &str, request: &str, reply: &str) -> Option<(Offending, String)> {
    if reply.starts_with(r#"{"type":"error","code":12,"#) {
        let text = json::field(reply, "text").unwrap_or_default();
        return Some((Offending::BadRequest, format!("{service} rejected it as malformed: {text}")));
    }
    if let Some(field) = kv::left_out(request) {
        let text = format!("it sent {service} a request without `{field}`, which counts as null");
        return Some((Offending::BadRequest, text));
    }
    let is_nameless =
        reply.ends_with(r#""in_reply_to":null}"#) && json::field(request, "type") != Some(r#""write""#);
    is_nameless.then(|| {
        let text =
            format!("it sent {service} a request without `msg_id`, so the reply cannot be matched to it");
        (Offending::NamelessRequest, text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_above_the_limit_is_refused() {
        let request = |kind: &str, field: &str, bytes: usize| {
            let body = serde_json::json!({"type": kind, "msg_id": 1, "key": 1, "from": 1, "to": 1, "value": 1, field: "x".repeat(bytes - 2)});
            refuse_large_value(&body.to_string()).is_some()
        };
        assert!(request("write", "value", MAX_VALUE_BYTES + 1) && request("cas", "to", MAX_VALUE_BYTES + 1));
        assert!(!request("write", "value", MAX_VALUE_BYTES) && !request("cas", "from", MAX_VALUE_BYTES + 1));
    }
}

//! Sends the clients' requests, and handles replies, stray messages and timeouts.

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::Value;
use glomers_protocol::quote;

use super::recovery::is_refusal;
use super::{Event, INIT_TIMEOUT_NS, Loop, Phase, SETUP_TIMEOUT_NS};
use crate::clients::{self, Outcome, Owner, Stray};
use crate::journal::MessageId;
use crate::network::DropReason;
use crate::offence::Kind as Offending;
use crate::outcome::OutsideRequest;
use crate::readiness::{self, Asked, Failure, Request};
use crate::workload::RPC_TIMEOUT_NS;

const MAX_REPEATED_SETUPS: u32 = 4;

/// The longest request timeout that a client program can ask for.
const MAX_TIMEOUT_MS: i64 = 120_000;

impl Loop<'_> {
    /// Sends a client's request to a node.
    pub(super) fn request(&mut self, client: usize, node: usize, body: &str, timeout_ns: u64) {
        let operation = match self.clients.get(client).owner {
            Owner::Worker(worker) => self.operations.of(worker),
            Owner::Init(_) | Owner::Setup(_) | Owner::Outside(_) => None,
        };
        let msg_id = self.clients.get(client).ask(operation);
        let comma = if body == "{}" { "" } else { "," };
        let beginning = &body[..body.len() - 1];
        let body = [beginning, comma, r#""msg_id":"#, itoa::Buffer::new().format(msg_id), "}"].concat();
        let message = self.world.post(&clients::id(client), &self.nodes.names[node], &body);
        self.operations.exchange(message, operation);
        let since_ns = self.world.now_ns;
        self.world.plan_after(timeout_ns, Event::Timeout { client, msg_id, since_ns });
    }

    /// Sends a request that is not an operation of the workload, from a new client.
    pub(super) fn request_outside_workload(&mut self, node: usize, body: &str) {
        let requests = &mut self.world.observed.outside_requests;
        let client = self.clients.open(Owner::Outside(requests.len()));
        requests.push(OutsideRequest { client, request: self.world.journal.messages().end, reply: None });
        self.request(client, node, body, RPC_TIMEOUT_NS);
    }

    /// Delivers a message to a client. Only the reply to its pending request completes that request (spec
    /// §3.3).
    pub(super) fn hand_to_client(&mut self, message: MessageId) {
        let Some(client) = self.clients.named(self.world.journal.dest(message)) else {
            let (dest, body) = (self.world.journal.dest(message), self.world.journal.body(message));
            let repeated = self.clients.second_reply(dest, &body);
            drop(body);
            if let Some(request) = repeated {
                self.report_unmatched_message(message, &format!("it replied to {request} twice"));
            }
            self.world.lose(message, DropReason::Unknown);
            return;
        };
        self.world.journal.recv(self.world.now_ns, message);
        let body = match self.operations.sharing.read(&self.world.journal.body(message)) {
            Ok(body) => body,
            Err(error) => {
                self.report_unmatched_message(message, &format!("its body cannot be parsed: {error}"));
                return;
            }
        };
        let state = self.clients.get(client);
        let (waiting_for, owner) = (state.waiting_for, state.owner);
        let taken = state.take(&body);
        if taken.is_ok() {
            self.note_if_unread(message, owner);
        }
        match taken {
            Ok(()) => match owner {
                Owner::Init(node) => self.initialised(client, node, &body),
                Owner::Setup(node) => self.set_up(client, node, &body),
                Owner::Outside(index) => {
                    if let Some(request) = self.world.observed.outside_requests.get_mut(index) {
                        request.reply = Some(message);
                    }
                }
                Owner::Worker(worker) => {
                    let operation = self.operations.of(worker);
                    self.operations.exchange(message, operation);
                    self.replied(worker, body);
                }
            },
            Err(Stray::Late(request)) => {
                self.operations.exchange(message, request.operation);
                self.report_late_reply(message, request.since_ns);
            }
            Err(stray) => {
                let offence = self.report_unmatched_message(message, &stray.reason(waiting_for));
                if is_meant_as_reply(&body) {
                    self.clients.get(client).unmatched = offence;
                }
            }
        }
    }

    /// Records the affected operation or setup step if Maelstrom would not have read this reply.
    fn note_if_unread(&mut self, reply: MessageId, owner: Owner) {
        let rejections = &mut self.world.observed.rejections;
        if rejections.unread.binary_search(&reply).is_err() {
            return;
        }
        match owner {
            Owner::Worker(worker) => rejections.unread_operations.extend(self.operations.of(worker)),
            Owner::Outside(_) => {}
            Owner::Init(_) | Owner::Setup(_) => {
                rejections.has_unread_setup |= self.phase == Phase::Preparation
            }
        }
    }

    /// Records a reply that arrived after its request timed out. The node is slow, but still responsive.
    fn report_late_reply(&mut self, message: MessageId, since_ns: u64) {
        let (src, dest) = (self.world.journal.src(message), self.world.journal.dest(message));
        if let Some(node) = self.world.network.node(src) {
            self.nodes.all[node].note_late_reply(self.world.now_ns, &self.world.journal.body(message));
            if self.nodes.all[node].resumed_ns >= Some(since_ns) {
                return; // A pause delayed the reply, so the node is not to blame.
            }
        }
        if self.clients.was_impatient(dest) {
            return;
        }
        if self.nodes.cluster.carrier().is_some() {
            return; // With a broker, partitions can delay replies to clients.
        }
        let late = seconds(self.world.now_ns.saturating_sub(since_ns));
        let text = || format!("it replied to {dest} {late} after the request had timed out");
        self.incidents.offences.note(src, self.world.now_ns, Offending::Late, text).attach_message(message);
    }

    /// Records a protocol violation for a message that matches no request. Returns the message of that
    /// violation's first occurrence.
    fn report_unmatched_message(&mut self, message: MessageId, reason: &str) -> Option<MessageId> {
        let (src, dest) = (self.world.journal.src(message), self.world.journal.dest(message));
        let body = self.world.journal.body(message);
        let text = || {
            let text = format!("its message to {dest} matches no pending request: {reason}");
            (text, Some(quote(&body)))
        };
        let offence =
            self.incidents.offences.note_quoting(src, self.world.now_ns, Offending::AnswersNothing, text);
        offence.attach_message(message);
        offence.message
    }

    fn initialised(&mut self, client: usize, node: usize, body: &Value) {
        self.clients.close(client, self.world.now_ns);
        if body.get("type").and_then(Value::as_str) == Some("init_ok") {
            self.nodes.all[node].is_ready = true;
            if !self.impatience.is_empty() {
                self.update_expiry(node);
            }
            // A server's client program may need longer than the workload usually waits.
            let timeout_ms =
                body.get("timeout_ms").and_then(Value::as_i64).filter(|_| self.world.has_clients);
            let timeout_ms = timeout_ms.map_or(0, |timeout_ms| timeout_ms.clamp(0, MAX_TIMEOUT_MS) as u64);
            self.operations.least_timeout_ms = self.operations.least_timeout_ms.max(timeout_ms);
            self.shares_timeout |= timeout_ms > 0 && body.get("share_timeout") == Some(&Value::Bool(true));
            if let Some(again) = self.nodes.all[node].open_swap {
                self.swap(node, again);
            }
            self.request_ordered_swap(node);
            return;
        }
        let details = self.nodes.cluster.written(node).tail;
        self.fail_to_begin(node, Failure::not_init_ok(body), details);
    }

    fn set_up(&mut self, client: usize, node: usize, body: &Value) {
        // A cluster that is still forming may refuse the setup request. Only workload components retry it,
        // because Maelstrom's workloads do not.
        let may_repeat = self.test.workload.descriptor().is_none()
            && self.nodes.all[node].repeated_setups < MAX_REPEATED_SETUPS;
        if may_repeat
            && is_refusal(body)
            && let Some(request) = self.operations.workload.setup(&self.nodes.names[node])
        {
            self.nodes.all[node].repeated_setups += 1;
            return self.request(client, node, &request, SETUP_TIMEOUT_NS);
        }
        match self.operations.workload.set_up(&self.nodes.names[node], body) {
            Ok(()) => self.nodes.all[node].is_ready = true,
            Err(malformed) => {
                let details = self.nodes.cluster.written(node).tail;
                let request = self.operations.workload.setup(&self.nodes.names[node]);
                let kind = request.as_deref().and_then(glomers_protocol::kind).unwrap_or_default();
                self.fail_to_begin(node, Failure::malformed_setup(&kind, body, &malformed), details);
            }
        }
    }

    pub(super) fn time_out(&mut self, client: usize, msg_id: i64, since_ns: u64) {
        let owner = self.clients.get(client).owner;
        if self.phase == Phase::Preparation && !matches!(owner, Owner::Worker(_)) {
            return; // `await_nodes` decides how long it waits.
        }
        if !self.clients.get(client).give_up(msg_id, self.world.now_ns) {
            return;
        }
        match owner {
            Owner::Worker(worker) => {
                let node = self.node_of(worker);
                self.world.observed.rejections.unmatched.extend(self.clients.get(client).unmatched);
                // A node that was down or paused during the request cannot be blamed, nor one whose client
                // gave up early.
                if self.nodes.all[node].has_run_since(since_ns) && !self.clients.get(client).is_impatient {
                    self.nodes.all[node].answers.missed(client);
                    self.nodes.has_timeouts = true;
                }
                let is_idempotent = self.operations.is_read(worker);
                self.complete(worker, Outcome::timeout(self.operations.workload.clients(), is_idempotent));
            }
            Owner::Init(node) if self.phase != Phase::Preparation => self.report_init_timeout(node, client),
            Owner::Init(_) | Owner::Setup(_) | Owner::Outside(_) => {}
        }
    }

    /// Reports a restarted node whose `init` from `client` has timed out, unless the node is down or paused.
    fn report_init_timeout(&mut self, node: usize, client: usize) {
        let is_awaited = self.clients.last_of(Owner::Init(node)) == Some(client);
        if !is_awaited || !self.nodes.all[node].is_up() {
            return;
        }
        let (names, written) = (self.nodes.names, self.nodes.cluster.written(node));
        let asked = Asked { node: &names[node], client: &clients::id(client), nodes: names };
        let cause = readiness::why_unanswered(&self.world.journal, asked, &written);
        let (request, within_s) = (Request::Init, INIT_TIMEOUT_NS / 1_000_000_000);
        self.fail_to_begin(
            node,
            Failure::Unanswered { request, within_s, cause, others: Vec::new() },
            Vec::new(),
        );
    }
}

/// Whether a message to a client is an attempt at a reply, and not gossip that has gone astray.
fn is_meant_as_reply(body: &Value) -> bool {
    let kind = body.get("type").and_then(Value::as_str).unwrap_or_default();
    body.get("in_reply_to").is_some() || kind.ends_with("_ok") || kind == "error"
}

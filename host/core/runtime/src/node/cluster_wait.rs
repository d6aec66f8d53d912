//! From `init` until the cluster is known to be up, a node delays its messages to other nodes and
//! services.
//!
//! Maelstrom starts nodes concurrently. If a node writes to a peer that does not exist yet, Maelstrom stops
//! reading that node's output for good (spec §19.1). Clients send no request until all nodes have replied to
//! `init`, and if every node delays its messages, no node sends one earlier either. So the first message other
//! than `init` proves that all nodes are up.
//!
//! Maelstrom's Go library replies to `init` only when the handler has returned, and programs rely on that to
//! prepare a service before any node serves a client. So while such a handler waits for a service, the node
//! sends its calls to services and postpones `init_ok`. The services' replies prove nothing about the peers.

use glomers_protocol::{Envelope, MsgId, is_client};

use super::calls::is_service;
use super::environment::Environment;
use super::event::Event;
use super::outbox::Outbox;
use super::{Node, Phase};
use crate::guest::Trap;

/// How long every node but the first waits before it calls a service. Maelstrom starts its services before
/// the first node, but concurrently with the other nodes.
const SERVICE_WAIT_NS: u64 = 1_000_000_000;

/// How long `init_ok` can be postponed. Maelstrom waits 10 s, which includes loading the plugin.
const MAX_POSTPONEMENT_NS: u64 = 3_000_000_000;

/// The limit on delayed bytes. It equals the output limit of one event, so the messages that `init` sends always
/// fit. Only a node that is swapped repeatedly while it waits can lose messages.
const MAX_DELAYED_BYTES: usize = 64 << 20;

/// The messages that are delayed until the cluster is up. The guest's timers and call timeouts stand still
/// meanwhile.
pub(super) struct ClusterWait {
    /// When the wait began. The guest's timers and calls see this as the current time.
    pub since_ns: u64,
    /// When the node stops waiting and assumes that the cluster is up.
    pub until_ns: u64,
    messages: Outbox,
    postponed: Option<Postponed>,
    /// The number of calls that have been sent to services and have no reply yet.
    service_calls: usize,
}

/// The `init` request. It stays open until its reply, so that a crash fails it.
pub(super) struct InitRequest {
    pub client: String,
    pub msg_id: Option<MsgId>,
    pub request: Option<u64>,
}

/// An `init` whose handler waits for a service.
struct Postponed {
    init: InitRequest,
    /// When the services are assumed to be up. `None` once they are.
    services_ns: Option<u64>,
    deadline_ns: u64,
}

fn count_for_services(messages: &Outbox) -> usize {
    messages.messages().filter(|(dest, _)| is_service(dest)).count()
}

impl ClusterWait {
    pub fn new(now_ns: u64, wait_ns: u64) -> ClusterWait {
        ClusterWait {
            since_ns: now_ns,
            until_ns: now_ns.saturating_add(wait_ns),
            messages: Outbox::default(),
            postponed: None,
            service_calls: 0,
        }
    }

    pub fn next_alarm_ns(&self) -> u64 {
        let postponed_ns = self.postponed.as_ref().map(|it| it.services_ns.unwrap_or(it.deadline_ns));
        postponed_ns.map_or(self.until_ns, |it| it.min(self.until_ns))
    }

    /// Whether a message from `src` may be the reply to a service call that was sent during the wait.
    pub fn expects(&self, src: &str) -> bool {
        self.service_calls > 0 && is_service(src)
    }

    /// Keeps `init` until [`Node::continue_init`] replies to it.
    pub fn postpone(&mut self, init: InitRequest, is_first_node: bool) {
        self.postponed = Some(Postponed {
            init,
            services_ns: (!is_first_node).then(|| self.since_ns.saturating_add(SERVICE_WAIT_NS)),
            deadline_ns: self.since_ns.saturating_add(MAX_POSTPONEMENT_NS),
        });
    }

    fn release_for_services(&mut self, outbox: &mut Outbox) {
        let held = std::mem::take(&mut self.messages);
        self.service_calls += count_for_services(&held);
        outbox.append(&held, is_service);
        self.messages.append(&held, |dest| !is_service(dest));
    }

    /// Sends the messages to clients and delays the others. Returns false if those did not fit and were
    /// dropped.
    pub fn send_or_keep(&mut self, sent: &Outbox, outbox: &mut Outbox) -> bool {
        outbox.append(sent, is_client);
        let has_room = self.messages.bytes().len() + sent.bytes().len() <= MAX_DELAYED_BYTES;
        if has_room {
            self.messages.append(sent, |dest| !is_client(dest));
        }
        has_room
    }

    /// Sends the delayed messages.
    pub fn release(&self, outbox: &mut Outbox) {
        outbox.append(&self.messages, |_| true);
    }
}

impl<E: Environment> Node<E> {
    /// Whether the handler of `init`, which has sent these messages, waits for a service.
    pub(super) fn init_awaits_service(&mut self, sent: &Outbox) -> Result<bool, Trap> {
        Ok(count_for_services(sent) > 0 && self.is_init_calling()?)
    }

    fn is_init_calling(&mut self) -> Result<bool, Trap> {
        if !self.runner.guest.has_handover() {
            return Ok(false);
        }
        let mark = self.core().begin_event();
        let work = self.runner.guest.work().map_err(|trap| self.die(mark, trap))?;
        self.record(Event::ListWork);
        Ok(work.iter().any(|work| work.is_calling && work.is_init_handler))
    }

    /// Delivers a message that [`ClusterWait::expects`], and keeps waiting.
    pub(super) fn receive_from_service(&mut self, now_ns: u64, message: &Envelope<'_>) -> Result<(), Trap> {
        if let Phase::AwaitingCluster(wait) = &mut self.phase {
            wait.service_calls -= 1;
        }
        let before = self.core().outbox.mark();
        self.dispatch(&message.src, message.body, message.fields.clone(), now_ns);
        // The messages of an event that has trapped are taken back instead.
        if !self.has_trapped() {
            self.delay_since(before);
        }
        self.settle(now_ns)?;
        self.continue_init(now_ns)
    }

    /// Sends the service calls of a postponed `init` once the services are up. Sends `init_ok` when the
    /// handler stops waiting for them, or at the deadline.
    pub(super) fn continue_init(&mut self, now_ns: u64) -> Result<(), Trap> {
        let Phase::AwaitingCluster(wait) = &mut self.phase else { return Ok(()) };
        let Some(postponed) = &mut wait.postponed else { return Ok(()) };
        postponed.services_ns.take_if(|at_ns| *at_ns <= now_ns);
        if postponed.services_ns.is_some() {
            return Ok(());
        }
        let has_calls = wait.service_calls + count_for_services(&wait.messages) > 0;
        let is_waiting = has_calls && now_ns < postponed.deadline_ns && self.is_init_calling()?;
        match &mut self.phase {
            Phase::AwaitingCluster(wait) if is_waiting => {
                wait.release_for_services(&mut self.runner.core().outbox);
            }
            _ => self.finish_postponed_init(),
        }
        Ok(())
    }

    pub(super) fn finish_postponed_init(&mut self) {
        let Phase::AwaitingCluster(wait) = &mut self.phase else { return };
        let Some(Postponed { init, .. }) = wait.postponed.take() else { return };
        // Do not reply twice: a swap that discarded the state has already failed this request.
        if init.request.is_none_or(|request| self.core().requests.get(request).is_some()) {
            self.finish_init(init);
        }
    }

    pub(super) fn finish_init(&mut self, init: InitRequest) {
        if let Some(request) = init.request {
            self.core().close_request(request);
        }
        self.answer(&init.client, init.msg_id, r#"{"type":"init_ok"}"#);
    }
}

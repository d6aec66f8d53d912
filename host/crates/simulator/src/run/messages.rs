//! Routes messages: collects and validates the nodes' output, and delivers each message to its receiver.

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::Value;
use glomers_protocol::interface::{Claim, is_declaration};
use glomers_protocol::{Body, is_client, quote};

use super::nodes::{Life, Node, Nodes};
use super::world::World;
use super::{Incidents, Loop};
use crate::Swap;
use crate::clients::Clients;
use crate::cluster::{Delivery, Output};
use crate::decisions::planner::Observation;
use crate::inspection::assertions::Outcome;
use crate::inspection::turns::Cause;
use crate::journal::MessageId;
use crate::lifecycle::{self, Change, short_name};
use crate::network::{DropReason, Receiver};
use crate::offence::Kind as Offending;

impl Loop<'_> {
    /// Processes the nodes' pending output, and attributes it to `cause`.
    #[inline]
    pub(super) fn collect_outputs(&mut self, cause: Cause) {
        if self.nodes.cluster.may_have_output() {
            self.drain_outputs(cause);
        }
        if self.world.has_sockets {
            self.exchange_segments();
        }
        self.close_broken_connections();
    }

    fn drain_outputs(&mut self, cause: Cause) {
        let Loop {
            test,
            world,
            clients,
            incidents,
            inside,
            fakes,
            nodes: Nodes { names, all, cluster, .. },
            ..
        } = self;
        let (mut deaths, mut said, mut syncs, mut swaps) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let is_strict = cluster.carrier().is_none();
        let name =
            |index: usize| names.get(index).unwrap_or_else(|| &test.options.fakes[index - names.len()]);
        cluster.drain(&mut |node, output| match output {
            Output::Message { src, dest, body } if node >= names.len() => {
                fakes.post(world, (src, dest), body)
            }
            Output::Death(death) if node >= names.len() => incidents.crashed(name(node), world.now_ns, death),
            Output::Message { src, dest, body } => {
                Outgoing { world, clients, incidents, names, nodes: all, node, is_strict }
                    .post(src, dest, body);
            }
            Output::Death(death) => deaths.push((node, death)),
            Output::Offence { kind, text, quote } => {
                all[node].is_muted |= kind.always_mutes();
                let said = || (text, quote);
                incidents.offences.note_quoting(&names[node], world.now_ns, kind, said);
            }
            Output::Swap(outcome) => {
                (all[node].open_swap, all[node].swap_order) = (None, None);
                swaps.push((node, outcome));
            }
            Output::Assertion(assertion) => said.push((node, assertion)),
            Output::Sync(call) => syncs.push((node, call)),
        });
        for (node, outcome) in swaps {
            let kind = if outcome.is_ok() { lifecycle::Kind::Swap } else { lifecycle::Kind::Refusal };
            incidents.lifecycle.push(Change {
                cause: Some(cause),
                plugin: cluster.requested_plugin(node).or_else(|| test.faults.successor().map(short_name)),
                text: outcome.clone().unwrap_or_else(|reason| reason),
                ..Change::new(world.now_ns, node, kind)
            });
            incidents.swaps.push(Swap { node: names[node].clone(), time_ns: world.now_ns, outcome });
        }
        for (node, assertion) in said {
            if assertion.outcome == Outcome::Seen && assertion.name.0 != Claim::Always && node < names.len() {
                world.notice(Observation::Assertion { node });
                if let Some(visits) = &mut inside.visits {
                    visits.add_assertion(&assertion.name.1, world.moment());
                }
            }
            let state = || cluster.inspect(node, world.now_ns);
            incidents.assertions.note(assertion, name(node), world.now_ns, cause, state);
        }
        // A rollback during the follow-up can report a crash from the recorded run. The cluster keeps such
        // incidents until the run is concluded.
        if self.recorded.is_none() {
            let checks = incidents.passed_checks.len();
            let taken = cluster.take_swap_incidents();
            incidents.note_swap_incidents(taken, Some(cause), (names, &**cluster), world);
            incidents.passed_checks[checks..].iter().for_each(|node| all[*node].swap_order = None);
        }
        for (node, call) in syncs {
            if node < self.nodes.len() {
                self.plan_sync(node, call, cause);
            } else {
                self.run_fake(node, cause, |cluster, now_ns| cluster.synced(node, now_ns, call));
            }
        }
        for (node, death) in deaths {
            self.restart_or_record_death(node, cause, death);
        }
    }

    pub(super) fn arrive(&mut self, message: MessageId, incarnation: u32) {
        let (src, dest) = self.world.journal.ends(message);
        if self.world.has_sockets {
            let receiver = self.world.receiver(dest, &self.world.journal.body(message));
            if receiver != Receiver::Process {
                self.arrive_at_machine(message, receiver);
                return self.world.delivered(message);
            }
        }
        // A reply must not reach a restarted caller, because the new incarnation numbers its calls from 1
        // again.
        let is_reply =
            || Body::scan(&self.world.journal.body(message)).is_ok_and(|body| body.in_reply_to.is_some());
        let next_life =
            self.world.network.surviving(src, dest).filter(|life| *life != incarnation && !is_reply());
        let incarnation = next_life.unwrap_or(incarnation);
        if let Err(reason) = self.world.network.arrive_in_order(src, dest, incarnation) {
            self.world.lose(message, reason);
        } else if let Some(node) = self.world.network.node(dest) {
            self.hand_to_node(node, message);
        } else if self.clients.ever_named(dest).is_some() {
            self.hand_to_client(message);
        } else if let Some(fake) = self.fake(dest) {
            self.hand_to_fake(fake, message);
        } else {
            self.hand_to_service(message);
        }
        self.world.delivered(message);
    }

    pub(super) fn hand_to_node(&mut self, node: usize, message: MessageId) {
        match self.nodes.all[node].life {
            Life::Up if self.has_turns() => {
                self.nodes.all[node].held.push_back(message);
                self.plan_turn(node);
            }
            Life::Up => self.deliver(node, message),
            Life::Paused { .. } => self.nodes.all[node].held.push_back(message),
            Life::Absent | Life::Killed | Life::Dead => self.world.lose(message, DropReason::Down),
        }
    }

    pub(super) fn deliver(&mut self, node: usize, message: MessageId) {
        if !self.nodes.all[node].is_up() {
            return self.hand_to_node(node, message);
        }
        self.world.journal.recv(self.world.now_ns, message);
        self.turn(node, Cause::Message(message), |cluster, World { now_ns, journal, .. }| {
            let ((src, dest), body) = (journal.ends(message), journal.body(message));
            cluster.deliver(node, *now_ns, Delivery { id: message, src, dest, body: &body });
        });
    }

    fn hand_to_service(&mut self, message: MessageId) {
        let Some((kind, text)) = self.world.serve(message) else { return };
        let src = self.world.journal.src(message);
        self.incidents.offences.note(src, self.world.now_ns, kind, || text).attach_message(message);
    }
}

/// The state needed to validate and send one outgoing message of a node.
struct Outgoing<'a> {
    world: &'a mut World,
    clients: &'a Clients,
    incidents: &'a mut Incidents,
    names: &'a [String],
    nodes: &'a mut [Node],
    /// The index of the node that wrote the message.
    node: usize,
    /// Whether sending to an unstarted node or a closed client is a protocol violation, as under Maelstrom.
    is_strict: bool,
}

impl Outgoing<'_> {
    /// Sends the message and records its protocol violations. It is dropped if its destination does not
    /// exist.
    fn post(self, src: &str, dest: &str, body: &str) {
        let (name, message) = (&self.names[self.node], self.world.journal.messages().end);
        if is_declaration(dest, body) {
            match self.incidents.declaration.add(body) {
                Ok(None) => {}
                Ok(Some(state)) => self.nodes[self.node].declared_state = Some(state.to_owned()),
                Err(reason) => {
                    let text = || format!("its `declare` message is invalid and was ignored: {reason}");
                    self.incidents.offences.note(name, self.world.now_ns, Offending::BadRequest, text);
                }
            }
            return;
        }
        if src != name
            && let Some((kind, note)) = match self.find(src) {
                Ok(()) if self.is_forwarding(src, body) => None,
                Ok(()) => Some((Offending::FalseSource, "; Maelstrom would accept it")),
                Err(Offending::TooEarly) => Some((Offending::UnknownSource, ", which had not started yet")),
                Err(_) => Some((Offending::UnknownSource, ", which does not exist")),
            }
        {
            let text = || format!("it sent a message to {dest} with the sender {src}{note}");
            self.nodes[self.node].is_muted |= kind.always_mutes();
            self.incidents.offences.note(name, self.world.now_ns, kind, text).attach_message(message);
        }
        let Err(kind) = self.find(dest) else {
            if self.nodes[self.node].is_muted && is_client(dest) {
                self.world.observed.rejections.unread.push(message);
            }
            self.world.post(src, dest, body);
            return;
        };
        self.nodes[self.node].is_muted |= kind.always_mutes();
        let closed_ns = self.clients.ever_named(dest).and_then(|client| self.clients.closed_ns(client));
        let is_answer =
            kind == Offending::TooLate && Body::scan(body).is_ok_and(|fields| fields.in_reply_to.is_some());
        if is_answer {
            // A late reply shows that the node is slow, but still responsive.
            self.nodes[self.node].note_late_reply(self.world.now_ns, body);
        }
        let is_offence = match kind {
            // A node is not to blame if the client closed before the node resumed from a pause.
            Offending::TooLate if is_answer && self.clients.was_impatient(dest) => false,
            Offending::TooLate => self.is_strict && closed_ns > self.nodes[self.node].resumed_ns,
            Offending::TooEarly => self.is_strict,
            _ => true,
        };
        if is_offence {
            let text = || match kind {
                Offending::TooEarly => format!("it sent a message to {dest} before {dest} had started"),
                Offending::TooLate if let Some(request) = self.clients.second_reply(dest, body) => {
                    format!("it replied to {request} twice, and that client had closed after the first reply")
                }
                Offending::TooLate if is_answer => {
                    let late = seconds(self.world.now_ns.saturating_sub(closed_ns.unwrap_or_default()));
                    format!("it replied to {dest} {late} after that client had closed")
                }
                Offending::TooLate => format!("it sent a message to {dest}, a client that had closed"),
                _ => format!("it sent a message to {dest}, which does not exist"),
            };
            let said = || (text(), (kind == Offending::UnknownDestination).then(|| quote(body)));
            self.incidents.offences.note_quoting(name, self.world.now_ns, kind, said).attach_message(message);
        }
        self.world.drop_misaddressed(src, dest, body);
    }

    /// Whether this is a message from `src` that the node has received itself and forwards unchanged, as
    /// Maelstrom's own Raft does with requests that are for its leader.
    fn is_forwarding(&self, src: &str, body: &str) -> bool {
        let (name, journal) = (&self.names[self.node], &self.world.journal);
        // A forwarded message is recent, so the backward search is short. A forged sender costs a scan of the
        // whole journal, so allow that only once per node.
        if self.incidents.offences.have(name, Offending::FalseSource) {
            return false;
        }
        let body = Value::from_json(body).ok();
        let is_same = |message| {
            journal.dest(message) == name
                && journal.src(message) == src
                && Value::from_json(&journal.body(message)).ok() == body
        };
        journal.messages().rev().any(is_same)
    }

    /// Checks that `dest` currently exists. The error is the protocol violation of sending to it.
    fn find(&self, dest: &str) -> Result<(), Offending> {
        if let Some(node) = self.world.network.node(dest) {
            return if self.nodes[node].life == Life::Absent { Err(Offending::TooEarly) } else { Ok(()) };
        }
        match self.clients.ever_named(dest) {
            Some(_) if self.clients.named(dest).is_none() => Err(Offending::TooLate),
            None if !self.world.network.is_service(dest) => Err(Offending::UnknownDestination),
            _ => Ok(()),
        }
    }
}

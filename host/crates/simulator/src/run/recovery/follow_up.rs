//! Asks a node again if its last request of some type got no reply. Checkers ignore such requests, so only
//! another one shows whether the node was busy or has stopped for good.
//!
//! This happens after the run, on a network without faults, and only its result is recorded. The history,
//! the journal, the schedule and all metrics are therefore the same as without it.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use glomers_checker::checker::Anomaly;
use glomers_protocol::is_client;
use smol_str::SmolStr;

use super::{Deadline, Loop, pause_ns};
use crate::Test;
use crate::clients::{self, Owner};
use crate::decisions::Decisions;
use crate::journal::{MessageId, calls};
use crate::outcome::StoppedNode;
use crate::run::NS_PER_MS;
use crate::run::inside::Inside;
use crate::schedule::{Schedule, Scripted};
use crate::workload::probes::Data;
use crate::workload::{Invocation, RPC_TIMEOUT_NS, Step};

/// The minimum time that a node gets to reply. If messages were dropped, the duration of the load is added,
/// because exponential back-off can wait as long again as it has already been failing.
const LEAST_WAIT_NS: u64 = 3 * RPC_TIMEOUT_NS;

/// The event budget for waiting. Within it, a simulated node gets the whole recovery time to reply.
const MAX_EVENTS: u64 = 100_000;

/// The requests of one type that a node has received since its last reply to that type.
struct Unanswered {
    node: usize,
    kind: SmolStr,
    first: MessageId,
    /// When the first request was sent, on the run's clock.
    since_ns: u64,
    last: MessageId,
    /// The operation of the last request, if it is a write.
    write: Option<Invocation>,
}

impl Loop<'_> {
    /// Returns the first node that stopped answering a type of request, and ignores further ones too.
    pub(in crate::run) fn find_stopped_node(&mut self) -> Option<StoppedNode> {
        // Skip runs with a liveness check, which already probes every node.
        let applies = self.test.workload.descriptor()?.is_served_by_every_node
            && self.test.variation.model.uses_all_evidence()
            && self.test.liveness.scope.is_none()
            && !self.world.observed.waiting.is_empty()
            && !self.is_cut_short();
        let unanswered = applies.then(|| self.unanswered()).filter(|all| !all.is_empty())?;
        if self.has_wrong_result() {
            return None;
        }
        self.unrecorded(|this| this.ask_again(unanswered))
    }

    /// Whether the history already has a violation that no further reply could change. Such runs skip the
    /// follow-up requests, because shrinking repeats them many times.
    fn has_wrong_result(&self) -> bool {
        let checked = self.operations.workload.check(&self.history_with_final_reads_from(0));
        checked.violations.iter().any(|it| !it.kind.is_mere_unavailability() && it.kind != Anomaly::Unseen)
    }

    fn unanswered(&self) -> Vec<Unanswered> {
        let mut open = BTreeMap::new();
        let calls = calls::since(&self.world.journal, 0);
        for call in calls.iter().filter(|call| is_client(call.src) && call.delivery.is_some()) {
            let key = (call.dest, &call.kind);
            match call.reply {
                Some(_) => _ = open.remove(&key),
                None => open.entry(key).or_insert((call, call)).1 = call,
            }
        }
        let data = Data::of(self.test);
        let describe = |(first, last): (&calls::Call<'_>, &calls::Call<'_>)| {
            let (_, index) =
                self.operations.exchanges.iter().rfind(|(message, _)| *message == last.message)?;
            let op = self.operations.records.op(*index as usize)?;
            Some(Unanswered {
                node: self.world.network.node(last.dest).filter(|node| self.nodes.all[*node].is_up())?,
                kind: last.kind.clone(),
                first: first.message,
                since_ns: first.sent_ns,
                last: last.message,
                write: data.is_write(&op.f, &op.value).then(|| Invocation::new(op.f, op.value)),
            })
        };
        let mut all: Vec<_> = open.into_values().filter_map(describe).collect();
        all.sort_by_key(|requests| requests.first);
        all
    }

    /// Runs `action` with an empty schedule in place of random decisions, then restores the run's recorded
    /// data.
    fn unrecorded<T>(&mut self, action: impl FnOnce(&mut Self) -> T) -> T {
        self.recorded = Some(self.totals());
        let script = Some(Arc::new(Scripted { schedule: Schedule::default(), fork: None }));
        let world = &mut self.world;
        let decisions =
            mem::replace(&mut world.decisions, Decisions::new(&Test { script, ..self.test.clone() }));
        let (journal, now_ns) = (world.journal.copy_messages(), world.now_ns);
        let outcome = (mem::take(&mut world.observed), mem::take(&mut world.measured));
        let inside = mem::replace(&mut self.inside, Inside::new(self.test).without_allowance());
        let (incidents, exchanges) =
            (mem::take(&mut self.incidents), mem::take(&mut self.operations.exchanges));
        let answers: Vec<_> = self.nodes.all.iter().map(|node| node.answers).collect();

        let result = action(self);

        let world = &mut self.world;
        (world.decisions, world.journal, world.now_ns) = (decisions, journal, now_ns);
        (world.observed, world.measured) = outcome;
        (self.inside, self.incidents, self.operations.exchanges) = (inside, incidents, exchanges);
        self.nodes.all.iter_mut().zip(answers).for_each(|(node, answers)| node.answers = answers);
        result
    }

    fn ask_again(&mut self, mut open: Vec<Unanswered>) -> Option<StoppedNode> {
        let began_ns = self.world.now_ns;
        let late: Vec<u64> =
            (0..self.nodes.len()).map(|node| self.nodes.cluster.late_replies(node)).collect();
        self.calm_network();
        // Advance the clock first, so that the follow-up's log lines can be removed by their timestamps.
        self.advance(began_ns + NS_PER_MS, |_| false);
        let has_faults = !self.world.journal.reasons().is_empty();
        let least_ns = began_ns + LEAST_WAIT_NS + if has_faults { self.test.time_limit_ns } else { 0 };
        let at_ns = if self.is_simulated(0) { self.deadline().at_ns.max(least_ns) } else { least_ns };
        let events = self.world.unthrottled_events() + MAX_EVENTS;
        self.ask(&mut open, Deadline { at_ns, least_ns, events });
        // Ask a second time, because a node may have ignored the first request and recovered since.
        let at_ns = self.world.now_ns + RPC_TIMEOUT_NS;
        self.ask(&mut open, Deadline { at_ns, least_ns: at_ns, events });
        // A plugin whose reply the host dropped for being late is slow, but has not stopped.
        open.retain(|it| self.nodes.cluster.late_replies(it.node) <= late[it.node]);
        let Unanswered { node, kind, since_ns, .. } =
            open.into_iter().next().filter(|_| self.can_continue())?;
        let waited_ns = self.world.now_ns - began_ns;
        Some(StoppedNode { node: self.nodes.names[node].clone(), kind, since_ns, waited_ns })
    }

    /// Whether the event loop still advances. A crash does not end the wait, because it is no reply either.
    fn can_continue(&self) -> bool {
        !self.is_ended() && self.incidents.aborted.is_none()
    }

    /// Sends one more request of each type, and removes the types that get a reply before the deadline. A
    /// late reply to an earlier request counts too.
    fn ask(&mut self, open: &mut Vec<Unanswered>, deadline: Deadline) {
        for requests in open.iter_mut() {
            let (body, client) =
                (self.next_request(requests), self.clients.open(Owner::Setup(requests.node)));
            self.world.post(&clients::id(client), &self.nodes.names[requests.node], &body);
        }
        let mut pauses = 0;
        while !open.is_empty() && !self.has_passed(deadline) && self.can_continue() {
            pauses += 1;
            let seen = self.world.journal.messages().end;
            self.advance(deadline.at_ns.min(self.world.now_ns + pause_ns(pauses)), |_| false);
            let journal = &self.world.journal;
            if !(seen..journal.messages().end).any(|message| is_client(journal.dest(message))) {
                continue;
            }
            for call in calls::since(journal, open[0].first).iter().filter(|call| is_client(call.src)) {
                let is_of = |it: &Unanswered| self.nodes.names[it.node] == call.dest && it.kind == call.kind;
                open.retain(|requests| {
                    !is_of(requests) || call.reply.is_none() || call.message < requests.first
                });
            }
        }
    }

    /// Builds a repeat of the last unanswered request. A write gets a new value, because a node may
    /// acknowledge a known one at once.
    fn next_request(&mut self, requests: &mut Unanswered) -> String {
        if let Some(write) = &mut requests.write {
            Data::of(self.test).freshen(write);
            if let Step::Request(body) = self.operations.workload.begin(requests.node, write) {
                return format!(r#"{},"msg_id":1}}"#, &body[..body.len() - 1]);
            }
        }
        self.world.journal.body(requests.last).to_string()
    }
}

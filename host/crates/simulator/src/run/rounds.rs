//! Carries out the steps that only fault rounds plan: sparse operations, and the late delivery of held and
//! repeated messages.

use std::mem;

use glomers_checker::history::{Op, Value};
use rand::seq::{IndexedRandom, SliceRandom};

use super::{Event, Loop, NS_PER_MS, World};
use crate::Test;
use crate::decisions::Deferral;
use crate::decisions::planner::Observation;
use crate::journal::MessageId;
use crate::network::Transit;
use crate::random::Seed;
use crate::workload::probes::{Data, SparseLoad};
use crate::workload::recent_keys::RecentKeys;
use crate::workload::{Draws, Invocation};

/// The state of the event loop during fault rounds: their operation generator, and the messages that they
/// defer.
pub(super) struct Director {
    load: SparseLoad,
    recent_keys: RecentKeys,
    draws: Draws,
    /// The operations that failed and that a client may send again, the oldest first.
    failed: Vec<Invocation>,
    held: Vec<Sent>,
    /// Messages between nodes that can be repeated, the oldest first.
    repeatable: Vec<Sent>,
}

/// A message that is held back, or that may be delivered again later.
#[derive(Clone, Copy)]
struct Sent {
    message: MessageId,
    dest: usize,
    /// The time from which the message's latency is measured.
    sent_ns: u64,
    transit: Transit,
    deferral: Deferral,
    /// The message's reserved position in the scheduler, which orders events that have the same time.
    ticket: u64,
}

impl World {
    /// Creates the [`Director`] if fault rounds plan the load from now on, and removes it otherwise.
    pub(super) fn begin_rounds(&mut self) {
        self.director = self.decisions.has_rounds().then(|| Director {
            load: SparseLoad::default(),
            recent_keys: RecentKeys::default(),
            draws: self.decisions.rounds_load(),
            failed: Vec::new(),
            held: Vec::new(),
            repeatable: Vec::new(),
        });
    }

    pub(super) fn end_rounds(&mut self) {
        self.release();
        self.director = None;
        self.decisions.end_rounds();
    }

    /// Switches the remaining fault rounds to another seed. `node` handled the latest event.
    pub(super) fn branch(&mut self, test: &Test, seed: Seed, node: usize) {
        let Some(director) = &mut self.director else { return };
        self.decisions.branch(test, seed);
        director.draws = self.decisions.rounds_load();
        self.notice(Observation::Branch { node });
    }

    pub(super) fn has_rounds(&self) -> bool {
        self.director.is_some()
    }

    /// Offers a message to the current fault round before it is dispatched. Returns true if the round holds
    /// it back.
    pub(super) fn intercept(&mut self, message: MessageId, sent_ns: u64, transit: Transit) -> bool {
        let (src, dest) = (self.journal.src(message), self.journal.dest(message));
        let is_between_nodes = self.network.node(src).and(self.network.node(dest)).is_some() && src != dest;
        let ends = self.network.ends(src, dest).filter(|_| transit.duplicate_due_ns.is_none());
        let (Some(director), Some(ends)) = (&mut self.director, ends) else { return false };
        let Some(deferral) = self.decisions.defer(ends, is_between_nodes) else { return false };
        let ticket = self.scheduler.reserve();
        let sent = Sent { message, dest: ends.1 as usize, sent_ns, transit, deferral, ticket };
        if deferral.is_held { &mut director.held } else { &mut director.repeatable }.push(sent);
        deferral.is_held
    }

    /// Delivers the held messages in the order in which they were sent.
    pub(super) fn release(&mut self) {
        let held = self.director.as_mut().map(|director| mem::take(&mut director.held)).unwrap_or_default();
        for (place, sent) in held.into_iter().enumerate() {
            self.deliver_late(sent, place);
        }
    }

    pub(super) fn repeat(&mut self, node: usize, before_ns: u64, count: usize) {
        let Some(Director { repeatable, .. }) = &mut self.director else { return };
        let is_old = |sent: &Sent| sent.dest == node && sent.transit.due_ns < self.load_began_ns + before_ns;
        let latest = repeatable.iter().enumerate().rev().filter(|(_, sent)| is_old(sent)).take(count);
        let Some((first, _)) = latest.last() else { return };
        let old: Vec<Sent> = repeatable.extract_if(first.., |sent| is_old(sent)).collect();
        for (place, sent) in old.into_iter().enumerate() {
            self.deliver_late(sent, place);
        }
    }

    /// Plans the arrival of the message at `place` in a batch. A schedule records its latency in whole
    /// milliseconds, so the messages of a batch arrive a millisecond apart.
    fn deliver_late(&mut self, sent: Sent, place: usize) {
        let latency_ms = (self.now_ns.max(sent.transit.due_ns) - sent.sent_ns) / NS_PER_MS + 1 + place as u64;
        let event = Event::Arrive { message: sent.message, incarnation: sent.transit.incarnation };
        self.scheduler.plan_as_of(sent.ticket, sent.sent_ns + latency_ms * NS_PER_MS, event);
        self.decisions.note_delivery(sent.deferral, latency_ms);
    }
}

impl Loop<'_> {
    /// Begins an operation at a node, unless all its workers are busy.
    pub(super) fn operate(&mut self, node: usize, is_write: bool) {
        self.begin_generated(node, is_write, None);
    }

    /// Begins an operation on the keys that a node has written last. It skips a node that is down or has not
    /// answered `init`, because the worker would be busy until its timeout.
    pub(super) fn operate_on_recent_keys(&mut self, node: usize, is_write: bool) {
        if !self.nodes.all[node].is_alive() || !self.nodes.all[node].is_ready {
            return;
        }
        let workers = self.free_workers(node);
        let Some(Director { recent_keys, draws, .. }) = &mut self.world.director else { return };
        let keys = recent_keys.of(node, draws);
        if is_write {
            return self.begin_generated(node, true, keys.last());
        }
        let read = Data::of(self.test).immediate_read(&keys);
        if read.is_empty() {
            self.operate(node, false);
        } else if let Some(&worker) = workers.choose(draws) {
            read.into_iter().for_each(|invocation| self.begin(worker, invocation, false));
        }
    }

    /// Tells the planner that an operation was not served, if its checker allows a repetition.
    pub(super) fn offer_retry(&mut self, node: usize, invocation: &Invocation) {
        let Some(director) = &mut self.world.director else { return };
        if Data::of(self.test).may_repeat(invocation) {
            director.failed.push(invocation.clone());
            self.world.notice(Observation::Failure { node });
        }
    }

    /// Sends the latest failed operation to a node, unless all its workers are busy.
    pub(super) fn retry_failed(&mut self, node: usize) {
        let Some(&worker) = self.free_workers(node).first() else { return };
        if let Some(invocation) = self.world.director.as_mut().and_then(|director| director.failed.pop()) {
            self.begin(worker, invocation, false);
        }
    }

    fn begin_generated(&mut self, node: usize, is_write: bool, key: Option<&Value>) {
        let elapsed_ms = self.world.since_load_ns() / NS_PER_MS;
        let (data, mut workers) = (Data::of(self.test), self.free_workers(node));
        let Some(Director { load, recent_keys, draws, .. }) = &mut self.world.director else { return };
        workers.shuffle(draws);
        let workload = (data, &mut *self.operations.workload as _);
        if let Some((worker, invocation)) = load.next(workload, (is_write, key), &workers, elapsed_ms, draws)
        {
            recent_keys.note(data, node, &invocation);
            if is_write {
                self.world.notice(Observation::Write);
            }
            self.begin(worker, invocation, false);
        }
    }

    fn free_workers(&self, node: usize) -> Vec<usize> {
        self.operations.free.iter().copied().filter(|worker| self.node_of(*worker) == node).collect()
    }

    pub(super) fn is_write(&self, op: &Op) -> bool {
        Data::of(self.test).is_write(&op.f, &op.value)
    }
}

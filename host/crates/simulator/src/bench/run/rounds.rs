//! Carries out what `decisions/rounds` plans, and keeps the messages that a round holds or repeats.

use std::mem;

use rand::seq::SliceRandom;

use super::{Event, Loop, NS_PER_MS, Phase, World};
use crate::bench::Test;
use crate::bench::decisions::rounds::{Rounds, Sign, Step};
use crate::bench::journal::MessageId;
use crate::bench::network::Transit;
use crate::history::Op;
use crate::workload::Draws;
use crate::workload::probes::{Data, SparseLoad};

/// The rounds of a run while its load lasts.
pub(super) struct Director {
    rounds: Rounds,
    load: SparseLoad,
    draws: Draws,
    held: Vec<Sent>,
    /// Messages between nodes that can be repeated, the oldest first.
    repeatable: Vec<Sent>,
}

/// A message whose fate is still open.
#[derive(Clone, Copy)]
struct Sent {
    message: MessageId,
    dest: usize,
    sent_ns: u64,
    transit: Transit,
    /// Its place among the noted decisions.
    bookmark: usize,
    /// Its place in the order of events.
    ticket: u64,
}

impl World {
    /// Begins the rounds, if the test has any and no schedule replaces them. Returns whether it does.
    pub(super) fn begin_rounds(&mut self, test: &Test) -> bool {
        let Some(scale_ms) = test.variation.rounds.filter(|_| test.script.is_none()) else { return false };
        self.director = Some(Director {
            rounds: Rounds::begin(test, scale_ms, self.now_ns),
            load: SparseLoad::default(),
            draws: test.seed.stream("rounds/load", 0),
            held: Vec::new(),
            repeatable: Vec::new(),
        });
        self.plan_steps();
        true
    }

    pub(super) fn end_rounds(&mut self) {
        self.release();
        self.director = None;
    }

    pub(super) fn has_rounds(&self) -> bool {
        self.director.is_some()
    }

    pub(super) fn notice(&mut self, sign: Sign) {
        if let Some(director) = &mut self.director {
            director.rounds.notice(self.now_ns, sign);
            self.plan_steps();
        }
    }

    fn plan_steps(&mut self) {
        let Some(director) = &mut self.director else { return };
        for (at_ns, step) in director.rounds.take_steps() {
            self.scheduler.plan(at_ns, Event::Round(Box::new(step)));
        }
    }

    /// Looks at a message that is about to be dispatched. Returns whether a round holds it instead.
    pub(super) fn intercept(&mut self, message: MessageId, transit: Transit) -> bool {
        let (src, dest) = (self.journal.src(message), self.journal.dest(message));
        let is_between_nodes = self.network.node(src).and(self.network.node(dest)).is_some() && src != dest;
        let ends = self.network.ends(src, dest).filter(|_| transit.duplicate_due_ns.is_none());
        let (Some(director), Some(ends)) = (&mut self.director, ends) else { return false };
        let is_held = director.rounds.holds(ends.0 as usize, ends.1 as usize);
        if is_held || is_between_nodes && director.rounds.repeats() {
            let (bookmark, ticket) = (self.decisions.bookmark(ends), self.scheduler.reserve());
            let sent =
                Sent { message, dest: ends.1 as usize, sent_ns: self.now_ns, transit, bookmark, ticket };
            if is_held { &mut director.held } else { &mut director.repeatable }.push(sent);
        }
        is_held
    }

    /// Delivers the held messages in the order in which they were sent.
    fn release(&mut self) {
        let held = self.director.as_mut().map(|director| mem::take(&mut director.held)).unwrap_or_default();
        for (place, sent) in held.into_iter().enumerate() {
            self.decisions.amend(sent.bookmark).latency_ms = Some(self.deliver_late(sent, place));
        }
    }

    fn repeat(&mut self, node: usize, before_ns: u64, count: usize) {
        let Some(Director { repeatable, .. }) = &mut self.director else { return };
        let is_old = |sent: &Sent| sent.dest == node && sent.transit.due_ns < before_ns;
        let old: Vec<Sent> = repeatable.extract_if(.., |sent| is_old(sent)).collect();
        for (place, sent) in old[old.len().saturating_sub(count)..].iter().enumerate() {
            self.decisions.amend(sent.bookmark).again_ms = Some(self.deliver_late(*sent, place));
        }
    }

    /// Plans the arrival of the message at `place` in a batch. Returns its latency, which a schedule records in whole
    /// milliseconds; so the messages of a batch arrive a millisecond apart.
    fn deliver_late(&mut self, sent: Sent, place: usize) -> u64 {
        let latency_ms = (self.now_ns.max(sent.transit.due_ns) - sent.sent_ns) / NS_PER_MS + 1 + place as u64;
        let event = Event::Arrive { message: sent.message, incarnation: sent.transit.incarnation };
        self.scheduler.plan_as_of(sent.ticket, sent.sent_ns + latency_ms * NS_PER_MS, event);
        latency_ms
    }
}

impl Loop<'_> {
    pub(super) fn take_step(&mut self, step: Step) {
        if self.phase != Phase::Load || self.world.since_load_ns() >= self.test.time_limit_ns {
            return;
        }
        match step {
            Step::Operation { node, is_write } => self.operate(node, is_write),
            Step::Begin(fault) => self.act(fault),
            Step::End(fault) => self.end_fault(fault),
            Step::Release => self.world.release(),
            Step::Repeat { node, before_ns, count } => self.world.repeat(node, before_ns, count),
            Step::Finish { round } => {
                if let Some(director) = &mut self.world.director {
                    director.rounds.finish(self.world.now_ns, round);
                }
                self.world.plan_steps();
            }
        }
    }

    /// Begins an operation at a node, unless all its workers are busy.
    fn operate(&mut self, node: usize, is_write: bool) {
        let elapsed_ms = self.world.since_load_ns() / NS_PER_MS;
        let free = self.operations.free.iter().copied();
        let mut workers: Vec<usize> = free.filter(|worker| self.node_of(*worker) == node).collect();
        let Some(Director { load, draws, .. }) = &mut self.world.director else { return };
        workers.shuffle(draws);
        let workload = (Data::of(&self.test.workload), &mut *self.operations.workload as _);
        if let Some((worker, invocation)) = load.next(workload, is_write, &workers, elapsed_ms, draws) {
            self.begin(worker, invocation, false);
        }
    }

    pub(super) fn is_write(&self, op: &Op) -> bool {
        Data::of(&self.test.workload).is_write(&op.f, &op.value)
    }
}

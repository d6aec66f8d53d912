//! Lets a caller drive the event loop step by step, and records the steps as a schedule. At its end, a live run
//! has the same final phases as the replay of that schedule.
//!
//! Each operation and fault gets a nanosecond in which nothing else is due. A replay queues its entries
//! earlier than a live run can, so any tie could change the order of events.

mod view;

use super::{Loop, NS_PER_MS};
use crate::cluster::Cluster;
use crate::nemesis::{FaultAction, Targets};
use crate::readiness::server::Start;
use crate::schedule::{self, Entry, Operation};
use crate::workload::{Draws, Invocation, Workload, typed};
use crate::{Progress, Run, Test};

pub use self::view::{Activity, Failure, News};

/// The limit on the virtual time of a live run.
pub const MAX_TIME_NS: u64 = 24 * 3_600_000 * NS_PER_MS;

/// Half of the number at which a replay assumes a message loop, which leaves room for its final phase.
const MAX_MESSAGES: usize = 1_000_000;
const MAX_BYTES: u64 = 1 << 30;
const MAX_EVENTS: u64 = 10_000_000;

/// The most events before the caller regains control. Without latency, a flood stops virtual time.
const STEP_EVENTS: u64 = 20_000;

/// A run whose load phase lasts as long as its caller likes. Times are in nanoseconds since that phase began.
pub struct Live<'t> {
    run: Loop<'t>,
    start: Start,
    operations: Vec<Operation>,
    /// The typed operations that the load skips once, because a workload component may not know that their
    /// values are taken.
    taken: Vec<Invocation>,
    /// The mean number of generated operations per second, and when the next one is due.
    rate: f64,
    due_ns: u64,
    /// The active faults, in the order in which they began.
    faults: Vec<ActiveFault>,
    call: Option<Call>,
    cursor: view::Cursor,
}

struct ActiveFault {
    label: String,
    action: FaultAction,
    until_ns: u64,
}

/// The state of the latest typed request.
enum Call {
    /// It waits for its worker to finish another operation.
    Queued { worker: usize, invocation: Invocation },
    /// It is the operation with this invocation index.
    Operation { worker: usize, index: usize },
    /// It is the last request outside the workload.
    Outside,
}

impl<'t> Live<'t> {
    /// Starts the nodes. No planner runs, so the test's faults only enable what `service` and `restore` need.
    pub fn start(
        test: &'t Test,
        (workload, prober): (&'t mut dyn Workload, Option<&'t mut dyn Workload>),
        cluster: &'t mut dyn Cluster,
        progress: &'t mut dyn FnMut(Progress) -> bool,
    ) -> Live<'t> {
        let mut run = Loop::new(test, workload, cluster, progress).probing_with(prober);
        run.prepare();
        let start = run.outcome_of_start();
        if run.incidents.aborted.is_none() {
            run.begin_load();
        }
        let (operations, taken, faults, cursor) = Default::default();
        Live { run, start, operations, taken, rate: 0.0, due_ns: u64::MAX, faults, call: None, cursor }
    }

    /// Ends the load at the time limit of `replay`, and runs the final phases. `replay` is the test that repeats
    /// this run; its schedule is not needed.
    pub fn finish(self, replay: &Test) -> Run {
        let (Live { mut run, start, .. }, mut recovery) = (self, None);
        let faults: Vec<_> = run.incidents.faults.all().iter().map(|it| Entry::Fault(it.clone())).collect();
        run.world.decisions.heal_like(&Test { faults: schedule::faults(&faults), ..replay.clone() });
        (run.load_ns, run.loops.max_messages) = (replay.time_limit_ns, replay.endless_messages());
        if start == Start::Complete {
            run.end_load();
            recovery = run.after_load();
        }
        run.record_final_state();
        run.into_run(start, recovery)
    }

    /// The current time.
    pub fn now_ns(&self) -> u64 {
        self.run.world.since_load_ns()
    }

    /// The size limit that the run has reached, if any.
    pub fn reached_limit(&self) -> Option<&'static str> {
        self.run.reached_limit()
    }

    /// Whether the run cannot continue.
    pub fn is_over(&self) -> bool {
        self.reached_limit().is_some() || self.run.incidents.aborted.is_some() || self.run.is_ended()
    }

    /// Sets the mean number of generated operations per second.
    pub fn set_rate(&mut self, rate: f64) {
        (self.rate, self.due_ns) = (rate, if rate > 0.0 { self.now_ns() } else { u64::MAX });
    }

    /// The rate that was last set.
    pub fn rate(&self) -> f64 {
        self.rate
    }

    /// Carries out an action that has no duration.
    pub fn act(&mut self, action: FaultAction) {
        self.in_own_instant(|live| live.run.act(action));
    }

    /// Begins a fault. Without a duration, it lasts until [`Self::heal`].
    pub fn begin_fault(&mut self, label: String, action: FaultAction, duration_ns: Option<u64>) {
        self.act(action.clone());
        let until_ns = self.now_ns().saturating_add(duration_ns.unwrap_or(u64::MAX));
        self.faults.push(ActiveFault { label, action, until_ns });
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        while !self.faults.is_empty() {
            self.end_fault(0);
        }
    }

    /// Uses the same action as a replay: the one that stops all faults of this kind, unless another must last.
    fn end_fault(&mut self, index: usize) {
        let fault = self.faults.remove(index).action;
        let stop = fault.end().filter(|stop| !self.faults.iter().any(|other| stop.ends(&other.action)));
        self.act(stop.unwrap_or_else(|| FaultAction::End(Box::new(fault))));
    }

    /// Sends a body that [`typed::body`] has returned. If it is not a part of the history, returns the reason.
    pub fn call(&mut self, node: usize, body: String) -> Option<&'static str> {
        let Loop { test, operations, .. } = &self.run;
        let mut workers = operations.free.iter().copied().chain(0..test.options.concurrency);
        let worker = workers.find(|worker| self.run.node_of(*worker) == node);
        let queued = worker.ok_or("--concurrency leaves this node without a client").and_then(|worker| {
            let earlier = self.operations.iter().map(|operation| &operation.invocation);
            Ok(Call::Queued { worker, invocation: typed::operation(test, worker, &body, earlier)? })
        });
        let reason = queued.as_ref().err().copied();
        self.call = Some(queued.unwrap_or(Call::Outside));
        if reason.is_some() {
            self.act(FaultAction::Request(Targets { share: None, nodes: vec![node] }, body));
        }
        reason
    }

    /// Whether the latest call has its reply, or has timed out.
    pub fn is_call_complete(&self) -> bool {
        !matches!(self.call, Some(Call::Queued { .. })) && self.run.has_finished_step(self.call.as_ref())
    }

    /// Stops following the latest call, and returns the body of its reply, if it has one.
    pub fn take_reply(&mut self) -> Option<String> {
        match self.call.take()? {
            Call::Queued { .. } => None,
            Call::Operation { index, .. } => self.reply_to(index),
            Call::Outside => {
                let reply = self.run.world.observed.outside_requests.last()?.reply?;
                Some((*self.journal().body(reply)).to_owned())
            }
        }
    }

    /// Runs until `until_ns`, or until the latest call is complete. Returns early in a flood of messages.
    pub fn advance(&mut self, until_ns: u64) {
        let max_events = self.run.world.planned() + STEP_EVENTS;
        while !self.is_over() && !self.is_call_complete() && self.run.world.planned() < max_events {
            let now_ns = self.now_ns();
            // The load pauses for a queued call, because it could take that call's worker or value.
            let load_ns = if matches!(self.call, Some(Call::Queued { .. })) { u64::MAX } else { self.due_ns };
            if let Some(index) = self.faults.iter().position(|fault| fault.until_ns <= now_ns) {
                self.end_fault(index);
            } else if self.run.has_finished_step(self.call.as_ref()) {
                self.in_own_instant(Live::begin_queued_call);
            } else if now_ns >= until_ns {
                return;
            } else if load_ns <= now_ns {
                self.in_own_instant(Live::generate);
            } else {
                let next_ns =
                    self.faults.iter().map(|fault| fault.until_ns).fold(until_ns.min(load_ns), u64::min);
                self.run.advance_live(next_ns, self.call.as_ref(), max_events);
            }
        }
    }

    /// The entries that repeat the run so far.
    pub fn schedule(&self) -> Vec<Entry> {
        let faults = self.run.incidents.faults.all().iter().map(|it| (it.from_ns, Entry::Fault(it.clone())));
        let operations = self.operations.iter().map(|it| (it.at_ns, Entry::Operation(it.clone())));
        let mut timed: Vec<_> = faults.chain(operations).collect();
        timed.sort_by_key(|(at_ns, _)| *at_ns);
        let others = self.run.world.decisions.noted().iter().cloned();
        timed.into_iter().map(|(_, entry)| entry).chain(others).collect()
    }

    /// Calls `step` in the next nanosecond without events, and then processes its immediate effects.
    fn in_own_instant(&mut self, step: impl FnOnce(&mut Self)) {
        let mut is_free = false;
        while !is_free && !self.is_over() {
            is_free = self.run.world.next_ns().is_none_or(|next_ns| next_ns > self.run.world.now_ns + 1);
            self.run.advance_live(self.now_ns() + 1, None, u64::MAX);
        }
        if !self.is_over() {
            step(self);
            self.run.advance_live(self.now_ns(), None, self.run.world.planned() + STEP_EVENTS);
        }
    }

    fn begin_queued_call(&mut self) {
        if let Some(Call::Queued { worker, invocation }) = self.call.take() {
            self.taken.extend(self.run.test.workload.descriptor().is_none().then(|| invocation.clone()));
            self.call = Some(Call::Operation { worker, index: self.run.operations.records.len() });
            self.begin(worker, invocation);
        }
    }

    fn generate(&mut self) {
        let (now_ns, operations) = (self.now_ns(), &mut self.run.operations);
        let gap_ns = (1e9 / self.rate) as u64;
        let mut generate =
            |worker, draws: &mut Draws| operations.workload.next(worker, now_ns / NS_PER_MS, draws);
        let next = self.run.world.decisions.operation(now_ns, &operations.free, gap_ns, &mut generate);
        self.due_ns = now_ns.saturating_add(next.after_ns.unwrap_or(gap_ns.max(NS_PER_MS)));
        let Some((worker, invocation)) = next.begins else { return };
        match self.taken.iter().position(|taken| *taken == invocation) {
            Some(index) => _ = self.taken.swap_remove(index),
            None => self.begin(worker, invocation),
        }
    }

    fn begin(&mut self, worker: usize, invocation: Invocation) {
        self.run.begin(worker, invocation.clone(), false);
        self.operations.push(Operation { at_ns: self.now_ns(), worker, is_for_any: false, invocation });
    }
}

impl Loop<'_> {
    fn advance_live(&mut self, until_ns: u64, call: Option<&Call>, max_events: u64) {
        let until_ns = self.world.load_began_ns + until_ns.min(MAX_TIME_NS);
        self.advance(until_ns, |run| {
            run.world.planned() >= max_events || run.reached_limit().is_some() || run.has_finished_step(call)
        });
    }

    /// Whether there is a call, and it can leave its current state.
    fn has_finished_step(&self, call: Option<&Call>) -> bool {
        let outside = self.world.observed.outside_requests.last();
        call.is_some_and(|call| match call {
            Call::Queued { worker, .. } => self.operations.of(*worker).is_none(),
            Call::Operation { worker, index } => self.operations.of(*worker) != Some(*index),
            Call::Outside => outside.is_none_or(|it| !self.clients.is_waiting(it.client)),
        })
    }

    fn reached_limit(&self) -> Option<&'static str> {
        let limits = [
            (self.world.journal.len() >= MAX_MESSAGES, "a million messages"),
            (self.world.journal.bytes() >= MAX_BYTES, "1 GiB of messages"),
            (self.world.planned() >= MAX_EVENTS, "ten million events"),
            (self.world.since_load_ns() >= MAX_TIME_NS, "24 hours"),
        ];
        limits.into_iter().find_map(|(is_reached, limit)| is_reached.then_some(limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::tests::ring;
    use crate::strategies::MessageLoops;

    #[test]
    fn a_flood_that_stops_the_clock_returns_control_before_the_run_is_over() {
        let mut test = crate::run::tests::test("echo", 2);
        (test.network.latency.mean_ms, test.variation.message_loops) = (0, Some(MessageLoops::Allow));
        let mut workload = test.workload.begin(&test.options).unwrap();
        let (mut cluster, mut progress) = (ring::cluster(&test, |node, _| node.ask_next()), |_| true);
        let mut live = Live::start(&test, (&mut *workload, None), &mut cluster, &mut progress);
        live.set_rate(1.0);
        live.advance(ring::SECOND_NS);
        assert!(live.now_ns() < ring::SECOND_NS && !live.is_over());
    }
}

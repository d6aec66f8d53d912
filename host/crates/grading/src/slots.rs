//! Shares the machine between runs. Simulated runs take a core each. Real-time runs mostly wait, so several
//! share a core, unless they measure latency.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread;

use glomers_simulator::Test;

use super::list::Challenge;

/// The number of slots per core. Each node of a real-time run takes one slot.
const PER_CORE: usize = 8;

/// A real-time run takes one more slot for this many operations per second.
const RATE_PER_SLOT: f64 = 250.0;

/// A counting semaphore over the machine's capacity.
pub(super) struct Slots {
    all: usize,
    state: Mutex<State>,
    has_changed: Condvar,
    has_been_shared: AtomicBool,
}

struct State {
    free: usize,
    /// The waiting runs, ordered by priority and then by arrival. Only the first may start, so that small
    /// runs cannot starve a large one.
    queue: BTreeSet<(Priority, u64)>,
    tickets: u64,
}

/// The order in which waiting runs start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// Builds and probes come first, because later builds wait for them.
    Selection,
    Run {
        /// The challenge's position in the grading order, so that the cheapest one finishes first.
        rank: usize,
        /// Main runs start first, because their failure makes the further runs unnecessary.
        is_further: bool,
        /// Long runs start early, so that short ones keep all cores busy at the end.
        cost: Reverse<u64>,
    },
}

impl Priority {
    pub fn of(challenge: &Challenge, test: &Test, is_main: bool) -> Priority {
        let operations = test.rate * test.time_limit_ns as f64 / 1e9;
        let cost = Reverse(operations as u64 * test.options.nodes.len() as u64);
        Priority::Run { rank: challenge.rank(), is_further: !is_main, cost }
    }
}

/// How much of the machine a run needs.
#[derive(Clone, Copy)]
pub(super) enum Need<'t> {
    Core,
    RealTime(&'t Test),
    /// The whole machine, with no concurrent run.
    Machine,
}

/// Slots that are taken until this is dropped.
pub(super) struct Reservation<'s> {
    slots: &'s Slots,
    count: usize,
}

impl Slots {
    pub fn of_machine() -> Slots {
        let all = rayon::current_num_threads() * PER_CORE;
        Slots {
            all,
            state: Mutex::new(State { free: all, queue: BTreeSet::new(), tickets: 0 }),
            has_changed: Condvar::new(),
            has_been_shared: AtomicBool::new(false),
        }
    }

    /// Blocks until this request is first in the queue and enough slots are free, and takes them.
    pub fn reserve(&self, need: Need<'_>, priority: Priority) -> Reservation<'_> {
        let count = self.all.min(match need {
            Need::Core => PER_CORE,
            Need::RealTime(test) => test.options.nodes.len() + (test.rate / RATE_PER_SLOT) as usize,
            Need::Machine => self.all,
        });
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.tickets += 1;
        let place = (priority, state.tickets);
        state.queue.insert(place);
        let must_wait = |state: &mut State| state.queue.first() != Some(&place) || state.free < count;
        let mut state = self.has_changed.wait_while(state, must_wait).unwrap_or_else(PoisonError::into_inner);
        self.has_been_shared.fetch_or(state.free < self.all, Relaxed);
        state.free -= count;
        state.queue.remove(&place);
        self.has_changed.notify_all();
        Reservation { slots: self, count }
    }

    /// Whether two runs have ever held slots at the same time, and so may have competed for the CPU.
    pub fn has_been_shared(&self) -> bool {
        self.has_been_shared.load(Relaxed)
    }

    /// Maps items on enough threads to fill all slots. Items start in order, and results keep that order.
    ///
    /// The work waits for slots and for real time, which would starve rayon's pool.
    pub fn map<T: Sync, R: Send>(&self, items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
        let (next, results) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let take = || Some(next.fetch_add(1, Relaxed)).filter(|at| *at < items.len());
        thread::scope(|scope| {
            for _ in 0..items.len().min(self.all) {
                scope.spawn(|| {
                    while let Some(at) = take() {
                        let result = work(&items[at]);
                        results.lock().unwrap_or_else(PoisonError::into_inner).push((at, result));
                    }
                });
            }
        });
        let mut results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
        results.sort_by_key(|(at, _)| *at);
        results.into_iter().map(|(_, result)| result).collect()
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.slots.state.lock().unwrap_or_else(PoisonError::into_inner).free += self.count;
        self.slots.has_changed.notify_all();
    }
}

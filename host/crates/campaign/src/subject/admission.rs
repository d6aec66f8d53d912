//! Decides how many simulated runs hold their nodes' memories at once, so that a run's result does not depend on the runs beside it.

use std::sync::{Condvar, Mutex, PoisonError};

use glomers_runtime::sandbox::shortage::Watch;

/// The number of nodes in all parallel runs. Each takes several of the 65,530 mappings that Linux allows a process by default.
const MAX_NODES: usize = 5_000;

/// The nodes of the runs in progress.
static NODES: Mutex<usize> = Mutex::new(0);
static RUN_ENDED: Condvar = Condvar::new();

/// Held by the run that waits, so that small runs cannot overtake a large one forever.
static QUEUE: Mutex<()> = Mutex::new(());

/// Calls `simulate` when there is room for its nodes. If the host runs out of memory, calls it again with no other run in progress.
///
/// `simulate` must not wait for rayon: its thread would pick up another run, which could wait for this one.
pub(super) fn admit<T>(nodes: usize, mut simulate: impl FnMut() -> T) -> T {
    if nodes < MAX_NODES {
        let (_permit, shortage) = (Permit::wait_for(nodes), Watch::start());
        let result = simulate();
        if shortage.refusal().is_none() {
            return result;
        }
    }
    let _permit = Permit::wait_for(MAX_NODES);
    simulate()
}

struct Permit(usize);

impl Permit {
    fn wait_for(nodes: usize) -> Permit {
        let _first_in_queue = QUEUE.lock().unwrap_or_else(PoisonError::into_inner);
        let running = NODES.lock().unwrap_or_else(PoisonError::into_inner);
        let running = RUN_ENDED.wait_while(running, |running| *running + nodes > MAX_NODES);
        *running.unwrap_or_else(PoisonError::into_inner) += nodes;
        Permit(nodes)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        *NODES.lock().unwrap_or_else(PoisonError::into_inner) -= self.0;
        RUN_ENDED.notify_one();
    }
}

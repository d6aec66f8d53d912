//! Limits how many simulated nodes exist at once across parallel runs, so that one run cannot change another
//! run's result by exhausting memory.

use std::sync::{Condvar, Mutex, PoisonError};

use glomers_runtime::sandbox::shortage::Watch;

/// The maximum total number of nodes in all parallel runs. Each node needs several memory mappings, and Linux
/// allows a process 65,530 mappings by default.
const MAX_NODES: usize = 5_000;

/// The total number of nodes in the runs in progress.
static NODES: Mutex<usize> = Mutex::new(0);
static RUN_ENDED: Condvar = Condvar::new();

/// A run holds this lock while it waits for capacity, so that small runs cannot starve a large run.
static QUEUE: Mutex<()> = Mutex::new(());

/// Waits until `nodes` more nodes fit within `MAX_NODES`, and then calls `simulate`. If the host runs out of
/// memory, calls `simulate` again with no other run in progress.
///
/// `simulate` must not wait for rayon tasks. Its thread could steal another run, which could then deadlock
/// waiting for this run's capacity.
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

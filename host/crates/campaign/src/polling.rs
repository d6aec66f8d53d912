//! Explains a simulation that is slow because the nodes keep waking without a message.

use glomers_simulator::{Run, Test};

/// From this many such events per node and second on, they cost more than a usual workload.
const MIN_RATE: f64 = 400.0;

/// A shorter run is quick anyway.
const MIN_EVENTS: u64 = 10_000;

/// The note for a run that consists mostly of such events.
pub fn note(test: &Test, run: &Run) -> Option<String> {
    // A message takes an event to arrive, and may have one for its timeout.
    let idle = run.events.saturating_sub(2 * run.journal.messages().len() as u64);
    let rate = idle as f64 / test.options.nodes.len() as f64 / (run.ended_ns as f64 / 1e9);
    (idle >= MIN_EVENTS.max(run.events / 4 * 3) && rate >= MIN_RATE && run.aborted.is_none()).then(|| {
        format!(
            "each node woke {rate:.0} times a second without a message, which makes the simulation slow; wait for input \
             instead of polling with short sleeps"
        )
    })
}

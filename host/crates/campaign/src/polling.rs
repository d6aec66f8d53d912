//! Detects nodes that slow the simulation down by polling, that is, by waking often without receiving a
//! message.

use glomers_simulator::{Run, Test};

/// The number of idle wake-ups per node and second at which polling costs more than a typical workload.
const MIN_RATE: f64 = 400.0;

/// The minimum number of idle wake-ups for a note. A run with fewer is fast enough anyway.
const MIN_EVENTS: u64 = 10_000;

/// Returns advice for the user if most of the run's events were idle wake-ups.
pub fn note(test: &Test, run: &Run) -> Option<String> {
    // Estimate the idle wake-ups by subtracting two events per message: one for its delivery, and one for a
    // possible timeout.
    let idle = run.events.saturating_sub(2 * run.journal.messages().len() as u64);
    let rate = idle as f64 / test.options.nodes.len() as f64 / (run.ended_ns as f64 / 1e9);
    (idle >= MIN_EVENTS.max(run.events / 4 * 3) && rate >= MIN_RATE && run.aborted.is_none()).then(|| {
        format!(
            "each node woke {rate:.0} times a second without a message, which makes the simulation slow; wait for input \
             instead of polling with short sleeps"
        )
    })
}

//! Collects the evidence that a hunt needs from its runs besides their findings. Runs finish in any order.

use glomers_simulator::random::Seed;
use glomers_simulator::{Test, livelock};

use crate::hunt_defaults::has_service_calls;
use crate::trial::Outcome;
use crate::verdict::{Verdict, is_limitation};

#[derive(Default)]
pub(super) struct Evidence {
    /// The lowest seed that reached a limitation of the simulator, and the reason.
    pub limitation: Option<(u64, String)>,
    pub doubts: Doubts,
    /// The fingerprints of the current batch's failing runs, if their nodes have states to capture.
    pub failures: Vec<blake3::Hash>,
    pub calls_services: bool,
    /// The first error of the campaign's listener, which ends the hunt.
    pub listener_error: Option<anyhow::Error>,
}

impl Evidence {
    pub fn add(&mut self, test: &Test, outcome: &Outcome, fingerprint: Option<blake3::Hash>) {
        self.calls_services |= has_service_calls(&outcome.run);
        self.failures.extend(fingerprint);
        self.doubts.add(test, outcome);
        if is_limitation(&outcome.results) {
            keep_lowest(&mut self.limitation, test.seed, outcome.results.reason());
        }
    }
}

/// The unproven runs of a hunt, each as its seed and its doubt. The lowest seed is kept.
#[derive(Default)]
pub(super) struct Doubts {
    first: Option<(u64, String)>,
    /// The first that neither a short load nor heavy faults explain, which a hunt has in many runs.
    first_unexplained: Option<(u64, String)>,
    /// The first that did not start, or that a message loop or the limit on events has ended.
    first_unfinished: Option<(u64, String)>,
    has_valid_run: bool,
}

impl Doubts {
    /// Faults do not explain a doubt if this share of the operations succeeded.
    const MIN_AVAILABILITY: f64 = 0.9;

    fn add(&mut self, test: &Test, Outcome { run, results, .. }: &Outcome) {
        let not_started = || results.aborted.as_ref().map(|aborted| aborted.sentence());
        if let Some(reason) = livelock::why_unfinished(test, run).or_else(not_started) {
            let branches = test.variation.branches.iter();
            let flags: String =
                branches.map(|branch| format!(" --branch {}={}", branch.at_ns, branch.seed)).collect();
            let reason = if flags.is_empty() { reason } else { format!("continued by{flags}, {reason}") };
            return keep_lowest(&mut self.first_unfinished, test.seed, reason);
        }
        self.has_valid_run |= Verdict::of(results) == Verdict::Valid;
        // A seed does not repeat a continuation.
        let Some(doubt) = results.doubt.as_ref().filter(|_| test.variation.branches.is_empty()) else {
            return;
        };
        keep_lowest(&mut self.first, test.seed, doubt.clone());
        let is_checked = !results.warnings.iter().any(|warning| warning.says_that_nothing_was_judged());
        if is_checked && results.availability.ok_fraction >= Self::MIN_AVAILABILITY {
            keep_lowest(&mut self.first_unexplained, test.seed, doubt.clone());
        }
    }

    pub fn of_hunt(&self) -> Option<(u64, String)> {
        let of_all_runs = self.first.as_ref().filter(|_| !self.has_valid_run);
        self.first_unfinished.as_ref().or(self.first_unexplained.as_ref()).or(of_all_runs).cloned()
    }
}

/// Keeps the reason with the lowest seed, so that the order in which runs finish does not matter.
fn keep_lowest(lowest: &mut Option<(u64, String)>, seed: Seed, reason: String) {
    *lowest = lowest.take().into_iter().chain([(seed.0, reason)]).min();
}

//! Collects information from a hunt's runs, such as reasons to doubt a pass. Findings are collected
//! elsewhere. Runs may finish in any order.

use glomers_simulator::random::Seed;
use glomers_simulator::{Test, livelock};

use crate::hunt_defaults::has_service_calls;
use crate::trial::Outcome;
use crate::verdict::{Verdict, has_unexplained_doubt, is_limitation};

#[derive(Default)]
pub(super) struct Evidence {
    /// The lowest seed whose run hit a limitation of the simulator, and a description of the limitation.
    pub limitation: Option<(u64, String)>,
    pub doubts: Doubts,
    /// The fingerprints of the current batch's failing runs. Only runs whose node states must be captured in
    /// a rerun are included.
    pub failures: Vec<blake3::Hash>,
    pub calls_services: bool,
    /// The first error that the campaign's listener returned. Such an error ends the hunt.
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

/// Tracks the doubtful runs of a hunt: runs that found no violation but are weak evidence of correctness.
/// Each field whose name starts with `first` covers one category of such runs. It holds the lowest seed in
/// that category, and the reason for the doubt.
#[derive(Default)]
pub(super) struct Doubts {
    first: Option<(u64, String)>,
    /// The first run that is doubtful for a reason other than a short load or heavy faults. Those two reasons
    /// are harmless, and are common in a hunt.
    first_unexplained: Option<(u64, String)>,
    /// The first run whose nodes did not start, or that was ended early by a message loop or the event limit.
    first_unfinished: Option<(u64, String)>,
    has_valid_run: bool,
}

impl Doubts {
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
        let doubt = results.doubt.clone().or_else(|| results.is_merely_undone().then(|| results.reason()));
        // Skip a run that continues another run, because its seed alone would not reproduce it.
        let Some(doubt) = doubt.filter(|_| test.variation.branches.is_empty()) else { return };
        keep_lowest(&mut self.first, test.seed, doubt.clone());
        if has_unexplained_doubt(test, results) {
            keep_lowest(&mut self.first_unexplained, test.seed, doubt);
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

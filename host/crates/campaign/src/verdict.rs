//! The criteria that a plan's runs must meet: the scenario's expected result, and the performance targets.

use glomers_simulator::Test;
use glomers_simulator::results::{Conditions, Results};
pub use glomers_simulator::results::{Verdict, is_limitation};

use crate::targets::{self, Target};
use crate::trial::Outcome;
use crate::trial::scenario::Header;

/// The conditions that a run must meet to pass.
#[derive(Clone, Debug, Default)]
pub struct Criteria {
    /// The `expect` field of the replayed scenario: `valid`, or the name of an anomaly.
    pub expect: Option<String>,
    /// The performance targets that the run must meet.
    pub targets: Vec<Target>,
    /// Whether the run may pass even if its operations fail. This is set for swarm runs, because some random
    /// configurations make success impossible.
    pub(crate) allows_unavailability: bool,
}

impl Criteria {
    /// The anomaly that the run must show, if any.
    pub fn expected_anomaly(&self) -> Option<&str> {
        self.expect.as_deref().filter(|expected| *expected != "valid")
    }

    /// Decides the verdict for a run of `test`.
    pub fn judge(&self, test: &Test, outcome: &Outcome) -> Verdict {
        let results = &outcome.results;
        let header = || Header { expect: self.expect.clone(), ..Header::default() };
        let conditions = Conditions {
            meets_expectation: self.expect.is_some().then(|| header().is_met_by(results)),
            misses_target: self.expected_anomaly().is_none() && !self.missed(results).is_empty(),
            is_cut_short: outcome.run.events >= test.max_events,
            allows_unavailability: self.allows_unavailability,
        };
        Verdict::decide(results, conditions)
    }

    /// The targets that a run misses.
    pub fn missed(&self, results: &Results) -> Vec<Target> {
        targets::in_force(&self.targets).filter(|target| target.is_missed(results)).copied().collect()
    }
}

/// Whether a run with a random configuration is unproven for another reason than a short load or heavy faults.
pub(crate) fn has_unexplained_doubt(test: &Test, results: &Results) -> bool {
    /// If at least this fraction of a run's operations succeeded, faults do not explain the doubt.
    const MIN_AVAILABILITY: f64 = 0.9;
    let is_checked = !results.warnings.iter().any(|warning| warning.says_that_nothing_was_judged());
    // A run with a plot instead of rounds sends few requests. A single failover can then make most
    // requests of one kind fail.
    let is_sparse = test.variation.plot.is_some();
    results.doubt.is_some()
        && is_checked
        && !is_sparse
        && results.availability.ok_fraction >= MIN_AVAILABILITY
}

/// A finished run with its verdict.
pub struct RunResult {
    /// The run and its checkers' results.
    pub outcome: Outcome,
    /// The verdict on the run, according to its plan's criteria.
    pub verdict: Verdict,
}

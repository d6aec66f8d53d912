//! What a plan demands of its runs: the expectation of a scenario, and targets.

use glomers_simulator::Test;
use glomers_simulator::results::{Conditions, Results};
pub use glomers_simulator::results::{Verdict, is_limitation};

use crate::targets::{self, Target};
use crate::trial::Outcome;
use crate::trial::scenario::Header;

/// What a run must do to pass.
#[derive(Clone, Debug, Default)]
pub struct Criteria {
    /// The `expect` field of its scenario: `valid`, or an anomaly.
    pub expect: Option<String>,
    /// The limits on its metrics.
    pub targets: Vec<Target>,
    /// Whether operations may all fail, because the run is one of many with random configurations.
    pub(crate) allows_unavailability: bool,
}

impl Criteria {
    /// The anomaly that the run must show, if any.
    pub fn expected_anomaly(&self) -> Option<&str> {
        self.expect.as_deref().filter(|expected| *expected != "valid")
    }

    /// Judges a run of `test`.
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

/// A finished run with its verdict.
pub struct RunResult {
    /// The run and its checkers' results.
    pub outcome: Outcome,
    /// Whether it meets the criteria of its plan.
    pub verdict: Verdict,
}

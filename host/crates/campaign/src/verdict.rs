//! Decides whether a run passed. Every front end derives its exit status, text, JSON and JUnit report from this verdict.

use glomers_checker::checker::Valid;
use glomers_simulator::Test;
use glomers_simulator::readiness::Failure;
use glomers_simulator::results::Results;
use serde::Serialize;

use crate::targets::{self, Target};
use crate::trial::Outcome;
use crate::trial::scenario::Header;

/// The verdict on a run. The variants are ordered from best to worst, and the verdict on several runs is the worst of theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The run has the result that its scenario expects.
    Expected,
    /// The run is valid, and meets its targets.
    Valid,
    /// The run shows no anomaly, but too little happened to prove much. Maelstrom passes such a run.
    Unproven,
    /// The run could not be checked.
    Unknown,
    /// The run could not start, or reached a limitation of the simulator.
    NotRun,
    /// The run shows no anomaly, but misses a target.
    Missed,
    /// The run does not have the result that its scenario expects.
    Unexpected,
    /// The run shows an anomaly. A crash and a protocol violation are anomalies too.
    Invalid,
}

impl Verdict {
    /// The verdict on results alone, without an expectation or targets.
    pub fn of(results: &Results) -> Verdict {
        match results.valid {
            _ if results.aborted.is_some() => Verdict::NotRun,
            Valid::True if results.doubt.is_some() => Verdict::Unproven,
            Valid::True => Verdict::Valid,
            Valid::Unknown => Verdict::Unknown,
            Valid::False => Verdict::Invalid,
        }
    }

    /// Whether the run passes.
    pub fn is_pass(self) -> bool {
        self <= Verdict::Unproven
    }

    /// Whether the subject is at fault. A verdict that is neither a pass nor a failure says nothing about the subject.
    pub fn is_failure(self) -> bool {
        self >= Verdict::Missed
    }
}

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
        let verdict = match Verdict::of(results) {
            _ if self.expect.is_some() => self.against_expectation(results),
            _ if self.allows_unavailability && results.is_merely_undone() => Verdict::Unproven,
            verdict => verdict,
        };
        if !verdict.is_pass() {
            verdict
        } else if outcome.run.events >= test.max_events {
            Verdict::Unknown
        } else if self.expected_anomaly().is_none() && !self.missed(results).is_empty() {
            Verdict::Missed
        } else {
            verdict
        }
    }

    /// The targets that a run misses.
    pub fn missed(&self, results: &Results) -> Vec<Target> {
        targets::in_force(&self.targets).filter(|target| target.is_missed(results)).copied().collect()
    }

    fn against_expectation(&self, results: &Results) -> Verdict {
        let header = Header { expect: self.expect.clone(), ..Header::default() };
        if header.is_met_by(results) {
            Verdict::Expected
        } else if is_limitation(results) {
            Verdict::NotRun
        } else if Verdict::of(results) == Verdict::Unknown && !results.is_merely_undone() {
            Verdict::Unknown
        } else {
            Verdict::Unexpected
        }
    }
}

/// Whether a run ended because of the simulator or the workload, and not because of a node.
pub fn is_limitation(results: &Results) -> bool {
    let failure = results.aborted.as_ref().map(|aborted| &aborted.failure);
    matches!(failure, Some(Failure::Unsupported { .. } | Failure::Workload { .. }))
}

/// A finished run with its verdict.
pub struct RunResult {
    /// The run and its checkers' results.
    pub outcome: Outcome,
    /// Whether it meets the criteria of its plan.
    pub verdict: Verdict,
}

//! Maps a run's results to its verdict. No other module does: commands store this verdict, combine it or
//! translate it.

use glomers_checker::checker::Valid;
use glomers_checker::checker::verdict::Finding;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::Results;
use crate::readiness::Failure;

/// The verdict on a run. The variants are ordered from best to worst, and the verdict on several runs is the
/// worst of theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The run has the result that its scenario expects.
    Expected,
    /// The run is valid, and meets its targets.
    Valid,
    /// The run shows no anomaly, but too little happened to prove much.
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

/// The inputs to a verdict other than the checkers' results.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    /// Whether the run has the result that its scenario expects. `None` if there is no expectation.
    pub meets_expectation: Option<bool>,
    /// Whether the run misses a performance target.
    pub misses_target: bool,
    /// Whether the run was stopped at its event limit.
    pub is_cut_short: bool,
    /// Whether all operations may fail, because the run is one of many with random configurations.
    pub allows_unavailability: bool,
}

impl Verdict {
    /// The verdict on results alone, without an expectation or targets.
    pub fn of(results: &Results) -> Verdict {
        if results.aborted.is_some() {
            Verdict::NotRun
        } else {
            Verdict::of_check(results.valid, results.doubt.is_some())
        }
    }

    /// The verdict on a checker's result. `has_doubt` says that too little happened to prove much.
    pub fn of_check(valid: Valid, has_doubt: bool) -> Verdict {
        match valid {
            Valid::True if has_doubt => Verdict::Unproven,
            Valid::True => Verdict::Valid,
            Valid::Unknown => Verdict::Unknown,
            Valid::False => Verdict::Invalid,
        }
    }

    /// The verdict on results under these conditions.
    pub fn decide(results: &Results, conditions: Conditions) -> Verdict {
        let verdict = match (conditions.meets_expectation, Verdict::of(results)) {
            (Some(true), _) => Verdict::Expected,
            (Some(false), _) if is_limitation(results) => Verdict::NotRun,
            (Some(false), Verdict::Unknown) if !results.is_merely_undone() => Verdict::Unknown,
            (Some(false), _) => Verdict::Unexpected,
            _ if conditions.allows_unavailability && results.is_merely_undone() => Verdict::Unproven,
            (None, verdict) => verdict,
        };
        match verdict {
            _ if verdict > Verdict::Unproven => verdict,
            _ if conditions.is_cut_short => Verdict::Unknown,
            _ if conditions.misses_target => Verdict::Missed,
            _ => verdict,
        }
    }

    /// Whether the run passes.
    pub fn is_pass(self) -> bool {
        self <= Verdict::Valid
    }

    /// Whether the code under test is at fault. A verdict that is neither a pass nor a failure is
    /// inconclusive.
    pub fn is_failure(self) -> bool {
        self >= Verdict::Missed
    }

    /// The verdict's label in lists of runs.
    pub fn word(self) -> &'static str {
        match self {
            Verdict::Expected => "expected",
            Verdict::Valid => "valid",
            Verdict::Unproven => "unproven",
            Verdict::Unknown => "unknown",
            Verdict::NotRun => "not-run",
            Verdict::Missed => "missed",
            Verdict::Unexpected => "unexpected",
            Verdict::Invalid => "INVALID",
        }
    }
}

/// Whether a run ended because of the simulator or the workload, and not because of a node.
pub fn is_limitation(results: &Results) -> bool {
    let failure = results.aborted.as_ref().map(|aborted| &aborted.failure);
    matches!(failure, Some(Failure::Unsupported { .. } | Failure::Workload { .. }))
}

/// Why a history without anomalies is unproven, as far as its checker's warnings show.
pub fn checker_doubt(warnings: &[Finding]) -> Option<&str> {
    let warning = warnings.iter().find(|warning| warning.says_that_nothing_was_judged())?;
    // A warning with a `which` is about one part of the check, which its text names.
    Some(if warning.which.is_some() { &warning.text } else { "nothing was checked" })
}

/// The verdict in a `results.json`.
pub struct StoredVerdict {
    /// The run's overall verdict.
    pub verdict: Verdict,
    /// The first violation, the first missed target, or the reason why the run is unproven.
    pub reason: Option<String>,
    /// The name of the first violation's anomaly.
    pub anomaly: Option<String>,
    /// Why the run proves little, if it has no anomaly.
    pub doubt: Option<String>,
}

impl StoredVerdict {
    /// Parses a `results.json`. Older files lack the key `verdict`, so theirs is derived from the other keys.
    pub fn parse(text: &str) -> Option<StoredVerdict> {
        #[derive(Deserialize)]
        struct File {
            verdict: Option<Verdict>,
            #[serde(rename = "valid?")]
            valid: serde_json::Value,
            aborted: Option<IgnoredAny>,
            doubt: Option<String>,
            #[serde(default)]
            violations: Vec<Violation>,
            #[serde(default)]
            targets: Vec<Target>,
        }
        #[derive(Deserialize)]
        struct Violation {
            kind: Option<String>,
            text: String,
        }
        #[derive(Deserialize)]
        struct Target {
            name: String,
            #[serde(rename = "met?")]
            is_met: bool,
        }
        let File { verdict, valid, aborted, doubt, violations, targets } = serde_json::from_str(text).ok()?;
        let missed = targets.into_iter().find(|target| !target.is_met).map(|target| target.name);
        let verdict = verdict.unwrap_or_else(|| {
            match Verdict::of_check(valid.as_bool().map_or(Valid::Unknown, Valid::from), doubt.is_some()) {
                _ if aborted.is_some() => Verdict::NotRun,
                verdict if verdict <= Verdict::Unproven && missed.is_some() => Verdict::Missed,
                verdict => verdict,
            }
        });
        let (anomaly, violation) =
            violations.into_iter().next().map(|first| (first.kind, first.text)).unzip();
        let reason = if verdict == Verdict::Missed { missed } else { violation.or_else(|| doubt.clone()) };
        Some(StoredVerdict { verdict, reason, anomaly: anomaly.flatten(), doubt })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_a_stored_verdict_gets_it_from_its_other_keys() {
        for (fields, verdict) in [
            (r#""valid?":true"#, Verdict::Valid),
            (r#""valid?":true,"doubt":"x""#, Verdict::Unproven),
            (r#""valid?":true,"doubt":"x","targets":[{"name":"x","met?":false}]"#, Verdict::Missed),
            (r#""valid?":false,"targets":[{"name":"x","met?":false}]"#, Verdict::Invalid),
            (r#""valid?":"unknown""#, Verdict::Unknown),
            (r#""valid?":"unknown","aborted":{}"#, Verdict::NotRun),
            (r#""valid?":true,"verdict":"unexpected""#, Verdict::Unexpected),
        ] {
            assert_eq!(StoredVerdict::parse(&format!("{{{fields}}}")).unwrap().verdict, verdict, "{fields}");
        }
        assert!(StoredVerdict::parse("{}").is_none());
    }
}

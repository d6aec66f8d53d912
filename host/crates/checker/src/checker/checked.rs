//! The result type that all checkers share.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::verdict::{Explain, Finding};
use super::{Anomaly, Valid};
use crate::history::Lacks;

/// The [`Finding::which`] label of the warnings that [`partial_check`] creates.
const PARTIAL_CHECK: &str = "partial-check";

/// Creates a warning that a property was checked only partly or not at all. The system under test is not at fault, so
/// this warning never becomes a violation.
pub(super) fn partial_check(text: String) -> Finding {
    Finding { which: Some(PARTIAL_CHECK.to_owned()), ..Finding::nothing_judged(&text) }
}

/// A checker's verdict and findings, in a form that all workloads share. Only the `result` field is serialized.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct Checked {
    /// The verdict.
    #[serde(skip)]
    pub valid: Valid,
    /// The workload's result map in Maelstrom's format, including `valid?`. It is stored as raw JSON, so that large
    /// integers stay exact.
    pub result: Box<RawValue>,
    /// The violations, earliest first. Empty unless the verdict is invalid.
    #[serde(skip)]
    pub violations: Vec<Finding>,
    /// A one-line summary of the violations. Only checkers that may find too many violations to list provide one.
    #[serde(skip)]
    pub summary: Option<String>,
    /// The parts of the history that could not be checked, with the reasons. These can accompany any verdict.
    #[serde(skip)]
    pub unjudged: Vec<Finding>,
    /// Suspicious behaviour that Maelstrom's checker accepts. Warnings affect the verdict only through
    /// [`Checked::hold_strictly`].
    #[serde(skip)]
    pub warnings: Vec<Finding>,
}

/// The results of several checks, keyed by check name.
#[derive(Serialize)]
struct Results<'a> {
    #[serde(flatten)]
    results: &'a BTreeMap<&'a str, &'a RawValue>,
    #[serde(rename = "valid?")]
    valid: Valid,
}

/// Displays the verdict, followed by each finding with its details.
impl fmt::Display for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.valid {
            Valid::True => "valid",
            Valid::Unknown => "unknown",
            Valid::False => "invalid",
        })?;
        let groups =
            [("violation", &self.violations), ("not checked", &self.unjudged), ("warning", &self.warnings)];
        for (label, findings) in groups {
            for finding in findings {
                write!(f, "\n  {label}: {}", finding.text)?;
                finding.details.iter().try_for_each(|line| write!(f, "\n      {line}"))?;
            }
        }
        Ok(())
    }
}

impl Checked {
    /// Asserts that the history is valid.
    ///
    /// # Panics
    ///
    /// If the verdict is invalid or unknown. The message lists the findings.
    #[track_caller]
    pub fn assert_valid(&self) {
        assert!(self.valid == Valid::True, "the verdict is {self}");
    }

    /// The result for a history that contains nothing to check.
    pub(crate) fn inconclusive(reason: &str) -> Checked {
        Checked { unjudged: vec![Finding::nothing_judged(reason)], ..Checked::unknown() }
    }

    /// An unknown verdict without findings, for when there was no history to check.
    pub fn unknown() -> Checked {
        let valid = Valid::Unknown;
        let result = to_raw_value(&serde_json::json!({ "valid?": valid })).expect("it can be written");
        let (violations, unjudged, warnings) = (Vec::new(), Vec::new(), Vec::new());
        Checked { valid, result, violations, summary: None, unjudged, warnings }
    }

    /// Builds a `Checked` from a checker's verdict and its detailed result.
    pub fn new(valid: Valid, result: &(impl Explain + Serialize)) -> Checked {
        Checked {
            valid,
            result: to_raw_value(result).expect("results have string keys and can always be written"),
            violations: result.violations().to_vec(),
            summary: result.summary(),
            unjudged: result.unjudged().to_vec(),
            warnings: result.warnings().to_vec(),
        }
    }

    /// Builds the result of a checker that reports only violations. The verdict is valid if there are none.
    pub fn found(violations: Vec<Finding>) -> Checked {
        let valid = Valid::from(violations.is_empty());
        let result = to_raw_value(&serde_json::json!({ "valid?": valid, "findings": violations }));
        let result = result.expect("it can be written");
        Checked { valid, result, violations, ..Checked::unknown() }
    }

    /// The result when the workload itself failed. `frames` holds the failure's backtrace.
    pub fn failed(reason: String, frames: Vec<String>) -> Checked {
        let text = format!("the workload failed: {reason}");
        let finding = Finding { details: frames, ..Finding::overall(Anomaly::WorkloadFailed, text) };
        Checked { unjudged: vec![finding], ..Checked::unknown() }
    }

    /// Combines the results of several named checks into one, with the worst verdict. A single result is returned
    /// unchanged.
    pub fn all(mut checks: Vec<(&str, Checked)>) -> Checked {
        if checks.len() == 1 {
            return checks.remove(0).1;
        }
        let valid = Valid::worst(checks.iter().map(|(_, checked)| checked.valid));
        let results: BTreeMap<&str, &RawValue> =
            checks.iter().map(|(name, checked)| (*name, &*checked.result)).collect();
        let result = to_raw_value(&Results { results: &results, valid }).expect("it can be written");
        let mut all = Checked { valid, result, ..Checked::unknown() };
        for (name, checked) in checks {
            // The combined result nests each check under its name, so prefix the evidence pointers with that name.
            let deeper = |finding: Finding| {
                let evidence = finding.evidence.as_ref().map(|path| format!("/{name}{path}"));
                Finding { evidence, ..finding }
            };
            all.violations.extend(checked.violations.into_iter().map(deeper));
            all.unjudged.extend(checked.unjudged.into_iter().map(deeper));
            all.warnings.extend(checked.warnings.into_iter().map(deeper));
        }
        all
    }

    /// Adjusts the findings if the history is incomplete. Removes their timestamps if the history has none. Moves a
    /// violation to `unjudged` if it depends on information that the history lacks.
    pub fn heed(&mut self, lacks: Lacks) {
        if lacks.times {
            let findings = [&mut self.violations, &mut self.unjudged, &mut self.warnings];
            for finding in findings.into_iter().flatten() {
                finding.time_ns = None;
            }
        }
        if lacks.beginning {
            let text = "the history starts in the middle of a run, so earlier writes are unknown";
            self.leave_open(Anomaly::needs_all_writes, text);
            self.warnings.push(Finding::overall(Anomaly::CutHistory, text.to_owned()));
        }
        if lacks.pairs {
            let why = "operations overlap and have no process, so completions cannot be matched reliably to invocations";
            self.leave_open(Anomaly::needs_real_time, why);
        }
    }

    /// Moves a violation to `unjudged` if `is_doubtful` returns true for its anomaly, and gives `why` as the reason.
    fn leave_open(&mut self, is_doubtful: fn(Anomaly) -> bool, why: &str) {
        self.withdraw(|finding| is_doubtful(finding.kind).then(|| why.to_owned()));
    }

    /// Calls `doubt` on each violation, and moves the violation to `unjudged` if `doubt` returns a reason. If every
    /// violation is moved, the verdict becomes unknown. If `doubt` returns a reason for a warning, that warning never
    /// becomes a violation.
    pub fn withdraw(&mut self, doubt: impl Fn(&Finding) -> Option<String>) {
        for warning in &mut self.warnings {
            warning.is_strict =
                warning.is_strict && (warning.kind == Anomaly::NothingJudged || doubt(warning).is_none());
        }
        for finding in std::mem::take(&mut self.violations) {
            let Some(why) = doubt(&finding) else {
                self.violations.push(finding);
                continue;
            };
            let text = format!("{}; but {why}", finding.text.trim_end_matches('.'));
            self.unjudged.push(Finding { text, ..finding });
            (self.summary, self.valid) = (None, Valid::Unknown);
        }
        if !self.violations.is_empty() {
            self.valid = Valid::False;
        }
    }

    /// Turns the warnings marked [`Finding::is_strict`] into violations, except for those which say that something was
    /// not checked. The `result` field is unchanged, so its `valid?` entry still holds Maelstrom's verdict.
    pub fn hold_strictly(&mut self) {
        let is_wrong = |warning: &mut Finding| warning.is_strict && warning.kind != Anomaly::NothingJudged;
        self.violations.extend(self.warnings.extract_if(.., is_wrong));
        if !self.violations.is_empty() {
            self.valid = Valid::False;
        }
    }
}

//! What comes of judging a history, whoever has judged.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::verdict::{Explain, Finding};
use super::{Anomaly, Valid};
use crate::history::Lacks;

/// The [`Finding::which`] of a [`partial_check`].
const PARTIAL_CHECK: &str = "partial-check";

/// The [`Finding::which`] of a warning that only a strict verdict takes a consistency model into account.
pub(super) const NEEDS_STRICT: &str = "needs-strict";

/// A warning that a property was checked in part or not at all, for which the system is not to blame. It
/// never becomes a violation.
pub(super) fn partial_check(text: String) -> Finding {
    Finding { which: Some(PARTIAL_CHECK.to_owned()), ..Finding::overall(Anomaly::NothingJudged, text) }
}

/// What a checker found, in the form all workloads share. It serializes as its `result`.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct Checked {
    /// The verdict.
    #[serde(skip)]
    pub valid: Valid,
    /// Maelstrom's result map for the workload, `valid?` included, as JSON: integers keep all their digits.
    pub result: Box<RawValue>,
    /// Why it is not valid, in words, the earliest offence first. Empty unless it is invalid.
    #[serde(skip)]
    pub violations: Vec<Finding>,
    /// All that was found in one line, where there may be too much to tell.
    #[serde(skip)]
    pub summary: Option<String>,
    /// What could not be judged, and why, whatever the verdict.
    #[serde(skip)]
    pub unjudged: Vec<Finding>,
    /// What is suspicious but not Maelstrom's business. Changes the verdict only through [`Checked::hold_strictly`].
    #[serde(skip)]
    pub warnings: Vec<Finding>,
}

/// Results by the names of their checks.
#[derive(Serialize)]
struct Results<'a> {
    #[serde(flatten)]
    results: &'a BTreeMap<&'a str, &'a RawValue>,
    #[serde(rename = "valid?")]
    valid: Valid,
}

/// The verdict, followed by each finding with its details.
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

    /// The result when there was nothing to look at.
    pub fn unknown() -> Checked {
        let valid = Valid::Unknown;
        let result = to_raw_value(&serde_json::json!({ "valid?": valid })).expect("it can be written");
        let (violations, unjudged, warnings) = (Vec::new(), Vec::new(), Vec::new());
        Checked { valid, result, violations, summary: None, unjudged, warnings }
    }

    /// What this checker found.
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

    /// The result of who only finds things.
    pub fn found(violations: Vec<Finding>) -> Checked {
        let valid = Valid::from(violations.is_empty());
        let result = to_raw_value(&serde_json::json!({ "valid?": valid, "findings": violations }));
        let result = result.expect("it can be written");
        Checked { valid, result, violations, ..Checked::unknown() }
    }

    /// The result when the workload itself has failed, for this reason and in these functions.
    pub fn failed(reason: String, frames: Vec<String>) -> Checked {
        let text = format!("the workload failed: {reason}");
        let finding = Finding { details: frames, ..Finding::overall(Anomaly::WorkloadFailed, text) };
        Checked { unjudged: vec![finding], ..Checked::unknown() }
    }

    /// The results of several checks as one. That of a single one stays as it is.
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
            // Evidence is now one level deeper.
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

    /// Takes back what was built on something that the history does not say.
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

    /// Takes violations back that may be none, for this reason.
    fn leave_open(&mut self, is_doubtful: fn(Anomaly) -> bool, why: &str) {
        self.withdraw(|finding| is_doubtful(finding.kind).then(|| why.to_owned()));
    }

    /// Turns each violation for which `doubt` gives a reason into an open question. If none is left, the verdict is
    /// unknown. A warning for which it gives a reason no longer counts under `--strict`.
    pub fn withdraw(&mut self, doubt: impl Fn(&Finding) -> Option<String>) {
        for warning in &mut self.warnings {
            warning.is_strict = warning.is_strict && doubt(warning).is_none();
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

    /// Whether the requested consistency models have a check that counts only in a strict verdict.
    #[doc(hidden)]
    pub fn has_strict_only_check(&self) -> bool {
        self.warnings.iter().any(|warning| warning.which.as_deref() == Some(NEEDS_STRICT))
    }

    /// What `--strict` asks for: warnings of what the system should never have shown become violations, and a history
    /// with any is invalid. The result map stays what Maelstrom says.
    pub fn hold_strictly(&mut self) {
        self.warnings.retain(|warning| warning.which.as_deref() != Some(NEEDS_STRICT));
        let is_partial = |warning: &Finding| warning.which.as_deref() == Some(PARTIAL_CHECK);
        self.violations
            .extend(self.warnings.extract_if(.., |warning| warning.is_strict && !is_partial(warning)));
        // A strict verdict claims the whole property, so a partial check leaves it unproven.
        for warning in &mut self.warnings {
            warning.is_strict |= is_partial(warning);
        }
        if !self.violations.is_empty() {
            self.valid = Valid::False;
        }
    }
}

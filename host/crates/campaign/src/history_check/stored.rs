//! Preserves the verdict of a stored run when its history is checked again. The history alone could give a
//! different verdict, because it lacks the run's messages, its liveness check and the effects of its faults.

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_simulator::results::StoredVerdict;
use serde_json::Value;

/// The parts of `results.json` that make up the verdict.
pub(super) struct StoredResults {
    pub verdict: StoredVerdict,
    pub valid: Valid,
    violations: Vec<Finding>,
    unjudged: Vec<Finding>,
}

impl StoredResults {
    /// Reads the stored results. `text` is the content of `results.json`, and `results` is the same content
    /// parsed as JSON.
    pub fn of(text: &str, results: &Value) -> Option<StoredResults> {
        let findings =
            |key: &str| results[key].as_array().into_iter().flatten().filter_map(finding).collect();
        Some(StoredResults {
            verdict: StoredVerdict::parse(text)?,
            valid: results["valid?"].as_bool().map_or(Valid::Unknown, Valid::from),
            violations: findings("violations"),
            unjudged: findings("unjudged"),
        })
    }

    /// Corrects `checked`, which is based on the history alone, with what the run knew. A wrong result is never
    /// excused, even if an older release stored the run as valid.
    pub fn apply(&self, checked: &mut Checked) {
        let was_left_open = |finding: &Finding| {
            finding.kind == Anomaly::NothingJudged
                || self.unjudged.iter().any(|open| open.kind == finding.kind)
        };
        let mut findings = checked.violations.iter().chain(&checked.unjudged);
        match self.valid {
            // A shell's run may have few successes.
            Valid::True
                if self.verdict.doubt.is_some() && findings.all(|it| it.kind.is_mere_unavailability()) =>
            {
                (checked.violations, checked.unjudged) = Default::default();
            }
            Valid::False if checked.valid != Valid::False => checked.violations.clone_from(&self.violations),
            Valid::Unknown if !self.unjudged.is_empty() && checked.violations.iter().all(was_left_open) => {
                (checked.violations, checked.summary) = Default::default();
                checked.unjudged.clone_from(&self.unjudged);
            }
            _ => return,
        }
        checked.valid = self.valid;
    }
}

/// Rebuilds a finding from its JSON in `results.json`. Only the kind, the text and the details are restored.
pub(super) fn finding(stored: &Value) -> Option<Finding> {
    let kind = Anomaly::ALL.iter().copied().find(|kind| stored["kind"] == kind.name())?;
    let details = stored["details"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let text = stored["text"].as_str().unwrap_or_default().to_owned();
    Some(Finding { details: details.map(str::to_owned).collect(), ..Finding::overall(kind, text) })
}

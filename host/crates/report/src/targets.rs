//! The performance targets of a run, such as a limit on messages per operation, as `results.json` stores
//! them. A missed target does not change that file's `valid?` field.

use glomers_simulator::results::{Results, Verdict};
use serde::Serialize;

/// A performance target (an upper limit on a metric), and the value that a run measured for the metric.
#[derive(Clone, Debug, Serialize)]
pub struct Measurement {
    /// The metric, such as `msgs-per-op`.
    pub name: String,
    /// The measured value, or `None` if the run did not measure the metric.
    pub value: Option<f64>,
    /// The exclusive upper limit for the metric.
    pub below: f64,
    /// Whether the measured value is below the limit.
    #[serde(rename = "met?")]
    pub is_met: bool,
}

impl Measurement {
    /// Creates a measurement. The target is met if `value` is strictly less than `below`, and is not met if
    /// `value` is `None`.
    pub fn new(name: String, value: Option<f64>, below: f64) -> Measurement {
        Measurement { name, value, below, is_met: value.is_some_and(|value| value < below) }
    }
}

/// Serializes `results.json`. The key `targets` is omitted if the run has no targets.
pub fn results_json(
    results: &Results,
    verdict: Verdict,
    targets: &[Measurement],
) -> serde_json::Result<String> {
    #[derive(Serialize)]
    struct WithTargets<'a> {
        #[serde(flatten)]
        results: &'a Results,
        verdict: Verdict,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        targets: &'a [Measurement],
    }
    serde_json::to_string_pretty(&WithTargets { results, verdict, targets })
}

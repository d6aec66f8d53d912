//! Performance targets, which are upper limits on the metrics of a run, and explanations for missed targets.

mod evidence;
mod figure;
mod remedy;

use std::fmt;
use std::str::FromStr;

use anyhow::{Result, anyhow, ensure};
use glomers_report::targets::Measurement;
use glomers_simulator::Test;
use glomers_simulator::results::Results;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::trial::Outcome;

pub use self::figure::Figure;
pub use self::remedy::help;

/// A limit on a metric, written `msgs-per-op=20`.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The metric.
    pub figure: Figure,
    /// The metric must be less than this.
    pub below: f64,
}

impl Target {
    /// Whether a run misses this target, because the metric is at or above the limit or was not measured.
    pub fn is_missed(&self, results: &Results) -> bool {
        !self.measure(results).is_met
    }

    fn measure(&self, results: &Results) -> Measurement {
        let value = Some(self.figure.of(results)).filter(|value| value.is_finite());
        Measurement::new(self.figure.name(), value, self.below)
    }

    /// Fails if the test's workload does not have the metric.
    pub(crate) fn check(&self, test: &Test) -> Result<()> {
        let name = test.workload.name();
        match self.figure {
            // Accept any workload component, because only a run can show whether it reports stable latencies.
            Figure::StableMedianMs | Figure::StableMaxMs => ensure!(
                test.workload.descriptor().is_none_or(|it| it.spread_request.is_some()),
                "--target {self}: the {name} workload has no stable latencies; only broadcast and g-set do"
            ),
            Figure::LatencyMaxMs(f) => {
                let workload = test.workload.begin(&test.options).map_err(|error| anyhow!(error))?;
                let operations =
                    workload.operations().iter().filter(|operation| operation.argument.is_some());
                let operations: Vec<_> = operations.map(|operation| &*operation.name).collect();
                ensure!(
                    operations.contains(&f),
                    "--target {self}: the {name} workload has no operation `{f}`; it has {}",
                    operations.join(", ")
                );
            }
            Figure::MsgsPerOp | Figure::SlowestMs => {}
        }
        Ok(())
    }
}

/// Returns the last target for each metric. A later target replaces an earlier one, so that a command-line
/// flag overrides a schedule's target.
pub fn in_force(targets: &[Target]) -> impl Iterator<Item = &Target> {
    let is_last = |at: usize| targets[at + 1..].iter().all(|later| later.figure != targets[at].figure);
    (0..targets.len()).filter(move |at| is_last(*at)).map(|at| &targets[at])
}

/// Measures a run against each target in force. `results.json` stores these measurements.
pub fn measure(targets: &[Target], results: &Results) -> Vec<Measurement> {
    in_force(targets).map(|target| target.measure(results)).collect()
}

/// Why a run missed its targets, as unindented lines for a terminal. Empty if it met them all.
///
/// The first line names each missed target with the measured value. The other lines are the evidence.
pub fn explain(targets: &[Target], test: &Test, outcome: &Outcome) -> Vec<String> {
    let results = &outcome.results;
    let missed: Vec<_> = in_force(targets).filter(|target| target.is_missed(results)).copied().collect();
    if missed.is_empty() {
        return Vec::new();
    }
    let describe = |Target { figure, below }: &Target| {
        let value = figure.of(results);
        let value = match figure.number(value) {
            _ if value.is_infinite() => "was not measured".to_owned(),
            // Print the exact value if the rounded value would appear to meet the target.
            number if number.parse().is_ok_and(|rounded: f64| rounded < *below) => format!("is {value}"),
            number => format!("is {number}"),
        };
        format!("{} {value} (must be below {below})", figure.name())
    };
    let described: Vec<_> = missed.iter().map(describe).collect();
    let headline = format!("missed {}: {}", noun(&missed), described.join(", "));
    [vec![headline], evidence::lines(&missed, test, outcome)].concat()
}

/// Formats the names of the missed targets, such as `target msgs-per-op`.
pub fn named(missed: &[Target]) -> String {
    let names: Vec<_> = missed.iter().map(|target| target.figure.name()).collect();
    format!("{} {}", noun(missed), names.join(", "))
}

fn noun(targets: &[Target]) -> &'static str {
    if targets.len() == 1 { "target" } else { "targets" }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.figure.name(), self.below)
    }
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Target, String> {
        let (name, limit) = text.split_once('=').ok_or("expected METRIC=LIMIT, such as msgs-per-op=20")?;
        let figure = name.parse()?;
        let below = limit.parse().ok().filter(|below: &f64| below.is_finite() && *below > 0.0);
        let below =
            below.ok_or_else(|| format!("the limit of {name} must be a positive number, without a unit"))?;
        Ok(Target { figure, below })
    }
}

impl Serialize for Target {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Target, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

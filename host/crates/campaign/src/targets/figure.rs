//! The performance metrics by which plugins are compared. For every metric, lower is better.

use std::str::FromStr;

use glomers_simulator::results::Results;

/// A performance metric of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Figure {
    /// The number of messages between servers per operation. It is scaled up if operations fail, so that a
    /// node cannot improve the metric by rejecting requests.
    MsgsPerOp,
    /// The median time until a value is permanently visible on all nodes.
    StableMedianMs,
    /// The longest time until a value is permanently visible on all nodes.
    StableMaxMs,
    /// The maximum latency of the operations with this name. A limit on it stops a node from improving other
    /// metrics by delaying its replies.
    LatencyMaxMs(&'static str),
    /// The maximum latency over all kinds of operations.
    SlowestMs,
}

impl Figure {
    /// Returns the value of this metric in a run. Returns infinity if the run did not measure it, so that an
    /// unmeasured metric misses every target.
    pub fn of(self, results: &Results) -> f64 {
        let latencies = &results.perf.latencies;
        let figure = match self {
            Figure::MsgsPerOp => {
                let shares = results.stats.by_f.iter().map(|(f, counts)| {
                    1.0 - results.errors.unexpected(f, counts) as f64 / counts.count as f64
                });
                let least = shares.filter(|share| *share > 0.0).fold(1.0, f64::min);
                results.net.servers.msgs_per_op.map(|per_op| per_op / least)
            }
            Figure::StableMedianMs => results.figure(&["stable-latencies", "0.5"]),
            Figure::StableMaxMs => results.figure(&["stable-latencies", "1"]),
            Figure::LatencyMaxMs(f) => latencies.get(f).map(|quantiles| quantiles["1"]),
            Figure::SlowestMs => latencies.values().map(|quantiles| quantiles["1"]).reduce(f64::max),
        };
        figure.unwrap_or(f64::INFINITY)
    }

    /// Whether the metric is a time, which is measured in milliseconds.
    pub fn is_time(self) -> bool {
        !matches!(self, Figure::MsgsPerOp)
    }

    /// The metric's name in flags and JSON, such as `msgs-per-op`.
    pub fn name(self) -> String {
        match self {
            Figure::MsgsPerOp => "msgs-per-op".to_owned(),
            Figure::StableMedianMs => "stable-median-ms".to_owned(),
            Figure::StableMaxMs => "stable-max-ms".to_owned(),
            Figure::LatencyMaxMs(f) => format!("{f}-max-ms"),
            Figure::SlowestMs => "slowest-ms".to_owned(),
        }
    }

    /// Formats a value of this metric: two decimals for messages per operation, and none for times.
    pub fn number(self, figure: f64) -> String {
        match self {
            Figure::MsgsPerOp => format!("{figure:.2}"),
            _ => format!("{figure:.0}"),
        }
    }

    /// Formats a value of this metric with its label and unit, such as `stable median 120 ms`.
    pub fn tell(self, figure: f64) -> String {
        if figure.is_infinite() {
            return "not measured".to_owned();
        }
        let number = self.number(figure);
        match self {
            Figure::MsgsPerOp => format!("{number} msgs/op"),
            Figure::StableMedianMs => format!("stable median {number} ms"),
            Figure::StableMaxMs => format!("max {number} ms"),
            Figure::LatencyMaxMs(f) => format!("{f} within {number} ms"),
            Figure::SlowestMs => format!("replies within {number} ms"),
        }
    }
}

/// Parses a metric name in the form that [`Figure::name`] returns.
impl FromStr for Figure {
    type Err = String;

    fn from_str(name: &str) -> Result<Figure, String> {
        let fixed = [Figure::MsgsPerOp, Figure::StableMedianMs, Figure::StableMaxMs, Figure::SlowestMs];
        if let Some(figure) = fixed.into_iter().find(|figure| figure.name() == name) {
            return Ok(figure);
        }
        match name.strip_suffix("-max-ms").filter(|operation| !operation.is_empty()) {
            // Leak the string so that `Figure` can be `Copy`. Names come only from flags, so each command
            // leaks only a few bytes.
            Some(operation) => Ok(Figure::LatencyMaxMs(operation.to_owned().leak())),
            None => Err(format!(
                "unknown metric `{name}`; use {} or OPERATION-max-ms, such as read-max-ms",
                fixed.map(Figure::name).join(", ")
            )),
        }
    }
}

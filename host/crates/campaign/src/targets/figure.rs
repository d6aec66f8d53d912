//! Figures by which people compare plugins: the smaller, the better.

use std::str::FromStr;

use glomers_simulator::results::Results;

/// A figure of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Figure {
    /// Messages between servers for each operation, as if all had succeeded: who refuses operations is no cheaper for it.
    MsgsPerOp,
    /// How long a value takes to be everywhere for good.
    StableMedianMs,
    /// The same for the slowest value.
    StableMaxMs,
    /// How long operations of this name take: what is gained elsewhere must not be taken from here.
    LatencyMaxMs(&'static str),
    /// How long the slowest operation takes, whatever it is.
    SlowestMs,
}

impl Figure {
    /// Infinite when a run has no such figure: a target cannot be met by not being measured.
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

    /// Whether it is a time, in milliseconds.
    pub fn is_time(self) -> bool {
        !matches!(self, Figure::MsgsPerOp)
    }

    /// Its name for programs.
    pub fn name(self) -> String {
        match self {
            Figure::MsgsPerOp => "msgs-per-op".to_owned(),
            Figure::StableMedianMs => "stable-median-ms".to_owned(),
            Figure::StableMaxMs => "stable-max-ms".to_owned(),
            Figure::LatencyMaxMs(f) => format!("{f}-max-ms"),
            Figure::SlowestMs => "slowest-ms".to_owned(),
        }
    }

    /// The figure, as precisely as it matters.
    pub fn number(self, figure: f64) -> String {
        match self {
            Figure::MsgsPerOp => format!("{figure:.2}"),
            _ => format!("{figure:.0}"),
        }
    }

    /// The figure with what it is.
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

/// Parses what [`Figure::name`] returns.
impl FromStr for Figure {
    type Err = String;

    fn from_str(name: &str) -> Result<Figure, String> {
        let fixed = [Figure::MsgsPerOp, Figure::StableMedianMs, Figure::StableMaxMs, Figure::SlowestMs];
        if let Some(figure) = fixed.into_iter().find(|figure| figure.name() == name) {
            return Ok(figure);
        }
        match name.strip_suffix("-max-ms").filter(|operation| !operation.is_empty()) {
            // Only flags are parsed, so this leaks a few bytes per command and keeps the type `Copy`.
            Some(operation) => Ok(Figure::LatencyMaxMs(operation.to_owned().leak())),
            None => Err(format!(
                "unknown metric `{name}`; use {} or OPERATION-max-ms, such as read-max-ms",
                fixed.map(Figure::name).join(", ")
            )),
        }
    }
}

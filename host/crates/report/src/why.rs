//! Defines `why.json`, which records what a failure needs, and how its probability changed during the run.
//! `host why` measures both, and the HTML report plots the probability.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

/// The name of the file, in a run's directory, that stores the results of the `host why` command.
pub const NAME: &str = "why.json";

/// The probability of a run's failure over time. It is estimated from continuations, which replay the run up
/// to some time and then make new random choices. Times are in nanoseconds since the load began.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Why {
    /// The failure that was analysed. It has the same format as the `expect` field, which names the expected
    /// failure in a saved test schedule.
    pub problem: String,
    /// The time at which the failure appears in the original run.
    pub shown_ns: u64,
    /// The time at which clients stop sending requests in each continuation (a replay of the run that
    /// branches off with new random choices).
    pub until_ns: u64,
    /// The total number of continuations (replays that branch off with new random choices) that were run.
    pub futures: usize,
    /// Whether the analysis finished rather than being stopped early.
    pub complete: bool,
    /// The times at which the failure probability was measured, in chronological order. The first is the
    /// start of the client load.
    pub points: Vec<Point>,
    /// The abrupt changes in the failure probability, in chronological order.
    pub jumps: Vec<Jump>,
}

/// The failure probability at one time of a run. It is measured with continuations, which replay the run up
/// to that time and then make new random choices.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Point {
    /// The time up to which each continuation (a replay with new random choices) matches the original run.
    pub time_ns: u64,
    /// The number of replays that branch off from the original run at `time_ns`.
    pub futures: usize,
    /// The number of replays that branched off at `time_ns` and reproduced the failure.
    pub wrong: usize,
    /// The estimated failure probability at `time_ns`. To reduce noise, the estimate includes the replays
    /// from adjacent measurement times, unless the probability was found to change between those times.
    pub share: f64,
    /// The 95% confidence interval of the failure probability.
    pub between: [f64; 2],
}

/// An abrupt change in the probability that a run fails, and the simulation events during which the change
/// occurs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Jump {
    /// The time at which the failure probability changes.
    pub time_ns: u64,
    /// The last time at which the failure probability was measured before it changed. If the analysis stopped
    /// early, several events may lie between this time and `time_ns`.
    pub after_ns: u64,
    /// The failure probability before and after the change.
    pub shares: [f64; 2],
    /// The node events at which the failure probability changes, as a half-open range of indices into the
    /// run's event log, `turns.jsonl`.
    pub turns: [usize; 2],
}

/// What replays of a run have shown about the cause of its failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Causes {
    /// The number of faults in the run, including message faults.
    pub faults: usize,
    /// Whether the failure needs a fault. `None` if no replay has decided that.
    pub needs_fault: Option<bool>,
    /// The faults that the failure needs, in chronological order.
    pub necessary_faults: Vec<Step>,
    /// The number of other faults that the search has neither removed nor found necessary.
    pub undecided_faults: usize,
    /// The lines that compare the runs with and without the last necessary fault.
    pub last_fault_changed: Vec<String>,
    /// If the failure needs no fault, the two events whose order matters, in the order that fails.
    pub order: Option<[Step; 2]>,
    /// The number of replays that the search took.
    pub replays: usize,
}

/// A fault, or an event of a node or a service.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Step {
    /// The time in nanoseconds since the load began.
    pub time_ns: u64,
    /// A description that includes the time. It may have several lines.
    pub text: String,
}

impl Causes {
    /// Writes `why.json` into a run's directory, with the keys of `why` and of these causes.
    pub fn write_with(&self, why: &Why, folder: &Path) -> Result<()> {
        #[derive(Serialize)]
        struct File<'a> {
            #[serde(flatten)]
            why: &'a Why,
            #[serde(flatten)]
            causes: &'a Causes,
        }
        write(&File { why, causes: self }, folder)
    }
}

fn write(content: &impl Serialize, folder: &Path) -> Result<()> {
    let path = folder.join(NAME);
    let text = serde_json::to_string_pretty(content)? + "\n";
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

impl Why {
    /// Reads `why.json` from a run's directory. Returns `None` if the file does not exist.
    pub fn read(folder: &Path) -> Result<Option<Why>> {
        let path = folder.join(NAME);
        if !path.exists() {
            return Ok(None);
        }
        let read = || Ok::<Why, anyhow::Error>(serde_json::from_str(&super::store::file::read_json(&path)?)?);
        read().map(Some).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Writes `why.json` into a run's directory.
    pub fn write(&self, folder: &Path) -> Result<()> {
        write(self, folder)
    }
}

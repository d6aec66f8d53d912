//! Defines `why.json`, in which `host why` records what a failure needs.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::Serialize;

/// The name of the file, in a run's directory, that stores the results of the `host why` command.
pub const NAME: &str = "why.json";

/// What replays of a run have shown about the cause of its failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Causes {
    /// The failure, in the format of a schedule's `expect`.
    pub problem: String,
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
    /// The number of replays that the search took.
    pub replays: usize,
}

/// A fault of the run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Step {
    /// The time in nanoseconds since the load began.
    pub time_ns: u64,
    /// A description that includes the time. It may have several lines.
    pub text: String,
}

impl Causes {
    /// Writes `why.json` into a run's directory.
    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(NAME);
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }
}

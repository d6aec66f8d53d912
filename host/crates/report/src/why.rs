//! `why.json`: how likely a run was to go wrong, moment by moment. `host why` measures it; the report draws it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

/// The file in the folder of a run.
pub const NAME: &str = "why.json";

/// How often a run goes wrong in the same way if it is the same up to a moment and drawn anew from there on. Times are in
/// nanoseconds since the load began.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Why {
    /// What went wrong, as in `expect` of a schedule.
    pub problem: String,
    /// When that shows in the run.
    pub shown_ns: u64,
    /// How long the load of the futures lasted.
    pub until_ns: u64,
    /// How many futures there were.
    pub futures: usize,
    /// Whether nothing was left to be found out when the search ended.
    pub complete: bool,
    /// The moments from which futures began, in order of time. The first is the beginning of the load.
    pub points: Vec<Point>,
    /// Where the probability changes at once, in order of time.
    pub jumps: Vec<Jump>,
}

/// The futures of one moment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Point {
    /// The moment: everything that happened until then is the same.
    pub time_ns: u64,
    /// How many there were.
    pub futures: usize,
    /// How many went wrong.
    pub wrong: usize,
    /// The probability, from all futures of the stretch around the moment in which it does not change as far as is known.
    pub share: f64,
    /// Between these it lies, with a confidence of 95 %.
    pub between: [f64; 2],
}

/// What happened at one moment and changed the probability at once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Jump {
    /// The moment.
    pub time_ns: u64,
    /// The last moment before it from which futures began. More than one event may lie between if the search was ended
    /// early.
    pub after_ns: u64,
    /// The probability before and after.
    pub shares: [f64; 2],
    /// The events of nodes that lie there, by their places in `turns.jsonl`: from the first up to the second, without that.
    pub turns: [usize; 2],
}

impl Why {
    /// Reads the file in the folder of a run, if there is one.
    pub fn read(folder: &Path) -> Result<Option<Why>> {
        let path = folder.join(NAME);
        if !path.exists() {
            return Ok(None);
        }
        let read = || Ok::<Why, anyhow::Error>(serde_json::from_str(&super::store::file::read_json(&path)?)?);
        read().map(Some).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Writes the file into the folder of a run.
    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(NAME);
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }
}

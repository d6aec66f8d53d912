//! Validates the fields of `results.json` that the HTML report needs. Other fields are ignored.

use std::collections::BTreeMap;

use anyhow::ensure;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::store;

/// The verdicts and statistics that the HTML report shows for every run.
#[derive(Deserialize)]
#[allow(dead_code, reason = "the page reads most of this, from the text")]
pub(super) struct Counted {
    #[serde(rename = "valid?")]
    valid: Verdict,
    stats: Stats,
    availability: Availability,
    net: Net,
    perf: Perf,
    nodes: CheckResult,
    workload: CheckResult,
    #[serde(default)]
    violations: Vec<Finding>,
    #[serde(default)]
    unjudged: Vec<Finding>,
    #[serde(default)]
    warnings: Vec<Finding>,
}

/// A `valid?` field of `results.json`, which must be `true`, `false` or `"unknown"`.
struct Verdict;

impl<'de> Deserialize<'de> for Verdict {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Verdict, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::Bool(_) => Ok(Verdict),
            Value::String(text) if text == "unknown" => Ok(Verdict),
            _ => Err(D::Error::custom("`valid?` must be true, false or \"unknown\"")),
        }
    }
}

#[derive(Deserialize)]
#[allow(dead_code)]
struct CheckResult {
    #[serde(rename = "valid?")]
    valid: Verdict,
}

#[derive(Deserialize)]
#[allow(dead_code)]
struct Finding {
    text: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(dead_code)]
struct Stats {
    count: usize,
    fail_count: usize,
    info_count: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(dead_code)]
struct Availability {
    ok_fraction: f64,
}

#[derive(Deserialize)]
#[allow(dead_code)]
struct Net {
    all: Messages,
    servers: Messages,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(dead_code)]
struct Messages {
    send_count: usize,
    msg_count: usize,
}

#[derive(Deserialize)]
#[allow(dead_code)]
struct Perf {
    latencies: BTreeMap<String, BTreeMap<String, f64>>,
}

impl Counted {
    /// Parses the text of `results.json`. If a field is missing or has the wrong type, the error message says
    /// so.
    pub fn of(results: &str) -> anyhow::Result<Counted> {
        ensure!(!results.trim().is_empty(), "it is empty");
        // Reject JSON arrays explicitly, because Serde can deserialize a struct from an array too.
        ensure!(results.trim_start().starts_with('{'), "it is not a JSON object");
        Ok(serde_json::from_str(results)?)
    }

    /// Fails if `completions` (the completed operations in the history file) or `messages` (the messages in
    /// the journal file) differs from the count in `results.json`.
    pub fn compare(&self, completions: usize, messages: usize) -> anyhow::Result<()> {
        let files = [
            (store::HISTORY, "completed operations", self.stats.count, completions),
            (store::JOURNAL, "messages", self.net.all.send_count, messages),
        ];
        files
            .into_iter()
            .try_for_each(|(name, noun, counted, found)| store::check_whole(name, noun, counted, found))
    }
}

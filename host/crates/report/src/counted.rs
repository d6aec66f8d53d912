//! The counts in `results.json`, which show whether a run's other files are whole.

use anyhow::ensure;
use serde::Deserialize;

use super::store;

#[derive(Deserialize)]
pub(super) struct Counted {
    stats: Stats,
    net: Net,
}

#[derive(Deserialize)]
struct Stats {
    count: usize,
}

#[derive(Deserialize)]
struct Net {
    all: Messages,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Messages {
    send_count: usize,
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

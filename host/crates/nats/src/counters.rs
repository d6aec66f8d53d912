//! What a node reports about one type of client request. `request_types` counts, and `regressions` and
//! `rises` decide.

use std::collections::BTreeMap;

use glomers_protocol::ErrorCode;
use serde::{Deserialize, Serialize};

use super::lateness::Waits;
use super::outcomes::ErrorReply;
use super::shares::Tally;

/// How many error codes have a counter of their own.
const MAX_CODES: usize = 32;

/// The least duration in milliseconds, and the least number of requests, of each baseline. The long one is
/// more exact, and the short one follows a recent change of the load.
const BASELINES: [(u64, u64); 2] = [(10_000, 100), (1000, 20)];

/// The outcomes of one type of request since its first success.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Counters {
    pub ok: u64,
    /// The errors that describe the data, by code. They are a part of `ok`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub data_errors: BTreeMap<u32, u64>,
    pub failed: u64,
    /// The failures by error code.
    pub errors: BTreeMap<u32, u64>,
    /// The failures since the last success.
    pub failed_in_a_row: u64,
    /// The time since the first of those.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_for_ms: Option<u64>,
    /// The code and the text of the last of those.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_error: Option<(u32, String)>,
    /// The requests without an outcome yet.
    pub open: u64,
    #[serde(skip_serializing_if = "Waits::is_empty")]
    pub waits: Waits,
    /// Earlier tallies with their ages in milliseconds, oldest first. Only an upgrade asks for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<(u64, Tally)>,
}

impl Counters {
    pub fn tally(&self) -> Tally {
        let errors = self.errors.iter().chain(&self.data_errors).map(|(code, count)| (*code, *count));
        Tally { requests: self.ok + self.failed, errors: errors.collect(), waits: self.waits.clone() }
    }

    /// The outcomes of the times that end now, or before an earlier run of the upgrade that has this age.
    pub fn baselines(&self, age_ms: Option<u64>) -> [Tally; 2] {
        let first_later = age_ms.and_then(|age_ms| self.history.iter().position(|(age, _)| *age < age_ms));
        let end = first_later.map(|index| self.history[index.saturating_sub(1)].clone());
        let (end_ms, end) = end.unwrap_or_else(|| (0, self.tally()));
        BASELINES.map(|(length_ms, requests)| {
            let starts = self.history.iter().filter(|(age, _)| *age >= end_ms + length_ms);
            starts
                .map(|(_, start)| end.since(start))
                .rfind(|it| it.requests >= requests)
                .unwrap_or(end.clone())
        })
    }

    pub fn add_success(&mut self) {
        (self.ok, self.failed_in_a_row, self.last_error) = (self.ok + 1, 0, None);
    }

    pub fn add_failure(&mut self, ErrorReply { code, text }: &ErrorReply) {
        (self.failed, self.failed_in_a_row) = (self.failed + 1, self.failed_in_a_row + 1);
        self.last_error = Some((code.0, text.clone()));
        if self.errors.len() < MAX_CODES || self.errors.contains_key(&code.0) {
            *self.errors.entry(code.0).or_default() += 1;
        }
    }

    /// The outcome of the last request, if it failed.
    pub fn last_error(&self) -> Option<ErrorReply> {
        self.last_error.clone().map(|(code, text)| ErrorReply { code: ErrorCode(code), text })
    }

    /// Whether the plugin has declined requests with this error before.
    pub fn is_usual(&self, error: &ErrorReply) -> bool {
        !error.is_failure() && self.errors.contains_key(&error.code.0)
    }
}

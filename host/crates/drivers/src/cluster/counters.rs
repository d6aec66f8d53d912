//! What a node reports about one type of client request. `request_types` counts, and `regressions` decides.

use std::collections::BTreeMap;

use glomers_protocol::ErrorCode;
use serde::{Deserialize, Serialize};

use super::outcomes::ErrorReply;

/// How many error codes have a counter of their own.
const MAX_CODES: usize = 32;

/// The outcomes of one type of request since its first success.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Counters {
    pub ok: u64,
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
}

impl Counters {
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

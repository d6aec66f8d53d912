//! Logs one-way messages that have no handler. To limit the rate, it logs the first of each type, and every
//! thousandth message overall.

use crate::error::Error;
use crate::host::{Host, Incoming, Level};
use crate::message::message_type;

const MAX_TYPES: usize = 32;
const MAX_TYPE_LENGTH: usize = 100;
const INTERVAL: u64 = 1000;

#[derive(Default)]
pub(crate) struct Dropped {
    types: Vec<String>,
    count: u64,
}

impl Dropped {
    /// Counts an unhandled message, and logs it if the rate limit allows. `error` comes from serde, and lists
    /// the types that have handlers.
    #[cold]
    pub(crate) fn log_unhandled(&mut self, host: &dyn Host, message: &Incoming, error: &Error) {
        let Incoming { src, body, .. } = message;
        let kind: String = message_type(body).unwrap_or_default().chars().take(MAX_TYPE_LENGTH).collect();
        let is_new = self.types.len() < MAX_TYPES && !self.types.contains(&kind);
        self.count += 1;
        if is_new || self.count.is_multiple_of(INTERVAL) {
            let text = format!("message from {src} dropped: no handler for \"{kind}\": {}", error.text);
            host.log(Level::Warn, &text);
        }
        if is_new {
            self.types.push(kind);
        }
    }
}

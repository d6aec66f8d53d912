//! The thresholds of a hub and its leaves. Each is a setting, and `plugins/README.md` lists them.

use guest_sdk::size::MAX_BATCH_BYTES;

thresholds::define! {
    /// Times are milliseconds of the node's clock.
    pub(crate) struct Limits {
        /// The most bytes of parts in one batch.
        batch_bytes: "batch-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, 1];
        /// How old the oldest unacknowledged part may get while there are always newer ones to send.
        unconfirmed_ms: "unconfirmed-ms" = 4000, hunt [DEFAULT, DEFAULT, 300];
        /// A parent that has been silent for this long is asked whether it is still alive.
        keepalive_ms: "keepalive-ms" = 5000, hunt [DEFAULT, 1000];
        /// A peer that has not answered a question for this long, and for four round trips, is suspected to be dead or cut off.
        suspect_ms: "suspect-ms" = 4000, hunt [DEFAULT, 500];
        /// Longer keys are hashed on disk, because the search for an unreadable record takes a step for each byte of its key.
        key_bytes: "key-bytes" = 64, hunt [DEFAULT, DEFAULT, DEFAULT, 1];
    }
}

impl Limits {
    /// A child that has been silent for this long has missed two keepalives. It is forgotten until it calls again.
    pub fn lease_ms(&self) -> u64 {
        self.keepalive_ms as u64 * 12 / 5
    }
}

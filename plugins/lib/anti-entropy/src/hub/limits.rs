//! The thresholds of a hub and its leaves. Each is a setting, and `plugins/README.md` lists them.

use guest_sdk::size::MAX_BATCH_BYTES;

thresholds::define! {
    /// The limits of hub replication. Times are in milliseconds of the node's clock.
    pub(crate) struct Limits {
        /// The maximum total size of the parts in one batch, in bytes.
        batch_bytes: "batch-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, 1];
        /// How long a part may stay unacknowledged under continuous traffic before the sender probes the
        /// peer.
        unconfirmed_ms: "unconfirmed-ms" = 4000, hunt [DEFAULT, DEFAULT, 300];
        /// A parent that has been silent for this long is asked whether it is still alive.
        keepalive_ms: "keepalive-ms" = 5000, hunt [DEFAULT, 1000];
        /// A peer is suspected to be down or partitioned when a probe is unanswered for this long, and for at
        /// least four round trips.
        suspect_ms: "suspect-ms" = 4000, hunt [DEFAULT, 500];
        /// The maximum length of a disk key, in bytes. Longer keys are hashed, because recovery locates a
        /// corrupt record by scanning its key one byte at a time.
        key_bytes: "key-bytes" = 64, hunt [DEFAULT, DEFAULT, DEFAULT, 1];
    }
}

impl Limits {
    /// How long a child may be silent before its parent stops sending to it. This allows for two missed
    /// keepalives.
    pub fn lease_ms(&self) -> u64 {
        self.keepalive_ms as u64 * 12 / 5
    }
}

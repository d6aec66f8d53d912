//! The thresholds of a mesh. Each is a setting, and `plugins/README.md` lists them.

use guest_sdk::size::MAX_BATCH_BYTES;

thresholds::define! {
    /// The limits of mesh replication. Times are rounded up to whole intervals.
    pub(crate) struct Limits {
        /// The maximum total size of the items in one batch, in bytes.
        batch_bytes: "batch-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, 1];
        /// A peer that acknowledges nothing for this long is suspected to be unreachable.
        suspect_ms: "suspect-ms" = 2000, hunt [DEFAULT, DEFAULT, 500];
    }
}

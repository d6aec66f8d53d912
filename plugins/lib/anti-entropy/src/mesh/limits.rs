//! The thresholds of a mesh. Each is a setting, and `plugins/README.md` lists them.

use guest_sdk::size::MAX_BATCH_BYTES;

thresholds::define! {
    /// Times are rounded up to whole intervals.
    pub(crate) struct Limits {
        /// The most bytes of items in one batch.
        batch_bytes: "batch-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, 1];
        /// A peer that confirms nothing for this long is taken to be cut off.
        suspect_ms: "suspect-ms" = 2000, hunt [DEFAULT, DEFAULT, 500];
    }
}

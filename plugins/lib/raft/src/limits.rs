//! The thresholds of a server. Each is a setting, and `plugins/README.md` lists them.

use guest_sdk::size::MAX_BATCH_BYTES;

/// How many applied entries are kept by default for followers that lag. A follower that needs older entries
/// gets a snapshot.
pub const KEPT_ENTRIES: u64 = 256;

/// The largest chunk. It travels as a JSON string, and escaping can double its length.
pub(crate) const MAX_CHUNK_BYTES: usize = MAX_BATCH_BYTES / 2;

thresholds::define! {
    /// The limits of a Raft server. The small values for hunts assume entries of about 150 bytes, as in the
    /// bundled workloads.
    pub(crate) struct Limits {
        /// How many applied entries a compaction keeps. Compaction starts when the log has twice as many.
        kept_entries: "kept-entries" = KEPT_ENTRIES as usize, hunt [DEFAULT, DEFAULT, 1, 4, 4];
        /// The total size in bytes at which applied entries are compacted, even if there are few of them.
        log_bytes: "log-bytes" = 8 << 20, hunt [DEFAULT, DEFAULT, DEFAULT, 2048];
        /// How much further the log may grow while a follower catches up, so that it does not need another
        /// snapshot.
        catch_up_bytes: "catch-up-bytes" = 16 << 20, hunt [DEFAULT, 1];
        /// The maximum number of entries in one message.
        batch_entries: "batch-entries" = 1024, hunt [DEFAULT, 1, 4];
        /// The maximum size in bytes of entries or commands in one message. A larger state is sent in chunks.
        batch_bytes: "batch-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, DEFAULT, 32, 256];
        /// The maximum number of unacknowledged bytes per follower.
        window_bytes: "window-bytes" = 4 * MAX_BATCH_BYTES, hunt [DEFAULT, 512];
        /// If a follower has more unacknowledged bytes than this, the leader resends them only after a
        /// rejection, and not on a timeout.
        bulk_bytes: "bulk-bytes" = 96 << 10, hunt [DEFAULT, DEFAULT, 256];
        /// The size of a snapshot's chunks.
        chunk_bytes: "chunk-bytes" = MAX_CHUNK_BYTES, hunt [DEFAULT, 64, 64];
        /// The maximum number of unacknowledged snapshot chunks per follower.
        window_chunks: "window-chunks" = 8, hunt [DEFAULT, 2];
        /// After this much silence, the leader stops holding a snapshot or extra entries for a follower.
        absent_ms: "absent-ms" = 10_000, hunt [DEFAULT, 500];
        /// The maximum number of pending requests. Further ones are refused immediately.
        waiting_requests: "waiting-requests" = 4096, hunt [DEFAULT, DEFAULT, DEFAULT, DEFAULT, DEFAULT, 2];
        /// The maximum total size of waiting commands. A single command may exceed it.
        waiting_bytes: "waiting-bytes" = 56 << 20, hunt [DEFAULT, DEFAULT, DEFAULT, DEFAULT, DEFAULT, 64];
        /// With more waiting requests than this, a server skips no ticks. That is cheaper than finding their
        /// next deadline after each input.
        idle_requests: "idle-requests" = 16, hunt [DEFAULT, DEFAULT, DEFAULT, 1];
    }
}

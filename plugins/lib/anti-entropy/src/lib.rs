//! Anti-entropy replication: nodes exchange changes until they converge. There is no leader or consensus, so
//! a node can reply to its clients even during a partition.
//!
//! There are two topologies. With either, a plugin keeps the replication state inside its own state and
//! implements `Replicated` to expose it. It calls `start` at startup, and `receive` for each message of type
//! `batch`.
//!
//! | | [`hub`] | [`mesh`] |
//! |---|---|---|
//! | suits | commutative updates: sets, counters | ordered or single-peer updates: logs, transactions |
//! | route | through one relay node | directly between each pair of nodes |
//! | maximum messages per interval, for n nodes | 2(n − 1) | n(n − 1) |
//! | propagation time | one interval and two hops | one interval and one hop |
//! | owner of the data | this crate | the plugin |
//!
//! Both use delta-state replication (Almeida, Shoker, Baquero: "Delta state replicated data types", 2018),
//! implemented in `changes.rs` and `progress.rs`:
//!
//! * A node keeps a log of changed items, with the latest change last. A batch covers a range of that log,
//!   and carries the items' *current* values.
//! * Acknowledgements are piggybacked on batches. Each batch starts at the first unacknowledged change, so it
//!   also replaces any lost batch.
//! * A batch is bounded by bytes. A longer backlog is sent batch by batch, as the receiver acknowledges each.
//! * Each node has a random incarnation ID. A new ID means that the node may have lost data, so its peers
//!   resend their logs from the start.
//!
//! `storage.rs` persists the state. In [`hub`], a local write becomes visible once it is durable, and a
//! restart begins a new incarnation. In [`mesh`], a node syncs its changes before it sends any message that
//! depends on them. It keeps its incarnation across a restart, because its peers rely on the order of its
//! changes.

// `hub` and `mesh` must use the same assertion names. A plugin declares the assertions of both, so a name
// that only the unused module had would be reported as never reached.
mod changes;
pub mod hub;
pub mod mesh;
mod peers;
mod progress;
mod storage;

pub use changes::Unconfirmed;
pub use storage::Storage;
pub use thresholds::Capacity;

//! Anti-entropy: nodes tell each other what has changed until all of them know it. There is no leader and no agreement, so
//! a node can answer its clients at once, whatever the network does.
//!
//! There are two ways to go. Both ask the same of a plugin: it keeps its end of the exchange in its state, implements
//! `Replicated` to say where, calls `start` when its node starts, and `receive` for each message of the type `batch`.
//!
//! | | [`hub`] | [`mesh`] |
//! |---|---|---|
//! | for | parts that join in any order: sets, counters | ordered changes, or those for one peer: logs, transactions |
//! | way | through one node, which passes on what is new | straight from each node to each other one |
//! | messages, at most, for n nodes and an interval T | 2(n − 1) each T | n(n − 1) each T |
//! | a change is everywhere after | T and two latencies | T and one latency |
//! | the state is kept by | this crate | the plugin |
//!
//! What they have in common is delta-state replication (Almeida, Shoker, Baquero: "Delta state replicated data types",
//! 2018), in `changes.rs` and `progress.rs`:
//!
//! * A node keeps a list of what has changed, with the latest change at the end. A batch covers a part of that list, and
//!   says what is there *now*.
//! * There are hardly any messages that only acknowledge. A batch says how far its sender has the receiver's list, and
//!   covers everything that the receiver has not confirmed; so the next batch makes up for a lost one.
//! * A batch is bounded by bytes. A longer backlog is sent batch by batch, as the receiver confirms each.
//! * Each life of a node has a number. Whoever sees a new one knows that the peer may have lost its memory, and starts from the
//!   beginning.
//!
//! What has to outlast a crash goes to the node's disk, in `storage.rs`. In [`hub`] a part is joined when it lasts, and a node that
//! starts again begins a new life with all its parts. In [`mesh`] nothing leaves a node before what it rests on lasts, and a node
//! that starts again goes on in the same life, because its peers count on the order of its changes.

// A plugin declares the assertions of both `hub` and `mesh`, so each name that one of them uses must occur in the other.
mod changes;
pub mod hub;
pub mod mesh;
mod peers;
mod progress;
mod storage;

pub use changes::Unconfirmed;
pub use storage::Storage;
pub use thresholds::Capacity;

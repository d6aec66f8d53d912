//! Raft (Ongaro and Ousterhout, 2014; Ongaro's dissertation, 2014): a replicated state machine that stays
//! linearizable under network faults, clock faults and crashes. [`Raft`] is sans-I/O: it maps `(now, input)`
//! to outputs, and reports which state must be persisted. [`server`] connects it to an SDK node and its disk.
//!
//! **This library is internal to the bundled plugins.** Its API can change in any release, and other projects
//! should not depend on it.
//!
//! # Guarantees
//!
//! Commands take effect at most once and in a single order, and a read sees every command that was
//! acknowledged before it began. This holds under partitions (including one-way ones), loss, duplication,
//! reordering, pauses, wrong clocks, and crashes of any number of nodes. A command fails with
//! [`Refusal::Unavailable`] only if it was never forwarded, so it can never take effect.
//!
//! A node syncs its term, vote and entries before it sends a message that depends on them. Acknowledged
//! commands therefore survive a crash of all nodes, and service resumes once a majority has restarted and
//! elected a leader.
//!
//! # Restarts
//!
//! A node that restarts with its disk continues as the same server. A node with an empty disk has lost its
//! votes and its log, so it must count as a *different server*. Each server therefore has a random
//! [`Incarnation`], which its messages carry, and the log records which incarnations may vote ([`Members`]).
//! The leader replaces an old incarnation through membership changes (dissertation, chapter 4). To bootstrap
//! the cluster, the first leader appends an entry that lists the incarnations that elected it.
//!
//! * **An unreadable disk** also starts a new incarnation. This server knows that a cluster existed, so it
//!   waits for a leader and never bootstraps. Corruption thus cannot replace acknowledged data with an empty
//!   state. If it hits a majority at once, the cluster stops permanently.
//! * **An empty disk** looks like a first start. No acknowledged command is lost under two conditions. First,
//!   no disk is wiped before the bootstrap entry commits, a few round trips after startup. Second, a majority
//!   of nodes is never without state at the same time, counting those wiped and not yet readmitted and those
//!   never reached. This suffices because a server with an empty log needs the votes of a majority with empty
//!   logs, and the same incarnations must have granted its pre-vote. They were thus all empty between the two
//!   rounds, which the second condition excludes. Other elections count only members. If a majority is wiped
//!   at once, the cluster stops, because a server never bootstraps once a peer has shown it a log. It restarts
//!   empty only if the wiped servers elect a leader before they hear from an intact one.
//! * **An older copy of a disk** catches up from the leader, and its new requests are never mistaken for old
//!   ones. Until then the server votes with a log that lacks entries it acknowledged, so an election can lose
//!   them. A server that finds its history in conflict with the leader's keeps its data and refuses all
//!   requests.
//! * **[`Storage::Memory`]** (the setting `storage=memory`) writes nothing, so every restart has an empty
//!   disk. Such a server may bootstrap even if a peer has a log.
//! * **A full disk**, or one with foreign data, stops the node, because it must not vote or acknowledge
//!   entries without persisting them.
//!
//! Incarnations have one cost: a node counts towards a majority only after a leader has reached it.
//!
//! # Design
//!
//! * Pre-vote keeps a rejoining server from disrupting the leader. A leader that cannot reach a majority
//!   steps down (check quorum).
//! * A follower forwards commands and reads to the leader. The leader returns only the commit index, and the
//!   follower computes the result on its own state machine. Sequence numbers make retries idempotent.
//! * Reads do not enter the log. The leader confirms its leadership with one round of messages for all
//!   pending reads (read index, dissertation §6.4), and the follower replies from its own state.
//! * The leader sends entries to the nearest bare majority first. The others get them with the next
//!   heartbeat, or immediately when a reply is overdue. Batches are pipelined, a quarter of a round trip
//!   apart.
//! * Compaction keeps the last [`KEPT_ENTRIES`] applied entries, and a follower that needs older ones gets a
//!   snapshot. A large state keeps a longer log, and is sent and stored in chunks.
//! * Appends and forwarded commands are bounded by bytes, as is the unacknowledged data per follower.
//! * Each client gets a reply by a deadline on the node's clock, even while the disk is stalled. Election
//!   timeouts count ticks instead, so a node that was not scheduled does not suspect its leader. A server
//!   sleeps until the next tick that has work to do.
//! * Changes to the term, vote, entries and snapshot are written as one atomic batch. Changes and outputs
//!   that arise during a sync wait for the next one (group commit).
//!
//! # Costs
//!
//! With n nodes and no other load, a command or read takes 2⌊n/2⌋ messages at the leader, and two more at a
//! follower. Under load, requests share messages. An idle cluster sends 2(n − 1) messages per heartbeat. A
//! command waits for two consecutive syncs, the leader's and a follower's, and for one more if a sync is
//! already in flight. A snapshot is written about every [`KEPT_ENTRIES`] commands, or when the log has grown
//! by a quarter of the state, whichever is later.

#![deny(missing_docs)]

// The modules are layered. Each imports only from the lines above its own:
//   limits, machine, members, timing
//   log, term_ids, replicated, message, interface, saved
//   deadlines, ticker, transfer
//   ballot, leader, requests: the state of a candidate, of a leader and of every server
//   core
//   compaction, clients, replication, snapshots, election, divergence: the protocol
//   idle, safety, standing, persistence
//   step, storage, server, testing
mod ballot;
mod clients;
mod compaction;
mod core;
mod deadlines;
mod divergence;
mod election;
mod idle;
mod interface;
mod leader;
mod limits;
mod log;
mod machine;
mod members;
mod message;
mod persistence;
mod replicated;
mod replication;
mod requests;
mod safety;
mod saved;
pub mod server;
mod snapshots;
mod standing;
mod step;
mod storage;
mod term_ids;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;
mod ticker;
mod timing;
mod transfer;

#[cfg(test)]
mod tests;

pub use crate::core::Raft;
pub use crate::interface::{Input, Output, Refusal, Ticket};
pub use crate::limits::KEPT_ENTRIES;
pub use crate::machine::StateMachine;
pub use crate::members::{Incarnation, Members, Slot};
pub use crate::message::Message;
pub use crate::replicated::Replicated;
pub use crate::saved::{Changes, Record, Saved};
pub use crate::standing::{INVARIANTS, Standing};
pub use crate::storage::Storage;
pub use crate::term_ids::TermIds;
pub use crate::timing::Millis;

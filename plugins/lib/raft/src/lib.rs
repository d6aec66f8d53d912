//! Raft (Ongaro and Ousterhout, 2014; Ongaro's dissertation, 2014): a replicated state machine that is linearizable whatever
//! the network, the clocks and crashes do. [`Raft`] is sans-I/O, `(now, input) → outputs`, and says what has to be saved;
//! [`server`] runs it on a node of the SDK and its disk.
//!
//! **This library is internal to the bundled plugins.** Its API can change in any release, and other projects should not
//! depend on it.
//!
//! # Promises
//!
//! Commands take effect once and in one order, and reads see everything acknowledged before they began, under
//! partitions, one-way cuts, loss, duplication, reordering, pauses, wrong clocks, and crashes of any number of nodes. A command
//! is refused with [`Refusal::Unavailable`] only if it was never sent anywhere, so it certainly never takes effect.
//!
//! Nothing leaves a node before what it rests on lasts: a vote, an acknowledgement of entries, an answer to a client. When all
//! nodes are killed at once, all that was acknowledged is there again, and answers come as soon as a majority is back and
//! has elected a leader.
//!
//! # Restarts
//!
//! A node that is started again with its disk goes on as the same server. One whose disk is empty has forgotten its votes and its
//! log, so it is *another server*: each life of a node has a random [`Incarnation`], messages carry it, and the log says which
//! lives may vote ([`Members`]). The leader replaces a life by its successor through membership changes (dissertation,
//! chapter 4). The first entry of the first leader names the lives that elected it; there is no other bootstrap.
//!
//! * **A disk that cannot be read** makes its node another server, too. But that one knows that there has been a cluster, and
//!   founds none: it waits for a leader. So whatever disks lose in this way, nothing acknowledged is replaced by an empty state;
//!   if a majority loses it at once, the cluster stops for good.
//! * **A disk that is empty** cannot be told from that of a first start. What holds is: nothing acknowledged is lost if no disk is
//!   emptied before the founding entry is committed, a few round trips after the start, and from then on fewer than a majority
//!   of nodes are without memory at any one time: emptied and not yet readmitted, or never reached since the start. The reason:
//!   a server with an empty log becomes leader only with the votes of a majority of lives with empty logs that had all been
//!   found empty in a pre-vote before. At the moment between these two rounds all of them were without memory together, which
//!   is excluded once the cluster is founded; and elections with a log count members only. If more are emptied at once the
//!   cluster stops for good or starts anew, empty.
//! * **An older copy of a disk** catches up from the leader, and its new requests are never mistaken for old ones. Until then
//!   the server votes with a log that lacks entries it acknowledged, so an election can lose them. A server that finds its
//!   history in conflict with the leader's keeps its data and refuses all requests.
//! * **[`Storage::Memory`]** (the setting `storage=memory`) writes nothing. Then every restart is one with an empty disk.
//! * **A disk that is full**, or has something else on it, ends the node: who cannot keep promises must not make any.
//!
//! The price of lives is small: a node counts towards majorities only once a leader has reached it.
//!
//! # How
//!
//! * Pre-vote, so that a server that was cut off does not disturb; a leader without a majority resigns (check quorum).
//! * A follower passes commands and reads on to the leader. It learns the outcome from its own copy of the state: what
//!   comes back is the commit index, no result. It repeats what is not answered; numbers make that harmless.
//! * Reads append nothing: the leader makes sure that it still leads with one round of messages for all reads that wait
//!   (read index, dissertation §6.4); the follower answers from its own state.
//! * The leader sends to the nearest bare majority first; the others get entries with the next heartbeat, or at once when
//!   an answer is overdue. Batches are spaced by a quarter of the round trip and not held up by outstanding ones.
//! * Applied entries are dropped but for the last [`KEPT_ENTRIES`]; a server that needs older ones gets the state.
//!   A large state keeps a longer log, and is sent and stored in chunks.
//! * Appends and forwarded commands are bounded by bytes, as is the unacknowledged data per follower.
//! * Each client gets a reply by a deadline on the node's clock, even while the disk is stalled. Election timeouts count
//!   ticks instead, so a node that was not scheduled does not suspect its leader. A server sleeps until the next tick
//!   that has something to do.
//! * What an input changes (term, vote, entries, now and then a snapshot) is saved as one atomic batch. While a sync is under way,
//!   further changes and outputs gather and go with the next one.
//!
//! # Costs
//!
//! With n nodes and an idle network, a command or read of a follower's client takes 2⌊n/2⌋ + 2 messages, of the
//! leader's client 2⌊n/2⌋; with load, many share them. At rest 2(n − 1) a heartbeat. A command waits for two syncs one after the
//! other, the leader's and a follower's, and for one more if others are under way. A snapshot of the whole state is written about
//! every [`KEPT_ENTRIES`] commands, or when the log has grown by a quarter of the state, whichever is later.

#![deny(missing_docs)]

// A module imports only those in lines above its own:
//   limits, machine, members, timing
//   log, term_ids, replicated, message, interface, saved
//   deadlines, ticker, transfer
//   ballot, leader, requests: what a candidate, a leader and every server remember
//   core
//   compaction, clients, replication, snapshots, election, divergence: what servers do
//   idle, promises, standing, persistence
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

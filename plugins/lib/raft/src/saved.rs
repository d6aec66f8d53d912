//! A server's persistent state (figure 2 of the paper), in the form in which it is written and read.

use serde::{Deserialize, Serialize};

use crate::log::{Entry, Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};
use crate::replicated::Replicated;
use crate::term_ids::TermIds;

/// A server's persistent metadata: its identity, term and vote, and the bounds of its log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// This node's slot, and the size of the cluster.
    pub slot: (Slot, usize),
    /// The node's incarnation, which stays the same as long as its disk survives.
    pub incarnation: Incarnation,
    /// How many times this incarnation has restarted.
    pub starts: u64,
    /// The latest term that the server has seen: the paper's `currentTerm`.
    pub term: Term,
    /// The candidate that received this server's vote in the current term.
    pub voted_for: Option<(Slot, Incarnation)>,
    /// Whether a peer or an earlier incarnation of this node had a log while this server had none. If so, it
    /// must not bootstrap a new cluster.
    pub is_successor: bool,
    /// The last entry that the stored snapshot includes. Index 0 means that there is no snapshot.
    pub snapshot: Position,
    /// The index of the last log entry. Only the entries after the snapshot are stored.
    pub last: Index,
    /// The IDs of recent terms.
    #[serde(default, skip_serializing_if = "TermIds::is_empty")]
    pub term_ids: TermIds,
    /// Whether the first entry, which identifies the cluster, is known to be committed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_committed: bool,
}

/// Changes to the persistent state, which must be written atomically.
pub struct Changes<'r, M: StateMachine> {
    /// The metadata, which is part of every write.
    pub record: Record,
    /// The new snapshot, if compaction or the leader has replaced the stored one.
    pub state: Option<&'r Replicated<M>>,
    /// New entries, which overwrite any stored entries at the same indexes.
    pub entries: Vec<(Index, &'r Entry<M::Command>)>,
    /// The indexes of compacted or truncated entries to delete.
    pub obsolete: Vec<Index>,
}

/// The persistent state, as read from disk after a restart.
pub struct Saved<M: StateMachine> {
    /// The metadata from the last write.
    pub record: Record,
    /// The snapshot, if there is one.
    pub state: Option<Replicated<M>>,
    /// The log entries after the snapshot.
    pub entries: Vec<Entry<M::Command>>,
}

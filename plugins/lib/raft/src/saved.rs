//! What of a server has to last (figure 2 of the paper), as it is saved and read again.

use serde::{Deserialize, Serialize};

use crate::log::{Entry, Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};
use crate::replicated::Replicated;
use crate::term_ids::TermIds;

/// What a server remembers besides its state and its log, and where these begin and end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The node, and how many there are.
    pub slot: (Slot, usize),
    /// The life of the node, which goes on as long as its disk does.
    pub incarnation: Incarnation,
    /// How often it was started in this life.
    pub starts: u64,
    /// Its term.
    pub term: Term,
    /// Whom it has voted for in this term.
    pub voted_for: Option<(Slot, Incarnation)>,
    /// Whether an earlier life of the node was in a cluster, so that there is nothing to found.
    pub is_successor: bool,
    /// The last entry that the saved state includes. Before the first entry there is no saved state.
    pub snapshot: Position,
    /// The last entry of the log. Saved are those after the snapshot.
    pub last: Index,
    /// The IDs of recent terms.
    #[serde(default, skip_serializing_if = "TermIds::is_empty")]
    pub term_ids: TermIds,
}

/// What has to be saved, all of it or nothing.
pub struct Changes<'r, M: StateMachine> {
    /// Always.
    pub record: Record,
    /// A new snapshot.
    pub state: Option<&'r Replicated<M>>,
    /// New entries, some of them perhaps in place of others.
    pub entries: Vec<(Index, &'r Entry<M::Command>)>,
    /// Entries that are no longer needed.
    pub obsolete: Vec<Index>,
}

/// All that was saved.
pub struct Saved<M: StateMachine> {
    /// As it was saved last.
    pub record: Record,
    /// The snapshot, if there is one.
    pub state: Option<Replicated<M>>,
    /// The entries after it.
    pub entries: Vec<Entry<M::Command>>,
}

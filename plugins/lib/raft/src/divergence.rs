//! Detects a peer whose history contradicts this server's. That happens only after an election in which
//! restored or emptied disks voted. Both histories may hold acknowledged writes, so the server keeps its own
//! and leaves the choice to the operator.

use guest_sdk::assert;

use crate::core::{Divergence, Raft};
use crate::log::Position;
use crate::machine::StateMachine;
use crate::members::Slot;
use crate::message::{Body, Message};

impl<M: StateMachine> Raft<M> {
    /// Whether the last leader that this server heard has a conflicting history.
    pub(crate) fn has_diverged(&self) -> bool {
        self.divergence.is_some() && !self.is_leader()
    }

    /// Compares the sender's history with this server's. Returns false if the message must be dropped.
    pub(crate) fn check_history(&mut self, from: Slot, message: &Message<M>) -> bool {
        let is_from_leader = matches!(message.payload, Body::Append(_) | Body::Snapshot(_) | Body::Chunk(_));
        if let Some(term) = self.term_ids.conflict(&message.term_ids) {
            assert::always!(!is_from_leader, "a term has one leader", {"term": term, "other": from});
            if is_from_leader {
                self.divergence = Some(Divergence::ReusedTerm);
            }
            return false;
        }
        if !is_from_leader || message.term < self.term {
            return true;
        }
        let lost_commit = Some(Divergence::LostCommit { term: message.term });
        if self.divergence == lost_commit {
            return false;
        }
        let conflict = self.committed_conflict(&message.payload);
        assert::always!(conflict.is_none(), "a leader has all that is committed", {"prev": conflict});
        self.divergence = conflict.and(lost_commit);
        self.term_ids.merge(&message.term_ids);
        conflict.is_none()
    }

    /// Finds a position in the leader's log that conflicts with an entry that this server has committed.
    fn committed_conflict(&self, payload: &Body<M>) -> Option<Position> {
        let (first, entries) = match payload {
            Body::Append(append) => (append.prev, &append.entries[..]),
            Body::Snapshot(snapshot) => (snapshot.last, &[][..]),
            Body::Chunk(chunk) => (chunk.last, &[][..]),
            _ => return None,
        };
        let terms = [first.term].into_iter().chain(entries.iter().map(|entry| entry.term));
        let mut positions =
            (first.index..=self.known_commit()).zip(terms).map(|(index, term)| Position { term, index });
        positions.find(|position| match self.log.term(position.index) {
            Some(term) => term != position.term,
            None => position.term > self.log.base().term,
        })
    }
}

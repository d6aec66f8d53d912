//! The Raft log: the entries after the compacted prefix, with an index of the membership changes among them.

use std::collections::VecDeque;

use guest_sdk::size::{Budget, json_bytes};
use serde::{Deserialize, Serialize};

use crate::limits::Limits;
use crate::members::{Incarnation, Members, Slot};

/// The number of recent terms whose last position the log remembers.
const KEPT_TERM_ENDS: usize = 4;

/// A Raft term number. Each term has at most one leader.
pub type Term = u64;

/// A log index. The first entry has index 1.
pub type Index = u64;

/// The index and term of an entry. Two logs that share a position are identical up to it (Log Matching).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The term of the entry.
    pub term: Term,
    /// The index of the entry.
    pub index: Index,
}

impl Position {
    /// Raft's comparison of logs by their last positions (§5.4.1 of the paper).
    pub fn is_at_least_as_up_to_date_as(self, other: Position) -> bool {
        (self.term, self.index) >= (other.term, other.index)
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The term of the leader that appended it.
    pub term: Term,
    /// The content of the entry.
    pub payload: Payload<C>,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Payload<C> {
    /// A no-op, which a new leader appends to commit the entries of earlier terms.
    Noop,
    /// A membership change. It takes effect when it is appended, without waiting for the commit.
    Members(Members),
    /// A command for the state machine.
    Command(Numbered<C>),
}

/// A command with a unique ID, so that it is applied only once even if it is retried.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Numbered<C> {
    /// The node that received the command from a client.
    pub slot: Slot,
    /// The incarnation of the node that received the command.
    pub incarnation: Incarnation,
    /// The command's sequence number within its incarnation.
    pub seq: u64,
    /// The lowest sequence number that the node still waits for. Its session can discard lower ones.
    pub low: u64,
    /// The command for the state machine.
    pub command: C,
}

impl<C> Payload<C> {
    /// Whether two payloads are equal. Commands are compared by ID.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Payload::Noop, Payload::Noop) => true,
            (Payload::Members(members), Payload::Members(others)) => members == others,
            (Payload::Command(command), Payload::Command(other)) => command.name() == other.name(),
            _ => false,
        }
    }
}

impl<C> Numbered<C> {
    /// The command's unique ID.
    pub fn name(&self) -> (Slot, Incarnation, u64) {
        (self.slot, self.incarnation, self.seq)
    }
}

/// A Raft log. The entries up to and including `base` have been applied and compacted.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Log<C> {
    base: Position,
    entries: VecDeque<Entry<C>>,
    /// The membership at `base`, followed by each membership change in the log with its index. It is never
    /// empty.
    memberships: VecDeque<(Index, Members)>,
    /// The first index that has changed since the log was last persisted.
    #[serde(default)]
    unsaved: Index,
    /// Running totals of the entries' sizes: one for the base, then one for each entry.
    #[serde(skip)]
    offsets: VecDeque<u64>,
    /// The position of the last entry of each recent completed term, oldest first. Compaction does not remove
    /// these positions.
    #[serde(skip)]
    term_ends: Vec<Position>,
}

impl<C: Serialize> Log<C> {
    /// Creates a log that starts after `base`, with the membership at that position.
    pub fn new(base: Position, members: Members) -> Self {
        let memberships = VecDeque::from([(base.index, members)]);
        Log {
            base,
            entries: VecDeque::new(),
            memberships,
            unsaved: base.index + 1,
            offsets: VecDeque::from([0]),
            term_ends: Vec::new(),
        }
    }

    /// The position of the last compacted entry.
    pub fn base(&self) -> Position {
        self.base
    }

    /// The position of the last entry.
    pub fn last(&self) -> Position {
        let index = self.base.index + self.entries.len() as u64;
        self.entries.back().map_or(self.base, |entry| Position { term: entry.term, index })
    }

    /// Whether nothing was ever appended.
    pub fn is_empty(&self) -> bool {
        self.last().index == 0
    }

    /// The number of entries that have not been compacted.
    pub fn kept(&self) -> usize {
        self.entries.len()
    }

    /// The entry at `index`, or `None` if it is compacted or beyond the end.
    pub fn entry(&self, index: Index) -> Option<&Entry<C>> {
        let offset = index.checked_sub(self.base.index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// The term at an index, if it is known.
    pub fn term(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    /// Up to `limit` entries after `index`, which must not precede the base.
    pub fn after(&self, index: Index, limit: usize) -> impl Iterator<Item = &Entry<C>> {
        let skipped = index.saturating_sub(self.base.index);
        self.entries.iter().skip(usize::try_from(skipped).unwrap_or(usize::MAX)).take(limit)
    }

    /// Copies as many entries after an index as fit one batch.
    pub(crate) fn batch_after(&self, index: Index, limits: &Limits) -> Vec<Entry<C>>
    where
        C: Clone,
    {
        let mut budget = Budget::new(limits.batch_bytes);
        let entries = self.after(index, limits.batch_entries).zip(index..);
        let fitting = entries.take_while(|(_, prev)| budget.admit(self.bytes_between(*prev, prev + 1)));
        fitting.map(|(entry, _)| entry.clone()).collect()
    }

    /// The latest membership in the log, whether or not it is committed (dissertation, §4.1).
    pub fn members(&self) -> &Members {
        &self.memberships.back().expect("the base has one").1
    }

    /// The index of the latest membership change.
    pub fn members_since(&self) -> Index {
        self.memberships.back().expect("the base has one").0
    }

    /// The last position of each recent term, oldest first, excluding the term of the last entry. The list
    /// starts empty after a snapshot or a hot swap.
    pub fn term_ends(&self) -> &[Position] {
        &self.term_ends
    }

    /// Adds an entry.
    pub fn push(&mut self, entry: Entry<C>) {
        let last = self.last();
        if entry.term > last.term {
            self.term_ends.drain(..self.term_ends.len().saturating_sub(KEPT_TERM_ENDS - 1));
            self.term_ends.push(last);
        }
        let index = last.index + 1;
        if let Payload::Members(members) = &entry.payload {
            self.memberships.push_back((index, members.clone()));
        }
        self.entries.push_back(entry);
        self.measure();
    }

    /// Computes the serialized sizes of the entries that have not been measured yet.
    pub fn measure(&mut self) {
        if self.offsets.is_empty() {
            self.offsets.push_back(0);
        }
        for at in self.offsets.len() - 1..self.entries.len() {
            self.offsets.push_back(self.offsets[at] + json_bytes(&self.entries[at]) as u64);
        }
    }

    /// The size as JSON of the retained entries after `from`, up to and including `to`.
    pub fn bytes_between(&self, from: Index, to: Index) -> usize {
        let offset = |index: Index| {
            self.offsets[index.saturating_sub(self.base.index).min(self.entries.len() as u64) as usize]
        };
        offset(to).saturating_sub(offset(from)) as usize
    }

    /// Drops the entry at `index`, which is after the base, and all that follow.
    pub fn truncate_from(&mut self, index: Index) {
        let kept = index.saturating_sub(self.base.index + 1);
        self.entries.truncate(usize::try_from(kept).unwrap_or(usize::MAX));
        self.unsaved = self.unsaved.min(index);
        while self.memberships.len() > 1 && self.members_since() >= index {
            self.memberships.pop_back();
        }
        self.offsets.truncate(self.entries.len() + 1);
        self.term_ends.retain(|end| end.index + 1 < index);
    }

    /// Marks the log as persisted. Returns the first index that changed since the previous call, or the index
    /// after the last entry if none did.
    pub fn take_unsaved(&mut self) -> Index {
        let next = self.last().index + 1;
        std::mem::replace(&mut self.unsaved, next)
    }

    /// Discards the entries up to and including `index`, which must be in the log.
    pub fn compact_to(&mut self, index: Index) {
        let Some(term) = self.term(index) else { return };
        let forgotten = usize::try_from(index - self.base.index).unwrap_or(usize::MAX);
        self.entries.drain(..forgotten);
        self.offsets.drain(..forgotten);
        self.base = Position { term, index };
        while self.memberships.get(1).is_some_and(|(since, _)| *since <= index) {
            self.memberships.pop_front();
        }
        self.memberships[0].0 = index;
    }

    /// The highest index, up to `index`, whose term is at most `term`. Terms never decrease along a log, so
    /// no later entry up to `index` can match a log that has `term` there.
    pub fn last_not_after(&self, index: Index, term: Term) -> Index {
        let early_enough = self.entries.partition_point(|entry| entry.term <= term) as u64;
        index.min(self.base.index + early_enough)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(terms: &[Term]) -> Log<u8> {
        let mut log = Log::new(Position::default(), Members::nobody(3));
        for &term in terms {
            log.push(Entry { term, payload: Payload::Noop });
        }
        log
    }

    fn membership(first: Incarnation) -> Members {
        let mut members = Members::nobody(3);
        members.admit(0, first);
        members
    }

    #[test]
    fn a_compacted_log_keeps_its_positions() {
        let mut log = log(&[1, 1, 2, 2, 5]);
        log.compact_to(3);
        assert_eq!(
            (log.base(), log.last()),
            (Position { term: 2, index: 3 }, Position { term: 5, index: 5 })
        );
        assert_eq!([2, 3, 4, 5, 6].map(|index| log.term(index)), [None, Some(2), Some(2), Some(5), None]);
        assert_eq!((log.last_not_after(9, 2), log.last_not_after(9, 4), log.last_not_after(2, 9)), (4, 4, 2));
    }

    #[test]
    fn the_last_entry_that_can_agree_is_found_by_term() {
        let log = log(&[1, 2, 2, 2, 4]);
        assert_eq!([0, 1, 2, 3, 4].map(|term| log.last_not_after(5, term)), [0, 1, 4, 4, 5]);
        assert_eq!(log.last_not_after(3, 4), 3);
    }

    #[test]
    fn the_latest_ends_of_terms_outlast_compaction_but_not_truncation() {
        let ends =
            |log: &Log<u8>| log.term_ends().iter().map(|end| (end.term, end.index)).collect::<Vec<_>>();
        let mut log = log(&[1, 2, 2, 3, 5, 5, 6, 6]);
        log.compact_to(4);
        assert_eq!(ends(&log), [(1, 1), (2, 3), (3, 4), (5, 6)]);
        log.truncate_from(8);
        assert_eq!(ends(&log), [(1, 1), (2, 3), (3, 4), (5, 6)]);
        log.truncate_from(7);
        assert_eq!(ends(&log), [(1, 1), (2, 3), (3, 4)]);
    }

    #[test]
    fn the_members_are_those_of_the_last_entry_that_is_left() {
        let mut log = log(&[1]);
        for incarnation in [7, 8] {
            log.push(Entry { term: 1, payload: Payload::Members(membership(incarnation)) });
        }
        assert!(log.members().contains(0, 8));
        log.truncate_from(3);
        assert!(log.members().contains(0, 7));
        log.compact_to(2);
        log.truncate_from(3);
        assert!(log.members().contains(0, 7) && log.kept() == 0);
    }
}

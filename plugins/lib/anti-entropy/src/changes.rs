//! A node's change log, which holds the latest change to each key. Acknowledgements refer to positions in
//! this log.

use std::collections::BTreeMap;
use std::ops::Range;

use guest_sdk::assert;
use guest_sdk::size::{Budget, MAX_BATCH_BYTES};
use serde::{Deserialize, Serialize};
use thresholds::piece_size;

use crate::progress::Progress;

/// A change to a key. It supersedes earlier changes to the same key.
pub(crate) trait Change {
    /// Identifies the item that changed.
    type Key: Ord;

    fn key(&self) -> Self::Key;

    /// Whether this change must be sent to `peer`, an index into the cluster's node list.
    fn concerns(&self, peer: usize) -> bool;
}

/// The number of unacknowledged changes for each peer, by name. Plugins include it in their inspected state.
pub type Unconfirmed<'n> = BTreeMap<&'n str, usize>;

/// A log that keeps only the latest change to each key.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "C: Serialize", deserialize = "C: Change + Deserialize<'de>"), from = "Saved<C>")]
pub(crate) struct Changes<C: Change> {
    entries: BTreeMap<u64, C>,
    #[serde(skip)]
    position_of: BTreeMap<C::Key, u64>,
    end: u64,
}

/// The serialized form of [`Changes`]. The index by key is rebuilt from it.
#[derive(Deserialize)]
struct Saved<C> {
    #[serde(alias = "by_position")]
    entries: BTreeMap<u64, C>,
    end: u64,
}

impl<C: Change> From<Saved<C>> for Changes<C> {
    fn from(Saved { entries, end }: Saved<C>) -> Self {
        let position_of = entries.iter().map(|(&position, change)| (change.key(), position)).collect();
        Changes { entries, position_of, end }
    }
}

impl<C: Change> Default for Changes<C> {
    fn default() -> Self {
        Changes { entries: BTreeMap::new(), position_of: BTreeMap::new(), end: 0 }
    }
}

impl<C: Change> Changes<C> {
    /// The position of the next change.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// The number of distinct keys in the log.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The latest change to `key`.
    pub fn latest(&self, key: &C::Key) -> Option<&C> {
        self.entries.get(self.position_of.get(key)?)
    }

    pub fn iter(&self) -> impl Iterator<Item = &C> {
        self.entries.values()
    }

    /// The changes at or after `position`.
    pub fn after(&self, position: u64) -> impl Iterator<Item = &C> {
        self.entries.range(position..).map(|(_, change)| change)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut C> {
        self.entries.values_mut()
    }

    /// Appends a change, and removes the previous change to the same key.
    pub fn push(&mut self, change: C) {
        if let Some(former) = self.position_of.insert(change.key(), self.end) {
            self.entries.remove(&former);
        }
        self.entries.insert(self.end, change);
        self.end += 1;
    }

    /// The changes at or after `position` that must be sent to `peer`.
    pub fn since(&self, position: u64, peer: usize) -> impl Iterator<Item = &C> {
        self.after(position).filter(move |change| change.concerns(peer))
    }

    /// The changes for `peer` from `position` up to but excluding `cut`, or to the end if `cut` is `None`.
    pub fn batch(&self, position: u64, cut: Option<u64>, peer: usize) -> impl Iterator<Item = &C> {
        let entries = self.entries.range(position..cut.unwrap_or(self.end).max(position));
        entries.map(|(_, change)| change).filter(move |change| change.concerns(peer))
    }

    /// The position of the first change that does not fit a batch starting at `position`, or `None` if all
    /// fit. A lowered `limit_bytes` is raised to cover a third of the log, so that any backlog takes few
    /// round trips.
    pub fn cut(
        &self,
        position: u64,
        peer: usize,
        limit_bytes: usize,
        bytes: impl Fn(&C) -> usize,
    ) -> Option<u64> {
        let third = || {
            self.since(position, peer)
                .take(self.entries.len().div_ceil(3))
                .map(|change| bytes(change) + 1)
                .sum()
        };
        let mut budget = Budget::new(piece_size(limit_bytes, MAX_BATCH_BYTES, third));
        let mut entries = self.entries.range(position..).filter(|(_, change)| change.concerns(peer));
        let cut = entries.find(|(_, change)| !budget.admit(bytes(change))).map(|(position, _)| *position);
        assert::sometimes!(cut.is_some(), "a backlog exceeds one batch");
        cut
    }

    /// Counts the unacknowledged changes of each of `peers`, by name.
    pub fn unconfirmed<'p, 'n>(
        &self,
        peers: impl Iterator<Item = (usize, &'p Progress)>,
        names: &'n [String],
    ) -> Unconfirmed<'n> {
        let count = |(peer, progress): (usize, &Progress)| {
            Some((names.get(peer)?.as_str(), self.since(progress.settled, peer).count()))
        };
        peers.filter_map(count).collect()
    }

    /// The position of the first change for `peer` at or after `position`, or the end of the log if there is
    /// none.
    pub fn next_for(&self, peer: usize, position: u64) -> u64 {
        let mut tail = self.entries.range(position..);
        tail.find(|(_, change)| change.concerns(peer)).map_or(self.end, |(position, _)| *position)
    }

    /// Removes and returns the changes in `positions` that satisfy `is_obsolete`.
    pub fn drop_if(&mut self, positions: Range<u64>, is_obsolete: impl Fn(&C) -> bool) -> Vec<C> {
        let dropped = self.entries.extract_if(positions, |_, change| is_obsolete(change));
        let dropped: Vec<C> = dropped.map(|(_, change)| change).collect();
        for change in &dropped {
            self.position_of.remove(&change.key());
        }
        dropped
    }

    /// Rebuilds a log from its stored entries and its end position.
    pub fn restore(entries: BTreeMap<u64, C>, end: u64) -> Self {
        Saved { entries, end }.into()
    }

    /// All changes with their positions.
    pub fn entries(&self) -> impl Iterator<Item = (u64, &C)> {
        self.entries.iter().map(|(position, change)| (*position, change))
    }
}

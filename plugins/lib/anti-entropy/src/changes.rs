//! What has changed at a node, in the order of the latest changes. Positions in this order are what acknowledgements count
//! by.

use std::collections::BTreeMap;
use std::ops::Range;

use guest_sdk::assert;
use guest_sdk::size::{Budget, MAX_BATCH_BYTES};
use serde::{Deserialize, Serialize};
use thresholds::piece_size;

use crate::progress::Progress;

/// A change of something that can change again.
pub(crate) trait Change {
    /// What has changed.
    type Key: Ord;

    fn key(&self) -> Self::Key;

    /// Whether a peer has to hear of it. Peers go by their place in the cluster's list of nodes.
    fn concerns(&self, peer: usize) -> bool;
}

/// How many changes each peer has not confirmed, by its name: what a plugin shows of its exchange.
pub type Unconfirmed<'n> = BTreeMap<&'n str, usize>;

/// A list that keeps only the latest change of each thing.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "C: Serialize", deserialize = "C: Change + Deserialize<'de>"), from = "Saved<C>")]
pub(crate) struct Changes<C: Change> {
    entries: BTreeMap<u64, C>,
    #[serde(skip)]
    position_of: BTreeMap<C::Key, u64>,
    end: u64,
}

/// Changes as they are saved; the rest follows from it.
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

    /// How many things have changed.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The latest change of something.
    pub fn latest(&self, key: &C::Key) -> Option<&C> {
        self.entries.get(self.position_of.get(key)?)
    }

    pub fn iter(&self) -> impl Iterator<Item = &C> {
        self.entries.values()
    }

    /// The changes from a position on.
    pub fn after(&self, position: u64) -> impl Iterator<Item = &C> {
        self.entries.range(position..).map(|(_, change)| change)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut C> {
        self.entries.values_mut()
    }

    /// Adds a change, in place of the former one of the same thing.
    pub fn push(&mut self, change: C) {
        if let Some(former) = self.position_of.insert(change.key(), self.end) {
            self.entries.remove(&former);
        }
        self.entries.insert(self.end, change);
        self.end += 1;
    }

    /// The changes from a position on that concern a peer.
    pub fn since(&self, position: u64, peer: usize) -> impl Iterator<Item = &C> {
        self.after(position).filter(move |change| change.concerns(peer))
    }

    /// The same, up to but excluding the position `cut`, if there is one.
    pub fn batch(&self, position: u64, cut: Option<u64>, peer: usize) -> impl Iterator<Item = &C> {
        let entries = self.entries.range(position..cut.unwrap_or(self.end).max(position));
        entries.map(|(_, change)| change).filter(move |change| change.concerns(peer))
    }

    /// The position of the first change that does not fit a batch starting at `position`. `None` if all fit.
    /// A lowered `limit_bytes` still lets a third of the list into a batch, so that any backlog takes few round trips.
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

    /// For each of these peers how much it has not confirmed, by the peers' names.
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

    /// The first position, from `position` on up to the end, with a change that concerns a peer.
    pub fn next_for(&self, peer: usize, position: u64) -> u64 {
        let mut tail = self.entries.range(position..);
        tail.find(|(_, change)| change.concerns(peer)).map_or(self.end, |(position, _)| *position)
    }

    /// Drops those of the changes at these positions that nobody needs any more, and returns them.
    pub fn drop_if(&mut self, positions: Range<u64>, is_obsolete: impl Fn(&C) -> bool) -> Vec<C> {
        let dropped = self.entries.extract_if(positions, |_, change| is_obsolete(change));
        let dropped: Vec<C> = dropped.map(|(_, change)| change).collect();
        for change in &dropped {
            self.position_of.remove(&change.key());
        }
        dropped
    }

    /// The list that had these changes at these positions, and ended there.
    pub fn restore(entries: BTreeMap<u64, C>, end: u64) -> Self {
        Saved { entries, end }.into()
    }

    /// All changes with their positions.
    pub fn entries(&self) -> impl Iterator<Item = (u64, &C)> {
        self.entries.iter().map(|(position, change)| (*position, change))
    }
}

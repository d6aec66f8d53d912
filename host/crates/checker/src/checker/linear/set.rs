//! Bit sets of pending calls. Each pending call has a bit position, called its *slot*. A set usually fits in a few
//! machine words, because few calls are pending at once.

use smallvec::{SmallVec, smallvec};

/// A bit set of small integers. Its upper bound is fixed when it is created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SlotSet(SmallVec<[u64; 4]>);

impl SlotSet {
    /// Creates an empty set for integers below `bound`.
    pub fn new(bound: usize) -> SlotSet {
        SlotSet(smallvec![0; bound.div_ceil(64)])
    }

    pub fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub fn insert(&mut self, slot: usize) {
        self.0[slot / 64] |= 1 << (slot % 64);
    }

    pub fn remove(&mut self, slot: usize) {
        self.0[slot / 64] &= !(1 << (slot % 64));
    }

    pub fn contains(&self, slot: usize) -> bool {
        self.0[slot / 64] >> (slot % 64) & 1 == 1
    }

    pub fn subtract(&mut self, other: &SlotSet) {
        for (word, theirs) in self.0.iter_mut().zip(&other.0) {
            *word &= !theirs;
        }
    }

    /// Whether this set differs from `other` only in permitted ways: each extra member must be in `more`, and each
    /// missing member must be in `less`.
    pub fn is_as_good_as(&self, other: &SlotSet, more: &SlotSet, less: &SlotSet) -> bool {
        let words = self.0.iter().zip(&other.0).zip(more.0.iter().zip(&less.0));
        words.into_iter().all(|((mine, theirs), (more, less))| {
            let (lacking, extra) = (theirs & !mine, mine & !theirs);
            lacking & !less == 0 && extra & !more == 0
        })
    }

    pub fn is_subset(&self, other: &SlotSet) -> bool {
        self.0.iter().zip(&other.0).all(|(word, theirs)| word & !theirs == 0)
    }
}

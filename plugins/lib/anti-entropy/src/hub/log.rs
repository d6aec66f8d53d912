//! The change log of hub replication: a node's parts, ordered by their last change.

use guest_sdk::size::json_bytes;
use serde::{Deserialize, Serialize};

use super::part::Part;
use crate::changes::{Change, Changes};

/// A change log with the latest value of each part and the peer that sent it.
pub(crate) type Log<P> = Changes<Entry<P>>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Entry<P> {
    part: P,
    /// The peer that sent exactly this value, and so does not need it back.
    learned_from: Option<usize>,
}

impl<P: Part> Change for Entry<P> {
    type Key = P::Key;

    fn key(&self) -> P::Key {
        self.part.key()
    }

    fn concerns(&self, peer: usize) -> bool {
        self.learned_from != Some(peer)
    }
}

impl<P: Part> Log<P> {
    /// The latest value of every part in the log.
    pub fn parts(&self) -> impl Iterator<Item = &P> {
        self.iter().map(|entry| &entry.part)
    }

    /// The parts that changed at or after `position`.
    pub fn changed(&self, position: u64) -> impl Iterator<Item = &P> {
        self.after(position).map(|entry| &entry.part)
    }

    /// Merges a part into the log. `from` is the peer that sent it, or `None` for a local write.
    pub fn join(&mut self, part: P, from: Option<usize>) {
        let Some(Entry { part: known, .. }) = self.latest(&part.key()) else {
            return self.push(Entry { part, learned_from: from });
        };
        let mut joined = known.clone();
        joined.join(&part);
        if joined != *known {
            let learned_from = from.filter(|_| joined == part);
            self.push(Entry { part: joined, learned_from });
        }
    }

    /// The parts that changed from a position on, without those that came from `peer`.
    /// If they exceed one batch, also returns the position of the first part that was left out.
    pub fn unknown_to(&self, peer: usize, position: u64, limit_bytes: usize) -> (Vec<P>, Option<u64>) {
        let cut = self.cut(position, peer, limit_bytes, |entry| json_bytes(&entry.part));
        (self.batch(position, cut, peer).map(|entry| entry.part.clone()).collect(), cut)
    }

    /// Forgets which parts came from a restarted peer. It may have lost them, so they must be sent back to
    /// it.
    pub fn forget_source(&mut self, peer: usize) {
        for entry in self.iter_mut().filter(|entry| entry.learned_from == Some(peer)) {
            entry.learned_from = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A test part with a key and two grow-only counters.
    impl Part for (char, u8, u8) {
        type Key = char;

        fn key(&self) -> char {
            self.0
        }

        fn join(&mut self, other: &Self) {
            *self = (self.0, self.1.max(other.1), self.2.max(other.2));
        }
    }

    #[test]
    fn a_part_that_changes_moves_to_the_end() {
        let mut log = Log::default();
        log.join(('a', 1, 0), None);
        log.join(('b', 1, 0), None);
        log.join(('a', 2, 0), None);
        assert_eq!(log.unknown_to(7, 0, usize::MAX).0, [('b', 1, 0), ('a', 2, 0)]);
        assert_eq!((log.unknown_to(7, 2, usize::MAX).0, log.end()), (vec![('a', 2, 0)], 3));
    }

    #[test]
    fn a_part_that_brings_nothing_new_changes_nothing() {
        let mut log = Log::default();
        log.join(('a', 2, 2), None);
        log.join(('a', 1, 2), Some(7));
        assert_eq!((log.unknown_to(7, 0, usize::MAX).0, log.end()), (vec![('a', 2, 2)], 1));
    }

    #[test]
    fn a_part_goes_back_to_where_it_came_from_only_if_it_has_grown() {
        let mut log = Log::default();
        log.join(('a', 1, 0), None);
        log.join(('a', 2, 0), Some(7));
        assert_eq!((log.unknown_to(7, 0, usize::MAX).0, log.next_for(7, 0)), (vec![], log.end()));
        assert_eq!(log.unknown_to(8, 0, usize::MAX).0, [('a', 2, 0)]);
        log.join(('a', 1, 1), Some(7));
        assert_eq!(log.unknown_to(7, 0, usize::MAX).0, [('a', 2, 1)]);
    }

    #[test]
    fn a_restarted_peer_gets_its_own_parts_back() {
        let mut log = Log::default();
        log.join(5, Some(7));
        log.forget_source(7);
        assert_eq!((log.unknown_to(7, 0, usize::MAX).0, log.next_for(7, 0)), (vec![5], 0));
    }
}

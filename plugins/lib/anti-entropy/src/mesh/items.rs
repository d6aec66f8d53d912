//! The change log of a mesh node: the changed items, each with the peers that must receive it.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::changes::{Change, Changes};

/// The peers that must receive a change, identified by their indexes in the cluster's node list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    /// Every peer.
    All,
    /// Every peer but the one from which the change came.
    AllBut(usize),
    /// One peer.
    Only(usize),
}

pub(crate) type ItemLog<T> = Changes<Item<T>>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Item<T>(pub T, pub Audience);

impl<T: Ord + Clone> Change for Item<T> {
    type Key = T;

    fn key(&self) -> T {
        self.0.clone()
    }

    fn concerns(&self, peer: usize) -> bool {
        match self.1 {
            Audience::All => true,
            Audience::AllBut(other) => peer != other,
            Audience::Only(one) => peer == one,
        }
    }
}

impl<T: Ord + Clone> ItemLog<T> {
    /// Removes and returns the changes in the acknowledged `positions` that were addressed only to `peer`.
    pub fn drop_confirmed(&mut self, peer: usize, positions: Range<u64>) -> Vec<Item<T>> {
        self.drop_if(positions, |Item(_, audience)| *audience == Audience::Only(peer))
    }

    /// Handles a peer that has lost data. Changes that came from it must now be sent back to it. Changes
    /// addressed only to its old incarnation are removed and returned.
    pub fn forget(&mut self, peer: usize) -> Vec<Item<T>> {
        for Item(_, audience) in
            self.iter_mut().filter(|Item(_, audience)| *audience == Audience::AllBut(peer))
        {
            *audience = Audience::All;
        }
        self.drop_confirmed(peer, 0..self.end())
    }
}

#[cfg(test)]
mod tests {
    use super::Audience::{All, AllBut, Only};
    use super::*;

    fn log(items: &[(char, Audience)]) -> ItemLog<char> {
        let mut log = ItemLog::default();
        items.iter().for_each(|&(item, audience)| log.push(Item(item, audience)));
        log
    }

    fn since(log: &ItemLog<char>, position: u64, peer: usize) -> String {
        log.since(position, peer).map(|Item(item, _)| item).collect()
    }

    #[test]
    fn an_item_that_changes_again_moves_to_the_end() {
        let log = log(&['a', 'b', 'c', 'a'].map(|item| (item, All)));
        assert_eq!((since(&log, 0, 1), since(&log, 3, 1), log.end()), ("bca".into(), "a".into(), 4));
    }

    #[test]
    fn a_peer_sees_only_what_concerns_it() {
        let log = log(&[('a', AllBut(1)), ('b', Only(2)), ('c', All)]);
        assert_eq!((since(&log, 0, 1), log.next_for(1, 0)), ("c".into(), 2));
        assert_eq!((since(&log, 0, 2), log.next_for(2, 1)), ("abc".into(), 1));
        assert_eq!(log.next_for(1, 3), 3);
    }

    #[test]
    fn what_was_meant_for_one_peer_is_kept_until_it_is_confirmed() {
        let mut log = log(&[('a', Only(1)), ('b', Only(2)), ('c', All), ('d', Only(1))]);
        log.drop_confirmed(1, 0..3);
        assert_eq!((since(&log, 0, 1), since(&log, 0, 2)), ("cd".into(), "bc".into()));
    }

    #[test]
    fn a_wiped_peer_gets_its_own_changes_but_not_those_for_its_old_incarnation() {
        let mut log = log(&[('a', AllBut(1)), ('b', Only(1))]);
        log.forget(1);
        assert_eq!((since(&log, 0, 1), since(&log, 0, 2)), ("a".into(), "a".into()));
    }
}

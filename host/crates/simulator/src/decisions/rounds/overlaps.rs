//! Combines faults on different nodes. While a round disrupts its victims, the cluster depends on all the
//! others, and one of those is slow. That straggler may crash as the round ends, and the next round takes out
//! a node that was ahead of it.

use rand::RngExt;
use rand::seq::IteratorRandom;

use super::{Rounds, one_of};
use crate::nemesis::{Targets, describe};

impl Rounds {
    /// Slows down a node that the new round does not disrupt, if the run combines faults.
    pub(super) fn add_straggler(&mut self) {
        if self.style.slowdowns.is_empty() {
            return;
        }
        let others = (0..self.nodes).filter(|node| !self.round.victims.contains(node));
        let Some(node) = others.choose(&mut self.tails) else { return };
        let targets = Targets { share: None, nodes: vec![node] };
        let slowdown = one_of(&self.style.slowdowns, &mut self.tails);
        self.round.faults.extend(describe(slowdown).start_on(targets));
        self.round.straggler = Some(node);
    }

    /// Picks a node that the current round neither disrupts nor slows down. Returns `None` if the round slows
    /// no node.
    pub(super) fn node_ahead(&mut self) -> Option<usize> {
        let straggler = self.round.straggler?;
        let others = (0..self.nodes).filter(|node| *node != straggler && !self.round.victims.contains(node));
        others.choose(&mut self.tails)
    }

    /// Usually restarts the node that the previous round slowed down, so that it loses its unsynced writes.
    pub(super) fn restart_straggler(&mut self, straggler: Option<usize>) {
        if let Some(node) = straggler.filter(|_| self.style.can_restart && self.tails.random_ratio(3, 4)) {
            self.restart(vec![node]);
        }
    }
}

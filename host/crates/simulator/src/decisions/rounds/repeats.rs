//! Chooses which old messages a node receives again. A stale message does most harm when the node is in a
//! similar situation as when it first arrived, such as a second election or a second transfer.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rustc_hash::FxHashMap;

use super::{Rounds, one_of};
use crate::decisions::planner::Step;
use crate::random::heavy_tail;

/// The start times of episodes. An episode begins when a node sends a shape of message that it has not sent
/// recently.
#[derive(Debug, Default)]
pub(super) struct Episodes {
    starts_ns: FxHashMap<(usize, u64), Vec<u64>>,
    /// The shape of each node's latest episode.
    latest: FxHashMap<usize, u64>,
}

impl Episodes {
    pub fn begin(&mut self, node: usize, shape: u64, now_ns: u64) {
        self.starts_ns.entry((node, shape)).or_default().push(now_ns);
        self.latest.insert(node, shape);
    }

    /// The earlier times at which this node began to send the message shape that it began to send most
    /// recently.
    fn earlier(&self, node: usize) -> &[u64] {
        let starts = self.latest.get(&node).map_or(&[][..], |shape| &self.starts_ns[&(node, *shape)]);
        starts.split_last().map_or(starts, |(_, earlier)| earlier)
    }
}

impl Rounds {
    /// Redelivers the messages that a node received after an earlier burst of the message shape that it now
    /// sends, such as the votes of an old election.
    pub(super) fn repeat_episode(&mut self, node: usize) {
        let Some(start_ns) = self.episodes.earlier(node).choose(&mut self.tails) else { return };
        let hop_ns = self.style.hop_ns;
        let before_ns = self.cursor_ns.min(start_ns + hop_ns * one_of(&[3, 6, 20], &mut self.tails));
        let count = (one_of(&[2, 4, 8], &mut self.tails) * heavy_tail(&mut self.tails, 16)) as usize;
        let late_ns = if self.tails.random() { 0 } else { self.tails.random_range(0..3 * hop_ns) };
        self.after(late_ns, Step::Repeat { node, before_ns, count });
    }

    /// Repeats messages that a node received before `until_ns`: the latest ones, or those of any earlier
    /// moment.
    pub(super) fn repeat_past(&mut self, node: usize, until_ns: u64) {
        let count = (one_of(&[2, 8, 32], &mut self.rng) * heavy_tail(&mut self.tails, 64)) as usize;
        let before_ns =
            if self.tails.random_ratio(2, 5) { self.tails.random_range(0..=until_ns) } else { until_ns };
        self.at_once(Step::Repeat { node, before_ns, count });
    }
}

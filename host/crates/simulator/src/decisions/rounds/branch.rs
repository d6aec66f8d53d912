//! Continues a run's fault rounds with another seed, from a rare state that a search wants to explore.

use rand::RngExt;

use super::style::Style;
use super::{NS_PER_MS, Rounds, streams};
use crate::Test;
use crate::decisions::planner::Step;
use crate::random::Seed;

impl Rounds {
    /// Draws all further choices from `seed`. Most seeds also choose another style.
    pub fn reseed(&mut self, test: &Test, seed: Seed) {
        (self.rng, self.tails) = streams(seed);
        if self.percent(70) {
            let style = Style::draw(test, self.style.scale_ns / NS_PER_MS, &mut self.rng, &mut self.tails);
            self.style = Style {
                slow_disk: self.style.slow_disk,
                ..style.with_overlaps(test, seed).with_timing(test, seed)
            };
        }
    }

    /// At a branch, may restart the node that reached the rare situation, repeat its old messages, or end the
    /// round.
    pub(super) fn disturb(&mut self, now_ns: u64, node: usize) {
        self.cursor_ns = self.cursor_ns.max(now_ns);
        if self.style.can_restart && self.percent(35) {
            let is_all = self.percent(20);
            self.restart((0..self.nodes).filter(|other| is_all || *other == node).collect());
        } else if self.style.can_repeat && self.percent(40) {
            self.repeat_episode(node);
        }
        if self.percent(55) {
            (self.round.trigger, self.round.actor) =
                (None, Some(node).filter(|_| self.rng.random_ratio(2, 3)));
            let late_ns = if self.percent(60) { 0 } else { self.rng.random_range(0..4 * self.style.hop_ns) };
            self.after(late_ns, Step::Timer(self.round.number));
        }
    }
}

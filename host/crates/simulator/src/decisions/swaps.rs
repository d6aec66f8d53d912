//! Plans the swaps that a rolling upgrade lacks: during an open call, of all nodes at once, and back to the
//! first plugin.
//!
//! They come on top of those of the nemesis or the rounds.

use rand::RngExt;

use super::planner::{Fork, Observation, Planner, Step, Steps};
use crate::Test;
use crate::nemesis::{FaultAction, Targets};
use crate::random::{Stream, uniform};

const STREAM: &str = "swaps";

/// The approximate number of extra swaps in a run. A short nemesis interval gives more.
const MIN_PER_RUN: u64 = 8;

/// The shortest mean time between swaps, which bounds their number in a run.
const MIN_GAP_NS: u64 = 10_000_000;

#[derive(Debug)]
pub(super) struct Swaps {
    nodes: usize,
    mean_gap_ns: u64,
    /// The time from which the next call that a node sends triggers a swap.
    due_ns: u64,
    rng: Stream,
}

impl Swaps {
    pub fn of(test: &Test) -> Option<Swaps> {
        test.faults.successor().is_some().then(|| Swaps {
            nodes: test.options.nodes.len(),
            mean_gap_ns: (2 * test.nemesis_interval_ns).min(test.time_limit_ns / MIN_PER_RUN).max(MIN_GAP_NS),
            due_ns: u64::MAX,
            rng: test.seed.stream(STREAM, 0),
        })
    }

    fn wait(&mut self, now_ns: u64) {
        self.due_ns = now_ns.saturating_add(uniform(&mut self.rng, self.mean_gap_ns));
    }

    fn swap(&mut self, now_ns: u64, sender: usize, steps: &mut Steps) {
        let (is_all, is_back) = (self.rng.random_ratio(1, 2), self.rng.random_ratio(1, 3));
        let nodes = (0..self.nodes).filter(|node| is_all || *node == sender);
        let action = |node| match is_back {
            true => FaultAction::SwapBack(Targets { share: None, nodes: vec![node] }),
            false => FaultAction::Swap(node),
        };
        // Space the swaps a nanosecond apart, so that a replay knows their order.
        steps.extend((now_ns + 1..).zip(nodes.map(action).map(Step::Act)));
        self.wait(now_ns);
    }
}

impl Planner for Swaps {
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps) {
        match observation {
            Observation::Start => self.wait(now_ns),
            // If no node has made a call for a whole interval between swaps, let any message trigger the
            // swap.
            Observation::Output { node, is_call }
                if now_ns >= self.due_ns.saturating_add(if is_call { 0 } else { self.mean_gap_ns }) =>
            {
                self.swap(now_ns, node, steps);
            }
            _ => {}
        }
    }

    fn fork(&mut self, fork: &Fork) {
        self.rng = fork.seed.stream(STREAM, 0);
    }
}

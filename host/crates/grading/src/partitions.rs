//! Chooses seeds by the partitions that they plan. Many of Maelstrom's random partitions cut nothing, or
//! leave an indirect route between the nodes.
//!
//! The plan depends only on the seed and the flags, so no run is needed to see it, and `--seed` alone replays
//! the chosen run.

use std::ops::Range;

use glomers_simulator::Test;
use glomers_simulator::nemesis::{FaultAction, Nemesis};
use glomers_simulator::network::Links;
use glomers_simulator::random::Seed;

/// The duration of a long partition, in seconds. With exponential back-off, a value sent as the partition
/// begins may wait twice this long, and that retry must precede the final reads. The run has no second
/// partition, because the retries could miss every healthy period.
const LONG: Range<f64> = 12.0..13.5;

/// The duration of the longest partition, in seconds. Maelstrom's partitions last less than 20 s.
const LONGEST: Range<f64> = 19.0..20.0;

/// The duration of a mid-run partition, in seconds. It exceeds a client's timeout.
const MIDDLE: Range<f64> = 8.0..11.0;

const BRIEF: Range<f64> = 0.0..1.0;

/// The minimum duration of a late or one-way partition, and of a healthy period.
const SOME_SECONDS: f64 = 3.0;

/// The limit of the seed search. If no lower seed gives a pattern, the flags are assumed to rule it out.
const MAX_SEED: u64 = 1_000_000;

/// The partitions that a run must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pattern {
    /// There is no partition.
    None,
    /// At least one link is cut.
    Any,
    /// One node is isolated for most of the load.
    Long,
    /// The cluster is split in half until the load ends, so that no later request can trigger the repair.
    Late,
    /// One node is isolated for a long time, between two healthy periods.
    Middle,
    /// One node is isolated for the longest time that Maelstrom allows.
    Longest,
    /// For some seconds, a link is cut in one direction, so requests arrive but their replies are lost.
    OneWay,
}

/// A partition that cuts at least one link. Times are seconds since the load began.
struct Cut {
    from: f64,
    /// When the partition heals, or `None` if it lasts until the load ends.
    until: Option<f64>,
    links: Links,
}

impl Pattern {
    /// The seeds, from 1 upwards, that give `test` this pattern.
    pub fn seeds(self, test: &Test) -> impl Iterator<Item = Seed> {
        (1..MAX_SEED).map(Seed).filter(move |seed| self.is_in(&cuts(test, *seed), test))
    }

    fn is_in(self, cuts: &[Cut], test: &Test) -> bool {
        let (nodes, end) = (test.options.nodes.len(), seconds(test.time_limit_ns));
        let lasts = |cut: &Cut, length: Range<f64>| length.contains(&(cut.until.unwrap_or(end) - cut.from));
        let heals = |cut: &Cut| cut.until.is_some_and(|until| until + SOME_SECONDS <= end);
        match (self, cuts) {
            (Pattern::None, []) | (Pattern::Any, [_, ..]) => true,
            (Pattern::Long, [cut]) => cut.from == 0.0 && lasts(cut, LONG) && cut.separates(1, nodes),
            // Allow a brief first partition: every plan begins with one, and in most clusters it cuts a link.
            (Pattern::Late, [first, cut]) => {
                let is_late = cut.until.is_none() && lasts(cut, SOME_SECONDS..end - SOME_SECONDS);
                lasts(first, BRIEF) && is_late && cut.separates(nodes / 2, nodes)
            }
            (Pattern::Middle, [cut]) => {
                cut.from >= SOME_SECONDS && lasts(cut, MIDDLE) && heals(cut) && cut.separates(1, nodes)
            }
            (Pattern::Longest, [cut]) => cut.from == 0.0 && lasts(cut, LONGEST) && cut.separates(1, nodes),
            (Pattern::OneWay, [cut]) => lasts(cut, SOME_SECONDS..end) && heals(cut) && cut.is_one_way(),
            _ => false,
        }
    }
}

impl Cut {
    /// Whether exactly `count` nodes are cut off from all the others, in both directions.
    fn separates(&self, count: usize, nodes: usize) -> bool {
        let is_far = |node: usize| self.links.contains(0, node);
        let far = (0..nodes).filter(|node| is_far(*node)).count();
        let is_split =
            || self.links.pairs().eq(Links::such_that(nodes, |a, b| is_far(a) != is_far(b)).pairs());
        far.min(nodes - far) == count && is_split()
    }

    fn is_one_way(&self) -> bool {
        self.links.pairs().any(|(src, dest)| !self.links.contains(dest, src))
    }
}

fn seconds(time_ns: u64) -> f64 {
    time_ns as f64 / 1e9
}

/// The partitions that a seed plans during the load.
fn cuts(test: &Test, seed: Seed) -> Vec<Cut> {
    let plan = Nemesis::new(&test.faults, test.nemesis_interval_ns, test.options.nodes.len(), seed);
    let mut cuts: Vec<Cut> = Vec::new();
    for (at_ns, action) in plan.take_while(|(at_ns, _)| *at_ns < test.time_limit_ns) {
        match (action, cuts.last_mut()) {
            (FaultAction::StartPartition(_, links), _) => {
                cuts.push(Cut { from: seconds(at_ns), until: None, links })
            }
            (FaultAction::StopPartition, Some(cut)) => cut.until = Some(seconds(at_ns)),
            _ => {}
        }
    }
    cuts.retain(|cut| cut.links.pairs().next().is_some());
    cuts
}

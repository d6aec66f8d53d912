//! Plans the differences between wall clocks that `--max-skew` allows. The clocks differ for the whole load,
//! whichever planner chooses the other faults. They do not drift, so a plugin that reads only its monotonic
//! clock notices nothing.

use rand::RngExt;

use super::planner::{Step, Steps};
use crate::Test;
use crate::nemesis::{FaultAction, Skew};
use crate::random::{Stream, log_uniform};
use crate::strategies::Plot;

const NS_PER_MS: u64 = 1_000_000;

/// The most times that the clocks are set again during the load.
const MAX_STEPS: usize = 16;

/// Plans the offsets of all clocks at the start of the load. In some runs the clocks are set again later, as a
/// time service would do.
pub(super) fn plan(test: &Test) -> Steps {
    let (most_ms, nodes) = (test.variation.max_skew_ms, test.options.nodes.len());
    let has_own_steps = matches!(test.variation.plot, Some(Plot::Takeovers { .. }));
    if most_ms == 0 || test.script.is_some() || has_own_steps {
        return Steps::new();
    }
    let rng = &mut test.seed.stream("clocks", 0);
    // A large difference exposes most of the bugs that a small one does, so prefer it.
    let spread_ms = log_uniform(rng, 1, most_ms).max(log_uniform(rng, 1, most_ms));
    let later = if rng.random_ratio(1, 3) { MAX_STEPS } else { 0 };
    let mut at_ns = 0;
    let mut step = |_| {
        let step = (at_ns, Step::Act(FaultAction::StartSkew(offsets(nodes, spread_ms, rng))));
        at_ns += rng.random_range(100 * NS_PER_MS..3_000 * NS_PER_MS);
        step
    };
    (0..=later).map(&mut step).take_while(|(at_ns, _)| *at_ns < test.time_limit_ns).collect()
}

/// Draws offsets that differ by at most `spread_ms`. One node is at an end of that range.
fn offsets(nodes: usize, spread_ms: u64, rng: &mut Stream) -> Vec<(usize, Skew)> {
    let (least, most) = (-(spread_ms as i64 / 2), spread_ms.div_ceil(2) as i64);
    let (outlier, is_ahead) = (rng.random_range(0..nodes), rng.random());
    let mut offset = |node| match (node == outlier, is_ahead) {
        (true, true) => most,
        (true, false) => least,
        (false, _) => rng.random_range(least..=most),
    };
    (0..nodes).map(|node| (node, Skew { offset_ms: offset(node), gain_ppm: 0 })).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Seed;

    #[test]
    fn no_two_clocks_differ_by_more_than_the_spread() {
        let rng = &mut Seed(1).stream("test", 0);
        for spread_ms in [1, 2, 7, 1_000] {
            let differences = (0..200).map(|_| {
                let all: Vec<i64> =
                    offsets(5, spread_ms, rng).iter().map(|(_, skew)| skew.offset_ms).collect();
                all.iter().max().unwrap().abs_diff(*all.iter().min().unwrap())
            });
            let largest = differences.max().unwrap();
            assert!((spread_ms * 9 / 10..=spread_ms).contains(&largest), "{largest} of {spread_ms}");
        }
    }
}

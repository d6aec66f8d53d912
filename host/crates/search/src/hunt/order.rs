//! The order in which a hunt tries its seeds. A few expensive early seeds would take most of a hunt's first
//! seconds, so each of them changes places with a later seed. The order depends only on the seeds, so a
//! resumed hunt continues it.

use std::collections::BTreeMap;

use glomers_simulator::random::Seed;

use super::{BATCH_RUNS, Shard};

/// The number of runs before the first postponed seed. That seed is second in its batch, because the first
/// place is reserved for a high-volume run.
const CHEAP_RUNS: u64 = 6 * BATCH_RUNS + 1;

/// Maps each position of a hunt to a seed. Unless they were exchanged, the seed equals the position.
#[derive(Default)]
pub(super) struct Order {
    exchanged: BTreeMap<u64, u64>,
}

impl Order {
    /// The order of a hunt that began at `first`, in which the shard's `expensive` seeds come later, one in
    /// each batch.
    pub fn postponing(expensive: &[Seed], first: u64, shard: Shard) -> Order {
        let first = shard.first_from(first);
        let is_own = |seed: &u64| *seed >= first && shard.first_from(*seed) == *seed;
        let mut exchanged = BTreeMap::new();
        for (batch, early) in (0..).zip(expensive.iter().map(|seed| seed.0).filter(is_own)) {
            let late = first + (CHEAP_RUNS + batch * BATCH_RUNS) * shard.count();
            exchanged.extend([(early, late), (late, early)]);
        }
        Order { exchanged }
    }

    pub fn seed_at(&self, position: u64) -> Seed {
        Seed(self.exchanged.get(&position).copied().unwrap_or(position))
    }

    /// Whether the seed at this position is a postponed one.
    pub fn is_postponed(&self, position: u64) -> bool {
        self.seed_at(position).0 < position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPENSIVE: [Seed; 4] = [Seed(48), Seed(5), Seed(13), Seed(29)];

    #[test]
    fn every_shard_tries_each_of_its_seeds_once_and_the_expensive_ones_late() {
        for shard in ["1/1", "1/2", "2/2", "1/3", "2/3", "3/3", "5/8"] {
            let shard: Shard = shard.parse().unwrap();
            let order = Order::postponing(&EXPENSIVE, 1, shard);
            let positions: Vec<u64> = (0..200).map(|run| shard.first_from(1) + run * shard.count()).collect();
            let mut seeds: Vec<u64> = positions.iter().map(|position| order.seed_at(*position).0).collect();
            assert!(
                !seeds[..CHEAP_RUNS as usize].iter().any(|seed| EXPENSIVE.contains(&Seed(*seed))),
                "{shard}"
            );
            seeds.sort_unstable();
            assert_eq!(seeds, positions, "{shard}");
        }
    }

    #[test]
    fn postponed_seeds_keep_their_given_order() {
        let order = Order::postponing(&EXPENSIVE, 1, Shard::WHOLE);
        let late = (1..1000).filter(|position| order.is_postponed(*position));
        assert_eq!(late.map(|position| order.seed_at(position)).collect::<Vec<_>>(), EXPENSIVE);
    }
}

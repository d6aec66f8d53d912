//! Finds the early seeds whose runs are so expensive that a hunt should try others first.

use glomers_simulator::Test;
use glomers_simulator::random::Seed;

use super::strategies::LAST_EARLY_SEED;
use crate::trial::Trial;

/// The operations of an expensive run. A run of rounds has about 50. Smaller runs under steady load are not postponed, so that a
/// short hunt still has some.
const EXPENSIVE_OPERATIONS: u64 = 1_000;

impl Trial {
    /// The seeds that a hunt from `first` should postpone, the cheapest first. They never include `first`, which the user may have chosen.
    pub(crate) fn expensive_seeds(&self, first: u64) -> Vec<Seed> {
        let has_cheaper_runs = self.swarm.as_ref().filter(|swarm| swarm.allows_rounds(&self.test));
        let Some(swarm) = has_cheaper_runs.filter(|_| self.subject.has_expensive_operations()) else {
            return Vec::new();
        };
        let mut runs: Vec<(u64, u64)> = (first.saturating_add(1)..=LAST_EARLY_SEED)
            .filter(|seed| !swarm.has_rounds(&self.test, Seed(*seed)))
            .map(|seed| (operations(&self.test_of(Seed(seed))), seed))
            .filter(|(operations, _)| *operations >= EXPENSIVE_OPERATIONS)
            .collect();
        runs.sort_unstable();
        runs.into_iter().map(|(_, seed)| Seed(seed)).collect()
    }
}

/// The number of operations that a run under steady load plans.
fn operations(test: &Test) -> u64 {
    (test.rate * test.time_limit_ns as f64 / 1e9).round() as u64
}

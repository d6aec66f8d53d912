//! Finds the seeds at the start of a hunt whose runs are so slow to simulate that the hunt should try other
//! seeds first.

use glomers_simulator::Test;
use glomers_simulator::random::Seed;

use super::fixed::Dimension;
use super::strategies::LAST_EARLY_SEED;
use super::usual_stretch;
use crate::trial::Trial;

/// The cost of one second of a server's background activity, such as heartbeats, expressed as a number of
/// operations.
const OPERATIONS_PER_SERVER_SECOND: f64 = 10.0;

impl Trial {
    /// Returns the seeds that a hunt starting at seed `first` should postpone, cheapest first. `first` itself
    /// is never postponed, because the user may have chosen it.
    pub(crate) fn expensive_seeds(&self, first: u64) -> Vec<Seed> {
        let has_cheaper_runs = self.swarm.as_ref().is_some_and(|swarm| swarm.allows_rounds(&self.test));
        let Some(least_cost) = self.subject.expensive_operations().filter(|_| has_cheaper_runs) else {
            return Vec::new();
        };
        let mut runs: Vec<(u64, u64)> = (first.saturating_add(1)..=LAST_EARLY_SEED)
            .map(|seed| (self.cost(&self.test_of(Seed(seed))), seed))
            .filter(|(cost, _)| *cost >= least_cost)
            .collect();
        runs.sort_unstable();
        runs.into_iter().map(|(_, seed)| Seed(seed)).collect()
    }

    /// Estimates the cost of a run, as a number of operations. A run with the `rounds` strategy has so few
    /// operations that they are not counted.
    fn cost(&self, test: &Test) -> u64 {
        let mut per_second = if test.variation.rounds.is_some() { 0.0 } else { test.rate };
        // Count a server's idle cost only if the run length varies. With a fixed length, all runs have the
        // same idle cost.
        if self.subject.has_clients()
            && self.swarm.as_ref().is_some_and(|swarm| swarm.is_free(Dimension::TimeLimit))
        {
            per_second += OPERATIONS_PER_SERVER_SECOND / usual_stretch(test) as f64;
        }
        (per_second * test.time_limit_ns as f64 / 1e9).round() as u64
    }
}

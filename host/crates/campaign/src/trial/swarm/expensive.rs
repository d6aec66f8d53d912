//! Finds the early seeds whose runs are so expensive that a hunt should try others first.

use glomers_simulator::Test;
use glomers_simulator::random::Seed;

use super::fixed::Dimension;
use super::strategies::LAST_EARLY_SEED;
use super::usual_stretch;
use crate::trial::Trial;

/// A server is also expensive while it is idle. A second of its heartbeats costs about as much as this many operations.
const OPERATIONS_PER_SERVER_SECOND: f64 = 10.0;

impl Trial {
    /// The seeds that a hunt from `first` should postpone, the cheapest first. They never include `first`, which the user may have chosen.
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

    /// The cost of a run, in operations. The few operations of rounds do not count.
    fn cost(&self, test: &Test) -> u64 {
        let mut per_second = if test.variation.rounds.is_some() { 0.0 } else { test.rate };
        // If the user has fixed the length, it makes no run more expensive than the others.
        if self.subject.has_clients()
            && self.swarm.as_ref().is_some_and(|swarm| swarm.is_free(Dimension::TimeLimit))
        {
            per_second += OPERATIONS_PER_SERVER_SECOND / usual_stretch(test) as f64;
        }
        (per_second * test.time_limit_ns as f64 / 1e9).round() as u64
    }
}

//! What a search needs from the code under test.

use std::time::Duration;

use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;
use glomers_simulator::strategies::Branch;
use glomers_simulator::{Run, Test};

/// Runs variants of one test on one subject, from any thread.
pub trait Runner: Sync {
    /// The base test, before swarm testing has randomized its options for a seed.
    fn test(&self) -> &Test;

    /// The base test with the options that swarm testing draws from `seed`.
    fn test_of(&self, seed: Seed) -> Test;

    /// Like `test_of`, but the run switches to another seed at each of `branches`.
    fn continuation_of(&self, seed: Seed, branches: &[Branch]) -> Test;

    /// Derives from `seed` a seed whose test has a high volume of operations. Returns `None` if the load is
    /// fixed.
    fn high_volume_seed(&self, seed: Seed) -> Option<Seed>;

    /// Runs a variant of the test and checks it.
    fn outcome_of(&self, test: &Test) -> Outcome;

    /// Whether the same decisions always give the same run.
    fn is_deterministic(&self) -> bool;
}

/// A run and its verdict.
pub struct Outcome {
    /// The record of the run, including its history and journal.
    pub run: Run,
    /// The checkers' results.
    pub results: Results,
    /// The wall-clock time that the run took.
    pub wall: Duration,
}

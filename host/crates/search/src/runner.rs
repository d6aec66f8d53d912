//! What a search needs from the code under test.

use std::time::Duration;

use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;
use glomers_simulator::strategies::Branch;
use glomers_simulator::{Run, Test};

/// Runs variants of one test on one subject, from any thread.
pub trait Runner: Sync {
    /// The test before any seed has varied it.
    fn test(&self) -> &Test;

    /// The test of a seed.
    fn test_of(&self, seed: Seed) -> Test;

    /// The test of a seed, continued by other seeds.
    fn continuation_of(&self, seed: Seed, branches: &[Branch]) -> Test;

    /// A seed that stands for `seed` and gives a test with a high volume of operations, if the load is free to vary.
    fn high_volume_seed(&self, seed: Seed) -> Option<Seed>;

    /// Runs a variant of the test and checks it.
    fn outcome_of(&self, test: &Test) -> Outcome;

    /// Whether the same decisions always give the same run.
    fn is_deterministic(&self) -> bool;

    /// Whether the simulator can start a node's timers before its first message.
    fn can_start_timers(&self) -> bool;
}

/// A run and its verdict.
pub struct Outcome {
    /// What happened.
    pub run: Run,
    /// What it amounts to.
    pub results: Results,
    /// How long it took, on the real clock.
    pub wall: Duration,
}

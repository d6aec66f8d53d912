//! A trial combines a test configuration with the code under test, and runs and checks it. Single tests, seed
//! sweeps and challenges all run through a trial. Command-line flags are parsed before the trial is created.

pub(crate) mod builds;
pub mod components;
pub(crate) mod declared;
mod keep;
pub mod load;
pub mod provenance;
pub mod rerun;
pub mod scenario;
pub mod spec;
pub mod swarm;

use std::sync::Arc;

use anyhow::{Result, anyhow};
use glomers_search::Runner;
use glomers_simulator::random::Seed;
use glomers_simulator::rejection::ProtocolViolations;
use glomers_simulator::schedule::Scripted;
use glomers_simulator::strategies::{Branch, MessageLoops};
use glomers_simulator::{Progress, Test};

use crate::subject::Subject;

pub use self::keep::{Keeping, Kept};
pub use self::rerun::compare;
use self::scenario::Scenario;
use self::swarm::Swarm;
pub use glomers_search::Outcome;

/// A test configuration together with the code under test. A trial and a seed determine a run.
pub struct Trial {
    /// The test configuration, with the seed of the first run.
    pub test: Test,
    /// The code under test.
    pub subject: Arc<dyn Subject>,
    /// The swarm configuration, which varies the options for each seed. `None` if all seeds use the same
    /// options.
    pub swarm: Option<Swarm>,
}

impl Trial {
    /// Creates a trial. Fails if the workload does not support the test's options.
    pub fn new(mut test: Test, subject: Arc<dyn Subject>) -> Result<Trial> {
        glomers_simulator::workload::of_test(&test).map_err(|error| anyhow!(error))?;
        if !subject.is_deterministic() {
            // Disable the detection of message loops. The host cannot see a native process's timers, so it
            // cannot tell what caused a message.
            test.variation.message_loops = Some(MessageLoops::Allow);
        }
        Ok(Trial { test, subject, swarm: None })
    }

    /// Makes this trial follow the schedule of a scenario instead of making random choices.
    pub fn replaying(self, scenario: &Scenario) -> Result<Trial> {
        let mut test = self.test_of(self.test.seed);
        // Default to warnings, because a schedule records `--protocol-violations` whenever its verdict
        // depends on that flag.
        test.variation.protocol_violations.get_or_insert(ProtocolViolations::Warn);
        test.script = Some(Arc::new(Scripted { schedule: scenario.schedule(&test)?, fork: None }));
        Ok(Trial { test, subject: self.subject, swarm: None })
    }

    /// Returns the test configuration for the given seed.
    pub fn test_of(&self, seed: Seed) -> Test {
        self.vary(&self.test, seed)
    }

    fn vary(&self, base: &Test, seed: Seed) -> Test {
        match &self.swarm {
            Some(swarm) => swarm.test(base, seed),
            None => Test { seed, ..base.clone() },
        }
    }

    /// Runs the test with the given seed, and checks the run.
    pub fn run(&self, seed: Seed, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.run_as(&self.test_of(seed), progress)
    }

    /// Runs and checks `test` instead of the trial's own test. The workload must support the options of
    /// `test`.
    pub fn run_as(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.subject.run(test, progress)
    }
}

impl Runner for Trial {
    fn test(&self) -> &Test {
        &self.test
    }

    fn test_of(&self, seed: Seed) -> Test {
        Trial::test_of(self, seed)
    }

    fn continuation_of(&self, seed: Seed, branches: &[Branch]) -> Test {
        let mut base = self.test.clone();
        base.variation.branches.extend(branches);
        self.vary(&base, seed)
    }

    fn high_volume_seed(&self, seed: Seed) -> Option<Seed> {
        self.swarm.as_ref()?.high_volume_seed(&self.test, seed)
    }

    fn outcome_of(&self, test: &Test) -> Outcome {
        self.run_as(test, &mut |_| {})
    }

    fn is_deterministic(&self) -> bool {
        self.subject.is_deterministic()
    }
}

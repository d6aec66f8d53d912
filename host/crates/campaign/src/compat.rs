//! Keeps the `Subject` enum and `Trial` struct of earlier releases working, as adapters over
//! [`subject::Subject`] and [`trial::Trial`].
//!
//! The host itself does not use the adapters. They are in this crate because released methods of the crate's
//! types take them as arguments.

use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use glomers_checker::checker::Problem;
use glomers_processes::Program;
use glomers_runtime::guest::Plugin;
use glomers_search::Runner;
use glomers_search::shrink::Shrunk;
use glomers_simulator::programs::SimulatedProgram;
use glomers_simulator::random::Seed;
use glomers_simulator::simulated::Setup;
use glomers_simulator::strategies::Branch;
use glomers_simulator::{Progress, Test};

use crate::counterexample::{Counterexample, Replay};
use crate::debug::{self, Session};
use crate::subject::plugin::PluginSubject;
use crate::subject::process::ProcessSubject;
use crate::subject::program::ProgramSubject;
use crate::trial::rerun::RecordedRun;
use crate::trial::scenario::{PluginName, Scenario};
use crate::trial::spec::TestSpec;
use crate::trial::swarm::Swarm;
use crate::trial::{self, Keeping, Outcome};
use crate::{hunt_defaults, subject};

/// The code under test.
pub enum Subject {
    /// A plugin that runs in this process, in virtual time.
    Plugin {
        /// The plugin's name and hash.
        name: PluginName,
        /// The compiled plugin that the nodes run.
        plugin: Box<Plugin>,
        /// The plugin that a swap installs, if the test has swaps.
        successor: Option<Box<Plugin>>,
        /// The limits, timeouts and settings of each node.
        setup: Setup,
    },
    /// A native program that runs as one process per node, in real time.
    Program(Program),
    /// An ordinary stdio program, compiled to WebAssembly and run in virtual time.
    SimulatedProgram {
        /// The program's path and the hash of its code.
        name: PluginName,
        /// The compiled program that the nodes run.
        program: Box<SimulatedProgram>,
    },
}

impl Subject {
    /// The name and hash of the code, if the subject runs in the simulator.
    pub fn name(&self) -> Option<&PluginName> {
        match self {
            Subject::Plugin { name, .. } | Subject::SimulatedProgram { name, .. } => Some(name),
            Subject::Program(_) => None,
        }
    }

    /// Whether the same seed or schedule always produces the same run.
    pub fn is_deterministic(&self) -> bool {
        self.current().is_deterministic()
    }

    fn current(&self) -> Arc<dyn subject::Subject> {
        match self {
            Subject::Plugin { name, plugin, successor, setup } => Arc::new(PluginSubject {
                name: name.clone(),
                plugin: Plugin::clone(plugin),
                successor: successor.as_deref().cloned(),
                setup: setup.clone(),
                optimizer: None,
            }),
            Subject::Program(program) => {
                Arc::new(ProcessSubject { program: program.clone(), plugin: None, swaps: None })
            }
            Subject::SimulatedProgram { name, program } => {
                Arc::new(ProgramSubject::new(name.clone(), SimulatedProgram::clone(program)))
            }
        }
    }
}

/// A test configuration together with the code that it tests.
pub struct Trial {
    /// The test configuration, with the seed of the first run.
    pub test: Test,
    /// The code under test.
    pub subject: Subject,
    /// The swarm configuration, which varies the options for each seed. `None` if all seeds use the same
    /// options.
    pub swarm: Option<Swarm>,
}

impl Trial {
    /// Creates a trial. Fails if the workload does not support the test's options.
    pub fn new(test: Test, subject: Subject) -> Result<Trial> {
        Ok(Trial::of(trial::Trial::new(test, subject.current())?, subject))
    }

    /// Makes this trial follow the schedule of a scenario instead of making random choices.
    pub fn replaying(self, scenario: &Scenario) -> Result<Trial> {
        Ok(Trial::of(self.current().replaying(scenario)?, self.subject))
    }

    /// Returns the test configuration for the given seed.
    pub fn test_of(&self, seed: Seed) -> Test {
        self.current().test_of(seed)
    }

    /// Runs the test with the given seed, and checks the run.
    pub fn run(&self, seed: Seed, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.current().run(seed, progress)
    }

    /// Runs and checks `test` instead of the trial's own test. The workload must support the options of
    /// `test`.
    pub fn run_as(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.subject.current().run(test, progress)
    }

    /// If the run in `outcome` is not valid, repeats it with state inspection enabled, and adds the nodes'
    /// events and states to `outcome`.
    pub fn look_inside(&self, test: &Test, outcome: &mut Outcome) {
        self.current().look_inside(test, outcome);
    }

    /// Runs a test and records every event of its nodes. If `schedule` is the schedule file of a stored run,
    /// also compares the new run with the stored run.
    pub fn run_recorded(
        &self,
        test: &Test,
        schedule: Option<&Path>,
        progress: &mut dyn FnMut(Progress),
    ) -> RecordedRun {
        self.current().run_recorded(test, schedule, progress)
    }

    fn of(trial::Trial { test, swarm, .. }: trial::Trial, subject: Subject) -> Trial {
        Trial { test, subject, swarm }
    }

    fn current(&self) -> trial::Trial {
        trial::Trial { test: self.test.clone(), subject: self.subject.current(), swarm: self.swarm.clone() }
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
        self.current().continuation_of(seed, branches)
    }

    fn high_volume_seed(&self, seed: Seed) -> Option<Seed> {
        self.current().high_volume_seed(seed)
    }

    fn outcome_of(&self, test: &Test) -> Outcome {
        self.run_as(test, &mut |_| {})
    }

    fn is_deterministic(&self) -> bool {
        self.subject.is_deterministic()
    }

    fn can_start_timers(&self) -> bool {
        self.current().can_start_timers()
    }
}

impl TestSpec {
    /// Creates a trial from a subject and a [test](Self::test) that was built from this spec. Swarm testing
    /// varies only the options that the spec does not set.
    pub fn trial(&self, test: Test, subject: Subject) -> Result<Trial> {
        Ok(Trial::of(self.trial_on(test, subject.current())?, subject))
    }
}

/// Adds a hunt's default options to `spec`, and returns the trial for the hunt. `build` creates a trial from
/// a spec.
pub fn apply(spec: &mut TestSpec, build: impl FnOnce(&TestSpec) -> Result<Trial>) -> Result<Trial> {
    let mut subject = None;
    let trial = hunt_defaults::apply(spec, |spec| {
        let trial = build(spec)?;
        let current = trial.current();
        subject = Some(trial.subject);
        Ok(current)
    })?;
    Ok(Trial::of(trial, subject.expect("the trial has been built")))
}

impl Session {
    /// Opens a debugging session: replays the trial's schedule and records every event. `command` is the
    /// command line that opens the same session again.
    pub fn open(trial: Trial, keeping: Keeping, command: String) -> Result<Session> {
        Session::open_schedule(trial, keeping, command, None)
    }

    /// Like [`Session::open`]. If `schedule` is the schedule file of a stored run, the session also warns
    /// when the replay differs from the stored run.
    pub fn open_schedule(
        trial: Trial,
        keeping: Keeping,
        command: String,
        schedule: Option<&Path>,
    ) -> Result<Session> {
        debug::open(trial.current(), keeping, command, schedule)
    }
}

impl Counterexample {
    /// Reruns a shrunk run of `spec` and stores it as a scenario that expects `problem`.
    pub fn store(
        spec: &TestSpec,
        trial: &Trial,
        keeping: Keeping,
        shrunk: Shrunk,
        problem: &Problem,
    ) -> Result<Counterexample> {
        Replay::of(spec, &trial.current(), &shrunk.candidate, &[])?.store(keeping, shrunk, problem)
    }
}

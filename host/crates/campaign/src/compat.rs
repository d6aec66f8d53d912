//! The released `Subject` enum and `Trial`, as adapters over [`subject::Subject`] and [`trial::Trial`]. The host itself does not use
//! them. They are in this crate because released methods of its types take them.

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

/// What is put to the test.
pub enum Subject {
    /// Plugins in this process and in virtual time.
    Plugin {
        /// What it is called, and how to know it again.
        name: PluginName,
        /// What nodes run.
        plugin: Box<Plugin>,
        /// For what it is swapped, if it is.
        successor: Option<Box<Plugin>>,
        /// How nodes are set up.
        setup: Setup,
    },
    /// Processes, in real time.
    Program(Program),
    /// An ordinary stdio program, compiled to WebAssembly and run in virtual time.
    SimulatedProgram {
        /// Its path, and the hash of its code.
        name: PluginName,
        /// What nodes run.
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

    /// Whether the same decisions always give the same run.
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
                swap_model: glomers_runtime::node::SwapModel::CURRENT,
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

/// A test and its subject.
pub struct Trial {
    /// The test. Its seed is that of the first run.
    pub test: Test,
    /// What is tested.
    pub subject: Subject,
    /// How the options vary between seeds, if they do.
    pub swarm: Option<Swarm>,
}

impl Trial {
    /// Fails if the workload cannot work with the test's options.
    pub fn new(test: Test, subject: Subject) -> Result<Trial> {
        Ok(Trial::of(trial::Trial::new(test, subject.current())?, subject))
    }

    /// Makes this trial follow the schedule of a scenario instead of making random choices.
    pub fn replaying(self, scenario: &Scenario) -> Result<Trial> {
        Ok(Trial::of(self.current().replaying(scenario)?, self.subject))
    }

    /// The test of a seed.
    pub fn test_of(&self, seed: Seed) -> Test {
        self.current().test_of(seed)
    }

    /// Runs the test with a seed and checks it.
    pub fn run(&self, seed: Seed, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.current().run(seed, progress)
    }

    /// Runs a variant of the test, whose options suit its workload.
    pub fn run_as(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> Outcome {
        self.subject.current().run(test, progress)
    }

    /// Adds the nodes' events and states to a run that is not valid, by running it again with inspection.
    pub fn look_inside(&self, test: &Test, outcome: &mut Outcome) {
        self.current().look_inside(test, outcome);
    }

    /// Runs a test and records every event of its nodes. If `schedule` is the file of a stored run, the result is compared with it.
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
    /// Combines a [test](Self::test) of this spec with its subject. Swarm testing varies only unset options.
    pub fn trial(&self, test: Test, subject: Subject) -> Result<Trial> {
        Ok(Trial::of(self.trial_on(test, subject.current())?, subject))
    }
}

/// Adds the defaults of a hunt to `spec` and returns its trial, which `build` creates.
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
    /// Runs a test that has a schedule, and records all of it. `command` is the command line that opens this session again.
    pub fn open(trial: Trial, keeping: Keeping, command: String) -> Result<Session> {
        Session::open_schedule(trial, keeping, command, None)
    }

    /// Like [`Session::open`]. If `schedule` is the file of a stored run, the session warns when the replay differs from that run.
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

//! Turns a request into a plan: validates it, loads its subject, and decides how its runs are stored.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use glomers_runtime::guest::Level;
use glomers_simulator::Test;
use glomers_simulator::nemesis::{Requirement, describe};
use glomers_simulator::random::Seed;
use glomers_simulator::schedule;

use super::{Loader, checks, hunt_defaults};
use crate::preparation::{self, Preparation};
use crate::subject::{Source, Subject, Transport};
use crate::targets::Target;
use crate::trial::provenance::Cause;
use crate::trial::scenario::Scenario;
use crate::trial::spec::TestSpec;
use crate::trial::{Keeping, Trial};
use crate::verdict::Criteria;

/// A front end's description of the test to run. [`Plan::new`] validates it.
#[derive(Clone, Debug)]
pub struct Request {
    /// The code that the nodes run.
    pub source: Arc<dyn Source>,
    /// The arguments of a program or an executable.
    pub arguments: Vec<OsString>,
    /// The options of the test.
    pub spec: TestSpec,
    /// The performance targets that each run must meet.
    pub targets: Vec<Target>,
    /// The seed of the first run. If `None`, a single test uses a random seed.
    pub seed: Option<Seed>,
    /// The minimum level of the plugin's log lines to keep.
    pub log_level: Level,
    /// Whether node state is recorded in valid runs too.
    pub inspect: bool,
    /// The directory of stored runs.
    pub store: PathBuf,
    /// Whether stored runs get a `report.html`.
    pub has_report: bool,
    /// The time limit of a hunt, including the preparatory runs in [`Plan::new`]. `None` selects the
    /// subject's default limit.
    pub hunt_budget: Option<Duration>,
}

impl Request {
    /// A request with the defaults of `host test`.
    pub fn new(source: Arc<dyn Source>, spec: TestSpec, store: &Path) -> Request {
        Request {
            source,
            arguments: Vec::new(),
            spec,
            targets: Vec::new(),
            seed: None,
            log_level: Level::Info,
            inspect: false,
            store: store.to_owned(),
            has_report: true,
            hunt_budget: Some(Duration::MAX),
        }
    }
}

/// The purpose for which a plan is made.
#[derive(Clone, Copy)]
pub enum Goal<'a> {
    /// An ordinary test, with one or more seeds.
    Test,
    /// A hunt. The plan adds the hunt's defaults to the options.
    Hunt,
    /// A replay. The request must already hold the scenario's options; see [`Plan::of_scenario`].
    Replay(&'a Scenario),
}

/// A validated test with its subject loaded.
pub struct Plan {
    /// The test options, including the defaults that were added for a hunt or a replay.
    pub spec: TestSpec,
    /// The test configuration and the loaded code under test.
    pub trial: Trial,
    /// The conditions that each run must meet to pass.
    pub criteria: Criteria,
    /// The settings for storing the plan's runs.
    pub keeping: Keeping,
    pub(super) request: Request,
    pub(super) preparation: Preparation,
}

impl Plan {
    /// Validates a request and loads its subject.
    pub fn new(mut request: Request, goal: Goal<'_>, loader: &dyn Loader) -> Result<Plan> {
        if let Some(defaults) = request.source.defaults().filter(|_| !matches!(goal, Goal::Replay(_))) {
            request.spec = defaults.overlay(&request.spec)?;
        }
        checks::check(&request, goal, loader)?;
        let mut spec = request.spec.clone();
        if matches!(goal, Goal::Hunt) {
            hunt_defaults::add_flags(&mut spec);
        }
        let (test, subject) = request.load(&spec, loader)?;
        let (trial, preparation) = match goal {
            Goal::Test => {
                let trial = spec.trial_on(test, subject)?;
                trial.check_declared_invariants(&request.spec)?;
                (trial, Preparation::default())
            }
            Goal::Hunt => preparation::prepare(&request, &mut spec, (test, subject), loader)?,
            // Do not check for declared invariants here, because a scenario must also replay on code that
            // declares none.
            Goal::Replay(scenario) => {
                let trial = spec.trial_on(test, subject)?.replaying(scenario)?;
                note_other_version(scenario, &*trial.subject, loader);
                note_server_faults(scenario, &trial, loader);
                (trial, Preparation::default())
            }
        };
        request.targets.iter().try_for_each(|target| target.check(&trial.test))?;
        let expect = match goal {
            Goal::Replay(scenario) => scenario.header.expect.clone(),
            Goal::Test | Goal::Hunt => None,
        };
        let criteria = Criteria { expect, targets: request.targets.clone(), ..Criteria::default() };
        let keeping = Keeping { has_report: request.has_report, ..trial.subject.keeping(&request, &spec) };
        Ok(Plan { criteria, keeping, spec, trial, request, preparation })
    }

    /// Plans a replay of `scenario` on the subject of `request`. The request's options override the
    /// scenario's options.
    pub fn of_scenario(scenario: &Scenario, request: Request, loader: &dyn Loader) -> Result<Plan> {
        let stored = loader.scenario_spec(&scenario.header.test);
        let (stored, targets) =
            stored.with_context(|| format!("the flags of {}", scenario.path.display()))?;
        let (spec, seed) = (stored.overlay(&request.spec)?, Some(Seed(scenario.header.seed)));
        let targets = [targets, request.targets.clone()].concat();
        Plan::new(Request { spec, targets, seed, ..request }, Goal::Replay(scenario), loader)
    }
}

impl Request {
    fn load(&self, spec: &TestSpec, loader: &dyn Loader) -> Result<(Test, Arc<dyn Subject>)> {
        let capabilities = self.source.capabilities();
        let workload = loader.workload(&spec.workload, spec.setup().limits)?;
        let seed = match self.seed {
            Some(seed) => seed,
            // Keep only 32 bits, so that the seed is short enough to type.
            None => Seed(getrandom::u64()? >> 32),
        };
        let mut test = spec.test(workload, seed)?;
        test.inspection.remembers |= self.inspect;
        checks::check_inspection(&test, capabilities)?;
        let subject = self.source.load(self, spec, &mut test, loader)?;
        if !spec.is_set("workload")
            && let Err(error) = test.workload.begin(&test.options)
        {
            bail!("no -w was given, so the workload is {}: {error}", spec.workload);
        }
        Ok((test, subject))
    }
}

/// Tells the user if the scenario was recorded with different code, because the replay may then differ.
/// Scenarios that expect `valid` get no note, because they are meant to test later versions.
fn note_other_version(scenario: &Scenario, subject: &dyn Subject, loader: &dyn Loader) {
    let (Some(recorded), Some(current)) = (&scenario.header.plugin, subject.name()) else { return };
    if scenario.has_code_of(subject) != Some(false) || scenario.header.expect.as_deref() == Some("valid") {
        return;
    }
    let (path, recorded, current) = (scenario.path.display(), &recorded.name, &current.name);
    loader.note(&match Cause::of(scenario, subject) {
        Some(cause @ Cause::CodeOrRules { .. }) => {
            format!("{path} was recorded with another build of {recorded}. {cause}")
        }
        _ if recorded == "." && current == "." => {
            format!("{path} was recorded with a different version of this project; this is its current code")
        }
        _ => format!(
            "{path} was recorded with a different version of {recorded}; {current} may behave differently"
        ),
    });
}

/// Tells the user if a simulated replay has faults of NATS servers, which have no effect in the simulator. A
/// schedule recorded on NATS lists those faults, but not the failed calls that they caused.
fn note_server_faults(scenario: &Scenario, trial: &Trial, loader: &dyn Loader) {
    let entries = trial.test.script.iter().flat_map(|script| &script.schedule.entries);
    let faults = schedule::faults(entries).only(|fault| describe(fault).requires == Requirement::Servers);
    if !faults.kinds().is_empty() && trial.subject.capabilities().transport == Transport::Simulated {
        loader.note(&format!(
            "{} has faults of NATS servers ({faults}), which have no effect without --on nats; to simulate \
             failing services, run a test or a hunt with --nemesis service",
            scenario.path.display()
        ));
    }
}

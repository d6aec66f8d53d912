//! Deterministic simulation testing from a `#[test]`, in the test's own process.
//!
//! `guest_sdk::testing::Simulation` has a similar API, but runs an installed `host` executable, so it does
//! not depend on wasmtime.

mod error;

use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, anyhow};
use glomers_checker::checker::{Problem, Valid};
use glomers_search::shrink::Candidate;
use glomers_simulator::random::Seed;

use crate::counterexample::what_is_wrong;
use crate::subject::Source;
use crate::subject::plugin::PluginSource;
use crate::subject::program::source_of;
use crate::trial::provenance::Cause;
use crate::trial::scenario::{self, Scenario};
use crate::trial::spec::shell::quoted;
use crate::trial::spec::{SpecError, TestSpec};
use crate::verdict::{RunResult, Verdict};
use crate::{
    Campaign, Files, Goal, HuntOptions, Inconclusive, Plan, Request, SHRINK_TIME, SweepOptions, targets,
};

pub use self::error::{Failure, SimulationError};

/// Runs a cluster of a plugin, a program or a server in virtual time, injects faults and checks the history.
///
/// A failing run is shrunk and stored. Its error prints the counterexample and a replay command.
///
/// ```no_run
/// # use glomers_campaign::simulation as host;
/// use host::Simulation;
///
/// let simulation = Simulation::new("plugins/g-set.wasm").flags("-w g-set --nemesis partition");
/// simulation.seeds(1..=20)?;
/// simulation.hunt(200)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// Errors distinguish a bug in the plugin from a test that could not run:
///
/// ```
/// # use glomers_campaign::simulation as host;
/// use host::{Simulation, SimulationError};
///
/// let result = Simulation::new("missing.wasm").flags("-w echo").seeds(1..=1);
/// assert!(matches!(result, Err(SimulationError::Setup(_))));
/// ```
#[derive(Clone, Debug)]
#[must_use = "call `seeds`, `hunt` or `scenarios` to run the simulation"]
pub struct Simulation {
    /// The code under test, or the error from reading the `[server]` table of a TOML file.
    source: Result<Arc<dyn Source>, String>,
    arguments: Vec<OsString>,
    spec: Result<TestSpec, SpecError>,
    store: PathBuf,
}

impl Simulation {
    /// A simulation of the plugin component at this path, with the defaults of `host test`.
    pub fn new(plugin: impl Into<PathBuf>) -> Simulation {
        Simulation::of(Ok(Arc::new(PluginSource(absolute(&plugin.into())))))
    }

    /// A simulation of an ordinary Maelstrom program or a server, as with `--program`. The path is a program's source, a WASI
    /// command, or a TOML file with a `[server]` table.
    pub fn program(path: impl Into<PathBuf>) -> Simulation {
        Simulation::of(source_of(absolute(&path.into()).into()).map_err(|error| format!("{error:#}")))
    }

    fn of(source: Result<Arc<dyn Source>, String>) -> Simulation {
        Simulation { source, arguments: Vec::new(), spec: Ok(TestSpec::default()), store: "store".into() }
    }

    /// Adds command-line arguments for a [program](Self::program).
    pub fn program_arguments(
        mut self,
        arguments: impl IntoIterator<Item = impl Into<OsString>>,
    ) -> Simulation {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Adds the options that are set in `spec`. In these options, refer to workload components and swapped-in
    /// plugins by their paths.
    pub fn spec(self, spec: &TestSpec) -> Simulation {
        let add = |base: TestSpec| {
            let mut all = base.overlay(spec)?;
            if let (Some(earlier), Some(later)) = (&base.nemesis, &spec.nemesis) {
                all.nemesis = Some(earlier.followed_by(later));
            }
            Ok(all)
        };
        Simulation { spec: self.spec.and_then(add), ..self }
    }

    /// Adds options of a [`TestSpec`], written as flags. Errors are reported when the simulation runs.
    pub fn flags(self, flags: &str) -> Simulation {
        match flags.parse() {
            Ok(spec) => self.spec(&spec),
            Err(error) => Simulation { spec: self.spec.and(Err(error)), ..self },
        }
    }

    /// Sets the directory for failing runs. The default is `store`.
    pub fn store(self, directory: impl Into<PathBuf>) -> Simulation {
        Simulation { store: directory.into(), ..self }
    }

    /// Runs the test with each seed, like `host test --seeds`, and shrinks the first invalid run.
    pub fn seeds(&self, seeds: RangeInclusive<u64>) -> Result<(), SimulationError> {
        let (first, last) = (*seeds.start(), *seeds.end());
        let plan = Plan::new(Request { seed: Some(Seed(first)), ..self.request()? }, Goal::Test, &Files)?;
        let options = SweepOptions {
            first,
            count: if seeds.is_empty() { 0 } else { (last - first).saturating_add(1) },
            stops_at_first: true,
            replay: &|seed| {
                let parts = [
                    "host test".to_owned(),
                    format!("{} --seed {seed}", plan.spec),
                    subject_flags(&plan.request),
                ];
                parts.join(" ")
            },
        };
        let sweep = Campaign::new(&plan).sweep(&options)?;
        let verdict = sweep.verdict();
        let Some(failure) = sweep.failures.iter().find(|failure| failure.verdict == verdict) else {
            let reason = "too few operations succeeded".to_owned();
            return if verdict.is_pass() { Ok(()) } else { Err(SimulationError::Inconclusive(reason)) };
        };
        let seed = failure.seed;
        match &failure.problem {
            Some(problem) if verdict.is_failure() => {
                let run = Candidate::of(&plan.trial.test_of(seed), &plan.trial.run(seed, &mut |_| {}));
                fail(&plan, run, problem.clone())
            }
            _ => Err(without_verdict(verdict, format!("seed {seed}: {}", failure.reason))),
        }
    }

    /// Tries up to `runs` runs with randomized options and faults, like `host hunt`, and shrinks the first finding.
    pub fn hunt(&self, runs: u64) -> Result<(), SimulationError> {
        let plan = Plan::new(self.request()?, Goal::Hunt, &Files)?;
        let options = HuntOptions { runs: Some(runs), stops_at_first: true, ..HuntOptions::default() };
        let mut hunt = Campaign::new(&plan).hunt(&options, &Files)?;
        match (hunt.findings.pop(), hunt.inconclusive) {
            (Some(found), _) => fail(&plan, found.candidate, found.problem),
            (None, Some(Inconclusive { reason, causes })) => {
                Err(SimulationError::Inconclusive([vec![reason], causes].concat().join("\n  ")))
            }
            (None, None) if runs == 0 => Err(SimulationError::Inconclusive("there were no runs".to_owned())),
            (None, None) => hunt.doubt.map_or(Ok(()), |(seed, doubt)| {
                Err(SimulationError::Inconclusive(format!("seed {seed}: {doubt}")))
            }),
        }
    }

    /// Replays the scenario files that match a glob pattern and checks each against its `expect` field and its targets.
    ///
    /// This simulation's subject and options override those in the files.
    pub fn scenarios(&self, pattern: &str) -> Result<(), SimulationError> {
        scenario::paths(&[pattern.to_owned()])?.into_iter().try_for_each(|path| self.scenario(path))
    }

    fn scenario(&self, path: PathBuf) -> Result<(), SimulationError> {
        let (request, scenario) = (self.request()?, Scenario::read(&path)?);
        let (header, overrides) = (&scenario.header, request.spec.to_string());
        let plan = Plan::of_scenario(&scenario, request, &Files)?;
        let RunResult { outcome, verdict } = Campaign::new(&plan).run(&plan.trial.test, &mut |_| {});
        let (results, expected) = (&outcome.results, header.expect.as_deref().unwrap_or("valid"));
        let description = match verdict {
            _ if verdict.is_pass() => return Ok(()),
            _ if !verdict.is_failure() => {
                return Err(without_verdict(verdict, format!("{}: {}", path.display(), results.reason())));
            }
            Verdict::Missed => {
                targets::explain(&plan.criteria.targets, &plan.trial.test, &outcome).join("\n  ")
            }
            _ if results.valid == Valid::True => format!("expected {expected}, got valid"),
            _ => format!("expected {expected}, got {}", results.reason()),
        };
        let cause = Cause::of_other_release(&scenario, &*plan.trial.subject);
        let description = description + &cause.map(|cause| format!("\n  {cause}")).unwrap_or_default();
        let mut replay = vec![replay(&path), overrides, subject_flags(&plan.request)];
        replay.retain(|part| !part.is_empty());
        Err(SimulationError::Failed(Box::new(Failure {
            problem: what_is_wrong(&outcome),
            seed: header.seed,
            description: format!("{}: {description}", path.display()),
            replay: replay.join(" "),
            schedule: path,
        })))
    }

    fn request(&self) -> Result<Request, SimulationError> {
        let source = self.source.clone().map_err(anyhow::Error::msg)?;
        let request = Request::new(source, self.spec.clone()?, &self.store);
        Ok(Request { arguments: self.arguments.clone(), ..request })
    }
}

/// Returns the last arguments of a replay command: the flag that selects the subject, and the program's own
/// arguments.
fn subject_flags(request: &Request) -> String {
    let (flag, path) = request.source.flag();
    let words: String =
        request.arguments.iter().map(|word| format!(" {}", quoted(&word.to_string_lossy()))).collect();
    let separator = if words.is_empty() { "" } else { " --" };
    format!("{flag} {}{separator}{words}", quoted(&path.to_string_lossy()))
}

/// The error for a verdict that is neither a pass nor a failure.
fn without_verdict(verdict: Verdict, reason: String) -> SimulationError {
    match verdict {
        Verdict::NotRun => anyhow!(reason).into(),
        _ => SimulationError::Inconclusive(reason),
    }
}

/// Shrinks and stores a failing run, and returns it as an error.
fn fail(plan: &Plan, run: Candidate, problem: Problem) -> Result<(), SimulationError> {
    let seed = run.test.seed.0;
    let counterexample = Campaign::new(plan)
        .shrink(run, &problem, SHRINK_TIME)
        .with_context(|| format!("seed {seed} failed with {problem}, but the run could not be stored"))?;
    let (description, schedule) = (counterexample.narrative(), counterexample.schedule());
    let failure = Failure { problem: Some(problem), seed, description, replay: replay(&schedule), schedule };
    Err(SimulationError::Failed(Box::new(failure)))
}

fn replay(schedule: &Path) -> String {
    format!("host test --schedule {}", quoted(&absolute(schedule)))
}

/// Makes a path absolute for a replay command. Cargo runs tests in the package directory, but the user may
/// run the command from another directory.
fn absolute(path: &Path) -> String {
    std::path::absolute(path).as_deref().unwrap_or(path).display().to_string()
}

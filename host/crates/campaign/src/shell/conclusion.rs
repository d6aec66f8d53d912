//! Finishes and checks a live run, or saves it as a scenario.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use glomers_checker::checker::Valid;
use glomers_protocol::HOST;
use glomers_report::store;
use glomers_search::shrink::Candidate;
use glomers_simulator::Run;
use glomers_simulator::live::Live;
use glomers_simulator::schedule::{Entry, Names};
use glomers_simulator::versions::Version;
use glomers_simulator::workload::Workload;
use glomers_toolchains::from_here;
use tempfile::NamedTempFile;

use super::{Loaded, STACK_BYTES, Session, Shell};
use crate::counterexample::what_is_wrong;
use crate::trial::scenario::{self, Header, PluginName, Scenario};
use crate::trial::spec::TestSpec;
use crate::trial::spec::shell::quoted_path;
use crate::trial::{Kept, Outcome, builds};
use crate::verdict::{RunResult, Verdict};
use crate::{Campaign, Plan, Request, subject};

/// A finished shell run with its verdict.
pub struct Conclusion {
    /// A plan with the same options and duration as the live run, which is used to check and store the run.
    pub plan: Plan,
    /// The run's outcome and verdict.
    pub result: RunResult,
}

impl Conclusion {
    pub(super) fn of(plan: Plan, workload: &dyn Workload, mut run: Run) -> Conclusion {
        let test = &plan.trial.test;
        plan.trial.subject.retry_failed_start(test, &mut run);
        let outcome =
            Outcome { results: subject::check(test, workload, &mut run), run, wall: Duration::ZERO };
        Conclusion { result: RunResult { verdict: plan.criteria.judge(test, &outcome), outcome }, plan }
    }

    /// Stores the run, together with every plugin build that was loaded during it. A run that is not valid is
    /// first replayed for its node states, because a later release may be unable to reproduce them.
    pub fn store(self) -> Result<Kept> {
        let Conclusion { plan: Plan { trial, keeping, .. }, mut result } = self;
        if result.outcome.results.valid != Valid::True {
            let test = Candidate::of(&trial.test, &result.outcome).scripted();
            trial.look_inside(&test, &mut result.outcome);
        }
        let replay = |folder: &Path| {
            let schedule = store::file::find(&folder.join(scenario::NAME));
            format!("{HOST} test --schedule {}", quoted_path(from_here(&schedule)))
        };
        result.store_with(&keeping, &trial.test, trial.test.seed, replay, &[])
    }
}

/// Runs the final phases of a live run. Returns the run and a plan for replaying it. The plan has the run's
/// options, but an empty schedule.
pub(super) fn finish(shell: &Shell, plan: &Plan, live: Live<'_>) -> Result<(Plan, Run)> {
    let replay = replay_plan(shell, plan, &text(plan, &header(plan, &live), Vec::new())?)?;
    let run = live.finish(&replay.trial.test);
    Ok((replay, run))
}

impl Session<'_, '_> {
    /// Saves the run so far as a scenario that expects the run's current verdict.
    ///
    /// The live run must continue, so the verdict comes from a separate replay. If the current build of
    /// `--plugin` is the only build that the nodes have run, the scenario refers to that plugin instead of a
    /// copy of the build. The scenario then also tests later versions of the plugin.
    pub(super) fn save(&mut self, file: &Path) -> Result<()> {
        ensure!(!file.exists(), "{} already exists; choose another name", file.display());
        let (mut header, entries) = (header(self.plan, &self.live), self.live.schedule());
        let replay = replay_plan(self.shell, self.plan, &text(self.plan, &header, entries.clone())?)?;
        if builds_of(self.plan) == self.sources.own.as_slice() {
            let name = self.shell.request.source.flag().1.display().to_string();
            header.plugin = Some(PluginName { name, hash: None });
        }
        let (given_up, (sender, receiver)) = (Arc::clone(&replay.trial.test.given_up), channel());
        let run = move || drop(sender.send(Campaign::new(&replay).run(&replay.trial.test, &mut |_| {})));
        thread::Builder::new().stack_size(STACK_BYTES).spawn(run)?;
        if self.console.is_interactive() {
            self.console.inform("replaying the run so far, to find its verdict");
        }
        let result = self.wait_for(&receiver);
        given_up.store(true, Relaxed);
        let RunResult { outcome, verdict } = result.context("the run was not saved")?;
        let problem = what_is_wrong(&outcome).filter(|_| verdict.is_failure()).map(|it| it.to_string());
        header.expect = if verdict <= Verdict::Unproven { Some("valid".to_owned()) } else { problem };
        let write = || -> Result<()> {
            builds::copy(&mut header.plugin, &mut header.test, file.parent().unwrap_or(file))?;
            Ok(File::create_new(file)?.write_all(&text(self.plan, &header, entries)?)?)
        };
        write().with_context(|| format!("cannot write {}", file.display()))
    }
}

fn builds_of(plan: &Plan) -> Vec<Version> {
    plan.trial.test.variation.versions.builds.to_vec()
}

fn replay_plan(shell: &Shell, plan: &Plan, scenario: &[u8]) -> Result<Plan> {
    let file =
        NamedTempFile::new_in(&shell.scratch).and_then(|mut file| file.write_all(scenario).map(|()| file));
    let file = file.with_context(|| format!("cannot write to {}", shell.scratch.display()))?;
    let loader = Loaded { workload: &shell.workload, builds: builds_of(plan) };
    let request = Request { spec: TestSpec::default(), ..plan.request.clone() };
    Plan::of_scenario(&Scenario::read(file.path())?, request, &loader)
}

fn header(plan: &Plan, live: &Live<'_>) -> Header {
    let (mut spec, builds) = (plan.spec.clone(), builds_of(plan));
    // Add a margin, so that the load ends after the last schedule entry despite rounding errors.
    spec.time_limit = (live.now_ns() / 1_000_000 + 2) as f64 / 1e3;
    if builds.len() > 1 {
        spec.build = builds.into_iter().map(|build| build.name).collect();
    }
    plan.trial.subject.keeping(&plan.request, &spec).header(plan.trial.test.seed)
}

fn text(plan: &Plan, header: &Header, entries: Vec<Entry>) -> Result<Vec<u8>> {
    let (mut text, test) = (Vec::new(), &plan.trial.test);
    let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
    scenario::write(&mut text, header, Names::new(&test.options, &*workload), entries.into_iter())?;
    Ok(text)
}

//! Turns a live run into a scenario, and replays it to get its verdict.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::HOST;
use glomers_report::store;
use glomers_simulator::live::Live;
use glomers_simulator::schedule::Names;
use glomers_simulator::versions::Builds;
use glomers_toolchains::from_here;

use super::{Loaded, Shell};
use crate::counterexample::what_is_wrong;
use crate::trial::scenario::{self, Header, PluginName, Scenario};
use crate::trial::spec::TestSpec;
use crate::trial::spec::shell::quoted_path;
use crate::trial::{Kept, builds};
use crate::verdict::{RunResult, Verdict};
use crate::{Campaign, Plan, Request};

const DIVERGENCE: &str = "the replay that was checked differs from the live run; `inspect` may have a side \
    effect, or a handler came close to --event-timeout";

/// The checked replay of a live run.
pub struct Conclusion {
    /// The plan of the replay.
    pub plan: Plan,
    /// Its outcome and verdict.
    pub result: RunResult,
}

impl Conclusion {
    /// Stores the run with all of its builds.
    pub fn store(self) -> Result<Kept> {
        let Conclusion { plan: Plan { trial, keeping, .. }, mut result } = self;
        trial.look_inside(&trial.test, &mut result.outcome);
        let replay = |folder: &Path| {
            let schedule = store::file::find(&folder.join(scenario::NAME));
            format!("{HOST} test --schedule {}", quoted_path(from_here(&schedule)))
        };
        result.store_with(&keeping, &trial.test, trial.test.seed, replay, &[])
    }
}

impl Shell {
    /// Replays the run so far, followed by the final phase of any test.
    pub(super) fn check(&self, plan: &Plan, live: &Live<'_>) -> Result<Conclusion> {
        let file = self.scratch.join(scenario::NAME);
        fs::write(&file, text(header(plan, live), plan, live)?)
            .with_context(|| format!("cannot write {}", file.display()))?;
        let builds = Builds::of(&plan.trial.test.variation.versions).to_vec();
        let request = Request { spec: TestSpec::default(), ..plan.request.clone() };
        let plan = Plan::of_scenario(
            &Scenario::read(&file)?,
            request,
            &Loaded { workload: &self.workload, builds },
        )?;
        let mut result = Campaign::new(&plan).run(&plan.trial.test, &mut |_| {});
        if !live.is_repeated_by(&result.outcome.run) {
            let results = &mut result.outcome.results;
            results.unjudged.push(Finding::overall(Anomaly::UnstableInspection, DIVERGENCE.to_owned()));
            results.valid = Valid::worst([results.valid, Valid::Unknown]);
            result.verdict = Verdict::of(results);
        }
        Ok(Conclusion { plan, result })
    }

    /// Writes the run so far as a scenario that expects its current result. If the nodes have run nothing but
    /// `--plugin`, the scenario names that, so that it tests later versions too.
    pub(super) fn save(&self, plan: &Plan, live: &Live<'_>, is_own: bool, file: &Path) -> Result<()> {
        ensure!(!file.exists(), "{} already exists; choose another name", file.display());
        let RunResult { outcome, verdict } = self.check(plan, live)?.result;
        let problem =
            what_is_wrong(&outcome).filter(|_| verdict.is_failure()).map(|problem| problem.to_string());
        let expect = if verdict.is_pass() { Some("valid".to_owned()) } else { problem };
        let mut header = Header { expect, ..header(plan, live) };
        if is_own {
            header.plugin =
                Some(PluginName { name: self.request.source.flag().1.display().to_string(), hash: None });
        }
        let write = || -> Result<()> {
            builds::copy(&mut header.plugin, &mut header.test, file.parent().unwrap_or(file))?;
            Ok(File::create_new(file)?.write_all(&text(header, plan, live)?)?)
        };
        write().with_context(|| format!("cannot write {}", file.display()))
    }
}

fn header(plan: &Plan, live: &Live<'_>) -> Header {
    let (mut spec, test) = (plan.spec.clone(), &plan.trial.test);
    // The load must end after the last entry, however the seconds are rounded.
    spec.time_limit = (live.now_ns() / 1_000_000 + 2) as f64 / 1e3;
    let builds = Builds::of(&test.variation.versions).to_vec();
    if builds.len() > 1 {
        spec.build = builds.into_iter().map(|build| build.name).collect();
    }
    plan.trial.subject.keeping(&plan.request, &spec).header(test.seed)
}

fn text(mut header: Header, plan: &Plan, live: &Live<'_>) -> Result<Vec<u8>> {
    let (mut text, test) = (Vec::new(), &plan.trial.test);
    let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
    header.record_models(test, &*workload);
    scenario::write(&mut text, &header, Names::new(&test.options, &*workload), live.schedule().into_iter())?;
    Ok(text)
}

//! Turns a live run into a scenario, and replays it to get its verdict.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::HOST;
use glomers_report::store;
use glomers_simulator::schedule::Names;
use glomers_toolchains::from_here;

use super::{Loaded, Session};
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

impl Session<'_, '_> {
    /// Replays the run so far, followed by the final phase of any test.
    pub(super) fn check(&self) -> Result<Conclusion> {
        let (file, text) = (self.shell.scratch.join(scenario::NAME), self.text(self.header())?);
        fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
        let loader = Loaded { workload: &self.shell.workload, builds: self.builds().to_vec() };
        let request = Request { spec: TestSpec::default(), ..self.plan.request.clone() };
        let plan = Plan::of_scenario(&Scenario::read(&file)?, request, &loader)?;
        let mut result = Campaign::new(&plan).run(&plan.trial.test, &mut |_| {});
        if !self.live.is_repeated_by(&result.outcome.run) {
            let results = &mut result.outcome.results;
            results.unjudged.push(Finding::overall(Anomaly::UnstableInspection, DIVERGENCE.to_owned()));
            results.valid = Valid::worst([results.valid, Valid::Unknown]);
            result.verdict = Verdict::of(results);
        }
        Ok(Conclusion { plan, result })
    }

    /// Writes the run so far as a scenario that expects its current result. If the nodes have run nothing but
    /// `--plugin`, the scenario names that, so that it tests later versions too.
    pub(super) fn save(&self, file: &Path) -> Result<()> {
        ensure!(!file.exists(), "{} already exists; choose another name", file.display());
        let RunResult { outcome, verdict } = self.check()?.result;
        let problem =
            what_is_wrong(&outcome).filter(|_| verdict.is_failure()).map(|problem| problem.to_string());
        let expect = if verdict.is_pass() { Some("valid".to_owned()) } else { problem };
        let mut header = Header { expect, ..self.header() };
        if self.builds().to_vec() == self.plugins.own.as_slice() {
            let name = self.shell.request.source.flag().1.display().to_string();
            header.plugin = Some(PluginName { name, hash: None });
        }
        let write = || -> Result<()> {
            builds::copy(&mut header.plugin, &mut header.test, file.parent().unwrap_or(file))?;
            Ok(File::create_new(file)?.write_all(&self.text(header)?)?)
        };
        write().with_context(|| format!("cannot write {}", file.display()))
    }

    fn header(&self) -> Header {
        let (plan, mut spec, builds) = (self.plan, self.plan.spec.clone(), self.builds().to_vec());
        // The load must end after the last entry, however the seconds are rounded.
        spec.time_limit = (self.live.now_ns() / 1_000_000 + 2) as f64 / 1e3;
        if builds.len() > 1 {
            spec.build = builds.into_iter().map(|build| build.name).collect();
        }
        plan.trial.subject.keeping(&plan.request, &spec).header(plan.trial.test.seed)
    }

    fn text(&self, mut header: Header) -> Result<Vec<u8>> {
        let (mut text, test, entries) = (Vec::new(), &self.plan.trial.test, self.live.schedule());
        let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
        header.record_models(test, &*workload);
        scenario::write(&mut text, &header, Names::new(&test.options, &*workload), entries.into_iter())?;
        Ok(text)
    }
}

//! Selects the problem to shrink, and stores the shrunk run as a scenario, with a timeline that describes its
//! events.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Result, ensure};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Problem};
use glomers_protocol::HOST;
use glomers_report::{findings, store, story};
use glomers_search::shrink::{Candidate, Shrunk};
use glomers_simulator::Test;
use glomers_simulator::results::{Conditions, Verdict};
use glomers_toolchains::from_here;

use crate::trial::spec::TestSpec;
use crate::trial::spec::shell::quoted_path;
use crate::trial::{Keeping, Kept, Outcome, Trial, scenario};
use crate::verdict::RunResult;

/// Returns the most serious problem of a run. Shrinking looks for smaller runs that have the same problem.
pub fn what_is_wrong(outcome: &Outcome) -> Option<Problem> {
    outcome.results.gravest().map(Finding::problem)
}

/// Returns an explanation if runs with this problem must not be shrunk.
///
/// "No operation succeeded" is such a problem: shrinking could reduce the run to one `cas` on an empty store,
/// which fails on a correct system too.
pub fn why_large(problem: &Problem) -> Option<String> {
    (problem.kind == Anomaly::NoSuccess).then(|| {
        format!(
            "{problem}: not shrunk, because removing operations makes \"no operation succeeded\" \
             trivially true; the verdict lists the errors that nodes returned"
        )
    })
}

/// A shrunk failing run that has been stored.
pub struct Counterexample {
    /// A description of the anomaly, with a remedy if one is known.
    pub text: String,
    /// The events of the run, one sentence each.
    pub story: Vec<String>,
    /// The stored files.
    pub kept: Kept,
    /// The shrinker's result: the smallest run that it found, and its statistics.
    pub shrunk: Shrunk,
}

impl Counterexample {
    /// The path of the schedule file that replays the counterexample.
    pub fn schedule(&self) -> PathBuf {
        schedule_in(&self.kept.folder)
    }

    /// Returns the description of the anomaly, followed by the timeline with one event per line.
    pub fn narrative(&self) -> String {
        let events: String = self.story.iter().map(|event| findings::line("    ", event)).collect();
        let heading = if events.is_empty() { "" } else { "\n  timeline:\n" };
        format!("{}{heading}{}", self.text, events.trim_end())
    }
}

fn schedule_in(folder: &Path) -> PathBuf {
    store::file::find(&folder.join(scenario::NAME))
}

/// A run of a shrinking candidate, executed exactly as `host test --schedule` will replay it.
pub(crate) struct Replay {
    /// The options that the scenario file will record.
    spec: TestSpec,
    test: Test,
    pub outcome: Outcome,
}

impl Replay {
    /// Runs `candidate`, which was derived from `spec`.
    ///
    /// The test is rebuilt from the flags that the scenario will record, so that the stored run matches a
    /// later replay. Otherwise, for example, the history would still show the healing of a fault that
    /// shrinking has removed.
    ///
    /// `known` holds the [fingerprints](crate::trial::rerun::fingerprint) of earlier runs. A matching
    /// fingerprint proves that inspecting node states did not change this run, which saves a second run
    /// without inspection.
    pub fn of(
        spec: &TestSpec,
        trial: &Trial,
        candidate: &Candidate,
        known: &[blake3::Hash],
    ) -> Result<Replay> {
        let original = candidate.scripted();
        let spec = spec.for_schedule(&original);
        let mut test = spec.test(original.workload, original.seed)?;
        (test.script, test.given_up) = (original.script, original.given_up);
        test.inspection.remembers |= original.inspection.remembers;
        // `spec.test` does not set these fields. A real replay fills them in when it loads its subject, so
        // copy them here.
        test.inspection.invariants = original.inspection.invariants;
        test.variation.versions = original.variation.versions;
        test.variation.settings = original.variation.settings;
        test.variation.environment = original.variation.environment;
        // Do not spend time optimizing the code for a single run, because the user is waiting for the result.
        let _limit = trial.subject.limit_optimization(Duration::ZERO);
        let outcome = trial.run_with_states(&test, known);
        ensure!(!test.given_up.load(Relaxed), "the run was cancelled");
        Ok(Replay { spec, test, outcome })
    }

    /// Stores the run as a scenario that expects `problem`.
    pub fn store(self, mut keeping: Keeping, shrunk: Shrunk, problem: &Problem) -> Result<Counterexample> {
        let Replay { spec, test, outcome } = self;
        let finding = outcome.results.violations.iter().find(|finding| finding.problem() == *problem);
        let mut text = match finding {
            // The timeline has the operations.
            Some(finding) => findings::violation("", finding, None),
            None => problem.kind.title().to_owned(),
        };
        if problem.kind.is_mere_unavailability() {
            // If the problem is only that operations failed, add the nodes' error replies to the description,
            // because they give the reason.
            let errors =
                outcome.results.errors.findings.iter().find(|finding| finding.kind == Anomaly::ErrorReply);
            text.extend(errors.map(|finding| findings::line("  ", &finding.text)));
        }
        // The remedy is that of the most serious violation.
        if finding.is_some() && finding == outcome.results.gravest() {
            text += &glomers_report::diagnosis::help(&outcome.results);
        }
        text.truncate(text.trim_end().len());
        keeping.flags = spec.to_string();
        keeping.expect = Some(problem.to_string());
        keeping.is_looked_at = true;
        let replay = |folder: &Path| {
            format!("{HOST} test --schedule {}", quoted_path(from_here(&schedule_in(folder))))
        };
        let verdict = Verdict::decide(&outcome.results, Conditions::default());
        let kept = RunResult { outcome, verdict }.store_with(&keeping, &test, test.seed, replay, &[])?;
        let story = kept.recording.as_ref().map(story::timeline).unwrap_or_default();

        Ok(Counterexample { text, story, kept, shrunk })
    }
}

//! Selects the problem to shrink, and stores the shrunk run as a scenario with a narrated trace.

use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Result, ensure};

use super::shrink::Shrunk;
use crate::checker::verdict::Finding;
use crate::checker::{Anomaly, Problem};
use crate::report::{store, story};
use crate::trial::spec::TestSpec;
use crate::trial::{Keeping, Kept, Outcome, Trial, scenario};

/// What to look for in smaller runs.
pub fn what_is_wrong(outcome: &Outcome) -> Option<Problem> {
    outcome.results.gravest().map(Finding::problem)
}

/// Why runs that show this are not made small, if that is so. One `cas` on an empty store succeeds nowhere.
pub fn why_large(problem: &Problem) -> Option<String> {
    (problem.kind == Anomaly::NoSuccess).then(|| {
        format!(
            "{problem}: not made small, because the fewer operations there are, the less it means that none succeeded; the verdict says \
             what nodes answered"
        )
    })
}

/// A shrunk failing run that has been stored.
pub struct Counterexample {
    /// A description of the anomaly.
    pub text: String,
    /// The events of the run, one sentence each.
    pub story: Vec<String>,
    /// The stored files.
    pub kept: Kept,
    /// The result of shrinking.
    pub shrunk: Shrunk,
}

impl Counterexample {
    /// Reruns a shrunk run of `spec` and stores it as a scenario that expects `problem`.
    pub fn store(
        spec: &TestSpec,
        trial: &Trial,
        mut keeping: Keeping,
        shrunk: Shrunk,
        problem: &Problem,
    ) -> Result<Counterexample> {
        let test = shrunk.candidate.scripted();
        let mut outcome = trial.run_as(&test, &mut |_| {});
        trial.look_inside(&test, &mut outcome);
        ensure!(!test.given_up.load(Relaxed), "nobody waits for it any more");
        let finding = outcome.results.violations.iter().find(|finding| finding.problem() == *problem);
        let text = finding.map(|finding| finding.rest().to_owned()).unwrap_or_default();
        // What nodes answered instead often says why.
        let answered =
            outcome.results.errors.findings.iter().find(|finding| finding.kind == Anomaly::ErrorReply);
        let answered = answered.map(|finding| format!("\n  {}", finding.text)).unwrap_or_default();
        let liveness =
            finding.filter(|finding| matches!(finding.kind, Anomaly::NoProgress | Anomaly::NotConverged));
        let details = liveness.iter().flat_map(|finding| &finding.details).map(|line| format!("\n  {line}"));
        let answered = if liveness.is_some() { details.collect() } else { answered };
        keeping.flags = spec.for_schedule(&test).to_string();
        keeping.expect = Some(problem.to_string());
        keeping.is_looked_at = true;
        let kept =
            keeping.keep(&test, test.seed, "host test --schedule schedule.json".to_owned(), outcome)?;
        let story = kept.recording.as_ref().map(story::timeline).unwrap_or_default();
        let text = format!("{}: {text}{answered}", problem.kind.title());
        Ok(Counterexample { text, story, kept, shrunk })
    }

    /// Its schedule, by which it can be done again.
    pub fn schedule(&self) -> PathBuf {
        store::file::find(&self.kept.folder.join(scenario::NAME))
    }

    /// The description followed by the numbered events, one per line.
    pub fn narrative(&self) -> String {
        let events = (1..).zip(&self.story).map(|(nth, sentence)| format!("\n  {nth}. {sentence}"));
        self.text.clone() + &events.collect::<String>()
    }
}

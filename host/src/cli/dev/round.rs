//! Runs the tests of one `host dev` round, compares their metrics with the previous round, and explains the
//! first failure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use glomers_campaign::counterexample::{what_is_wrong, why_large};
use glomers_campaign::targets::{self, Figure};
use glomers_campaign::trial::{Outcome, scenario};
use glomers_campaign::verdict::{RunResult, Verdict};
use glomers_campaign::{Campaign, Goal, Plan};
use glomers_checker::checker::verdict::seconds;
use glomers_checker::checker::{Problem, Valid};
use glomers_protocol::HOST;
use glomers_report::findings::{self, counted};
use glomers_report::recording::Recording;
use glomers_report::{abort, diagnosis};
use glomers_runtime::guest::TrapCause;
use glomers_search::MAX_EVENTS;
use glomers_search::shrink::Candidate;
use glomers_simulator::Test;
use glomers_simulator::inspection::state_check::{self, UNSAVABLE_STATE};
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use super::changes::Interrupt;
use super::project::TestEntry;
use crate::cli::host_test::replay::next_step;
use crate::cli::host_test::scenarios::{self, Ready};
use crate::cli::host_test::shrinking::Failure;
use crate::cli::{build_log, host_test};

/// The time limit for shrinking a failure. A save also cancels shrinking.
const SHRINK_BUDGET: Duration = Duration::from_secs(10);

/// The maximum number of failing seeds to list.
const MAX_LISTED_SEEDS: usize = 5;

/// The metrics that are compared between rounds.
const METRICS: [Figure; 4] =
    [Figure::MsgsPerOp, Figure::StableMedianMs, Figure::StableMaxMs, Figure::SlowestMs];

/// One test's row in the table of results.
pub(super) struct TestSummary {
    /// The test's flags, as the user wrote them.
    pub words: String,
    /// Whether every seed passed.
    pub has_passed: bool,
    /// The metrics of a passing test, or a summary of its failure.
    pub details: String,
}

/// Completes a run's recording. That may repeat the run, so it is left until the results are printed.
pub(super) type PendingRecording = Box<dyn FnOnce() -> Result<Recording>>;

/// The terminal output and report data for the selected run.
pub(super) struct Explanation {
    /// `None` if the run passed.
    pub failure: Option<Failure>,
    /// The recording from which the report is generated.
    pub recording: Option<PendingRecording>,
}

/// The state that `host dev` keeps between rounds.
#[derive(Default)]
pub(super) struct Rounds {
    /// Each test's metrics from the last round in which it passed.
    metrics: BTreeMap<String, [Option<f64>; METRICS.len()]>,
    /// The directory of the last stored failure. The next failure replaces it, so that runs do not accumulate
    /// with every save.
    kept: Option<PathBuf>,
}

/// A test that is ready to run.
struct Job {
    words: String,
    flags: host_test::Arguments,
    /// The flags that rerun this test, without the seed.
    replay_flags: String,
    plan: Plan,
    seeds: Vec<Seed>,
}

/// The result of running a test with one seed.
struct SeedResult {
    seed: Seed,
    verdict: Verdict,
    results: Results,
    /// When the run hit the event limit, if it did, in nanoseconds since the load began.
    endless_ns: Option<u64>,
    /// Whether a node exceeded the event timeout.
    is_hanging: bool,
    /// The problem and the schedule of a whole run that can be shrunk, so that it need not be repeated.
    failure: Option<(Problem, Candidate)>,
}

impl SeedResult {
    /// Adds the values that a swap cannot keep to the round's warnings, unless an earlier run has named them.
    fn warn_of_state(&self, warned: &mut BTreeSet<String>) {
        for warning in &self.results.warnings {
            if warning.which.as_deref() == Some(UNSAVABLE_STATE)
                && warned.insert(state_check::without_keys(&warning.text))
            {
                build_log::warn(format!("warning: {}", warning.text));
            }
        }
    }
}

/// The run to explain: the first failure, or the first run if all passed.
pub(super) struct SelectedRun {
    job: Job,
    result: SeedResult,
    has_passed: bool,
}

impl Rounds {
    /// Runs the tests in order, and stops early if a node hangs. Returns `None` if the round is cancelled.
    pub fn test(
        &mut self,
        entries: &[TestEntry],
        interrupt: &Interrupt,
    ) -> Result<Option<(Vec<TestSummary>, SelectedRun)>> {
        let (mut all, mut shown) = (Vec::new(), None::<SelectedRun>);
        let mut warned = BTreeSet::new();
        for entry in entries {
            for job in Job::of(entry, interrupt)? {
                let mut runs = job.run(interrupt);
                if interrupt.is_pending() {
                    return Ok(None);
                }
                runs.iter().for_each(|run| run.warn_of_state(&mut warned));
                let failures: Vec<&SeedResult> =
                    runs.iter().filter(|result| !result.verdict.is_pass()).collect();
                let has_passed = failures.is_empty();
                let details = if has_passed {
                    self.metrics(&job.words, &runs)
                } else {
                    job.failure(&failures, runs.len())
                };
                all.push(TestSummary { words: job.words.clone(), has_passed, details });
                let is_hanging = failures.iter().any(|result| result.is_hanging);
                let selected = runs.iter().position(|result| has_passed || !result.verdict.is_pass());
                if shown.as_ref().is_none_or(|shown| shown.has_passed && !has_passed) {
                    let result = runs.swap_remove(selected.unwrap_or_default());
                    shown = Some(SelectedRun { job, result, has_passed });
                }
                if is_hanging {
                    return Ok(shown.map(|shown| (all, shown)));
                }
            }
        }
        Ok(shown.map(|shown| (all, shown)))
    }

    /// Formats the worst value of each metric over all seeds, with its previous value if that differs.
    fn metrics(&mut self, words: &str, runs: &[SeedResult]) -> String {
        let worst = METRICS.map(|figure| {
            let worst = runs.iter().map(|result| figure.of(&result.results)).fold(0.0, f64::max);
            Some(worst).filter(|worst| worst.is_finite())
        });
        let before = self.metrics.insert(words.to_owned(), worst).unwrap_or_default();
        let describe = |place: usize| {
            let (figure, now) = (METRICS[place], worst[place]?);
            let was = before[place].map(|before| figure.number(before));
            let was = was.filter(|was| *was != figure.number(now)).map(|was| format!(" (was {was})"));
            Some(figure.tell(now) + &was.unwrap_or_default())
        };
        (0..METRICS.len()).filter_map(describe).collect::<Vec<_>>().join(", ")
    }

    /// Shrinks, stores and describes a failure. With `is_watched`, a passing run is also recorded, for the
    /// report.
    pub fn explain(
        &mut self,
        shown: SelectedRun,
        is_watched: bool,
        interrupt: &Interrupt,
    ) -> Result<Explanation> {
        let SelectedRun { job, mut result, has_passed } = shown;
        let trial = &job.plan.trial;
        let unshrunk = |finding: String| {
            let next_steps = format!("  replay: {}", job.replay(result.seed));
            Failure { timeline: String::new(), finding, next_steps }
        };
        if let Some(time_ns) = result.endless_ns {
            return Ok(Explanation {
                failure: Some(unshrunk(job.endless(&result, time_ns))),
                recording: None,
            });
        }
        if has_passed && !is_watched {
            return Ok(Explanation { failure: None, recording: None });
        }
        if result.is_hanging && !has_passed {
            let reason = result
                .results
                .gravest()
                .map_or_else(|| result.results.reason(), |finding| finding.text.clone());
            let text =
                format!("{reason}\n  The remaining tests were skipped, because the node does not return.");
            return Ok(Explanation { failure: Some(unshrunk(text)), recording: None });
        }
        let (problem, candidate) = match result.failure.take() {
            Some(failure) => failure,
            None => {
                let test = trial.test_of(result.seed);
                let outcome = trial.run_as(&test, &mut |_| {});
                let Some(failure) = shrinkable(&test, result.verdict, &outcome) else {
                    let failure =
                        (!has_passed).then(|| unshrunk(job.reason(&test, result.verdict, &outcome)));
                    let record = move || job.record(&test, &result, outcome);
                    return Ok(Explanation { failure, recording: Some(Box::new(record)) });
                };
                failure
            }
        };
        let campaign = Campaign::new(&job.plan).interrupted_by(interrupt.cancel_flag());
        let small = campaign.shrink(candidate, &problem, SHRINK_BUDGET)?;
        let folder = &small.kept.folder;
        if let Some(old) = self.kept.replace(folder.clone()).filter(|old| old.parent() == folder.parent()) {
            // Ignore errors, since the user may have deleted the old run already.
            let _ = glomers_report::removal::remove_run(&old);
        }
        let failure = Some(Failure { next_steps: next_step("debug", folder), ..Failure::of(trial, &small) });
        let recording = small.kept.recording.map(|recording| Box::new(|| Ok(recording)) as PendingRecording);
        Ok(Explanation { failure, recording })
    }
}

/// The problem and the schedule of a run that shrinking can explain.
fn shrinkable(test: &Test, verdict: Verdict, outcome: &Outcome) -> Option<(Problem, Candidate)> {
    let is_invalid = verdict > Verdict::Missed && outcome.results.valid == Valid::False;
    let problem = what_is_wrong(outcome).filter(|problem| is_invalid && why_large(problem).is_none())?;
    Some((problem, Candidate::of(test, outcome)))
}

impl Job {
    /// Expands a test entry into one job, or into one job per scenario file.
    fn of(entry: &TestEntry, interrupt: &Interrupt) -> Result<Vec<Job>> {
        let TestEntry { words, flags } = entry;
        if flags.schedule.is_empty() {
            let first = flags.seed.map_or(1, |seed| seed.0);
            let seeds =
                (0..flags.seeds.unwrap_or(flags.test_count)).map(|offset| Seed(first.wrapping_add(offset)));
            let (words, seeds, mut plan) = (words.clone(), seeds.collect(), flags.plan(Goal::Test)?);
            plan.trial.test.given_up = interrupt.cancel_flag();
            state_check::enable(&mut plan.trial.test);
            return Ok(vec![Job {
                words,
                flags: flags.clone(),
                replay_flags: flags.replay_flags(),
                plan,
                seeds,
            }]);
        }
        let scenario = |path: &PathBuf| -> Result<Job> {
            let Ready { arguments, mut plan, .. } = scenarios::prepare(flags, path)?;
            plan.trial.test.given_up = interrupt.cancel_flag();
            let (words, seeds) = (path.display().to_string(), vec![plan.trial.test.seed]);
            let mut single = flags.clone();
            single.schedule = vec![words.clone()];
            Ok(Job { words, flags: arguments, replay_flags: single.replay_flags(), plan, seeds })
        };
        scenario::paths(&flags.schedule)?.iter().map(scenario).collect()
    }

    /// Runs all seeds in parallel, and skips the remaining ones if the round is cancelled.
    fn run(&self, interrupt: &Interrupt) -> Vec<SeedResult> {
        let trial = &self.plan.trial;
        let run = |seed: Seed| {
            let ends_at_crash = self.plan.criteria.expected_anomaly().is_none();
            let test = Test { max_events: MAX_EVENTS, ends_at_crash, ..trial.test_of(seed) };
            let RunResult { outcome, verdict } = Campaign::new(&self.plan).run(&test, &mut |_| {});
            let is_endless = outcome.run.events >= MAX_EVENTS;
            let is_whole = !is_endless && outcome.run.crashes.is_empty();
            let failure = is_whole.then(|| shrinkable(&trial.test_of(seed), verdict, &outcome)).flatten();
            let Outcome { run, results, .. } = outcome;
            let is_hanging = run.crash_by(TrapCause::EventTimeout).is_some();
            let endless_ns = is_endless.then(|| run.ended_ns.saturating_sub(run.load_began_ns));
            SeedResult { seed, verdict, results, endless_ns, is_hanging, failure }
        };
        let seeds = self.seeds.clone().into_par_iter();
        seeds.filter_map(|seed| (!interrupt.is_pending()).then(|| run(seed))).collect()
    }

    /// Records a run for the report, with node states if it has failed.
    fn record(&self, test: &Test, result: &SeedResult, mut outcome: Outcome) -> Result<Recording> {
        let Plan { trial, keeping, criteria, .. } = &self.plan;
        trial.look_inside(test, &mut outcome);
        let about = keeping.about(test, result.seed, self.replay(result.seed), &outcome.run);
        let measured = targets::measure(&criteria.targets, &outcome.results);
        let results = glomers_report::targets::results_json(&outcome.results, result.verdict, &measured)?;
        Ok(Recording::of(about, outcome.run, results))
    }

    /// Summarizes the first failure in a few words, and lists the failing seeds.
    fn failure(&self, failures: &[&SeedResult], count: usize) -> String {
        let SeedResult { verdict, results, endless_ns, .. } = failures[0];
        let missed = format!("Missed {}", targets::named(&self.plan.criteria.missed(results)));
        let what = match (verdict, results.gravest()) {
            _ if endless_ns.is_some() => "Message storm",
            (Verdict::Missed, _) => &missed,
            (_, Some(finding)) => finding.kind.title(),
            (Verdict::Unexpected, None) => "Unexpected verdict",
            (_, None) => results.doubt.as_deref().unwrap_or("Unknown verdict"),
        };
        if count == 1 {
            return what.to_owned();
        }
        let seeds: Vec<_> =
            failures.iter().take(MAX_LISTED_SEEDS).map(|result| result.seed.to_string()).collect();
        let more = if failures.len() > MAX_LISTED_SEEDS { ", …" } else { "" };
        format!("{what}: {} of {count} seeds ({}{more})", failures.len(), seeds.join(", "))
    }

    fn endless(&self, result: &SeedResult, time_ns: u64) -> String {
        let nodes = counted(self.plan.trial.test.options.nodes.len(), "node");
        format!(
            "Message storm: {nodes} sent more than {MAX_EVENTS} messages by {} (seed {}). Look for messages that trigger each \
             other in a loop.",
            seconds(time_ns),
            result.seed
        )
    }

    /// Explains a failure that is not shrunk, such as a run that could not start or be checked, missed a
    /// target, or was expected to fail.
    fn reason(&self, test: &Test, verdict: Verdict, outcome: &Outcome) -> String {
        let criteria = &self.plan.criteria;
        let reason = match (&outcome.results.aborted, &criteria.expect) {
            _ if verdict == Verdict::Missed => {
                targets::explain(&criteria.targets, test, outcome).join("\n    ")
            }
            (Some(aborted), _) => format!("{}\n{}", abort::headline(aborted), abort::details(aborted)),
            (None, Some(expected)) if outcome.results.valid == Valid::True => {
                format!("{}: expected {expected}, but the run is valid", self.words)
            }
            _ => findings::reason("", &outcome.results, &outcome.run.history),
        };
        let help = diagnosis::help(&outcome.results) + &targets::help(&criteria.targets, test, outcome);
        format!("{}\n{help}", reason.trim_end())
    }

    /// The command that runs a seed again.
    fn replay(&self, seed: Seed) -> String {
        format!("{HOST} test {} --seed {seed}{}", self.replay_flags, self.flags.replay_arguments())
    }
}

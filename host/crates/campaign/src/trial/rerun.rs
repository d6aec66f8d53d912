//! Runs a test again to capture node states, and detects differences between runs. A run can be compared with
//! its repetition, with a stored run, or with a run that does not inspect node states. The last comparison
//! reveals side effects of the plugin's `inspect`.

use std::fmt;
use std::io::{self, BufRead};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Result, anyhow, bail};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::{HOST, json, quote};
use glomers_report::store;
use glomers_runtime::guest::TrapCause;
use glomers_simulator::inspection::Inspection;
use glomers_simulator::inspection::budget::{has_omitted_states, limit_states};
use glomers_simulator::inspection::turns::Turn;
use glomers_simulator::{Progress, Run, Test};

use super::provenance::Cause;
use super::scenario::{self, Scenario};
use super::spec::shell::quoted_path;
use super::{Outcome, Trial};
use crate::subject::Subject;

/// The factor by which a counterexample may record more node state than an ordinary failing run. The extra
/// cost is small compared with the many runs that shrinking needed.
const COUNTEREXAMPLE_FACTOR: usize = 64;

/// A run with every event of its nodes recorded.
pub struct RecordedRun {
    /// The test configuration that reproduces exactly this outcome.
    pub test: Test,
    /// The run and its check results.
    pub outcome: Outcome,
    /// If node states were omitted because inspecting them changes the run, a description of that change.
    pub side_effect: Option<String>,
    /// How this run differs from the stored run, if it does.
    pub difference: Option<String>,
}

impl Trial {
    /// If the run in `outcome` is not valid, repeats it with state inspection enabled, and adds the nodes'
    /// events and states to `outcome`. If inspection changes the run, adds a warning instead. If the states
    /// are large, those in the middle of the run are replaced with a placeholder.
    ///
    /// If the user already requested inspection for the run, repeats it without inspection, and warns if the
    /// two runs differ.
    pub fn look_inside(&self, test: &Test, outcome: &mut Outcome) {
        if !self.has_states(&outcome.run) {
            return;
        }
        let mut again = Test { inspection: Inspection::default(), ..test.clone() };
        let warning = if test.inspection.remembers {
            let is_needed = !test.inspection.invariants.is_empty() || test.workload.watches().states;
            (!is_needed).then(|| side_effect(&self.run_as(&again, &mut |_| {}).run, &outcome.run)).flatten()
        } else if outcome.results.valid != Valid::True {
            // The second run has no invariants, because the first run has already checked them.
            again.inspection.remembers = true;
            limit_states(&mut again, self.subject.state_allowance(), Some(&outcome.run));
            let inspected = self.run_as(&again, &mut |_| {}).run;
            let warning = side_effect(&outcome.run, &inspected);
            if warning.is_none() {
                outcome.run.turns = inspected.turns;
            }
            warning
        } else {
            None
        };
        outcome
            .results
            .warnings
            .extend(warning.map(|text| Finding::overall(Anomaly::UnstableInspection, text)));
    }

    /// Repeats a failing run and captures its node states, like a run followed by [`Trial::look_inside`].
    ///
    /// Detecting side effects of inspection normally takes two runs: one with inspection and one without. The
    /// run without inspection is skipped if the inspected run recorded all states, and one of these
    /// conditions holds: the inspected run's fingerprint is in `known`, or the test's invariants inspect the
    /// nodes anyway.
    pub(crate) fn run_with_states(&self, test: &Test, known: &[blake3::Hash]) -> Outcome {
        let has_invariants = !test.inspection.invariants.is_empty();
        if !test.inspection.remembers && (has_invariants || !known.is_empty()) {
            let (mut inspected, mut allowance) = (test.clone(), self.subject.state_allowance());
            inspected.inspection.remembers = true;
            allowance.base_bytes *= COUNTEREXAMPLE_FACTOR;
            limit_states(&mut inspected, allowance, None);
            let outcome = self.run_as(&inspected, &mut |_| {});
            if !has_omitted_states(&outcome.run) && (has_invariants || known.contains(&fingerprint(&outcome)))
            {
                return outcome;
            }
        }
        let mut outcome = self.run_as(test, &mut |_| {});
        self.look_inside(test, &mut outcome);
        outcome
    }

    /// Replays a stored shell run, and returns its nodes' events and states. Fails if the replay differs from
    /// the stored run, or if inspection changes it.
    pub fn stored_turns(&self, schedule: &Path) -> Result<Vec<Turn>> {
        let plain = self.run_as(&self.test, &mut |_| {}).run;
        if let Some(difference) = difference_in_events(schedule, &*self.subject, &plain) {
            bail!(difference);
        }
        let mut inspected = self.test.clone();
        inspected.inspection.remembers = true;
        limit_states(&mut inspected, self.subject.state_allowance(), Some(&plain));
        let inspected = self.run_as(&inspected, &mut |_| {}).run;
        side_effect(&plain, &inspected).map_or(Ok(inspected.turns), |text| Err(anyhow!(text)))
    }

    /// Whether the nodes of `run` expose their state, through `inspect` or a declaration.
    pub(crate) fn has_states(&self, run: &Run) -> bool {
        self.subject.can_inspect() || run.declaration.has_state
    }

    /// Runs a test and records every event of its nodes. Node states are recorded too, unless inspecting them
    /// changes the run. If `schedule` is the schedule file of a stored run, also compares the new run with
    /// the stored run.
    pub fn run_recorded(
        &self,
        test: &Test,
        schedule: Option<&Path>,
        progress: &mut dyn FnMut(Progress),
    ) -> RecordedRun {
        let mut record = |omits_states| {
            let inspection = Inspection { remembers: true, omits_states, ..test.inspection.clone() };
            let test = Test { inspection, ..test.clone() };
            RecordedRun { outcome: self.run_as(&test, progress), test, side_effect: None, difference: None }
        };
        let compared = |run: RecordedRun| RecordedRun {
            difference: schedule
                .and_then(|schedule| difference_from_stored(schedule, &*self.subject, &run.outcome)),
            ..run
        };
        let inspected = compared(record(false));
        // Skip the comparison with an uninspected run if the subject has no `inspect`, if the run was
        // cancelled, or if the test itself inspects the nodes, as it does for invariants.
        if !self.subject.can_inspect() || test.inspection.looks() || test.given_up.load(Relaxed) {
            return inspected;
        }
        let plain = record(true);
        let [problems, inspected_problems] = [&plain, &inspected].map(|run| run.outcome.results.problems());
        let side_effect = side_effect(&plain.outcome.run, &inspected.outcome.run).or_else(|| {
            (problems != inspected_problems).then(|| format!("{SIDE_EFFECT}; the verdict changes"))
        });
        if side_effect.is_none() {
            return inspected;
        }
        let plain = compared(RecordedRun { side_effect, ..plain });
        let was_stored_with_inspection = plain.difference.is_some() && inspected.difference.is_none();
        if was_stored_with_inspection { inspected } else { plain }
    }
}

/// A hash of a run's messages and problems.
pub(crate) fn fingerprint(Outcome { run, results, .. }: &Outcome) -> blake3::Hash {
    let problems: Vec<String> = results.problems().iter().map(ToString::to_string).collect();
    blake3::keyed_hash(run.journal.hash().as_bytes(), problems.join("\n").as_bytes())
}

const SIDE_EFFECT: &str = "the run differs when node state is inspected: `inspect` has a side effect, or in a long run \
    of a Go plugin it has moved a garbage collection, which can reorder goroutines";

/// Describes how inspection changed a run, or returns `None` if the two runs are identical.
fn side_effect(plain: &Run, inspected: &Run) -> Option<String> {
    let difference = first_difference(lines(plain), lines(inspected))?;
    let crash_by = |cause| inspected.crash_by(cause).or_else(|| plain.crash_by(cause));
    if let Some(crash) = crash_by(TrapCause::MemoryLimit) {
        let node = &crash.node;
        return Some(format!(
            "cannot capture node state: {node} reached its memory limit, and `inspect` needs extra \
             memory; raise --max-memory"
        ));
    }
    if let Some(crash) = crash_by(TrapCause::Inspection) {
        return Some(format!("cannot capture node state: {} died: {}", crash.node, crash.death.reason));
    }
    let Difference { one, other, .. } = difference;
    Some(format!("{SIDE_EFFECT}; the first difference is {}", quote(&one.or(other).unwrap_or_default())))
}

/// Compares two runs. If they differ, returns an error that shows the first differing event.
pub fn compare(run: &Run, again: &Run) -> Result<()> {
    let Some(difference) = first_difference(lines(run), lines(again)) else { return Ok(()) };
    Err(anyhow!("two runs with the same seed differ, first in event {}:{difference}", difference.at))
}

/// Describes how `replay`, a run of `subject`, differs from the run that is stored next to the `schedule`
/// file, and why. Returns `None` if the runs are identical, or if the schedule does not belong to a stored run.
pub fn difference_from_stored(schedule: &Path, subject: &dyn Subject, replay: &Outcome) -> Option<String> {
    difference_in_events(schedule, subject, &replay.run)
        .or_else(|| difference_in_verdict(schedule, subject, replay.results.valid))
}

/// The directory of the stored run whose schedule this is.
fn run_folder(schedule: &Path) -> Option<&Path> {
    let folder = schedule.parent()?;
    (store::file::find(&folder.join(scenario::NAME)) == store::file::find(schedule)).then_some(folder)
}

/// Names the cause of a difference between releases, and the command that shows the stored run.
fn explain_release(cause: &Cause, folder: &Path) -> String {
    let folder = quoted_path(if folder.as_os_str().is_empty() { Path::new(".") } else { folder });
    format!("{cause}. The stored history and verdict are unchanged: {HOST} report {folder}")
}

/// Another release can judge the same events differently.
fn difference_in_verdict(schedule: &Path, subject: &dyn Subject, valid: Valid) -> Option<String> {
    let folder = run_folder(schedule)?;
    let results = store::file::read_json(&folder.join(store::RESULTS)).ok()?;
    let stored = json::field(&results, "valid?")?.parse::<bool>().map_or(Valid::Unknown, Valid::from);
    if stored == valid {
        return None;
    }
    let cause = Cause::of_other_release(&Scenario::read(schedule).ok()?, subject)?;
    Some(format!(
        "this replay differs from the stored run in its verdict. {}",
        explain_release(&cause, folder)
    ))
}

fn difference_in_events(schedule: &Path, subject: &dyn Subject, replay: &Run) -> Option<String> {
    let folder = run_folder(schedule)?;
    let cause = || match Scenario::read(schedule).ok().and_then(|scenario| Cause::of(&scenario, subject)) {
        None => "The schedule, the flags or a file that they name have changed, or the stored run used real \
                 time or --inspect"
            .to_owned(),
        Some(cause @ Cause::Code { .. }) => cause.to_string(),
        Some(cause) => explain_release(&cause, folder),
    };
    let differs = |file: &'static str, replayed: &mut dyn Iterator<Item = String>| {
        let mut damage = None;
        let lines = store::file::open(&folder.join(file)).ok()?.lines();
        let stored =
            lines.map_while(|line: io::Result<String>| line.map_err(|error| damage = Some(error)).ok());
        let difference = first_difference(stored, replayed)?;
        let path = folder.join(file);
        Some(match damage {
            Some(error) => {
                format!("cannot compare this run with the stored one: {}: {error}", path.display())
            }
            None => format!(
                "this replay differs from the stored run. {}. Line {} of {}, then the same line of the \
                 replay:{difference}",
                cause(),
                difference.at + 1,
                path.display()
            ),
        })
    };
    differs(store::JOURNAL, &mut replay.journal.lines())
        .or_else(|| differs(store::HISTORY, &mut history(replay)))
}

/// The first line in which two runs differ. A side is `None` if that run has already ended.
struct Difference {
    at: usize,
    one: Option<String>,
    other: Option<String>,
}

/// Prints the two differing lines, indented, one below the other.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown =
            |line: &Option<String>| line.as_deref().map_or_else(|| "(the run has ended)".to_owned(), quote);
        write!(f, "\n  {}\n  {}", shown(&self.one), shown(&self.other))
    }
}

fn first_difference(
    mut one: impl Iterator<Item = String>,
    mut other: impl Iterator<Item = String>,
) -> Option<Difference> {
    let pairs = (0..).map(|at| Difference { at, one: one.next(), other: other.next() });
    pairs.take_while(|pair| pair.one.is_some() || pair.other.is_some()).find(|pair| pair.one != pair.other)
}

/// Returns all messages and then all operations of a run, as lines in their stored format.
fn lines(run: &Run) -> impl Iterator<Item = String> {
    run.journal.lines().chain(history(run))
}

fn history(run: &Run) -> impl Iterator<Item = String> {
    run.history.each().map(|op| op.to_string())
}

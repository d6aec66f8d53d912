//! Produces the output of `host why`: the faults that a failure needs, and what the last one changed.
//! `glomers_search::why` runs the replays.

use anyhow::Result;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, Problem, Valid};
use glomers_protocol::HOST;
use glomers_report::findings::{self, counted};
use glomers_report::story;
use glomers_report::why::{Causes, Step};
use glomers_search::shrink::Candidate;
use glomers_search::why::necessity::{self, Fault, Necessity};
use glomers_search::why::replays::Replays;
use glomers_simulator::journal::Note;
use glomers_simulator::schedule::Entry;
use glomers_simulator::{Test, notes_of_entries};

use super::divergence;
use super::track::Track;
use crate::trial::{Keeping, Outcome, Trial};

/// The maximum number of necessary faults that are printed. `why.json` has all of them.
const MAX_FAULTS: usize = 12;

/// The causes of a failure, as data and as text.
#[derive(Default)]
pub struct Explanation {
    /// The facts for `why.json`.
    pub causes: Causes,
    /// The lines to print.
    pub lines: Vec<String>,
}

impl Explanation {
    /// Returns a summary to print at the end of a long output: the first line of the explanation, and the
    /// last fault that the failure needs.
    pub fn summary(&self) -> String {
        let conclusion = self.lines.first().map(|line| findings::line("", line.trim_end_matches(':')));
        let last = self.causes.necessary_faults.last();
        conclusion.into_iter().chain(last.map(|fault| findings::line("  the last: ", &fault.text))).collect()
    }
}

/// Explains the failure `problem` in `outcome`, which is a run of the trial's test. No further replay
/// starts once `is_over` returns true.
pub fn find(
    trial: &Trial,
    keeping: &Keeping,
    outcome: &Outcome,
    problem: &Problem,
    is_over: &dyn Fn() -> bool,
) -> Result<Explanation> {
    let mut replays = Replays::new(trial, outcome, problem, is_over);
    let necessity = necessity::find(&mut replays);
    let mut explanation = if necessity.needs_fault == Some(false) {
        let reason = match necessity.faults {
            0 => "the run has none".to_owned(),
            count => format!("the run also fails without its {}", counted(count, "injected fault")),
        };
        let next = format!("  `{HOST} shrink` finds the operations that it needs");
        Explanation {
            lines: vec![format!("the bug needs no fault: {reason}"), next],
            causes: Causes::default(),
        }
    } else {
        explain_faults(trial, keeping, &replays, &necessity, |replay| {
            headline(replay, problem).filter(|found| Some(found) != headline(outcome, problem).as_ref())
        })?
    };
    explanation.causes = Causes {
        problem: problem.to_string(),
        faults: necessity.faults,
        needs_fault: necessity.needs_fault,
        undecided_faults: necessity.undecided,
        replays: replays.count(),
        ..explanation.causes
    };
    Ok(explanation)
}

fn track(keeping: &Keeping, test: &Test, outcome: Outcome) -> Result<Track> {
    let about = keeping.about(test, test.seed, String::new(), &outcome.run);
    Ok(Track::of(test, about, outcome.run, &outcome.results)?)
}

/// Returns the headline of the first violation in `outcome` that matches `problem`.
fn headline(outcome: &Outcome, problem: &Problem) -> Option<String> {
    outcome.results.violations.iter().find(|finding| finding.problem() == *problem).map(Finding::headline)
}

/// Explains a failure that needs faults, or for which the replays could not decide whether it does.
/// `other_violation` returns the headline of a replay's violation if it differs from the original run's
/// headline.
fn explain_faults(
    trial: &Trial,
    keeping: &Keeping,
    replays: &Replays<'_>,
    necessity: &Necessity,
    other_violation: impl Fn(&Outcome) -> Option<String>,
) -> Result<Explanation> {
    let mut lines = vec![conclusion(necessity, replays.count())];
    let remedy = (necessity.undecided > 0).then(|| {
        let faults = counted(necessity.undecided, "fault");
        format!("  undecided: {faults}; shrink the run first, or raise --budget if the time ran out")
    });
    if necessity.necessary.is_empty() {
        lines.extend(remedy);
        return Ok(Explanation { lines, causes: Causes::default() });
    }
    let record = |candidate: &Candidate| trial.run_recorded(&candidate.scripted(), None, &mut |_| {});
    let failing = replays.failing();
    let with = record(failing);
    let violation = other_violation(&with.outcome);
    let notes = notes_of_entries(&with.test, &failing.entries, &with.outcome.run);
    let with = track(keeping, &with.test, with.outcome)?;
    let mut faults: Vec<_> = (necessity.necessary.iter().rev())
        .map(|(fault, variant)| (describe_fault(failing, &with, &notes, *fault), variant))
        .collect();
    faults.sort_by_key(|(step, _)| step.time_ns);
    let omitted = faults.len().saturating_sub(MAX_FAULTS);
    lines.extend((omitted > 0).then(|| format!("  ({omitted} earlier ones are in why.json)")));
    lines.extend(faults[omitted..].iter().map(|(step, _)| format!("  {}", step.text)));
    lines.extend(remedy);
    lines.extend(violation.map(|violation| format!("the reduced run shows: {violation}")));

    let without = record(faults[faults.len() - 1].1);
    // Ignore `NoSuccess`. In a short schedule, it is normal that some kind of operation never succeeds.
    let other = without.outcome.results.violations.iter().find(|finding| finding.kind != Anomaly::NoSuccess);
    let verdict = match (other, without.outcome.results.valid) {
        (Some(other), _) => format!("the run without it fails differently: {}", other.headline()),
        (None, Valid::True) => "the run without it is valid".to_owned(),
        (None, _) => "the run without it does not show the anomaly".to_owned(),
    };
    let mut changed = divergence::describe([&with, &track(keeping, &without.test, without.outcome)?]);
    changed.push(verdict);
    lines.push(format!("what {} changed:", if faults.len() == 1 { "it" } else { "the last one" }));
    lines.extend(changed.iter().map(|line| format!("  {line}")));
    let necessary_faults = faults.into_iter().map(|(step, _)| step).collect();
    Ok(Explanation {
        lines,
        causes: Causes { necessary_faults, last_fault_changed: changed, ..Causes::default() },
    })
}

/// Returns the first line of the explanation, which says whether the failure needs faults.
fn conclusion(necessity: &Necessity, replays: usize) -> String {
    let (all, replays) = (counted(necessity.faults, "injected fault"), counted(replays, "replay"));
    let least = if necessity.undecided > 0 { "at least " } else { "" };
    match necessity.necessary.len() {
        0 if necessity.needs_fault.is_none() => {
            format!("it is unknown whether the bug needs a fault ({replays})")
        }
        0 => format!("the bug needs a fault, but no necessary one was found among {all} ({replays})"),
        1 if necessity.faults == 1 => format!("the only injected fault is necessary ({replays}):"),
        1 => format!("{least}1 of {all} is necessary ({replays}):"),
        count => format!("{least}{count} of {all} are necessary ({replays}):"),
    }
}

/// Describes one fault of the run `failing`, in the format of a timeline line. `notes` has one element for
/// each schedule entry of `failing`.
fn describe_fault(failing: &Candidate, track: &Track, notes: &[Option<Note>], fault: Fault) -> Step {
    let at_start = |text: String| Step { time_ns: 0, text: format!("{}  {text}", seconds(0)) };
    let place = match fault {
        Fault::Entry(place) => place,
        Fault::SlowTimers(place) => {
            let (node, factor) = &failing.test.variation.slow_timers[place];
            return at_start(format!("the timers of {node} wait {factor} times as long"));
        }
    };
    match (&failing.entries[place], &notes[place]) {
        (Entry::Fault(fault), _) => {
            let planned = fault.span(track.nodes());
            // Prefer the recorded fault to the planned one, because the recording also says which data the
            // disks lost.
            let recorded = track.recording.faults.iter().find(|span| {
                (&span.family, span.from_ns, &span.nodes)
                    == (&planned.family, planned.from_ns, &planned.nodes)
            });
            Step { time_ns: fault.from_ns, text: story::fault_line(recorded.unwrap_or(&planned)) }
        }
        (_, Some(note)) => Step { time_ns: note.time_ns, text: story::note_line(&track.recording, note) },
        (_, None) => at_start("a schedule entry whose message or write was not recorded".to_owned()),
    }
}

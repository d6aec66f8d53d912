//! Prints the progress and the result of shrinking, for `host shrink`, `--shrink`, sweeps and hunts.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;
use glomers_campaign::counterexample::{Counterexample, what_is_wrong, why_large};
use glomers_campaign::trial::Trial;
use glomers_campaign::{Campaign, Event, Plan, SHRINK_TIME};
use glomers_checker::checker::Problem;
use glomers_protocol::HOST;
use glomers_report::findings::{self, counted};
use glomers_search::shrink::{Attempts, Candidate, Size};
use glomers_simulator::random::Seed;

use super::output::report_path;
use super::replay::{next_step, replay};
use crate::cli::limit::Limit;
use crate::cli::terminal::{Progress, mark_answer, print_line, print_next_steps, with_spinner};

/// Shrinks a seed's run within the default time limit, or prints why it cannot be shrunk.
pub(super) fn shrink_seed(plan: &Plan, seed: Seed) -> Result<()> {
    let outcome = with_spinner("replaying the run", || plan.trial.run(seed, &mut |_| {}));
    let Some(problem) = what_is_wrong(&outcome) else { return Ok(()) };
    match why_large(&problem) {
        Some(reason) => print_line(&reason),
        None => shrink(plan, Candidate::of(&plan.trial.test_of(seed), &outcome), &problem, SHRINK_TIME),
    }
}

/// Shrinks a run until the budget is spent or Ctrl-C is pressed, and prints the result.
pub(in crate::cli) fn shrink(plan: &Plan, run: Candidate, problem: &Problem, budget: Duration) -> Result<()> {
    let (printer, limit) = (ShrinkPrinter::default(), Limit::until_interrupt()?);
    let listener = |event: Event<'_>| printer.print(&plan.trial, event);
    let campaign = Campaign::new(plan).reporting_to(&listener).interrupted_by(limit.interrupt());
    campaign.shrink(run, problem, budget).map(drop)
}

/// Prints the events of shrinking.
#[derive(Default)]
pub(in crate::cli) struct ShrinkPrinter {
    /// The progress spinner. Dropping it clears its line on the terminal.
    spinner: Mutex<Option<Progress>>,
}

impl ShrinkPrinter {
    pub fn print(&self, trial: &Trial, event: Event<'_>) -> Result<()> {
        let mut spinner = self.spinner.lock().unwrap_or_else(PoisonError::into_inner);
        if let Event::Shrinking(size) = event {
            let spinner = spinner.get_or_insert_with(|| Progress::new(false, "shrinking"));
            spinner.set_message(format_args!("shrinking: {}", describe_size(size)));
            return Ok(());
        }
        *spinner = None;
        match event {
            Event::Shrunk { counterexample, from, wall, .. } => {
                print_result(trial, counterexample, from, wall)
            }
            _ => Ok(()),
        }
    }
}

fn print_result(trial: &Trial, small: &Counterexample, from: Size, wall: Duration) -> Result<()> {
    let shrunk = &small.shrunk;
    print_line(&format!("shrunk from {}", describe_size(from)))?;
    print_line(&format!("         to {}", describe_size(shrunk.candidate.size())))?;
    let end = match shrunk.is_minimal {
        true => "no single schedule entry can be removed".to_owned(),
        false => {
            format!("stopped early: `{HOST} shrink` with a longer --budget may find a smaller counterexample")
        }
    };
    print_line(&format!("  {} runs in {:.1} s; {end}", shrunk.runs, wall.as_secs_f64()))?;
    let Attempts { needed, of } = Attempts::new(trial.subject.is_deterministic());
    if of > 1 {
        print_line(&format!(
            "  real-time runs are not deterministic: a smaller run was accepted if it failed in \
             {needed} of {of} attempts"
        ))?;
    }
    // A setting that a hunt has varied may be the cause.
    if let Some(recording) = &small.kept.recording {
        print_line(&format!("  flags: {}", recording.about.flags))?;
    }
    Failure::of(trial, small).print()
}

/// The text of a failure. The finding follows the timeline, so that it stays on the screen.
pub(in crate::cli) struct Failure {
    pub timeline: String,
    /// The verdict with its evidence.
    pub finding: String,
    pub next_steps: String,
}

impl Failure {
    pub fn of(trial: &Trial, small: &Counterexample) -> Failure {
        let events: String = small.story.iter().map(|event| findings::line("    ", event)).collect();
        let mut next_steps = format!("{}  replay: {}\n", report_path(&small.kept), replay(&small.schedule()));
        if trial.subject.is_deterministic() {
            next_steps += &next_step("debug", &small.kept.folder);
        }
        Failure {
            timeline: if events.is_empty() { events } else { format!("  timeline:\n{events}") },
            finding: format!("INVALID: {}", small.text),
            next_steps,
        }
    }

    pub fn print(&self) -> Result<()> {
        if !self.timeline.is_empty() {
            print_line(self.timeline.trim_end())?;
        }
        mark_answer(&self.finding, &self.next_steps);
        print_line(self.finding.trim_end())?;
        print_next_steps(&self.next_steps)
    }
}

fn describe_size(size: Size) -> String {
    let Size { operations, faults, disturbances, nodes, load_ns } = size;
    format!(
        "{}, {}, {}, {}, {:.1} s of load",
        counted(operations, "operation"),
        counted(faults, "fault"),
        counted(disturbances, "message fault"),
        counted(nodes, "node"),
        load_ns as f64 / 1e9
    )
}

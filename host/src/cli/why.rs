//! `host why`: finds the faults that a run's failure needs.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_campaign::debug::causes;
use glomers_campaign::trial::rerun::RecordedRun;
use glomers_protocol::excerpt;
use glomers_report::recording::Recording;
use glomers_report::why::Causes;
use glomers_report::{findings, page};
use glomers_simulator::Test;
use glomers_toolchains::from_here;

use super::host_test::replay::replay;
use super::host_test::scenarios::{Ready, Stored};
use super::limit::Limit;
use super::status::{self, INTERNAL_ERROR};
use super::terminal::{mark_answer, note, print_line, with_spinner};
use super::units::duration;

/// Find the faults that caused a failure.
///
/// The command replays the run with fewer faults, to find the faults that the failure needs. It shows
/// how the last necessary fault changed the run.
///
/// Ctrl-C stops the search and prints the results so far.
///
/// Exit status: 0 done, 254 bad arguments, 255 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Has no effect.
    #[arg(long, hide = true)]
    branches: Option<u32>,

    /// Time limit for the search.
    ///
    /// Takes a duration such as `30s` or `10m`. A search that finishes within the limit gives the same
    /// result every time.
    #[arg(long, value_name = "TIME", default_value = "120s", value_parser = duration)]
    budget: Duration,

    /// Where to store the run, unless it is already stored.
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    match explain(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => status::failed(INTERNAL_ERROR, &error),
    }
}

fn explain(arguments: &Arguments) -> Result<()> {
    let ready = arguments.stored.open(&arguments.store)?;
    let (trial, path) = (&ready.plan.trial, ready.scenario.path.display());
    ensure!(
        trial.subject.is_deterministic(),
        "{path}: a run of native processes cannot be replayed, because it is not deterministic; use \
         --plugin or --program"
    );
    let replay = || trial.run_recorded(&trial.test, Some(&ready.scenario.path), &mut |_| {});
    let RecordedRun { test, outcome, side_effect, difference, .. } =
        with_spinner("replaying the run", replay);
    let is_stored_run = difference.is_none();
    let omitted = side_effect.map(|why| format!("this run is explained without node states: {why}"));
    for warning in difference.into_iter().chain(omitted) {
        note(format_args!("warning: {warning}"));
    }
    let problem = ready.problem(&outcome).ok_or_else(|| ready.lacks_failure("explain"))?;
    let finding = outcome.results.violations.iter().find(|finding| finding.problem() == problem);
    let violation = finding.map_or_else(
        || problem.to_string(),
        |finding| findings::violation("", finding, Some(&outcome.run.history)),
    );
    print_line(&format!("{}\n{}", violation.trim_end(), super::tested::line()))?;

    let limit = Limit::new(arguments.budget)?;
    let is_over = || limit.is_over();
    let find = || causes::find(trial, &ready.plan.keeping, &outcome, &problem, &is_over);
    let explanation = with_spinner("replaying the run without its faults", find)?;
    print_line("")?;
    explanation.lines.iter().try_for_each(|line| print_line(&excerpt(line, usize::MAX)))?;
    let folder = store_results(arguments, &ready, &test, &explanation.causes, is_stored_run)?;
    let report = format!("  report: {}", from_here(&folder.join(page::NAME)));
    mark_answer(&explanation.summary(), &report);
    page::write(&Recording::read(&folder)?, &folder)
        .with_context(|| format!("cannot write the report into {}", folder.display()))?;
    print_line(&format!("\n{report}"))
}

/// Stores the causes, and returns their directory. That is the original run's if the replay matched it, and
/// otherwise a new one.
fn store_results(
    arguments: &Arguments,
    ready: &Ready,
    test: &Test,
    causes: &Causes,
    is_stored_run: bool,
) -> Result<PathBuf> {
    let Ready { scenario, plan, .. } = ready;
    let trial = &plan.trial;
    let names = scenario.header.plugin.as_ref().zip(trial.subject.name());
    let is_same = names.is_some_and(|(made_with, runs)| made_with.hash == runs.hash);
    let folder = match arguments.stored.run.is_dir() && is_same && is_stored_run {
        true => dunce::canonicalize(&arguments.stored.run)?,
        false => {
            let outcome = trial.run_as(test, &mut |_| {});
            let mut keeping = plan.keeping.clone();
            keeping.has_report = false;
            keeping.keep(test, test.seed, replay(&scenario.path), outcome)?.folder
        }
    };
    causes.write(&folder)?;
    Ok(folder)
}

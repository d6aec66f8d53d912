//! `host shrink`: reduces a failing run to a minimal one with the same anomaly.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use glomers_campaign::counterexample::why_large;
use glomers_campaign::default_budget;
use glomers_search::shrink::Candidate;

use super::divergence;
use super::host_test::scenarios::Stored;
use super::host_test::shrinking::shrink;
use super::status::{self, INTERNAL_ERROR};
use super::terminal::with_spinner;
use super::units::duration;

/// Shrink a failing run to a minimal counterexample.
///
/// Removes operations, faults, message faults and nodes, and shortens the run, as long as the same anomaly
/// appears. The search stops when no single schedule entry can be removed. The command then stores the shrunk
/// run with its report, and prints the run's timeline. Ctrl-C stops the search and keeps the smallest run so
/// far.
///
/// Exit status: 0 done, 254 bad arguments, 255 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Time limit for shrinking.
    ///
    /// Takes a duration such as `30s` or `10m`. Defaults to 60s, or 5m for a server.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    budget: Option<Duration>,

    /// Directory in which to store the shrunk run.
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    match shrink_file(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => status::failed(INTERNAL_ERROR, &error),
    }
}

fn shrink_file(arguments: &Arguments) -> Result<()> {
    let ready = arguments.stored.open(&arguments.store)?;
    let trial = &ready.plan.trial;
    let outcome = with_spinner("replaying the run", || trial.run_as(&trial.test, &mut |_| {}));
    if trial.subject.is_deterministic() {
        divergence::warn(&ready, &outcome);
    }
    let problem = ready.problem(&outcome).ok_or_else(|| ready.lacks_failure("shrink"))?;
    if let Some(reason) = why_large(&problem) {
        bail!("{}: {reason}", ready.scenario.path.display());
    }
    super::tested::note();
    let budget = arguments.budget.unwrap_or_else(|| default_budget(&*trial.subject));
    shrink(&ready.plan, Candidate::of(&trial.test, &outcome), &problem, budget)
}

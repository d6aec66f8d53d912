//! `host shrink`: the smallest run that shows the same anomaly.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;

use super::divergence;
use super::host_test::scenarios::Stored;
use super::host_test::smaller::shrink;
use super::status::{self, INTERNAL_ERROR};
use super::terminal::while_saying;
use super::units::duration;
use crate::search::counterexample::why_large;
use crate::search::shrink::Candidate;

/// Find the smallest run that shows the same anomaly.
///
/// Removes operations, faults, disturbed messages and nodes, and shortens the run, as long as the anomaly stays, until no
/// single entry of the schedule can go. Stores the small run with its report, and prints it as a scenario. Ctrl-C ends the
/// search and keeps the smallest run so far. Exit status: 0 done, 254 bad arguments, 255 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// How long to search.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = duration)]
    budget: Duration,

    /// Where the small run is kept.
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
    let trial = &ready.trial;
    let outcome = while_saying("doing the run again", || trial.run_as(&trial.test, &mut |_| {}));
    if !ready.arguments.is_real_time() {
        divergence::warn(&ready.scenario, &outcome.run);
    }
    let Some(problem) = ready.problem(&outcome) else {
        let path = ready.scenario.path.display();
        bail!(
            "{path}: nothing is wrong with this run when it is done again, so there is nothing to shrink. If it was INVALID before, \
             what has changed in the plugin has mended it; `host runs` lists others"
        )
    };
    if let Some(reason) = why_large(&problem) {
        bail!("{}: {reason}", ready.scenario.path.display());
    }
    let first = Candidate::of(&trial.test, &outcome);
    shrink(&ready.arguments, trial, vec![first], problem, arguments.budget, None).map(drop)
}

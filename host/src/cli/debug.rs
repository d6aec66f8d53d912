//! `host debug`: a time-travel debugger for a stored run.

use std::io;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use glomers_campaign::debug::{Session, terminal};
use signal_hook::consts::SIGINT;

use super::host_test::scenarios::{Ready, Stored};
use super::limit::flag_on_signal;
use super::status::INTERRUPTED;
use super::terminal::with_spinner;

/// Step through a run in both directions, and replay it with changes.
///
/// Replays the schedule once and records every event and node state. You can then jump to any event, run
/// until a condition becomes true, find the event that set a field, or replay the run with a message dropped
/// or a node killed. It reads commands from standard input, and `help` lists them.
///
/// Exit status: 0 success, 1 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Has no effect.
    #[arg(long, alias = "no-open", hide = true)]
    terminal: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let Ready { plan, scenario, .. } = arguments.stored.open(Path::new("store"))?;
    let mut session = glomers_campaign::debug::open(plan.trial, plan.keeping, Some(&scenario.path))?;
    // Ctrl-C cancels the current command. A second one, with nothing left to cancel, exits the debugger.
    flag_on_signal(SIGINT, INTERRUPTED, &session.is_cancelled)?;
    let execute =
        |session: &mut Session, line: &str| with_spinner("press Ctrl-C to cancel", || session.obey(line));
    match terminal::talk(&mut session, execute) {
        Ok(true) => Ok(ExitCode::SUCCESS),
        Ok(false) => Ok(ExitCode::FAILURE),
        // A reader such as `head` has closed the pipe, which is not an error.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(ExitCode::SUCCESS),
        Err(error) => Err(error).context("cannot read standard input or write standard output"),
    }
}

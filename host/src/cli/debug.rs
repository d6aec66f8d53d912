//! `host debug`: a time-travel debugger for a stored run.

use std::io;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use glomers_campaign::debug::server::Server;
use glomers_campaign::debug::{Session, terminal};
use glomers_campaign::trial::spec::shell::quoted;
use glomers_protocol::HOST;
use signal_hook::consts::SIGINT;

use super::host_test::scenarios::{Ready, Stored};
use super::limit::flag_on_signal;
use super::report;
use super::status::INTERRUPTED;
use super::terminal::{print_line, with_spinner};

/// Step through a run in both directions, and replay it with changes.
///
/// Replays the schedule once and records every event and node state. You can then jump to any event, run
/// until a condition becomes true, find the event that set a field, or replay the run with a message dropped
/// or a node killed. The debugger opens in the browser unless you pass --terminal.
///
/// Exit status: 0 success, 1 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Debug in the terminal instead of the browser.
    ///
    /// Reads commands from standard input. The command `help` lists them.
    #[arg(long)]
    terminal: bool,

    /// Print the debugger's URL without opening a browser.
    #[arg(long, conflicts_with = "terminal")]
    no_open: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let Ready { plan, scenario, .. } = arguments.stored.open(Path::new("store"))?;
    let command = format!("{HOST} debug {}", quoted(&arguments.stored.run.to_string_lossy()));
    let mut session = glomers_campaign::debug::open(plan.trial, plan.keeping, command, Some(&scenario.path))?;
    if !arguments.terminal {
        return serve(&mut session, !arguments.no_open);
    }
    // Ctrl-C cancels the current command. A second one, with nothing left to cancel, exits the debugger.
    flag_on_signal(SIGINT, INTERRUPTED, session.work.stop())?;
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

/// Serves the debugger's web interface until the user stops it.
fn serve(session: &mut Session, opens: bool) -> Result<ExitCode> {
    session.warnings().iter().try_for_each(print_line)?;
    let server = Server::start()?;
    let url = server.url();
    print_line(&format!("{url}\nPress Ctrl-C to stop. To debug without a browser, pass --terminal"))?;
    if opens {
        report::open(&url);
    }
    server.serve(session);
    Ok(ExitCode::SUCCESS)
}

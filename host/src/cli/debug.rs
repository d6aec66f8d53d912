//! `host debug`: time travel over a run.

use std::io;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use signal_hook::consts::SIGINT;

use super::host_test::scenarios::{Ready, Stored};
use super::limit::heed;
use super::report;
use super::status::INTERRUPTED;
use super::terminal::{say, while_saying};
use crate::debug::server::Server;
use crate::debug::{Session, terminal};
use crate::trial::spec::shell::quoted;

/// Step through a run, forth and back, and try what would have been.
///
/// Runs a schedule once and remembers every event and every state. Then: to any event, to where a condition becomes true, why
/// a field is what it is, and what if a message had been lost or a node had died. Exit status: 0 done, 1 error.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    stored: Stored,

    /// Use the terminal and not the browser. Reads commands from standard input; `help` lists them.
    #[arg(long)]
    terminal: bool,

    /// Print the address of the page, and leave it to you to open it.
    #[arg(long, conflicts_with = "terminal")]
    no_open: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let Ready { arguments: flags, trial, scenario } = arguments.stored.open(Path::new("store"))?;
    let keeping = flags.keeping(&trial);
    let command = format!("host debug {}", quoted(&arguments.stored.run.to_string_lossy()));
    let mut session = Session::open_schedule(trial, keeping, command, Some(&scenario.path))?;
    if !arguments.terminal {
        return serve(&mut session, !arguments.no_open);
    }
    // The first one stops what is being done; another that nothing is left to stop for ends the session.
    heed(SIGINT, INTERRUPTED, session.work.stop())?;
    let obey = |session: &mut Session, line: &str| while_saying("Ctrl-C stops it", || session.obey(line));
    match terminal::talk(&mut session, obey) {
        Ok(true) => Ok(ExitCode::SUCCESS),
        Ok(false) => Ok(ExitCode::FAILURE),
        // Whoever reads has seen enough, like `head`.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(ExitCode::SUCCESS),
        Err(error) => Err(error).context("cannot talk on standard input and output"),
    }
}

/// Shows the session as a page, for as long as it is wanted.
fn serve(session: &mut Session, opens: bool) -> Result<ExitCode> {
    session.warnings().iter().try_for_each(say)?;
    let server = Server::start()?;
    let url = server.url();
    say(&format!("{url}\nCtrl-C ends it; --terminal does without a browser"))?;
    if opens {
        report::open(&url);
    }
    server.serve(session);
    Ok(ExitCode::SUCCESS)
}

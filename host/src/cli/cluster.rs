//! `host cluster`: who is there.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use comfy_table::{Table, presets};
use glomers_drivers::cluster::runtime;
use glomers_drivers::cluster::status::{self, Report, last_swap};
use glomers_protocol::quote;

use super::nats::Nats;
use super::terminal::{note, say};

/// Show the status of a cluster that runs over NATS.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Status(StatusArguments),
}

/// List each node's plugin, last hot swap, uptime, message counts and state.
///
/// The exit status is 1 if a node is not responding, is running twice or is unhealthy, or if nodes disagree
/// about --nodes. The reasons are printed to standard error.
#[derive(Args)]
struct StatusArguments {
    /// Print each node's full status as one line of JSON.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    nats: Nats,
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let Command::Status(StatusArguments { json, nats }) = arguments.command;
    let names = nats.names();
    let found =
        runtime()?.block_on(async { status::reports(&nats.access().connect().await?, &names).await })?;
    ensure!(
        !found.is_empty(),
        "no node of the cluster {} is responding; check --cluster and --nats",
        names.cluster()
    );
    let processes = |node: &str| -> Vec<_> { found.iter().filter(|one| one.status.node == node).collect() };
    if json {
        for status in &found {
            say(&serde_json::to_string(status)?)?;
        }
    } else {
        let mut table = Table::new();
        table.load_style(presets::NOTHING).set_header([
            "node",
            "plugin",
            "version",
            "up",
            "server",
            "received",
            "sent",
            "lost",
            "memory",
            "last swap",
            "state",
        ]);
        for node in status::members(&found) {
            table.add_rows(processes(node).into_iter().map(row));
            if processes(node).is_empty() {
                table.add_row([node, "missing"]);
            }
        }
        say(&table.to_string())?;
        for report in &found {
            if let Some(swap) = last_swap(report).filter(|swap| swap.outcome != "swapped") {
                let line = format!("{}: last swap {}: {}", report.status.node, swap.outcome, swap.text);
                say(&line.replace(char::is_control, " "))?;
            }
        }
    }
    let problems = status::problems(&found);
    for problem in &problems {
        note(format_args!("{}", problem.replace(char::is_control, " ")));
    }
    Ok(if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn row(report: &Report) -> Vec<String> {
    let status = &report.status;
    let [received, sent, lost] = status.messages.map(|count| count.to_string());
    vec![
        status.node.clone(),
        status.plugin.clone(),
        status.version.clone(),
        humantime::format_duration(Duration::from_secs(status.up)).to_string(),
        status.server.clone(),
        received,
        sent,
        lost,
        ByteSize(status.memory as u64).to_string(),
        last_swap(report).map_or_else(|| "none".to_owned(), |swap| quote(&swap.outcome)),
        status.state.as_ref().map(|state| quote(state.get())).unwrap_or_default(),
    ]
}

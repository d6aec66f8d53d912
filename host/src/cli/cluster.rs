//! `host cluster`: shows the status of a running cluster, upgrades it, or copies a replicated disk.

mod summary;
mod transfer;
mod upgrade;
mod versions;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use glomers_nats::names::Names;
use glomers_nats::runtime;
use glomers_nats::status::{self, Report};
use glomers_protocol::quote;

use super::nats::Nats;
use super::terminal::{Table, note, print_line, print_table, print_verbatim};

/// Inspect, upgrade or back up a cluster that runs over NATS.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Status(StatusArguments),
    Upgrade(upgrade::Arguments),
    /// Copy a replicated node's disk to a new directory.
    ///
    /// The node keeps running. The copy has every write that was acknowledged before this command began. Restore
    /// it with `import`, or run an ordinary node on it.
    Export(transfer::Arguments),
    /// Fill a replicated node's absent stream from a directory.
    ///
    /// The directory is an export, or the --data of a stopped node that is to become replicated.
    Import(transfer::Arguments),
}

/// List each node's plugin, last hot swap, uptime, message and error counts, and state.
///
/// The exit status is 1 if a node is not responding, is running twice or is unhealthy, or if nodes disagree
/// about --nodes. The reasons are printed to standard error. If the nodes run different versions of the
/// plugin, the command only warns. A replicated node has a row for each process, and needs an active one.
#[derive(Args)]
struct StatusArguments {
    /// Print each node's full status as one line of JSON.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    nats: Nats,
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    match arguments.command {
        Command::Status(arguments) => show_status(arguments),
        Command::Upgrade(arguments) => upgrade::run(&arguments),
        Command::Export(arguments) => {
            transfer::run(arguments, async |it| it.export().await, ["exported", "from"])
        }
        Command::Import(arguments) => {
            transfer::run(arguments, async |it| it.import().await, ["imported", "into"])
        }
    }
}

fn ensure_found(reports: &[Report], names: &Names) -> Result<()> {
    let cluster = names.cluster();
    ensure!(
        !reports.is_empty(),
        "no node of the cluster {cluster} is responding; check --cluster and --nats"
    );
    Ok(())
}

fn show_status(StatusArguments { json, nats }: StatusArguments) -> Result<ExitCode> {
    let names = nats.names();
    let found = runtime()?.block_on(async { status::reports(&nats.connect().await?, &names).await })?;
    ensure_found(&found, &names)?;
    let processes = |node: &str| -> Vec<_> { found.iter().filter(|one| one.status.node == node).collect() };
    if json {
        for status in &found {
            print_verbatim(&serde_json::to_string(status)?)?;
        }
    } else {
        let has_roles = found.iter().any(|report| report.replica.is_some());
        let roles = if has_roles { &["role", "lag"][..] } else { &[] };
        let counts = ["received", "sent", "lost", "memory"];
        let mut table = Table::new(
            &[&["node"], roles, &["plugin", "version", "up", "server"], &counts, &["last swap", "state"]]
                .concat(),
        );
        for node in status::members(&found) {
            processes(node).into_iter().for_each(|report| table.add_row(row(report, has_roles)));
            if processes(node).is_empty() {
                table.add_row([node, "missing"]);
            }
        }
        print_table(&table)?;
        for report in &found {
            if let Some(swap) = report.last_swap.as_ref().filter(|swap| swap.outcome != "swapped") {
                let line = format!("{}: last swap {swap}", report.status.node);
                print_line(&line.replace(char::is_control, " "))?;
            }
            error_lines(report).try_for_each(|line| print_line(&line.replace(char::is_control, " ")))?;
        }
    }
    if let Some(versions) = versions::mixture(&found) {
        note(format_args!(
            "warning: the nodes run different versions ({})",
            versions.replace(char::is_control, " ")
        ));
    }
    for node in found.iter().filter(|it| it.replica.is_some() && it.is_active()).map(|it| &it.status.node) {
        if processes(node).len() == 1 {
            note(format_args!(
                "warning: {} has no standby; run the same command on another machine",
                quote(node)
            ));
        }
    }
    let problems = status::problems(&found);
    for problem in &problems {
        note(format_args!("{}", problem.replace(char::is_control, " ")));
    }
    Ok(if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// One line for a node's error replies, and one for each service that has returned errors.
fn error_lines(report: &Report) -> impl Iterator<Item = String> {
    let errors = &report.errors;
    let services = errors.services.iter().map(|(service, counts)| (format!("errors from {service}"), counts));
    let all = [("error replies".to_owned(), &errors.replies)].into_iter().chain(services);
    all.filter(|(_, counts)| !counts.is_empty()).map(|(title, counts)| {
        let counts: Vec<_> = counts.iter().map(|(code, count)| format!("{count} with code {code}")).collect();
        format!("{}: {title}: {}", report.status.node, counts.join(", "))
    })
}

fn row(report: &Report, has_roles: bool) -> Vec<String> {
    let status = &report.status;
    let [received, sent, lost] = status.messages.map(|count| count.to_string());
    let probation = if report.on_probation { ", on probation" } else { "" };
    let role = report
        .replica
        .as_ref()
        .map(|it| [it.role.name().to_owned(), format!("{:.1}s", it.lag_ms as f64 / 1e3)]);
    let role = has_roles.then(|| role.unwrap_or_default()).into_iter().flatten();
    let others = [
        status.plugin.clone(),
        status.version.clone(),
        humantime::format_duration(Duration::from_secs(status.up)).to_string(),
        status.server.clone(),
        received,
        sent,
        lost,
        ByteSize(status.memory as u64).to_string(),
        report.last_swap.as_ref().map_or_else(|| "none".to_owned(), |swap| quote(&swap.outcome)) + probation,
        status.state.as_ref().map(|state| quote(state.get())).unwrap_or_default(),
    ];
    [status.node.clone()].into_iter().chain(role).chain(others).collect()
}

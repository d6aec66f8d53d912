//! `host cluster upgrade`: swaps the plugin of one node after the other, and stops at the first problem.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use glomers_drivers::cluster::upgrade::{self, Action, Outcome};
use glomers_drivers::cluster::{runtime, status};

use crate::cli::nats::Nats;
use crate::cli::terminal::{note, say};

/// Make each node in turn reload its own plugin file.
///
/// Copy the new file to each machine first; this command sends no code. It stops at the first refusal or
/// crash, and the exit status is then 1. Nodes that were swapped before keep the new version.
#[derive(Args)]
pub(super) struct Arguments {
    /// The nodes to upgrade, in this order [default: all].
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,

    /// How long to watch each node after its swap.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = humantime::parse_duration)]
    watch_for: Duration,

    /// Only check that each node could swap.
    ///
    /// Each node loads and verifies its state in the new version, and then continues with the old one. A
    /// refusal does not stop the check.
    #[arg(long, conflicts_with = "force")]
    check: bool,

    /// Accept the loss, or abandon the work, that a node's last refusal of this file named.
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    nats: Nats,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    match runtime()?.block_on(upgrade_nodes(arguments))? {
        None => Ok(ExitCode::SUCCESS),
        Some(problem) => {
            note(format_args!("the upgrade failed: {}", problem.replace(char::is_control, " ")));
            Ok(ExitCode::FAILURE)
        }
    }
}

/// Returns the problem at which the upgrade stopped.
async fn upgrade_nodes(arguments: &Arguments) -> Result<Option<String>> {
    let (client, names) = (arguments.nats.access().connect().await?, arguments.nats.names());
    let reports = status::reports(&client, &names).await?;
    super::ensure_found(&reports, &names)?;
    let members = status::members(&reports);
    let nodes: Vec<_> = if arguments.nodes.is_empty() {
        members.into_iter().collect()
    } else {
        arguments.nodes.iter().collect()
    };
    for node in &nodes {
        let count = reports.iter().filter(|report| report.status.node == **node).count();
        ensure!(
            count == 1,
            "{count} processes respond as {node:?}, so no node was upgraded; to upgrade only some nodes, name them"
        );
    }
    let action = match (arguments.check, arguments.force) {
        (true, _) => Action::Check,
        (_, true) => Action::Force,
        _ => Action::Swap,
    };
    let (mut upgraded, mut refusals) = (BTreeMap::new(), 0);
    for node in nodes {
        let outcome = upgrade::request(&client, &names, node, action).await;
        let Outcome { swap, version } = outcome.with_context(|| format!("cannot upgrade {node}"))?;
        let line = format!("{node} runs {version}: {}: {}", swap.outcome, swap.text);
        if !matches!(swap.outcome.as_str(), "swapped" | "unverified" | "checked") {
            if action != Action::Check {
                return Ok(Some(line));
            }
            refusals += 1;
        }
        say(&line.replace(char::is_control, " "))?;
        if action != Action::Check {
            upgraded.insert(node.clone(), version);
            if let Some(problem) = upgrade::watch(&client, &names, &upgraded, arguments.watch_for).await? {
                return Ok(Some(problem));
            }
        }
    }
    Ok((refusals > 0).then(|| format!("{refusals} of the nodes would refuse it")))
}

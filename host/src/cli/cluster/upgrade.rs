//! `host cluster upgrade`: swaps the plugin of one node after the other, and stops at the first problem.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_nats::Client;
use clap::Args;
use glomers_drivers::cluster::names::Names;
use glomers_drivers::cluster::upgrade::{self, Action, Outcome};
use glomers_drivers::cluster::watch::Watch;
use glomers_drivers::cluster::{runtime, status};

use crate::cli::nats::Nats;
use crate::cli::terminal::{note, print_line};

/// Make each node in turn reload its own plugin file.
///
/// Copy the new file to each machine first; this command sends no code. It stops with exit status 1 at the
/// first refusal, or when any node rolls back or fails. Nodes that were swapped before keep the new version.
/// After a refusal it checks the remaining nodes, so that one run with --force can finish the upgrade.
#[derive(Args)]
pub(super) struct Arguments {
    /// The nodes to upgrade, in this order [default: all].
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,

    /// How long to watch the cluster after each swap.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = humantime::parse_duration)]
    watch_for: Duration,

    /// Only check that each node could swap.
    ///
    /// Each node loads and verifies its state in the new version, and then continues with the old one. A
    /// refusal does not stop the check.
    #[arg(long, conflicts_with = "force")]
    check: bool,

    /// Abandon pending work, and accept the loss of state that the last refusal or check of this file named.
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

/// Runs the rolling upgrade or its check. Returns the problem that stopped it, if any.
async fn upgrade_nodes(arguments: &Arguments) -> Result<Option<String>> {
    let (client, names) = (arguments.nats.connect().await?, arguments.nats.names());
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
    let cluster = Cluster { client, names };
    if arguments.check {
        let refusals = cluster.check(&nodes).await?;
        return Ok((refusals > 0).then(|| format!("{refusals} of the nodes would refuse it")));
    }
    cluster.swap(&nodes, Watch::new(reports.clone()), arguments).await
}

struct Cluster {
    client: Client,
    names: Names,
}

impl Cluster {
    async fn request(&self, node: &str, action: Action) -> Result<Outcome> {
        let outcome = upgrade::request(&self.client, &self.names, node, action).await;
        outcome.with_context(|| format!("cannot upgrade {node}"))
    }

    /// Prints the outcome of each node's check, and returns the number of refusals.
    async fn check(&self, nodes: &[&String]) -> Result<usize> {
        let mut refusals = 0;
        for node in nodes {
            let outcome = self.request(node, Action::Check).await?;
            refusals += usize::from(outcome.swap.outcome != "checked");
            print_line(&describe(node, &outcome))?;
        }
        Ok(refusals)
    }

    /// Swaps the nodes in turn, and returns the problem at which that stopped.
    async fn swap(
        &self,
        nodes: &[&String],
        mut watch: Watch,
        arguments: &Arguments,
    ) -> Result<Option<String>> {
        let action = if arguments.force { Action::Force } else { Action::Swap };
        let mut accepted = BTreeSet::new();
        for (index, node) in nodes.iter().enumerate() {
            let mut outcome = self.request(node, action).await?;
            // A field that was empty during this node's check may now hold data. Retry if an earlier node has
            // already accepted its loss.
            let lost = lost_fields(&outcome.swap.text);
            if arguments.force
                && outcome.swap.outcome == "refused"
                && !lost.is_empty()
                && lost.is_subset(&accepted)
            {
                outcome = self.request(node, action).await?;
            }
            let line = describe(node, &outcome);
            match outcome.swap.outcome.as_str() {
                "swapped" | "unverified" => print_line(&line)?,
                // `--force` accepts only a loss that the node has already reported. Check the remaining nodes
                // now, so that one forced run covers them all.
                "refused" => {
                    return Ok(Some(match self.check(&nodes[index + 1..]).await {
                        Ok(0) => line,
                        Ok(count) => format!("{line}. {count} of the remaining nodes would refuse it too"),
                        Err(error) => format!("{line}. The check of the remaining nodes failed: {error:#}"),
                    }));
                }
                _ => return Ok(Some(line)),
            }
            accepted.extend(lost_fields(&outcome.swap.text));
            watch.add_upgraded(node, outcome.version);
            let problems = watch.run(&self.client, &self.names, arguments.watch_for).await?;
            if !problems.is_empty() {
                return Ok(Some(problems.join("; ")));
            }
        }
        for (node, failure) in watch.failures() {
            note(format_args!("{node} has not recovered yet: {}", failure.replace(char::is_control, " ")));
        }
        Ok(None)
    }
}

fn describe(node: &str, Outcome { swap, version }: &Outcome) -> String {
    format!("{node} runs {version}: {swap}").replace(char::is_control, " ")
}

/// The paths of the state that a refusal or a forced swap names as dropped or changed.
fn lost_fields(text: &str) -> BTreeSet<String> {
    let parts: Vec<_> = text.split('`').collect();
    let is_loss = |sequel: &str| sequel.starts_with(" is dropped") || sequel.starts_with(" changes from");
    parts.windows(2).filter(|pair| is_loss(pair[1])).map(|pair| pair[0].to_owned()).collect()
}

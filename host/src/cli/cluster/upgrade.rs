//! `host cluster upgrade`: swaps the plugin of one node after the other, and stops at the first problem.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use glomers_nats::connection::Connection;
use glomers_nats::runtime;
use glomers_nats::status::{self, Report};
use glomers_nats::upgrade::{Action, Outcome};
use glomers_nats::watch::Watch;
use signal_hook::consts::SIGINT;
use signal_hook::{flag, low_level};

use super::versions;
use crate::cli::nats::Nats;
use crate::cli::terminal::{note, print_line};

/// Make each node in turn reload its own plugin file.
///
/// Copy the new file to each machine first; this command sends no code. It stops with exit status 1 if the
/// files differ, at the first refusal, when any node rolls back or fails, or when a type of request fails
/// more often. Nodes that were swapped before keep the new version. After a refusal it checks the remaining
/// nodes, so that one run with --force can finish the upgrade.
#[derive(Args)]
pub(super) struct Arguments {
    /// The nodes to upgrade, in this order [default: all].
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,

    /// How long to watch the cluster after each swap.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = humantime::parse_duration)]
    watch_for: Duration,

    /// How long to wait for a node whose plugin has unfinished work, such as a long job.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = humantime::parse_duration)]
    wait_for: Duration,

    /// Only check that each node could swap.
    ///
    /// Each node loads and verifies its state in the new version, and then continues with the old one. A
    /// refusal does not stop the check.
    #[arg(long, conflicts_with = "force")]
    check: bool,

    /// Abandon pending work, and accept the loss of state that the last refusal or check of this file named.
    ///
    /// Also accept stored keys that a restart would not read, and a rise in errors 20, 21, 22 and 30.
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    nats: Nats,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    runtime()?.block_on(upgrade_nodes(arguments))
}

/// Runs the rolling upgrade or its check, and says what a restart would change.
async fn upgrade_nodes(arguments: &Arguments) -> Result<ExitCode> {
    let nats = &arguments.nats;
    let connection = Connection::open(&nats.access(), nats.handshake(), nats.names()).await?;
    let reports = connection.reports_with_files().await?;
    super::ensure_found(&reports, &nats.names())?;
    let members = status::members(&reports);
    let nodes: Vec<_> = if arguments.nodes.is_empty() {
        members.into_iter().collect()
    } else {
        arguments.nodes.iter().collect()
    };
    let may_exit = Arc::new(AtomicBool::new(true));
    flag::register_conditional_default(SIGINT, Arc::clone(&may_exit))?;
    flag::register(SIGINT, Arc::clone(&may_exit))?;
    let mut cluster = Cluster { connection, may_exit, has_failed_restart: false };
    let problem = cluster.upgrade(&nodes, &reports, arguments).await;
    let problem = problem.unwrap_or_else(|error| Some(format!("{error:#}")));
    let after = cluster.connection.reports_with_files().await.unwrap_or_default();
    let advice = match &problem {
        // The previous file may not read the new data either, so the problem has its own advice.
        Some(_) if cluster.has_failed_restart => None,
        Some(_) => versions::advice_after_failure(&reports, &after),
        None if arguments.check => None,
        None => versions::advice_after_success(after.iter().filter(|it| nodes.contains(&&it.status.node))),
    };
    for line in problem.iter().map(|problem| format!("the upgrade failed: {problem}")).chain(advice) {
        note(format_args!("{}", line.replace(char::is_control, " ")));
    }
    Ok(if problem.is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

struct Cluster {
    connection: Connection,
    /// Whether Ctrl-C ends the command at once. During a request, the first Ctrl-C only sets this.
    may_exit: Arc<AtomicBool>,
    /// Whether an upgraded node has failed its trial start.
    has_failed_restart: bool,
}

impl Cluster {
    /// Returns the problem that stopped the upgrade or its check, if any.
    async fn upgrade(
        &mut self,
        nodes: &[&String],
        reports: &[Report],
        arguments: &Arguments,
    ) -> Result<Option<String>> {
        for node in nodes {
            let count = reports.iter().filter(|report| report.status.node == **node).count();
            ensure!(
                count == 1,
                "{count} processes respond as {node:?}, so no node was upgraded; to upgrade only some nodes, name them"
            );
        }
        let chosen = reports.iter().filter(|report| nodes.contains(&&report.status.node));
        let mismatch =
            versions::mismatch(chosen.filter_map(|it| Some((&*it.status.node, versions::in_file(it)?))));
        let nodes: &Vec<_> =
            &nodes.iter().filter_map(|node| reports.iter().find(|it| it.status.node == **node)).collect();
        if arguments.check {
            let refusals = self.check(nodes, arguments.wait_for).await?;
            return Ok((refusals > 0)
                .then(|| format!("{refusals} of the nodes would refuse it"))
                .or(mismatch));
        }
        if mismatch.is_some() {
            return Ok(mismatch);
        }
        let mut watch = Watch::begin(&self.connection, reports.to_vec(), arguments.force).await?;
        let problem = self.swap(nodes, &mut watch, arguments).await;
        watch.summary().iter().for_each(|line| note(format_args!("{line}")));
        problem
    }

    /// After Ctrl-C, this withdraws the request, prints its outcome, and ends the process.
    async fn request(&self, node: &Report, action: Action, patience: Duration) -> Result<Outcome> {
        let on_wait = |reason: &str| {
            let line = format!(
                "waiting up to {} for {}: {reason}",
                humantime::format_duration(patience),
                node.status.node
            );
            note(format_args!("{}", line.replace(char::is_control, " ")));
        };
        self.may_exit.store(false, SeqCst);
        let patience = || if self.may_exit.load(SeqCst) { Duration::ZERO } else { patience };
        let outcome = self.connection.request(node, action, patience, on_wait).await;
        if self.may_exit.swap(true, SeqCst) {
            let text = outcome.as_ref().map_or_else(|error| format!("{error:#}"), |it| describe(node, it));
            note(format_args!("the upgrade was interrupted; {text}"));
            low_level::emulate_default_handler(SIGINT)?;
        }
        outcome
    }

    /// Repeats the trial start on these nodes, and returns the first failure.
    async fn failed_restart(&mut self, nodes: &[&Report]) -> Result<Option<String>> {
        for node in nodes {
            if let Some(reason) = self.connection.failed_restart(node).await? {
                self.has_failed_restart = true;
                return Ok(Some(format!("{}: {reason}", node.status.node)));
            }
        }
        Ok(None)
    }

    /// Prints the outcome of each node's check, and returns the number of refusals.
    async fn check(&self, nodes: &[&Report], patience: Duration) -> Result<usize> {
        let mut refusals = 0;
        for node in nodes {
            let outcome = self.request(node, Action::Check, patience).await?;
            refusals += usize::from(outcome.swap.outcome != "checked");
            print_line(&describe(node, &outcome))?;
        }
        Ok(refusals)
    }

    /// Swaps the nodes in turn, and returns the problem at which that stopped.
    async fn swap(
        &mut self,
        nodes: &[&Report],
        watch: &mut Watch,
        arguments: &Arguments,
    ) -> Result<Option<String>> {
        let action = if arguments.force { Action::Force } else { Action::Swap };
        let (mut accepted, mut swapped) = (BTreeSet::new(), Vec::new());
        for (index, node) in nodes.iter().enumerate() {
            let mut outcome = self.request(node, action, arguments.wait_for).await?;
            // A field that was empty during this node's check may now hold data. Retry if an earlier node has
            // already accepted its loss.
            let lost = lost_fields(&outcome.swap.text);
            if arguments.force
                && outcome.swap.outcome == "refused"
                && !lost.is_empty()
                && lost.is_subset(&accepted)
            {
                outcome = self.request(node, action, arguments.wait_for).await?;
            }
            let line = describe(node, &outcome);
            match outcome.swap.outcome.as_str() {
                "swapped" | "unverified" => print_line(&line)?,
                // `--force` accepts only a loss that the node has already reported. Check the remaining nodes
                // now, so that one forced run covers them all.
                "refused" => {
                    return Ok(Some(match self.check(&nodes[index + 1..], Duration::ZERO).await {
                        Ok(0) => line,
                        Ok(count) => format!("{line}. {count} of the remaining nodes would refuse it too"),
                        Err(error) => format!("{line}. The check of the remaining nodes failed: {error:#}"),
                    }));
                }
                _ => return Ok(Some(line)),
            }
            accepted.extend(lost_fields(&outcome.swap.text));
            swapped.push((node.status.node.as_str(), outcome.version.clone()));
            watch.add_upgraded(&node.status.node, outcome.version);
            let problems = watch.run(&self.connection, arguments.watch_for).await?;
            if !problems.is_empty() {
                return Ok(Some(problems.join("; ")));
            }
            // A node may write the new format only once its peers have the new version, so the last trial covers all.
            let tried = if index + 1 == nodes.len() { nodes } else { &nodes[index..=index] };
            if let Some(problem) = self.failed_restart(tried).await? {
                return Ok(Some(problem));
            }
            // An older host does not report its file, and a file can change during the upgrade.
            if let Some(mismatch) = versions::mismatch(swapped.iter().map(|(node, it)| (*node, it.as_str())))
            {
                return Ok(Some(mismatch));
            }
        }
        for (node, failure) in watch.failures() {
            note(format_args!("{node} has not recovered yet: {}", failure.replace(char::is_control, " ")));
        }
        Ok(None)
    }
}

fn describe(node: &Report, Outcome { swap, version }: &Outcome) -> String {
    format!("{} runs {version}: {swap}", node.status.node).replace(char::is_control, " ")
}

/// The paths of the state that a refusal or a forced swap names as dropped or changed.
fn lost_fields(text: &str) -> BTreeSet<String> {
    let parts: Vec<_> = text.split('`').collect();
    let is_loss = |sequel: &str| sequel.starts_with(" is dropped") || sequel.starts_with(" changes from");
    parts.windows(2).filter(|pair| is_loss(pair[1])).map(|pair| pair[0].to_owned()).collect()
}

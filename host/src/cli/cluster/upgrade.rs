//! `host cluster upgrade`: swaps the plugin of one node after the other, and stops at the first problem.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use glomers_nats::connection::Connection;
use glomers_nats::runtime;
use glomers_nats::status::{self, Report};
use glomers_nats::upgrade::{Action, Outcome, UNCHECKED, UNRECOVERED};
use glomers_nats::watch::{Reason, Stop, Tolerance, Watch};
use signal_hook::consts::SIGINT;
use signal_hook::{flag, low_level};

use super::summary::{Progress, Summary};
use super::versions;
use crate::cli::nats::Nats;
use crate::cli::terminal::{note, print_line};

/// Make each node in turn reload its own plugin file.
///
/// Copy the new file to each machine first; this command sends no code. The command stops with exit status 1
/// if the nodes have different plugin files, if a node refuses the swap, or if a node rolls back or fails. It
/// also stops if some type of request fails or is late more often than before the upgrade.
///
/// Nodes that have already swapped keep the new version, and the command skips them when you run it again.
/// After a refusal, the command still checks whether the remaining nodes could swap, so that one run with
/// --force can finish the upgrade.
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

    /// Swap even if a node loses pending work or state.
    ///
    /// Accepts only the loss of state that the last refusal or --check reported for this plugin file.
    ///
    /// The upgrade also continues if a node has data that a restart would not recover, or if errors 20, 21,
    /// 22 and 30 become more frequent.
    #[arg(long)]
    force: bool,

    /// Swap the remaining nodes even if requests fail, and check the requests only after the last swap.
    ///
    /// Use this flag if the old and the new version cannot work together. The flag abandons no work, but it
    /// can spread a faulty version to every node.
    #[arg(long, conflicts_with = "check")]
    finish: bool,

    /// Minimum time without a reply after which a request counts as late.
    ///
    /// To count as late, a request must also take ten times the 99th percentile latency that its type had
    /// before the upgrade.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = humantime::parse_duration)]
    late_after: Duration,

    /// Print the result and each node's versions as one line of JSON. All other lines go to standard error.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    nats: Nats,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    runtime()?.block_on(upgrade_nodes(arguments))
}

async fn connect(nats: &Nats) -> Result<(Connection, Vec<Report>)> {
    let connection = Connection::open(&nats.access(), nats.names()).await?;
    let reports = connection.reports_with_files().await?;
    super::ensure_found(&reports, &nats.names())?;
    Ok((connection, reports))
}

/// Runs the rolling upgrade or its check, and says what a restart would change.
async fn upgrade_nodes(arguments: &Arguments) -> Result<ExitCode> {
    let connected = connect(&arguments.nats).await;
    if let (Err(error), true) = (&connected, arguments.json) {
        let stop = Reason::Unreachable.with(format!("{error:#}"));
        Summary::new(Some(&stop), &Progress::default(), &[], &[]).print()?;
    }
    let (connection, processes) = connected?;
    let reports: Vec<_> = processes.iter().filter(|it| it.is_active()).cloned().collect();
    let members = status::members(&processes);
    let nodes: Vec<_> = if arguments.nodes.is_empty() {
        members.into_iter().collect()
    } else {
        arguments.nodes.iter().collect()
    };
    let may_exit = Arc::new(AtomicBool::new(true));
    flag::register_conditional_default(SIGINT, Arc::clone(&may_exit))?;
    flag::register(SIGINT, Arc::clone(&may_exit))?;
    let progress = Progress { is_check: arguments.check, ..Progress::default() };
    let mut cluster = Cluster { connection, arguments, may_exit, progress };
    let stop = cluster.upgrade(&nodes, &reports, &processes).await;
    let stop = stop.unwrap_or_else(|error| Some(Reason::Unreachable.with(format!("{error:#}"))));
    let mut after = cluster.connection.reports_with_files().await.unwrap_or_default();
    after.retain(Report::is_active);
    let chosen = || after.iter().filter(|it| nodes.contains(&&it.status.node));
    let advice = match stop.as_ref().map(|stop| stop.reason) {
        // The previous file may not read the new data either, so that problem has its own advice.
        Some(Reason::FailingRestart | Reason::OlderHost) => None,
        Some(Reason::UnknownNode) if nodes.iter().any(|it| !status::members(&reports).contains(it)) => None,
        Some(_) => versions::advice_after_failure(&reports, &after),
        None if arguments.check => None,
        None => versions::advice_after_success(chosen()),
    };
    let may_finish = stop.as_ref().is_some_and(|stop| stop.reason == Reason::FailingRequests)
        && versions::mixture(&after).is_some();
    let finish = "if requests fail only because two versions run, run this command with --finish for all nodes. It \
        swaps the remaining ones, abandons no work, and judges the requests at the end";
    let failure = stop.as_ref().map(|stop| format!("the upgrade failed: {}", stop.text));
    let outcome = |report: &Report| cluster.progress.outcomes.get(&report.status.node).map(String::as_str);
    let tried = after.iter().filter(|it| matches!(outcome(it), Some("swapped" | "forced" | "checked")));
    let unchecked = versions::unchecked_formats(tried, &after);
    for line in
        unchecked.into_iter().chain(failure).chain(advice).chain(may_finish.then(|| finish.to_owned()))
    {
        note(format_args!("{}", line.replace(char::is_control, " ")));
    }
    if arguments.json {
        Summary::new(stop.as_ref(), &cluster.progress, &reports, &after).print()?;
    }
    Ok(if stop.is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

struct Cluster<'a> {
    connection: Connection,
    arguments: &'a Arguments,
    /// Whether Ctrl-C ends the command at once. During a request, the first Ctrl-C only sets this.
    may_exit: Arc<AtomicBool>,
    progress: Progress,
}

impl Cluster<'_> {
    /// Returns the problem that stopped the upgrade or its check, if any. `processes` includes the standbys.
    async fn upgrade(
        &mut self,
        nodes: &[&String],
        reports: &[Report],
        processes: &[Report],
    ) -> Result<Option<Stop>> {
        let Arguments { check, force, finish, late_after, wait_for, .. } = *self.arguments;
        if let Some(Report { status, .. }) = reports.iter().find(|it| !it.supports_upgrades()) {
            return Ok(Some(Reason::OlderHost.with(format!(
                "{} runs an older release of `host`, so no node was upgraded; restart it with this release first",
                status.node
            ))));
        }
        for node in nodes {
            let count = reports.iter().filter(|report| report.status.node == **node).count();
            if count == 0 && processes.iter().any(|it| it.status.node == **node) {
                return Ok(Some(
                    Reason::Unhealthy.with(format!("{node} has no active process, so no node was upgraded")),
                ));
            } else if count != 1 {
                return Ok(Some(Reason::UnknownNode.with(format!(
                    "{count} processes respond as {node:?}, so no node was upgraded; to upgrade only some nodes, name them"
                ))));
            }
        }
        let files = processes.iter().filter(|it| nodes.contains(&&it.status.node));
        let mismatch = versions::mismatch(files.filter_map(|it| Some((it.title(), versions::in_file(it)?))));
        let nodes: &Vec<_> =
            &nodes.iter().filter_map(|node| reports.iter().find(|it| it.status.node == **node)).collect();
        let obstacle = mismatch.map(|text| Reason::DifferentFiles.with(text)).or_else(|| {
            versions::earlier_crash(nodes, reports)
                .filter(|_| !force)
                .map(|it| Reason::CrashedBefore.with(it))
        });
        if check {
            let refusals = self.check(nodes, wait_for).await?;
            let text = format!("{refusals} of the nodes would refuse it");
            return Ok((refusals > 0).then(|| Reason::Refused.with(text)).or(obstacle));
        }
        if obstacle.is_some() {
            return Ok(obstacle);
        }
        let tolerance = Tolerance { data_errors: force, mixed_failures: finish, late_after };
        let mut watch = Watch::begin(&self.connection, reports.to_vec(), tolerance).await?;
        // Nodes that an earlier run has upgraded count as such, even if this run does not name them.
        let file = nodes.first().and_then(|it| versions::in_file(it));
        for Report { status, .. } in
            reports.iter().filter(|it| versions::is_current(it) && versions::in_file(it) == file)
        {
            watch.add_skipped(&status.node, status.version.clone());
        }
        let stop = self.swap(nodes, &mut watch).await;
        watch.summary().iter().for_each(|line| note(format_args!("{line}")));
        self.progress.has_seen_requests = watch.has_seen_requests();
        stop
    }

    /// Prints a line about a node, and keeps the node's outcome for `--json`.
    fn report(&mut self, node: &Report, outcome: &str, line: &str) -> Result<()> {
        self.progress.outcomes.insert(node.status.node.clone(), outcome.to_owned());
        if self.arguments.json {
            note(format_args!("{line}"));
            return Ok(());
        }
        print_line(line)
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
    async fn failed_restart(&self, nodes: &[&Report]) -> Result<Option<Stop>> {
        for node in nodes {
            let Some(trial) = self.connection.failed_restart(node).await? else { continue };
            let mut text = format!("{}: {}", node.status.node, trial.text.replace(char::is_control, " "));
            if trial.outcome == UNCHECKED {
                return Ok(Some(Reason::Unchecked.with(text)));
            }
            if trial.outcome == UNRECOVERED && self.arguments.force {
                note(format_args!("--force accepts a loss on {text}"));
                continue;
            } else if trial.outcome == UNRECOVERED {
                text += ". If this is only a cache, or the plugin is meant to restart with another value, pass --force";
            }
            return Ok(Some(Reason::FailingRestart.with(text)));
        }
        Ok(None)
    }

    /// Prints the outcome of each node's check, and returns the number of refusals.
    async fn check(&mut self, nodes: &[&Report], patience: Duration) -> Result<usize> {
        let mut refusals = 0;
        for node in self.skip_current(nodes)?.1 {
            let outcome = self.request(node, Action::Check, patience).await?;
            refusals += usize::from(outcome.swap.outcome != "checked");
            self.report(node, &outcome.swap.outcome, &describe(node, &outcome))?;
        }
        Ok(refusals)
    }

    /// Names the nodes that run their file already. Returns them, and the others.
    fn skip_current<'r>(&mut self, nodes: &[&'r Report]) -> Result<(Vec<&'r Report>, Vec<&'r Report>)> {
        let (current, others): (Vec<&Report>, _) = nodes.iter().partition(|it| versions::is_current(it));
        for node @ Report { status, .. } in &current {
            let line = format!("{} already runs {}, the version in its file", status.node, status.version);
            self.report(node, "skipped", &line.replace(char::is_control, " "))?;
        }
        Ok((current, others))
    }

    /// Swaps the nodes in turn, and returns the problem at which that stopped.
    async fn swap(&mut self, nodes: &[&Report], watch: &mut Watch) -> Result<Option<Stop>> {
        let Arguments { force, wait_for, .. } = *self.arguments;
        let action = if force { Action::Force } else { Action::Swap };
        let (current, remaining) = self.skip_current(nodes)?;
        // An earlier run may have stopped because of these nodes.
        if !current.is_empty()
            && let Some(stop) = self.observe(watch, &current, remaining.is_empty()).await?
        {
            return Ok(Some(stop));
        }
        let mut accepted = BTreeSet::new();
        let mut swapped =
            Vec::from_iter(current.iter().map(|it| (&*it.status.node, it.status.version.clone())));
        for (index, node) in remaining.iter().enumerate() {
            let mut outcome = self.request(node, action, wait_for).await?;
            // A field that was empty during this node's check may now hold data. Retry if an earlier node has
            // already accepted its loss.
            let lost = lost_fields(&outcome.swap.text);
            if force && outcome.swap.outcome == "refused" && !lost.is_empty() && lost.is_subset(&accepted) {
                outcome = self.request(node, action, wait_for).await?;
            }
            let (line, later) = (describe(node, &outcome), &remaining[index + 1..]);
            self.progress.outcomes.insert(node.status.node.clone(), outcome.swap.outcome.clone());
            match outcome.swap.outcome.as_str() {
                "swapped" | "forced" => self.report(node, &outcome.swap.outcome, &line)?,
                // `--force` accepts only a loss that the node has already reported. Check the remaining nodes
                // now, so that one forced run covers them all.
                "refused" => {
                    return Ok(Some(Reason::Refused.with(match self.check(later, Duration::ZERO).await {
                        Ok(0) => line,
                        Ok(count) => format!("{line}. {count} of the remaining nodes would refuse it too"),
                        Err(error) => format!("{line}. The check of the remaining nodes failed: {error:#}"),
                    })));
                }
                _ => return Ok(Some(Reason::Crashed.with(line))),
            }
            accepted.extend(lost_fields(&outcome.swap.text));
            swapped.push((node.status.node.as_str(), outcome.version.clone()));
            watch.add_upgraded(&node.status.node, outcome.version);
            // A node may write the new format only once its peers have the new version, so the last trial covers all.
            let tried = if later.is_empty() { nodes } else { &remaining[index..=index] };
            if let Some(stop) = self.observe(watch, tried, later.is_empty()).await? {
                return Ok(Some(stop));
            }
            // A file can change during the upgrade.
            if let Some(mismatch) = versions::mismatch(swapped.iter().map(|(node, it)| (*node, it.as_str())))
            {
                return Ok(Some(Reason::DifferentFiles.with(mismatch)));
            }
        }
        for (node, failure) in watch.failures() {
            note(format_args!("{node} has not recovered yet: {}", failure.replace(char::is_control, " ")));
        }
        Ok(None)
    }

    /// Watches the cluster, and then makes the trial starts of these nodes.
    async fn observe(&self, watch: &mut Watch, nodes: &[&Report], is_last: bool) -> Result<Option<Stop>> {
        let stop = match self.arguments.finish && !is_last {
            true => watch.glance(&self.connection).await?,
            false => watch.run(&self.connection, self.arguments.watch_for).await?,
        };
        if stop.is_some() { Ok(stop) } else { self.failed_restart(nodes).await }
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

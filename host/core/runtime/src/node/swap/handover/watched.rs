//! Checks that the running version could restart from its own writes. An upgrade asks for that after it has
//! watched the node.

use std::collections::BTreeSet;
use std::task::{Poll, ready};

use serde::{Deserialize, Serialize};

use super::comparison::Loss;
use super::restart::restart;
use super::start_checks::lost;
use super::trial::{self, Purpose};
use super::verification::list;
use crate::guest::{Plugin, Saved};
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::swap::background::Background;
use crate::node::swap::recovery::disk_evidence::{compare_writes, state_and_disk};
use crate::node::{Environment, Node};

/// What a restart of the running version would do wrong.
#[derive(Serialize, Deserialize)]
pub enum FailedRestart {
    /// It would fail, for this reason.
    Crash(String),
    /// Its state would differ from the live one in these parts.
    Loss(String),
    /// The check could not run, for this reason. That says nothing about the plugin.
    Unchecked(String),
}

/// What the check of a restart has found.
#[derive(Serialize, Deserialize)]
pub(in crate::node::swap) enum RestartResult {
    Passed,
    /// The live state differs from a restart, but would in the previous version too.
    DiffersByDesign,
    Failed(FailedRestart),
}

/// Makes a trial start, in the background if the node can fork. Call this again after each of the node's
/// alarms, until the result is ready.
pub fn try_restart<E: Environment>(node: &mut Node<E>) -> Poll<Option<FailedRestart>> {
    let (plugin, now_ns) = (node.runner.plugin.clone(), node.environment().now_ns());
    let version = plugin.version();
    // A result is stale if the node has swapped since its check began.
    if node.history.restart_check.as_ref().is_none_or(|(checked, _)| *checked != version) {
        let previous = node.swapper.fallbacks().last().unwrap_or(&plugin).clone();
        let check = node.history.disk_checks.are_required.then(|| Background::fork(node, &previous, check));
        node.history.restart_check = check.flatten().map(|check| (version, check));
    }
    let result = match &mut node.history.restart_check {
        Some((_, check)) => ready!(check.poll(now_ns)).ok(),
        None => None,
    };
    node.history.restart_check = None;
    Poll::Ready(match result.unwrap_or_else(|| check(node)) {
        RestartResult::Passed => None,
        RestartResult::DiffersByDesign => {
            node.history.disk_checks.durable.retain(|it| it.0 != version);
            None
        }
        RestartResult::Failed(failure) => {
            if let FailedRestart::Crash(_) = failure {
                node.history.disk_checks.unstartable = Some(version);
            }
            Some(failure)
        }
    })
}

fn check<E: Environment>(node: &mut Node<E>) -> RestartResult {
    match failed_restart(node) {
        None => RestartResult::Passed,
        Some(FailedRestart::Loss(_)) if restarts_as_before(node) == Some(true) => {
            RestartResult::DiffersByDesign
        }
        Some(failure) => RestartResult::Failed(failure),
    }
}

/// Whether the previous version would have written the same, and would recover the same from it. The live state
/// then differs from a restart by design, as a cache does.
fn restarts_as_before<E: Environment>(Node { runner, swapper, .. }: &mut Node<E>) -> Option<bool> {
    let (previous, running) = (swapper.fallbacks().last()?, runner.plugin.clone());
    let world = runner.core().present();
    compare_writes(runner, previous).ok()?;
    let [old, new] = [previous, &running].map(|it| trial::trial(runner, it, world, Purpose::Recover).state);
    let (old, new) = old.zip(new)?;
    runner.log_pause(world.now_ns, "to compare the writes of two versions");
    let added = lost(&new, &old).into_iter().filter(|it| !it.was_blank && !parent(&it.path).is_empty());
    Some(lost(&old, &new).into_iter().filter(|it| !it.was_blank).chain(added).next().is_none())
}

fn failed_restart<E: Environment>(node: &mut Node<E>) -> Option<FailedRestart> {
    let Node { runner, history, swapper, .. } = node;
    let (plugin, world) = (runner.plugin.clone(), runner.core().present());
    let durable = history.disk_checks.durable.iter().find(|it| it.0 == plugin.version());
    let mut paths = durable.map(|it| it.1.clone()).unwrap_or_default();
    if let Some(previous) = swapper.fallbacks().last().filter(|_| history.disk_checks.are_required) {
        paths.extend(durable_since_swap(runner, previous).unwrap_or_default());
    }
    let purpose = if paths.is_empty() { Purpose::Start } else { Purpose::Recover };
    let trial = restart(runner, history, &plugin, world, purpose);
    runner.log_pause(world.now_ns, "to try a restart");
    let is_excused = history.disk_checks.excused == Some(plugin.version());
    if let Some(failure) = trial.failure.filter(|failure| failure.is_certain || !is_excused) {
        return Some(FailedRestart::Crash(failure.reason));
    }
    let restarted = trial.state.filter(|_| !trial.is_loading)?;
    let live = runner.with_running_copy(world, |it| snapshot(it).map(|saved| saved.bytes))??;
    let live = Saved { bytes: live, ..restarted };
    let loss = differences(&paths, &live, &restarted)?;
    // A plugin that writes in batches is always ahead of its disk while clients write.
    let later = trial::delayed_writes(runner).and_then(|values| trial::recover_with(runner, &plugin, values));
    later.map_or(Some(loss), |later| differences(&paths, &live, &later)).map(FailedRestart::Loss)
}

/// Lists the differences within `paths`, if there are any.
fn differences(paths: &[String], live: &Saved, restarted: &Saved) -> Option<String> {
    // A blank field of a record may be left out, but a blank entry of a collection is data.
    let counts = |Loss { path, was_blank, is_dropped, .. }: &Loss| {
        paths
            .iter()
            .any(|outer| contains(outer, path) && (!was_blank || *is_dropped && parent(path) == outer))
    };
    let missing = lost(live, restarted).into_iter().filter(counts);
    let revived = lost(restarted, live).into_iter().filter(|it| it.is_dropped && counts(it));
    let revived =
        revived.map(|it| format!("`{}` returns", glomers_protocol::quote(it.path.trim_start_matches('.'))));
    let differences: Vec<_> = missing.map(|it| it.to_string()).chain(revived).collect();
    (!differences.is_empty()).then(|| list(&differences))
}

/// The paths that `previous` would recover exactly if it had handled the events since the swap. They include the
/// collections that were empty at the swap, about which the trial start at that time has shown nothing.
fn durable_since_swap<E: Environment>(runner: &mut Runner<E>, previous: &Plugin) -> Option<Vec<String>> {
    let (live, values) = state_and_disk(runner, previous)?;
    let restarted = trial::recover_with(runner, previous, values)?;
    Some(durable_paths(runner, previous, &live, &restarted))
}

/// The paths of the state whose values come from the disk, and that a restart recovers exactly.
pub(super) fn durable_paths<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    live: &Saved,
    restarted: &Saved,
) -> Vec<String> {
    let world = runner.core().present();
    let empty = trial::trial(runner, plugin, world, Purpose::RepeatEmpty(0)).state;
    let stored = empty.map(|empty| lost(restarted, &empty)).unwrap_or_default();
    // An entry that an empty disk lacks stands for its whole collection.
    let paths: BTreeSet<_> = stored
        .into_iter()
        .map(|it| if it.is_dropped { parent(&it.path).to_owned() } else { it.path })
        .collect();
    let volatile: Vec<_> = lost(live, restarted).into_iter().chain(lost(restarted, live)).collect();
    let is_stable =
        |path: &String| !volatile.iter().any(|it| contains(path, &it.path) || contains(&it.path, path));
    paths.into_iter().take(MAX_PATHS).filter(is_stable).collect()
}

/// Bounds the cost of the comparisons, if the keys of a map look like paths.
const MAX_PATHS: usize = 64;

fn parent(path: &str) -> &str {
    &path[..path.rfind(['.', '[']).unwrap_or(0)]
}

fn contains(outer: &str, path: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

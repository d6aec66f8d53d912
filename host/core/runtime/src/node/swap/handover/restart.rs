//! Checks that an incoming version can restart from the node's disk, and recovers as much as the running one.
//! A swap alone does not show that, because the version gets its state from its predecessor.

use std::task::{Poll, ready};

use serde::{Deserialize, Serialize};

use super::disk_loss::{self, DiskLoss};
use super::trial::{self, FailedStart, Purpose, Trial};
use super::{Harm, Refusal};
use crate::guest::Plugin;
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::swap::background::Background;
use crate::node::swap::history::History;
use crate::node::{Environment, Node};

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.history.disk_checks.are_required = true;
}

/// Checks that the running version could restart from the disk, which by now holds its own writes. A real node
/// does that in the background. Call this again after each of its alarms, until the result is ready.
pub fn try_restart<E: Environment>(node: &mut Node<E>) -> Poll<Result<(), String>> {
    let (plugin, now_ns) = (node.runner.plugin.clone(), node.environment().now_ns());
    let version = plugin.version();
    // A result is stale if the node has swapped since its check began.
    if node.history.restart_check.as_ref().is_none_or(|(checked, _)| *checked != version) {
        let check =
            node.history.disk_checks.are_required.then(|| Background::fork(node, &plugin, failed_restart));
        node.history.restart_check = check.flatten().map(|check| (version, check));
    }
    let result = match &mut node.history.restart_check {
        Some((_, check)) => ready!(check.poll(now_ns)).ok(),
        None => None,
    };
    node.history.restart_check = None;
    let Some(reason) = result.unwrap_or_else(|| failed_restart(node)) else { return Poll::Ready(Ok(())) };
    node.history.disk_checks.unstartable = Some(version);
    Poll::Ready(Err(format!(
        "its plugin cannot start from the disk that it has written, so the next restart would fail: {reason}. Keep \
         the node running, and upgrade it to a version that reads this data"
    )))
}

/// Why the running version could not restart, if it could not.
fn failed_restart<E: Environment>(Node { runner, history, .. }: &mut Node<E>) -> Option<String> {
    let (plugin, world) = (runner.plugin.clone(), runner.core().present());
    let failure = restart(runner, history, &plugin, world, Purpose::Start).failure;
    runner.log_pause(world.now_ns, "to try a restart");
    let is_excused = history.disk_checks.excused == Some(plugin.version());
    failure.filter(|failure| failure.is_certain || !is_excused).map(|FailedStart { reason, .. }| reason)
}

/// Whether a node makes trial starts, and what the earlier ones have shown.
#[derive(Default, Serialize, Deserialize)]
pub(in crate::node::swap) struct DiskChecks {
    are_required: bool,
    /// The last version whose failure was attributed to the copy's isolation.
    excused: Option<[u8; 32]>,
    /// The last version that could not read its own writes. Its failure excuses no other.
    unstartable: Option<[u8; 32]>,
    /// The last outgoing version whose trial read every stored key, and those keys.
    loader: Option<([u8; 32], Vec<Vec<u8>>)>,
    /// Why the disk has prevented a rollback in this pause. A second trial could differ, and discard the
    /// state.
    pub refused_rollback: Option<String>,
}

/// A kind of change of version. It decides what happens if a restart would be likely to lose data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node::swap) enum SwapKind {
    /// The node only warns.
    Swap,
    /// The node refuses, unless the state's version has increased.
    Upgrade,
    /// The node refuses.
    Rollback,
}

/// A warning, or a refusal.
type Verdict = Result<Option<String>, Refusal>;

/// Refuses `plugin` if it could not restart from the node's disk, and refuses or returns a warning if it
/// would recover less. Call this after the successor's start hook, which may convert the data on the
/// disk.
pub fn check_restart<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    kind: SwapKind,
) -> Verdict {
    let earlier = history.disk_checks.refused_rollback.take().filter(|_| kind == SwapKind::Rollback);
    let checked = match earlier {
        _ if !history.disk_checks.are_required => Ok(None),
        Some(reason) => Err(Refusal::failure(reason)),
        None => compare_restarts(runner, history, plugin, kind),
    };
    checked.map_err(|refusal| {
        history.disk_checks.refused_rollback = (kind == SwapKind::Rollback).then(|| refusal.reason.clone());
        Refusal { is_final: true, ..refusal }
    })
}

fn compare_restarts<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    kind: SwapKind,
) -> Verdict {
    let (name, advice) = match kind {
        SwapKind::Rollback => ("the previous version", ""),
        _ => ("the new plugin", ". Read the old format too, or convert the disk in the start hook"),
    };
    // Both trials get the same clocks and random numbers.
    let (running, world) = (runner.plugin.clone(), runner.core().present());
    // Only the incoming version sees the writes of its start hook.
    let (staged, has_disk) = (runner.core().staged.take(), running.has_disk() && !runner.runs(plugin));
    let mut old =
        if has_disk { trial::trial(runner, &running, world, Purpose::Recover) } else { Trial::default() };
    let moved =
        has_disk.then(|| add_skipped(runner, history, &mut old, plugin)).flatten().unwrap_or_default();
    runner.core().staged = staged;
    let new = restart(
        runner,
        history,
        plugin,
        world,
        if old.keys.is_empty() { Purpose::Start } else { Purpose::Recover },
    );
    if let Some(failure) = &new.failure {
        // If the running version fails too, the cause may be the copy's isolation and not the data.
        let is_excused = !failure.is_certain
            && history.disk_checks.unstartable != Some(running.version())
            && trial::trial(runner, &running, world, Purpose::Repeat(failure.events)).failure.is_some();
        if !is_excused {
            let text = "cannot start from this node's disk, so the next restart would fail";
            return Err(Refusal::failure(format!("{name} {text}: {}{advice}", failure.reason)));
        }
        history.disk_checks.excused = Some(plugin.version());
    }
    let Some(DiskLoss { text, is_likely }) = disk_loss::disk_loss(runner, plugin, &old, &new) else {
        return Ok(None);
    };
    let text = format!("after a restart, {name} {text}");
    let is_converted = old.state.zip(new.state).is_some_and(|(old, new)| old.version < new.version);
    let is_strict = kind == SwapKind::Rollback || kind == SwapKind::Upgrade && !is_converted;
    if is_strict && (is_likely || moved.iter().any(|key| !new.keys.contains_key(key))) {
        return Err(Refusal::to_prevent(Harm::UnreadDisk, text + advice));
    }
    Ok(Some(text))
}

/// If `incoming` used to read every stored key, adds those that the running version skips to `old`.
/// Returns them if some of the earlier keys are gone, because that suggests a conversion.
fn add_skipped<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    old: &mut Trial,
    incoming: &Plugin,
) -> Option<Vec<Vec<u8>>> {
    let stored = runner.core().stored_keys();
    let skipped = Vec::from_iter(stored.iter().filter(|key| !old.keys.contains_key(*key)).cloned());
    if skipped.is_empty() && !stored.is_empty() {
        history.disk_checks.loader = Some((runner.plugin.version(), stored.clone()));
    }
    let (_, earlier) = history.disk_checks.loader.as_ref().filter(|it| it.0 == incoming.version())?;
    old.keys.extend(skipped.iter().map(|key| (key.clone(), 1)));
    earlier.iter().any(|key| stored.binary_search(key).is_err()).then_some(skipped)
}

/// An uncertain failure does not count if it also happens on an empty disk, because its cause is then not
/// the data.
fn restart<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
) -> Trial {
    let mut trial = if history.disk_checks.are_required {
        trial::trial(runner, plugin, world, purpose)
    } else {
        Trial::default()
    };
    let mut repeats =
        |events| trial::trial(runner, plugin, world, Purpose::RepeatEmpty(events)).failure.is_some();
    trial.failure.take_if(|failure| !failure.is_certain && repeats(failure.events));
    trial
}

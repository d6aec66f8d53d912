//! Checks that an incoming version can restart from the node's disk, and recovers as much as the running one.
//! A swap alone does not show that, because the version gets its state from its predecessor.

use serde::{Deserialize, Serialize};

use super::disk_loss::{self, DiskLoss};
use super::trial::{self, Purpose, Trial};
use super::watched;
use super::{Harm, Refusal};
use crate::guest::{Plugin, Saved};
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::swap::history::History;
use crate::node::{Environment, Node};

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.history.disk_checks.are_required = true;
}

/// Whether a node makes trial starts, and what the earlier ones have shown.
#[derive(Default, Serialize, Deserialize)]
pub(in crate::node::swap) struct DiskChecks {
    pub(super) are_required: bool,
    /// The last version whose failure was attributed to the copy's isolation.
    pub(super) excused: Option<[u8; 32]>,
    /// The last version that could not read its own writes. Its failure excuses no other.
    pub(super) unstartable: Option<[u8; 32]>,
    /// The last outgoing version whose trial read every stored key, and those keys.
    loader: Option<([u8; 32], Vec<Vec<u8>>)>,
    /// The parts of the state that a restart recovered when the last two versions were checked.
    pub(super) durable: Vec<([u8; 32], Vec<String>)>,
    /// Why the disk has prevented a rollback in this pause. A second trial could differ, and discard the
    /// state.
    pub refused_rollback: Option<String>,
}

/// A kind of change of version. It decides what happens if a restart would lose data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node::swap) enum SwapKind {
    /// The node only warns.
    Swap,
    /// The node refuses.
    Upgrade,
    /// The node has other evidence, and checks only that the version starts.
    Rollback,
}

/// Refuses `plugin` if it could not restart from the node's disk, and refuses or returns a warning if it
/// would recover less. Call this after the successor's start hook, which may convert the data on the
/// disk. `live` is the successor's state.
pub fn check_restart<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    kind: SwapKind,
    live: Option<&Saved>,
) -> Result<Option<String>, Refusal> {
    let checked = match kind {
        SwapKind::Rollback => {
            check_rollback(runner, history, plugin).map(|()| None).map_err(Refusal::failure)
        }
        _ if !history.disk_checks.are_required => Ok(None),
        _ => compare_restarts(runner, history, plugin, kind, live),
    };
    checked.map_err(|refusal| Refusal { is_final: true, ..refusal })
}

/// Fails if the previous version could not restart from the node's disk.
pub fn check_rollback<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    previous: &Plugin,
) -> Result<(), String> {
    if history.disk_checks.are_required && history.disk_checks.refused_rollback.is_none() {
        let world = runner.core().present();
        let failure = start(runner, history, previous, world, Purpose::Start).err();
        history.disk_checks.refused_rollback = failure.map(|text| format!("the previous version {text}"));
    }
    history.disk_checks.refused_rollback.clone().map_or(Ok(()), Err)
}

/// Makes a trial start of an incoming version. The error lacks its subject.
fn start<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
) -> Result<Trial, String> {
    let (running, trial) = (runner.plugin.clone(), restart(runner, history, plugin, world, purpose));
    let Some(failure) = &trial.failure else { return Ok(trial) };
    // If the running version fails too, the cause may be the copy's isolation and not the data.
    let is_excused = !failure.is_certain
        && history.disk_checks.unstartable != Some(running.version())
        && trial::trial(runner, &running, world, Purpose::Repeat(failure.events)).failure.is_some();
    if !is_excused {
        return Err(format!(
            "cannot start from this node's disk, so the next restart would fail: {}",
            failure.reason
        ));
    }
    history.disk_checks.excused = Some(plugin.version());
    Ok(trial)
}

fn compare_restarts<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    kind: SwapKind,
    live: Option<&Saved>,
) -> Result<Option<String>, Refusal> {
    const ADVICE: &str = "Read the old format too, or convert the disk in the start hook";
    // Both trials get the same clocks and random numbers.
    let (running, world) = (runner.plugin.clone(), runner.core().present());
    // Only the incoming version sees the writes of its start hook.
    let (staged, has_disk) = (runner.core().staged.take(), running.has_disk() && !runner.runs(plugin));
    let mut old =
        if has_disk { trial::trial(runner, &running, world, Purpose::Recover) } else { Trial::default() };
    let moved =
        has_disk.then(|| add_skipped(runner, history, &mut old, plugin)).flatten().unwrap_or_default();
    runner.core().staged = staged;
    let purpose = if old.keys.is_empty() { Purpose::Start } else { Purpose::Recover };
    let new = start(runner, history, plugin, world, purpose)
        .map_err(|text| Refusal::failure(format!("the new plugin {text}. {ADVICE}")))?;
    if let Some((live, restarted)) = live.zip(new.state.as_ref()) {
        let paths = watched::durable_paths(runner, plugin, live, restarted);
        history.disk_checks.durable.retain(|(version, _)| *version == running.version());
        history.disk_checks.durable.push((plugin.version(), paths));
    }
    let Some(DiskLoss { text, lacks_values }) = disk_loss::disk_loss(runner, plugin, &old, &new) else {
        return Ok(None);
    };
    let text = format!("after a restart, the new plugin {text}");
    if kind == SwapKind::Upgrade && (lacks_values || moved.iter().any(|key| !new.keys.contains_key(key))) {
        return Err(Refusal::to_prevent(Harm::UnreadDisk, format!("{text}. {ADVICE}")));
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
pub(super) fn restart<E: Environment>(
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

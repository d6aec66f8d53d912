//! Checks that an incoming version can restart from the node's disk, and recovers as much as the running one.

use super::checks::DiskChecks;
use super::loss;
use super::trial::{self, Purpose, Trial};
use crate::guest::{Host, Plugin, Saved};
use crate::node::Environment;
use crate::node::core::{Values, VirtualWorld};
use crate::node::runner::Runner;
use crate::node::swap::diff::lost;
use crate::node::swap::refusal::{Data, Loss, Refusal};

const ADVICE: &str = "Read the old format too, or convert the disk in the start hook";

/// Refuses `plugin` if it could not restart from the node's disk, and returns what it would not recover. Call
/// this after the successor's start hook, which may convert the disk. `live` is the successor's state.
pub fn check<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    plugin: &Plugin,
    live: Option<&Saved>,
) -> Result<Option<Loss>, Refusal> {
    if !checks.are_required {
        return Ok(None);
    }
    // Both trials get the same clocks and random numbers.
    let (running, world) = (runner.plugin.clone(), runner.core().present());
    // Only the incoming version sees the writes of its start hook.
    let (staged, mut old) = (runner.core().staged.take(), Trial::default());
    if running.has_disk() && !runner.runs(plugin) {
        old = trial::trial(runner, &running, world, Purpose::Recover);
        add_skipped(runner, checks, &mut old, plugin);
    }
    runner.core().staged = staged;
    let purpose = if old.keys.is_empty() { Purpose::Start } else { Purpose::Recover };
    let new = start(runner, checks, plugin, world, purpose)
        .map_err(|text| Refusal::CannotRead(format!("the new plugin {text}. {ADVICE}")))?;
    if let Some((live, restarted)) = live.zip(new.state.as_ref()) {
        let paths = loss::durable_paths(runner, plugin, live, restarted);
        checks.durable.retain(|(version, _)| *version == running.version());
        checks.durable.push((plugin.version(), paths));
    }
    let loss = loss::describe(runner, plugin, &old, &new);
    Ok(loss.map(|text| Loss::Data(Data::Disk, format!("after a restart, the new plugin {text}. {ADVICE}"))))
}

/// Whether both versions recover the same from the keys that were written since a rehearsal of [`check`]
/// began. Trying only those keeps the pause short. False means that the whole disk must be checked again.
pub fn reads_latest_writes<E: Environment>(
    runner: &mut Runner<E>,
    checks: &DiskChecks,
    plugin: &Plugin,
) -> bool {
    let Some(keys) = runner.core().written_keys.clone() else { return false };
    if !checks.are_required || keys.is_empty() {
        return true;
    }
    let (running, world) = (runner.plugin.clone(), runner.core().present());
    let staged = runner.core().staged.take();
    let value = |key: Vec<u8>| Some((key.clone(), Some(runner.core().disk_read(&key).ok()?.ok()??)));
    let latest: Values = keys.into_iter().filter_map(value).collect();
    runner.core().staged = staged;
    let [old, new] =
        [&running, plugin].map(|it| trial::trial_on(runner, it, world, Purpose::Recover, Some(&latest)));
    let reads_all = |it: &Trial| {
        it.failure.is_none() && !it.is_loading && latest.keys().all(|key| it.keys.contains_key(key))
    };
    let is_kept =
        |(old, new): (&Saved, &Saved)| old == new || old.version == new.version && lost(old, new).is_empty();
    reads_all(&old) && reads_all(&new) && old.state.as_ref().zip(new.state.as_ref()).is_some_and(is_kept)
}

/// Fails if the previous version could not restart from the node's disk. A rollback has other evidence that
/// it recovers all data.
pub fn check_rollback<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    previous: &Plugin,
) -> Result<(), Refusal> {
    let world = runner.core().present();
    let started = checks.are_required.then(|| start(runner, checks, previous, world, Purpose::Start));
    started.transpose().map(drop).map_err(|text| Refusal::CannotRead(format!("the previous version {text}")))
}

/// Makes a trial start of an incoming version. The error lacks its subject.
fn start<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
) -> Result<Trial, String> {
    let (running, trial) = (runner.plugin.clone(), restart(runner, plugin, world, purpose));
    let Some(failure) = &trial.failure else { return Ok(trial) };
    // If the running version fails too, the cause may be the copy's isolation and not the data.
    let is_excused = !failure.is_certain
        && checks.unstartable != Some(running.version())
        && trial::trial(runner, &running, world, Purpose::Repeat(failure.events)).failure.is_some();
    if !is_excused {
        return Err(format!(
            "cannot start from this node's disk, so the next restart would fail: {}",
            failure.reason
        ));
    }
    checks.excused = Some(plugin.version());
    Ok(trial)
}

/// If `incoming` used to read every stored key and some of those are gone, the disk was converted. It must then
/// also read the keys that the running version skips.
fn add_skipped<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    old: &mut Trial,
    incoming: &Plugin,
) {
    let stored = runner.core().stored_keys();
    let is_converted = |(version, earlier): &(_, Vec<Vec<u8>>)| {
        *version == incoming.version() && earlier.iter().any(|key| stored.binary_search(key).is_err())
    };
    if !stored.is_empty() && stored.iter().all(|key| old.keys.contains_key(key)) {
        checks.loader = Some((runner.plugin.version(), stored));
    } else if checks.loader.as_ref().is_some_and(is_converted) {
        stored.into_iter().for_each(|key| _ = old.keys.entry(key).or_insert(1));
    }
}

/// An uncertain failure does not count if it also happens on an empty disk, because its cause is then not
/// the data.
pub(super) fn restart<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
) -> Trial {
    let mut trial = trial::trial(runner, plugin, world, purpose);
    let mut repeats =
        |events| trial::trial(runner, plugin, world, Purpose::RepeatEmpty(events)).failure.is_some();
    trial.failure.take_if(|failure| !failure.is_certain && repeats(failure.events));
    trial
}

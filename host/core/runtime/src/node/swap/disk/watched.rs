//! Checks that the running version could restart from its own writes. An upgrade asks for that after it has
//! watched the node.

use serde::{Deserialize, Serialize};

use super::checks::DiskChecks;
use super::evidence::{compare_writes, state_and_disk};
use super::loss::{durable_paths, parent};
use super::restart::restart;
use super::trial::{self, Purpose};
use crate::guest::{Plugin, Saved};
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::runner::copies::saved_bytes;
use crate::node::swap::diff::{Loss, contains, list, lost};

/// What a restart of the running version would do wrong.
#[derive(Serialize, Deserialize)]
pub enum FailedRestart {
    /// It would fail, for this reason.
    Crash(String),
    /// Its state would differ from the live one in these parts.
    Loss(String),
    /// The check could not run, for this reason.
    Unchecked(String),
}

/// What the check of a restart has found, and has learned about the disk.
pub type Watched = (Option<FailedRestart>, DiskChecks);

/// Makes a trial start of the running version. `previous` is the version to which the node could roll back.
pub fn check<E: Environment>(
    runner: &mut Runner<E>,
    mut checks: DiskChecks,
    previous: Option<&Plugin>,
) -> Watched {
    runner.forget_failures();
    let (version, mut failure) = (runner.plugin.version(), failed_restart(runner, &checks, previous));
    let is_by_design =
        matches!(failure, Some(FailedRestart::Loss(_))) && restarts_as_before(runner, previous) == Some(true);
    if let Some(reason) = runner.failure() {
        failure = Some(FailedRestart::Unchecked(reason));
    } else if is_by_design {
        checks.durable.retain(|it| it.0 != version);
        failure = None;
    } else if let Some(FailedRestart::Crash(_)) = failure {
        checks.unstartable = Some(version);
    }
    (failure, checks)
}

/// Whether the previous version would have written the same, and would recover the same from it. The live state
/// then differs from a restart by design, as a cache does.
fn restarts_as_before<E: Environment>(runner: &mut Runner<E>, previous: Option<&Plugin>) -> Option<bool> {
    let (previous, running) = (previous?, runner.plugin.clone());
    let world = runner.core().present();
    compare_writes(runner, previous).ok()?;
    let [old, new] = [previous, &running].map(|it| trial::trial(runner, it, world, Purpose::Recover).state);
    let (old, new) = old.zip(new)?;
    runner.log_pause(world.now_ns, "to compare the writes of two versions");
    let added = lost(&new, &old).into_iter().filter(|it| !it.was_blank && !parent(&it.path).is_empty());
    Some(lost(&old, &new).into_iter().filter(|it| !it.was_blank).chain(added).next().is_none())
}

fn failed_restart<E: Environment>(
    runner: &mut Runner<E>,
    checks: &DiskChecks,
    previous: Option<&Plugin>,
) -> Option<FailedRestart> {
    checks.are_required.then_some(())?;
    let (plugin, world) = (runner.plugin.clone(), runner.core().present());
    let durable = checks.durable.iter().find(|it| it.0 == plugin.version());
    let mut paths = durable.map(|it| it.1.clone()).unwrap_or_default();
    if let Some(previous) = previous {
        paths.extend(durable_since_swap(runner, previous).unwrap_or_default());
    }
    let purpose = if paths.is_empty() { Purpose::Start } else { Purpose::Recover };
    let trial = restart(runner, &plugin, world, purpose);
    runner.log_pause(world.now_ns, "to try a restart");
    let is_excused = checks.excused == Some(plugin.version());
    if let Some(failure) = trial.failure.filter(|failure| failure.is_certain || !is_excused) {
        return Some(FailedRestart::Crash(failure.reason));
    }
    let restarted = trial.state.filter(|_| !trial.is_loading)?;
    let copy = runner.start_running_copy(world, saved_bytes);
    let (_, live) = runner.join(copy).ok().filter(|(has_state, _)| *has_state)?;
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

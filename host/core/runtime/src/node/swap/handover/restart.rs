//! Checks that an incoming version can restart from the node's disk, and recovers as much as the running one.
//! A swap alone does not show that, because the version gets its state from its predecessor.

use super::disk_loss::DiskLoss;
use super::trial::{FailedStart, Purpose, Trial};
use super::{Harm, Refusal};
use crate::guest::Plugin;
use crate::node::core::VirtualWorld;
use crate::node::swap::runner::Runner;
use crate::node::{Environment, Node};

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.runner.trials.are_required = true;
}

/// Checks that the running version could restart from the disk, which by now holds its own writes.
pub fn try_restart<E: Environment>(node: &mut Node<E>) -> Result<(), String> {
    let (plugin, runner) = (node.runner.plugin.clone(), &mut node.runner);
    runner.begin_pause();
    let world = runner.core().present();
    let failure = runner.restart(&plugin, world, Purpose::Start).failure;
    runner.log_pause("to try a restart");
    let failure =
        failure.filter(|failure| failure.is_certain || runner.trials.excused != Some(plugin.digest));
    let Some(FailedStart { reason, .. }) = failure else { return Ok(()) };
    runner.trials.unstartable = Some(plugin.digest);
    Err(format!(
        "its plugin cannot start from the disk that it has written, so the next restart would fail: {reason}. Keep \
         the node running, and upgrade it to a version that reads this data"
    ))
}

/// Whether a node makes trial starts, and what the earlier ones have shown.
#[derive(Default)]
pub(in crate::node::swap) struct Trials {
    are_required: bool,
    /// The last version whose failure was attributed to the copy's isolation.
    excused: Option<blake3::Hash>,
    /// The last version that could not read its own writes. Its failure excuses no other.
    unstartable: Option<blake3::Hash>,
    /// The last outgoing version whose trial read every stored key, and those keys.
    loader: Option<(blake3::Hash, Vec<Vec<u8>>)>,
    /// Why the disk has prevented a rollback in this pause. A second trial could differ, and discard the
    /// state.
    pub refused_rollback: Option<String>,
}

/// A kind of change of version. It decides what happens if a restart would be likely to lose data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node::swap) enum Change {
    /// The node only warns.
    Swap,
    /// The node refuses, unless the state's version has increased.
    Upgrade,
    /// The node refuses.
    Rollback,
}

/// A warning, or a refusal.
type Verdict = Result<Option<String>, Refusal>;

impl<E: Environment> Runner<E> {
    /// Refuses `plugin` if it could not restart from the node's disk, and refuses or returns a warning if it
    /// would recover less. Call this after the successor's start hook, which may convert the data on the
    /// disk.
    pub(in crate::node::swap) fn check_restart(&mut self, plugin: &Plugin, change: Change) -> Verdict {
        let earlier = self.trials.refused_rollback.take().filter(|_| change == Change::Rollback);
        let checked = match earlier {
            _ if !self.trials.are_required => Ok(None),
            Some(reason) => Err(Refusal::failure(reason)),
            None => self.compare_restarts(plugin, change),
        };
        checked.map_err(|refusal| {
            self.trials.refused_rollback = (change == Change::Rollback).then(|| refusal.reason.clone());
            Refusal { is_final: true, ..refusal }
        })
    }

    fn compare_restarts(&mut self, plugin: &Plugin, change: Change) -> Verdict {
        let (name, advice) = match change {
            Change::Rollback => ("the previous version", ""),
            _ => ("the new plugin", ". Read the old format too, or convert the disk in the start hook"),
        };
        // Both trials get the same clocks and random numbers.
        let (running, world) = (self.plugin.clone(), self.core().present());
        // Only the incoming version sees the writes of its start hook.
        let (staged, has_disk) = (self.core().staged.take(), running.has_disk() && !self.runs(plugin));
        let mut old = if has_disk { self.trial(&running, world, Purpose::Recover) } else { Trial::default() };
        let moved = has_disk.then(|| self.add_skipped(&mut old, plugin)).flatten().unwrap_or_default();
        self.core().staged = staged;
        let new =
            self.restart(plugin, world, if old.keys.is_empty() { Purpose::Start } else { Purpose::Recover });
        if let Some(failure) = &new.failure {
            // If the running version fails too, the cause may be the copy's isolation and not the data.
            let is_excused = !failure.is_certain
                && self.trials.unstartable != Some(running.digest)
                && self.trial(&running, world, Purpose::Repeat(failure.events)).failure.is_some();
            if !is_excused {
                let text = "cannot start from this node's disk, so the next restart would fail";
                return Err(Refusal::failure(format!("{name} {text}: {}{advice}", failure.reason)));
            }
            self.trials.excused = Some(plugin.digest);
        }
        let Some(DiskLoss { text, is_likely }) = self.disk_loss(plugin, &old, &new) else { return Ok(None) };
        let text = format!("after a restart, {name} {text}");
        let is_converted = old.state.zip(new.state).is_some_and(|(old, new)| old.version < new.version);
        let is_strict = change == Change::Rollback || change == Change::Upgrade && !is_converted;
        if is_strict && (is_likely || moved.iter().any(|key| !new.keys.contains_key(key))) {
            return Err(Refusal::to_prevent(Harm::UnreadDisk, text + advice));
        }
        Ok(Some(text))
    }

    /// If `incoming` used to read every stored key, adds those that the running version skips to `old`.
    /// Returns them if some of the earlier keys are gone, because that suggests a conversion.
    fn add_skipped(&mut self, old: &mut Trial, incoming: &Plugin) -> Option<Vec<Vec<u8>>> {
        let stored = self.core().stored_keys();
        let skipped = Vec::from_iter(stored.iter().filter(|key| !old.keys.contains_key(*key)).cloned());
        if skipped.is_empty() && !stored.is_empty() {
            self.trials.loader = Some((self.plugin.digest, stored.clone()));
        }
        let (_, earlier) = self.trials.loader.as_ref().filter(|it| it.0 == incoming.digest)?;
        old.keys.extend(skipped.iter().map(|key| (key.clone(), 1)));
        earlier.iter().any(|key| stored.binary_search(key).is_err()).then_some(skipped)
    }

    /// An uncertain failure does not count if it also happens on an empty disk, because its cause is then not
    /// the data.
    fn restart(&mut self, plugin: &Plugin, world: VirtualWorld, purpose: Purpose) -> Trial {
        let mut trial =
            if self.trials.are_required { self.trial(plugin, world, purpose) } else { Trial::default() };
        let mut repeats = |events| self.trial(plugin, world, Purpose::RepeatEmpty(events)).failure.is_some();
        trial.failure.take_if(|failure| !failure.is_certain && repeats(failure.events));
        trial
    }
}

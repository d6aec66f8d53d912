//! Starts an incoming version from the node's disk, as a restart would. A swap alone does not show that this
//! works, because the version gets its state from its predecessor.

use std::collections::BTreeSet;

use super::disk_loss::DiskLoss;
use super::recorded_outcomes::RecordedOutcomes;
use super::{Harm, Refusal};
use crate::guest::{Plugin, Saved};
use crate::node::core::{Core, VirtualWorld};
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::recorder::Recorder;
use crate::node::swap::instances::copies::Instance;
use crate::node::swap::runner::Runner;
use crate::node::{Node, with_context};

/// A copy with a periodic timer never becomes idle, so a trial has limits. It always delivers this many events.
const MIN_EVENTS: usize = 64;

/// After [`MIN_EVENTS`], a trial ends when it has paused the node for this long, or has reached [`HORIZON_NS`].
const MAX_PAUSE_NS: u64 = 100_000_000;

/// The virtual time after which a copy counts as started.
const HORIZON_NS: u64 = 30_000_000_000;

/// A copy has loaded its data when it has read no new key for this many events, or for this virtual time. Its state
/// is taken then, so that it does not depend on how far the trial gets.
const QUIET_EVENTS: usize = MIN_EVENTS / 2;
const QUIET_NS: u64 = 1_000_000_000;

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.runner.trials.are_required = true;
}

/// Checks that the running version could restart from the disk, which by now holds its own writes.
pub fn try_restart<E: Environment>(node: &mut Node<E>) -> Result<(), String> {
    let (plugin, runner) = (node.runner.plugin.clone(), &mut node.runner);
    runner.begin_pause();
    let world = runner.core().present();
    let failure = runner.failed_restart(&plugin, world, None);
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
    /// Why the disk has prevented a rollback. A second trial could differ, and then discard the state.
    refused_rollback: Option<String>,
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

/// What a trial start has loaded from the disk.
#[derive(Default)]
pub(super) struct Recovered {
    pub keys: BTreeSet<Vec<u8>>,
    pub state: Option<Saved>,
    /// Whether the copy has read keys since it saved that state.
    pub is_loading: bool,
}

enum Disk<'a> {
    /// The node's disk. The trial can note what it recovers from there.
    Current(Option<&'a mut Recovered>),
    Empty,
}

struct FailedStart {
    reason: String,
    /// Whether a real restart would certainly fail too. It is false after a timer or a recorded reply,
    /// because a real node might have received other messages by then.
    is_certain: bool,
    /// The number of events that the copy received after `init`.
    events: usize,
}

impl<E: Environment> Runner<E> {
    /// Refuses `plugin` if it could not restart from the node's disk, and refuses or returns a warning if it would
    /// recover less. Call this after the successor's start hook, which may convert the data on the disk.
    pub(in crate::node::swap) fn check_restart(
        &mut self,
        plugin: &Plugin,
        change: Change,
    ) -> Result<Option<String>, Refusal> {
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

    fn compare_restarts(&mut self, plugin: &Plugin, change: Change) -> Result<Option<String>, Refusal> {
        let (name, advice) = match change {
            Change::Rollback => ("the previous version", ""),
            _ => ("the new plugin", ". Read the old format too, or convert the disk in the start hook"),
        };
        // Both trials get the same clocks and random numbers.
        let (running, world) = (self.plugin.clone(), self.core().present());
        let (mut old, mut new) = (Recovered::default(), Recovered::default());
        if running.has_disk() && !self.runs(plugin) {
            // Hide the writes of the successor.
            let staged = self.core().staged.take();
            self.failed_start(&running, world, Disk::Current(Some(&mut old)), 0);
            self.core().staged = staged;
        }
        let is_compared = !old.keys.is_empty();
        if let Some(failure) = self.failed_restart(plugin, world, is_compared.then_some(&mut new)) {
            // If the running version fails too, the cause may be the copy's isolation and not the data.
            let is_excused = !failure.is_certain
                && self.trials.unstartable != Some(running.digest)
                && self.failed_start(&running, world, Disk::Current(None), failure.events).is_some();
            if !is_excused {
                let text = "cannot start from this node's disk, so the next restart would fail";
                return Err(Refusal::failure(format!("{name} {text}: {}{advice}", failure.reason)));
            }
            self.trials.excused = Some(plugin.digest);
        }
        let Some(DiskLoss { text, is_likely }) = self.disk_loss(plugin, &old, &new) else { return Ok(None) };
        let text = format!("after a restart, {name} {text}");
        let is_converted = old.state.zip(new.state).is_some_and(|(old, new)| old.version < new.version);
        if is_likely && (change == Change::Rollback || change == Change::Upgrade && !is_converted) {
            return Err(Refusal::to_prevent(Harm::UnreadDisk, text + advice));
        }
        Ok(Some(text))
    }

    /// Returns the failure of a trial start. An uncertain one does not count if it also happens on an empty
    /// disk, because its cause is then not the data.
    fn failed_restart(
        &mut self,
        plugin: &Plugin,
        world: VirtualWorld,
        recovered: Option<&mut Recovered>,
    ) -> Option<FailedStart> {
        let disk = self.trials.are_required.then_some(Disk::Current(recovered))?;
        let failure = self.failed_start(plugin, world, disk, 0)?;
        (failure.is_certain || self.failed_start(plugin, world, Disk::Empty, failure.events).is_none())
            .then_some(failure)
    }

    /// Simulates a restart in a temporary instance, and returns its failure, if any. It gets at least
    /// `extra_events` more than usual, so that it can reach the point at which another trial failed.
    fn failed_start(
        &mut self,
        plugin: &Plugin,
        world: VirtualWorld,
        mut disk: Disk<'_>,
        extra_events: usize,
    ) -> Option<FailedStart> {
        let (staged, is_observed) = (self.core().staged.take(), matches!(disk, Disk::Current(Some(_))));
        let mut run = |end| {
            // Staged writes meet the real disk's limits. The copy adds its own to those of the successor.
            self.core().staged = Some(staged.clone().unwrap_or_default());
            self.with_instance(plugin, world, |runner, copy| {
                runner.run_trial(copy, &mut disk, MIN_EVENTS + extra_events, end)
            })
        };
        let failure = run(usize::MAX);
        // A copy that has crashed cannot save its state, so stop another one before that event.
        if let Some(failure) = failure.as_ref().filter(|failure| is_observed && failure.events > 1) {
            run(failure.events);
        }
        self.core().staged = staged;
        failure
    }

    fn run_trial(
        &self,
        copy: &mut Instance<E>,
        disk: &mut Disk<'_>,
        min_events: usize,
        end: usize,
    ) -> Option<FailedStart> {
        let (host, ids) = (copy.host(), serde_json::from_str(&self.node_ids).ok()?);
        let (tape, id) = (host.tape.as_mut()?, host.core.id.clone());
        (tape.hides_disk, tape.keys_read) = (matches!(disk, Disk::Empty), Some(BTreeSet::new()));
        host.core.scratch_disk.take_if(|_| !tape.hides_disk);
        host.core.take_outstanding();
        if let Disk::Current(Some(recovered)) = disk {
            **recovered = Recovered { is_loading: true, ..Recovered::default() };
        }
        let started = with_context(&id, &ids, &self.settings, |context| copy.init(context));
        if let Err(reason) = started.unwrap_or_else(|trap| Err(trap.reason)) {
            return Some(FailedStart { reason, is_certain: true, events: 0 });
        }
        let core = &mut copy.host().core;
        let (horizon_ns, deadline_ns) = (core.now_ns + HORIZON_NS, core.environment.now_ns() + MAX_PAUSE_NS);
        let (mut replies, mut is_certain) = (self.init_calls.outcomes.clone(), true);
        // Put the instance on probation, so that an uncaught exception traps.
        let (mut event, mut last_read) = (Some(Event::Probation(true)), (1, core.now_ns));
        for events in 1.. {
            if let Err(trap) = event?.deliver(copy) {
                return Some(FailedStart { reason: trap.reason, is_certain, events });
            }
            let Recorder { core, tape } = copy.host();
            let now_ns = core.now_ns;
            let is_over =
                events >= min_events && (now_ns >= horizon_ns || core.environment.now_ns() >= deadline_ns);
            core.outbox.clear();
            core.begin_event();
            event = next_event(core, &mut replies).filter(|_| events + 1 < end);
            is_certain &= matches!(event, Some(Event::Synced(_)));
            if let Disk::Current(Some(recovered)) = disk {
                let known = recovered.keys.len();
                recovered.keys.extend(std::mem::take(tape.as_mut()?.keys_read.as_mut()?));
                if recovered.keys.len() > known {
                    (recovered.is_loading, last_read) = (true, (events, now_ns));
                }
                let is_quiet = events >= last_read.0 + QUIET_EVENTS || core.now_ns > last_read.1 + QUIET_NS;
                if recovered.is_loading && (is_quiet || event.is_none()) {
                    (recovered.state, recovered.is_loading) = (copy.snapshot().ok()?.ok().flatten(), false);
                }
            }
            event.take_if(|_| is_over);
        }
        None
    }
}

/// Chooses the next event of a trial restart: a completed sync or a recorded reply, or else the earliest
/// timer. Returns `None` if the instance is idle, or waits for a reply that was not recorded.
fn next_event<E>(core: &mut Core<E>, replies: &mut RecordedOutcomes) -> Option<Event<'static>> {
    let mut open = core.calls.open_calls().into_iter();
    if let Some(event) = open.find_map(|(call, _)| replies.answer_or_sync(&mut core.calls, call)) {
        return Some(event);
    }
    let timer = *core.calls.timer_ids().first().filter(|_| core.calls.open_calls().is_empty())?;
    let due_ns = core.calls.timer_deadline_ns(timer)?;
    core.calls.cancel_timer(timer);
    core.world = core.world.map(|world| world.after(due_ns.saturating_sub(core.now_ns)));
    core.now_ns = due_ns;
    Some(Event::Timer(timer))
}

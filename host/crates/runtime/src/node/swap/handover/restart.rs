//! Checks that a new version can start from the node's disk. A swap alone does not show that, because the
//! version gets its state from its predecessor.

use super::Refusal;
use super::recorded_outcomes::RecordedOutcomes;
use crate::guest::Plugin;
use crate::node::core::Core;
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::swap::instances::copies::Instance;
use crate::node::swap::runner::Runner;
use crate::node::{Node, with_context};

/// A copy with a periodic timer never becomes idle, so a trial has limits. It always delivers this many events.
const MIN_EVENTS: usize = 64;

/// After [`MIN_EVENTS`], a trial ends when it has paused the node for this long, or has reached [`HORIZON_NS`].
const MAX_PAUSE_NS: u64 = 100_000_000;

/// The virtual time after which a copy counts as started.
const HORIZON_NS: u64 = 30_000_000_000;

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.runner.trials.are_required = true;
}

/// Checks that the running version could restart from the disk, which by now holds its own writes.
pub fn try_restart<E: Environment>(node: &mut Node<E>) -> Result<(), String> {
    let (plugin, runner) = (node.runner.plugin.clone(), &mut node.runner);
    let failure = runner.failed_restart(&plugin);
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
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Disk {
    Current,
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
    /// Refuses `plugin` if it could not restart from the node's disk. Call this after the successor's start
    /// hook, which may convert the data on the disk.
    pub(in crate::node::swap) fn check_restart(&mut self, plugin: &Plugin) -> Result<(), Refusal> {
        let Some(failure) = self.failed_restart(plugin) else { return Ok(()) };
        // If the running version fails too, the cause may be the copy's isolation and not the data.
        let running = self.plugin.clone();
        let is_excused = !failure.is_certain
            && self.trials.unstartable != Some(running.digest)
            && self.failed_start(&running, Disk::Current, failure.events).is_some();
        if is_excused {
            self.trials.excused = Some(plugin.digest);
            return Ok(());
        }
        let reason = format!(
            "the new plugin cannot start from this node's disk, so the next restart would fail: {}. \
             Correct its `init` or its start hook",
            failure.reason
        );
        Err(Refusal { is_final: true, ..Refusal::failure(reason) })
    }

    /// Returns the failure of a trial start. An uncertain one does not count if it also happens on an empty
    /// disk, because its cause is then not the data.
    fn failed_restart(&mut self, plugin: &Plugin) -> Option<FailedStart> {
        let failure = self.trials.are_required.then(|| self.failed_start(plugin, Disk::Current, 0))??;
        (failure.is_certain || self.failed_start(plugin, Disk::Empty, failure.events).is_none())
            .then_some(failure)
    }

    /// Simulates a restart in a temporary instance, and returns its failure, if any. It gets at least
    /// `extra_events` more than usual, so that it can reach the point at which another trial failed.
    fn failed_start(&mut self, plugin: &Plugin, disk: Disk, extra_events: usize) -> Option<FailedStart> {
        let (world, staged) = (self.core().present(), self.core().staged.take());
        // Staged writes meet the real disk's limits. The copy adds its own to those of the successor.
        self.core().staged = Some(staged.clone().unwrap_or_default());
        let failure = self.with_instance(plugin, world, |runner, instance| {
            let host = instance.host();
            host.tape.as_mut()?.hides_disk = disk == Disk::Empty;
            host.core.scratch_disk.take_if(|_| disk == Disk::Current);
            host.core.take_outstanding();
            runner.run_trial(instance, MIN_EVENTS + extra_events)
        });
        self.core().staged = staged;
        failure
    }

    fn run_trial(&self, instance: &mut Instance<E>, min_events: usize) -> Option<FailedStart> {
        let (id, ids) = (instance.host().core.id.clone(), serde_json::from_str(&self.node_ids).ok()?);
        let started = with_context(&id, &ids, &self.settings, |context| instance.init(context));
        if let Err(reason) = started.unwrap_or_else(|trap| Err(trap.reason)) {
            return Some(FailedStart { reason, is_certain: true, events: 0 });
        }
        let core = &mut instance.host().core;
        let (horizon_ns, deadline_ns) = (core.now_ns + HORIZON_NS, core.environment.now_ns() + MAX_PAUSE_NS);
        let (mut replies, mut is_certain) = (self.init_calls.outcomes.clone(), true);
        // Put the instance on probation, so that an uncaught exception traps.
        let mut event = Event::Probation(true);
        for events in 1.. {
            if let Err(trap) = event.deliver(instance) {
                return Some(FailedStart { reason: trap.reason, is_certain, events });
            }
            let core = &mut instance.host().core;
            if events >= min_events && (core.now_ns >= horizon_ns || core.environment.now_ns() >= deadline_ns)
            {
                break;
            }
            core.outbox.clear();
            core.begin_event();
            event = next_event(core, &mut replies)?;
            is_certain &= matches!(event, Event::Synced(_));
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

//! Checks that a new version can start from the node's disk. A swap alone does not show that, because the
//! version gets its state from its predecessor.

use super::Refusal;
use super::recorded_outcomes::RecordedOutcomes;
use crate::guest::Plugin;
use crate::node::core::Core;
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::swap::runner::Runner;
use crate::node::{Node, with_context};

/// The maximum number of events that a trial restart delivers after `init`.
const MAX_EVENTS: usize = 64;

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.runner.must_be_restartable = true;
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
}

impl<E: Environment> Runner<E> {
    /// Refuses `plugin` if it could not restart from the node's disk. Call this after the successor's start
    /// hook, which may convert the data on the disk.
    pub(in crate::node::swap) fn check_restart(&mut self, plugin: &Plugin) -> Result<(), Refusal> {
        let failure = self.must_be_restartable.then(|| self.failed_start(plugin, Disk::Current));
        let Some(FailedStart { reason, is_certain }) = failure.flatten() else { return Ok(()) };
        // Also try the new version on an empty disk, and the old version on this disk. If either fails too,
        // the cause may be the copy's isolation and not the data.
        let controls = [(plugin.clone(), Disk::Empty), (self.plugin.clone(), Disk::Current)];
        if !is_certain && controls.iter().any(|(plugin, disk)| self.failed_start(plugin, *disk).is_some()) {
            return Ok(());
        }
        Err(Refusal::failure(format!(
            "the new plugin cannot start from this node's disk, so the next restart would fail: {reason}. \
             Correct its `init` or its start hook"
        )))
    }

    /// Simulates a restart in a temporary instance, and returns its failure, if any. Stops when the instance
    /// needs a reply that was not recorded.
    fn failed_start(&mut self, plugin: &Plugin, disk: Disk) -> Option<FailedStart> {
        let world = self.core().present();
        self.with_instance(plugin, world, |runner, instance| {
            let host = instance.host();
            host.tape.as_mut()?.hides_disk = disk == Disk::Empty;
            host.core.take_outstanding();
            let (id, ids) = (host.core.id.clone(), serde_json::from_str(&runner.node_ids).ok()?);
            let started = with_context(&id, &ids, &runner.settings, |context| instance.init(context));
            if let Err(reason) = started.unwrap_or_else(|trap| Err(trap.reason)) {
                return Some(FailedStart { reason, is_certain: true });
            }
            let (mut replies, mut is_certain) = (runner.init_calls.outcomes.clone(), true);
            // Put the instance on probation, so that an uncaught exception traps.
            let mut event = Event::Probation(true);
            for _ in 0..MAX_EVENTS {
                if let Err(trap) = event.deliver(instance) {
                    return Some(FailedStart { reason: trap.reason, is_certain });
                }
                event = next_event(&mut instance.host().core, &mut replies)?;
                is_certain &= matches!(event, Event::Synced(_));
            }
            None
        })
    }
}

/// Chooses the next event of a trial restart: a completed sync or a recorded reply, or else the earliest
/// timer if the instance has sent nothing.
fn next_event<E>(core: &mut Core<E>, replies: &mut RecordedOutcomes) -> Option<Event<'static>> {
    let mut open = core.calls.open_calls().into_iter();
    if let Some(event) = open.find_map(|(call, _)| replies.answer_or_sync(&mut core.calls, call)) {
        return Some(event);
    }
    let timer = *core.calls.timer_ids().first().filter(|_| core.outbox.is_empty())?;
    let due_ns = core.calls.timer_deadline_ns(timer)?;
    core.calls.cancel_timer(timer);
    core.world = core.world.map(|world| world.after(due_ns.saturating_sub(core.now_ns)));
    core.now_ns = due_ns;
    Some(Event::Timer(timer))
}

//! Begins and ends the probation of a new version, and records the events that a rollback would replay.

use super::attribution::MAX_OLD_EXCEPTIONS;
use crate::guest::{Level, Plugin, Trap};
use crate::node::runner::recording::Capacity;
use crate::node::swap::recovery;
use crate::node::{Environment, Event, Node, Phase};

/// A probation lasts for at least this time and this many events, unless its recording is full earlier. The
/// second condition protects an idle node, whose first message can come much later.
const PROBATION_NS: u64 = 60_000_000_000;
const PROBATION_EVENTS: usize = 1000;

/// Starts the probation of the requested version, which has just replaced `previous`.
pub fn begin<E: Environment>(node: &mut Node<E>, previous: Plugin) {
    node.swapper.swap_in(node.runner.core().now_ns, previous);
    apply_to_guest(node);
}

/// Updates the guest and the recording after a change of version. The probation ends if no rollback is
/// possible, and the recording is released if there is no probation.
pub fn apply_to_guest<E: Environment>(node: &mut Node<E>) {
    if !node.runner.is_recording() || matches!(node.phase, Phase::Waiting(_)) {
        node.swapper.end_probation();
    }
    if node.swapper.probation().is_none() {
        node.runner.release_recording();
    }
    update_guest_flag(node);
}

/// Tells the guest whether it is on probation.
pub fn update_guest_flag<E: Environment>(node: &mut Node<E>) {
    if matches!(node.phase, Phase::Waiting(_)) {
        return;
    }
    set_guest_flag(node, node.swapper.probation().is_some_and(|it| it.old_exceptions < MAX_OLD_EXCEPTIONS));
}

/// Sets the guest's probation flag. While it is set, the guest traps on uncaught exceptions that it would
/// otherwise survive.
pub fn set_guest_flag<E: Environment>(node: &mut Node<E>, is_on_probation: bool) {
    let event = Event::Probation(is_on_probation);
    // A trap can be ignored here: the next event then traps too, and the node handles that.
    if event.deliver(&mut node.runner.guest).is_ok() {
        record(node, event);
    }
}

/// Delivers and records an event. If it traps, the node recovers or ends.
#[inline(never)]
pub fn run_recorded<E: Environment>(node: &mut Node<E>, event: Event<'_>) -> Result<(), Trap> {
    let has_crashed = node.swapper.recovery().is_some();
    if has_crashed && node.swapper.recovery_mut().tasks.iter_mut().any(|task| task.keep_outcome(&event)) {
        return Ok(());
    }
    let began_ns = node.swapper.probation().is_some().then(|| node.environment().now_ns());
    let mark = node.core().begin_event();
    let delivered = match node.swapper.probation() {
        Some(_) => node.runner.call_staged(|guest| event.deliver(guest)),
        None => event.deliver(&mut node.runner.guest),
    };
    if let Err(trap) = delivered {
        return recovery::recover(node, mark, trap, event);
    }
    record(node, event);
    if let (Some(began_ns), Some(recording)) = (began_ns, &mut node.runner.recording) {
        recording.work_ns += node.runner.guest.host().core.environment.now_ns().saturating_sub(began_ns);
        // After a crash, updating the standby would be wasted, because the recording is about to end or
        // restart.
        if !has_crashed {
            node.runner.advance_standby();
        }
    }
    Ok(())
}

/// Records an event that the guest has handled, and ends the probation if it is over.
pub fn record<E: Environment>(node: &mut Node<E>, event: Event<'_>) {
    let is_input = event.is_input();
    match node.runner.append(event) {
        Capacity::Exhausted => node.runner.stop_recording(),
        Capacity::Available if is_input && is_over(node) => node.runner.release_recording(),
        Capacity::Available => return,
    }
    if node.swapper.probation().is_some() {
        node.swapper.end_probation();
        node.log(Level::Debug, "the new plugin has passed its probation");
        update_guest_flag(node);
    }
}

fn is_over<E: Environment>(node: &mut Node<E>) -> bool {
    let (Some(probation), Some(recording)) = (node.swapper.probation(), &node.runner.recording) else {
        return false;
    };
    !node.swapper.has_wait()
        && recording.inputs >= PROBATION_EVENTS
        && node.runner.core().now_ns.saturating_sub(probation.began_ns) >= PROBATION_NS
}

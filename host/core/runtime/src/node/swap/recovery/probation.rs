//! Begins and ends the probation of a new version, and tells the guest about it.

use crate::guest::Level;
use crate::node::runner::Runner;
use crate::node::swap::state::Swap;
use crate::node::{Environment, Event};

/// A probation lasts for at least this time and this many events, unless its recording is full earlier. The
/// second condition protects an idle node, whose first message can come much later.
const PROBATION_NS: u64 = 60_000_000_000;
const PROBATION_EVENTS: usize = 1000;

/// The limit on exceptions that the previous version raises too, each of which costs a replay. After this
/// many, the guest handles exceptions as it does outside a probation.
const MAX_OLD_CRASHES: usize = 8;

/// Updates the guest and the recording after a change of version.
pub fn apply_to_guest<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>) {
    swap.probation.take_if(|_| !runner.is_recording() || !runner.has_started);
    if swap.probation.is_none() {
        runner.release_recording();
    }
    if runner.has_started {
        update_guest_flag(swap, runner);
    }
}

/// Tells the guest whether it must trap on uncaught exceptions that it would otherwise survive.
pub fn update_guest_flag<E: Environment>(swap: &Swap, runner: &mut Runner<E>) {
    let is_on = runner.contains_crashes
        || swap.probation.as_ref().is_some_and(|it| it.old_crashes < MAX_OLD_CRASHES && it.retried.is_none());
    // A trap can be ignored here: the next event then traps too, and the node handles that.
    if runner.guest.set_probation(is_on).is_ok() {
        runner.record(Event::Probation(is_on));
    }
}

/// Ends the probation if it is over, or if the recording is full. Call it after the guest has run.
pub fn review<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, has_handled_input: bool) {
    let Some(probation) = &mut swap.probation else { return };
    let retried = probation.retried.take_if(|_| has_handled_input);
    if let Some(reason) = &retried {
        probation.old_crashes += 1;
        let is_last = probation.old_crashes == MAX_OLD_CRASHES;
        let suffix = if is_last { ", and no further exception rolls it back" } else { "" };
        runner.log(
            Level::Warn,
            &format!("the previous version fails there too, so the new plugin stays{suffix}: {reason}"),
        );
    }
    let is_old_enough = runner.core().now_ns.saturating_sub(probation.began_ns) >= PROBATION_NS;
    let may_end = has_handled_input && is_old_enough && swap.wait.is_none();
    if runner.recording.as_ref().is_none_or(|it| may_end && it.inputs >= PROBATION_EVENTS) {
        swap.probation = None;
        runner.log(Level::Debug, "the new plugin has passed its probation");
        apply_to_guest(swap, runner);
    } else if retried.is_some() {
        update_guest_flag(swap, runner);
    }
}

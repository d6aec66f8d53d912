//! Defers the timers of a guest's own runtime. Go runs the due ones in every event, so it is not enough for
//! the node to defer those that it knows.

use glomers_protocol::HOST;

use super::schedule::MAX_WINDOW_NS;
use crate::guest::Level;
use crate::node::core::{Deferral, StoppedClock};
use crate::node::swap::recovery::probation;
use crate::node::{Environment, Event, Node};

/// Starts to defer the timers, if the guest has any of its own.
pub(super) fn defer<E: Environment>(node: &mut Node<E>) {
    if node.runner.plugin.can_defer_timers() {
        node.core().gate.defer_timers(Some(Deferral::ByGuest));
    } else if node.runner.plugin.polls_timers() && node.core().gate.deferral().is_none() {
        // The clock jumps forward when it resumes, which shortens the guest's timeouts. Limit the jump to one
        // window, the delay that a swapping peer can cause anyway.
        let core = node.core();
        let (since_ns, reading_ns) = (core.now_ns, core.environment.now_ns());
        let clock = StoppedClock { since_ns, until_ns: since_ns + MAX_WINDOW_NS, reading_ns };
        core.gate.defer_timers(Some(Deferral::ByClock(clock)));
    }
}

/// Tells the guest if it must defer its timers in the next event.
#[inline]
pub fn announce_deferral<E: Environment>(node: &mut Node<E>) {
    // A trap can be ignored here: the next event then traps too, and the node handles that.
    if matches!(node.core().gate.deferral(), Some(Deferral::ByGuest))
        && node.runner.guest.defer_timers().is_ok()
    {
        probation::record(node, Event::DeferTimers);
    }
}

/// Advises a rebuild if a swap may have to stop the running guest's clock.
pub fn warn_of_stopped_clock<E: Environment>(node: &mut Node<E>) {
    let plugin = &node.runner.plugin;
    if plugin.polls_timers() && plugin.can_migrate() && !plugin.can_defer_timers() {
        let text = format!(
            "the running Go plugin cannot defer its timers, so a swap may stop its monotonic clock for 0.7 s; \
             update its SDK with `{HOST} new .`, and rebuild it"
        );
        node.log(Level::Warn, &text);
    }
}

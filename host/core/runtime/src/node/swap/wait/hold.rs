//! Queues new requests and withholds calls, so that the work that blocks a swap can finish. `schedule` decides
//! when.

use glomers_protocol::{Body, Envelope, is_client};

use super::obstacle::Obstacle;
use super::schedule::{HoldKind, HoldSchedule, Occasion, Peers};
use super::{admission, own_timers, readiness};
use crate::guest::Trap;
use crate::node::core::Withholding;
use crate::node::inbox::QueuedMessage;
use crate::node::swap::attempt::Next;
use crate::node::swap::lost_work::finding::Prospect;
use crate::node::swap::saving;
use crate::node::swap::state::{Health, Wait};
use crate::node::{Environment, Node};

/// What the node does after an attempt has met an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    /// Make the deadline due at once, because the work will never end.
    GiveUp,
    KeepServing,
    /// Keep serving until the gap is over, and then start a hold.
    HoldWhenDue,
    KeepHolding,
    /// Keep holding requests, but send the withheld calls, which the work may need.
    StopWithholding,
    EndWindow,
    EndHold,
}

fn choose_action(
    schedule: &HoldSchedule,
    obstacle: &Obstacle,
    occasion: Occasion,
    prospect: Prospect,
) -> Action {
    if obstacle.is_endless() && schedule.has_deadline() {
        return Action::GiveUp;
    }
    if !schedule.is_holding() {
        return if prospect == Prospect::Futile { Action::KeepServing } else { Action::HoldWhenDue };
    }
    match (prospect, occasion, obstacle) {
        (Prospect::Futile, ..) => Action::EndHold,
        (_, Occasion::EndOfHold | Occasion::Deadline, _) => Action::EndHold,
        (_, Occasion::EndOfWindow, _) => Action::EndWindow,
        (_, Occasion::Event, Obstacle::Calls(_)) => Action::KeepHolding,
        (_, Occasion::Event, _) => Action::StopWithholding,
    }
}

/// Whether queueing requests can remove an obstacle. `found` is the prospect of the last finding, if there is
/// one.
fn prospect(obstacle: &Obstacle, occasion: Occasion, peers: Peers, found: Option<Prospect>) -> Prospect {
    match (obstacle, occasion, peers) {
        // A handler that is still open after a whole window is probably waiting for the unreachable peer, so
        // queueing requests will not help.
        (Obstacle::Handlers(_) | Obstacle::Busy, Occasion::EndOfWindow, Peers::Unreachable) => {
            Prospect::Futile
        }
        (Obstacle::Handlers(_) | Obstacle::Busy, ..) => Prospect::MayEnd,
        _ => found.unwrap_or(Prospect::MayEnd),
    }
}

/// Whether to queue requests while jobs are open. That is needed only if requests begin the jobs, or could
/// crash the guest again. Otherwise a hold ends with its window, because it would only delay clients, and the
/// jobs of peers.
fn job_prospect(schedule: &HoldSchedule, occasion: Occasion, needs_hold: bool) -> Prospect {
    if needs_hold || schedule.is_holding() && occasion == Occasion::Event {
        Prospect::MayEnd
    } else {
        Prospect::Futile
    }
}

/// Starts, continues or ends a hold, after an attempt has met `obstacle`.
pub fn wait_for<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    obstacle: &Obstacle,
    occasion: Occasion,
) -> Result<Next, Trap> {
    let core = node.runner.core();
    let peers = if core.calls.has_unreachable(core.now_ns) { Peers::Unreachable } else { Peers::Reachable };
    let found = node.swapper.finding().map(|it| it.prospect(obstacle, it.work.peers(core), core.now_ns));
    admission::update(node, now_ns, obstacle, occasion, found)?;
    let Wait { admission, schedule, .. } = node.swapper.wait();
    let prospect = match obstacle {
        Obstacle::Jobs(_) => {
            let is_rolling_back = matches!(node.swapper.health(), Health::RollingBack(_));
            job_prospect(schedule, occasion, admission.is_drained() || is_rolling_back)
        }
        _ => prospect(obstacle, occasion, peers, found),
    };
    let action = choose_action(schedule, obstacle, occasion, prospect);
    match action {
        Action::GiveUp => node.swapper.give_up_at(now_ns),
        Action::KeepServing => node.swapper.poll_later(now_ns, obstacle.polling()),
        Action::HoldWhenDue => begin_if_due(node, now_ns, obstacle, peers)?,
        Action::KeepHolding => {}
        Action::StopWithholding => node.core().send_withheld(),
        Action::EndWindow => end_window(node, now_ns)?,
        Action::EndHold => end(node, now_ns)?,
    }
    Ok(if matches!(action, Action::GiveUp | Action::EndWindow | Action::EndHold) {
        Next::Now
    } else {
        Next::Later
    })
}

fn begin_if_due<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    obstacle: &Obstacle,
    peers: Peers,
) -> Result<(), Trap> {
    let core = node.runner.core();
    let Some(kind) = node.swapper.begin_hold(now_ns, peers) else {
        node.swapper.poll_later(now_ns, obstacle.polling());
        return Ok(());
    };
    node.swapper.begin_window(now_ns, core.calls.round_trip_ns(), core.requests.len());
    // Withholding normally begins with a hold's second window. A turn has only one, so begin now.
    if matches!((kind, obstacle), (HoldKind::Turn, Obstacle::Calls(_))) && may_withhold(node)? {
        withhold(node);
    }
    Ok(())
}

/// Delivers the queued requests of peers, and starts the next window.
///
/// The next window withholds calls if loops keep opening new ones. It also does so if all open calls go to
/// lossy peers, because a new call could be lost before the old ones become overdue.
///
/// A peer that swaps at the same time keeps old calls open, which hides such loops. A plugin with protected
/// jobs therefore withholds whenever it has held a peer's request.
fn end_window<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    let may_await_peer = node.runner.plugin.has_jobs && node.swapper.wait().schedule.is_contended();
    let (core, schedule) = (node.runner.core(), &node.swapper.wait().schedule);
    let oldest = core.calls.oldest_awaited(core.now_ns, false);
    let are_all_new = oldest.is_some_and(|(_, opened_ns)| schedule.is_in_window(opened_ns));
    let are_all_lossy = oldest.is_some() && core.calls.oldest_awaited(core.now_ns, true).is_none();
    node.swapper.begin_window(now_ns, core.calls.round_trip_ns(), core.requests.len());
    let deferral = core.gate.deferral();
    core.send_withheld();
    // The guest's own timers stay deferred while the peers are served, if the next window withholds too.
    core.gate.defer_timers(deferral);
    let withholds =
        (are_all_new || are_all_lossy || may_await_peer && oldest.is_some()) && may_withhold(node)?;
    if !withholds {
        node.core().gate.defer_timers(None);
    }
    release_peers(node)?;
    if withholds && node.swapper.is_holding() {
        withhold(node);
    }
    Ok(())
}

/// Whether the node may withhold calls. It must not while a handler or a job is open, because that needs its
/// calls and timers. Work that a swap would lose may need them too, so every other hold lets them through.
fn may_withhold<E: Environment>(node: &mut Node<E>) -> Result<bool, Trap> {
    if node.core().calls.jobs.oldest().is_some() {
        return Ok(false);
    }
    let work = saving::list_work(node)?;
    if node.swapper.finding().is_some() && !node.swapper.wait().schedule.completed_holds().is_multiple_of(2) {
        return Ok(false);
    }
    Ok(readiness::open_handlers(node.core(), &work).is_none())
}

/// Defers the guest's timers, and starts to withhold its polls.
fn withhold<E: Environment>(node: &mut Node<E>) {
    debug_assert!(node.swapper.is_holding(), "only the end of a hold sends the withheld calls for certain");
    node.core().gate.withhold_calls(Withholding::Polls);
    node.swapper.expect_polls();
    own_timers::defer(node);
}

/// Ends the current hold, if any, and delivers the queued requests. Also ends the wait if no swap or recovery
/// is pending.
pub fn end<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if !node.swapper.has_wait() {
        return Ok(());
    }
    let core = node.runner.core();
    node.swapper.begin_gap(now_ns, core.environment.wall_clock_ns(), core.requests.len());
    core.send_withheld();
    if node.swapper.request().is_none() {
        core.gate.send_to_silenced(false);
    }
    let held = node.swapper.release_held();
    node.deliver_queued(&held)
}

/// Queues a request during a hold, and drops a message from a silenced peer. Returns false if the message
/// must be delivered now.
pub fn intercept<E: Environment>(node: &mut Node<E>, message: &Envelope<'_>) -> bool {
    if message.fields.in_reply_to.is_some() {
        return false;
    }
    if node.core().gate.silenced().contains(&*message.src) {
        return true;
    }
    if message.fields.msg_id.is_none() || !node.swapper.is_holding() {
        return false;
    }
    if !is_client(&message.src) {
        node.swapper.note_held_peer();
    }
    node.swapper.hold(&message.src, message.body, node.runner.core().now_ns)
}

/// Delivers the held requests of peers.
pub fn release_peers<E: Environment>(node: &mut Node<E>) -> Result<(), Trap> {
    if !node.swapper.has_wait() {
        return Ok(());
    }
    let released = node.swapper.release_peers();
    let mut messages = released.iter();
    while let Some(QueuedMessage { src, body, arrived_ns }) = messages.next() {
        let fields = Body::scan(body).map_err(|error| Trap::new(format!("malformed body: {error}")))?;
        if let Err(trap) = node.dispatch(src, body, fields, *arrived_ns) {
            node.fail_queued(messages, &trap.reason);
            return Err(trap);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Occasion::{Deadline, EndOfHold, EndOfWindow, Event};
    use super::Prospect::{Futile, MayEnd};
    use super::*;
    use crate::node::swap::wait::obstacle::examples::{CALLS, ENDLESS, HANDLERS, TASKS};

    #[test]
    fn requests_are_held_only_while_that_can_end_the_obstacle() {
        let [holding, mut serving, mut overdue] = [(); 3].map(|()| HoldSchedule::new(0, 0));
        serving.begin_gap(0, 0, 0);
        overdue.take_occasion(u64::MAX);
        for (schedule, obstacle, occasion, prospect, expected) in [
            (&holding, CALLS, Event, MayEnd, Action::KeepHolding),
            (&holding, HANDLERS, Event, MayEnd, Action::StopWithholding),
            (&holding, CALLS, EndOfWindow, MayEnd, Action::EndWindow),
            (&holding, CALLS, EndOfHold, MayEnd, Action::EndHold),
            (&holding, TASKS, Event, Futile, Action::EndHold),
            (&holding, ENDLESS, Event, Futile, Action::GiveUp),
            (&serving, ENDLESS, Event, Futile, Action::GiveUp),
            (&serving, TASKS, Event, Futile, Action::KeepServing),
            (&serving, TASKS, Event, MayEnd, Action::HoldWhenDue),
            (&overdue, ENDLESS, Deadline, Futile, Action::EndHold),
            (&overdue, CALLS, Deadline, MayEnd, Action::EndHold),
        ] {
            let action = choose_action(schedule, &obstacle, occasion, prospect);
            assert_eq!(action, expected, "{obstacle}, {occasion:?}, {prospect:?}");
        }
    }

    #[test]
    fn handlers_get_one_window_during_an_outage_and_other_work_follows_its_finding() {
        for (obstacle, occasion, peers, found, expected) in [
            (HANDLERS, Event, Peers::Unreachable, None, MayEnd),
            (HANDLERS, EndOfWindow, Peers::Unreachable, None, Futile),
            (Obstacle::Busy, EndOfWindow, Peers::Unreachable, None, Futile),
            (HANDLERS, EndOfWindow, Peers::Reachable, Some(Futile), MayEnd),
            (CALLS, EndOfWindow, Peers::Unreachable, None, MayEnd),
            (CALLS, Event, Peers::Reachable, Some(Futile), Futile),
        ] {
            assert_eq!(prospect(&obstacle, occasion, peers, found), expected, "{obstacle}, {occasion:?}");
        }
    }
}

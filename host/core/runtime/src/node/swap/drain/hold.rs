//! Queues new requests, withholds calls and delays new jobs, so that the work that blocks a swap can finish.
//! `schedule` and `admission` decide when.

use glomers_protocol::{Envelope, is_client};

use super::survey::open_handlers;
use crate::guest::Trap;
use crate::node::Environment;
use crate::node::core::{Core, Withholding};
use crate::node::runner::Runner;
use crate::node::swap::admission::{Decision, Dependent, Facts, HANDLER_WAIT_NS};
use crate::node::swap::lost_work::finding::Prospect;
use crate::node::swap::next::Progress;
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::saving;
use crate::node::swap::schedule::{HoldKind, Occasion, Peers};
use crate::node::swap::state::{Input, Swap, Wait};

/// Prepares an attempt. A degraded node that has silenced its peers sends to them while a swap waits, so that
/// its work can finish.
pub fn prepare<E: Environment>(swap: &Swap, runner: &mut Runner<E>, last: Progress) {
    let core = runner.core();
    let has_jobs = core.calls.jobs.oldest().is_some();
    core.gate.send_to_silenced(swap.pending.as_ref().is_some_and(|it| !it.is_blocked || has_jobs));
    // After a crash, the pause has begun with the replay.
    if last != Progress::Recovered {
        runner.begin_pause();
    }
}

/// Keeps what a handover has found out about an obstacle, and returns that obstacle.
pub fn note<E: Environment>(swap: &mut Swap, core: &mut Core<E>, obstacle: Obstacle) -> Obstacle {
    match &obstacle {
        Obstacle::Lost(finding) => swap.wait().finding = Some(finding.clone()),
        // The withheld calls were no polls, so the current window withholds no more.
        Obstacle::Calls(_) if !core.gate.withheld().is_empty() => {
            swap.wait().polls.is_refuted = true;
            core.flush_withheld();
        }
        _ => {}
    }
    obstacle
}

/// Starts, continues or ends a hold, after an attempt has met `obstacle`.
pub fn wait_for<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    obstacle: &Obstacle,
    occasion: Occasion,
) -> Result<Progress, Trap> {
    let (is_rolling_back, wait, core) = (swap.is_rolling_back(), swap.wait(), runner.core());
    let peers = if core.calls.has_unreachable(core.now_ns) { Peers::Unreachable } else { Peers::Reachable };
    let awaits_calls = matches!(obstacle, Obstacle::Calls(_));
    let found = wait.finding.as_ref().map(|it| it.prospect(awaits_calls, it.work.peers(core), core.now_ns));
    let dependent = dependent(runner, obstacle, occasion, found)?;
    admit_jobs(wait, runner.core(), now_ns, dependent);
    let is_holding = wait.schedule.is_holding();
    // Whether queueing requests can help.
    let may_end = match obstacle {
        // Jobs need a hold only if requests begin them, or could crash the guest again. Otherwise it ends with
        // its window, because it would only delay clients, and the jobs of peers.
        Obstacle::Jobs(_) => {
            wait.admission.is_drained() || is_rolling_back || is_holding && occasion == Occasion::Event
        }
        // A handler that is still open after a whole window is probably waiting for the unreachable peer.
        Obstacle::Handlers(_) | Obstacle::Busy => {
            (occasion, peers) != (Occasion::EndOfWindow, Peers::Unreachable)
        }
        _ => found != Some(Prospect::Futile),
    };
    if obstacle.is_endless() && wait.schedule.has_deadline() {
        wait.schedule.give_up_at(now_ns);
    } else if !is_holding {
        match may_end.then(|| wait.schedule.begin_hold(now_ns, peers)).flatten() {
            Some(kind) => {
                begin_window(wait, runner.core(), now_ns);
                // Withholding normally begins with a hold's second window. A turn has only one.
                wait.must_withhold = kind == HoldKind::Turn && awaits_calls && may_withhold(wait, runner)?;
            }
            None => wait.schedule.poll_later(now_ns, obstacle.polling()),
        }
        return Ok(Progress::Stalled);
    } else if !may_end || occasion >= Occasion::EndOfHold {
        end(swap, runner.core(), now_ns);
    } else if occasion == Occasion::EndOfWindow {
        end_window(swap, runner, now_ns)?;
    } else {
        // Other work than calls may need the withheld ones.
        if !awaits_calls {
            runner.core().send_withheld();
        }
        return Ok(Progress::Stalled);
    }
    Ok(Progress::Changed)
}

/// The awaited work that may depend on a job that the barrier has stopped.
fn dependent<E: Environment>(
    runner: &mut Runner<E>,
    obstacle: &Obstacle,
    occasion: Occasion,
    found: Option<Prospect>,
) -> Result<Dependent, Trap> {
    Ok(match obstacle {
        _ if !runner.core().calls.has_waiting_jobs() => Dependent::None,
        Obstacle::Lost(_) => Dependent::LostWork,
        Obstacle::Handlers(_) | Obstacle::Busy => Dependent::Handler,
        // Open calls hide the other obstacles, and heartbeats can keep a call open at all times.
        Obstacle::Calls(_) if found == Some(Prospect::Futile) => Dependent::LostWork,
        Obstacle::Calls(_) if occasion >= Occasion::EndOfWindow => {
            let mut idle = saving::list_work(runner)?;
            idle.retain(|work| !work.is_calling);
            open_handlers(runner.core(), &idle).map_or(Dependent::None, |_| Dependent::Handler)
        }
        _ => Dependent::None,
    })
}

/// Sets or removes the barrier.
fn admit_jobs<E: Environment>(wait: &mut Wait, core: &mut Core<E>, now_ns: u64, dependent: Dependent) {
    let was_draining = wait.admission.is_draining();
    match wait.admission.decide(Facts {
        now_ns,
        oldest_job: core.calls.jobs.oldest(),
        newest_id: core.calls.newest_timer(),
        dependent,
        is_holding: wait.schedule.is_holding(),
        has_deadline: wait.schedule.has_deadline(),
    }) {
        Decision::Open => core.remove_barrier(),
        Decision::Close(barrier) => core.gate.set_barrier(barrier),
        Decision::AdmitWaiting(barrier) => {
            core.gate.set_barrier(barrier);
            core.calls.admit_jobs(core.now_ns);
        }
    }
    core.calls.admit_job_if_stuck(core.now_ns, HANDLER_WAIT_NS);
    // When the earlier jobs have ended, the next hold is due at once, because the waiting ones cannot begin.
    if was_draining && wait.admission.is_drained() {
        wait.schedule.end_gap(now_ns);
    }
}

fn begin_window<E>(wait: &mut Wait, core: &Core<E>, now_ns: u64) {
    wait.schedule.begin_window(now_ns, core.calls.round_trip_ns(), core.requests.len());
}

/// Releases the queued requests of peers, and starts the next window.
///
/// The next window withholds calls if loops keep opening new ones. It also does so if all open calls go to
/// lossy peers, because a new call could be lost before the old ones become overdue.
///
/// A peer that swaps at the same time keeps old calls open, which hides such loops. A plugin with protected
/// jobs therefore withholds whenever it has held a peer's request.
fn end_window<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, now_ns: u64) -> Result<(), Trap> {
    let wait = swap.wait();
    let may_await_peer = runner.plugin.has_jobs && wait.schedule.is_contended();
    let core = runner.core();
    let hides_loop = core.calls.oldest_awaited(core.now_ns, false).is_some_and(|(_, opened_ns)| {
        may_await_peer
            || wait.schedule.is_in_window(opened_ns)
            || core.calls.oldest_awaited(core.now_ns, true).is_none()
    });
    begin_window(wait, core, now_ns);
    let was_deferring = core.gate.defers_own_timers;
    core.send_withheld();
    wait.must_withhold = hides_loop && may_withhold(wait, runner)?;
    // The guest's own timers stay deferred while the peers are served, if the next window withholds too.
    runner.core().gate.defers_own_timers = was_deferring && wait.must_withhold;
    let of_peers = wait.held.extract(|message| !is_client(&message.src));
    swap.deliver_first(of_peers.into_iter().map(Input::OfPeer));
    Ok(())
}

/// Whether the node may withhold calls. It must not while a handler or a job is open, because that needs its
/// calls and timers. Work that a swap would lose may need them too, so every other hold lets them through.
fn may_withhold<E: Environment>(wait: &Wait, runner: &mut Runner<E>) -> Result<bool, Trap> {
    let lets_through = wait.finding.is_some() && !wait.schedule.completed_holds().is_multiple_of(2);
    if lets_through || runner.core().calls.jobs.oldest().is_some() {
        return Ok(false);
    }
    let work = saving::list_work(runner)?;
    Ok(open_handlers(runner.core(), &work).is_none())
}

/// Starts to withhold the guest's polls, and defers its timers. Go runs the due ones in every event, so such a
/// guest must defer them itself.
pub fn withhold<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>) {
    runner.core().gate.withhold_calls(Withholding::Polls);
    runner.core().gate.defers_own_timers = runner.plugin.can_defer_timers();
    swap.wait().polls.is_refuted = false;
}

/// Ends the current hold, if any, and releases its requests. Also ends the wait if it has no goal left.
pub fn end<E: Environment>(swap: &mut Swap, core: &mut Core<E>, now_ns: u64) {
    swap.wait().schedule.begin_gap(now_ns, core.environment.wall_clock_ns(), core.requests.len());
    core.send_withheld();
    if swap.pending.is_none() {
        core.gate.send_to_silenced(false);
    }
    swap.release_held();
    if swap.wait.is_none() {
        core.remove_barrier();
    }
}

/// Queues a request during a hold, and drops a message from a silenced peer. Returns false if the message
/// must be delivered now.
pub fn intercept<E>(swap: &mut Swap, core: &Core<E>, message: &Envelope<'_>) -> bool {
    if message.fields.in_reply_to.is_some() {
        return false;
    }
    if core.gate.silenced().contains(&*message.src) {
        return true;
    }
    if message.fields.msg_id.is_none() || !swap.is_holding() {
        return false;
    }
    if !is_client(&message.src) {
        swap.wait().schedule.note_held_peer();
    }
    swap.hold(&message.src, message.body, core.now_ns)
}

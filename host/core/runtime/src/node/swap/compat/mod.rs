//! Swap models 1 to 3, which exist so that stored schedules replay. Only the simulator selects them, so they
//! support neither forced swaps nor dry runs.
//!
//! They share the states and transitions of the current model. This file has their versions of the functions
//! in `dispatch`, and the data that only they need.

mod attempt;
mod backoffs;
mod disk_undo;
mod handover;
mod probes;
mod recovery;
mod schedule;
mod undrained;
mod unfinished;

use glomers_protocol::ErrorCode;

use self::backoffs::Backoffs;
use self::schedule::HoldSchedule;
use self::unfinished::Findings;
use super::attempt::Next;
use super::handover::{Criteria, Direction, InitialState, Installation, OnLoss, Refusal};
use super::lost_work::forecast::Changes;
use super::model::Procedure;
use super::outcome::Handover;
use super::saving::{self, SaveOutcome};
use super::state::{SwapRequest, Swapper};
use crate::guest::{Failure, Guest, Plugin, Trap};
use crate::node::calls::Identity;
use crate::node::swap::hooks;
use crate::node::{Core, Environment, Event, Node};

pub(super) struct OldState {
    /// The schedule of the current wait. It is reset for each wait, together with `findings`.
    schedule: HoldSchedule,
    findings: Findings,
    backoffs: Backoffs,
    /// Whether the guest is still the instance that has trapped. Only model 2 postpones the replay.
    needs_replay: bool,
}

impl OldState {
    pub fn new() -> OldState {
        OldState {
            schedule: HoldSchedule::holding(0),
            findings: Findings::default(),
            backoffs: Backoffs::default(),
            needs_replay: false,
        }
    }

    pub fn restart(&mut self, now_ns: u64) {
        (self.schedule, self.findings) = (HoldSchedule::holding(now_ns), Findings::default());
    }

    pub fn is_holding(&self) -> bool {
        self.schedule.is_holding()
    }
}

impl Swapper {
    #[inline]
    fn old_mut(&mut self) -> &mut OldState {
        self.old.as_mut().expect("the model is an old one")
    }
}

fn is_draining<E: Environment>(node: &Node<E>) -> bool {
    node.history.rules.procedure == Procedure::Draining
}

pub(super) fn begin_swap<E: Environment>(node: &mut Node<E>, now_ns: u64, request: SwapRequest) {
    node.swapper.set_request(now_ns, node.runner.node_index(), request);
    if !node.swapper.is_holding() {
        node.swapper.reset_waiting_time(now_ns);
        return node.swapper.restart_wait(now_ns);
    }
    // Do not restart the hold, so that the requests that are already queued wait no longer.
    node.swapper.old_mut().findings = Findings::default();
    if !is_draining(node) && node.swapper.recovery().is_none() {
        node.swapper.reset_waiting_time(now_ns);
    }
}

pub(super) fn advance<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if !is_draining(node) {
        while undrained::advance_swap(node, now_ns)? == Next::Now {}
        return Ok(());
    }
    attempt::note_event(node);
    while attempt::attempt_if_due(node, now_ns)? == Next::Now {}
    recovery::restart_recording(node)
}

pub(super) fn next_alarm_ns<E: Environment>(node: &Node<E>) -> Option<u64> {
    if is_draining(node) {
        node.swapper.old.as_ref()?.schedule.next_alarm_ns()
    } else {
        Some(node.swapper.wait().began_ns.saturating_add(undrained::MAX_WAIT_NS))
    }
}

pub(super) fn defers_timers<E: Environment>(node: &mut Node<E>) -> bool {
    is_draining(node) && node.core().calls.has_calls()
}

/// Delivers the outcome of a call, and notes whether the guest may repeat that call later.
pub(super) fn run_outcome<E: Environment>(
    node: &mut Node<E>,
    call: u64,
    identity: Identity,
    outcome: Result<&str, Failure>,
) -> Result<(), Trap> {
    let has_failed = outcome.as_ref().is_err_and(|failure| failure.code != ErrorCode::KEY_DOES_NOT_EXIST.0);
    let (mark, newest_timer) = (node.core().outbox.mark(), node.core().calls.newest_timer());
    hooks::deliver(node, Event::Reply { call, outcome: outcome.map(Into::into) })?;
    let Core { calls, outbox, now_ns, .. } = node.runner.core();
    let backoffs = &mut node.swapper.old_mut().backoffs;
    if has_failed && calls.has_timers() && outbox.bytes_since(mark) == 0 {
        let new_timers = newest_timer + 1..=calls.newest_timer();
        let wakes_ns = new_timers.filter_map(|timer| calls.timer_deadline_ns(timer)).max();
        backoffs.fail(identity, *now_ns, wakes_ns);
    } else {
        backoffs.settle(identity);
    }
    Ok(())
}

pub(super) fn contain_crash<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
) -> Result<(), Trap> {
    if is_draining(node) {
        recovery::contain(node, now_ns, event)
    } else {
        undrained::begin_rollback(node, now_ns, event)
    }
}

pub(super) fn save<E: Environment>(node: &mut Node<E>) -> Result<SaveOutcome, Trap> {
    if node.history.rules.is_verified {
        return saving::save_with(node, Event::Save, Guest::save_with_headroom);
    }
    let mut result = Ok(None);
    node.call_guest(|guest| guest.save().map(|saved| result = saved))?;
    Ok(result.into())
}

pub(super) fn hand_over<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    initial: InitialState,
    direction: Direction,
) -> Result<Installation, Refusal> {
    let fallbacks = node.swapper.fallbacks();
    let (kind, due_changes) = (node.swapper.kind(), &Changes::new());
    let criteria = Criteria { direction, on_loss: OnLoss::Refuse, kind, fallbacks, due_changes };
    let installation =
        handover::old_hand_over(&mut node.runner, &mut node.history, plugin, initial, criteria)?;
    // A version that starts without the state repeats none of the earlier calls.
    if matches!(installation.state, Handover::Lost { .. }) {
        node.swapper.old_mut().backoffs = Backoffs::default();
    }
    Ok(installation)
}

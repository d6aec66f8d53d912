//! Rehearses a swap in a forked copy of a real node, which keeps serving.
//!
//! The copy makes the handover as a dry run. A refusal or a check ends there, so it stops no client. Otherwise
//! the node waits for its guest again, and makes the same handover itself.

use std::mem::replace;
use std::time::Duration;

use super::drain::hold;
use super::handover::hand_over;
use super::handover::plan::{Installation, Plan, Purpose};
use super::obstacle::Obstacle;
use super::outcome::{Handover, Otherwise};
use super::refusal::Refusal;
use super::schedule::Occasion;
use super::state::{Rehearsal, Rehearsed, Swap};
use crate::guest::Level;
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::runner::background::Background;

/// A node that has waited for its guest would have to wait again after the rehearsal. It therefore stays idle
/// for as long as it has waited, up to this limit, in which a quick rehearsal ends.
const MAX_PATIENCE_NS: u64 = 250_000_000;

pub(super) type Outcome = Result<Installation, Refusal>;

/// Forks the copy. Returns the request's outcome if the rehearsal decides it at once.
pub(super) fn begin<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    plan: Plan,
    occasion: Occasion,
) -> Option<Outcome> {
    let is_patient = plan.purpose == Purpose::Swap && plan.survey.obstacle.is_none();
    let (plan, mut checks) = (Plan { purpose: Purpose::DryRun, ..plan }, swap.disk.clone());
    let rehearse = |runner: &mut Runner<E>| {
        let outcome = hand_over(runner, &mut checks, &plan);
        (
            outcome.map_err(|stop| stop.refusal().unwrap_or_else(|trap| Refusal::CannotCheck(trap.reason))),
            checks.clone(),
        )
    };
    runner.core().written_keys = Some(Default::default());
    let patience_ns = now_ns.saturating_sub(swap.wait().began_ns).min(MAX_PATIENCE_NS);
    let result = match Background::fork(runner, &plan.plugin, rehearse) {
        Ok(mut copy) => {
            let result = is_patient.then(|| copy.wait(Duration::from_nanos(patience_ns))).flatten();
            swap.request().rehearsal = Rehearsal::Running(copy, occasion);
            result
        }
        Err(reason) => Some(Err(reason)),
    };
    let Some(result) = result else {
        runner.core().remove_barrier();
        hold::end(swap, runner.core(), now_ns);
        return None;
    };
    conclude(swap, runner, now_ns, result, occasion)
}

/// Returns the request's outcome if the running rehearsal has ended, and has decided it.
pub(super) fn poll<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, now_ns: u64) -> Option<Outcome> {
    let Rehearsal::Running(copy, occasion) = &mut swap.request().rehearsal else { return None };
    let (result, occasion) = (copy.poll(now_ns)?, *occasion);
    conclude(swap, runner, now_ns, result, occasion)
}

fn conclude<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    result: Result<Rehearsed, String>,
    occasion: Occasion,
) -> Option<Outcome> {
    let copy = replace(&mut swap.request().rehearsal, Rehearsal::Due);
    let (is_check, may_discard) =
        (swap.request().options.is_check, swap.request().otherwise == Otherwise::StartCold);
    let (outcome, checks) =
        result.unwrap_or_else(|reason| (Err(Refusal::CannotCheck(reason)), swap.disk.clone()));
    let mut is_overdue = occasion == Occasion::Deadline;
    swap.request().rehearsal = match outcome {
        Ok(Installation { state, .. }) if !is_check => {
            if let Handover::Migrated { bytes, .. } = state {
                runner.core().state_bytes = bytes;
            }
            swap.disk = checks;
            Rehearsal::Passed
        }
        Err(Refusal::CannotCheck(reason)) => {
            runner.log(
                Level::Warn,
                &format!("the node stops to check the swap, because its rehearsal failed: {reason}"),
            );
            Rehearsal::Inconclusive
        }
        // Work that never ends brings the deadline forward. Another rehearsal then names every loss.
        Err(Refusal::Busy(Obstacle::Lost(finding))) if finding.is_endless() => {
            swap.wait().finding = Some(finding);
            swap.wait().schedule.give_up_at(now_ns);
            return None;
        }
        Err(Refusal::Busy(_)) if !is_overdue => Rehearsal::Inconclusive,
        Err(refusal) if may_discard && refusal.is_of_state() => {
            is_overdue = true;
            Rehearsal::Inconclusive
        }
        outcome => {
            if let Rehearsal::Running(mut copy, _) = copy {
                copy.forward_log();
            }
            return Some(outcome);
        }
    };
    swap.restart_wait(now_ns);
    if is_overdue {
        swap.wait().schedule.give_up_at(now_ns);
    }
    None
}

//! Decides what happens when a swap can wait no longer for an obstacle. A forced swap overrules the obstacle,
//! and so may a swap that repairs a degraded node (a correction). Any other swap is refused, permanently or until
//! the obstacle ends.

use std::sync::Arc;

use crate::guest::{Saved, Trap};
use crate::node::calls::CallKind;
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::swap::handover::{self, Direction, Harm, InitialState, OnLoss, Refusal, variables};
use crate::node::swap::lost_work::forecast;
use crate::node::swap::outcome::{Otherwise, SwapOptions};
use crate::node::swap::recovery;
use crate::node::swap::recovery::crashed::CrashedTask;
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::{Contact, SwapRequest};
use crate::node::swap::wait::obstacle::{LostWork, Obstacle};
use crate::node::swap::wait::open_jobs;
use crate::node::swap::wait::readiness;
use crate::node::{Environment, Event, Node};

pub(in crate::node::swap) enum Resolution {
    Install(SaveOutcome, Abandoned),
    Refuse(Refusal),
    /// Refuse for now, and keep the request.
    Block(Refusal),
}

/// The work that a swap gives up.
#[derive(Default)]
pub(in crate::node::swap) struct Abandoned {
    /// Describes the obstacle that is overruled.
    pub cause: Option<String>,
    /// The requests whose handlers were left out of the state.
    pub requests: Vec<u64>,
}

/// Whether a refused swap can still succeed later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outlook {
    Final,
    /// The node keeps trying, but the obstacle is not expected to end.
    Doubtful,
    /// The node keeps trying, and logs that it will swap when the obstacle ends.
    SwapsLater,
}

impl Outlook {
    fn refuse(self, refusal: Refusal) -> Resolution {
        if self == Outlook::Final { Resolution::Refuse(refusal) } else { Resolution::Block(refusal) }
    }
}

fn outlook(obstacle: &Obstacle, options: SwapOptions, crashed_tasks: usize) -> Outlook {
    if options.is_single_attempt || matches!(obstacle, Obstacle::HalfUpdate) {
        Outlook::Final
    } else if crashed_tasks > 0 || obstacle.is_endless() {
        if options.is_upgrade { Outlook::Final } else { Outlook::Doubtful }
    } else {
        Outlook::SwapsLater
    }
}

/// Whether a degraded node would rather install a corrected version than preserve its unfinished work.
fn prefers_correction(obstacle: &Obstacle, contact: Contact, crashed_tasks: usize) -> bool {
    match obstacle {
        Obstacle::HalfUpdate | Obstacle::Busy => false,
        // Calls, jobs and unsent messages finish by themselves, unless they depend on a crashed task or a
        // silenced peer.
        Obstacle::Calls(_) | Obstacle::Jobs(_) | Obstacle::Lost(LostWork::Message { .. }, _) => {
            crashed_tasks > 0 || !matches!(contact, Contact::Talking)
        }
        Obstacle::Handlers(_) | Obstacle::Lost(..) => true,
    }
}

/// Whether the swap overrules its obstacle. Only force overrules a guest that declines to save.
fn may_abandon(save: &SaveOutcome, options: SwapOptions, is_correction: bool) -> bool {
    options.is_forced || is_correction && !matches!(save, SaveOutcome::Busy)
}

/// Resolves a swap that may not abandon the work that `reason` describes. `failure` is that of its dry run.
fn choose_resolution(
    failure: Option<Refusal>,
    otherwise: Otherwise,
    outlook: Outlook,
    reason: String,
    requests: Vec<u64>,
) -> Resolution {
    match failure {
        None => outlook.refuse(Refusal::to_prevent(Harm::AbandonedWork, reason)),
        Some(failure) if otherwise == Otherwise::StartCold && !failure.is_final => Resolution::Install(
            SaveOutcome::CannotMigrate(failure.reason),
            Abandoned { cause: None, requests },
        ),
        Some(failure @ Refusal { harm: None, .. }) => Resolution::Refuse(failure),
        Some(loss) => outlook.refuse(Refusal { reason: format!("{reason}. Also, {}", loss.reason), ..loss }),
    }
}

pub fn resolve<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    obstacle: &Obstacle,
) -> Result<Resolution, Trap> {
    node.core().send_withheld();
    let is_compared = matches!(obstacle, Obstacle::Lost(..));
    let obstacle = match (obstacle, node.swapper.finding()) {
        // An open call is transient, so the lost work that was last found explains the refusal better.
        (Obstacle::Calls(_), Some(finding)) => &finding.obstacle(),
        _ => obstacle,
    };
    let cause = obstacle.explain(&saving::list_work(node)?);
    let is_job = matches!(obstacle, Obstacle::Jobs(_));
    let advice =
        (is_job && !request.options.is_forced).then(|| open_jobs::advice_on_jobs(&mut node.runner)).flatten();
    node.swapper.request_mut().awaits_jobs = is_job && node.swapper.degradation().is_some();
    let is_correction = !is_job && correction_overrules(node, request, obstacle)?;
    let save = readiness::ignoring_work(node, &request.plugin)?;
    let may_abandon = may_abandon(&save, request.options, is_correction);
    let (save, requests) = state_for_force(node, request, save);
    if !is_compared {
        forecast_changes(node, &save);
    }
    // A job that ends in a copy does not depend on a crashed task.
    let crashed_tasks = if advice.is_some() { 0 } else { node.swapper.crashed_tasks().len() };
    let outlook = outlook(obstacle, request.options, crashed_tasks);
    let is_promised = outlook == Outlook::SwapsLater && !request.options.is_upgrade;
    let suffix = if is_promised { ". The node swaps when that has ended" } else { "" };
    let advice = advice.or((is_job && crashed_tasks > 0).then_some("; a crash may have stopped that job"));
    let mut reason = format!("the running plugin {cause}{}{suffix}", advice.unwrap_or(&obstacle.remedy()));
    // A loop that sends a forgotten variable looks like lost work.
    if matches!(obstacle, Obstacle::Lost(..)) && !may_abandon {
        reason
            .extend(variables::foresee(node, &request.plugin, &save)?.map(|text| format!(". Also, {text}")));
    }
    let initial = match save {
        SaveOutcome::Busy => return Ok(outlook.refuse(Refusal::failure(reason))),
        SaveOutcome::Saved(saved) if !may_abandon => InitialState::Saved(Arc::new(saved)),
        save => return Ok(Resolution::Install(save, Abandoned { cause: Some(cause), requests })),
    };
    // Do a dry run, so that one refusal lists everything that force would accept, and suggests force only if
    // it would work.
    let failure = handover::hand_over(node, &request.plugin, initial, Direction::Check, OnLoss::Refuse).err();
    let outlook = if request.options.is_upgrade && failure.is_some() { Outlook::Final } else { outlook };
    Ok(choose_resolution(failure, request.otherwise, outlook, reason, requests))
}

/// Finds the changes that the guest was about to make, which the verification must know. A comparison would
/// have found them, but none runs while a call is open, for example.
fn forecast_changes<E: Environment>(node: &mut Node<E>, save: &SaveOutcome) {
    if let SaveOutcome::Saved(saved) = save {
        let world = node.core().present();
        let forecast = forecast::forecast_running(&mut node.runner, saved, world).unwrap_or_default();
        node.swapper.note_due_changes(forecast.changes);
    }
}

/// Whether the swap may abandon this work without force, because it gives a degraded node another version.
fn correction_overrules<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    obstacle: &Obstacle,
) -> Result<bool, Trap> {
    let Some(degradation) = node.swapper.degradation() else { return Ok(false) };
    let tasks = node.swapper.crashed_tasks();
    if node.runner.runs(&request.plugin) || !prefers_correction(obstacle, degradation.contact, tasks.len()) {
        return Ok(false);
    }
    // If there are crashed tasks, the attempt has already checked for a half-finished update.
    Ok(!tasks.is_empty() || !recovery::has_half_update(node)?)
}

/// Rebuilds the state without unfinished work, if the swap is forced or the guest declines to save. Also
/// returns the requests that were left out.
fn state_for_force<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    save: SaveOutcome,
) -> (SaveOutcome, Vec<u64>) {
    let (is_busy, crashed) = (matches!(save, SaveOutcome::Busy), node.swapper.crashed_tasks());
    let wakeups = Vec::from_iter(crashed.iter().filter_map(|task| task.event.wakeup()));
    // Leaving out the unanswered handlers also removes their locks and their partial updates from the state.
    if (request.options.is_forced || is_busy)
        && let Some((saved, requests)) = node.runner.state_without_handlers(&wakeups)
    {
        return (SaveOutcome::Saved(saved), requests);
    }
    if is_busy && let Some(saved) = state_without_calls(&mut node.runner, crashed) {
        return (SaveOutcome::Saved(saved), Vec::new());
    }
    (save, Vec::new())
}

/// Times out all calls in a copy of the guest, and returns the copy's state. This is the last resort of a
/// forced swap, for a guest that declines to save while a crashed task waits.
fn state_without_calls<E: Environment>(runner: &mut Runner<E>, crashed: &[CrashedTask]) -> Option<Saved> {
    let mut calls: Vec<_> = crashed.iter().flat_map(CrashedTask::undelivered_calls).collect();
    calls.first()?;
    let open = runner.core().calls.open_calls().into_iter().filter(|(_, kind)| *kind != CallKind::Sync);
    calls.extend(open.map(|(call, _)| call));
    let (replica, world) = (runner.replica().ok()?, runner.core().present());
    let (saved, _) = runner.with_replica(replica, world, |copy| {
        calls.into_iter().try_for_each(|call| Event::timeout(call).deliver(copy)).ok()?;
        snapshot(copy)
    });
    saved
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::swap::wait::obstacle::examples::{CALLS, ENDLESS, HANDLERS, MESSAGE, TASKS};

    #[test]
    fn a_refusal_promises_a_later_swap_only_if_the_obstacle_can_end() {
        let usual = SwapOptions::default();
        for (obstacle, options, crashed_tasks, expected) in [
            (CALLS, usual, 0, Outlook::SwapsLater),
            (TASKS, usual, 0, Outlook::SwapsLater),
            (CALLS, usual, 1, Outlook::Doubtful),
            (ENDLESS, usual, 0, Outlook::Doubtful),
            (CALLS, usual.single_attempt(true), 0, Outlook::Final),
            (Obstacle::HalfUpdate, usual, 1, Outlook::Final),
        ] {
            assert_eq!(outlook(&obstacle, options, crashed_tasks), expected, "{obstacle}, {crashed_tasks}");
        }
    }

    #[test]
    fn a_swap_stays_pending_only_if_the_new_version_can_take_over() {
        let failure = |harm| Some(Refusal { harm, ..Refusal::failure("dry run") });
        for (failure, otherwise, outlook, expected) in [
            (None, Otherwise::Refuse, Outlook::SwapsLater, "pending: work"),
            (None, Otherwise::StartCold, Outlook::Final, "final: work"),
            (failure(None), Otherwise::Refuse, Outlook::SwapsLater, "final: dry run"),
            (failure(None), Otherwise::StartCold, Outlook::SwapsLater, "installed"),
            (
                failure(Some(Harm::LostState)),
                Otherwise::Refuse,
                Outlook::Doubtful,
                "pending: work. Also, dry run",
            ),
        ] {
            let outcome = match choose_resolution(failure, otherwise, outlook, "work".to_owned(), Vec::new())
            {
                Resolution::Install(..) => "installed".to_owned(),
                Resolution::Refuse(refusal) => format!("final: {}", refusal.reason),
                Resolution::Block(refusal) => format!("pending: {}", refusal.reason),
            };
            assert_eq!(outcome, expected);
        }
    }

    #[test]
    fn a_correction_abandons_work_that_may_never_end_but_not_half_an_update() {
        for (obstacle, contact, crashed_tasks, expected) in [
            (CALLS, Contact::Talking, 0, false),
            (MESSAGE, Contact::Talking, 0, false),
            (CALLS, Contact::Talking, 1, true),
            (MESSAGE, Contact::Silent, 0, true),
            (HANDLERS, Contact::Talking, 0, true),
            (TASKS, Contact::Talking, 0, true),
            (Obstacle::Busy, Contact::Silent, 1, false),
            (Obstacle::HalfUpdate, Contact::Silent, 1, false),
        ] {
            assert_eq!(
                prefers_correction(&obstacle, contact, crashed_tasks),
                expected,
                "{obstacle}, {contact:?}"
            );
        }
    }
}

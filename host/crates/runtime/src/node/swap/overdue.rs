//! Decides what happens when a swap can wait no longer for an obstacle. A forced swap overrules the obstacle,
//! and so may a swap that repairs a degraded node (a cure). Any other swap is refused, permanently or until
//! the obstacle ends.

use std::sync::Arc;

use super::super::Node;
use super::super::environment::Environment;
use super::handover::{Direction, Harm, InitialState, OnLoss, Refusal};
use super::obstacle::{LostWork, Obstacle};
use super::outcome::{Otherwise, SwapOptions};
use super::saving::Readiness;
use super::state::{Contact, Request};
use super::{dispatch, readiness, recovery, saving};
use crate::guest::Trap;

pub(super) enum Resolution {
    Install(Readiness, Abandoned),
    Refuse(Refusal),
    /// Refuse for now, and keep the request.
    Block(Refusal),
}

/// The work that a swap gives up.
#[derive(Default)]
pub(super) struct Abandoned {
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

fn outlook(obstacle: &Obstacle, options: SwapOptions, crashed_tasks: usize) -> Outlook {
    if options.is_single_attempt || matches!(obstacle, Obstacle::HalfUpdate) {
        Outlook::Final
    } else if crashed_tasks > 0 || obstacle.is_endless() {
        Outlook::Doubtful
    } else {
        Outlook::SwapsLater
    }
}

/// Whether a degraded node prefers to install a corrected version, or to preserve its unfinished work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Priority {
    Cure,
    Work,
}

fn priority(obstacle: &Obstacle, contact: Contact, crashed_tasks: usize) -> Priority {
    match obstacle {
        Obstacle::HalfUpdate | Obstacle::Busy => Priority::Work,
        // Calls and unsent messages finish by themselves, unless they depend on a crashed task or a silenced
        // peer.
        Obstacle::Calls(_) | Obstacle::Lost(LostWork::Message { .. }, _) => match (contact, crashed_tasks) {
            (Contact::Talking, 0) => Priority::Work,
            _ => Priority::Cure,
        },
        Obstacle::Handlers(_) | Obstacle::Lost(..) => Priority::Cure,
    }
}

pub(super) fn resolve<E: Environment>(
    node: &mut Node<E>,
    request: &Request,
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
    let is_cure = cure_overrules(node, request, obstacle)?;
    let readiness = readiness::ignoring_work(node, &request.plugin)?;
    let may_abandon = match readiness {
        Readiness::Busy => request.options.is_forced,
        _ => request.options.is_forced || is_cure,
    };
    let (readiness, requests) = state_for_force(node, request, readiness);
    // No comparison ran in this attempt, for example because a call was open. Run a forecast now, because the
    // verification must know which changes the guest was about to make.
    if node.runner.rules.examines_first_tick
        && !is_compared
        && let Readiness::Saved(saved) = &readiness
    {
        let world = node.core().present();
        let forecast = node.runner.forecast_running(saved, world).unwrap_or_default();
        node.swapper.wait_mut().comparison.changes = forecast.changes;
    }

    let outlook = outlook(obstacle, request.options, node.swapper.crashed_tasks().len());
    let suffix = if outlook == Outlook::SwapsLater { ". The node swaps when that has ended" } else { "" };
    let reason = format!("the running plugin {cause}{}{suffix}", obstacle.remedy());
    let refuse = if outlook == Outlook::Final { Resolution::Refuse } else { Resolution::Block };
    let initial = match readiness {
        Readiness::Busy => return Ok(refuse(Refusal::failure(reason))),
        Readiness::Saved(saved) if !may_abandon => InitialState::Saved(Arc::new(saved)),
        readiness => return Ok(Resolution::Install(readiness, Abandoned { cause: Some(cause), requests })),
    };
    // Do a dry run, so that one refusal lists everything that force would accept, and suggests force only if
    // it would work.
    Ok(match dispatch::hand_over(node, &request.plugin, initial, Direction::Check, OnLoss::Refuse) {
        Ok(_) => refuse(Refusal { reason, harm: Some(Harm::AbandonedWork) }),
        Err(failure) if request.otherwise == Otherwise::StartCold => {
            Resolution::Install(Readiness::CannotMigrate(failure.reason), Abandoned { cause: None, requests })
        }
        Err(failure @ Refusal { harm: None, .. }) => Resolution::Refuse(failure),
        Err(loss) => refuse(Refusal { reason: format!("{reason}. Also, {}", loss.reason), ..loss }),
    })
}

/// Whether the swap may abandon this work without force, because it gives a degraded node another version.
fn cure_overrules<E: Environment>(
    node: &mut Node<E>,
    request: &Request,
    obstacle: &Obstacle,
) -> Result<bool, Trap> {
    let Some(degradation) = node.swapper.degradation() else { return Ok(false) };
    let tasks = node.swapper.crashed_tasks();
    if node.runner.runs(&request.plugin)
        || priority(obstacle, degradation.contact, tasks.len()) == Priority::Work
    {
        return Ok(false);
    }
    // If there are crashed tasks, the attempt has already checked for a half-finished update.
    Ok(!tasks.is_empty() || !recovery::has_half_update(node)?)
}

/// Rebuilds the state without unfinished work, if the swap is forced or the guest declines to save. Also
/// returns the requests that were left out.
fn state_for_force<E: Environment>(
    node: &mut Node<E>,
    request: &Request,
    readiness: Readiness,
) -> (Readiness, Vec<u64>) {
    let (is_busy, crashed) = (matches!(readiness, Readiness::Busy), node.swapper.crashed_tasks());
    // Leaving out the unanswered handlers also removes their locks and their partial updates from the state.
    if (request.options.is_forced || is_busy)
        && let Some((saved, requests)) = node.runner.state_without_handlers(crashed)
    {
        return (Readiness::Saved(saved), requests);
    }
    if is_busy && let Some(saved) = node.runner.state_without_calls(crashed) {
        return (Readiness::Saved(saved), Vec::new());
    }
    (readiness, Vec::new())
}

#[cfg(test)]
mod tests {
    use super::super::obstacle::examples::{CALLS, ENDLESS, HANDLERS, MESSAGE, TASKS};
    use super::*;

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
    fn a_cure_abandons_work_that_may_never_end_but_not_half_an_update() {
        for (obstacle, contact, crashed_tasks, expected) in [
            (CALLS, Contact::Talking, 0, Priority::Work),
            (MESSAGE, Contact::Talking, 0, Priority::Work),
            (CALLS, Contact::Talking, 1, Priority::Cure),
            (MESSAGE, Contact::Silent, 0, Priority::Cure),
            (HANDLERS, Contact::Talking, 0, Priority::Cure),
            (TASKS, Contact::Talking, 0, Priority::Cure),
            (Obstacle::Busy, Contact::Silent, 1, Priority::Work),
            (Obstacle::HalfUpdate, Contact::Silent, 1, Priority::Work),
        ] {
            assert_eq!(priority(&obstacle, contact, crashed_tasks), expected, "{obstacle}, {contact:?}");
        }
    }
}

//! Attempts and ends a requested swap.

pub(super) mod audit;
mod overdue;
pub(super) mod rehearsal;
mod short_pause;
pub(super) mod upgrade;

use self::overdue::{Abandoned, Resolution};
use super::attempt::Attempt;
use super::handover::{Installation, Refusal, join, variables};
use super::outcome::Otherwise;
use super::recovery::crashed::{self, Risk};
use super::saving::{self, SaveOutcome};
use super::state::SwapRequest;
use super::wait::obstacle::Obstacle;
use super::wait::readiness::Assessment;
use super::wait::schedule::Occasion;
use super::wait::{hold, readiness};
use super::{recovery, reports};
use crate::guest::{Level, Trap};
use crate::node::swap::hooks;
use crate::node::task_names::summarize;
use crate::node::{Environment, Node};

/// What a swap does about an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Response {
    Wait,
    /// Wait only if the guest can save its state. Otherwise swap without the state now, because waiting would
    /// preserve nothing.
    WaitIfSavable,
    /// Overrule the obstacle, or refuse the swap.
    Resolve,
}

fn choose_response(obstacle: &Obstacle, occasion: Occasion, otherwise: Otherwise) -> Response {
    match (obstacle, occasion, otherwise) {
        (Obstacle::HalfUpdate, ..) | (_, Occasion::Deadline, _) => Response::Resolve,
        (_, Occasion::EndOfWindow | Occasion::EndOfHold, Otherwise::StartCold) => Response::WaitIfSavable,
        _ => Response::Wait,
    }
}

/// Attempts the requested swap: completes it, refuses it, or returns the obstacle to wait for.
pub(super) fn attempt<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Attempt, Trap> {
    let request = &node.swapper.request().expect("it is the goal").clone();
    let has_crashed =
        node.runner.runs(&request.plugin) && Risk::of(node.swapper.crashed_tasks()) > Risk::None;
    if has_crashed && !request.options.is_forced {
        let refusal = Refusal::failure("this file has crashed; correct the plugin, and build it again");
        return end(node, now_ns, request, Err(refusal));
    }
    if let Some(installation) = upgrade::install_by_replay(node, request)? {
        return end(node, now_ns, request, Ok(installation));
    }
    if let Some(attempt) = rehearsal::attempt(node, now_ns, request, occasion)? {
        return Ok(attempt);
    }
    let obstacle = match assess(node, request, occasion)? {
        Assessment::Clear(save) => return complete(node, now_ns, request, save, None),
        Assessment::Obstructed(obstacle) => obstacle,
    };
    match choose_response(&obstacle, occasion, request.otherwise) {
        Response::Wait => Ok(Attempt::Obstructed(obstacle)),
        Response::WaitIfSavable => match saving::save(node)? {
            never @ SaveOutcome::CannotMigrate(_) => complete(node, now_ns, request, never, None),
            _ => Ok(Attempt::Obstructed(obstacle)),
        },
        Response::Resolve => match overdue::resolve(node, request, &obstacle)? {
            Resolution::Install(save, abandoned) => complete(node, now_ns, request, save, Some(abandoned)),
            Resolution::Refuse(refusal) => end(node, now_ns, request, Err(refusal)),
            Resolution::Block(refusal) => {
                reports::refusal(node, request, refusal);
                node.swapper.block_request();
                Ok(Attempt::Obstructed(obstacle))
            }
        },
    }
}

/// Like [`readiness::assess`], but also checks for the half-finished updates and blocked handlers that a
/// crash can leave.
fn assess<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    occasion: Occasion,
) -> Result<Assessment, Trap> {
    let is_half_updated = Risk::of(node.swapper.crashed_tasks()) == Risk::HalfUpdate;
    if is_half_updated && !request.options.is_forced {
        return Ok(Assessment::Obstructed(Obstacle::HalfUpdate));
    }
    if occasion == Occasion::Deadline {
        if !node.swapper.crashed_tasks().is_empty() && recovery::has_half_update(node)? {
            return Ok(Assessment::Obstructed(Obstacle::HalfUpdate));
        }
    } else if !recovery::blocked_requests(node)?.is_empty() {
        return Ok(Assessment::Obstructed(Obstacle::Handlers("a handler".to_owned())));
    }
    Ok(match readiness::assess(node, &request.plugin, occasion)? {
        // A forced swap first lets the other work finish, and only then overrules the half-finished update.
        Assessment::Clear(_) if is_half_updated => Assessment::Obstructed(Obstacle::HalfUpdate),
        assessment => assessment,
    })
}

/// Installs the requested version if it can take over, and ends the request.
fn complete<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &SwapRequest,
    save: SaveOutcome,
    abandoned: Option<Abandoned>,
) -> Result<Attempt, Trap> {
    let Abandoned { mut cause, requests } = abandoned.unwrap_or_default();
    if let Some(jobs) = summarize(node.core().calls.jobs.abandoned_names()) {
        cause = join(cause, Some(format!("has a task that crashed, probably inside {jobs}")));
    } else if cause.is_none() && !node.swapper.crashed_tasks().is_empty() {
        cause = Some("has a task that crashed".to_owned());
    }
    let work = if cause.is_some() { saving::list_work(node)? } else { Vec::new() };
    warn_of_variables(node, request, &save)?;
    let mut installed = upgrade::install(node, request, save);
    if let (Ok(installation), Some(cause)) = (&mut installed, cause) {
        let abandoned = reports::abandoned_work(request.options, &work, &cause);
        installation.warning = join(Some(abandoned), installation.warning.take());
        if !request.options.is_check {
            for open in requests.into_iter().chain(work.iter().filter_map(|work| work.request)) {
                node.core().interrupt_request(open, "a swap abandoned this request");
            }
        }
    }
    end(node, now_ns, request, installed)
}

/// In a check, adds a caveat about the variables that the swap would reset.
fn warn_of_variables<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    save: &SaveOutcome,
) -> Result<(), Trap> {
    if request.options.is_check
        && let Some(text) = variables::foresee(node, &request.plugin, save)?
    {
        node.swapper.add_caveat(Level::Warn, text);
    }
    Ok(())
}

/// Reports the final outcome of a request, and serves again.
fn end<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &SwapRequest,
    installed: Result<Installation, Refusal>,
) -> Result<Attempt, Trap> {
    let inherited = node.swapper.end_request();
    match installed {
        Ok(installation) if request.options.is_check => reports::passed_check(node, now_ns, installation),
        Ok(installation) => reports::swap(node, now_ns, installation),
        Err(refusal) => reports::refusal(node, request, refusal),
    }
    for event in crashed::pass_on(&mut node.runner, inherited) {
        hooks::deliver(node, event)?;
    }
    hold::end(node, now_ns)?;
    Ok(Attempt::Ended)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::swap::wait::obstacle::examples::CALLS;

    #[test]
    fn a_swap_waits_until_the_deadline_unless_waiting_cannot_help() {
        for (obstacle, occasion, otherwise, expected) in [
            (CALLS, Occasion::EndOfHold, Otherwise::Refuse, Response::Wait),
            (CALLS, Occasion::Deadline, Otherwise::Refuse, Response::Resolve),
            (CALLS, Occasion::Event, Otherwise::StartCold, Response::Wait),
            (CALLS, Occasion::EndOfWindow, Otherwise::StartCold, Response::WaitIfSavable),
            (CALLS, Occasion::EndOfHold, Otherwise::StartCold, Response::WaitIfSavable),
            (CALLS, Occasion::Deadline, Otherwise::StartCold, Response::Resolve),
            (Obstacle::HalfUpdate, Occasion::Event, Otherwise::Refuse, Response::Resolve),
        ] {
            assert_eq!(choose_response(&obstacle, occasion, otherwise), expected, "{obstacle}, {occasion:?}");
        }
    }
}

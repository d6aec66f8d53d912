//! Replaces the guest with a successor. [`hand_over`] serves every swap, check, rollback and refresh, in a
//! simulation and on a real node. Its other modules are its steps.

mod conversion;
mod first_tick;
pub mod plan;
mod search;
mod source;
mod successor;
mod type_table;
pub mod variables;
mod verification;

use self::plan::{Installation, Plan, Purpose, Source};
use self::search::Search;
use self::successor::Successor;
use super::disk::{self, DiskChecks};
use super::refusal::{Loss, Refusal, Stop};
use crate::node::Environment;
use crate::node::runner::Runner;

/// Replaces the guest with a verified instance of the plan's version, or changes nothing. The caller must then
/// update the swap's states.
pub(super) fn hand_over<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    plan: &Plan,
) -> Result<Installation, Stop> {
    runner.forget_failures();
    // 1. May this version have the stored data at all?
    if plan.purpose == Purpose::Rollback {
        let evidence = disk::evidence::check(runner, checks, &plan.plugin);
        conclusive(runner, evidence.map_err(Refusal::CannotRead))?;
    }
    if plan.source != Source::Nothing {
        let format = runner.check_format(&plan.plugin);
        conclusive(runner, format.map_err(|it| Refusal::CannotRead(format!("the new plugin {it}"))))?;
    }
    // 2. Save the running guest, guarded against a trap.
    let ahead = Search::look_ahead(runner, plan);
    let states = source::states(runner, plan);
    let states = conclusive(runner, states)?;
    // 3. Look for what that state lacks. A real node does that on another core, during steps 2 to 5.
    let mut search = Search::start(runner, plan, states.saved.as_deref(), ahead)?;
    // 4. Start the successor. Its messages and writes stay in the node.
    // From here on, every path must commit or discard it.
    let successor =
        Successor::start(runner, plan, &states).or_else(|refusal| conclusive(runner, Err(refusal)))?;
    // 5. Collect every loss, so that one refusal names all that force would accept.
    let losses = losses(runner, checks, plan, &successor, &mut search);
    let verdict = conclusive(runner, losses).and_then(|losses| {
        if losses.iter().all(|loss| plan.accepts.loss(loss)) {
            Ok(losses)
        } else {
            Err(Refusal::Loses(losses))
        }
    });
    let notes = search.notes(&successor);
    let installation = verdict.map(|accepted| successor.installation(accepted, notes));
    // 6. The commit is the only point of no return.
    if installation.is_ok() && plan.purpose != Purpose::DryRun {
        successor.commit(runner, checks, plan);
    } else {
        successor.discard(runner);
    }
    Ok(installation?)
}

fn losses<E: Environment>(
    runner: &mut Runner<E>,
    checks: &mut DiskChecks,
    plan: &Plan,
    successor: &Successor<E>,
    search: &mut Search,
) -> Result<Vec<Loss>, Refusal> {
    let of_state = verification::losses(runner, plan, successor, search);
    let of_disk = match plan.purpose {
        _ if plan.source == Source::Nothing => Ok(None),
        Purpose::Rollback if successor.is_resuming => Ok(None),
        Purpose::Rollback => disk::restart::check_rollback(runner, checks, &plan.plugin).map(|()| None),
        _ if plan.is_rehearsed && disk::restart::reads_latest_writes(runner, checks, &plan.plugin) => {
            Ok(None)
        }
        _ => disk::restart::check(runner, checks, &plan.plugin, successor.started.as_ref()),
    };
    let mut losses = search.losses(plan, successor)?;
    losses.extend(of_state.into_iter().chain(of_disk?));
    Ok(losses)
}

/// Replaces the result of a step with a refusal if the system has failed a copy or an instance meanwhile. Such
/// a step has neither passed nor found a fault.
fn conclusive<E: Environment, T, R: From<Refusal>>(runner: &Runner<E>, result: Result<T, R>) -> Result<T, R> {
    runner.failure().map_or(result, |reason| Err(Refusal::CannotCheck(reason).into()))
}

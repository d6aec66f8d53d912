//! Installs a requested version when the wait is over: with the state, without it, or by a replay.

use std::sync::Arc;

use crate::guest::{Level, Plugin, Trap};
use crate::node::swap::handover::{self, restart};
use crate::node::swap::handover::{Direction, Harm, InitialState, Installation, OnLoss, Refusal, migrated};
use crate::node::swap::outcome::{Handover, Otherwise};
use crate::node::swap::recovery::probation;
use crate::node::swap::saving::SaveOutcome;
use crate::node::swap::state::SwapRequest;
use crate::node::swap::{recovery, shell};
use crate::node::{Environment, Node, Phase};

/// Installs the requested version and starts its probation. If the request is a check, only tests whether
/// that would succeed.
pub fn install<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    save: SaveOutcome,
) -> Result<Installation, Refusal> {
    let (previous, before) = (node.runner.plugin.clone(), node.core().outbox.mark());
    let installed = replace_guest(node, request, save);
    if installed.is_ok() && !request.options.is_check {
        probation::begin(node, previous);
    }
    node.delay_since(before);
    installed
}

fn replace_guest<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    save: SaveOutcome,
) -> Result<Installation, Refusal> {
    let SwapRequest { ref plugin, otherwise, options, on_loss, .. } = *request;
    let direction = if options.is_check { Direction::Check } else { Direction::Forward };
    let failure = |reason: &str| Err(Refusal::failure(reason));
    match save {
        SaveOutcome::Busy => failure("the running plugin is busy"),
        SaveOutcome::Rejected => {
            failure("this file crashed and was rolled back; fix the plugin and build it again")
        }
        SaveOutcome::BeforeInit if options.is_check => Ok(Installation::of(Handover::Nothing)),
        SaveOutcome::BeforeInit => {
            handover::hand_over(node, plugin, InitialState::BeforeInit, direction, on_loss)
        }
        SaveOutcome::CannotMigrate(reason) if otherwise == Otherwise::Refuse => failure(&format!(
            "{reason}; a node with --swap-fresh would swap anyway, but that discards the state"
        )),
        SaveOutcome::CannotMigrate(reason) => start_cold(node, plugin, &reason),
        SaveOutcome::Saved(saved) if let Some(edit) = &request.editor => {
            let edited = edit(saved, &mut |state| shell::reload(&mut node.runner, plugin, state));
            let initial = InitialState::Saved(Arc::new(edited.map_err(Refusal::failure)?));
            // The old version cannot resume from the edited state.
            handover::hand_over(node, plugin, initial, direction, OnLoss::Warn)
                .inspect(|_| node.history.baseline = None)
        }
        SaveOutcome::Saved(saved) => {
            let initial = InitialState::Saved(Arc::new(saved));
            match handover::hand_over(node, plugin, initial, direction, on_loss) {
                Err(refusal) if refusal.is_final || refusal.harm == Some(Harm::AbandonedWork) => Err(refusal),
                Err(refusal) if otherwise == Otherwise::StartCold => {
                    start_cold(node, plugin, &refusal.reason)
                }
                outcome => outcome,
            }
        }
    }
}

/// Installs a plugin without the state, which cannot be handed over for this reason.
pub fn start_cold<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    reason: &str,
) -> Result<Installation, Refusal> {
    debug_assert!(!matches!(node.phase, Phase::Waiting(_)), "only an initialised node has a state");
    let warning =
        restart::check_restart(&mut node.runner, &mut node.history, plugin, node.swapper.kind(), None)?;
    node.log(Level::Warn, &format!("discarding the plugin's state: {reason}"));
    handover::hand_over(node, plugin, InitialState::Fresh, Direction::Forward, OnLoss::Refuse)
        .map(|it| Installation { warning, ..it })
}

/// Tries to install the requested version by replaying the recording in it, so that it can finish the crashed
/// tasks. Each request gets one try.
pub fn install_by_replay<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
) -> Result<Option<Installation>, Trap> {
    let may_replay = !request.was_replayed && request.editor.is_none();
    if !may_replay || node.swapper.crashed_tasks().is_empty() || node.runner.runs(&request.plugin) {
        return Ok(None);
    }
    node.swapper.request_mut().was_replayed = true;
    let Some(replayed) = recovery::replay_in(node, &request.plugin)? else { return Ok(None) };
    let Ok(warning) = restart::check_restart(
        &mut node.runner,
        &mut node.history,
        &request.plugin,
        node.swapper.kind(),
        None,
    ) else {
        return Ok(None);
    };
    if !request.options.is_check {
        let failed =
            handover::continue_with(&mut node.runner, &mut node.history, &request.plugin, replayed.replica);
        probation::begin(node, failed);
    }
    Ok(Some(Installation { warning, ..Installation::of(migrated(&replayed.saved)) }))
}

//! The handover of swap models 1 to 3. It starts a new instance with `migrate.load`, even if the plugin
//! exports `handover`.

use super::probes::{self, Start, run_ahead};
use crate::guest::{Guest, Plugin, Saved};
use crate::node::runner::Runner;
use crate::node::runner::copies::INIT_AHEAD_NS;
use crate::node::runner::startup::Step;
use crate::node::swap::handover::comparison::Loss;
use crate::node::swap::handover::verification::{
    Difference, Verification, change_message, difference, is_permutation, list, loss_message,
};
use crate::node::swap::handover::{
    self, Criteria, Direction, Harm, InitialState, Installation, Refusal, Successor, save_again, verification,
};
use crate::node::swap::history::History;
use crate::node::swap::model::{Procedure, Rules};
use crate::node::{Environment, Event, Recorder};

pub(super) fn old_hand_over<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    initial: InitialState,
    criteria: Criteria<'_>,
) -> Result<Installation, Refusal> {
    let saved = if let InitialState::Saved(saved) = &initial { Some(&**saved) } else { None };
    let is_running = !matches!(initial, InitialState::BeforeInit);
    let is_checked = history.rules.is_verified;
    let (mut successor, checkpoint) =
        handover::begin_instance(runner, history.rules, plugin, matches!(initial, InitialState::Fresh))
            .map_err(Refusal::failure)?;
    let step = Step::single(saved);
    let started = if is_running { runner.run_step(&mut successor, &step, saved) } else { Ok(()) };
    let resaved = started.and_then(|()| match saved.is_some() && is_checked {
        true => save_again(&mut successor, Guest::save_with_headroom),
        false => Ok(None),
    });
    let start = Start::of(&mut successor, checkpoint.outstanding.calls.timer_ids());
    let successor = successor.lend_host(&mut runner.guest);
    let verified = resaved.map_err(Refusal::failure).and_then(|resaved| {
        let Some(saved) = saved.filter(|_| is_checked) else { return Ok((resaved, None)) };
        let warning = old_check(runner, history.rules, plugin, saved, resaved.as_ref(), &start, criteria)?;
        Ok((resaved, warning))
    });
    let (resaved, warning) = match verified {
        Ok(verified) => verified,
        Err(refusal) => return Err(handover::discard_for(runner, refusal, checkpoint)),
    };
    let steps = [step].into_iter().chain(saved.iter().map(|_| Step::Event(Event::Save))).collect();
    let successor = Successor { plugin, instance: successor, steps };
    let state = handover::install(runner, history, successor, &checkpoint, initial, resaved.as_ref());
    Ok(Installation { warning, ..Installation::of(state) })
}

/// Checks the state and the start of an instance that has loaded `saved`. Only model 2 returns a warning.
fn old_check<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
    resaved: Option<&Saved>,
    start: &Start,
    criteria: Criteria<'_>,
) -> Result<Option<String>, Refusal> {
    let direction = criteria.direction;
    if rules.procedure != Procedure::Draining {
        if direction == Direction::Resume {
            return Ok(None);
        }
        return verify_old(runner, rules, saved, resaved, direction).map_err(Refusal::failure);
    }
    let reload = &move |runner: &mut Runner<E>, plugin: &Plugin, saved: Option<&Saved>| match saved {
        Some(saved) => old_round_trip(runner, rules, plugin, saved),
        None => initial_state(runner, rules, plugin),
    };
    let verification = Verification {
        incoming: plugin,
        saved,
        has_sent: start.has_sent,
        criteria,
        reload,
        exempt: Default::default(),
    };
    verification::verify(runner, &verification, resaved)
        .and_then(|()| probes::check_init(runner, rules, plugin, start))
        .map_err(Refusal::failure)?;
    // Skip this check in a rollback, because the previous version may not know the crashed version's
    // timers.
    if direction == Direction::Forward {
        probes::check_timers(runner, rules, plugin, saved, start)
            .map_err(|reason| Refusal::to_prevent(Harm::AbandonedWork, reason))?;
    }
    Ok(None)
}

/// Verifies a state by the rules of model 2. A change of the format version skips the comparison in a
/// swap, but not in a rollback.
fn verify_old<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    saved: &Saved,
    resaved: Option<&Saved>,
    direction: Direction,
) -> Result<Option<String>, String> {
    let Some(resaved) = resaved else {
        return unverified("the plugin is busy directly after `load`", direction);
    };
    if resaved.version != saved.version && direction == Direction::Forward {
        return Ok(None);
    }
    let mut found = difference(saved, resaved, false);
    let outgoing = runner.plugin.clone();
    if direction == Direction::Back
        && !matches!(found, Difference::None)
        && let Some(again) = old_round_trip(runner, rules, &outgoing, resaved)
    {
        found = difference(saved, &again, false);
    }
    if matches!(found, Difference::None) {
        return Ok(None);
    }
    let control =
        old_round_trip(runner, rules, &outgoing, saved).map(|control| difference(saved, &control, false));
    let Difference::Losses(found) = found else {
        if matches!(control, Some(Difference::None)) && !is_permutation(&saved.bytes, &resaved.bytes) {
            return Err(change_message(saved, resaved));
        }
        return unverified("it is not JSON, and `save` returns other bytes than `load` got", direction);
    };
    let resets = control.as_ref().map(Difference::paths).unwrap_or_default();
    let (lost, reset): (Vec<&Loss>, Vec<&Loss>) =
        found.iter().partition(|loss| loss.is_rounding || !resets.contains(loss.path.as_str()));
    if !lost.is_empty() {
        return Err(loss_message(&lost, direction));
    }
    Ok(Some(format!("`load` does not restore all of the state, in either version: {}", list(&reset))))
}

/// Loads a state into a temporary instance of `plugin`, and returns what that instance saves as soon as
/// it can.
pub(super) fn old_round_trip<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
) -> Option<Saved> {
    let may_wait = rules.procedure == Procedure::Draining;
    with_temporary(runner, rules, plugin, Some(saved), |instance| {
        let mut state = save_again(instance, Guest::save_with_headroom).ok()?;
        if state.is_none() && may_wait {
            run_ahead(instance, |instance| {
                state = save_again(instance, Guest::save_with_headroom).ok().flatten();
                state.is_some()
            });
        }
        state
    })
}

/// What a temporary instance of `plugin` saves directly after `init`.
fn initial_state<E: Environment>(runner: &mut Runner<E>, rules: Rules, plugin: &Plugin) -> Option<Saved> {
    with_temporary(runner, rules, plugin, None, |instance| {
        save_again(instance, Guest::save_with_headroom).ok().flatten()
    })
}

/// Passes an instance of `plugin` that has loaded `saved`, or has run `init` on a new node, to `inspect`.
/// It leaves no effects.
pub(super) fn with_temporary<T, E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: Option<&Saved>,
    inspect: impl FnOnce(&mut Guest<Recorder<E>>) -> Option<T>,
) -> Option<T> {
    let (mut instance, checkpoint) = handover::begin_instance(runner, rules, plugin, false).ok()?;
    if let Some(tape) = &mut instance.host().tape {
        tape.is_muted = rules.procedure == Procedure::Draining;
        (tape.ahead_ns, tape.hides_disk) = if saved.is_none() { (INIT_AHEAD_NS, true) } else { (0, false) };
    }
    let result = runner
        .run_step(&mut instance, &Step::single(saved), saved)
        .ok()
        .and_then(|()| inspect(&mut instance));
    instance.give_back(&mut runner.guest);
    // Ignore the error, which occurs only if the instance overwrote an unreadable value on the disk.
    let _ = handover::discard_instance(runner, checkpoint);
    result
}

impl Step {
    fn single(saved: Option<&Saved>) -> Step {
        if saved.is_some() { Step::Load } else { Step::Init }
    }
}

fn unverified(reason: &str, direction: Direction) -> Result<Option<String>, String> {
    match direction {
        Direction::Back => Err(format!("the state cannot be verified, because {reason}")),
        _ => Ok(Some(format!("the state is not verified, because {reason}"))),
    }
}

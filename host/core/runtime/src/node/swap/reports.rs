//! Logs the outcomes of swaps and crashes, and keeps them for the driver.

use super::handover::plan::Installation;
use super::outcome::{SwapEvent, Swapped};
use super::refusal::{Data, Hindrance, Loss, Refusal};
use super::state::Swap;
use crate::guest::{Level, Trap};
use crate::node::Environment;
use crate::node::runner::{Runner, describe_pause};

/// The limit on queued swap events. If the driver does not take them, the oldest are dropped.
const MAX_EVENTS: usize = 64;

pub fn push(swap: &mut Swap, event: SwapEvent) {
    if swap.events.len() == MAX_EVENTS {
        swap.events.pop_front();
    }
    swap.events.push_back(event);
}

/// Reports a swap or a check that has succeeded.
pub(super) fn swap<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    installation: Installation,
) {
    let (Installation { state, accepted, notes, .. }, options) = (installation, swap.request().options);
    let (wait, pause_ns) = (swap.wait(), runner.pause_ns());
    let held = if options.is_check { 0 } else { wait.held.len() };
    let swapped = Swapped { waited_ns: now_ns.saturating_sub(wait.began_ns), held, state };
    let timing = Swapped { waited_ns: swapped.waited_ns + pause_ns, ..swapped.clone() }.to_string();
    let parts =
        [timing].into_iter().chain(describe_pause(pause_ns)).chain(notes.iter().map(|it| it.text.clone()));
    let text = Vec::from_iter(parts).join("; ");
    let describe = |loss: &Loss| match (loss, if options.is_forced { "it was forced, and" } else { "it" }) {
        (Loss::Work(obstacle, tasks), how) => {
            format!("{how} abandoned work: the old plugin {}", obstacle.explain(tasks.as_deref()))
        }
        _ => format!("it was forced, although {loss}"),
    };
    let warning = accepted.iter().map(describe).reduce(|one, other| format!("{one}; {other}"));
    let whole = warning.as_ref().map_or_else(|| text.clone(), |warning| format!("{text}; {warning}"));
    if options.is_check {
        return push(swap, SwapEvent::Checked { outcome: Ok(format!("it can be swapped {whole}")) });
    }
    let level =
        if warning.is_some() || notes.iter().any(|it| it.is_warning) { Level::Warn } else { Level::Info };
    runner.log(level, &format!("swapped the plugin {whole}"));
    push(swap, SwapEvent::Swapped { text, warning });
    swap.last_swap = Some(Ok(swapped));
}

/// Reports a refused swap or check, and notes the losses that it names, so that force may then accept them.
/// `swaps_later` is set if only unfinished work prevents the swap, and the node keeps waiting for that.
pub(super) fn refusal<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    refusal: &Refusal,
    swaps_later: bool,
) {
    let (options, lost) = (swap.request().options, refusal.lost_data());
    let mut reason = refusal.to_string();
    if swaps_later && !options.is_upgrade {
        reason += ". The node swaps when that has ended";
    }
    if lost.contains(&Data::Disk) && runner.can_fork() && !options.is_upgrade {
        reason += ". Replace the plugin's file before the node restarts, because a restart would run it";
    }
    let signal = || format!("send SIGUSR2 to the node (process {})", std::process::id());
    // Suggest force only on a real node. A simulated or embedded one has no flag or signal for it.
    match refusal {
        Refusal::Loses(_) if runner.can_fork() && options.is_upgrade => {
            reason += ". To swap anyway, pass --force"
        }
        Refusal::Loses(_) if runner.can_fork() && swaps_later => {
            reason += &format!(". To swap anyway, {}, which abandons that work", signal())
        }
        Refusal::Loses(_) if runner.can_fork() => reason += &format!(". To swap anyway, {}", signal()),
        Refusal::CannotSave(_) if runner.can_fork() => {
            reason += "; a node with --swap-fresh would swap anyway, but that discards the state"
        }
        _ => {}
    }
    swap.hindrance = match refusal {
        _ if swaps_later => Hindrance::Wait,
        Refusal::CannotLoad(_) => Hindrance::State,
        Refusal::CannotStart(_) => Hindrance::Start,
        _ if lost.contains(&Data::State) || lost.contains(&Data::Conversion) => Hindrance::State,
        _ => Hindrance::Other,
    };
    swap.named = Some((swap.request().plugin.digest, lost));
    if options.is_check {
        push(swap, SwapEvent::Checked { outcome: Err(reason) });
    } else {
        refuse(swap, runner, reason);
    }
}

pub fn refuse<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, reason: String) {
    runner.log(Level::Error, &format!("hot swap failed, so the old plugin keeps running: {reason}"));
    push(swap, SwapEvent::Refused(reason.clone()));
    swap.last_swap = Some(Err(reason));
}

pub(super) fn rollback<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    trap: Trap,
    installation: Installation,
) {
    log_crash(
        runner,
        "the new plugin crashed, so the node rolled back and the old plugin keeps running",
        &trap,
    );
    let pause = describe_pause(runner.pause_ns()).map(|text| (Level::Info, text));
    for (level, text) in installation.notes.into_iter().map(|note| (note.level(), note.text)).chain(pause) {
        runner.log(level, &format!("in the rollback, {text}"));
    }
    push(swap, SwapEvent::RolledBack { trap });
}

pub(super) fn degradation<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, trap: Trap) {
    log_crash(
        runner,
        "the new plugin crashed, and the node is degraded until it gets a corrected file",
        &trap,
    );
    push(swap, SwapEvent::Degraded { trap });
}

fn log_crash<E: Environment>(runner: &mut Runner<E>, summary: &str, trap: &Trap) {
    runner.log(Level::Error, &format!("{summary}: {}", trap.reason));
    for frame in &trap.frames {
        runner.log(Level::Error, &format!("    at {frame}"));
    }
}

//! Distinguishes a start hook that processes saved values from one that resets them. Both remove the values
//! from the state: a loop that drains a queue before it sleeps runs its first iteration, or tick, during the
//! start.

use rustc_hash::FxHashSet;

use super::comparison::Loss;
use super::start_checks::{lost, lost_paths};
use crate::guest::{Plugin, Saved};
use crate::node::calls::CallKind;
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, snapshot};
use crate::node::swap::lost_work::forecast::{Forecast, container};
use crate::node::{Environment, Event};

/// How many times a copy's calls are timed out, to see whether it puts its unsent values back into the state.
const FAILED_ROUNDS: usize = 8;

/// What a new version does with the values that its start removes from the state.
pub(in crate::node::swap) struct FirstTick {
    /// Whether the new version processes the values: its output depends on them, or it starts just as the
    /// running version would. The comparison of copies has already shown that the latter loses no work.
    pub is_working: bool,
    /// The saved values that the new version's state lacks after each round of timeouts.
    after_failures: Vec<Vec<Loss>>,
}

impl FirstTick {
    pub fn puts_back(&self, missing: &Loss) -> bool {
        self.after_failures.iter().any(|later| is_restored(missing, later))
    }
}

#[derive(PartialEq)]
struct Start {
    /// The paths in the state that the start removes or changes.
    taken: FxHashSet<String>,
    /// Whether the start sends or writes something, and would behave differently without the removed values.
    uses_values: bool,
}

/// Examines how `incoming` starts. `saved` is the state that it loaded, and `started` is its state after
/// the start hook.
pub(super) fn first_tick<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    started: &Saved,
) -> FirstTick {
    let (outgoing, world) = (runner.plugin.clone(), runner.core().present());
    let newest = runner.core().calls.newest_call();
    let after_failures = runner.with_reloaded(incoming, saved, world, |copy| {
        let mut forecast = Forecast::new(incoming);
        let rounds = (0..FAILED_ROUNDS).map_while(|_| match copy.host().core.calls.jobs.oldest() {
            // A protected job may sleep while it holds the values.
            Some(_) => forecast.advance(copy).ok().and_then(|()| snapshot(copy)),
            None => state_after_timeouts(copy, newest),
        });
        rounds.map(|state| lost(saved, &state)).collect()
    });
    let mut start = |plugin| observe_start(runner, plugin, saved, started, world);
    let is_working = start(incoming).is_some_and(|new| new.uses_values || start(&outgoing) == Some(new));
    FirstTick { is_working, after_failures: after_failures.unwrap_or_default() }
}

fn observe_start<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    saved: &Saved,
    started: &Saved,
    world: VirtualWorld,
) -> Option<Start> {
    let observe = |copy: &mut Instance<E>| {
        let (state, core) = (snapshot(copy)?, &copy.host().core);
        Some((state, core.outbox.bytes().to_vec(), core.scratch_disk.as_ref()?.values.clone()))
    };
    let with_values = runner.with_reloaded(plugin, saved, world, observe)??;
    let (state, sent, written) = &with_values;
    let uses_values = !(sent.is_empty() && written.is_empty())
        && runner.with_reloaded(plugin, started, world, observe).flatten().as_ref() != Some(&with_values);
    Some(Start { taken: lost_paths(saved, state), uses_values })
}

/// Whether a missing value is back in a state that has only the `later` losses. A record in a list may have
/// changed meanwhile, for example to count its attempts.
fn is_restored(missing: &Loss, later: &[Loss]) -> bool {
    let contains = |outer: &Loss, inner: &Loss| {
        inner
            .path
            .strip_prefix(container(&outer.path))
            .is_some_and(|it| it.is_empty() || it.starts_with(['.', '[']))
    };
    let mut related = later.iter().filter(|loss| contains(missing, loss) || contains(loss, missing));
    related.all(|loss| loss.path != missing.path && loss.is_replacement() && loss.path.contains("]."))
}

/// Times out the copy's calls with IDs above `newest`, and returns its state, or `None` if it has no such
/// calls. No timer fires, because one could refill a value that the start hook has reset.
fn state_after_timeouts<E: Environment>(copy: &mut Instance<E>, newest: u64) -> Option<Saved> {
    let mut calls = copy.host().core.calls.open_calls();
    calls.retain(|(call, _)| *call > newest);
    calls.first()?;
    for (call, kind) in calls {
        copy.host().core.calls.withdraw(call);
        let outcome = if kind == CallKind::Sync { Event::Synced(call) } else { Event::timeout(call) };
        outcome.deliver(copy).ok()?;
    }
    snapshot(copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_restored_only_if_all_of_it_is_back() {
        let state = |value: &str| Saved { version: 1, bytes: format!(r#"{{"it":{value}}}"#).into() };
        for row @ (saved, started, later, expected) in [
            ("[1,2]", "[]", "[2,1]", true),
            ("[1,2]", "[]", "[1]", false),
            ("[1,2]", "[]", "[3,4]", false),
            ("5", "0", "5", true),
            ("5", "0", "1", false),
            (r#"[{"id":7,"tries":1}]"#, "[]", r#"[{"id":7,"tries":2}]"#, true),
            (r#"[{"id":7,"tries":3}]"#, r#"[{"id":7,"tries":1}]"#, r#"[{"id":7,"tries":2}]"#, false),
            (r#"{"a":1}"#, "{}", r#"{"b":2}"#, false),
            (r#"{"a":1,"b":2}"#, r#"{"b":2}"#, "{}", false),
        ] {
            let [missing, later] = [started, later].map(|after| lost(&state(saved), &state(after)));
            assert_eq!(is_restored(&missing[0], &later), expected, "{row:?}");
        }
    }
}

//! Distinguishes a start hook that processes saved values from one that resets them. Both remove the values
//! from the state: a loop that drains a queue before it sleeps runs its first iteration, or tick, during the
//! start.

use crate::guest::{Plugin, Saved};
use crate::node::calls::CallKind;
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, snapshot};
use crate::node::swap::diff::{self, Loss, container, lost, lost_paths};
use crate::node::swap::lost_work::forecast::{Changes, Forecast};
use crate::node::{Environment, Event};

/// How many times a copy's calls are timed out, to see whether it puts its unsent values back into the state.
const FAILED_ROUNDS: usize = 8;

/// Removes the changes of a start that the running instance is about to make too, and the values that
/// `incoming` puts back if its calls fail. It has loaded `saved`, and then saved `started`.
pub(super) fn keep_unprocessed<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    (saved, started): (&Saved, &Saved),
    due: &Changes,
    changes: &mut Vec<Loss>,
) {
    let is_drained = |loss: &Loss| due.get(container(&loss.path)).is_some_and(|it| it.is_erasure);
    if changes.iter().any(is_drained) && passes_on(runner, incoming, saved, started) {
        changes.retain(|loss| !is_drained(loss));
    }
    changes.retain(|loss| {
        let is_due = due.get(container(&loss.path)).is_some_and(|it| it.description == loss.to_string());
        !is_due || loss.is_erasure && !loss.clears_mark
    });
    if changes.is_empty() {
        return;
    }
    let (newest, world) = (runner.core().calls.newest_call(), runner.core().present());
    runner.with_reloaded(incoming, saved, world, |copy| {
        let mut forecast = Forecast::new(incoming);
        let rounds = (0..FAILED_ROUNDS).map_while(|_| match copy.host().core.calls.jobs.oldest() {
            // A protected job may sleep while it holds the values.
            Some(_) => forecast.advance(copy).ok().and_then(|()| snapshot(copy)),
            None => state_after_timeouts(copy, newest),
        });
        for later in rounds.map(|state| lost(saved, &state)) {
            changes.retain(|missing| !is_restored(missing, &later));
        }
    });
}

/// Whether a start does something with the values that it removes: the state gains others, its output depends
/// on them, or the running version starts in the same way. The search has shown that the last loses no work.
fn passes_on<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    started: &Saved,
) -> bool {
    let (outgoing, world) = (runner.plugin.clone(), runner.core().present());
    let observe = |copy: &mut Instance<E>| {
        let (state, core) = (snapshot(copy)?, &copy.host().core);
        Some((state, core.outbox.bytes().to_vec(), core.scratch_disk.as_ref()?.values.clone()))
    };
    let mut start = |plugin| {
        let with_values = runner.with_reloaded(plugin, saved, world, observe)??;
        let (state, sent, written) = &with_values;
        let uses_values = !(sent.is_empty() && written.is_empty())
            && runner.with_reloaded(plugin, started, world, observe).flatten().as_ref() != Some(&with_values);
        Some((uses_values, lost_paths(saved, state)))
    };
    lost(started, saved).iter().any(|gain| !gain.was_blank)
        || start(incoming).is_some_and(|new| new.0 || start(&outgoing) == Some(new))
}

/// Whether a missing value is back in a state that has only the `later` losses. A record in a list may have
/// changed meanwhile, for example to count its attempts.
fn is_restored(missing: &Loss, later: &[Loss]) -> bool {
    let contains = |outer: &Loss, inner: &Loss| diff::contains(container(&outer.path), &inner.path);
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

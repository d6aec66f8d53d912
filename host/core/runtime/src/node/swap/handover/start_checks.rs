//! Checks what `init`, a conversion and the start hook have done to the state of a new instance.

use glomers_protocol::quote;
use rustc_hash::FxHashSet;

use super::comparison::{Loss, losses};
use super::verification::{self, Verification, is_permutation};
use super::{Criteria, Harm, OnLoss, REPEATED_WRITE, Refusal, first_tick};
use crate::guest::{Plugin, Saved};
use crate::node::core::VirtualWorld;
use crate::node::environment::Environment;
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::runner::startup::Startup;
use crate::node::swap::lost_work::forecast::{self, Changes, Forecast, STEPS, container};

/// A time so early that nothing in a state has expired yet. It is not zero, because Go treats zero as a
/// broken clock.
const LONG_AGO: VirtualWorld = VirtualWorld { now_ns: 1, wall_clock_ns: 1_000_000_000, seed: 0 };

pub fn lost(before: &Saved, after: &Saved) -> Vec<Loss> {
    losses(&before.bytes, &after.bytes).unwrap_or_default()
}

pub fn lost_paths(before: &Saved, after: &Saved) -> FxHashSet<String> {
    lost(before, after).into_iter().map(|loss| loss.path).collect()
}

/// Verifies a new instance that loaded `saved` and then saved `resaved`. Returns a warning if force has
/// accepted a loss, or if a conversion has left the state empty.
pub(super) fn check_start<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    resaved: Option<&Saved>,
    startup: &Startup,
    criteria: Criteria<'_>,
) -> Result<Option<String>, Refusal> {
    let mut verification = Verification {
        incoming,
        saved,
        has_sent: startup.has_sent,
        criteria,
        reload: &forecast::started_state,
        exempt: FxHashSet::default(),
    };
    let mut verdict = verification::verify(runner, &verification, resaved);
    if let (Err(_), Some(started)) = (&verdict, resaved) {
        verification.exempt =
            harmless_changes(runner, incoming, saved, started, startup, criteria.due_changes);
        verdict = if verification.exempt.is_empty() {
            verdict
        } else {
            verification::verify(runner, &verification, resaved)
        };
    }
    let repeated = repeats_write(runner, incoming, startup).then(|| REPEATED_WRITE.to_owned());
    let unread =
        resaved.filter(|it| *it != saved).and_then(|it| super::type_table::unread(&saved.bytes, &it.bytes));
    let reasons = startup.loss.clone().into_iter().chain(unread).chain(verdict.err()).chain(repeated);
    match reasons.reduce(|one, other| format!("{one}. Also, {other}")) {
        Some(reason) if criteria.on_loss == OnLoss::Warn => {
            Ok(Some(format!("it was forced, although {reason}")))
        }
        Some(reason) => Err(Refusal::to_prevent(Harm::LostState, reason)),
        None => Ok(resaved.and_then(|converted| emptied_by_conversion(runner, incoming, saved, converted))),
    }
}

/// Returns the paths of the state that `load` restored and that the start hook then changed harmlessly,
/// for example by expiring a lease.
fn harmless_changes<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    started: &Saved,
    startup: &Startup,
    due_changes: &Changes,
) -> FxHashSet<String> {
    let mut found = lost(saved, started);
    if incoming.has_handover() {
        let by_load =
            runner.restored_state(incoming, saved, startup.with_init).map(|it| lost_paths(saved, &it));
        found.retain(|loss| by_load.as_ref().is_some_and(|paths| !paths.contains(&loss.path)));
    } else {
        // Without `handover`, `load` also runs the start hook, so their changes cannot be told apart.
        // Consider only the changes that the old version makes too, which the edit cannot have caused.
        let of_both = forecast::started_state(runner, &runner.plugin.clone(), Some(saved))
            .map(|it| lost_paths(saved, &it));
        found.retain(|loss| of_both.as_ref().is_some_and(|paths| paths.contains(&loss.path)));
    }
    if found.is_empty() {
        return FxHashSet::default();
    }
    let lost_without_expiry =
        runner.with_reloaded(incoming, saved, LONG_AGO, snapshot).flatten().map(|it| lost_paths(saved, &it));
    let not_initial = runner
        .with_fresh(incoming, snapshot)
        .map(|initial| lost_paths(started, &initial))
        .unwrap_or_default();
    let first_tick = first_tick::first_tick(runner, incoming, saved, started);
    let has_passed_on = first_tick.is_working || lost(started, saved).iter().any(|gain| !gain.was_blank);
    let is_harmless = |loss: &Loss| {
        let has_expired = lost_without_expiry.as_ref().map(|paths| !paths.contains(&loss.path));
        let by_running = due_changes.get(container(&loss.path));
        let is_due = by_running.is_some_and(|it| it.is_erasure);
        let is_early = !loss.is_erasure && by_running.is_some_and(|it| it.description == loss.to_string());
        // A loop's first iteration has consumed the value from a queue, as the running version's next
        // iteration would.
        let is_processed = is_due && (has_passed_on || has_expired.is_none());
        let has_advanced = incoming.has_handover()
            && loss.is_replacement()
            && (loss.was_blank || not_initial.contains(&loss.path));
        let is_put_back = first_tick.puts_back(loss);
        has_expired == Some(true) || is_processed || is_early || has_advanced || is_put_back
    };
    found.into_iter().filter(is_harmless).map(|loss| loss.path).collect()
}

/// Detects a `load` that merges into the values from `init`, and so brings back entries that the node has
/// removed. Returns that as the reason to skip `init`.
pub(super) fn revived_by_init<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    resaved: &Saved,
) -> Option<String> {
    if is_permutation(&saved.bytes, &resaved.bytes) || lost(resaved, saved).iter().all(|gain| gain.was_blank)
    {
        return None;
    }
    // Prefer the old version for this test, because a new version may add fields on purpose.
    let mut versions = [runner.plugin.clone(), incoming.clone()].into_iter().filter(Plugin::has_handover);
    let (with_init, version) = versions
        .find_map(|it| Some((runner.restored_state(&it, saved, true)?, it)))
        .filter(|(state, _)| state != saved)?;
    let without = runner.restored_state(&version, saved, false);
    // Ignore the paths that differ even without `init`, such as timestamps.
    let noisy_paths = without.as_ref().map(|without| lost_paths(without, saved)).unwrap_or_default();
    let gain = lost(&with_init, without.as_ref()?)
        .into_iter()
        .find(|it| !it.was_blank && !noisy_paths.contains(&it.path))?;
    Some(format!(
        "`load` keeps what `init` puts into `{}`; let it replace that value",
        quote(gain.path.trim_start_matches('.'))
    ))
}

/// Whether the new instance makes an initializing write to a service: one that it would also make on a
/// new node. Writes that this node made in its own `init` have been skipped already.
pub fn repeats_write<E: Environment>(runner: &mut Runner<E>, incoming: &Plugin, startup: &Startup) -> bool {
    !startup.writes.is_empty()
        && runner.with_fresh(incoming, |instance| {
            Some(
                instance
                    .host()
                    .tape
                    .as_ref()?
                    .imports
                    .iter()
                    .any(|import| startup.writes.contains(&import.arguments)),
            )
        }) == Some(true)
}

fn emptied_by_conversion<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    converted: &Saved,
) -> Option<String> {
    let outgoing = Some(runner.plugin.clone()).filter(|_| converted.version != saved.version)?;
    let kept = losses(&converted.bytes, &runner.with_fresh(incoming, snapshot)?.bytes)?;
    // A key that the initial state lacks is data, as in Go's `map[K]struct{}`.
    if kept.iter().any(|it| it.is_dropped || !it.was_blank) {
        return None;
    }
    // Find out whether the old state had data, by comparing it with an initial state. If an idle node's
    // state changes by itself, as clocks and protocol counters do, only collections count as data.
    let (initial, later) = runner.with_fresh(&outgoing, |instance| {
        let initial = snapshot(instance)?;
        Forecast::new(&outgoing).run_until(instance, STEPS);
        Some((initial, snapshot(instance)))
    })?;
    let is_static = later.is_none_or(|later| later == initial);
    let had_data =
        lost(saved, &initial).iter().any(|it| it.is_dropped || !it.was_blank && (is_static || it.was_list));
    had_data.then(|| {
        let old = quote(String::from_utf8_lossy(&saved.bytes).trim_end());
        format!(
            "the conversion from version {} left an empty state; check it against the old state, {old}",
            saved.version
        )
    })
}

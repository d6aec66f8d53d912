//! Decides whether a state has arrived whole, by comparing it with the state that the successor saves after its
//! start.
//!
//! `load` may add fields, and drop one that holds nothing. The start hook may also advance a value, remove what
//! has expired, and begin the work that is due. If `load` does such a thing in both versions, it counts as the
//! hook's.

use rustc_hash::FxHashSet;

use super::plan::{Plan, Purpose, Source};
use super::search::Search;
use super::successor::Successor;
use super::{conversion, first_tick, type_table};
use crate::guest::Saved;
use crate::node::Environment;
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::swap::diff::{self, CHANGES, Defaults, is_permutation, list, lost, lost_paths};
use crate::node::swap::lost_work::forecast::started_state;
use crate::node::swap::refusal::{Data, Loss};

/// A time so early that nothing in a state has expired yet. It is not zero, because Go treats zero as a
/// broken clock.
const LONG_AGO: VirtualWorld = VirtualWorld { now_ns: 1, wall_clock_ns: 1_000_000_000, seed: 0 };

const ADVICE: &str =
    "Keep the old names and types, or increase the state's version and convert the old state";

const REPEATED_WRITE: &str = "the new plugin repeats a write of its `init` to a key-value service, which would \
    overwrite later values. Write the key only if it is missing";

/// Two states of one version, and how the second was made from the first.
struct Pair<'a> {
    plan: &'a Plan,
    saved: &'a Saved,
    started: &'a Saved,
    with_init: bool,
    has_sent: bool,
}

pub(super) fn losses<E: Environment>(
    runner: &mut Runner<E>,
    plan: &Plan,
    successor: &Successor<E>,
    search: &mut Search,
) -> Vec<Loss> {
    let (Successor { startup, started, .. }, mut losses) = (successor, Vec::new());
    let of_state = |text| Loss::Data(Data::State, text);
    if plan.source == Source::Replay {
        return Vec::from_iter(
            (!is_replica(runner, plan, successor)).then(|| of_state("the replay differs".into())),
        );
    }
    let Some(saved) = successor.loaded.as_deref() else { return losses };
    losses.extend(startup.loss.clone().map(of_state));
    let later = started.is_none().then(|| started_state(runner, &plan.plugin, saved)).flatten();
    match started.as_ref().or(later.as_ref()) {
        _ if successor.is_resuming => {}
        None => losses.push(Loss::Unchecked(
            "the state cannot be verified, because the plugin stays busy after `load`".into(),
        )),
        Some(started) if started == saved => {}
        Some(started) => {
            losses.extend(type_table::unread(&saved.bytes, &started.bytes).map(of_state));
            let mut pair =
                Pair { plan, saved, started, with_init: startup.with_init, has_sent: successor.has_sent };
            let converted = (saved.version != started.version).then(|| {
                let world = runner.core().present();
                let converted = runner.restored_state(&plan.plugin, saved, pair.with_init, world);
                let converted = converted.unwrap_or_else(|| started.clone());
                let loss = conversion::loss(runner, &plan.plugin, (saved, &converted), pair.with_init, world);
                losses.extend(loss.map(|text| Loss::Data(Data::Conversion, text)));
                converted
            });
            // After a conversion, only the changes of the start hook remain to be compared.
            pair.saved = converted.as_ref().unwrap_or(saved);
            losses.extend(pair.difference(runner, search).map(of_state));
        }
    }
    // A write that a new node would make too initializes a key. Those of this node's own `init` were skipped.
    let is_repeated = !startup.writes.is_empty()
        && runner.with_fresh(&plan.plugin, |instance| {
            Some(
                instance
                    .host()
                    .tape
                    .as_ref()?
                    .imports
                    .iter()
                    .any(|it| startup.writes.contains(&it.arguments)),
            )
        }) == Some(true);
    losses.extend(is_repeated.then(|| of_state(REPEATED_WRITE.to_owned())));
    losses
}

/// Whether a successor that has replayed the recording has the running guest's state. If a guest declines to
/// save, the recording's first state is compared instead.
fn is_replica<E: Environment>(runner: &mut Runner<E>, plan: &Plan, successor: &Successor<E>) -> bool {
    let is_kept = |before: &Saved, after: &Saved| {
        let drops_only_blanks = |lost: Vec<diff::Loss>| lost.iter().all(|it| it.was_blank && it.is_dropped);
        before == after
            || before.version == after.version
                && diff::losses(&before.bytes, &after.bytes).is_some_and(drops_only_blanks)
    };
    if let Some((before, after)) = successor.loaded.as_deref().zip(successor.started.as_ref()) {
        return is_kept(before, after);
    }
    let first = runner.recording.as_ref().and_then(|recording| recording.start.clone());
    first.is_some_and(|first| {
        started_state(runner, &plan.plugin, &first).is_some_and(|it| is_kept(&first, &it))
    })
}

impl Pair<'_> {
    /// Describes what the second state lacks, unless all of that is harmless.
    fn difference<E: Environment>(&self, runner: &mut Runner<E>, search: &mut Search) -> Option<String> {
        let Pair { plan, saved, started, with_init, .. } = *self;
        let Some(mut found) = self.missing(runner) else { return self.binary_difference(runner) };
        found.first()?;
        let (outgoing, world) = (runner.plugin.clone(), runner.core().present());
        // Without `handover`, `load` also runs the start hook, so their changes cannot be told apart.
        let restored =
            plan.plugin.has_handover().then(|| runner.restored_state(&plan.plugin, saved, with_init, world));
        let by_load = restored.flatten().map(|restored| lost_paths(saved, &restored));
        let is_by_load =
            |it: &diff::Loss| it.has_twin || by_load.as_ref().is_none_or(|paths| paths.contains(&it.path));
        let own = |runner: &mut Runner<E>| {
            started_state(runner, &outgoing, saved).map(|it| lost_paths(saved, &it)).unwrap_or_default()
        };
        let mut of_both = found.iter().any(is_by_load).then(|| own(runner));
        let is_of_both = |it: &diff::Loss| of_both.as_ref().is_some_and(|paths| paths.contains(&it.path));
        let mut by_hook: Vec<_> =
            found.extract_if(.., |it| !it.is_rounding && (!is_by_load(it) || is_of_both(it))).collect();
        let mut harmless: FxHashSet<_> = by_hook.iter().map(|it| it.path.clone()).collect();
        // A start that sends may clear the flag or the deadline of that message, if both versions do.
        if self.has_sent && by_hook.iter().any(|it| it.clears_mark) {
            let of_both = of_both.get_or_insert_with(|| own(runner));
            by_hook.retain(|it| !(it.clears_mark && of_both.contains(&it.path)));
        }
        self.keep_harmful(runner, search, &mut by_hook);
        by_hook.iter().for_each(|loss| _ = harmless.remove(&loss.path));
        found.extend(by_hook);
        found.first()?;

        // A field may go if the old version restores it. That alone would let a rename reset a balance that
        // still has its initial value, so the field must also be blank, change anyway, or have a successor.
        let of_both = of_both.unwrap_or_else(|| own(runner));
        let is_volatile = |it: &diff::Loss| of_both.contains(&it.path);
        let may_go = |it: &diff::Loss| {
            it.was_blank || it.is_dropped && (plan.is_return || it.has_twin || is_volatile(it))
        };
        let is_restored =
            |it: &diff::Loss| harmless.contains(&it.path) || it.is_replacement() && is_volatile(it);
        if found.iter().all(|it| may_go(it) && (it.is_dropped || !is_volatile(it)))
            && started_state(runner, &outgoing, started)
                .is_some_and(|again| lost(saved, &again).iter().all(is_restored))
        {
            return None;
        }
        let (erased, lost): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|it| is_volatile(it) && !it.is_rounding);
        let mark = format!("If a field changes on purpose, begin its saved name with `{CHANGES}`");
        Some(match list(&lost) {
            _ if lost.is_empty() => format!(
                "`load` or the start hook erases state, in both versions: {}. Load these values, and initialize them \
                 only in `init`. {mark}",
                list(&erased)
            ),
            names if plan.purpose == Purpose::Rollback => format!("state would be lost: {names}"),
            names if lost.iter().all(diff::Loss::is_replacement) => {
                format!("the new plugin would lose state: {names}. {ADVICE}. {mark}")
            }
            names => format!("the new plugin would lose state: {names}. {ADVICE}"),
        })
    }

    /// What the second state lacks, or `None` if either is not JSON. A value has moved to a new field only if
    /// that field would not have it anyway.
    fn missing<E: Environment>(&self, runner: &mut Runner<E>) -> Option<Vec<diff::Loss>> {
        let (before, after) = (diff::text_of(&self.saved.bytes)?, diff::text_of(&self.started.bytes)?);
        let (found, has_moved) = diff::compare(before, after, &Defaults::new());
        if !has_moved {
            return Some(found);
        }
        // The initial state has no records, but the default of their new field is the same in all of them.
        let (known, mut fields) = (diff::fields([before]), diff::fields([after]));
        fields
            .retain(|key, it| !known.contains_key(key) && !it.is_varied && !it.first.starts_with(['[', '{']));
        let initial = runner.with_fresh(&self.plan.plugin, snapshot);
        fields.extend(diff::fields(initial.as_ref().and_then(|it| diff::text_of(&it.bytes))));
        let defaults = fields.into_iter().map(|(key, field)| (key, field.first)).collect();
        Some(diff::compare(before, after, &defaults).0)
    }

    /// Removes the changes that a start hook may make. Each test needs a copy, so it runs only if any are left.
    fn keep_harmful<E: Environment>(
        &self,
        runner: &mut Runner<E>,
        search: &mut Search,
        changes: &mut Vec<diff::Loss>,
    ) {
        let (incoming, saved) = (&self.plan.plugin, self.saved);
        // A clock or a counter advances, and does not return to its initial value.
        changes.retain(|it| !(it.is_replacement() && it.was_blank));
        if changes.iter().any(diff::Loss::is_replacement) {
            let advanced =
                runner.with_fresh(incoming, snapshot).map(|initial| lost_paths(self.started, &initial));
            let has_advanced =
                |path: &str| advanced.iter().flatten().any(|outer| diff::contains(outer, path));
            changes.retain(|it| !(it.is_replacement() && has_advanced(&it.path)));
        }
        // An entry has expired if an earlier start would keep it.
        if !changes.is_empty()
            && let Some(early) = runner.with_reloaded(incoming, saved, LONG_AGO, snapshot).flatten()
        {
            let regardless = lost_paths(saved, &early);
            changes.retain(|it| regardless.contains(&it.path));
        }
        if !changes.is_empty() {
            first_tick::keep_unprocessed(
                runner,
                incoming,
                (saved, self.started),
                search.due_changes(),
                changes,
            );
        }
    }

    /// Compares states that are not JSON. The bytes may be reordered, or grow at their end. If the old version's
    /// own start changes them too, they may change in any way that does not erase them.
    fn binary_difference<E: Environment>(&self, runner: &mut Runner<E>) -> Option<String> {
        let (before, after, outgoing) = (&self.saved.bytes, &self.started.bytes, runner.plugin.clone());
        let is_whole = |bytes: &[u8]| bytes.starts_with(before) || is_permutation(before, bytes);
        let is_erased =
            after.len() < before.len() || before.iter().zip(after).all(|(old, new)| old == new || *new == 0);
        let is_kept = is_whole(after)
            || !is_erased
                && started_state(runner, &outgoing, self.saved).is_some_and(|own| !is_whole(&own.bytes))
                && runner.with_fresh(&outgoing, snapshot).as_ref() != Some(self.started);
        (!is_kept).then(|| {
            format!(
                "the state would change: the {} saved bytes differ from the {} that the new plugin saves after \
                 loading them. {ADVICE}",
                before.len(),
                after.len()
            )
        })
    }
}

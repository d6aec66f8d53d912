//! Finds the stored data that a restart recovers with one version, and would not recover with the next.

use std::collections::BTreeSet;

use glomers_protocol::quote;
use rustc_hash::FxHashMap;

use super::trial::{self, Purpose, Trial};
use crate::guest::{Host, Plugin, Saved};
use crate::node::environment::Environment;
use crate::node::runner::Runner;
use crate::node::swap::diff::{self, Loss, contains, list, lost};

/// Bounds the cost of the comparisons, if the keys of a map look like paths.
const MAX_PATHS: usize = 64;

/// Compares a trial start of the running version with one of `incoming`. The text lacks its subject.
pub(super) fn describe<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    old: &Trial,
    new: &Trial,
) -> Option<String> {
    // A key that the start hook has removed counts as converted.
    let is_stored = |key: &&Vec<u8>| matches!(runner.core().disk_read(key), Ok(Ok(Some(_))));
    let unread = Vec::from_iter(old.keys.keys().filter(|key| !new.keys.contains_key(*key)).filter(is_stored));
    let names =
        Vec::from_iter(unread.iter().map(|key| format!("{:?}", quote(&String::from_utf8_lossy(key)))));
    let keys = format!("would not read {} of the stored keys ({})", unread.len(), list(&names));
    let states = old.state.as_ref().zip(new.state.as_ref());
    let changed = states.filter(|(before, after)| before != after);
    match changed.and_then(|states| missing(runner, incoming, states, !unread.is_empty())) {
        Some(values) if unread.is_empty() => return Some(format!("would lose data from the disk: {values}")),
        Some(values) => return Some(format!("{keys}, and would lose their data: {values}")),
        None => unread.first()?,
    };
    // The unread keys are harmless if the states show their data, or if the start hook has stored it elsewhere.
    let is_converted = new.keys.keys().any(|key| !old.keys.contains_key(key));
    let (running, hidden) = (runner.plugin.clone(), unread.into_iter().map(|key| (key.clone(), None)));
    let is_shown = states.is_some_and(|(before, _)| {
        let without = trial::recover_with(runner, &running, hidden.collect());
        without.is_none_or(|it| !lost(before, &it).is_empty() || !lost(&it, before).is_empty())
    });
    (!is_shown && !is_converted)
        .then(|| format!("{keys}, and would lose their data unless it reads them on demand"))
}

fn missing<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    (before, after): (&Saved, &Saved),
    has_unread: bool,
) -> Option<String> {
    // The incoming version loads the other's state, so that both states have one format.
    let world = runner.core().present();
    let converted = runner.restored_state(incoming, before, false, world);
    let expected = converted.as_ref().unwrap_or(before);
    let Some(mut losses) = diff::losses(&expected.bytes, &after.bytes) else {
        return (after.bytes.len() < expected.bytes.len() && has_unread)
            .then(|| "the state is shorter".to_owned());
    };
    losses.first()?;
    // The values that a start on an empty disk lacks.
    let empty = trial::trial(runner, incoming, world, Purpose::RepeatEmpty(0)).state;
    let stored = empty.map(|it| lost(expected, &it)).unwrap_or_default();
    let stored: FxHashMap<_, _> =
        stored.iter().filter(|it| it.is_erasure).map(|it| (&*it.path, it)).collect();
    // A single value may differ because it counts the starts, so that needs the second sign.
    let is_stale = |path: &str| {
        let enclosing = path.match_indices(['.', '[']).map(|(end, _)| &path[..end]).chain([path]);
        enclosing.filter_map(|it| stored.get(it)).any(|it| it.is_dropped || it.was_list || has_unread)
    };
    // A restart may number its records in another order than a conversion does.
    let [one, other] = [expected, after].map(|it| diff::fields(diff::text_of(&it.bytes)));
    let is_reordered = |loss: &Loss| {
        let fields = one.get(diff::last_key(&loss.path)).zip(other.get(diff::last_key(&loss.path)));
        before.version != after.version && fields.is_some_and(|(one, other)| one.digest == other.digest)
    };
    losses.retain(|loss| (loss.is_erasure && !loss.was_blank || is_stale(&loss.path)) && !is_reordered(loss));
    (!losses.is_empty()).then(|| list(&losses))
}

/// The paths of the state whose values come from the disk, and that a restart recovers exactly.
pub(super) fn durable_paths<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    live: &Saved,
    restarted: &Saved,
) -> Vec<String> {
    let world = runner.core().present();
    let empty = trial::trial(runner, plugin, world, Purpose::RepeatEmpty(0)).state;
    let stored = empty.map(|empty| lost(restarted, &empty)).unwrap_or_default();
    // An entry that an empty disk lacks stands for its whole collection.
    let paths: BTreeSet<_> = stored
        .into_iter()
        .map(|it| if it.is_dropped { parent(&it.path).to_owned() } else { it.path })
        .collect();
    let volatile: Vec<_> = lost(live, restarted).into_iter().chain(lost(restarted, live)).collect();
    let is_stable =
        |path: &String| !volatile.iter().any(|it| contains(path, &it.path) || contains(&it.path, path));
    paths.into_iter().take(MAX_PATHS).filter(is_stable).collect()
}

pub(super) fn parent(path: &str) -> &str {
    &path[..path.rfind(['.', '[']).unwrap_or(0)]
}

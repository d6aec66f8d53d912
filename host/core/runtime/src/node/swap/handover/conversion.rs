//! Checks a conversion between two versions of a state. Its result cannot be compared with its input, so the
//! host converts the old version's initial state too. Where both results are equal, the data had no influence.

use glomers_protocol::quote;

use crate::guest::{Plugin, Saved};
use crate::node::Environment;
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::swap::diff::{self, CHANGES, Json, is_blank, keeps_data, list, lost, lost_paths};
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};

/// Describes what `incoming` has lost when it converted `saved`, at the time of `world`.
pub(super) fn loss<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    (saved, converted): (&Saved, &Saved),
    with_init: bool,
    world: VirtualWorld,
) -> Option<String> {
    let (from, outgoing) = (saved.version, runner.plugin.clone());
    // A conversion that was written for a later format knows its number, and so rejects the next one.
    if from > converted.version {
        let unknown = Saved { version: from.wrapping_add(1), bytes: saved.bytes.clone() };
        if runner.restored_state(incoming, &unknown, with_init, world).is_some() {
            return Some(format!(
                "the state has version {from}, and the conversion to version {} was not written for it, because it \
                 accepts any later version. Let a conversion test the version that it gets",
                converted.version
            ));
        }
    }
    let old_initial = runner.with_fresh(&outgoing, snapshot);
    let new_initial = runner.with_fresh(incoming, snapshot);
    let without_data =
        old_initial.as_ref().and_then(|it| runner.restored_state(incoming, it, with_init, world));
    let without_data = without_data.as_ref().or(new_initial.as_ref());
    // A key that the other state lacks is data, as in Go's `map[K]struct{}`.
    let is_empty = |reference: &Saved| {
        diff::losses(&converted.bytes, &reference.bytes)
            .is_some_and(|kept| kept.iter().all(|it| it.was_blank && !it.is_dropped))
    };
    if without_data.into_iter().chain(&new_initial).any(is_empty)
        && has_data(runner, saved, old_initial.as_ref())
    {
        let old = quote(String::from_utf8_lossy(&saved.bytes).trim_end());
        return Some(format!(
            "the conversion from version {from} leaves an empty state; check it against the old state, {old}"
        ));
    }
    let states = [Some(saved), Some(converted), old_initial.as_ref(), new_initial.as_ref(), without_data];
    let mut omitted = Vec::new();
    find_omitted("", states.map(|it| diff::text_of(&it?.bytes)), 0, &mut omitted);
    (!omitted.is_empty()).then(|| {
        format!(
            "the conversion from version {from} loses {}, which both versions have. Copy each unchanged field in the \
             conversion",
            list(&omitted)
        )
    })
}

/// Whether a state differs from the initial one in more than what a node changes by itself. If an idle node's
/// state changes, as clocks and protocol counters do, only its collections count.
fn has_data<E: Environment>(runner: &mut Runner<E>, saved: &Saved, initial: Option<&Saved>) -> bool {
    let (Some(initial), outgoing) = (initial, runner.plugin.clone()) else { return true };
    let world = runner.core().present();
    let idle = runner.with_fresh_in(&outgoing, world, |instance| {
        let other = snapshot(instance)?;
        Forecast::new(&outgoing).run_until(instance, STEPS);
        Some((snapshot(instance).is_none_or(|later| later == other), other))
    });
    let (is_static, random) =
        idle.map(|(is_static, other)| (is_static, lost_paths(&other, initial))).unwrap_or_default();
    lost(saved, initial).iter().filter(|it| !random.contains(&it.path)).any(|it| {
        let is_entry = it.is_dropped && !it.path.contains("].");
        is_entry || !it.was_blank && (is_static || it.was_list)
    })
}

/// Collects the paths that both states have, and whose old values have not reached the new one.
fn find_omitted(path: &str, values: [Option<&str>; 5], depth: usize, omitted: &mut Vec<String>) {
    let [Some(before), Some(after), old_initial, new_initial, without_data] = values else { return };
    let name = |path: &str| format!("`{}`", quote(path.trim_start_matches('.')));
    let equals =
        |one: &str, other: Option<&str>| other.is_some_and(|it| keeps_data(one, it) && keeps_data(it, one));
    if before == after {
        return;
    }
    let members = values.map(|value| match Json::parse(value?, depth) {
        Json::Object(members) => Some(members),
        _ => None,
    });
    if let [Some(fields), Some(_), _, Some(_), _] = &members {
        for key in fields.keys().filter(|key| !key.starts_with(CHANGES)) {
            let values = members.each_ref().map(|it| it.as_ref()?.get(key).copied());
            find_omitted(&format!("{path}.{key}"), values, depth + 1, omitted);
        }
    } else if equals(after, without_data) {
        let is_reset = !equals(before, old_initial) || is_blank(after) && !equals(after, new_initial);
        omitted.extend((depth > 0 && is_reset && !equals(before, Some(after))).then(|| name(path)));
    } else {
        // The initial states have no records, so look for a field that has lost its values in all of them.
        let [old, new] = [before, after].map(|collection| match Json::parse(collection, depth) {
            Json::Array(items) => diff::fields(items),
            Json::Object(entries) => diff::fields(entries.into_values()),
            Json::Empty | Json::Scalar(_) => Default::default(),
        });
        let is_lost = |(key, old): &(String, diff::Field<'_>)| {
            let is_flat =
                |new: &diff::Field<'_>| old.has_data && (!new.has_data || old.is_varied && !new.is_varied);
            !key.starts_with(CHANGES) && new.get(key).is_some_and(is_flat)
        };
        omitted.extend(old.into_iter().filter(is_lost).map(|(key, _)| name(&format!("{path}.*.{key}"))));
    }
}

#[cfg(test)]
mod tests {
    use super::find_omitted;

    #[test]
    fn a_field_is_omitted_only_if_its_data_has_no_influence() {
        for row @ ([before, after, old_initial, new_initial, without_data], expected) in [
            (["[1]", "null", "[]", "[]", "null"], "`it`"),
            (["7", "100", "100", "100", "100"], "`it`"),
            (["[2]", "null", "[2]", "[2]", "null"], "`it`"),
            (["100", "200", "100", "200", "200"], ""),
            // An enum is renumbered, a unit changes, and a list becomes a set.
            (["1", "0", "0", "1", "1"], ""),
            (["7", "700", "0", "0", "0"], ""),
            (["[1]", r#"{"1":true}"#, "[]", "{}", "{}"], ""),
            ([r#"[{"a":1,"b":"x"}]"#, r#"[{"c":1,"b":""}]"#, "[]", "[]", "[]"], "`it.*.b`"),
            ([r#"{"k":{"b":2},"l":{"b":3}}"#, r#"{"k":{"b":1},"l":{"b":1}}"#, "{}", "{}", "{}"], "`it.*.b`"),
            ([r#"{"k":{"b":1},"l":{"b":2}}"#, r#"{"k":{"b":0},"l":{"b":1}}"#, "{}", "{}", "{}"], ""),
        ] {
            let states =
                [before, after, old_initial, new_initial, without_data].map(|it| format!(r#"{{"it":{it}}}"#));
            let mut omitted = Vec::new();
            find_omitted("", states.each_ref().map(|it| Some(&**it)), 0, &mut omitted);
            assert_eq!(omitted.concat(), expected, "{row:?}");
        }
    }
}

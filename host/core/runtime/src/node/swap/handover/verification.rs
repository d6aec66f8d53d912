//! Decides whether a state arrived whole, by comparing it with the state that the new instance saves directly
//! after `load`.
//!
//! A difference need not be a loss: `load` may advance a clock, or start background work that counts its
//! messages. The outgoing version therefore loads its own state too, as a control. A difference that the
//! control also shows is harmless unless it erases a value or resets it to its initial one. So is dropping a
//! field that the outgoing version can restore, if the field is blank or the node returns to an earlier
//! version.

use rustc_hash::{FxHashMap, FxHashSet};

use super::comparison::{CHANGES, Loss, losses};
use super::{Criteria, Direction};
use crate::guest::{Level, Plugin, Saved};
use crate::node::environment::Environment;
use crate::node::runner::Runner;

/// The maximum number of differences that an error message lists.
const MAX_NAMED: usize = 3;

const ADVICE: &str =
    "Keep the old names and types, or increase the state's version and convert the old state";

const BUSY: &str = "the plugin stays busy after `load`";

/// How two states compare.
pub(in crate::node::swap) enum Difference {
    /// The second state contains all of the first.
    None,
    /// Both states are JSON, and the second lacks these parts.
    Losses(Vec<Loss>),
    /// At least one state is not JSON, and their bytes differ.
    Bytes,
}

impl Difference {
    pub fn paths(&self) -> FxHashSet<&str> {
        let Difference::Losses(losses) = self else { return FxHashSet::default() };
        losses.iter().map(|loss| loss.path.as_str()).collect()
    }
}

pub fn difference(before: &Saved, after: &Saved) -> Difference {
    if before == after {
        return Difference::None;
    }
    match losses(&before.bytes, &after.bytes) {
        Some(losses) if losses.is_empty() => Difference::None,
        Some(losses) => Difference::Losses(losses),
        // A binary format may append new fields, so a state that extends the old bytes has lost nothing.
        None if after.bytes.starts_with(&before.bytes) => Difference::None,
        None => Difference::Bytes,
    }
}

/// Whether a comparison of these states finds a difference, which it then refuses or excuses.
pub fn differs(saved: &Saved, resaved: &Saved) -> bool {
    saved.version == resaved.version
        && match difference(saved, resaved) {
            Difference::None => false,
            Difference::Losses(_) => true,
            Difference::Bytes => !is_permutation(&saved.bytes, &resaved.bytes),
        }
}

/// The result of loading the state into the outgoing version. It shows which differences arise even without a
/// change of version.
struct Control {
    /// How the outgoing version's state differs after `load`, or `None` if it could not load and save it.
    difference: Option<Difference>,
    /// The outgoing version's state after `init`.
    initial: Option<Saved>,
}

type Reload<E> = dyn Fn(&mut Runner<E>, &Plugin, Option<&Saved>) -> Option<Saved>;

/// The inputs for verifying the state of one handover.
pub(in crate::node::swap) struct Verification<'a, E: Environment> {
    pub incoming: &'a Plugin,
    pub saved: &'a Saved,
    /// Whether the new instance has sent or written something while it started.
    pub has_sent: bool,
    pub criteria: Criteria<'a>,
    /// Returns what a temporary instance saves after it has loaded a state, or after `init`.
    pub reload: &'a Reload<E>,
    /// The paths whose changes are known to be harmless.
    pub exempt: FxHashSet<String>,
}

/// Compares the state that the running version saved with the one that the incoming version saved after
/// loading it, unless it was busy. Returns an error if the handover must be refused.
pub fn verify<E: Environment>(
    runner: &mut Runner<E>,
    it: &Verification<'_, E>,
    resaved: Option<&Saved>,
) -> Result<(), String> {
    if it.criteria.direction == Direction::Resume {
        return Ok(());
    }
    let later = if resaved.is_none() { (it.reload)(runner, it.incoming, Some(it.saved)) } else { None };
    match resaved.or(later.as_ref()) {
        Some(resaved) => compare(runner, it, resaved)?,
        // A rollback is automatic, so it must not proceed with an unverified state.
        None if it.criteria.direction == Direction::Back => {
            return Err(format!("the state cannot be verified, because {BUSY}"));
        }
        None => runner.log(Level::Info, &format!("the two states are not compared, because {BUSY}")),
    }
    Ok(())
}

fn compare<E: Environment>(
    runner: &mut Runner<E>,
    verification: &Verification<'_, E>,
    resaved: &Saved,
) -> Result<(), String> {
    let Verification { incoming, saved, has_sent, criteria, reload, ref exempt } = *verification;
    let difference = |after: &Saved| match difference(saved, after) {
        Difference::Losses(found) => {
            Difference::Losses(found.into_iter().filter(|loss| !exempt.contains(&loss.path)).collect())
        }
        other => other,
    };
    // A different format version means that the plugin has converted the state, so the two cannot be
    // compared.
    if resaved.version != saved.version {
        return Ok(());
    }
    let found = difference(resaved);
    if matches!(found, Difference::None) {
        return Ok(());
    }
    let outgoing = runner.plugin.clone();
    let control = Control {
        difference: reload(runner, &outgoing, Some(saved)).map(|control| difference(&control)),
        initial: reload(runner, &outgoing, None),
    };
    let judge = |found: &Difference, after: &Saved| match found {
        Difference::None => Ok(()),
        Difference::Losses(found) => control.judge_losses(found, after, has_sent, criteria.direction),
        Difference::Bytes => control.judge_bytes(saved, after),
    };
    // Dropping a field that the old version would restore is allowed only if the field is blank or
    // changes anyway, or in a return to an earlier version. Otherwise a rename could reset a non-zero
    // initial value, such as a balance, unnoticed.
    let of_both = control.paths();
    let is_dispensable = |loss: &Loss| loss.was_blank || of_both.contains(loss.path.as_str());
    let may_drop_defaults = criteria.fallbacks.iter().any(|plugin| plugin.digest == incoming.digest)
        || matches!(&found, Difference::Losses(found) if found.iter().all(is_dispensable));
    let is_restorable = |again: Saved| judge(&difference(&again), &again).is_ok();
    let verdict = judge(&found, resaved);
    let may_retry = verdict.is_err() && may_drop_defaults;
    if may_retry && reload(runner, &outgoing, Some(resaved)).is_some_and(is_restorable) {
        return Ok(());
    }
    verdict
}

impl Control {
    fn paths(&self) -> FxHashSet<&str> {
        self.difference.as_ref().map(Difference::paths).unwrap_or_default()
    }

    /// Verifies a state that is not JSON. Its bytes may be reordered. If the old version's `load` changes
    /// them too, they may also change or grow, unless they become the initial state or all changed bytes
    /// become zero.
    fn judge_bytes(&self, saved: &Saved, resaved: &Saved) -> Result<(), String> {
        let (before, after) = (&saved.bytes, &resaved.bytes);
        let is_erased = after.len() < before.len()
            || self.initial.as_ref() == Some(resaved)
            || before.iter().zip(after).all(|(old, new)| old == new || *new == 0);
        if is_permutation(before, after) || !is_erased && !matches!(self.difference, Some(Difference::None)) {
            return Ok(());
        }
        Err(change_message(saved, resaved))
    }

    /// Verifies a JSON state. A difference is refused if the old version's `load` does not cause it too, or
    /// if it erases or resets a value.
    fn judge_losses(
        &self,
        found: &[Loss],
        after: &Saved,
        has_sent: bool,
        direction: Direction,
    ) -> Result<(), String> {
        let of_both = self.paths();
        let (lost, mut erased): (Vec<&Loss>, Vec<&Loss>) =
            found.iter().partition(|loss| loss.is_rounding || !of_both.contains(loss.path.as_str()));
        if !lost.is_empty() {
            return Err(loss_message(&lost, direction));
        }
        let from_initial = self.initial.as_ref().and_then(|initial| losses(&after.bytes, &initial.bytes));
        let changed = from_initial.map(Departures::from_iter);
        let is_initial = |path: &str| changed.as_ref().is_some_and(|it| it.around(path).next().is_none());
        // A loop that sends during the start may also raise a counter from zero, and clear the flag or the
        // deadline that triggered it. Neither is a loss.
        let is_first_tick =
            |loss: &Loss| has_sent && (loss.clears_mark || loss.was_blank && !loss.is_erasure);
        erased.retain(|loss| (loss.is_erasure || is_initial(&loss.path)) && !is_first_tick(loss));
        if erased.is_empty() {
            return Ok(());
        }
        Err(format!(
            "`load` or the start hook erases state, in both versions: {}. Load these values, and initialize them only in \
             `init`. If a field changes on purpose, begin its saved name with `{CHANGES}`",
            list(&erased)
        ))
    }
}

/// The values in which a state differs from an initial one, by path.
pub struct Departures(FxHashMap<String, Loss>);

impl Departures {
    /// The differences at `path`, and at the paths that contain it.
    pub fn around<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Loss> {
        let enclosing = path.match_indices(['.', '[']).map(|(end, _)| &path[..end]).chain([path]);
        enclosing.filter_map(|path| self.0.get(path))
    }
}

impl FromIterator<Loss> for Departures {
    fn from_iter<I: IntoIterator<Item = Loss>>(losses: I) -> Departures {
        Departures(losses.into_iter().map(|loss| (loss.path.clone(), loss)).collect())
    }
}

pub fn change_message(saved: &Saved, resaved: &Saved) -> String {
    format!(
        "the state would change: the {} saved bytes differ from the {} that the new plugin saves after \
         loading them. {ADVICE}",
        saved.bytes.len(),
        resaved.bytes.len()
    )
}

pub fn loss_message(lost: &[&Loss], direction: Direction) -> String {
    match direction {
        Direction::Back => format!("state would be lost: {}", list(lost)),
        _ if lost.iter().all(|loss| loss.is_replacement()) => format!(
            "the new plugin would lose state: {}. {ADVICE}. If a field changes on purpose, begin its saved name with `{CHANGES}`",
            list(lost)
        ),
        _ => format!("the new plugin would lose state: {}. {ADVICE}", list(lost)),
    }
}

pub fn list(losses: &[impl ToString]) -> String {
    let mut named: Vec<String> = losses.iter().take(MAX_NAMED).map(ToString::to_string).collect();
    if losses.len() > MAX_NAMED {
        named.push("and more".to_owned());
    }
    named.join(", ")
}

/// Whether the bytes differ only in their order, as those of a hash table can.
pub fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let counts = |bytes: &[u8]| {
        let mut counts = [0usize; 256];
        bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        counts
    };
    counts(one) == counts(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_state_may_change_only_where_its_own_version_changes_it_too() {
        let saved = |bytes: &[u8]| Saved { version: 1, bytes: bytes.to_vec() };
        for (after, is_control_same, is_accepted) in [
            (&[2, 1, 7][..], true, true),
            (&[1, 2, 8], true, false),
            (&[1, 2, 8], false, true),
            (&[1, 0, 7], false, false),
            (&[1, 3], false, false),
            (&[9, 9, 9], false, false),
        ] {
            let difference = Some(if is_control_same { Difference::None } else { Difference::Bytes });
            let control = Control { difference, initial: Some(saved(&[9, 9, 9])) };
            assert_eq!(
                control.judge_bytes(&saved(&[1, 2, 7]), &saved(after)).is_ok(),
                is_accepted,
                "{after:?}"
            );
        }
    }
}

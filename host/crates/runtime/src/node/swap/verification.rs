//! Decides whether a state arrived whole, by comparing it with the state that the new instance saves directly after `load`.
//!
//! A difference need not be a loss: `load` may advance a clock, or start background work that counts its messages. The outgoing
//! version therefore loads its own state too, as a control. A difference that the control also shows is harmless unless it erases a
//! value. So is dropping a field that the outgoing version can restore, if the field is blank or the node returns to an earlier version.

use rustc_hash::FxHashSet;

use super::super::Node;
use super::super::environment::Environment;
use super::comparison::{Loss, losses};
use super::handover::Direction;
use super::probes::Start;
use super::saving::SwapModel;
use crate::guest::{Plugin, Saved};

/// The number of differences that a message names.
const MAX_NAMED: usize = 3;

const ADVICE: &str =
    "Keep the old names and types, or increase the state's version and convert the old state";

/// How two states compare.
pub(super) enum Difference {
    /// The second contains the first.
    None,
    /// Both are JSON, and the second lacks these parts.
    Losses(Vec<Loss>),
    /// They are not JSON, and their bytes differ.
    Bytes,
}

impl Difference {
    pub fn paths(&self) -> FxHashSet<&str> {
        let Difference::Losses(losses) = self else { return FxHashSet::default() };
        losses.iter().map(|loss| loss.path.as_str()).collect()
    }
}

pub(super) fn difference(before: &Saved, after: &Saved, model: SwapModel) -> Difference {
    if before == after {
        return Difference::None;
    }
    match losses(&before.bytes, &after.bytes, model == SwapModel::Draining) {
        Some(losses) if losses.is_empty() => Difference::None,
        Some(losses) => Difference::Losses(losses),
        // A binary format grows at its end.
        None if after.bytes.starts_with(&before.bytes) => Difference::None,
        None => Difference::Bytes,
    }
}

impl<E: Environment> Node<E> {
    /// Compares the state that the running version saved with the one that the incoming version saved after loading it, unless it
    /// was busy. Returns a warning if there is a doubt, and an error if the handover must be refused.
    pub(super) fn verify(
        &mut self,
        incoming: &Plugin,
        saved: &Saved,
        resaved: Option<&Saved>,
        start: &Start,
        direction: Direction,
    ) -> Result<Option<String>, String> {
        let Some(resaved) = resaved else {
            return unverified("the plugin is busy directly after `load`", direction);
        };
        let model = self.versions.model;
        if model != SwapModel::Draining {
            return self.verify_old(saved, resaved, direction);
        }
        // Another version number announces a conversion, which only its author can check.
        if resaved.version != saved.version {
            return Ok(None);
        }
        let found = difference(saved, resaved, model);
        if matches!(found, Difference::None) {
            return Ok(None);
        }
        let outgoing = self.versions.running.clone();
        let control = self.round_trip(&outgoing, saved).map(|control| difference(saved, &control, model));
        let judge = |found: Difference, after: &Saved| match found {
            Difference::None => Ok(None),
            Difference::Losses(found) => {
                judge_losses(&found, control.as_ref(), start, direction).map(|()| None)
            }
            Difference::Bytes => judge_bytes(saved, after, control.as_ref(), direction),
        };
        // A new version that renames a field would otherwise replace an unchanged initial value, such as a balance, with zero.
        let mut earlier = self.versions.probation.iter().flat_map(|probation| &probation.fallbacks);
        let of_both = control.as_ref().map(Difference::paths).unwrap_or_default();
        let is_dispensable = |loss: &Loss| loss.was_blank || of_both.contains(loss.path.as_str());
        let may_drop_defaults = earlier.any(|plugin| plugin.digest == incoming.digest)
            || matches!(&found, Difference::Losses(found) if found.iter().all(is_dispensable));
        let verdict = judge(found, resaved);
        let is_restorable = |again: Saved| judge(difference(saved, &again, model), &again) == Ok(None);
        if verdict != Ok(None)
            && may_drop_defaults
            && self.round_trip(&outgoing, resaved).is_some_and(is_restorable)
        {
            return Ok(None);
        }
        verdict
    }
}

/// A rollback needs certainty, because no operator watches it.
fn unverified(reason: &str, direction: Direction) -> Result<Option<String>, String> {
    match direction {
        Direction::Back => Err(format!("the state cannot be verified, because {reason}")),
        _ => Ok(Some(format!("the state is not verified, because {reason}"))),
    }
}

pub(super) fn judge_bytes(
    saved: &Saved,
    resaved: &Saved,
    control: Option<&Difference>,
    direction: Direction,
) -> Result<Option<String>, String> {
    if !matches!(control, Some(Difference::None)) || is_permutation(&saved.bytes, &resaved.bytes) {
        return unverified("it is not JSON, and `save` returns other bytes than `load` got", direction);
    }
    Err(format!(
        "the state would change: the {} saved bytes differ from the {} that the new plugin saves after \
         loading them. {ADVICE}",
        saved.bytes.len(),
        resaved.bytes.len()
    ))
}

/// Refuses the differences that the control does not show, and those that erase a value.
fn judge_losses(
    found: &[Loss],
    control: Option<&Difference>,
    start: &Start,
    direction: Direction,
) -> Result<(), String> {
    let of_both = control.map(Difference::paths).unwrap_or_default();
    let (lost, mut erased): (Vec<&Loss>, Vec<&Loss>) =
        found.iter().partition(|loss| loss.is_rounding || !of_both.contains(loss.path.as_str()));
    if !lost.is_empty() {
        return Err(loss_message(&lost, direction));
    }
    // A loop that sends in its first tick also clears the time at which that became due.
    erased.retain(|loss| loss.is_erasure && !(loss.clears_number && start.has_sent));
    if erased.is_empty() {
        return Ok(());
    }
    Err(format!(
        "`load` or the start of background work erases state, in both versions: {}. Initialize these values only in \
         `init`, or leave them out of the saved state",
        list(&erased)
    ))
}

pub(super) fn loss_message(lost: &[&Loss], direction: Direction) -> String {
    match direction {
        Direction::Back => format!("state would be lost: {}", list(lost)),
        _ => format!("the new plugin would lose state: {}. {ADVICE}", list(lost)),
    }
}

pub(super) fn list(losses: &[&Loss]) -> String {
    let mut named: Vec<String> = losses.iter().take(MAX_NAMED).map(ToString::to_string).collect();
    if losses.len() > MAX_NAMED {
        named.push("and more".to_owned());
    }
    named.join(", ")
}

/// Whether the bytes differ only in their order, as those of a hash table can.
fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let counts = |bytes: &[u8]| {
        let mut counts = [0usize; 256];
        bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        counts
    };
    counts(one) == counts(other)
}

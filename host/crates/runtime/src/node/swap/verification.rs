//! Decides whether a state arrived whole, by comparing it with the state that the new instance saves directly after `load`.
//!
//! A difference need not be the new version's fault: `load` may reset a field on purpose. The outgoing version therefore loads its
//! own state too, as a control. Only the differences that the control does not show refuse the swap.

use super::super::Node;
use super::super::environment::Environment;
use super::comparison::{Loss, losses};
use super::handover::Direction;
use crate::guest::Saved;

/// The number of differences that a message names.
const MAX_NAMED: usize = 3;

const ADVICE: &str =
    "Keep the old names and types, or increase the state's version and convert the old state";

/// How two states compare.
enum Difference {
    /// The second contains the first.
    None,
    /// Both are JSON, and the second lacks these parts.
    Losses(Vec<Loss>),
    /// They are not JSON, and their bytes differ.
    Bytes,
}

fn difference(before: &Saved, after: &Saved) -> Difference {
    if before == after {
        return Difference::None;
    }
    match losses(&before.bytes, &after.bytes) {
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
        saved: &Saved,
        resaved: Option<&Saved>,
        direction: Direction,
    ) -> Result<Option<String>, String> {
        let unverified = |reason: &str| match direction {
            Direction::Back => Err(format!("the state cannot be verified, because {reason}")),
            _ => Ok(Some(format!("the state is not verified, because {reason}"))),
        };
        let Some(resaved) = resaved else { return unverified("the plugin is busy directly after `load`") };
        let is_converted = resaved.version != saved.version;
        // Another version number announces a conversion, which only its author can check.
        if is_converted && direction == Direction::Forward {
            return Ok(None);
        }
        let mut found = difference(saved, resaved);
        let outgoing = self.versions.running.clone();
        // The old version drops the fields that the new one added. Nothing is lost if going forward again restores them.
        if direction == Direction::Back
            && !matches!(found, Difference::None)
            && let Some(again) = self.round_trip(&outgoing, resaved)
        {
            found = difference(saved, &again);
        }
        if matches!(found, Difference::None) {
            return Ok(None);
        }
        let control = self.round_trip(&outgoing, saved).map(|control| difference(saved, &control));
        match (found, control) {
            (Difference::Losses(found), control) => {
                let resets = if let Some(Difference::Losses(resets)) = control { resets } else { Vec::new() };
                judge(&found, &resets, direction)
            }
            (_, Some(Difference::None)) if !is_permutation(&saved.bytes, &resaved.bytes) => Err(format!(
                "the state would change: the {} saved bytes differ from the {} that the new plugin saves after \
                 loading them. {ADVICE}",
                saved.bytes.len(),
                resaved.bytes.len()
            )),
            _ => unverified("it is not JSON, and `save` returns other bytes than `load` got"),
        }
    }
}

/// Refuses the losses that are not among the `resets` of the control, and warns about the others.
fn judge(found: &[Loss], resets: &[Loss], direction: Direction) -> Result<Option<String>, String> {
    let resets: rustc_hash::FxHashSet<&str> = resets.iter().map(|reset| reset.path.as_str()).collect();
    let is_lost = |loss: &&Loss| loss.is_rounding || !resets.contains(loss.path.as_str());
    match (found.iter().filter(is_lost).collect::<Vec<_>>().as_slice(), direction) {
        ([], _) => Ok(Some(format!(
            "`load` does not restore all of the state, in either version: {}",
            list(&found.iter().collect::<Vec<_>>())
        ))),
        (lost, Direction::Back) => Err(format!("state would be lost: {}", list(lost))),
        (lost, _) => Err(format!("the new plugin would lose state: {}. {ADVICE}", list(lost))),
    }
}

fn list(losses: &[&Loss]) -> String {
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

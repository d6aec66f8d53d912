//! Decides when a hunt tries a high volume of operations, to reach code behind a threshold that has no setting.

use std::collections::BTreeMap;

use crate::bench::inspection::assertions::{Assertions, Name};
use crate::interface::Claim;

/// The ordinary runs that must miss an assertion first.
const PATIENCE: u64 = 96;

/// High volume gets one part in this many of the effort, while it reaches such an assertion or has had few tries.
const SHARE: u64 = 4;
const TRIES: u64 = 12;

/// The same after that. The code may be unreachable, or need something else.
const FRUITLESS_SHARE: u64 = 24;

/// What ordinary runs and runs with a high volume have reached and cost.
#[derive(Default)]
pub(super) struct Volume {
    /// For each assertion, whether an ordinary run and a high-volume run have reached it.
    reached: BTreeMap<Name, [bool; 2]>,
    runs: [u64; 2],
    effort: [u64; 2],
}

impl Volume {
    pub fn add(&mut self, is_high: bool, assertions: &Assertions, effort: u64) {
        let kind = usize::from(is_high);
        self.runs[kind] += 1;
        self.effort[kind] += effort;
        for (name, first) in assertions.known.iter().filter(|((claim, _), _)| *claim != Claim::Unreachable) {
            match self.reached.get_mut(name) {
                Some(reached) => reached[kind] |= first.is_some(),
                None => self.reached.entry(name.clone()).or_default()[kind] = first.is_some(),
            }
        }
    }

    /// Whether the next run should have a high volume.
    pub fn is_due(&self) -> bool {
        let missed: Vec<bool> =
            self.reached.values().filter(|[ordinary, _]| !ordinary).map(|[_, high]| *high).collect();
        let share = if missed.contains(&true) || self.runs[1] < TRIES { SHARE } else { FRUITLESS_SHARE };
        self.runs[0] >= PATIENCE && !missed.is_empty() && self.effort[1] * (share - 1) < self.effort[0]
    }
}

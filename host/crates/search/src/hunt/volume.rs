//! Decides when a hunt tries a high volume of operations, to reach code behind a threshold that has no
//! setting, and to restart nodes that hold much data.

use std::collections::BTreeMap;

use glomers_protocol::interface::Claim;
use glomers_simulator::inspection::assertions::{Assertions, Name};

/// The events of ordinary runs before the first high-volume run, which takes about 50,000.
const HEAD_START: u64 = 100_000;

/// High-volume runs get one in this many events, as long as few have been tried or they reach an assertion
/// that ordinary runs miss.
const SHARE: u64 = 5;
const TRIES: u64 = 6;

/// Unproductive high-volume runs get one in this many events.
const FRUITLESS_SHARE: u64 = 32;

/// The assertions reached and the events spent, by ordinary and by high-volume runs.
#[derive(Default)]
pub(super) struct Volume {
    /// For each assertion, whether an ordinary run and a high-volume run have reached it.
    reached: BTreeMap<Name, [bool; 2]>,
    high_runs: u64,
    events: [u64; 2],
}

impl Volume {
    pub fn add(&mut self, is_high: bool, assertions: &Assertions, events: u64) {
        let kind = usize::from(is_high);
        self.high_runs += u64::from(is_high);
        self.events[kind] += events;
        for (name, first) in assertions.known.iter().filter(|((claim, _), _)| *claim != Claim::Unreachable) {
            match self.reached.get_mut(name) {
                Some(reached) => reached[kind] |= first.is_some(),
                None => self.reached.entry(name.clone()).or_default()[kind] = first.is_some(),
            }
        }
    }

    /// Whether the next run should have a high volume of operations.
    pub fn is_due(&self) -> bool {
        let is_fruitful = self.reached.values().any(|[ordinary, high]| *high && !ordinary);
        let share = if is_fruitful || self.high_runs < TRIES { SHARE } else { FRUITLESS_SHARE };
        HEAD_START + self.events[1] * (share - 1) < self.events[0]
    }
}

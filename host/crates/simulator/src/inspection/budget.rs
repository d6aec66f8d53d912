//! Limits the inspection of a run whose states the user did not request. Inspecting after every turn costs
//! the number of turns times the size of the state, which can be many times the cost of the run itself.
//!
//! Half of a budget goes to the first turns of the run, and half to the last turns of each node. The budget
//! counts bytes, not time, so the recording is the same on every machine.

use crate::{Run, Test};

/// How many bytes of inspected JSON a run can afford.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    /// The bytes that even the shortest run gets.
    pub base_bytes: usize,
    /// The bytes that each turn of the run adds.
    pub bytes_per_turn: usize,
}

impl Allowance {
    /// Enough to record a summary, such as that of a Raft node, after every turn.
    pub const COMPILED: Allowance = Allowance { base_bytes: 8 << 20, bytes_per_turn: 512 };

    /// JavaScript and Python serialize a few hundred bytes in the time in which they handle a message.
    pub const INTERPRETED: Allowance = Allowance { base_bytes: 48 << 10, bytes_per_turn: 24 };
}

/// Limits the states that `test` records. The end of the run is recorded only with `earlier`, a run of the
/// same test, which shows where that end is.
pub fn limit_states(test: &mut Test, allowance: Allowance, earlier: Option<&Run>) {
    let turns = earlier.map_or(&[][..], |run| &run.observed.live_turns);
    test.variation.state_budget = Some(StateBudget::new(allowance, turns));
}

/// Whether the recording of a run lacks some states.
pub fn has_omitted_states(run: &Run) -> bool {
    run.observed.has_omitted_states
}

/// The bytes that a run may still inspect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StateBudget {
    head_bytes: usize,
    tails: Vec<Tail>,
}

/// One node's budget for its last turns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Tail {
    bytes: usize,
    turns_left: usize,
    /// The size of the state when it was last inspected.
    state_bytes: usize,
    is_omitting: bool,
}

impl StateBudget {
    fn new(allowance: Allowance, turns: &[usize]) -> StateBudget {
        let half = (allowance.base_bytes + allowance.bytes_per_turn * turns.iter().sum::<usize>()) / 2;
        let tail = |&turns_left: &usize| Tail { bytes: half / turns.len(), turns_left, ..Tail::default() };
        StateBudget { head_bytes: half, tails: turns.iter().map(tail).collect() }
    }

    /// Counts a turn that `node` has survived, and returns whether to inspect it. Its last one is always
    /// inspected.
    pub fn admit(&mut self, node: usize) -> bool {
        let Some(tail) = self.tails.get_mut(node).filter(|tail| tail.turns_left > 0) else {
            return self.head_bytes > 0;
        };
        // Resume with a margin, so that a growing state does not interrupt the recording again.
        let margin = if tail.is_omitting { 2 } else { 1 };
        let fits = tail.turns_left.saturating_mul(tail.state_bytes * margin) <= tail.bytes;
        tail.turns_left -= 1;
        tail.is_omitting = self.head_bytes == 0 && !fits && tail.turns_left > 0;
        !tail.is_omitting
    }

    /// Pays for an inspection, whether or not the state has changed.
    pub fn spend(&mut self, node: usize, bytes: usize) {
        if let Some(tail) = self.tails.get_mut(node) {
            tail.state_bytes = bytes;
            if self.head_bytes == 0 {
                tail.bytes = tail.bytes.saturating_sub(bytes);
            }
        }
        self.head_bytes = self.head_bytes.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of a node's 1,000 turns are inspected within 10,000 bytes.
    fn inspected(size: fn(usize) -> usize) -> Vec<usize> {
        let mut budget = StateBudget::new(Allowance { base_bytes: 9000, bytes_per_turn: 1 }, &[1000]);
        let inspect = |turn: &usize| {
            let is_admitted = budget.admit(0);
            if is_admitted {
                budget.spend(0, size(*turn));
            }
            is_admitted
        };
        (0..1000).filter(inspect).collect()
    }

    #[test]
    fn states_are_omitted_only_if_they_exceed_the_budget() {
        assert_eq!(inspected(|_| 10).len(), 1000);
        assert!(inspected(|_| 11).len() < 1000);
    }

    #[test]
    fn the_start_and_the_end_are_recorded() {
        assert_eq!(inspected(|_| 1000), [0, 1, 2, 3, 4, 998, 999]);
        assert_eq!(inspected(|_| 1 << 20), [0, 999]);
        let growing = inspected(|turn| turn);
        assert!(growing.ends_with(&[998, 999]) && growing.iter().sum::<usize>() <= 10_000, "{growing:?}");
    }
}

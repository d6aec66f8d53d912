//! Reconstructs the state of every node at any position in a run.
//!
//! Each event records only the changes to a state, so this module also keeps periodic snapshots of all
//! states. Snapshots are frequent enough for fast seeking, but rare enough to need about as much memory as
//! the changes do.

use std::sync::Arc;

use glomers_simulator::inspection::difference;
use glomers_simulator::inspection::turns::Turn;
use serde_json::Value;

/// The minimum number of changed JSON values that triggers a snapshot, even if the states are small.
const MIN_WEIGHT: usize = 1 << 12;

/// The maximum number of events between two snapshots, even if little has changed.
const MAX_TURNS: usize = 1 << 12;

/// The state of each node, by node index. An entry is `None` if the node is down or exposes no state.
pub type States = Vec<Option<Arc<Value>>>;

/// Periodic snapshots of all node states in a run.
pub struct Moments {
    /// Each snapshot with the number of events that precede it. The first snapshot is the start of the run.
    kept: Vec<(usize, States)>,
}

impl Moments {
    /// Builds the snapshots from the events of a run with `nodes` nodes.
    pub fn of(turns: &[Turn], nodes: usize) -> Moments {
        let mut kept = vec![(0, vec![None; nodes])];
        let mut states: States = vec![None; nodes];
        let (mut changed, mut held) = (0, 0);
        for (done, turn) in (1..).zip(turns) {
            advance(&mut states, turn);
            changed += turn.change.as_ref().map_or(0, weight);
            let since = done - kept.last().expect("the beginning is kept").0;
            if changed >= MIN_WEIGHT.max(held) || since >= MAX_TURNS {
                // The clone is cheap: states that have not changed are shared with the previous snapshot.
                kept.push((done, states.clone()));
                held = states.iter().flatten().map(|state| weight(state)).sum();
                changed = 0;
            }
        }
        Moments { kept }
    }

    /// Returns the state of every node after the first `done` events.
    pub fn at(&self, turns: &[Turn], done: usize) -> States {
        let (from, states) = &self.kept[self.last_before(done)];
        let mut states = states.clone();
        turns[*from..done].iter().for_each(|turn| advance(&mut states, turn));
        states
    }

    /// Returns the state of one node after the first `done` events.
    pub fn of_node(&self, turns: &[Turn], done: usize, node: usize) -> Option<Arc<Value>> {
        let (from, states) = &self.kept[self.last_before(done)];
        let mut states: States =
            states.iter().enumerate().map(|(n, s)| s.clone().filter(|_| n == node)).collect();
        let own = turns[*from..done].iter().filter(|turn| turn.node == node);
        own.for_each(|turn| advance(&mut states, turn));
        states.swap_remove(node)
    }

    /// Splits the first `done` events into ranges that each start at a snapshot. Returns the last range
    /// first, for a backward search.
    pub fn pieces_before(&self, done: usize) -> impl Iterator<Item = std::ops::Range<usize>> {
        let last = self.last_before(done);
        let end = move |place: usize| if place == last { done } else { self.kept[place + 1].0 };
        (0..=last).rev().map(move |place| self.kept[place].0..end(place))
    }

    fn last_before(&self, done: usize) -> usize {
        self.kept.partition_point(|(from, _)| *from <= done) - 1
    }
}

/// Applies the state change of one event to `states`.
pub fn advance(states: &mut States, turn: &Turn) {
    let Some(change) = &turn.change else { return };
    let state = &mut states[turn.node];
    let mut value = state.take().map(Arc::unwrap_or_clone);
    difference::apply(&mut value, change);
    *state = value.map(Arc::new);
}

/// Counts the JSON values in `value`, including itself and all nested values.
fn weight(value: &Value) -> usize {
    1 + match value {
        Value::Array(elements) => elements.iter().map(weight).sum(),
        Value::Object(members) => members.values().map(weight).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use glomers_simulator::inspection::turns::Cause;
    use serde_json::json;

    use super::*;

    #[test]
    fn every_moment_is_what_the_changes_before_it_make() {
        let mut value = None;
        let mut held = vec![None];
        let turns: Vec<Turn> = (0..20_000)
            .map(|nth| {
                let new = json!({"count": nth, "last": vec![nth; nth % 7]});
                let old = value.replace(new.clone());
                let change = match &old {
                    Some(old) => difference::between(old, &new),
                    None => Some(json!([new])),
                };
                held.push(Some(new));
                Turn { time_ns: nth as u64, node: 1, cause: Cause::Timer, sent: [0, 0], logged: 0, change }
            })
            .collect();
        let moments = Moments::of(&turns, 2);
        assert!(moments.kept.len() > 3);
        for done in [0, 1, 4095, 4096, 4097, 9999, 20_000] {
            let states = moments.at(&turns, done);
            assert_eq!((states[0].as_deref(), states[1].as_deref()), (None, held[done].as_ref()), "{done}");
            assert_eq!(moments.of_node(&turns, done, 1).as_deref(), held[done].as_ref());
            let pieces: Vec<_> = moments.pieces_before(done).collect();
            assert_eq!((pieces[0].end, pieces.last().unwrap().start), (done, 0));
            assert!(pieces.windows(2).all(|pair| pair[0].start == pair[1].end));
        }
    }
}

//! Compares the check of negative replies with a search of all orders.

use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::checker::Valid;

#[derive(Clone, Copy, Debug)]
enum Action {
    Write(u8),
    Read(Option<u8>),
    Swap(u8, u8),
    Mismatch(u8),
    MissingKey,
}

#[derive(Clone, Copy, Debug)]
struct Operation {
    action: Action,
    begin: usize,
    end: usize,
    is_known: bool,
}

impl Action {
    /// The register's next state, if the action is legal.
    fn apply(self, state: Option<u8>) -> Option<Option<u8>> {
        match self {
            Action::Write(value) => Some(Some(value)),
            Action::Read(value) => (state == value).then_some(state),
            Action::Swap(from, to) => (state == Some(from)).then_some(Some(to)),
            Action::Mismatch(from) => (state != Some(from)).then_some(state),
            Action::MissingKey => state.is_none().then_some(state),
        }
    }
}

fn has_order(remaining: &[Operation], state: Option<u8>) -> bool {
    let can_be_next = |(at, next): (usize, &Operation)| {
        let others = || [&remaining[..at], &remaining[at + 1..]].concat();
        remaining.iter().all(|other| !other.is_known || other.end > next.begin)
            && next.action.apply(state).is_some_and(|state| has_order(&others(), state))
    };
    remaining.iter().all(|operation| !operation.is_known) || remaining.iter().enumerate().any(can_be_next)
}

/// Generates overlapping operations. Most of them are legal if applied in the order in which they were generated.
fn operations(rng: &mut ChaCha8Rng) -> Vec<Operation> {
    let count = rng.random_range(3..10);
    let mut times: Vec<usize> = (0..2 * count).collect();
    times[1..].chunks_mut(rng.random_range(1..9)).for_each(|chunk| chunk.shuffle(rng));
    let (mut operations, mut state) = (Vec::new(), None);
    while let Some(&[one, other]) = times.chunks(2).nth(operations.len()) {
        let [a, b] = [(); 2].map(|()| rng.random_range(0..3));
        let action = match rng.random_range(0..12) {
            0..3 => Action::Write(a),
            3..5 => Action::Read(Some(a)),
            5 => Action::Read(None),
            6..8 => Action::Swap(a, b),
            8 => Action::MissingKey,
            _ => Action::Mismatch(state.filter(|_| rng.random()).unwrap_or(a)),
        };
        if action.apply(state).is_some() || rng.random_ratio(1, 4) {
            state = action.apply(state).unwrap_or(state);
            let is_known = rng.random_ratio(4, 5);
            operations.push(Operation { action, begin: one.min(other), end: one.max(other), is_known });
        }
    }
    operations
}

fn history(operations: &[Operation]) -> History {
    let mut ops = Vec::new();
    for (process, operation) in operations.iter().enumerate() {
        let (f, value, error) = match operation.action {
            Action::Write(value) => ("write", value.to_string(), None),
            Action::Read(Some(value)) => ("read", value.to_string(), None),
            Action::Read(None) => ("read", "null".to_owned(), (process % 2 == 0).then_some(NO_KEY)),
            Action::Swap(from, to) => ("cas", format!("[{from},{to}]"), None),
            Action::Mismatch(from) => ("cas", format!("[{from},{from}]"), Some(MISMATCH)),
            Action::MissingKey => ("cas", "[0,0]".to_owned(), Some(NO_KEY)),
        };
        let outcome = match error {
            _ if !operation.is_known => r#""info""#.to_owned(),
            Some(name) => format!(r#""fail","error":["{name}","text"]"#),
            None => r#""ok""#.to_owned(),
        };
        for (index, kind) in [(operation.begin, r#""invoke""#), (operation.end, &outcome)] {
            let record = format!(r#"{{"type":{kind},"process":{process},"f":"{f}","value":[0,{value}]}}"#);
            ops.push(Op::from_value(Value::from_json(&record).unwrap(), index).unwrap());
        }
    }
    ops.sort_by_key(|op| op.index);
    History::new(ops).unwrap()
}

#[test]
fn the_check_agrees_with_brute_force() {
    let (mut rng, budget) = (ChaCha8Rng::seed_from_u64(1), Budget::default());
    let (mut valid, mut invalid_only_here) = (0, 0);
    for _ in 0..6_000 {
        let operations = operations(&mut rng);
        let (history, expected) = (history(&operations), has_order(&operations, None));
        assert_eq!(check_negative_replies(&history, &budget).is_empty(), expected, "{operations:#?}");
        valid += usize::from(expected);
        invalid_only_here +=
            usize::from(!expected && super::super::check(&history, &budget).valid == Valid::True);
    }
    assert!(valid > 1_500 && invalid_only_here > 500, "{valid}, {invalid_only_here}");
}

#[test]
fn an_exhausted_budget_is_no_violation() {
    let at = |begin, action| Operation { action, begin, end: begin + 1, is_known: true };
    let history = history(&[at(0, Action::Write(1)), at(2, Action::Mismatch(1))]);
    let [violation] = &check_negative_replies(&history, &Budget::default())[..] else { panic!() };
    assert!(violation.is_strict && violation.text.ends_with("but key 0 could only be 1"), "{violation:?}");
    let budget = Budget { configurations: 0, ..Budget::default() };
    let [warning] = &check_negative_replies(&history, &budget)[..] else { panic!() };
    assert!(warning.says_that_nothing_was_judged() && warning.text.contains("stopped"), "{warning:?}");
}

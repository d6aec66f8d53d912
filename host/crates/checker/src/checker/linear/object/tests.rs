//! Tests the generic checker on histories with known verdicts. `linear/tests/brute_force` also compares it with brute
//! force on registers.

use super::super::super::{Anomaly, Valid};
use super::super::tests::failing_op;
use super::*;
use crate::history::written;

/// A model with one register per key, as in the `lin-kv` workload.
pub struct Registers;

impl Model for Registers {
    fn part(&mut self, invocation: &Op) -> Result<Value, String> {
        Ok(invocation.value.as_list().ok_or("no key")?[0].clone())
    }

    fn initial(&mut self, _: &Value) -> Result<Vec<u8>, String> {
        Ok(b"null".to_vec())
    }

    fn step(&mut self, state: &[u8], asked: &Asked) -> Result<Vec<Transition>, String> {
        let state = Value::from_json(std::str::from_utf8(state).unwrap()).unwrap();
        let [key, argument] = asked.argument.as_list().unwrap() else { panic!("a pair") };
        let left = match (&*asked.f, argument.as_list()) {
            ("read", _) => {
                let is_null = asked.seen.as_ref().is_some_and(|seen| seen.as_list().unwrap()[1].is_null());
                let outcome = if is_null { Value::Null } else { state.clone() };
                return Ok(vec![transition(&state, Value::List(vec![key.clone(), outcome]))]);
            }
            ("cas", Some([from, to])) if *from == state => to,
            ("cas", _) => return Ok(Vec::new()),
            _ => argument,
        };
        Ok(vec![transition(left, asked.argument.clone())])
    }

    fn is_read(&self, f: &str) -> bool {
        f == "read"
    }
}

/// A model of one FIFO queue. `take` returns the oldest value, or `null` if the queue is empty.
struct Queue;

impl Model for Queue {
    fn part(&mut self, _: &Op) -> Result<Value, String> {
        Ok(Value::Null)
    }

    fn initial(&mut self, _: &Value) -> Result<Vec<u8>, String> {
        Ok(b"[]".to_vec())
    }

    fn step(&mut self, state: &[u8], asked: &Asked) -> Result<Vec<Transition>, String> {
        let state = Value::from_json(std::str::from_utf8(state).unwrap()).unwrap();
        let mut queued = state.as_list().unwrap().to_vec();
        let outcome = match &*asked.f {
            "put" => {
                queued.push(asked.argument.clone());
                Value::Null
            }
            "take" if queued.is_empty() => Value::Null,
            "take" => queued.remove(0),
            f => return Err(format!("a queue has no {f}")),
        };
        Ok(vec![transition(&Value::List(queued), outcome)])
    }

    fn is_read(&self, _: &str) -> bool {
        false
    }
}

fn transition(state: &Value, outcome: Value) -> Transition {
    Transition { state: state.to_string().into_bytes(), outcome }
}

fn judged(model: &mut dyn Model, freshness: Freshness, lines: &[&str]) -> LinearResult {
    check(&written(lines), model, freshness, &Budget::default())
}

fn queue(lines: &[&str]) -> LinearResult {
    judged(&mut Queue, Freshness::Fresh, lines)
}

#[test]
fn a_queue_may_order_what_overlaps_and_nothing_else() {
    let overlapping = [
        "0 invoke put 1",
        "1 invoke put 2",
        "0 ok put null",
        "1 ok put null",
        "0 invoke take null",
        "0 ok take 2",
    ];
    assert_eq!(queue(&overlapping).valid, Valid::True);
    let in_turn = [
        "0 invoke put 1",
        "0 ok put null",
        "1 invoke put 2",
        "1 ok put null",
        "0 invoke take null",
        "0 ok take 2",
    ];
    assert_eq!(failing_op(&queue(&in_turn)), Some(5));
}

#[test]
fn what_fits_nowhere_is_told_with_what_would() {
    let result = queue(&["0 invoke put 1", "0 ok put null", "0 invoke take null", "0 ok take 7"]);
    let (_, Verdict::Violated(failure)) = &result.results[0] else { panic!("{result:?}") };
    assert_eq!(
        failure.explanation,
        "take → 7 (operation 3 at 0.003 s), but the state could only be [1], in which it returns 1"
    );
}

#[test]
fn an_operation_of_unknown_outcome_takes_effect_at_most_once() {
    let lines = [
        "0 invoke put 1",
        "0 info put 1",
        "1 invoke take null",
        "1 ok take null",
        "1 invoke take null",
        "1 ok take 1",
        "1 invoke take null",
        "1 ok take 1",
    ];
    assert_eq!(queue(&lines[..6]).valid, Valid::True);
    assert_eq!(failing_op(&queue(&lines)), Some(7));
}

#[test]
fn a_broken_model_is_no_verdict_on_the_system() {
    let result = queue(&["0 invoke steal null", "0 ok steal null"]);
    assert_eq!(result.valid, Valid::Unknown);
    let (_, Verdict::Undecided { kind, reason, .. }) = &result.results[0] else { panic!("{result:?}") };
    assert_eq!((*kind, reason.as_str()), (Anomaly::WorkloadFailed, "a queue has no steal"));
}

/// Process 1 reads an overwritten value. The read begins 1 ms after the second write ended.
const STALE: [&str; 6] = [
    "0 invoke write [0,1]",
    "0 ok write [0,1]",
    "0 invoke write [0,2]",
    "0 ok write [0,2]",
    "1 invoke read [0,null]",
    "1 ok read [0,1]",
];

#[test]
fn a_read_may_lag_behind_as_far_as_it_is_allowed_to() {
    let valid = |freshness| judged(&mut Registers, freshness, &STALE).valid;
    assert_eq!(valid(Freshness::Fresh), Valid::False);
    assert_eq!(valid(Freshness::Stale(500_000)), Valid::False);
    assert_eq!(valid(Freshness::Stale(1_500_000)), Valid::True);
    assert_eq!(valid(Freshness::BySession), Valid::True);
}

#[test]
fn no_process_reads_behind_what_it_has_read_or_written() {
    let valid = |more: &[&str]| {
        let lines = [&STALE[..4], more].concat();
        judged(&mut Registers, Freshness::BySession, &lines).valid
    };
    let (read, old, new) = ("1 invoke read [0,null]", "1 ok read [0,1]", "1 ok read [0,2]");
    assert_eq!(valid(&[read, old, read, new]), Valid::True);
    assert_eq!(valid(&[read, new, read, old]), Valid::False);
    assert_eq!(valid(&["0 invoke read [0,null]", "0 ok read [0,1]"]), Valid::False);
    assert_eq!(valid(&["1 invoke read [0,null]", "1 ok read [0,3]"]), Valid::False);
}

#[test]
fn writes_must_be_linearizable_whatever_reads_may_do() {
    let lines = [&STALE[..4], &["1 invoke cas [0,[1,3]]", "1 ok cas [0,[1,3]]"]].concat();
    assert_eq!(judged(&mut Registers, Freshness::BySession, &lines).valid, Valid::False);
}

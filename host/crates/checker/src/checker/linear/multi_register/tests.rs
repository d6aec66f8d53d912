use proptest::prelude::*;

use super::*;
use crate::checker::Valid;
use crate::history::written;

/// Checks a history of records that are written like `0 ok w x 1, r y null`.
fn checked(records: &[&str], initial: &str) -> LinearResult {
    let line = |record: &&str| {
        let [process, kind, steps] = *record.splitn(3, ' ').collect::<Vec<_>>() else { panic!("{record}") };
        let step = |step: &str| {
            let [f, key, value] = *step.split(' ').collect::<Vec<_>>() else { panic!("{step}") };
            format!(r#"["{f}","{key}",{value}]"#)
        };
        format!("{process} {kind} txn [{}]", steps.split(", ").map(step).collect::<Vec<_>>().join(","))
    };
    let lines: Vec<String> = records.iter().map(line).collect();
    let history = written(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    check(&history, &Value::from_edn(initial).unwrap(), &Budget::default())
}

const FIRST: [&str; 3] =
    ["0 invoke write x 1, write y 1", "0 ok write x 1, write y 1", "1 invoke w x 2, w y 2"];
const READ: &str = "2 invoke read x null, read y null";

#[test]
fn a_transaction_takes_effect_completely_or_not_at_all() {
    for (outcome, legal) in [("ok", &["22"][..]), ("fail", &["11"]), ("info", &["11", "22"])] {
        for (x, y) in [(1, 1), (1, 2), (2, 2)] {
            let (end, read) = (format!("1 {outcome} w x 2, w y 2"), format!("2 ok read x {x}, read y {y}"));
            let result = checked(&[&FIRST[..], &[&end, READ, &read]].concat(), "nil");
            assert_eq!(result.valid, Valid::from(legal.contains(&&*format!("{x}{y}"))), "{outcome} {x} {y}");
        }
    }
}

#[test]
fn a_read_of_null_is_legal_but_counts_when_strict() {
    let result = checked(&[&FIRST[..], &[READ, "2 ok read x 1, read y null"]].concat(), "nil");
    assert_eq!((result.valid, result.warnings.len()), (Valid::True, 1));
    assert!(result.warnings[0].is_strict);
    let concurrent = checked(&[READ, FIRST[0], FIRST[1], "2 ok read x null, read y null"], "nil");
    assert_eq!((concurrent.valid, concurrent.warnings.len()), (Valid::True, 0));
}

#[test]
fn registers_start_with_the_given_values() {
    let read = [READ, "2 ok read x 0, read y 0"];
    for (initial, expected) in [("0", true), ("{:x 0 :y 0}", true), ("{:x 0 :y 1}", false), ("{:x 0}", false)]
    {
        assert_eq!(checked(&read, initial).valid, Valid::from(expected), "{initial}");
    }
    assert!(checked(&read, "nil").violations[0].details[0].contains("--initial"));
}

#[test]
fn a_step_of_another_model_gives_no_verdict() {
    assert_eq!(checked(&["0 invoke append x 1", "0 ok append x 1"], "nil").valid, Valid::Unknown);
}

/// A transaction for the reference search. Each step is `(is_write, key, value)`, and the value 0 stands for `null`.
#[derive(Clone, Debug)]
struct Sample {
    steps: Vec<(bool, usize, u8)>,
    outcome: &'static str,
    start: u8,
    end: u8,
}

/// Whether any order of the transactions that respects real time is legal. Tries every such order.
fn has_order(left: &[Sample], state: [u8; 3]) -> bool {
    let can_be_next = |next: usize| {
        let mut state = state;
        let is_legal = left[next].steps.iter().all(|&(is_write, key, value)| {
            state[key] = if is_write { value } else { state[key] };
            value == 0 || state[key] == value
        });
        is_legal
            && left.iter().all(|other| other.outcome != "ok" || other.end >= left[next].start)
            && has_order(&[&left[..next], &left[next + 1..]].concat(), state)
    };
    left.iter().all(|sample| sample.outcome != "ok") || (0..left.len()).any(can_be_next)
}

fn sample() -> impl Strategy<Value = Sample> {
    let steps = prop::collection::vec((any::<bool>(), 0..3usize, 0..3u8), 1..3);
    (steps, prop::sample::select(&["ok", "ok", "info", "fail"][..]), 0..8u8, 0..4u8)
        .prop_map(|(steps, outcome, start, length)| Sample { steps, outcome, start, end: start + length })
}

proptest! {
    #[test]
    fn the_verdict_is_that_of_an_exhaustive_search(mut samples in prop::collection::vec(sample(), 1..7)) {
        let mut records = Vec::new();
        for (process, Sample { steps, outcome, start, end }) in samples.iter().enumerate() {
            let step = |&(is_write, key, value): &(bool, usize, u8)| {
                format!("{} {key} {}", if is_write { "w" } else { "r" }, ["null", "1", "2"][usize::from(value)])
            };
            let steps = steps.iter().map(step).collect::<Vec<_>>().join(", ");
            records.push((*start, 0, format!("{process} invoke {steps}")));
            records.push((*end, 1, format!("{process} {outcome} {steps}")));
        }
        records.sort();
        let result = checked(&records.iter().map(|record| record.2.as_str()).collect::<Vec<_>>(), "nil");
        samples.retain(|sample| sample.outcome != "fail");
        prop_assert_eq!(result.valid, Valid::from(has_order(&samples, [0; 3])));
    }
}

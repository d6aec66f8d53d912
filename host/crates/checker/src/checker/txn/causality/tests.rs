use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{BLOCK_SIZE, Sessions};
use crate::checker::cycles::model::Model;
use crate::checker::cycles::scenario::Line;
use crate::checker::twins::cases;
use crate::checker::txn::transaction::{Shape, Transactions};
use crate::checker::txn::visibility::tests::{history, is_rejected};

const KEYS: usize = 2;

/// A transaction that reads and then writes. Transaction `t` writes the value `t`.
#[derive(Clone, Debug)]
struct Txn {
    process: usize,
    reads: Vec<(usize, Vec<usize>)>,
    writes: Vec<usize>,
}

/// The result of reading `key` after the transactions in `order` have run.
fn result(all: &[Txn], order: impl Iterator<Item = usize>, key: usize, shape: Shape) -> Vec<usize> {
    let mut writers: Vec<usize> = order.filter(|other| all[*other].writes.contains(&key)).collect();
    if shape == Shape::List { writers } else { Vec::from_iter(writers.pop()) }
}

/// Generates transactions that each see an arbitrary subset of the others, so that most histories are read atomic.
fn transactions(shape: Shape) -> impl Strategy<Value = Vec<Txn>> {
    let one = (0..3usize, 0..4usize, 0..4usize, 0..64usize, 0..12usize);
    prop::collection::vec(one, 3..7).prop_map(move |drawn| {
        let keys = |set: usize| (0..KEYS).filter(move |key| set & (1 << key) != 0);
        let mut all: Vec<Txn> = drawn
            .iter()
            .map(|&(process, writes, ..)| Txn { process, reads: Vec::new(), writes: keys(writes).collect() })
            .collect();
        for (number, &(_, _, reads, visible, oddity)) in drawn.iter().enumerate() {
            let candidates = 0..if oddity == 0 { all.len() } else { number };
            let mut seen: Vec<_> =
                candidates.filter(|other| *other != number && visible & (1 << other) != 0).collect();
            if oddity == 1 {
                seen.reverse();
            }
            all[number].reads =
                keys(reads).map(|key| (key, result(&all, seen.iter().copied(), key, shape))).collect();
        }
        all
    })
}

/// Checks causal consistency by brute force, trying every total order and every transitive visibility relation within
/// that order. `done` lists the transactions ordered so far, each with a bit set of the transactions that it sees.
fn has_execution(all: &[Txn], done: &[(usize, usize)], shape: Shape, sessions: Sessions) -> bool {
    let executed: usize = done.iter().map(|(number, _)| 1 << number).sum();
    let is_legal = |next: usize, visible: usize| {
        let seen = || done.iter().filter(move |(number, _)| visible & (1 << number) != 0);
        let mut session = (0..next).filter(|other| all[*other].process == all[next].process);
        visible & !executed == 0
            && seen().all(|(_, past)| past & !visible == 0)
            && (sessions == Sessions::Ignored || session.all(|other| visible & (1 << other) != 0))
            && all[next]
                .reads
                .iter()
                .all(|(key, read)| *read == result(all, seen().map(|it| it.0), *key, shape))
    };
    done.len() == all.len()
        || (0..all.len()).filter(|next| executed & (1 << next) == 0).any(|next| {
            // A larger visible set only adds constraints for later transactions, so trying the minimal sets suffices.
            let legal: Vec<usize> = (0..=executed).filter(|visible| is_legal(next, *visible)).collect();
            let mut minimal =
                legal.iter().filter(|set| legal.iter().all(|other| other == *set || other & !**set != 0));
            minimal.any(|visible| has_execution(all, &[done, &[(next, *visible)]].concat(), shape, sessions))
        })
}

/// Compares the causal check with brute force. The history starts with `padding` unrelated transactions, so that a
/// block boundary can fall among the generated transactions.
fn compare(all: &[Txn], shape: Shape, padding: usize) {
    let line = |(number, txn): (usize, &Txn)| {
        let list = |values: &[usize]| values.iter().map(usize::to_string).collect::<Vec<_>>().join(",");
        let reads = txn.reads.iter().map(|(key, values)| format!(" r{key}={}", list(values)));
        let steps: String = reads.chain(txn.writes.iter().map(|key| format!(" w{key}={number}"))).collect();
        format!("{} r9={steps}", txn.process)
    };
    let lines: Vec<String> = all.iter().enumerate().map(line).collect();
    let history = history(&[vec!["9 r9=".to_owned(); padding], lines.clone()].concat(), shape == Shape::List);
    let (transactions, _) = Transactions::read(&history, shape);
    for sessions in [Sessions::Ignored, Sessions::Ordered] {
        let violation = super::check(&transactions, sessions, usize::MAX).unwrap();
        assert_eq!(violation.is_none(), has_execution(all, &[], shape, sessions), "{sessions:?}: {lines:?}");
    }
}

fn padding() -> impl Strategy<Value = usize> {
    prop_oneof![3 => Just(0), 1 => BLOCK_SIZE - 4..BLOCK_SIZE]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..cases() })]

    #[test]
    fn registers_agree_with_brute_force(all in transactions(Shape::Register), padding in padding()) {
        compare(&all, Shape::Register, padding);
    }

    #[test]
    fn lists_agree_with_brute_force(all in transactions(Shape::List), padding in padding()) {
        compare(&all, Shape::List, padding);
    }
}

#[test]
fn a_long_chain_is_followed_unless_the_steps_run_out() {
    let chain = (1..3 * BLOCK_SIZE).map(|value| format!("{value} r2={} w2={value}", value - 1));
    let mut lines: Vec<String> = ["0 w1=1 w2=0".to_owned()].into_iter().chain(chain).collect();
    let check = |lines: &[String], max_steps| {
        super::check(
            &Transactions::read(&history(lines, false), Shape::Register).0,
            Sessions::Ignored,
            max_steps,
        )
    };
    assert_eq!(check(&lines, usize::MAX).unwrap(), None);
    assert!(check(&lines, 10).is_err());
    lines.last_mut().unwrap().push_str(" r1=");
    let violation = check(&lines, usize::MAX).unwrap().unwrap();
    assert_eq!(violation.details.last().unwrap(), "the chain has 383 dependencies in all");
}

#[test]
fn a_list_must_have_every_append_of_a_visible_transaction() {
    for (read, is_wrong) in
        [("r1=1,2,3", false), ("w1=4 r1=1,2,3,4", false), ("r1=2,3", true), ("r2=1 w1=4 r1=4", true)]
    {
        let history = history(&["0 w1=1 w1=2", "1 w1=3 w2=1", &format!("2 {read}")], true);
        let violation =
            super::check(&Transactions::read(&history, Shape::List).0, Sessions::Ignored, usize::MAX);
        assert_eq!(violation.unwrap().is_some(), is_wrong, "{read}");
    }
}

#[test]
fn an_uncertain_write_counts_only_once_it_was_read() {
    let rejects = |outcome: &'static str, first: &'static str| {
        let lines: &[Line] = &[
            (0, 1, 1, "ok", "w 2 1"),
            (2, 3, 0, outcome, "w 1 1"),
            (4, 5, 2, "ok", first),
            (6, 7, 2, "ok", "r 2 1; r 1 null"),
        ];
        is_rejected(&Shape::Register.judge(lines, "causal"))
    };
    assert!(!rejects("info", "r 1 null") && !rejects("fail", "r 1 null"));
    assert!(rejects("info", "r 1 1") && rejects("fail", "r 1 1"));
}

#[test]
fn a_written_null_is_not_taken_for_the_initial_state() {
    let lines: &[Line] = &[(0, 1, 0, "ok", "w 1 null; w 2 1"), (2, 3, 1, "ok", "r 2 1; r 1 null")];
    for model in ["read-atomic", "causal"] {
        assert!(!is_rejected(&Shape::Register.judge(lines, model)), "{model}");
    }
}

#[test]
fn every_stronger_model_rejects_a_violation_that_blind_writes_hide_from_elle() {
    let lines: &[Line] = &[
        (0, 1, 0, "ok", "w 1 1; w 2 1"),
        (2, 3, 1, "ok", "r 2 1; w 1 2"),
        (4, 5, 2, "ok", "r 1 2; w 3 1"),
        (6, 7, 3, "ok", "r 3 1; r 1 1"),
    ];
    assert!(!is_rejected(&Shape::Register.judge(lines, "read-atomic")));
    for model in Model::CausalCerone.stronger().union(Model::Causal.stronger()).iter() {
        assert!(is_rejected(&Shape::Register.judge(lines, model.name())), "{model}");
    }
}

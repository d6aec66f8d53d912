use proptest::prelude::*;

use crate::checker::Valid;
use crate::checker::cycles::model::Model;
use crate::checker::twins::cases;
use crate::checker::txn::{Assumptions, Options, TxnResult, list_append, rw_register};
use crate::checker::verdict::Explain;
use crate::history::{History, written};

/// Builds a history of transactions that run one after the other. Each is written as a process and its steps, such as
/// `0 w1=5 r2=`. The elements of a list are separated by commas.
pub fn history(transactions: &[impl AsRef<str>], has_lists: bool) -> History {
    let lines = transactions.iter().flat_map(|transaction| {
        let (process, steps) = transaction.as_ref().split_once(' ').unwrap();
        let json = |has_results: bool| {
            let step = |step: &str| match (&step[..1], &step[1..2], &step[3..]) {
                ("w", key, value) => {
                    format!(r#"["{}",{key},{value}]"#, if has_lists { "append" } else { "w" })
                }
                (_, key, value) if value.is_empty() || !has_results => format!(r#"["r",{key},null]"#),
                (_, key, value) if has_lists => format!(r#"["r",{key},[{value}]]"#),
                (_, key, value) => format!(r#"["r",{key},{value}]"#),
            };
            steps.split(' ').map(step).collect::<Vec<_>>().join(",")
        };
        [format!("{process} invoke txn [{}]", json(false)), format!("{process} ok txn [{}]", json(true))]
    });
    written(&lines.collect::<Vec<_>>().iter().map(String::as_str).collect::<Vec<_>>())
}

pub fn is_rejected(result: &TxnResult) -> bool {
    result.valid == Valid::False
        || result
            .warnings()
            .iter()
            .any(|warning| warning.is_strict && !warning.says_that_nothing_was_judged())
}

const WRITE_CYCLE: &[&str] = &["0 w1=1 w2=2", "1 w1=2 w2=1", "2 r1=1,2 r2=1,2"];
const INTERMEDIATE_READ: &[&str] = &["0 w1=1 w1=2", "1 r1=1"];
const LOST_UPDATE: &[&str] = &["0 w1=1", "1 r1=1 w1=2", "2 r1=1 w1=3"];
const VANISHING_WRITE: &[&str] = &["0 w1=1 w2=1", "1 r1=1 r2="];
const FRACTURED_READ: &[&str] = &["0 w1=1 w2=1", "1 r2= r1=1"];
const REPLY_WITHOUT_POST: &[&str] = &["0 w1=1", "1 r1=1 w2=1", "2 r2=1 r1="];
const LONG_FORK: &[&str] = &["0 w1=1", "1 w2=1", "2 r1=1 r2=", "3 r1= r2=1"];
const WRITE_SKEW: &[&str] = &["0 r1= w2=1", "1 r2= w1=1"];
const REORDERED_SESSION: &[&str] = &["0 w1=1", "0 w1=2", "1 r1=2,1"];
const REORDERED_WRITES: &[&str] = &["0 w1=1", "1 w1=2", "2 r1=2,1"];
const READ_FROM_LATER_IN_SESSION: &[&str] = &["0 r1=1", "0 w1=1"];
const READ_FROM_LATER: &[&str] = &["0 r1=1", "1 w1=1"];
const STALE_SESSION: &[&str] = &["0 w1=1", "0 r1=", "1 r1=1"];
const STALE_READ: &[&str] = &["0 w1=1", "1 r1=", "2 r1=1"];

#[test]
fn every_model_rejects_its_defining_anomaly_or_says_that_it_is_checked_in_part() {
    use Model::*;
    for &model in Model::ALL {
        // A history with the model's defining anomaly, and a weaker model that allows that anomaly.
        let (anomaly, weaker) = match model {
            ReadUncommitted => (WRITE_CYCLE, None),
            ReadCommitted => (INTERMEDIATE_READ, Some(ReadUncommitted)),
            CursorStability => (LOST_UPDATE, Some(ReadCommitted)),
            UpdateAtomic => (LOST_UPDATE, Some(ReadAtomic)),
            MonotonicAtomicView => (VANISHING_WRITE, Some(ReadCommitted)),
            ReadAtomic => (FRACTURED_READ, Some(MonotonicAtomicView)),
            CausalCerone => (REPLY_WITHOUT_POST, Some(ReadAtomic)),
            Causal => (STALE_SESSION, Some(CausalCerone)),
            ConsistentView => (FRACTURED_READ, Some(CursorStability)),
            SnapshotIsolation => (LONG_FORK, Some(UpdateAtomic)),
            RepeatableRead | Serializable => (WRITE_SKEW, Some(SnapshotIsolation)),
            StrongSessionReadUncommitted => (REORDERED_SESSION, Some(ReadUncommitted)),
            StrongSessionReadCommitted => (READ_FROM_LATER_IN_SESSION, Some(ReadCommitted)),
            StrongSessionSnapshotIsolation | StrongSessionSerializable => (STALE_SESSION, Some(Serializable)),
            StrongReadUncommitted => (REORDERED_WRITES, Some(StrongSessionReadUncommitted)),
            StrongReadCommitted => (READ_FROM_LATER, Some(StrongSessionReadCommitted)),
            StrongSnapshotIsolation | StrictSerializable => (STALE_READ, Some(StrongSessionSerializable)),
            _ => {
                let result = list_append::check(
                    &history(&["0 w1=1", "1 r1=1"], true),
                    &Options::of(vec![ReadUncommitted, model]),
                );
                assert!(
                    result.warnings()[0].text.starts_with(&format!("{model} is checked only in part")),
                    "{model}"
                );
                continue;
            }
        };
        let check = |model| list_append::check(&history(anomaly, true), &Options::of(vec![model]));
        assert!(is_rejected(&check(model)), "{model}");
        assert!(!weaker.is_some_and(|weaker| is_rejected(&check(weaker))), "{model}");
        assert!(check(model).warnings().iter().all(|warning| !warning.text.contains("in part")), "{model}");
    }
}

/// A step of a transaction over three registers. Transaction `t` writes the value `t`, so a read's value identifies its
/// writer.
#[derive(Clone, Copy, Debug)]
enum Step {
    Write(usize),
    Read(usize, Option<usize>),
}

/// Generates transactions whose reads precede their writes. Each read returns the initial state or another
/// transaction's write.
fn transactions() -> impl Strategy<Value = Vec<Vec<Step>>> {
    let transaction = (prop::collection::vec((0..3usize, 0..6usize), 0..4), 0..8usize);
    prop::collection::vec(transaction, 2..6).prop_map(|drawn| {
        let writes = |number: usize, key: usize| drawn[number].1 & (1 << key) != 0;
        let steps = |number: usize| {
            let read = |&(key, choice): &(usize, usize)| {
                let writers: Vec<_> =
                    (0..drawn.len()).filter(|other| *other != number && writes(*other, key)).collect();
                Step::Read(key, writers.get(choice % (writers.len() + 1)).copied())
            };
            drawn[number]
                .0
                .iter()
                .map(read)
                .chain((0..3).filter(|key| writes(number, *key)).map(Step::Write))
                .collect::<Vec<_>>()
        };
        (0..drawn.len()).map(steps).collect()
    })
}

/// Whether `order` can be extended to a total order that satisfies two rules. Each writer must precede its readers. A
/// transaction that has seen transaction T must not read a value older than T's write of the same key.
fn has_order(transactions: &[Vec<Step>], order: &mut Vec<usize>, is_read_atomic: bool) -> bool {
    if order.len() < transactions.len() {
        return (0..transactions.len()).any(|next| {
            !order.contains(&next) && {
                order.push(next);
                let is_found = has_order(transactions, order, is_read_atomic);
                order.pop();
                is_found
            }
        });
    }
    let position = |number: Option<usize>| order.iter().position(|other| Some(*other) == number);
    transactions.iter().enumerate().all(|(reader, steps)| {
        steps.iter().enumerate().all(|(place, step)| {
            let Step::Read(key, writer) = *step else { return true };
            let is_not_newer = |other: &Step| match *other {
                Step::Read(_, Some(seen))
                    if transactions[seen]
                        .iter()
                        .any(|step| matches!(step, Step::Write(its) if *its == key)) =>
                {
                    position(Some(seen)) <= position(writer)
                }
                _ => true,
            };
            position(writer) < position(Some(reader))
                && steps[..if is_read_atomic { steps.len() } else { place }].iter().all(is_not_newer)
        })
    })
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn registers_are_rejected_if_and_only_if_no_order_has_atomic_visibility(transactions in transactions()) {
        let text = |(number, steps): (usize, &Vec<Step>)| {
            let step = |step: &Step| match step {
                Step::Write(key) => format!(" w{key}={number}"),
                Step::Read(key, writer) => format!(" r{key}={}", writer.map(|writer| writer.to_string()).unwrap_or_default()),
            };
            (!steps.is_empty()).then(|| format!("{number}{}", steps.iter().map(step).collect::<String>()))
        };
        let lines: Vec<String> = transactions.iter().enumerate().filter_map(text).collect();
        for model in [Model::ReadAtomic, Model::MonotonicAtomicView] {
            // Disable Elle's writes-follow-reads inference. It is valid for these histories, but could hide a gap in
            // the check under test.
            let registers = Assumptions { writes_follow_reads: false, ..Assumptions::default() };
            let result = rw_register::check_as_elle(&history(&lines, false), &Options { registers, ..Options::of(vec![model]) });
            let is_allowed = has_order(&transactions, &mut Vec::new(), model == Model::ReadAtomic);
            prop_assert_eq!(is_rejected(&result), !is_allowed, "{}: {:?}", model, lines);
        }
    }
}

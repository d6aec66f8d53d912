//! Compares the transaction checkers with a brute-force search of all serial orders.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::{CLIENTS, Step, cases, history, steps};
use crate::checker::Valid;
use crate::checker::txn::{Assumptions, Options, list_append, long_fork, rw_register};
use crate::history::{History, Kind, Op, Value, written};

/// A micro-operation: `(is_write, key, value to write)`.
type Micro = (bool, i64, i64);

/// A client's open transaction.
struct Open {
    micro_ops: Vec<Micro>,
    /// For each micro-operation executed so far, the versions of its key that it saw.
    seen: Vec<Vec<i64>>,
}

/// The data type of the keys, which determines how writes and reads are recorded.
#[derive(Clone, Copy, PartialEq)]
enum Shape {
    Lists,
    Registers,
}

impl Shape {
    fn told(self, (is_write, key, value): Micro, seen: Option<&Vec<i64>>) -> String {
        let write = if self == Shape::Lists { "append" } else { "w" };
        match (is_write, seen.map(Vec::as_slice)) {
            (true, _) => format!(r#"["{write}",{key},{value}]"#),
            (false, None | Some([])) => format!(r#"["r",{key},null]"#),
            (false, Some(versions)) if self == Shape::Lists => format!(r#"["r",{key},{versions:?}]"#),
            (false, Some([.., last])) => format!(r#"["r",{key},{last}]"#),
        }
    }

    /// Executes a transaction on `store`, and returns the new store. `None` if a recorded read does not match the
    /// store.
    fn after(self, transaction: &Transaction, mut store: Store) -> Option<Store> {
        for micro_op in transaction.micro_ops {
            let Some([f, key, value]) = micro_op.as_list() else { panic!("{micro_op:?}") };
            let versions = store.entry(key.clone()).or_default();
            if f.as_str() != Some("r") {
                versions.push(value.clone());
                continue;
            }
            let shown = match self {
                _ if versions.is_empty() => Value::Null,
                Shape::Lists => Value::List(versions.clone()),
                Shape::Registers => versions[versions.len() - 1].clone(),
            };
            if transaction.ended.is_some() && *value != shown {
                return None;
            }
        }
        Some(store)
    }
}

/// Generates a history of interleaved transactions without isolation: each micro-operation acts immediately on the
/// shared store. A final transaction reads all keys.
fn mixed(steps: &[Step], shape: Shape) -> History {
    let mut store: [Vec<i64>; 2] = Default::default();
    let mut open: [Option<Open>; CLIENTS as usize] = Default::default();
    let mut process_of: Vec<u64> = (0..CLIENTS).collect();
    let (mut lines, mut written_so_far) = (Vec::new(), 0);
    for step in steps {
        let (in_hand, process) = (&mut open[step.client as usize], &mut process_of[step.client as usize]);
        let Some(transaction) = in_hand else {
            let micro_op = |place: u8| {
                written_so_far += 1;
                let bits = step.shown >> (2 * place);
                (bits & 1 == 1, i64::from(bits >> 1 & 1), written_so_far)
            };
            let micro_ops: Vec<Micro> = (0..=step.what % 3).map(micro_op).collect();
            lines.push(format!("{process} invoke txn {}", told(shape, &micro_ops, &[])));
            *in_hand = Some(Open { micro_ops, seen: Vec::new() });
            continue;
        };
        let Open { micro_ops, seen } = transaction;
        if let Some((is_write, key, value)) = micro_ops.get(seen.len()) {
            let versions = &mut store[*key as usize];
            versions.extend(is_write.then_some(*value));
            let is_late = step.luck == 0 && !is_write;
            seen.push(versions[..versions.len().saturating_sub(usize::from(is_late))].to_vec());
            continue;
        }
        let (kind, seen) = match step.luck {
            0 => ("fail", &[][..]),
            1 => ("info", &[][..]),
            _ => ("ok", &seen[..]),
        };
        lines.push(format!("{process} {kind} txn {}", told(shape, micro_ops, seen)));
        if kind == "fail" {
            let is_own = |version: &i64| micro_ops.iter().any(|(_, _, value)| value == version);
            store.iter_mut().for_each(|versions| versions.retain(|version| !is_own(version)));
        }
        *process += if kind == "info" { CLIENTS } else { 0 };
        *in_hand = None;
    }
    for (transaction, process) in open.iter().zip(process_of) {
        lines.extend(
            transaction
                .iter()
                .map(|open| format!("{process} info txn {}", told(shape, &open.micro_ops, &[]))),
        );
    }
    let everything = [(false, 0, 0), (false, 1, 0)];
    lines.push(format!("99 invoke txn {}", told(shape, &everything, &[])));
    lines.push(format!("99 ok txn {}", told(shape, &everything, &store)));
    written(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

fn told(shape: Shape, micro_ops: &[Micro], seen: &[Vec<i64>]) -> String {
    let told = micro_ops.iter().enumerate().map(|(place, micro_op)| shape.told(*micro_op, seen.get(place)));
    format!("[{}]", told.collect::<Vec<_>>().join(","))
}

/// The versions of each key.
type Store = BTreeMap<Value, Vec<Value>>;

/// A transaction that committed, or may have.
#[derive(Clone, Copy)]
struct Transaction<'h> {
    micro_ops: &'h [Value],
    began: usize,
    /// The index of the `ok` completion. `None` if the outcome is unknown.
    ended: Option<usize>,
}

/// Whether some serial order of the transactions explains all reads. If `is_strict`, the order must also respect real
/// time.
fn has_order(history: &History, shape: Shape, is_strict: bool) -> bool {
    let transaction = |op: &'_ Op| {
        let end = history.completion_of(op.index).filter(|end| end.kind != Kind::Info);
        let micro_ops = history.ops()[end.map_or(op.index, |end| end.index)].value.as_list().unwrap();
        let is_failed = end.is_some_and(|end| end.kind == Kind::Fail);
        (!is_failed).then_some(Transaction { micro_ops, began: op.index, ended: end.map(|end| end.index) })
    };
    let transactions: Vec<Transaction> = history.invocations().filter_map(transaction).collect();
    can_follow(&transactions, &Store::new(), shape, is_strict)
}

fn can_follow(transactions: &[Transaction], store: &Store, shape: Shape, is_strict: bool) -> bool {
    let first_end = transactions.iter().filter_map(|transaction| transaction.ended).min();
    let Some(first_end) = first_end else { return true };
    (0..transactions.len()).any(|next| {
        let others = || [&transactions[..next], &transactions[next + 1..]].concat();
        (!is_strict || transactions[next].began < first_end)
            && shape
                .after(&transactions[next], store.clone())
                .is_some_and(|store| can_follow(&others(), &store, shape, is_strict))
    })
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn appends_are_valid_if_and_only_if_there_is_an_order(steps in steps(28)) {
        let history = mixed(&steps, Shape::Lists);
        for (model, is_strict) in [("serializable", false), ("strict-serializable", true)] {
            let result = list_append::check(&history, &model.parse().unwrap());
            let has_order = has_order(&history, Shape::Lists, is_strict);
            prop_assert_eq!(result.valid != Valid::False, has_order, "{}: {:?}", model, result.anomaly_types);
        }
    }

    #[test]
    fn registers_are_valid_if_there_is_an_order(steps in steps(28)) {
        let history = mixed(&steps, Shape::Registers);
        let all = Assumptions { writes_follow_reads: true, are_sequential: true, are_linearizable: true };
        for (model, registers, is_strict) in
            [("serializable", Assumptions::default(), false), ("strict-serializable", all, true)]
        {
            let options = Options { registers, ..model.parse().unwrap() };
            let result = rw_register::check_as_elle(&history, &options);
            let is_wrong = result.valid == Valid::False && has_order(&history, Shape::Registers, is_strict);
            prop_assert!(!is_wrong, "{}: {:?}", model, result.anomaly_types);
        }
    }

    #[test]
    fn of_two_reads_one_has_seen_all_that_the_other_saw(steps in steps(16)) {
        let history = history(
            &steps,
            |number, step| match step.what % 4 {
                0 => ("txn", format!(r#"[["w",{number},1]]"#)),
                _ => ("txn", r#"[["r",0,null],["r",1,null],["r",2,null]]"#.to_owned()),
            },
            |_, argument, step| match argument.contains('w') {
                true => argument.to_owned(),
                false => {
                    let seen = |key: u8| if step.shown & (1 << key) == 0 { "null" } else { "1" };
                    format!(r#"[["r",0,{}],["r",1,{}],["r",2,{}]]"#, seen(0), seen(1), seen(2))
                }
            },
        );
        let seen = |read: &Op| -> Vec<bool> {
            let micro_ops = read.value.as_list().unwrap().iter();
            micro_ops.map(|micro_op| !micro_op.as_list().unwrap()[2].is_null()).collect()
        };
        let reads: Vec<Vec<bool>> = history.oks("txn").map(seen).filter(|seen| seen.len() == 3).collect();
        let misses = |a: &[bool], b: &[bool]| (0..3).any(|key| b[key] && !a[key]);
        let is_forked = reads.iter().any(|a| reads.iter().any(|b| misses(a, b) && misses(b, a)));
        prop_assert_eq!(long_fork::check(&history).valid, Valid::from(!is_forked));
    }
}

//! Jepsen's `long-fork` checker: all readers must agree on the order in which writes became visible. Every key is
//! written once, and keys are read in groups. If two transactions read the same group, one of them must therefore see
//! every write that the other saw. Two reads that break this rule form a *fork*. Snapshot isolation prevents forks, but
//! parallel snapshot isolation does not.
//!
//! The general cycle search also finds long forks, but reports at most one per group, and only if no more severe
//! anomaly hides it.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::Serialize;

use super::phenomena::committed_reads;
use super::rw_register::unwritten_reads;
use super::transaction::{Action, Key, MicroOp, Outcome, Seen, Shape, Transactions, Version};
use crate::checker::cycles::evidence::named;
use crate::checker::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use crate::checker::{Anomaly, Valid};
use crate::history::History;

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of the long fork check. The field names are Jepsen's.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct LongForkResult {
    /// False if two reads contradict each other. Otherwise unknown if a key was written twice, or if an operation is
    /// not a transaction.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of committed read-only transactions.
    pub reads_count: usize,
    /// The number of reads that found no value for any key. Such a read cannot reveal a fork.
    pub early_read_count: usize,
    /// The number of reads that found a value for every key. Such a read cannot reveal a fork.
    pub late_read_count: usize,
    /// The index pairs of the reads that fork: each read saw a write that the other missed.
    pub forks: Vec<[usize; 2]>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// One read of a group of keys: the operation's index, and the keys for which it found a value.
struct Read {
    op: usize,
    found: FxHashSet<Key>,
}

/// Checks a history of transactions that either write one key (`[["w", k, v]]`) or read several (`[["r", k, v], …]`).
pub fn check(history: &History) -> LongForkResult {
    let (mut transactions, mut obstacles) = Transactions::read(history, Shape::Register);
    let repeated = written_twice(&transactions, &mut obstacles);
    let (attempts, _) = transactions.attempts();
    let unwritten = unwritten_reads(&transactions, &attempts);
    read_otherwise(&transactions, &repeated, &mut obstacles);
    transactions.leave_out(&repeated);
    let mut groups: BTreeMap<Vec<Key>, Vec<Read>> = BTreeMap::new();
    let (mut early, mut late) = (0, 0);
    for (_, transaction) in transactions.committed() {
        let Some((keys, found)) = read_only(transactions.micro_ops(transaction)) else { continue };
        early += usize::from(found.is_empty());
        late += usize::from(found.len() == keys.len());
        groups.entry(keys).or_default().push(Read { op: transaction.op, found });
    }
    let reads_count = groups.values().map(Vec::len).sum();
    let (mut forks, mut violations) = (Vec::new(), Vec::new());
    for reads in groups.values_mut() {
        // After sorting by the number of keys found, comparing neighbours suffices, because set inclusion is
        // transitive.
        reads.sort_by_key(|read| (read.found.len(), read.op));
        for pair in reads.windows(2) {
            if let Some(finding) = fork(&transactions, &pair[0], &pair[1]) {
                forks.push([pair[0].op, pair[1].op]);
                violations.push(finding);
            }
        }
    }
    for (a, b) in forks_between(&groups) {
        if let Some(finding) = fork(&transactions, a, b) {
            forks.push([a.op, b.op]);
            violations.push(finding);
        }
    }
    violations.sort_by_key(|finding| finding.op_index);
    keep_first(&mut violations, TOLD);
    let unjudged: Vec<Finding> =
        obstacles.iter().take(TOLD).map(|obstacle| obstacle.finding(history)).collect();
    LongForkResult {
        valid: Valid::of(&violations, &unjudged),
        reads_count,
        early_read_count: early,
        late_read_count: late,
        forks,
        violations,
        unjudged,
        warnings: unwritten,
    }
}

/// Finds forks between reads of different key groups. Both reads include the same two keys, but one read found a value
/// only for the first key, and the other only for the second. Returns at most one fork per pair of keys.
fn forks_between(groups: &BTreeMap<Vec<Key>, Vec<Read>>) -> Vec<(&Read, &Read)> {
    let mut groups_of: FxHashMap<Key, usize> = FxHashMap::default();
    groups.keys().flatten().for_each(|key| *groups_of.entry(*key).or_default() += 1);
    // For each pair of keys, the first read that found the first key and missed the second, with that read's group.
    let mut seen: BTreeMap<(Key, Key), (usize, &Read)> = BTreeMap::new();
    for (group, (keys, reads)) in groups.iter().enumerate() {
        let shared: Vec<Key> = keys.iter().copied().filter(|key| groups_of[key] > 1).collect();
        // Skip a read that found the same keys as the previous read.
        let mut last = None;
        for read in reads.iter().filter(|read| last.replace(&read.found) != Some(&read.found)) {
            let (found, missed): (Vec<Key>, Vec<Key>) =
                shared.iter().partition(|key| read.found.contains(key));
            for (found, missed) in found.iter().flat_map(|found| missed.iter().map(move |key| (*found, *key)))
            {
                seen.entry((found, missed)).or_insert((group, read));
            }
        }
    }
    let mut forks = Vec::new();
    for (&(found, missed), &(group, read)) in &seen {
        if let Some(&(other_group, other)) = seen.get(&(missed, found))
            && found < missed
            && group != other_group
        {
            forks.push(if read.op < other.op { (read, other) } else { (other, read) });
        }
    }
    forks.sort_by_key(|(read, other)| (read.op, other.op));
    forks.dedup_by_key(|(read, other)| (read.op, other.op));
    forks
}

/// Reports reads that return a different value for a key than an earlier read did, which means that the key was written
/// twice. Reports each key at most once, and skips the keys that are already in `repeated`.
fn read_otherwise(transactions: &Transactions, repeated: &FxHashSet<Key>, obstacles: &mut Vec<Unjudgeable>) {
    let mut first: FxHashMap<Key, (Version, usize)> = FxHashMap::default();
    let mut told = repeated.clone();
    for (reader, read, seen) in committed_reads(transactions) {
        let Some(&version) = transactions.elements(seen).first() else { continue };
        let (known, earlier) = *first.entry(read.key).or_insert((version, reader.op));
        if known != version && told.insert(read.key) {
            let [known, shown] = [known, version].map(|version| transactions.value(version).told());
            let key = transactions.key_value(read.key).told();
            let reason = format!(
                "reads {shown} from key {key}, and operation {earlier} read {known}; each key must be written once"
            );
            obstacles.push(Unjudgeable { kind: Anomaly::AmbiguousWrite, op: reader.op, reason });
        }
    }
}

/// Finds the keys that were, or may have been, written more than once. A read of such a key does not show which writes
/// it saw.
fn written_twice(transactions: &Transactions, obstacles: &mut Vec<Unjudgeable>) -> FxHashSet<Key> {
    let mut writer_of: FxHashMap<Key, usize> = FxHashMap::default();
    let mut repeated = FxHashSet::default();
    for (_, transaction) in transactions.iter().filter(|(_, it)| it.outcome != Outcome::Fail) {
        let micro_ops = transactions.micro_ops(transaction).iter();
        for write in micro_ops.filter(|micro_op| matches!(micro_op.action, Action::Write(_))) {
            let Some(earlier) = writer_of.insert(write.key, transaction.op) else { continue };
            if repeated.insert(write.key) {
                let key = transactions.key_value(write.key).told();
                let reason =
                    format!("writes key {key}, as operation {earlier} does; each key must be written once");
                obstacles.push(Unjudgeable { kind: Anomaly::AmbiguousWrite, op: transaction.op, reason });
            }
        }
    }
    repeated
}

/// For a read-only transaction, returns its keys in ascending order, and the keys for which it found a value.
fn read_only(micro_ops: &[MicroOp]) -> Option<(Vec<Key>, FxHashSet<Key>)> {
    let mut found = FxHashSet::default();
    for micro_op in micro_ops {
        match micro_op.action {
            Action::Write(_) => return None,
            Action::Read(Seen::Nothing) => {}
            Action::Read(_) => {
                found.insert(micro_op.key);
            }
        }
    }
    let mut keys: Vec<Key> = micro_ops.iter().map(|micro_op| micro_op.key).collect();
    keys.sort_unstable();
    keys.dedup();
    (!keys.is_empty()).then_some((keys, found))
}

/// Reports a fork if each of the two reads saw a write that the other missed.
fn fork(transactions: &Transactions, a: &Read, b: &Read) -> Option<Finding> {
    let only = |a: &Read, b: &Read| a.found.difference(&b.found).min().copied();
    let (only_a, only_b) = (only(a, b)?, only(b, a)?);
    let [key_a, key_b] = [only_a, only_b].map(|key| transactions.key_value(key).told().to_string());
    let history = transactions.history;
    let text = format!(
        "{} saw the write of key {key_a} but not that of key {key_b}; {} saw the opposite",
        named(history, a.op),
        named(history, b.op)
    );
    let parts = [(a.op, format!("saw {key_a}, not {key_b}")), (b.op, format!("saw {key_b}, not {key_a}"))];
    Some(Finding::at(Anomaly::GNonadjacentItem, &history.ops()[a.op.max(b.op)], text).involving(parts))
}

explained_by_fields!(LongForkResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::cycles::scenario::{Line, history};

    const WRITES: [Line; 2] = [(0, 10, 0, "ok", "w 1 1"), (1, 11, 1, "ok", "w 2 1")];

    fn judged(reads: &[Line]) -> LongForkResult {
        check(&history(&[&WRITES[..], reads].concat()))
    }

    #[test]
    fn readers_agree_on_the_order_of_writes() {
        let first: Line = (2, 12, 2, "ok", "r 1 1; r 2 null");
        let second: Line = (3, 13, 3, "ok", "r 2 1; r 1 null");
        let both: Line = (4, 14, 4, "ok", "r 1 1; r 2 1");
        let none: Line = (5, 15, 5, "ok", "r 1 null; r 2 null");
        let right = judged(&[first, both, none]);
        assert_eq!((right.valid, right.early_read_count, right.late_read_count), (Valid::True, 1, 1));
        let forked = judged(&[first, second, both, none]);
        assert_eq!((forked.valid, forked.forks.len()), (Valid::False, 1));
        assert_eq!(
            forked.violations[0].text,
            "operation 8 (process 2, 0.012 s) saw the write of key 1 but not that of key 2; operation 9 \
             (process 3, 0.013 s) saw the opposite"
        );
    }

    #[test]
    fn a_fork_between_keys_is_found_beside_one_that_was_written_twice() {
        let again: Line = (20, 21, 0, "ok", "w 3 1");
        let twice: Line = (22, 23, 0, "ok", "w 3 2");
        let reads: [Line; 2] =
            [(30, 31, 2, "ok", "r 1 1; r 2 null; r 3 1"), (32, 33, 3, "ok", "r 1 null; r 2 1; r 3 2")];
        assert_eq!(judged(&[again, twice]).valid, Valid::Unknown);
        assert_eq!(judged(&[again, twice, reads[0], reads[1]]).valid, Valid::False);
    }

    #[test]
    fn reads_of_different_groups_are_compared_by_what_they_share() {
        let first: Line = (2, 12, 2, "ok", "r 1 1; r 2 null");
        for second in ["r 2 1; r 1 null; r 3 null", "r 3 null; r 1 null; r 2 1"] {
            let forked = judged(&[first, (3, 13, 3, "ok", second)]);
            assert_eq!((forked.valid, forked.forks.len()), (Valid::False, 1), "{second}");
        }
        assert_eq!(judged(&[first, (3, 13, 3, "ok", "r 2 1; r 1 1; r 3 null")]).valid, Valid::True);
    }

    #[test]
    fn a_key_with_two_values_was_written_twice_and_a_value_from_nowhere_is_a_warning() {
        let reads: [Line; 2] = [(2, 12, 2, "ok", "r 1 1; r 2 null"), (20, 21, 2, "ok", "r 1 7; r 2 null")];
        assert_eq!(judged(&reads).valid, Valid::Unknown);
        let alone = judged(&reads[1..]);
        assert_eq!((alone.valid, alone.warnings.len()), (Valid::True, 1));
    }

    #[test]
    fn every_fork_is_found_whatever_lies_between() {
        let keys = ["1", "2", "3", "4"];
        let read = |seen: &[usize]| {
            let steps = keys.iter().enumerate();
            let steps =
                steps.map(|(at, key)| format!("r {key} {}", if seen.contains(&at) { "1" } else { "null" }));
            steps.collect::<Vec<_>>().join("; ")
        };
        let texts = [read(&[0]), read(&[0, 1]), read(&[0, 1, 2]), read(&[0, 1, 3]), read(&[0, 1, 2, 3])];
        let lines: Vec<Line> =
            (30..).step_by(2).zip(&texts).map(|(at, text)| (at, at + 1, at, "ok", text.as_str())).collect();
        assert_eq!(judged(&lines).forks.len(), 1);
        assert_eq!(judged(&lines[..3]).valid, Valid::True);
    }
}

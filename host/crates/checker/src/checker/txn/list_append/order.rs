//! Infers the version order of each key from the longest list that any transaction read.

use rustc_hash::FxHashMap;

use super::super::phenomena::{committed_reads, writes};
use super::super::transaction::{Action, Key, MicroOp, Outcome, Seen, Transactions, Version};
use crate::checker::cycles::evidence::{Case, Field, named};
use crate::checker::places::Places;

/// A state of one list: either empty, or ending with a particular version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// The empty list, before the first append.
    Initial(Key),
    /// The list just after this version was appended.
    After(Version),
}

impl State {
    /// The state that a read observed.
    pub(super) fn seen(read: MicroOp, transactions: &Transactions) -> State {
        let last = match read.action {
            Action::Read(seen) => transactions.elements(seen).last(),
            Action::Write(_) => None,
        };
        last.map_or(State::Initial(read.key), |version| State::After(*version))
    }
}

/// A committed, non-empty read.
#[derive(Clone, Copy)]
struct Read {
    key: Key,
    seen: Seen,
    op: usize,
}

/// The version order of every key, with the writer and the readers of each version.
pub(super) struct VersionOrders {
    of_key: Vec<Vec<Version>>,
    /// The position of each version in its key's order. A version has no entry if its position is unknown.
    place_of: Places,
    writer_of: Places,
    possible_writer_of: Places,
    /// The transactions that read state `s` are `readers[starts[s]..starts[s + 1]]`.
    starts: Vec<u32>,
    readers: Vec<u32>,
    /// Pairs of reads of the same key in which neither list is a prefix of the other.
    incompatible: Vec<(Read, Read)>,
    /// The elements that no completed transaction appended, each with a read that contains it.
    unwritten: Vec<(Read, Version)>,
}

impl VersionOrders {
    /// Infers each key's version order from its longest read.
    pub(super) fn infer(transactions: &Transactions) -> VersionOrders {
        let (starts, readers) = readers(transactions);
        let mut orders = VersionOrders {
            of_key: vec![Vec::new(); transactions.key_count()],
            place_of: Places::none(transactions.version_count()),
            writer_of: Places::none(transactions.version_count()),
            possible_writer_of: Places::none(transactions.version_count()),
            starts,
            readers,
            incompatible: Vec::new(),
            unwritten: Vec::new(),
        };
        orders.find_writers(transactions);
        orders.order_by_reads(transactions);
        orders.order_single_appends(transactions);
        orders
    }

    fn find_writers(&mut self, transactions: &Transactions) {
        for (number, transaction) in transactions.iter() {
            for version in writes(transactions.micro_ops(transaction)) {
                if transaction.outcome != Outcome::Pending {
                    self.writer_of.set(version as usize, number);
                }
                if transaction.outcome.is_possible() {
                    self.possible_writer_of.set(version as usize, number);
                }
            }
        }
    }

    fn order_by_reads(&mut self, transactions: &Transactions) {
        let read =
            |(transaction, micro_op, seen): (&super::super::transaction::Transaction, MicroOp, Seen)| Read {
                key: micro_op.key,
                seen,
                op: transaction.op,
            };
        let mut reads: Vec<Read> = committed_reads(transactions).map(read).collect();
        reads.retain(|read| !transactions.elements(read.seen).is_empty());
        reads.sort_by_key(|read| (read.key, transactions.elements(read.seen).len()));
        for of_one_key in reads.chunk_by(|a, b| a.key == b.key) {
            let broken = of_one_key.windows(2).find(|pair| {
                let [shorter, longer] = [pair[0], pair[1]].map(|read| transactions.elements(read.seen));
                !longer.starts_with(shorter)
            });
            self.incompatible.extend(broken.map(|pair| (pair[0], pair[1])));
            let longest = of_one_key[of_one_key.len() - 1];
            self.set_order(longest, transactions);
        }
    }

    fn set_order(&mut self, longest: Read, transactions: &Transactions) {
        let order = &mut self.of_key[longest.key as usize];
        for &version in transactions.elements(longest.seen) {
            if self.writer_of.get(version as usize).is_none() {
                self.unwritten.push((longest, version));
            }
            if self.place_of.get(version as usize).is_none() {
                self.place_of.set(version as usize, order.len());
                order.push(version);
            }
        }
    }

    /// The elements that were read, but that no completed transaction appended, as (key, element, index of the read).
    pub(super) fn unwritten(&self) -> impl Iterator<Item = (Key, Version, usize)> {
        self.unwritten.iter().map(|(read, version)| (read.key, *version, read.op))
    }

    /// Orders the keys that have exactly one append and no non-empty read. With a single version, the order is known
    /// without a read.
    fn order_single_appends(&mut self, transactions: &Transactions) {
        let mut appends_to: FxHashMap<Key, Vec<Version>> = FxHashMap::default();
        for (_, transaction) in transactions.iter().filter(|(_, it)| it.outcome.is_possible()) {
            for version in writes(transactions.micro_ops(transaction)) {
                appends_to.entry(transactions.key_of_version(version)).or_default().push(version);
            }
        }
        for (key, versions) in appends_to {
            let order = &mut self.of_key[key as usize];
            if let ([version], true) = (versions.as_slice(), order.is_empty()) {
                self.place_of.set(*version as usize, 0);
                order.push(*version);
            }
        }
    }

    /// The version order of each key, indexed by key number.
    pub(super) fn all(&self) -> &[Vec<Version>] {
        &self.of_key
    }

    /// The completed transaction that appended a version, regardless of its outcome.
    pub(super) fn writer(&self, version: Version) -> Option<usize> {
        self.writer_of.get(version as usize)
    }

    /// The completed transaction that appended a version. `None` if that transaction failed.
    pub(super) fn possible_writer(&self, version: Version) -> Option<usize> {
        self.possible_writer_of.get(version as usize)
    }

    /// The state of the list just before `version` was appended. If no read contains the version, this returns the last
    /// known state, because the version must follow all observed versions.
    pub(super) fn before(&self, version: Version, transactions: &Transactions) -> State {
        let key = transactions.key_of_version(version);
        match self.place_of.get(version as usize) {
            None => self.last(key),
            Some(0) => State::Initial(key),
            Some(place) => State::After(self.of_key[key as usize][place - 1]),
        }
    }

    /// Whether the version's position in its key's order is known.
    pub(super) fn was_seen(&self, version: Version) -> bool {
        self.place_of.get(version as usize).is_some()
    }

    /// The last known state of a key.
    pub(super) fn last(&self, key: Key) -> State {
        self.of_key[key as usize].last().map_or(State::Initial(key), |version| State::After(*version))
    }

    /// The committed transactions that read a state.
    pub(super) fn readers(&self, state: State) -> &[u32] {
        let state = place_of_state(state, self.of_key.len());
        &self.readers[self.starts[state] as usize..self.starts[state + 1] as usize]
    }

    /// Reports the pairs of reads that no single version order explains. The shorter read comes first.
    pub(super) fn incompatible(&self, transactions: &Transactions) -> Vec<Case> {
        let case = |(shorter, longer): &(Read, Read)| {
            let key = transactions.key_value(shorter.key).clone();
            let [left, right] = [shorter, longer].map(|read| transactions.seen_value(read.seen));
            let [first, second] = [shorter, longer].map(|read| named(transactions.history, read.op));
            let text = format!(
                "{first} read key {key} as {left}, {second} as {right}; neither is a prefix of the other",
                key = key.told(),
                left = left.told(),
                right = right.told()
            );
            let values = Field::Value(vec![left, right].into_iter().collect());
            Case { op: Some(longer.op), fields: vec![("key", Field::Value(key)), ("values", values)], text }
        };
        self.incompatible.iter().map(case).collect()
    }
}

fn place_of_state(state: State, key_count: usize) -> usize {
    match state {
        State::Initial(key) => key as usize,
        State::After(version) => key_count + version as usize,
    }
}

/// Groups the committed readers by the state that they read. Returns the `starts` and `readers` of `VersionOrders`.
fn readers(transactions: &Transactions) -> (Vec<u32>, Vec<u32>) {
    let state_count = transactions.version_count() + transactions.key_count();
    let mut pairs = Vec::new();
    let mut last_reader = Places::none(state_count);
    let mut starts = vec![0; state_count + 1];
    for (number, transaction) in transactions.committed() {
        for micro_op in transactions.micro_ops(transaction) {
            let Action::Read(_) = micro_op.action else { continue };
            let state = place_of_state(State::seen(*micro_op, transactions), transactions.key_count());
            if last_reader.set(state, number) != Some(number) {
                pairs.push((state as u32, number as u32));
                starts[state + 1] += 1;
            }
        }
    }
    for state in 0..state_count {
        starts[state + 1] += starts[state];
    }
    let mut readers = vec![0; pairs.len()];
    let mut next = starts.clone();
    for (state, number) in pairs {
        readers[next[state as usize] as usize] = number;
        next[state as usize] += 1;
    }
    (starts, readers)
}

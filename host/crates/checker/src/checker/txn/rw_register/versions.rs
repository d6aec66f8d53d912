//! Extracts each transaction's external reads and writes, and infers the version order of registers from them.

use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;

use super::super::Assumptions;
use super::super::transaction::{Action, Key, MicroOp, Outcome, Seen, Transactions, Version};
use crate::checker::cycles::evidence::{Case, Field};
use crate::checker::cycles::graph::Graph;
use crate::history::{Kind, Process, Value};

/// A short list of transaction numbers. Most versions have one writer and few readers.
type Few = SmallVec<[u32; 4]>;

/// The external reads and writes of each transaction, with an index of the committed readers and writers of each
/// version. An *external read* is a read that is the transaction's first access to its key. An *external write* is the
/// transaction's last write to a key.
pub(super) struct Externals {
    reads: Vec<(Key, Option<Version>)>,
    writes: Vec<(Key, Version)>,
    /// `ends[t]` holds the end offsets of transaction `t`'s entries in `reads` and in `writes`.
    ends: Vec<(u32, u32)>,
    writers: Vec<Few>,
    readers: Vec<Few>,
    readers_of_initial: Vec<Vec<u32>>,
    writers_of_key: Vec<Vec<u32>>,
}

impl Externals {
    pub(super) fn of(transactions: &Transactions) -> Externals {
        let mut externals = Externals {
            reads: Vec::new(),
            writes: Vec::new(),
            ends: Vec::new(),
            writers: vec![Few::new(); transactions.version_count()],
            readers: vec![Few::new(); transactions.version_count()],
            readers_of_initial: vec![Vec::new(); transactions.key_count()],
            writers_of_key: vec![Vec::new(); transactions.key_count()],
        };
        let nulled = nulled(transactions);
        for (number, transaction) in transactions.iter() {
            externals.add(transactions.micro_ops(transaction), transactions, &nulled);
            if transaction.outcome == Outcome::Ok {
                externals.index(number);
            }
        }
        externals
    }

    fn add(&mut self, micro_ops: &[MicroOp], transactions: &Transactions, nulled: &FxHashSet<Key>) {
        let mut touched = FxHashSet::default();
        let mut written = FxHashSet::default();
        for micro_op in micro_ops {
            let is_first = touched.insert(micro_op.key);
            let says_nothing = |seen: Seen| seen == Seen::Nothing && nulled.contains(&micro_op.key);
            if let (Action::Read(seen), true) = (micro_op.action, is_first)
                && !says_nothing(seen)
            {
                self.reads.push((micro_op.key, transactions.elements(seen).first().copied()));
            }
        }
        for micro_op in micro_ops.iter().rev() {
            if let Action::Write(version) = micro_op.action
                && written.insert(micro_op.key)
                && !transactions.value(version).is_null()
            {
                self.writes.push((micro_op.key, version));
            }
        }
        self.ends.push((self.reads.len() as u32, self.writes.len() as u32));
    }

    fn index(&mut self, number: usize) {
        let (reads, writes) = self.ranges(number);
        for &(key, version) in &self.reads[reads] {
            match version {
                Some(version) => self.readers[version as usize].push(number as u32),
                None => self.readers_of_initial[key as usize].push(number as u32),
            }
        }
        for &(key, version) in &self.writes[writes] {
            self.writers[version as usize].push(number as u32);
            self.writers_of_key[key as usize].push(number as u32);
        }
    }

    fn ranges(&self, number: usize) -> (std::ops::Range<usize>, std::ops::Range<usize>) {
        let (reads_from, writes_from) = if number == 0 { (0, 0) } else { self.ends[number - 1] };
        let (reads_to, writes_to) = self.ends[number];
        (reads_from as usize..reads_to as usize, writes_from as usize..writes_to as usize)
    }

    /// A transaction's external reads. A version of `None` means the initial state.
    pub(super) fn read_by(&self, number: usize) -> &[(Key, Option<Version>)] {
        &self.reads[self.ranges(number).0]
    }

    /// A transaction's external writes.
    pub(super) fn written_by(&self, number: usize) -> &[(Key, Version)] {
        &self.writes[self.ranges(number).1]
    }

    /// The committed transactions that wrote a version.
    pub(super) fn writers(&self, version: Version) -> &[u32] {
        &self.writers[version as usize]
    }

    /// The committed transactions that read a version.
    pub(super) fn readers(&self, version: Version) -> &[u32] {
        &self.readers[version as usize]
    }

    /// The committed transactions that wrote a key. All of them follow the key's initial state.
    pub(super) fn writers_of_key(&self, key: Key) -> &[u32] {
        &self.writers_of_key[key as usize]
    }

    /// The committed transactions that found a key in its initial state.
    pub(super) fn readers_of_initial(&self, key: Key) -> &[u32] {
        &self.readers_of_initial[key as usize]
    }
}

/// The keys to which any transaction wrote `null`. A read of `null` from such a key is not necessarily a read of its
/// initial state.
fn nulled(transactions: &Transactions) -> FxHashSet<Key> {
    let micro_ops = transactions.iter().flat_map(|(_, transaction)| transactions.micro_ops(transaction));
    let is_null =
        |action: Action| matches!(action, Action::Write(version) if transactions.value(version).is_null());
    micro_ops.filter(|micro_op| is_null(micro_op.action)).map(|micro_op| micro_op.key).collect()
}

/// The known order of each key's versions. Edges from the initial state are not stored, because it precedes every
/// version.
pub(super) struct VersionGraph {
    after: FxHashMap<Version, Vec<Version>>,
}

/// A state of a key. A number below `version_count` is a version. `version_count + k` is the initial state of key `k`.
type State = u32;

/// An assumption from which version order can be inferred. The variants are in the order in which Elle applies them.
#[derive(Clone, Copy)]
enum Source {
    WritesFollowReads,
    Sequential,
    Linearizable,
}

impl Source {
    fn of(assumptions: Assumptions) -> impl Iterator<Item = Source> {
        let Assumptions { writes_follow_reads, are_sequential, are_linearizable } = assumptions;
        let sources = [
            (writes_follow_reads, Source::WritesFollowReads),
            (are_sequential, Source::Sequential),
            (are_linearizable, Source::Linearizable),
        ];
        sources.into_iter().filter(|(is_assumed, _)| *is_assumed).map(|(_, source)| source)
    }

    /// The assumption's name in Elle.
    fn name(self) -> &'static str {
        match self {
            Source::WritesFollowReads => "wfr-keys",
            Source::Sequential => "sequential-keys",
            Source::Linearizable => "linearizable-keys",
        }
    }

    fn assumption(self) -> &'static str {
        match self {
            Source::WritesFollowReads => "writes follow reads in each transaction",
            Source::Sequential => "each key is sequentially consistent",
            Source::Linearizable => "each key is linearizable",
        }
    }

    /// The `(earlier, later)` pairs of states that this assumption implies.
    fn order(self, transactions: &Transactions, externals: &Externals) -> Vec<(State, State)> {
        match self {
            Source::WritesFollowReads => within_transactions(transactions, externals),
            Source::Sequential => along_processes(transactions, externals),
            Source::Linearizable => {
                in_real_time(transactions, externals).iter().map(|step| (step.before, step.after)).collect()
            }
        }
    }
}

impl VersionGraph {
    /// Infers the version order from each assumption in turn. If an assumption makes any key's order cyclic, that
    /// assumption is discarded for all keys, and each cycle is reported as an anomaly.
    pub(super) fn infer(
        transactions: &Transactions,
        externals: &Externals,
        assumptions: Assumptions,
    ) -> (VersionGraph, Vec<Case>) {
        let version_count = transactions.version_count();
        let (mut known, mut cases, mut sources) = (Vec::new(), Vec::new(), vec!["initial-state"]);
        for source in Source::of(assumptions) {
            let mut order = source.order(transactions, externals);
            order.retain(|(before, after)| before != after);
            if order.iter().any(|(_, after)| *after as usize >= version_count) {
                let every = 0..version_count as Version;
                order.extend(
                    every.map(|version| {
                        (initial(transactions, transactions.key_of_version(version)), version)
                    }),
                );
            }
            order.extend_from_slice(&known);
            let cyclic = Graph::of_pairs(version_count + transactions.key_count(), &order).components();
            sources.push(source.name());
            if cyclic.is_empty() {
                known = order;
                continue;
            }
            cases.extend(cyclic.iter().map(|states| cyclic_versions(transactions, states, source, &sources)));
            sources.pop();
        }
        known.sort_unstable();
        known.dedup();
        let mut after: FxHashMap<Version, Vec<Version>> = FxHashMap::default();
        for (before, next) in known.into_iter().filter(|(before, _)| (*before as usize) < version_count) {
            after.entry(before).or_default().push(next);
        }
        (VersionGraph { after }, cases)
    }

    /// The versions that directly followed this one.
    pub(super) fn after(&self, version: Version) -> &[Version] {
        self.after.get(&version).map_or(&[], Vec::as_slice)
    }
}

fn initial(transactions: &Transactions, key: Key) -> State {
    transactions.version_count() as State + key
}

fn within_transactions(transactions: &Transactions, externals: &Externals) -> Vec<(State, State)> {
    let mut order = Vec::new();
    for (number, _) in transactions.committed() {
        for &(key, read) in externals.read_by(number) {
            let written = externals.written_by(number).iter().find(|(written_key, _)| *written_key == key);
            if let (Some(read), Some(&(_, written))) = (read, written) {
                order.push((read, written));
            }
        }
    }
    order
}

/// A transaction's access to one key: the first and the last state of the key that it read or wrote.
#[derive(Clone, Copy)]
struct Touch {
    key: Key,
    first: State,
    last: State,
}

/// The keys that a transaction is known to have read or written. The reads of a crashed transaction are unknown, so
/// only its writes count.
fn touched(transactions: &Transactions, externals: &Externals, number: usize) -> Vec<Touch> {
    let outcome = transactions.get(number).outcome;
    let written = if outcome.is_possible() { externals.written_by(number) } else { &[] };
    let read = if outcome == Outcome::Ok { externals.read_by(number) } else { &[] };
    let state = |key: Key, version: Option<Version>| version.unwrap_or_else(|| initial(transactions, key));
    let mut touched: Vec<Touch> = read
        .iter()
        .map(|&(key, version)| Touch { key, first: state(key, version), last: state(key, version) })
        .collect();
    for &(key, version) in written {
        match touched.iter_mut().find(|touch| touch.key == key) {
            Some(touch) => touch.last = version,
            None => touched.push(Touch { key, first: version, last: version }),
        }
    }
    touched
}

fn along_processes(transactions: &Transactions, externals: &Externals) -> Vec<(State, State)> {
    let mut order = Vec::new();
    let mut last: FxHashMap<(Process, Key), State> = FxHashMap::default();
    for (number, transaction) in transactions.committed() {
        let process = transactions.history.ops()[transaction.op].process;
        for touch in touched(transactions, externals, number) {
            let before = last.insert((process, touch.key), touch.last);
            order.extend(before.map(|before| (before, touch.first)));
        }
    }
    order
}

/// Two states of a key in real-time order. One transaction left the key in state `before` and ended. Another
/// transaction began later, and its first access to the key read or wrote `after`.
pub(super) struct Succession {
    pub before: State,
    pub after: State,
    /// The completion index of the transaction that left the key in state `before`.
    pub earlier_op: usize,
    /// The completion index of the transaction that read or wrote `after`.
    pub later_op: usize,
}

/// Orders the states of each key by real time. A transaction follows every transaction on the same key that ended
/// before it began. Pairs that follow by transitivity are omitted.
pub(super) fn in_real_time(transactions: &Transactions, externals: &Externals) -> Vec<Succession> {
    let mut order = Vec::new();
    // Pairs of a completion index and the state in which that transaction left the key.
    type Ended = Vec<(usize, State)>;
    // For each key, the committed transactions that no committed transaction on that key follows yet.
    let mut ended: FxHashMap<Key, Ended> = FxHashMap::default();
    // For each transaction in progress, its key accesses and the transactions that precede each access. The map's key
    // is the transaction's completion index.
    let mut open: FxHashMap<usize, Vec<(Touch, Ended)>> = FxHashMap::default();
    for op in transactions.history.client_ops() {
        if let Some(completion) = transactions.history.completion_of(op.index) {
            let Some(number) = transactions.number_of(completion.index) else { continue };
            let touched = touched(transactions, externals, number).into_iter();
            let before = touched.map(|touch| (touch, ended.get(&touch.key).cloned().unwrap_or_default()));
            open.insert(completion.index, before.collect());
            continue;
        }
        for (touch, before) in open.remove(&op.index).unwrap_or_default() {
            order.extend(before.iter().map(|&(earlier_op, before)| Succession {
                before,
                after: touch.first,
                earlier_op,
                later_op: op.index,
            }));
            if op.kind == Kind::Ok {
                let ended = ended.entry(touch.key).or_default();
                ended.retain(|earlier| !before.contains(earlier));
                ended.push((op.index, touch.last));
            }
        }
    }
    order
}

fn cyclic_versions(transactions: &Transactions, states: &[State], source: Source, sources: &[&str]) -> Case {
    let version_count = transactions.version_count();
    let key_of = |state: State| match (state as usize).checked_sub(version_count) {
        Some(key) => key as Key,
        None => transactions.key_of_version(state),
    };
    let value_of = |state: &State| match (*state as usize) < version_count {
        true => transactions.value(*state).clone(),
        false => Value::Null,
    };
    let key = transactions.key_value(key_of(states[0])).clone();
    let mut values: Vec<Value> = states.iter().map(value_of).collect();
    values.sort_unstable();
    let scc = Value::List(values);
    let text = format!(
        "if {}, the version order of key {key} has a cycle through the values {scc}",
        source.assumption(),
        scc = scc.told(),
        key = key.told()
    );
    let sources = sources.to_vec().into();
    let fields =
        vec![("key", Field::Value(key)), ("scc", Field::Value(scc)), ("sources", Field::Value(sources))];
    Case { op: None, fields, text }
}

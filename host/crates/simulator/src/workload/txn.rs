//! The transaction generator of txn-list-append, txn-rw-register and kafka (spec §13.1), and the client that
//! both txn workloads share. Micro-operations use a few active keys, each twice as likely as the one before
//! it.

use clap::Args;
use glomers_checker::checker::txn::{Options as Models, TxnResult};
use glomers_checker::history::{History, Value};
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use super::awkward::{Slot, Visitor, items};
use super::probes::Probes;
use super::{
    Checked, Clients, Draws, Invocation, Malformed, OperationKind, Options, RPC_TIMEOUT_MS, Schema, Step,
    Workload,
};

/// The flags of the workloads that draw transactions: both of txn, and kafka.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Flags {
    /// Number of keys in use at a time (kafka, transactions).
    #[arg(long, value_name = "N", default_value_t = 10, help_heading = "Load")]
    pub key_count: usize,

    /// Maximum number of reads and writes in a transaction.
    #[arg(long, value_name = "N", default_value_t = 4, help_heading = "Load")]
    pub max_txn_length: usize,

    /// Maximum number of writes to a key (kafka, transactions).
    ///
    /// When a key has had this many writes, the clients use a new key instead.
    #[arg(long, value_name = "N", default_value_t = 16, help_heading = "Load")]
    pub max_writes_per_key: u64,

    /// Consistency models that transactions or registers must satisfy.
    ///
    /// Takes a comma-separated list. For the lin-kv workload, pass `linearizable`, or pass `durable-writes`
    /// if the store's reads may be stale.
    #[arg(long, value_name = "M,M", default_value = "strict-serializable", help_heading = "Verdict")]
    pub consistency_models: String,
}

/// The command-line names of the fields of [`Flags`].
pub(super) const FLAGS: &[&str] =
    &["key-count", "max-txn-length", "max-writes-per-key", "consistency-models"];

/// Visits the keys and values of a transaction. With `reads_lists`, a read returns a list of values.
pub(super) fn visit_field(name: &str, field: &mut Value, reads_lists: bool, visit: &mut Visitor<'_>) {
    if name != "txn" {
        return;
    }
    for micro_op in items(field) {
        let [function, key, value] = items(micro_op) else { continue };
        visit(Slot::Key, key);
        if reads_lists && function.as_str() == Some("r") {
            items(value).iter_mut().for_each(|item| visit(Slot::Value, item));
        } else {
            visit(Slot::Value, value);
        }
    }
}

/// The liveness probes of both txn workloads.
pub(super) struct TxnProbes;

impl Probes for TxnProbes {
    fn is_write(&self, f: &str, value: &Value) -> bool {
        !self.written_keys(f, value).is_empty()
    }

    fn has_keys(&self) -> bool {
        true
    }

    fn written_keys<'v>(&self, _: &str, value: &'v Value) -> Vec<&'v Value> {
        let steps = value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
        let writes = steps.filter(|step| step.first().and_then(Value::as_str) != Some("r"));
        writes.filter_map(|step| step.get(1)).collect()
    }

    fn reads(&self, keys: &[Value]) -> Vec<Invocation> {
        let steps = keys.iter().map(|key| Value::List(vec!["r".into(), key.clone(), Value::Null]));
        if keys.is_empty() { Vec::new() } else { vec![Invocation::new("txn", steps.collect::<Value>())] }
    }
}

/// One read or write in a generated transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MicroOp {
    Read {
        key: i64,
    },
    /// Writes a value. The values of each key count up from 1.
    Write {
        key: i64,
        value: i64,
    },
}

/// Generates random transactions.
#[derive(Clone, Debug)]
pub(super) struct Generator {
    /// The keys in use, from the least to the most frequently chosen.
    active: Vec<ActiveKey>,
    /// The key that replaces the next one to be retired.
    next_key: i64,
    max_txn_length: usize,
    max_writes_per_key: i64,
}

#[derive(Clone, Debug)]
struct ActiveKey {
    key: i64,
    next_value: i64,
}

impl ActiveKey {
    fn new(key: i64) -> ActiveKey {
        ActiveKey { key, next_value: 1 }
    }
}

impl Generator {
    /// Creates a generator of transactions with at most `max_txn_length` micro-operations. It ignores
    /// `flags.max_txn_length`.
    pub fn new(flags: &Flags, max_txn_length: usize) -> Generator {
        let next_key = flags.key_count as i64;
        Generator {
            active: (0..next_key).map(ActiveKey::new).collect(),
            next_key,
            max_txn_length,
            max_writes_per_key: i64::try_from(flags.max_writes_per_key).unwrap_or(i64::MAX),
        }
    }

    /// Generates the next transaction.
    pub fn transaction(&mut self, rng: &mut dyn Rng) -> Vec<MicroOp> {
        let length = rng.random_range(1..=self.max_txn_length);
        (0..length).map(|_| self.micro_op(rng)).collect()
    }

    /// The next micro-operation. A key that has had all its writes is replaced, and another micro-operation
    /// drawn.
    pub fn micro_op(&mut self, rng: &mut dyn Rng) -> MicroOp {
        loop {
            let is_read = rng.random();
            let slot = self.slot(rng);
            let ActiveKey { key, next_value: value } = self.active[slot];
            if is_read {
                return MicroOp::Read { key };
            }
            if value <= self.max_writes_per_key {
                self.active[slot].next_value += 1;
                return MicroOp::Write { key, value };
            }
            self.active[slot] = ActiveKey::new(self.next_key);
            self.next_key += 1;
        }
    }

    /// Advances the generator past an invocation's keys and values, so that operations generated after a
    /// replayed schedule do not reuse them.
    pub fn note(&mut self, invocation: &Invocation) {
        for step in invocation.value.as_list().unwrap_or_default() {
            let Some([_, key, value]) = step.as_list() else { continue };
            let key = key.as_i64().or_else(|| key.as_str()?.parse().ok());
            let (Some(key), Some(value)) = (key, value.as_i64()) else { continue };
            match self.active.iter_mut().find(|active| active.key == key) {
                Some(active) => active.next_value = active.next_value.max(value.saturating_add(1)),
                None => self.next_key = self.next_key.max(key.saturating_add(1)),
            }
        }
    }

    /// Draws an active key, with the same distribution as for a micro-operation.
    pub fn key(&self, rng: &mut dyn Rng) -> i64 {
        self.active[self.slot(rng)].key
    }

    /// Draws an index into the active keys: the last with probability about 1/2, the one before it with 1/4,
    /// and so on.
    fn slot(&self, rng: &mut dyn Rng) -> usize {
        loop {
            let from_the_end = rng.next_u64().trailing_zeros() as usize;
            if from_the_end < self.active.len() {
                return self.active.len() - 1 - from_the_end;
            }
        }
    }
}

/// The parts that differ between txn-list-append and txn-rw-register.
pub(super) struct Dialect {
    /// The name of the micro-operation that writes.
    pub write: &'static str,
    pub operations: &'static [OperationKind],
    pub reply: &'static Schema,
    pub check: fn(&History, &Models) -> TxnResult,
}

impl Dialect {
    /// Creates the workload. Fails if a consistency model is unknown.
    pub fn begin(&'static self, options: &Options) -> Result<Box<dyn Workload>, String> {
        let flags = &options.flags.txn;
        let models =
            flags.consistency_models.parse().map_err(|error| format!("--consistency-models: {error}"))?;
        Ok(Box::new(Transactions {
            dialect: self,
            generator: Generator::new(flags, flags.max_txn_length),
            models,
        }))
    }
}

struct Transactions {
    dialect: &'static Dialect,
    generator: Generator,
    models: Models,
}

impl Workload for Transactions {
    fn operations(&self) -> &[OperationKind] {
        self.dialect.operations
    }

    fn clients(&self) -> Clients {
        Clients { reusable: true, timeout_ms: RPC_TIMEOUT_MS, maps_errors: true }
    }

    fn next(&mut self, _worker: usize, _elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        Some(invocation(self.dialect.write, self.generator.transaction(rng)))
    }

    fn begin(&mut self, _worker: usize, invocation: &Invocation) -> Step {
        self.generator.note(invocation);
        request(invocation)
    }

    fn reply(&mut self, _worker: usize, _invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        self.dialect.reply.accept(body).map(Step::Ok)
    }

    fn check(&self, history: &History) -> Checked {
        let result = (self.dialect.check)(history, &self.models);
        Checked::new(result.valid, &result)
    }
}

/// Builds a `txn` invocation. `write` is the name of its write micro-operation.
fn invocation(write: &str, micro_ops: Vec<MicroOp>) -> Invocation {
    let value = |micro_op| match micro_op {
        MicroOp::Read { key } => Value::List(vec!["r".into(), key.into(), Value::Null]),
        MicroOp::Write { key, value } => Value::List(vec![write.into(), key.into(), value.into()]),
    };
    Invocation::new("txn", micro_ops.into_iter().map(value).collect::<Value>())
}

/// Builds the request that carries a transaction.
fn request(invocation: &Invocation) -> Step {
    Step::Request(format!(r#"{{"type":"txn","txn":{}}}"#, invocation.value))
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::super::simulation::{Answer, options};
    use super::*;

    /// Builds a `txn_ok` reply, in which `result(f, key, argument)` gives the value of each micro-operation.
    pub fn replied(request: &Value, mut result: impl FnMut(&str, i64, &Value) -> Value) -> Answer {
        let micro_op = |micro_op: &Value| {
            let [f, key, argument] = micro_op.as_list().unwrap() else { panic!("a triple, not {micro_op}") };
            let result = result(f.as_str().unwrap(), key.as_i64().unwrap(), argument);
            Value::List(vec![f.clone(), key.clone(), result])
        };
        let txn: Value = request.get("txn").unwrap().as_list().unwrap().iter().map(micro_op).collect();
        Answer::Reply(format!(r#"{{"type":"txn_ok","txn":{txn}}}"#))
    }

    fn flags() -> Flags {
        options().flags.txn
    }

    fn transactions(flags: &Flags, count: usize, seed: u64) -> Vec<Vec<MicroOp>> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut generator = Generator::new(flags, flags.max_txn_length);
        (0..count).map(|_| generator.transaction(&mut rng)).collect()
    }

    fn key_of(micro_op: &MicroOp) -> i64 {
        match *micro_op {
            MicroOp::Read { key } | MicroOp::Write { key, .. } => key,
        }
    }

    #[test]
    fn lengths_are_uniform_from_one_to_the_maximum() {
        let mut counts = [0; 5];
        for transaction in transactions(&flags(), 4_000, 0) {
            counts[transaction.len()] += 1;
        }
        assert_eq!(counts[0], 0);
        assert!(counts[1..].iter().all(|count| (900..1_100).contains(count)), "{counts:?}");
    }

    #[test]
    fn half_the_micro_operations_write() {
        let all = transactions(&flags(), 4_000, 0).concat();
        let writes = all.iter().filter(|micro_op| matches!(micro_op, MicroOp::Write { .. })).count();
        assert!((45..55).contains(&(writes * 100 / all.len())), "{writes} of {}", all.len());
    }

    #[test]
    fn each_key_is_twice_as_hot_as_the_one_before() {
        let flags = Flags { key_count: 4, max_writes_per_key: u64::MAX, ..flags() };
        let mut counts = [0; 4];
        for micro_op in transactions(&flags, 6_000, 0).concat() {
            counts[key_of(&micro_op) as usize] += 1;
        }
        let fifteenths = counts.map(|count| (count * 15 + 7_500) / 15_000);
        assert_eq!(fifteenths, [1, 2, 4, 8], "{counts:?}");
    }

    #[test]
    fn values_of_a_key_count_from_one_to_the_maximum() {
        let flags = Flags { max_writes_per_key: 7, ..flags() };
        let mut values_of: BTreeMap<i64, Vec<i64>> = BTreeMap::new();
        for micro_op in transactions(&flags, 1_000, 0).concat() {
            if let MicroOp::Write { key, value } = micro_op {
                values_of.entry(key).or_default().push(value);
            }
        }
        assert!(values_of.values().all(|values| values.len() <= 7));
        assert!(values_of.values().all(|values| values.iter().copied().eq(1..=values.len() as i64)));
        assert!(values_of.len() > 100);
    }

    #[test]
    fn a_retired_key_is_replaced_in_its_place_and_never_comes_back() {
        let flags = Flags { key_count: 3, max_writes_per_key: 2, ..flags() };
        let mut generator = Generator::new(&flags, 1);
        let mut rng = ChaCha8Rng::seed_from_u64(0);
        let mut active = [0, 1, 2];
        for _ in 0..500 {
            let key = key_of(&generator.micro_op(&mut rng));
            let highest = *active.iter().max().unwrap();
            for (slot, ActiveKey { key, .. }) in generator.active.iter().enumerate() {
                assert!(*key == active[slot] || *key > highest, "{active:?} {:?}", generator.active);
                active[slot] = *key;
            }
            assert!(active.contains(&key));
        }
        assert!(active.iter().all(|key| *key > 50), "{active:?}");
    }

    #[test]
    fn a_single_key_is_replaced_too() {
        let flags = Flags { key_count: 1, max_writes_per_key: 1, ..flags() };
        let writes: Vec<MicroOp> = transactions(&flags, 50, 0)
            .concat()
            .into_iter()
            .filter(|micro_op| matches!(micro_op, MicroOp::Write { .. }))
            .collect();
        let expected = (0..writes.len() as i64).map(|key| MicroOp::Write { key, value: 1 });
        assert!(writes.iter().copied().eq(expected));
    }

    #[test]
    fn the_seed_decides_everything() {
        assert_eq!(transactions(&flags(), 100, 5), transactions(&flags(), 100, 5));
        assert_ne!(transactions(&flags(), 100, 5), transactions(&flags(), 100, 6));
    }
}

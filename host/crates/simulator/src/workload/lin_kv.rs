//! The `lin-kv` workload: a linearizable key-value store (spec §9.7). Each group of workers uses one key at a
//! time, and each key's history is checked independently. The weaker [level](RegisterLevel) has its own
//! generator and checker.

mod durable;
mod fresh_keys;
mod level;

use clap::Args;
use glomers_checker::checker::linear::{self, Budget};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::history::{History, Kind, Op, Value};
use rand::RngExt;
use serde::{Deserialize, Serialize};

use self::fresh_keys::FreshKeys;
use super::awkward::{Layout, Slot};
use super::probes::Probes;
use super::reply::Type;
use super::{
    Checked, Clients, Descriptor, Draws, Invocation, Malformed, OperationKind, Options, Schema, Step,
    Workload,
};

pub use self::level::RegisterLevel;

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    flags: &["values", "consistency-models"],
    awkward_values: Some(Layout {
        depth: 1,
        visit_field: |name, field, visit| match name {
            "key" => visit(Slot::Key, field),
            "value" | "from" | "to" => visit(Slot::Value, field),
            _ => {}
        },
    }),
    ..Descriptor::new("lin-kv", &RegisterProbes(RegisterLevel::Linearizable), |options| {
        Ok(Box::new(LinKv::new(options)?))
    })
};

/// The minimum client timeout. The timeout is otherwise ten times the mean latency.
const MIN_TIMEOUT_MS: u64 = 1_000;

/// A group moves to a new key once more logical processes than this have used its key, because checking would
/// become too expensive. Maelstrom counts the group's 2n workers towards the limit, so it generates no load
/// for 11 or more nodes. Here the limit rises to 2n in that case.
const PROCESSES_PER_KEY: usize = 20;

/// A key that is too large for the load to reach, so that a probe can write it without affecting the checks.
const SPARE_KEY: i64 = 1_000_000;

/// The flags of this workload.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Flags {
    /// Number of distinct values that lin-kv clients write.
    ///
    /// With more values, the checker detects a wrong read more easily, but fewer compare-and-sets succeed.
    #[arg(long, value_name = "N", default_value_t = 5, help_heading = "Load",
        value_parser = clap::value_parser!(i64).range(1..))]
    pub values: i64,
}

static OPERATIONS: [OperationKind; 3] = [
    OperationKind::reading("read", Type::Tuple(&[Type::Any, Type::Null])),
    OperationKind::writing("write", Type::Tuple(&[Type::Any, Type::Any])),
    OperationKind::writing("cas", Type::Tuple(&[Type::Any, Type::Tuple(&[Type::Any, Type::Any])])),
];

static READ_OK: Schema = Schema::with("read_ok", "value", Type::Any);
static WRITE_OK: Schema = Schema::acknowledgement("write_ok");
static CAS_OK: Schema = Schema::acknowledgement("cas_ok");

struct RegisterProbes(RegisterLevel);

impl Probes for RegisterProbes {
    fn may_repeat(&self, invocation: &Invocation) -> bool {
        self.0 == RegisterLevel::Linearizable || invocation.f == "read"
    }

    fn has_keys(&self) -> bool {
        true
    }

    fn written_keys<'v>(&self, f: &str, value: &'v Value) -> Vec<&'v Value> {
        value.as_list().and_then(<[_]>::first).filter(|_| f != "read").into_iter().collect()
    }

    fn reads(&self, keys: &[Value]) -> Vec<Invocation> {
        keys.iter().map(|key| Invocation::new("read", vec![key.clone(), Value::Null])).collect()
    }

    /// No separate convergence check is needed: linearizability implies convergence, and the final reads of
    /// `durable-writes` check it.
    fn convergent_read(&self, _: &[Value]) -> Option<Invocation> {
        None
    }

    /// Adapts a write to a sparse load. All writes use key 0 so that they can conflict, and a `cas` expects
    /// the last value so that it can succeed.
    fn sparse_write(&self, write: Invocation, last: &mut Option<Value>) -> Option<Invocation> {
        if self.0 == RegisterLevel::DurableWrites {
            return Some(write);
        }
        let argument = write.value.as_list()?.get(1)?;
        let (value, swapped) = match argument.as_list() {
            // Half of the generator's `cas` operations become writes, which depend on no earlier outcome.
            Some([from, to]) => (to, last.take().filter(|_| from.as_i64().is_some_and(|from| from % 2 == 0))),
            _ => (argument, None),
        };
        *last = Some(value.clone());
        Some(match swapped {
            Some(from) => Invocation::new("cas", vec![Value::Int(0), Value::List(vec![from, value.clone()])]),
            None => Invocation::new("write", vec![Value::Int(0), value.clone()]),
        })
    }

    fn variant(&self, flags: &super::Flags) -> Option<&'static dyn Probes> {
        let is_weaker = RegisterLevel::named(&flags.txn.consistency_models)? == RegisterLevel::DurableWrites;
        is_weaker.then_some(&RegisterProbes(RegisterLevel::DurableWrites))
    }

    fn is_optional(&self, f: &str) -> bool {
        f == "cas"
    }

    fn substitute(&self, invocation: &Invocation) -> Option<Invocation> {
        let [key, argument] = invocation.value.as_list().filter(|_| invocation.f == "cas")? else {
            return None;
        };
        Some(Invocation::new("write", vec![key.clone(), argument.as_list()?.last()?.clone()]))
    }

    fn may_allow_stale_reads(&self) -> bool {
        self.0 == RegisterLevel::Linearizable
    }

    fn has_final_reads(&self) -> bool {
        self.0 == RegisterLevel::DurableWrites
    }

    fn unsettled_keys(&self, history: &History) -> Vec<Value> {
        durable::unsettled_keys(history)
    }

    fn spare_write(&self, number: i64) -> Option<Invocation> {
        Some(Invocation::new("write", keyed(SPARE_KEY, number)))
    }
}

pub(super) struct LinKv {
    timeout_ms: u64,
    /// The exclusive upper bound of generated values, which start at 0.
    values: i64,
    /// The number of read-only workers in a group, one for each node. A group has equally many writers.
    readers: usize,
    groups: Vec<Group>,
    next_key: i64,
    /// The load of the level `durable-writes`, which replaces the groups' keys.
    fresh_keys: Option<FreshKeys>,
}

/// Workers that share a key.
struct Group {
    key: i64,
    /// The number of logical processes that the group has had since it moved to this key.
    processes: usize,
}

impl LinKv {
    /// Fails if the workers cannot be divided into groups of twice the number of nodes.
    pub fn new(options: &Options) -> Result<LinKv, String> {
        let (nodes, concurrency) = (options.nodes.len(), options.concurrency);
        let group_size = 2 * nodes;
        if !concurrency.is_multiple_of(group_size) {
            return Err(format!(
                "lin-kv needs two workers per node for each key: with {nodes} nodes, --concurrency \
                 must be a positive multiple of {group_size}, such as 2n, not {concurrency}"
            ));
        }
        let keys = (concurrency / group_size) as i64;
        let (level, values) =
            (RegisterLevel::of(&options.flags.txn.consistency_models)?, options.flags.lin_kv.values);
        Ok(LinKv {
            values,
            fresh_keys: (level == RegisterLevel::DurableWrites).then(|| FreshKeys::new(values)),
            timeout_ms: options.latency_ms.saturating_mul(10).max(MIN_TIMEOUT_MS),
            readers: nodes,
            groups: (0..keys).map(|key| Group { key, processes: group_size }).collect(),
            next_key: keys,
        })
    }

    fn group_size(&self) -> usize {
        2 * self.readers
    }

    /// Returns the key of a worker's group. The group first moves to a new key if it has had too many
    /// processes.
    fn key_for(&mut self, worker: usize) -> i64 {
        let group_size = self.group_size();
        let group = &mut self.groups[worker / group_size];
        if group.processes > PROCESSES_PER_KEY.max(group_size) {
            *group = Group { key: self.next_key, processes: group_size };
            self.next_key += 1;
        }
        group.key
    }
}

/// Builds the `[key, argument]` pair that a history uses as an operation's value.
fn keyed(key: i64, value: impl Into<Value>) -> Value {
    Value::List(vec![Value::Int(key), value.into()])
}

impl Workload for LinKv {
    fn operations(&self) -> &[OperationKind] {
        &OPERATIONS
    }

    fn clients(&self) -> Clients {
        Clients { reusable: true, timeout_ms: self.timeout_ms, maps_errors: true }
    }

    fn next(&mut self, worker: usize, _elapsed_ms: u64, rng: &mut Draws) -> Option<Invocation> {
        let is_reader = worker % self.group_size() < self.readers;
        if let Some(keys) = &mut self.fresh_keys {
            return Some(if is_reader { keys.read(rng) } else { keys.write(rng) });
        }
        let key = self.key_for(worker);
        if is_reader {
            return Some(Invocation::new("read", keyed(key, Value::Null)));
        }
        let is_write = rng.random_ratio(1, 3);
        let mut value = || rng.random_range(0..self.values);
        Some(match is_write {
            true => Invocation::new("write", keyed(key, value())),
            false => Invocation::new("cas", keyed(key, vec![value(), value()])),
        })
    }

    fn begin(&mut self, _worker: usize, invocation: &Invocation) -> Step {
        let [key, argument] = invocation.value.as_list().unwrap_or_default() else {
            unreachable!("lin-kv made the invocation {invocation:?}")
        };
        Step::Request(match (&*invocation.f, argument.as_list()) {
            ("cas", Some([from, to])) => format!(r#"{{"type":"cas","key":{key},"from":{from},"to":{to}}}"#),
            ("write", _) => format!(r#"{{"type":"write","key":{key},"value":{argument}}}"#),
            _ => format!(r#"{{"type":"read","key":{key}}}"#),
        })
    }

    fn reply(&mut self, _worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed> {
        match &*invocation.f {
            "read" => {
                let key =
                    invocation.value.as_list().and_then(|pair| pair.first()).cloned().unwrap_or_default();
                Ok(Step::Ok(Value::List(vec![key, READ_OK.accept(body)?])))
            }
            "write" => WRITE_OK.accept(body).map(|_| Step::Ok(invocation.value.clone())),
            _ => CAS_OK.accept(body).map(|_| Step::Ok(invocation.value.clone())),
        }
    }

    /// Tracks the use of keys. An unknown outcome starts a new logical process, which counts towards the
    /// key's limit.
    fn observe(&mut self, worker: usize, completion: &Op) {
        if let Some(keys) = &mut self.fresh_keys {
            keys.observe(completion);
        } else if completion.kind == Kind::Info {
            let group_size = self.group_size();
            self.groups[worker / group_size].processes += 1;
        }
    }

    fn check(&self, history: &History) -> Checked {
        if self.fresh_keys.is_some() {
            return durable::check(history);
        }
        let result = linear::check(history, &Budget::default());
        Checked::new(result.valid, &result)
    }

    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        // Under `durable-writes`, an error may result from a legitimately stale read.
        if self.fresh_keys.is_some() {
            Vec::new()
        } else {
            linear::check_negative_replies(history, &Budget::default())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use glomers_checker::checker::Valid;
    use glomers_checker::history::Process;

    use super::super::named;
    use super::super::simulation::{Answer, Simulation, options};
    use super::*;

    fn serve(store: &mut HashMap<i64, Value>, request: &Value) -> Answer {
        let field = |name| request.get(name).cloned().unwrap();
        let key = field("key").as_i64().unwrap();
        match request.get("type").and_then(Value::as_str).unwrap() {
            "write" => {
                store.insert(key, field("value"));
                Answer::Reply(r#"{"type":"write_ok"}"#.to_owned())
            }
            "read" => match store.get(&key) {
                Some(value) => Answer::Reply(format!(r#"{{"type":"read_ok","value":{value}}}"#)),
                None => Answer::Error,
            },
            _ => match store.get_mut(&key) {
                Some(value) if *value == field("from") => {
                    *value = field("to");
                    Answer::Reply(r#"{"type":"cas_ok"}"#.to_owned())
                }
                Some(_) => Answer::Error,
                None => Answer::Error,
            },
        }
    }

    fn honest(seed: u64, concurrency: usize) -> Simulation {
        let mut store = HashMap::new();
        let options = Options { concurrency, ..options() };
        Simulation::with("lin-kv", options, seed).run(600, |_, request| serve(&mut store, request))
    }

    fn nodes(count: usize) -> Vec<String> {
        (0..count).map(|number| format!("n{number}")).collect()
    }

    #[test]
    fn concurrency_must_be_a_multiple_of_twice_the_nodes() {
        for concurrency in [3, 5, 7, 9] {
            let error = named("lin-kv", &Options { concurrency, ..options() }).err().unwrap();
            assert!(error.contains("3 nodes, --concurrency must be a positive multiple of 6"), "{error}");
        }
        assert!(named("lin-kv", &Options { concurrency: 12, ..options() }).is_ok());
    }

    #[test]
    fn half_of_a_group_reads_and_the_other_half_writes_once_and_swaps_twice() {
        let simulation = honest(1, 12);
        let mut counts: HashMap<(bool, &str), usize> = HashMap::new();
        for op in simulation.history().invocations() {
            let Process::Client(process) = op.process else { panic!("a client") };
            *counts.entry((process % 6 < 3, &op.f)).or_default() += 1;
            let key = op.value.as_list().unwrap()[0].as_i64().unwrap();
            assert_eq!(key, (process % 12 / 6) as i64);
        }
        assert_eq!(counts.len(), 3);
        assert!((260..340).contains(&counts[&(true, "read")]), "{counts:?}");
        assert!((70..130).contains(&counts[&(false, "write")]), "{counts:?}");
        assert!((160..240).contains(&counts[&(false, "cas")]), "{counts:?}");
    }

    #[test]
    fn requests_are_maelstrom_s() {
        let requests = honest(1, 6).requests;
        for request in [
            r#"{"type":"read","key":0}"#,
            r#"{"type":"write","key":0,"value":3}"#,
            r#"{"type":"cas","key":0,"from":3,"to":1}"#,
        ] {
            assert!(requests.iter().any(|sent| sent == request), "{request}");
        }
    }

    #[test]
    fn a_key_is_left_after_twenty_processes() {
        let silent = Simulation::of("lin-kv").run(200, |_, _| Answer::Silence);
        let mut crashes_of: HashMap<i64, usize> = HashMap::new();
        for op in silent.history().completions().filter(|op| op.kind == Kind::Info) {
            *crashes_of.entry(op.value.as_list().unwrap()[0].as_i64().unwrap()).or_default() += 1;
        }
        // A key starts with the group's six processes, and each unanswered write adds one, up to the limit.
        assert!(crashes_of.len() > 3);
        assert!((0..3).all(|key| crashes_of[&key] == 21 - 6), "{crashes_of:?}");
    }

    #[test]
    fn many_nodes_have_a_workload_too() {
        let options = Options { nodes: nodes(11), concurrency: 22, ..options() };
        let mut store = HashMap::new();
        let simulation =
            Simulation::with("lin-kv", options, 0).run(50, |_, request| serve(&mut store, request));
        assert_eq!(simulation.history().invocations().count(), 50);
        assert!(simulation.history().invocations().all(|op| op.value.as_list().unwrap()[0] == Value::Int(0)));
    }

    #[test]
    fn clients_wait_ten_latencies_but_at_least_a_second() {
        let timeout =
            |latency_ms| named("lin-kv", &Options { latency_ms, ..options() }).unwrap().clients().timeout_ms;
        assert_eq!((timeout(0), timeout(100), timeout(250)), (1_000, 1_000, 2_500));
    }

    #[test]
    fn an_atomic_map_is_valid() {
        for seed in 0..5 {
            assert_eq!(honest(seed, 12).check().valid, Valid::True);
        }
    }

    #[test]
    fn a_stale_read_is_invalid_and_reported() {
        let (mut store, mut stale) = (HashMap::new(), HashMap::new());
        let simulation = Simulation::of("lin-kv").run(300, |node, request| {
            let is_stale_read = node == 2 && request.get("type").and_then(Value::as_str) == Some("read");
            let answer = serve(if is_stale_read { &mut stale } else { &mut store }, request);
            // Node 2 reads from a replica that catches up only when node 0 handles a request.
            if node == 0 {
                stale.clone_from(&store);
            }
            answer
        });
        let checked = simulation.check();
        assert_eq!(checked.valid, Valid::False);
        assert!(checked.violations[0].text.contains("key 0"), "{}", checked.violations[0].text);
    }

    #[test]
    fn an_operation_on_a_missing_key_fails() {
        let simulation = Simulation::of("lin-kv").run(30, |_, _| Answer::Error);
        assert!(simulation.history().completions().all(|op| op.kind == Kind::Fail));
    }
}

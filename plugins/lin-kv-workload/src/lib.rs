//! The host's built-in `lin-kv` workload, reimplemented as a component. It generates the same operations from
//! the same seed, and reaches the same verdicts with a register model.
//!
//! Each group of workers uses one key. Half of a group reads, and the other half issues writes and
//! compare-and-sets. A group moves to a new key after too many indeterminate operations, because they make
//! the linearizability check expensive.

use std::time::Duration;

use guest_sdk::workload::{
    Check, Clients, Context, Description, Draws, Entry, Kind, Model, Reply, Step, Workload,
};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PROCESSES_PER_KEY: usize = 20;

struct LinKv {
    timeout: Duration,
    values: i64,
    readers: usize,
    /// For each group of workers, its current key and the number of client processes that have used that key.
    groups: Vec<(i64, usize)>,
    next_key: i64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Read(Value, ()),
    Write(Value, Value),
    Cas(Value, [Value; 2]),
}

impl Workload for LinKv {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new()
            .read("read")
            .write("write")
            .write("cas")
            .option("values", "the number of distinct values that clients write", "5")
            .check("registers", Check::Linearizable)
    }

    fn start(context: &Context) -> Result<LinKv, String> {
        let (readers, group) = (context.nodes.len(), 2 * context.nodes.len());
        if !context.workers.is_multiple_of(group) {
            return Err(
                "each key needs two workers per node; pass --concurrency 2n, 4n, and so on".to_owned()
            );
        }
        let keys = (context.workers / group) as i64;
        Ok(LinKv {
            timeout: (10 * context.latency).max(Duration::from_secs(1)),
            values: context.option("values")?,
            readers,
            groups: (0..keys).map(|key| (key, group)).collect(),
            next_key: keys,
        })
    }

    fn clients(&self) -> Clients {
        Clients { timeout: self.timeout, are_reusable: true, map_errors: true }
    }

    fn next(&mut self, worker: usize, _: Duration, draws: &mut Draws) -> Option<Operation> {
        let size = 2 * self.readers;
        let group = &mut self.groups[worker / size];
        if group.1 > PROCESSES_PER_KEY.max(size) {
            *group = (self.next_key, size);
            self.next_key += 1;
        }
        let key = json!(group.0);
        if worker % size < self.readers {
            return Some(Operation::Read(key, ()));
        }
        let is_write = draws.random_ratio(1, 3);
        let mut value = || json!(draws.random_range(0..self.values));
        Some(if is_write { Operation::Write(key, value()) } else { Operation::Cas(key, [value(), value()]) })
    }

    fn begin(&mut self, _: usize, operation: &Operation) -> Step {
        Step::request(&match operation {
            Operation::Read(key, ()) => json!({"type": "read", "key": key}),
            Operation::Write(key, value) => json!({"type": "write", "key": key, "value": value}),
            Operation::Cas(key, [from, to]) => json!({"type": "cas", "key": key, "from": from, "to": to}),
        })
    }

    fn reply(&mut self, _: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
        Ok(match operation {
            Operation::Read(key, ()) => Step::ok(&(key, reply.field::<Value>("read_ok", "value")?)),
            Operation::Write(key, value) => {
                reply.acknowledges("write_ok")?;
                Step::ok(&(key, value))
            }
            Operation::Cas(key, values) => {
                reply.acknowledges("cas_ok")?;
                Step::ok(&(key, values))
            }
        })
    }

    fn observe(&mut self, worker: usize, completion: &Entry) {
        if completion.kind == Kind::Info {
            self.groups[worker / (2 * self.readers)].1 += 1;
        }
    }
}

/// Models one register per key, initially `null`. A read of `null` is always accepted, as in Maelstrom.
impl Model for LinKv {
    type State = Value;

    fn part(&self, operation: &Operation) -> Value {
        let (Operation::Read(key, _) | Operation::Write(key, _) | Operation::Cas(key, _)) = operation;
        key.clone()
    }

    fn initial(&self, _: &Value) -> Value {
        Value::Null
    }

    fn step(&self, state: Value, operation: &Operation, seen: Option<&Value>) -> Vec<(Value, Value)> {
        match operation {
            Operation::Read(key, ()) => {
                let nothing = json!([key, null]);
                let result = if seen == Some(&nothing) { nothing } else { json!([key, state]) };
                vec![(state, result)]
            }
            Operation::Write(key, value) => vec![(value.clone(), json!([key, value]))],
            Operation::Cas(key, [from, to]) if state == *from => vec![(to.clone(), json!([key, [from, to]]))],
            Operation::Cas(..) => Vec::new(),
        }
    }
}

guest_sdk::export_workload!(LinKv, model);

//! Operations that the simulator chooses itself: liveness probes, and the sparse load of rounds. Both need to know which
//! operations write and which read observes a write. That is known for the built-in workloads; a workload component's
//! operations are taken as it generates them.

use super::{Definition, Draws, Invocation, Workload};
use crate::history::Value;

/// Operations drawn in search of a write or a read before any will do.
const MAX_DRAWS: usize = 16;

/// The most keys that one read covers.
const MAX_KEYS: usize = 8;

/// Values from here on are above any that the load writes.
const FRESH_VALUES: i64 = 1_000_000_000;

/// How a built-in workload stores data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Data {
    /// Registers, one per operation: `[key, argument]`.
    Registers,
    /// Transactions: `[[f, key, argument], …]`.
    Transactions,
    /// One eventually consistent set.
    Set,
    /// One eventually consistent counter.
    Counter,
    /// Append-only logs.
    Logs,
    /// Nothing, or unknown.
    Opaque,
}

impl Data {
    pub fn of(workload: &Definition) -> Data {
        match workload {
            Definition::BuiltIn("lin-kv") => Data::Registers,
            Definition::BuiltIn("txn-list-append" | "txn-rw-register") => Data::Transactions,
            Definition::BuiltIn("broadcast" | "g-set") => Data::Set,
            Definition::BuiltIn("g-counter" | "pn-counter") => Data::Counter,
            Definition::BuiltIn("kafka") => Data::Logs,
            _ => Data::Opaque,
        }
    }

    /// Whether an operation changes the data. An unknown one may.
    pub fn is_write(self, f: &str, value: &Value) -> bool {
        match self {
            Data::Transactions => self.written_keys(f, value).next().is_some(),
            Data::Logs => f == "send",
            _ => f != "read",
        }
    }

    /// The keys that an operation writes.
    pub fn written_keys<'v>(self, f: &str, value: &'v Value) -> impl Iterator<Item = &'v Value> + use<'v> {
        let parts = value.as_list().unwrap_or_default();
        let register = parts.first().filter(|_| self == Data::Registers && f != "read");
        let steps = parts.iter().filter(move |_| self == Data::Transactions).filter_map(Value::as_list);
        let writes = steps.filter(|step| step.first().and_then(Value::as_str) != Some("r"));
        register.into_iter().chain(writes.filter_map(|step| step.get(1)))
    }

    /// Reads that observe the last of these keys, or the whole data if it has no keys.
    pub fn reads(self, keys: &[Value]) -> Vec<Invocation> {
        let keys = keys[keys.len().saturating_sub(MAX_KEYS)..].iter().cloned();
        match self {
            Data::Registers => keys.map(|key| Invocation::new("read", vec![key, Value::Null])).collect(),
            Data::Transactions if keys.len() > 0 => {
                let steps = keys.map(|key| Value::List(vec!["r".into(), key, Value::Null]));
                vec![Invocation::new("txn", steps.collect::<Value>())]
            }
            Data::Set | Data::Counter => vec![Invocation::new("read", Value::Null)],
            _ => Vec::new(),
        }
    }

    /// The result of a read in a form that is equal on replicas that agree.
    pub fn normalize(self, result: &Value) -> String {
        let (Data::Set, Some(elements)) = (self, result.as_list()) else { return result.to_string() };
        let mut elements: Vec<String> = elements.iter().map(Value::to_string).collect();
        elements.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
        elements.dedup();
        format!("[{}]", elements.join(","))
    }

    /// Makes a probe's write add something that no node has, so that it has to be replicated.
    pub fn freshen(self, write: &mut Invocation) {
        match (self, write.value.as_i64()) {
            (Data::Set, Some(element)) => write.value = Value::Int(FRESH_VALUES + element),
            (Data::Counter, Some(0)) => write.value = Value::Int(1),
            _ => {}
        }
    }
}

/// Moves a key to the end of a list of keys.
pub(crate) fn touch(keys: &mut Vec<Value>, key: &Value) {
    keys.retain(|other| other != key);
    keys.push(key.clone());
}

/// Generates single writes and the reads that observe them.
#[derive(Debug, Default)]
pub(crate) struct SparseLoad {
    /// The keys written so far, the latest last.
    keys: Vec<Value>,
    /// The value that was last written to the register.
    register: Option<Value>,
}

impl SparseLoad {
    /// A write or a read for one of these workers, if the workload has an operation for any.
    pub fn next(
        &mut self,
        (data, workload): (Data, &mut dyn Workload),
        is_write: bool,
        workers: &[usize],
        elapsed_ms: u64,
        draws: &mut Draws,
    ) -> Option<(usize, Invocation)> {
        let first = *workers.first()?;
        if !is_write && let Some(read) = data.reads(&self.keys).pop() {
            return Some((first, read));
        }
        // A component may rely on every operation that it generates being run.
        let is_wanted = |op: &Invocation| data == Data::Opaque || data.is_write(&op.f, &op.value) == is_write;
        let mut drawn = workers.iter().cycle().take(MAX_DRAWS);
        let (worker, mut invocation) = drawn.find_map(|worker| {
            Some((*worker, workload.next(*worker, elapsed_ms, draws).filter(is_wanted)?))
        })?;
        if data == Data::Registers && is_write {
            invocation = self.on_one_register(&invocation)?;
        }
        data.written_keys(&invocation.f, &invocation.value).for_each(|key| touch(&mut self.keys, key));
        Some((worker, invocation))
    }

    /// Few writes only conflict if they share a key, and a `cas` only succeeds if it expects the last value.
    fn on_one_register(&mut self, write: &Invocation) -> Option<Invocation> {
        let argument = write.value.as_list()?.get(1)?;
        let (value, swapped) = match argument.as_list() {
            // Half of the generator's `cas` operations become writes, which depend on no earlier outcome.
            Some([from, to]) => {
                (to, self.register.take().filter(|_| from.as_i64().is_some_and(|from| from % 2 == 0)))
            }
            _ => (argument, None),
        };
        self.register = Some(value.clone());
        Some(match swapped {
            Some(from) => Invocation::new("cas", vec![Value::Int(0), Value::List(vec![from, value.clone()])]),
            None => Invocation::new("write", vec![Value::Int(0), value.clone()]),
        })
    }
}

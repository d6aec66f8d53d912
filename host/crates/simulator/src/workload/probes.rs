//! Operations that the simulator chooses itself: liveness probes, and the sparse load of rounds. Both need to
//! know which operations write and which read observes a write. A built-in workload provides that by
//! implementing [`Probes`]; a workload component's operations are taken as it generates them.

use std::ops::Deref;

use glomers_checker::history::{History, Value};

use super::{Draws, Flags, Invocation, Workload};

/// The most operations that are generated in search of a write or a read.
const MAX_DRAWS: usize = 16;

/// The most keys that one read covers.
const MAX_KEYS: usize = 8;

/// How a workload's operations write and read its data. The defaults describe one object that `read` returns
/// as a whole.
pub(crate) trait Probes: Sync {
    /// Whether an operation may change the data. Unknown operations count as writes.
    fn is_write(&self, f: &str, _value: &Value) -> bool {
        f != "read"
    }

    /// Whether a generated operation may be discarded in search of a write or a read.
    fn may_discard(&self) -> bool {
        true
    }

    /// Whether a client may send an operation again after it has failed or timed out. A checker that needs
    /// each written value to be unique forbids that for writes.
    fn may_repeat(&self, invocation: &Invocation) -> bool {
        self.may_discard() && !self.is_write(&invocation.f, &invocation.value)
    }

    /// Whether a healthy cluster can complete an operation.
    fn can_complete(&self, _invocation: &Invocation) -> bool {
        true
    }

    /// Whether [`reads`](Probes::reads) needs the written keys, because the workload reads its data key by
    /// key.
    fn has_keys(&self) -> bool {
        false
    }

    /// The keys that an operation writes.
    fn written_keys<'v>(&self, _f: &str, _value: &'v Value) -> Vec<&'v Value> {
        Vec::new()
    }

    /// Reads that observe these keys, or all the data if it has no keys.
    fn reads(&self, _keys: &[Value]) -> Vec<Invocation> {
        vec![Invocation::new("read", Value::Null)]
    }

    /// The keys that an operation changes, including those that [`reads`](Probes::reads) cannot observe.
    fn changed_keys<'v>(&self, invocation: &'v Invocation) -> Vec<&'v Value> {
        self.written_keys(&invocation.f, &invocation.value)
    }

    /// The operations with which one client reads these keys, or at least the last key. All but the last
    /// operation must complete without a request.
    fn immediate_read(&self, keys: &[Value]) -> Vec<Invocation> {
        Vec::from_iter(self.reads(keys).pop())
    }

    /// The read whose result must eventually be the same on every node.
    fn convergent_read(&self, keys: &[Value]) -> Option<Invocation> {
        self.reads(keys).pop()
    }

    /// Normalizes the result of `convergent_read`, so that replicas that agree give equal strings.
    fn normalize(&self, result: &Value) -> String {
        result.to_string()
    }

    /// Gives a probe's write a value that no node has yet, so that the value has to be replicated.
    fn freshen(&self, _write: &mut Invocation) {}

    /// Whether this write changes nothing, so that a node can acknowledge it without storing anything.
    fn is_void(&self, _write: &Invocation) -> bool {
        false
    }

    /// Turns the last request of an operation into a probe that sends just that body again. Returns `None` if
    /// any client can repeat the operation itself.
    fn as_request(&self, _invocation: &Invocation, _body: &str) -> Option<Invocation> {
        None
    }

    /// Whether a probe is a result of [`as_request`](Probes::as_request).
    fn is_request(&self, _invocation: &Invocation) -> bool {
        false
    }

    /// Adapts a generated write to a sparse load. `last` keeps a value from one call to the next.
    fn sparse_write(&self, write: Invocation, _last: &mut Option<Value>) -> Option<Invocation> {
        Some(write)
    }

    /// The implementation to use instead of this one under `flags`, if any.
    fn variant(&self, _flags: &Flags) -> Option<&'static dyn Probes> {
        None
    }

    /// Whether a server may lack an operation.
    fn is_optional(&self, _f: &str) -> bool {
        false
    }

    /// The operation that replaces an optional one if the server lacks it.
    fn substitute(&self, _invocation: &Invocation) -> Option<Invocation> {
        None
    }

    /// Whether the workload has a weaker consistency level, at which reads may be stale.
    fn may_allow_stale_reads(&self) -> bool {
        false
    }

    /// Whether the final phase continues where it stopped if it is run again. If not, its reads are repeated.
    fn resumes_final_phase(&self) -> bool {
        false
    }

    /// Whether every run ends with reads of the [unsettled keys](Probes::unsettled_keys).
    fn has_final_reads(&self) -> bool {
        false
    }

    /// The keys whose final read is missing or must be repeated.
    fn unsettled_keys(&self, _history: &History) -> Vec<Value> {
        Vec::new()
    }

    /// A write to a key that the load does not use. Each `number` gives another value.
    fn spare_write(&self, _number: i64) -> Option<Invocation> {
        None
    }
}

/// The probes of a workload that stores nothing, and of components, whose data is unknown.
pub(super) struct Opaque;

impl Probes for Opaque {
    /// Returns false, because a component may assume that every operation that it generates is run.
    fn may_discard(&self) -> bool {
        false
    }

    fn reads(&self, _: &[Value]) -> Vec<Invocation> {
        Vec::new()
    }

    /// Any list may stand for a set, so order and repetition are ignored at every level.
    fn normalize(&self, result: &Value) -> String {
        if let Value::Map(entries) = result {
            let entries = entries.iter().map(|(key, value)| format!("{key}:{}", self.normalize(value)));
            return format!("{{{}}}", join_as_set(entries));
        }
        let Some(items) = result.elements() else { return result.to_string() };
        format!("[{}]", join_as_set(items.map(|item| self.normalize(item))))
    }
}

/// Joins the distinct items with commas, in an order that is numeric for natural numbers.
pub(super) fn join_as_set(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<String> = items.collect();
    items.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
    items.dedup();
    items.join(",")
}

/// The probes of a test's workload.
#[derive(Clone, Copy)]
pub(crate) struct Data(pub(super) &'static dyn Probes);

impl Deref for Data {
    type Target = dyn Probes;

    fn deref(&self) -> &Self::Target {
        self.0
    }
}

/// The last `MAX_KEYS` keys, which is as many as one read covers.
pub(crate) fn latest(keys: &[Value]) -> &[Value] {
    &keys[keys.len().saturating_sub(MAX_KEYS)..]
}

/// Keys from the whole run, if it has written so many that a restart might load only some of them.
pub(crate) fn spread(keys: &[Value]) -> Vec<Value> {
    let step = keys.len() / MAX_KEYS;
    if step < MAX_KEYS { Vec::new() } else { keys.iter().step_by(step).take(MAX_KEYS).cloned().collect() }
}

/// Moves a key to the end of a list of keys.
pub(crate) fn touch(keys: &mut Vec<Value>, key: &Value) {
    keys.retain(|other| other != key);
    keys.push(key.clone());
}

/// Generates single writes and the reads that observe them.
#[derive(Debug, Default)]
pub(crate) struct SparseLoad {
    /// The keys written so far, with the most recent last.
    keys: Vec<Value>,
    /// The state of [`Probes::sparse_write`].
    last_value: Option<Value>,
}

impl SparseLoad {
    /// Generates a write or a read for one of these workers, if the workload has an operation for any. A
    /// write to `key` is preferred if one of the first draws gives one.
    pub fn next(
        &mut self,
        (data, workload): (Data, &mut dyn Workload),
        (is_write, key): (bool, Option<&Value>),
        workers: &[usize],
        elapsed_ms: u64,
        draws: &mut Draws,
    ) -> Option<(usize, Invocation)> {
        let first = *workers.first()?;
        if !is_write && let Some(read) = data.reads(latest(&self.keys)).pop() {
            return Some((first, read));
        }
        let is_wanted = |op: &Invocation| !data.may_discard() || data.is_write(&op.f, &op.value) == is_write;
        let mut drawn = workers.iter().cycle().take(MAX_DRAWS).filter_map(|worker| {
            Some((*worker, workload.next(*worker, elapsed_ms, draws).filter(is_wanted)?))
        });
        let has_key =
            |(_, op): &(usize, Invocation)| key.is_none_or(|key| data.changed_keys(op).contains(&key));
        let any = drawn.next()?;
        let (worker, mut invocation) = if has_key(&any) { any } else { drawn.find(has_key).unwrap_or(any) };
        if is_write {
            invocation = data.sparse_write(invocation, &mut self.last_value)?;
        }
        data.written_keys(&invocation.f, &invocation.value)
            .into_iter()
            .for_each(|key| touch(&mut self.keys, key));
        Some((worker, invocation))
    }
}

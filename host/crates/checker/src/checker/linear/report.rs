//! Formats the search's results, both in Maelstrom's format (spec 9.7) and as text. This module does not affect the
//! verdict.

use std::collections::BTreeSet;

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};

use super::super::verdict::{Finding, at_time};
use super::super::{Anomaly, Valid};
use super::calls::{Call, CallId, Calls, Effect, INITIAL, Object, ValueId, key_and_rest, left_by, whole};
use super::conflict::FAILING;
use super::frontier::Config;
use super::search::{Path, SHOWN, Stuck};
use super::{LinearResult, Verdict};
use crate::history::{History, Op, Value, notation};

/// The evidence that a key is not linearizable.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Failure {
    /// The completion that cannot be linearized.
    pub op: Op,
    /// The last `ok` completion on this key before the failing operation. If `configs` is not empty, the history is
    /// linearizable up to this completion.
    pub previous_ok: Option<Op>,
    /// The last operation in a valid order of the history before the failure.
    pub last_op: Option<Op>,
    /// Up to 10 possible states of the register and the pending operations, just before [`Failure::op`].
    pub configs: Vec<Configuration>,
    /// Up to 10 sequences of operations. Each starts at one of `configs` and leads to a register value for which
    /// [`Failure::op`] is illegal. The last step of each sequence is that illegal operation.
    pub final_paths: Vec<Vec<Transition>>,
    /// A description of the failure.
    pub explanation: String,
    /// The anomaly: either the operation fits no valid order, or it returned a value that no operation can have
    /// written.
    #[serde(skip)]
    pub kind: Anomaly,
}

/// One possible state of the register and the pending operations, just before the failure.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Configuration {
    /// The register's value.
    pub model: Model,
    /// The last operation in the order that produces this state.
    pub last_op: Option<Op>,
    /// The invocations of the pending operations that are not linearized in this state.
    pub pending: Vec<Op>,
}

/// One step of a path in [`Failure::final_paths`].
#[derive(Clone, Debug, Serialize)]
pub struct Transition {
    /// The operation that takes effect. `None` for the initial state.
    pub op: Option<Op>,
    /// The state after the operation.
    pub model: Model,
}

/// The state of a register, or the reason why an operation is illegal.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Model {
    /// The register holds this value.
    Value(Value),
    /// The operation is not legal, for this reason.
    Msg(String),
}

impl Failure {
    /// Creates a failure at `op`, without information about the object's possible earlier states.
    pub(super) fn at(op: &Op, previous_ok: Option<&Op>, kind: Anomaly, explanation: String) -> Failure {
        Failure {
            op: op.clone(),
            previous_ok: previous_ok.cloned(),
            last_op: None,
            configs: Vec::new(),
            final_paths: Vec::new(),
            explanation,
            kind,
        }
    }

    /// Creates a failure for the call at which the search of a register got stuck.
    pub(super) fn new(history: &History, key: &Value, calls: &Calls, stuck: &Stuck) -> Failure {
        let story = Story { history, key, calls };
        let values = story.alternatives(&story.left(stuck));
        let failure = story.failure(stuck.call, &format!(", but {} could only be {values}", story.object()));
        let last_op = stuck.configs.iter().filter_map(|config| config.last).map(|id| story.op(id));
        let configs =
            stuck.configs.iter().take(SHOWN).map(|config| story.configuration(config, failure.op.index));
        Failure {
            last_op: last_op.max_by_key(|op| op.index).cloned(),
            configs: configs.collect(),
            final_paths: stuck.paths.iter().map(|path| story.final_path(path, stuck.call)).collect(),
            ..failure
        }
    }

    /// Creates a failure for a call that is illegal in every order, when the register's possible earlier values are
    /// unknown.
    pub(super) fn impossible(history: &History, key: &Value, calls: &Calls, call: CallId) -> Failure {
        Story { history, key, calls }.failure(call, NO_ORDER)
    }

    /// Converts the failure to a finding. The finding lists the last operation of the longest valid order, some
    /// concurrent operations, and the failing operation.
    pub(super) fn finding(&self) -> Finding {
        let last = self.last_op.iter().map(|op| (op.index, "last in a valid order"));
        let pending = self.configs.iter().take(1).flat_map(|config| &config.pending);
        let concurrent = pending.filter(|op| op.process != self.op.process).rev().take(MAX_CONCURRENT);
        let mut concurrent: Vec<_> = concurrent.map(|op| (op.index, "concurrent")).collect();
        concurrent.reverse();
        let parts = last.chain(concurrent).chain([(self.op.index, FAILING)]);
        Finding::at(self.kind, &self.op, self.explanation.clone()).involving(parts)
    }
}

/// The maximum number of concurrent operations that a finding lists when the conflicting operations are unknown.
const MAX_CONCURRENT: usize = 4;

/// The ending of an explanation when no more specific cause is known.
pub(super) const NO_ORDER: &str = " is inconsistent with every order of the earlier operations";

/// Formats the failing operation for the start of an explanation: `read x → 1 (operation 7 at 0.412 s)`.
pub(super) fn failing_operation(history: &History, op: &Op) -> String {
    let operation = notation::operation(history.invocation_of(op.index).unwrap_or(op), Some(op));
    format!("{operation} (operation {}{})", op.index, at_time(history, op.time_ns))
}

/// Finds a failed operation that tried to write the value that `call` observed.
pub(super) fn failed_write<'h>(
    history: &'h History,
    key: &Value,
    calls: &Calls,
    call: CallId,
) -> Option<&'h Op> {
    let Call { effect, invoked, returned, .. } = calls.calls[call];
    let wanted = &calls.values[effect.needs()? as usize];
    let parts = if key.is_null() { whole } else { key_and_rest };
    calls.failed.iter().map(|index| &history.ops()[*index]).find(|op| {
        let began = history.invocation_of(op.index).map(|began| began.index);
        parts(op).is_ok_and(|(its, argument)| its == key && left_by(&op.f, argument) == Some(wanted))
            && began < Some(returned.unwrap_or(invoked))
    })
}

/// The context for describing one key's calls.
struct Story<'a> {
    history: &'a History,
    key: &'a Value,
    calls: &'a Calls,
}

impl<'a> Story<'a> {
    /// The call's completion if it has one, and otherwise its invocation.
    fn op(&self, id: CallId) -> &'a Op {
        let call = &self.calls.calls[id];
        &self.history.ops()[call.returned.unwrap_or(call.invoked)]
    }

    /// Builds the failure for a call. The explanation normally ends with `cause`. If the call observed a value that no
    /// operation can have written, the explanation says that instead.
    fn failure(&self, call: CallId, cause: &str) -> Failure {
        let Story { history, key, calls } = *self;
        let is_unwritten = calls.object != Object::Mutex && calls.impossible() == Some(call);
        let unwritten =
            calls.calls[call].effect.needs().filter(|_| is_unwritten).map(|id| self.value(id).told());
        let (kind, cause) = match unwritten.map(|value| (value, failed_write(history, key, calls, call))) {
            None => (Anomaly::NotLinearizable, cause.to_owned()),
            Some((value, None)) => {
                (Anomaly::UnwrittenRead, format!(", but no operation can have written {value} by then"))
            }
            Some((value, Some(write))) => (
                Anomaly::G1a,
                format!(", but operation {}, which tried to write {value}, failed", write.index),
            ),
        };
        let op = self.op(call);
        let previous_ok = calls.ok_before(op.index).map(|index| &history.ops()[index]);
        Failure::at(op, previous_ok, kind, failing_operation(history, op) + &cause)
    }

    fn value(&self, id: ValueId) -> &'a Value {
        &self.calls.values[id as usize]
    }

    fn configuration(&self, config: &Config, index: usize) -> Configuration {
        let is_pending = |call: &&Call| {
            let is_now = call.invoked < index && call.returned.is_none_or(|returned| returned >= index);
            is_now && (config.open.contains(call.slot) || config.owed.contains(call.slot))
        };
        let pending = self.calls.calls.iter().filter(is_pending);
        Configuration {
            model: Model::Value(self.value(config.state).clone()),
            last_op: config.last.map(|id| self.op(id).clone()),
            pending: pending.map(|call| self.history.ops()[call.invoked].clone()).collect(),
        }
    }

    fn final_path(&self, path: &Path, stuck: CallId) -> Vec<Transition> {
        let step = |(id, state): &(Option<CallId>, ValueId)| Transition {
            op: id.map(|id| self.op(id).clone()),
            model: Model::Value(self.value(*state).clone()),
        };
        let state = path.last().map_or(&Value::Null, |(_, state)| self.value(*state));
        let contradiction = match self.calls.calls[stuck].effect {
            Effect::Cas { from: INITIAL, .. } if self.calls.object == Object::Mutex => {
                "already held".to_owned()
            }
            Effect::Cas { .. } if self.calls.object == Object::Mutex => "not held".to_owned(),
            Effect::Cas { from, to } => {
                format!(
                    "can't CAS {} from {} to {}",
                    state.told(),
                    self.value(from).told(),
                    self.value(to).told()
                )
            }
            Effect::Read(value) | Effect::Write(value) => {
                format!("can't read {} from register {}", self.value(value).told(), state.told())
            }
            Effect::Differs(value) => format!("the register is {}", self.value(value).told()),
            Effect::Append(_) => "can't append".to_owned(),
        };
        let end = Transition { op: Some(self.op(stuck).clone()), model: Model::Msg(contradiction) };
        path.iter().map(step).chain([end]).collect()
    }

    /// The values that the register may hold just before the stuck call. This includes the values of all pending
    /// writes, because any of them may have taken effect last.
    fn left(&self, stuck: &Stuck) -> Vec<ValueId> {
        if let Effect::Differs(value) = self.calls.calls[stuck.call].effect {
            return vec![value];
        }
        let (needed, at) = (self.calls.calls[stuck.call].effect.needs(), self.op(stuck.call).index);
        let open = self.calls.calls.iter().filter(|call| call.returned.is_none_or(|returned| returned > at));
        let open = open.filter_map(|call| match call.effect {
            Effect::Write(value) => Some((call.invoked, value)),
            _ => None,
        });
        let begun = open.chain(self.calls.unread.iter().copied()).filter(|(invoked, _)| *invoked < at);
        let possible = begun.map(|(_, value)| value).filter(|value| Some(*value) != needed);
        let all: BTreeSet<ValueId> = stuck.states.iter().copied().chain(possible).collect();
        all.into_iter().collect()
    }

    fn object(&self) -> String {
        match (&self.calls.object, self.key) {
            (Object::Mutex, _) => "the mutex".to_owned(),
            (Object::Register(_), Value::Null) => "the register".to_owned(),
            (Object::Register(_), key) => notation::key(key),
        }
    }

    /// Formats values as alternatives: `1`, `1 or 4`, `1, 2 or 4`.
    fn alternatives(&self, states: &[ValueId]) -> String {
        let mut values: Vec<&Value> = states.iter().map(|state| self.value(*state)).collect();
        values.sort();
        let mut names: Vec<String> =
            values.into_iter().take(SHOWN).map(|value| value.told().to_string()).collect();
        if states.len() > SHOWN {
            names.push(format!("one of {} other values", states.len() - SHOWN));
        }
        match names.pop() {
            Some(last) if !names.is_empty() => format!("{} or {last}", names.join(", ")),
            last => last.unwrap_or_default(),
        }
    }
}

/// Serializes in Maelstrom's format: `{valid?, results: {key: {linearizable, timeline, valid?}}, failures: [keys]}`. In
/// `results`, a key that is not a string is written as its JSON text.
impl Serialize for LinearResult {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("valid?", &self.valid)?;
        if let Some(error) = &self.error {
            map.serialize_entry("error", error)?;
        }
        map.serialize_entry("results", &Results(&self.results))?;
        map.serialize_entry("failures", &self.failures().collect::<Vec<_>>())?;
        map.end()
    }
}

struct Results<'a>(&'a [(Value, Verdict)]);

impl Serialize for Results<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, verdict)| (name(key), KeyResult::new(verdict))))
    }
}

/// The JSON object key under which a key's result is stored.
pub(super) fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

#[derive(Serialize)]
struct KeyResult<'a> {
    linearizable: Linearizable<'a>,
    timeline: Timeline,
    #[serde(rename = "valid?")]
    valid: Valid,
}

#[derive(Serialize)]
struct Timeline {
    #[serde(rename = "valid?")]
    valid: Valid,
}

#[derive(Serialize)]
struct Linearizable<'a> {
    #[serde(rename = "valid?")]
    valid: Valid,
    /// The name that Knossos uses for this kind of algorithm.
    analyzer: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<&'a str>,
    #[serde(flatten)]
    failure: Option<&'a Failure>,
}

impl<'a> KeyResult<'a> {
    fn new(verdict: &'a Verdict) -> KeyResult<'a> {
        let valid = verdict.valid();
        let (cause, failure) = match verdict {
            Verdict::Linearizable => (None, None),
            Verdict::Violated(failure) => (None, Some(&**failure)),
            Verdict::Undecided { reason, .. } => (Some(reason.as_str()), None),
        };
        let linearizable = Linearizable { valid, analyzer: "linear", cause, failure };
        KeyResult { linearizable, timeline: Timeline { valid: Valid::True }, valid }
    }
}

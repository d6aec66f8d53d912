//! Converts one register's operations to the input of the search: the effect of each call, and the order of invocations
//! and returns. Operations that cannot affect the verdict are dropped. A mutex is modelled as a register: `acquire` is
//! a compare-and-set from free to held, and `release` is the reverse.

use rustc_hash::{FxHashMap, FxHashSet};

use super::negative::{self, NegativeReplies};
use super::prefixes::{Prefixes, SuffixId};
use crate::checker::verdict::Unjudgeable;
use crate::history::{History, Kind, Op, Value};

/// The ID of a register value. IDs are assigned in order of first appearance.
pub(super) type ValueId = u32;

/// The ID of the register's initial value.
pub(super) const INITIAL: ValueId = 0;

/// The kind of object that the operations access.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Object {
    /// A register that supports `read`, `write` and `cas`, with its initial value.
    Register(Value),
    /// A lock that supports `acquire` and `release`, and is initially free. The model does not track which process
    /// holds the lock.
    Mutex,
}

impl Default for Object {
    fn default() -> Object {
        Object::Register(Value::Null)
    }
}

/// An index into [`Calls::calls`].
pub(super) type CallId = usize;

/// The effect of a call on the register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// Observes this value and changes nothing. A compare-and-set from a value to the same value also counts as a read.
    Read(ValueId),
    /// Observes that the register does not hold this value, as when a compare-and-set reports a mismatch.
    Differs(ValueId),
    Write(ValueId),
    Cas {
        from: ValueId,
        to: ValueId,
    },
    /// Appends to a string; see [`Calls::prefixes`].
    Append(SuffixId),
}

impl Effect {
    /// The value that the register must hold for the call to be legal, if the call needs a specific value.
    pub fn needs(self) -> Option<ValueId> {
        match self {
            Effect::Read(value) | Effect::Cas { from: value, .. } => Some(value),
            Effect::Differs(_) | Effect::Write(_) | Effect::Append(_) => None,
        }
    }

    /// The value that the register holds after the call, if the call sets a specific value.
    pub fn leaves(self) -> Option<ValueId> {
        match self {
            Effect::Read(_) | Effect::Differs(_) | Effect::Append(_) => None,
            Effect::Write(value) | Effect::Cas { to: value, .. } => Some(value),
        }
    }
}

/// A call that took effect, or may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub effect: Effect,
    /// Index of the invocation in the history.
    pub invoked: usize,
    /// The index of the call's `ok` completion. If `None`, the call may take effect at any time after its invocation,
    /// or never.
    pub returned: Option<usize>,
    /// The call's bit position in a `SlotSet`. Calls that are pending at the same time have different slots.
    pub slot: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Invoke(CallId),
    Return(CallId),
}

/// The calls on one key.
#[derive(Debug, Default)]
pub(super) struct Calls {
    pub object: Object,
    pub calls: Vec<Call>,
    pub events: Vec<Event>,
    /// The number of slots. Every call's `slot` is less than this.
    pub slots: usize,
    /// The register values, indexed by `ValueId`.
    pub values: Vec<Value>,
    /// Present if any call appends. A `ValueId` then identifies one of these string prefixes, instead of an entry of
    /// `values`.
    pub prefixes: Option<Prefixes>,
    /// The writes that have an unknown outcome and whose value no call observed. Each entry is (invocation index,
    /// value). These writes are omitted from `calls`.
    pub unread: Vec<(usize, ValueId)>,
    /// The history indices of all `ok` completions on this key, including reads of `null`.
    pub oks: Vec<usize>,
    /// History indices of the `fail` completions on this key.
    pub failed: Vec<usize>,
    /// The first operation that is not a valid operation on this object, if any.
    pub malformed: Option<Unjudgeable>,
}

impl Calls {
    /// Builds the timeline of invocation and return events for these calls, and assigns their slots.
    pub fn of(mut calls: Vec<Call>) -> Calls {
        let mut timeline: Vec<(usize, Event)> = Vec::with_capacity(2 * calls.len());
        for (id, call) in calls.iter().enumerate() {
            timeline.push((call.invoked, Event::Invoke(id)));
            timeline.extend(call.returned.map(|index| (index, Event::Return(id))));
        }
        timeline.sort_unstable_by_key(|(index, _)| *index);
        let returns = timeline.iter().filter(|(_, event)| matches!(event, Event::Return(_)));
        let oks = returns.map(|(index, _)| *index).collect();
        let events: Vec<Event> = timeline.into_iter().map(|(_, event)| event).collect();
        let slots = assign_slots(&mut calls, &events);
        Calls { calls, events, slots, oks, ..Calls::default() }
    }

    /// Groups the operations of `history` by key, in order of the keys' first appearance. Fails if an operation's key
    /// cannot be determined.
    pub fn by_key(history: &History, negative: NegativeReplies) -> Result<Vec<(Value, Calls)>, Unjudgeable> {
        let mut keys: Vec<(Value, Builder)> = Vec::new();
        let mut place_of: FxHashMap<Value, usize> = FxHashMap::default();
        let parts = parts_of(history);
        for invocation in history.invocations() {
            let (key, argument) = parts(invocation)?;
            let place = *place_of.entry(key.clone()).or_insert_with(|| {
                keys.push((key.clone(), Builder { negative, ..Builder::of(Object::default()) }));
                keys.len() - 1
            });
            let builder = &mut keys[place].1;
            builder.add_or_note(invocation, argument, history.completion_of(invocation.index), parts);
        }
        Ok(keys.into_iter().map(|(key, builder)| (key, builder.finish())).collect())
    }

    /// Converts all operations of `history` to calls on a single object.
    pub fn on(object: &Object, history: &History) -> Calls {
        let mut builder = Builder::of(object.clone());
        for invocation in history.invocations() {
            builder.add_or_note(
                invocation,
                &invocation.value,
                history.completion_of(invocation.index),
                whole,
            );
        }
        builder.finish()
    }

    /// Finds the first call that, at its return, needs a value that cannot have been written yet. Such a call is
    /// illegal in every order.
    pub fn impossible(&self) -> Option<CallId> {
        let mut is_obtainable = vec![false; self.values.len().max(1)];
        is_obtainable[INITIAL as usize] = true;
        // The compare-and-sets that expect a value that cannot have been written yet. Maps each expected value to the
        // values that those calls would write.
        let mut waiting: FxHashMap<ValueId, Vec<ValueId>> = FxHashMap::default();
        for event in &self.events {
            let call = match *event {
                Event::Invoke(id) => id,
                Event::Return(id) => {
                    let needed = self.calls[id].effect.needs();
                    if needed.is_some_and(|value| !is_obtainable[value as usize]) {
                        return Some(id);
                    }
                    continue;
                }
            };
            let mut obtained = match self.calls[call].effect {
                Effect::Cas { from, to } if !is_obtainable[from as usize] => {
                    waiting.entry(from).or_default().push(to);
                    continue;
                }
                effect => Vec::from_iter(effect.leaves()),
            };
            while let Some(value) = obtained.pop() {
                if !std::mem::replace(&mut is_obtainable[value as usize], true) {
                    obtained.extend(waiting.remove(&value).unwrap_or_default());
                }
            }
        }
        None
    }

    /// The last `ok` completion on this key before `index`.
    pub fn ok_before(&self, index: usize) -> Option<usize> {
        let count = self.oks.partition_point(|ok| *ok < index);
        count.checked_sub(1).map(|last| self.oks[last])
    }
}

/// A function that splits an operation's value into its key and its argument.
pub(super) type Parts = fn(&Op) -> Result<(&Value, &Value), Unjudgeable>;

/// Chooses how to split each operation's value into a key and an argument. A history may describe a single register
/// without keys, as Knossos's examples do. In such a history, reads are invoked with `null` instead of `[key, null]`.
pub(super) fn parts_of(history: &History) -> Parts {
    let plain = || history.invocations().filter(|op| matches!(&*op.f, "read" | "write"));
    let is_pair = |op: &Op| op.value.as_list().is_some_and(|parts| parts.len() == 2);
    let has_one_register = plain().next().is_some() && !plain().any(is_pair);
    if has_one_register { whole } else { key_and_rest }
}

/// The value that a write or compare-and-set with this argument stores if it takes effect.
pub(super) fn left_by<'v>(f: &str, argument: &'v Value) -> Option<&'v Value> {
    match f {
        "write" => Some(argument),
        "cas" => argument.as_list().and_then(<[Value]>::last),
        _ => None,
    }
}

/// The [`Parts`] function for a history without keys: the key is `null`, and the argument is the whole value.
pub(super) fn whole(op: &Op) -> Result<(&Value, &Value), Unjudgeable> {
    static NO_KEY: Value = Value::Null;
    Ok((&NO_KEY, &op.value))
}

pub(super) fn key_and_rest(op: &Op) -> Result<(&Value, &Value), Unjudgeable> {
    match op.value.as_list() {
        Some([key, rest]) => Ok((key, rest)),
        _ => {
            let reason = format!("the value must be [key, value], not {}", op.value.told());
            Err(Unjudgeable::malformed(op, reason))
        }
    }
}

/// Collects one key's calls.
#[derive(Default)]
struct Builder {
    object: Object,
    negative: NegativeReplies,
    calls: Vec<Call>,
    oks: Vec<usize>,
    failed: Vec<usize>,
    ids: FxHashMap<Value, ValueId>,
    values: Vec<Value>,
    malformed: Option<Unjudgeable>,
}

impl Builder {
    fn of(object: Object) -> Builder {
        let initial = match &object {
            Object::Register(value) => value.clone(),
            Object::Mutex => Value::Name("free".into()),
        };
        let ids = FxHashMap::from_iter([(initial.clone(), INITIAL)]);
        Builder { object, ids, values: vec![initial], ..Builder::default() }
    }

    /// Adds a call. If the operation is malformed, records the error instead, keeping only the first such error.
    fn add_or_note<'h>(
        &mut self,
        invocation: &Op,
        argument: &'h Value,
        completion: Option<&'h Op>,
        parts: impl Fn(&'h Op) -> Result<(&'h Value, &'h Value), Unjudgeable>,
    ) {
        if let Err(reason) = self.add(invocation, argument, completion, parts) {
            self.malformed.get_or_insert(reason);
        }
    }

    /// Adds a call if the operation observes the register or may change it. A value in an `ok` completion overrides the
    /// invocation's argument.
    fn add<'h>(
        &mut self,
        invocation: &Op,
        argument: &'h Value,
        completion: Option<&'h Op>,
        parts: impl Fn(&'h Op) -> Result<(&'h Value, &'h Value), Unjudgeable>,
    ) -> Result<(), Unjudgeable> {
        let completion = completion.filter(|op| op.kind != Kind::Info);
        if let Some(failure) = completion.filter(|op| op.kind == Kind::Fail) {
            self.failed.push(failure.index);
            if self.negative == NegativeReplies::Checked
                && let Some(effect) = negative::observation(failure, argument, |value| self.id(value))
            {
                self.calls.push(Call {
                    effect,
                    invoked: invocation.index,
                    returned: Some(failure.index),
                    slot: 0,
                });
            }
            return Ok(());
        }
        self.oks.extend(completion.map(|op| op.index));
        let done = completion.filter(|op| !op.value.is_null()).map(parts).transpose()?;
        let argument = done.map_or(argument, |(_, done)| done);
        let effect = match self.object {
            Object::Register(_) => self.on_register(invocation, argument)?,
            Object::Mutex => self.on_mutex(invocation)?,
        };
        let is_ignored = argument.is_null() && self.negative == NegativeReplies::Ignored;
        if invocation.f == "read" && (completion.is_none() || is_ignored) {
            return Ok(());
        }
        let returned = completion.map(|op| op.index);
        if returned.is_some() || !matches!(effect, Effect::Read(_)) {
            self.calls.push(Call { effect, invoked: invocation.index, returned, slot: 0 });
        }
        Ok(())
    }

    fn on_register(&mut self, invocation: &Op, argument: &Value) -> Result<Effect, Unjudgeable> {
        Ok(match (&*invocation.f, argument.as_list()) {
            ("write", _) => Effect::Write(self.id(argument)),
            ("read", _) => Effect::Read(self.id(argument)),
            ("cas", Some([from, to])) if from == to => Effect::Read(self.id(from)),
            ("cas", Some([from, to])) => Effect::Cas { from: self.id(from), to: self.id(to) },
            ("cas", _) => {
                let reason = format!("cas needs [from, to], not {}", argument.told());
                return Err(Unjudgeable::malformed(invocation, reason));
            }
            (f, _) => {
                let reason = format!("a register has no operation {f}");
                return Err(Unjudgeable::malformed(invocation, reason));
            }
        })
    }

    fn on_mutex(&mut self, invocation: &Op) -> Result<Effect, Unjudgeable> {
        let held = self.id(&Value::Name("held".into()));
        match &*invocation.f {
            "acquire" => Ok(Effect::Cas { from: INITIAL, to: held }),
            "release" => Ok(Effect::Cas { from: held, to: INITIAL }),
            f => Err(Unjudgeable::malformed(invocation, format!("a mutex has no operation {f}"))),
        }
    }

    fn id(&mut self, value: &Value) -> ValueId {
        if let Some(id) = self.ids.get(value) {
            return *id;
        }
        let id = self.values.len() as ValueId;
        self.values.push(value.clone());
        self.ids.insert(value.clone(), id);
        id
    }

    fn finish(mut self) -> Calls {
        let unread = self.drop_useless();
        self.oks.sort_unstable();
        self.failed.sort_unstable();
        let Builder { object, calls, values, oks, failed, malformed, .. } = self;
        Calls { object, values, unread, oks, failed, malformed, ..Calls::of(calls) }
    }

    /// Drops each call that has an unknown outcome and writes a value that no other call needs. It is always safe to
    /// assume that such a call never took effect. Returns the dropped writes.
    fn drop_useless(&mut self) -> Vec<(usize, ValueId)> {
        // Keep every call if a compare-and-set reported a mismatch, because any write could explain that mismatch.
        if self.calls.iter().any(|call| matches!(call.effect, Effect::Differs(_))) {
            return Vec::new();
        }
        let certain = self.calls.iter().filter(|call| call.returned.is_some());
        let mut needed: FxHashSet<ValueId> = certain.filter_map(|call| call.effect.needs()).collect();
        let mut sources: FxHashMap<ValueId, Vec<ValueId>> = FxHashMap::default();
        for call in self.calls.iter().filter(|call| call.returned.is_none()) {
            if let Effect::Cas { from, to } = call.effect {
                sources.entry(to).or_default().push(from);
            }
        }
        let mut unexplored: Vec<ValueId> = needed.iter().copied().collect();
        while let Some(value) = unexplored.pop() {
            let from = sources.remove(&value).unwrap_or_default();
            unexplored.extend(from.into_iter().filter(|from| needed.insert(*from)));
        }
        let is_useful = |call: &Call| call.effect.leaves().is_none_or(|value| needed.contains(&value));
        let is_useless = |call: &mut Call| call.returned.is_none() && !is_useful(call);
        let dropped = self.calls.extract_if(.., is_useless);
        let left = dropped.filter_map(|call| match call.effect {
            Effect::Write(value) => Some((call.invoked, value)),
            _ => None,
        });
        left.collect()
    }
}

/// Assigns each call a slot that no other pending call uses, reusing the slots of returned calls. Returns the number of
/// slots.
fn assign_slots(calls: &mut [Call], events: &[Event]) -> usize {
    let mut free = Vec::new();
    let mut slots = 0;
    for event in events {
        match *event {
            Event::Invoke(id) => {
                calls[id].slot = free.pop().unwrap_or(slots);
                slots = slots.max(calls[id].slot + 1);
            }
            Event::Return(id) => free.push(calls[id].slot),
        }
    }
    slots
}

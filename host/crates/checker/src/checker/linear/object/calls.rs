//! One object's operations as the search sees them: what each call asks, and the order in which calls begin and return. How
//! far reads may lag behind is settled here: one that may is taken to have begun earlier.

use std::collections::HashMap;

use super::{Asked, Freshness, Model};
use crate::history::{History, Kind, Op, Process, Value};

/// A call's place in [`Calls::calls`].
pub(super) type CallId = usize;

/// A call that took effect, or may have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    /// What it asks, by its place in [`Calls::asked`].
    pub asked: usize,
    pub is_read: bool,
    /// Index of the invocation in the history.
    pub invoked: usize,
    /// Index of its `ok` completion. Without one the call may take effect at any time after its invocation, or never.
    pub returned: Option<usize>,
    /// A call of the same process that must have its place before.
    pub after: Option<CallId>,
    /// A small number that no other call has while both are pending.
    pub slot: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Invoke(CallId),
    Return(CallId),
}

/// The calls on one object.
#[derive(Debug, Default)]
pub(super) struct Calls {
    pub calls: Vec<Call>,
    pub events: Vec<Event>,
    /// Slots are below this number.
    pub slots: usize,
    /// What calls ask, each different thing once.
    pub asked: Vec<Asked>,
    /// Whether reads wait for the calls before them.
    pub has_sessions: bool,
}

impl Calls {
    /// Sorts the operations of `history` by the part that they are about, parts in order of appearance. Fails with an operation
    /// and the reason if the model is broken.
    pub fn by_part(
        history: &History,
        model: &mut dyn Model,
        freshness: Freshness,
    ) -> Result<Vec<(Value, Calls)>, (usize, String)> {
        let mut parts: Vec<(Value, Builder)> = Vec::new();
        let mut place_of: HashMap<Value, usize> = HashMap::new();
        for invocation in history.invocations() {
            let completion = history.completion_of(invocation.index).filter(|op| op.kind != Kind::Info);
            let is_read = model.only_reads(invocation);
            // A read that nobody saw succeed has no bearing on anything.
            if completion.map_or(is_read, |op| op.kind == Kind::Fail) {
                continue;
            }
            let part = model.part(invocation).map_err(|reason| (invocation.index, reason))?;
            let place = *place_of.entry(part.clone()).or_insert_with(|| {
                parts.push((part, Builder::default()));
                parts.len() - 1
            });
            parts[place].1.add(invocation, completion, is_read);
        }
        Ok(parts.into_iter().map(|(part, builder)| (part, builder.finish(history, freshness))).collect())
    }

    /// The last call to return before `index`.
    pub fn ok_before(&self, index: usize) -> Option<usize> {
        self.calls.iter().filter_map(|call| call.returned).filter(|returned| *returned < index).max()
    }
}

/// Collects the calls on one object.
#[derive(Default)]
struct Builder {
    calls: Vec<Call>,
    asked: Vec<Asked>,
    ids: HashMap<Asked, usize>,
}

impl Builder {
    fn add(&mut self, invocation: &Op, completion: Option<&Op>, is_read: bool) {
        let asked = Asked {
            f: invocation.f.to_string(),
            argument: invocation.value.clone(),
            seen: completion.map(|op| op.value.clone()),
        };
        let asked = *self.ids.entry(asked).or_insert_with_key(|asked| {
            self.asked.push(asked.clone());
            self.asked.len() - 1
        });
        let (invoked, returned) = (invocation.index, completion.map(|op| op.index));
        self.calls.push(Call { asked, is_read, invoked, returned, after: None, slot: 0 });
    }

    fn finish(mut self, history: &History, freshness: Freshness) -> Calls {
        // What begins earlier than it did comes before whatever happened at that place.
        let begins: Vec<(usize, bool)> = match freshness {
            Freshness::Fresh => self.calls.iter().map(|call| (call.invoked, true)).collect(),
            Freshness::Stale(lag_ns) => {
                self.calls.iter().map(|call| (earlier(history, call, lag_ns), !call.is_read)).collect()
            }
            Freshness::BySession => self.sessions(history),
        };
        let mut timeline: Vec<((usize, bool), Event)> = Vec::with_capacity(2 * self.calls.len());
        for (id, call) in self.calls.iter().enumerate() {
            timeline.push((begins[id], Event::Invoke(id)));
            timeline.extend(call.returned.map(|index| ((index, true), Event::Return(id))));
        }
        timeline.sort_by_key(|(place, _)| *place);
        let events: Vec<Event> = timeline.into_iter().map(|(_, event)| event).collect();
        let slots = self.assign_slots(&events);
        let has_sessions = freshness == Freshness::BySession;
        Calls { calls: self.calls, events, slots, asked: self.asked, has_sessions }
    }

    /// A read begins with the last write of its process, or with the history, but comes after the call before it.
    fn sessions(&mut self, history: &History) -> Vec<(usize, bool)> {
        let mut sessions: HashMap<Process, (usize, Option<CallId>)> = HashMap::new();
        let mut begins = Vec::with_capacity(self.calls.len());
        for (id, call) in self.calls.iter_mut().enumerate() {
            let (since, before) = sessions.entry(history.ops()[call.invoked].process).or_default();
            begins.push(if call.is_read { (*since, false) } else { (call.invoked, true) });
            call.after = before.filter(|_| call.is_read);
            // What ended without an outcome may never have happened, so its process has not seen it.
            if call.returned.is_some() {
                *since = if call.is_read { *since } else { call.invoked + 1 };
                *before = Some(id);
            }
        }
        begins
    }

    /// Gives each call the lowest slot that is free while it is pending; returns the number of slots.
    fn assign_slots(&mut self, events: &[Event]) -> usize {
        let (mut free, mut slots) = (Vec::new(), 0);
        for event in events {
            match *event {
                Event::Invoke(id) => {
                    self.calls[id].slot = free.pop().unwrap_or(slots);
                    slots = slots.max(self.calls[id].slot + 1);
                }
                Event::Return(id) => free.push(self.calls[id].slot),
            }
        }
        slots
    }
}

/// Where in the history a read would have begun that long before; other calls begin when they do.
fn earlier(history: &History, call: &Call, lag_ns: u64) -> usize {
    if !call.is_read {
        return call.invoked;
    }
    let since_ns = history.ops()[call.invoked].time_ns.saturating_sub(lag_ns);
    history.ops()[..call.invoked].partition_point(|op| op.time_ns < since_ns)
}

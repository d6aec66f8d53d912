//! Converts one object's operations to the input of the search: the request of each call, and the order of invocations
//! and returns. Stale reads are also handled here, by treating a read that may be stale as if it had begun earlier.

use std::collections::HashMap;

use super::{Asked, Freshness, Model};
use crate::history::{History, Kind, Op, Process, Value};

/// An index into [`Calls::calls`].
pub(super) type CallId = usize;

/// A call that took effect, or may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    /// The call's request and result, as an index into [`Calls::asked`].
    pub asked: usize,
    pub is_read: bool,
    /// Index of the invocation in the history.
    pub invoked: usize,
    /// The index of the call's `ok` completion. If `None`, the call may take effect at any time after its invocation,
    /// or never.
    pub returned: Option<usize>,
    /// An earlier call of the same process that must be linearized before this call.
    pub after: Option<CallId>,
    /// The call's bit position in a `SlotSet`. Calls that are pending at the same time have different slots.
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
    /// The number of slots. Every call's `slot` is less than this.
    pub slots: usize,
    /// The distinct combinations of name, argument and result among the calls.
    pub asked: Vec<Asked>,
    /// Whether each read must be linearized after the previous call of its process.
    pub has_sessions: bool,
}

impl Calls {
    /// Groups the operations of `history` by the part that they access, in order of the parts' first appearance. If the
    /// model fails, returns the operation's index and the model's error.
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
            // Skip failed operations and reads with unknown outcomes, because they cannot affect the verdict.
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

    /// The completion index of the last call that returned before `index`.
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
        // Each call's start is a pair of a history index and a flag. The flag is `false` for a read whose start was
        // moved earlier, so that the read sorts before the real event at that index.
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

    /// Computes the calls' start positions for `Freshness::BySession`. A read counts as starting at its process's last
    /// write, or at the start of the history if there is no such write. The read must still be linearized after its
    /// process's previous call.
    fn sessions(&mut self, history: &History) -> Vec<(usize, bool)> {
        let mut sessions: HashMap<Process, (usize, Option<CallId>)> = HashMap::new();
        let mut begins = Vec::with_capacity(self.calls.len());
        for (id, call) in self.calls.iter_mut().enumerate() {
            let (since, before) = sessions.entry(history.ops()[call.invoked].process).or_default();
            begins.push(if call.is_read { (*since, false) } else { (call.invoked, true) });
            call.after = before.filter(|_| call.is_read);
            // A call with an unknown outcome may never have taken effect, so it does not constrain its process's later
            // reads.
            if call.returned.is_some() {
                *since = if call.is_read { *since } else { call.invoked + 1 };
                *before = Some(id);
            }
        }
        begins
    }

    /// Assigns each call a slot that no other pending call uses, reusing the slots of returned calls. Returns the
    /// number of slots.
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

/// The history index at which a call counts as starting. A read counts as starting `lag_ns` before its invocation. Any
/// other call starts at its invocation.
fn earlier(history: &History, call: &Call, lag_ns: u64) -> usize {
    if !call.is_read {
        return call.invoked;
    }
    let since_ns = history.ops()[call.invoked].time_ns.saturating_sub(lag_ns);
    history.ops()[..call.invoked].partition_point(|op| op.time_ns < since_ns)
}

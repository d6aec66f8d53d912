//! What the run loop sees of nodes' insides, if anybody wants to know.

use serde_json::Value;

use super::{Loop, World};
use crate::bench::cluster::Cluster;
use crate::bench::inspection::condition::Seen;
use crate::bench::inspection::coverage::Coverage;
use crate::bench::inspection::turns::{Cause, Turn};
use crate::bench::inspection::{Breach, Inspection, Invariant, difference};
use crate::bench::journal::MessageId;

/// Bytes of all states that are looked at to remember how they change: some seconds of work.
const MAX_READ: usize = 4 << 30;

/// Bytes of all changes that are remembered.
const MAX_REMEMBERED: usize = 512 << 20;

/// What a node shows from then on.
const TOO_MUCH: &str = r#""omitted: the node states of this run exceed the size limit""#;

/// What has been seen so far.
pub(super) struct Inside<'t> {
    inspection: &'t Inspection,
    /// What each node shows, as text and as a value; none if it is down or shows nothing.
    states: Vec<Option<State>>,
    /// Bytes of states and of changes, as far as turns are remembered.
    read: usize,
    remembered: usize,
    pub turns: Vec<Turn>,
    pub breaches: Vec<Breach>,
    pub coverage: Coverage,
}

struct State {
    text: String,
    value: Value,
    /// The same for conditions, if there are any.
    seen: Option<Seen>,
}

impl<'t> Inside<'t> {
    pub fn new(inspection: &'t Inspection, nodes: usize) -> Inside<'t> {
        let states = (0..nodes).map(|_| None).collect();
        Inside {
            inspection,
            states,
            read: 0,
            remembered: 0,
            turns: Vec::new(),
            breaches: Vec::new(),
            coverage: Coverage::default(),
        }
    }

    /// Takes a node's new state. Returns how it differs from the one before.
    fn change(&mut self, name: &str, node: usize, text: Option<String>) -> Option<Value> {
        let state = &mut self.states[node];
        if text.as_ref() == state.as_ref().map(|state| &state.text) {
            return None;
        }
        let Some(text) = text else {
            *state = None;
            return Some(serde_json::json!([]));
        };
        // What serde_json cannot read, too deep for instance, is shown as its text.
        let value = serde_json::from_str(&text).unwrap_or_else(|_| Value::from(text.clone()));
        let change = match state {
            Some(before) => difference::between(&before.value, &value),
            None => Some(serde_json::json!([value])),
        };
        if self.inspection.remembers {
            self.read += size(&value);
            self.remembered += change.as_ref().map_or(0, size);
        }
        let seen = (!self.inspection.invariants.is_empty()).then(|| Seen::new(name, &value));
        *state = Some(State { text, seen, value });
        change
    }

    /// Asks of every invariant whether it holds now. One that does not is not asked of again.
    fn check(&mut self, names: &[String], seconds: f64, turn: &Turn) {
        for invariant in &*self.inspection.invariants {
            if self.breaches.iter().any(|breach| breach.name == invariant.name) {
                continue;
            }
            let seen = self.states.iter().flatten().filter_map(|state| state.seen.as_ref());
            let undecided = match invariant.condition.holds(seen, seconds) {
                Ok(true) => continue,
                Ok(false) => None,
                Err(reason) => Some(reason),
            };
            let named = names.iter().zip(&self.states);
            let states: Vec<_> = named
                .filter_map(|(name, state)| Some((name.clone(), state.as_ref()?.value.clone())))
                .collect();
            // A state that cannot be shown is words.
            let in_words = states.iter().find_map(|(name, state)| Some((name, state.as_str()?)));
            let undecided = undecided.map(|reason| match in_words {
                Some((name, words)) => format!("{name}: {words} ({reason})"),
                None => reason,
            });
            self.breaches.push(Breach {
                name: invariant.name.clone(),
                node: names[turn.node].clone(),
                time_ns: turn.time_ns,
                cause: turn.cause,
                states,
                undecided,
            });
        }
    }
}

/// About how many bytes of memory a value takes.
fn size(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Array(elements) => elements.iter().map(size).sum(),
        Value::Object(members) => members.iter().map(|(key, value)| key.len() + size(value)).sum(),
        _ => 0,
    };
    size_of::<Value>() + inner
}

impl Loop<'_> {
    /// Lets a node do something, and takes what comes of it.
    pub(super) fn turn(&mut self, node: usize, cause: Cause, act: impl FnOnce(&mut dyn Cluster, &World)) {
        let first = self.world.journal.messages().end;
        self.loops.note_turn(node, self.world.now_ns, cause, first);
        act(self.nodes.cluster, &self.world);
        self.plan_alarm(node);
        self.collect_outputs(cause);
        if self.test.inspection.covers {
            self.inside.coverage.add_turn(cause, first, &self.world.shapes);
        }
        self.look(node, cause, first);
    }

    /// The first of these invariants that does not hold now.
    pub(super) fn first_breach(&mut self, invariants: &[Invariant]) -> Option<Breach> {
        let now_ns = self.world.now_ns;
        let shown = |(node, name): (usize, &String)| {
            let text = self.nodes.cluster.inspect(node, now_ns)?;
            Some((name.clone(), serde_json::from_str(&text).unwrap_or(Value::String(text))))
        };
        let states: Vec<(String, Value)> = self.nodes.names.iter().enumerate().filter_map(shown).collect();
        self.collect_outputs(Cause::End);
        let seen: Vec<Seen> = states.iter().map(|(name, state)| Seen::new(name, state)).collect();
        let seconds = self.world.since_load_ns() as f64 / 1e9;
        let (name, undecided) = invariants.iter().find_map(|invariant| {
            match invariant.condition.holds(seen.iter(), seconds) {
                Ok(true) => None,
                outcome => Some((invariant.name.clone(), outcome.err())),
            }
        })?;
        Some(Breach { name, node: String::new(), time_ns: now_ns, cause: Cause::End, states, undecided })
    }

    /// Notes what a node has done since there was a message `first`, and what it holds now.
    pub(super) fn look(&mut self, node: usize, cause: Cause, first: MessageId) {
        if !self.test.inspection.looks() {
            return;
        }
        let text = match self.inside.read > MAX_READ || self.inside.remembered > MAX_REMEMBERED {
            _ if self.test.inspection.omits_states => None,
            true => self.nodes.all[node].is_up().then(|| TOO_MUCH.to_owned()),
            false => self.nodes.cluster.inspect(node, self.world.now_ns),
        };
        // A plugin may die of being looked at.
        self.collect_outputs(cause);
        let change = self.inside.change(&self.nodes.names[node], node, text);
        let sent = [first, self.world.journal.messages().end];
        let is_changed = change.is_some();
        let turn = Turn { time_ns: self.world.now_ns, node, cause, sent, change };
        if is_changed {
            self.inside.check(self.nodes.names, self.world.since_load_ns() as f64 / 1e9, &turn);
        }
        // Most timers find nothing to do.
        let is_idle = cause == Cause::Timer && !is_changed && turn.messages().is_empty();
        if self.test.inspection.remembers && !is_idle {
            self.inside.turns.push(turn);
        }
    }
}

//! Inspects node states during a run, if the test records them, checks invariants or measures coverage.

use serde_json::Value;

use super::{Loop, World};
use crate::Test;
use crate::cluster::Cluster;
use crate::inspection::budget::StateBudget;
use crate::inspection::condition::Seen;
use crate::inspection::coverage::{Coverage, shape_of};
use crate::inspection::invariants::{Checker, parse};
use crate::inspection::turns::{Cause, Turn};
use crate::inspection::visits::Visits;
use crate::inspection::{Breach, Inspection, Invariant, difference};
use crate::journal::MessageId;

/// The limit on the total bytes of states that are diffed for the recording. Reaching it takes some seconds.
pub(super) const MAX_READ: usize = 4 << 30;

/// The limit on the total bytes of recorded state changes.
const MAX_RECORDED_BYTES: usize = 512 << 20;

/// The number of events between two samples of node states. `inspect` costs about as much as an event, and a
/// bad state usually lasts.
const SAMPLE_EVENTS: usize = 64;

/// The placeholder for a node's state once the recording has reached its size limit.
const OMITTED_STATE: &str = r#""omitted: the node states of this run exceed the size limit""#;

/// The placeholder for a state that the budget omits. The report recognizes both by their first word.
const SKIPPED_STATE: &str = r#""omitted: to record every state, run the test again with --inspect""#;

/// The node states, invariant violations and coverage collected so far.
pub(super) struct Inside<'t> {
    inspection: &'t Inspection,
    names: &'t [String],
    /// Each node's latest state as JSON. `None` if the node is down or exposes no state.
    texts: Vec<Option<String>>,
    /// The parsed form of `texts`, kept only if state changes are recorded.
    values: Vec<Option<Value>>,
    invariants: Checker<'t>,
    /// The node of each event since the last sample. `None` unless states are sampled.
    unsampled: Option<Vec<usize>>,
    /// The total bytes of the states diffed so far. `recorded_bytes` counts those of the recorded changes.
    pub read: usize,
    recorded_bytes: usize,
    budget: Option<StateBudget>,
    /// For each node, the placeholder that the recording has instead of its current state.
    placeholders: Vec<Option<&'static str>>,
    pub has_omitted_states: bool,
    /// For each node, the number of turns that it has survived.
    pub live_turns: Vec<usize>,
    /// For each node, the number of lines in its log after its latest turn.
    logged: Vec<usize>,
    pub turns: Vec<Turn>,
    pub breaches: Vec<Breach>,
    pub coverage: Coverage,
    /// The coverage points reached. Present only during the rounds of a run that measures coverage.
    pub visits: Option<Visits>,
    /// The index of the node that handled the latest event.
    pub last_node: usize,
}

impl<'t> Inside<'t> {
    pub fn new(test: &'t Test) -> Inside<'t> {
        let (inspection, names) = (&test.inspection, &test.options.nodes);
        let nodes = names.len();
        let is_sampled = test.variation.samples_states && inspection.covers && !inspection.remembers;
        Inside {
            inspection,
            names,
            unsampled: is_sampled.then(Vec::new),
            texts: vec![None; nodes],
            values: vec![None; nodes],
            invariants: Checker::new(&inspection.invariants, names),
            read: 0,
            recorded_bytes: 0,
            budget: test.variation.state_budget.clone(),
            placeholders: vec![None; nodes],
            has_omitted_states: false,
            live_turns: vec![0; nodes],
            logged: vec![0; nodes],
            turns: Vec::new(),
            breaches: Vec::new(),
            coverage: Coverage::default(),
            visits: None,
            last_node: 0,
        }
    }

    /// Stops spending the budget, for turns whose recording is discarded.
    pub fn without_allowance(self) -> Inside<'t> {
        Inside { budget: self.budget.map(|_| StateBudget::default()), ..self }
    }

    /// What to record after a node's turn, if not its state. Invariants still get every state.
    fn next_placeholder(&mut self, node: usize) -> Option<&'static str> {
        if self.read > MAX_READ || self.recorded_bytes > MAX_RECORDED_BYTES {
            return Some(OMITTED_STATE);
        }
        (!self.budget.as_mut()?.admit(node)).then_some(SKIPPED_STATE)
    }

    /// Returns the diff between a node's current state and its last recorded one, and records the current
    /// state.
    fn change(&mut self, node: usize) -> Option<Value> {
        let text = self.texts[node].as_deref().map(|text| self.placeholders[node].unwrap_or(text));
        self.has_omitted_states |= self.placeholders[node].is_some();
        let Some(value) = text.map(parse) else {
            self.values[node] = None;
            return Some(serde_json::json!([]));
        };
        let change = match &self.values[node] {
            Some(before) => difference::between(before, &value),
            None => Some(serde_json::json!([value])),
        };
        self.read += size(&value);
        self.recorded_bytes += change.as_ref().map_or(0, size);
        self.values[node] = Some(value);
        change
    }

    /// Stores a node's latest state. Returns whether it has changed.
    fn update(&mut self, node: usize, text: Option<String>) -> bool {
        if text == self.texts[node] {
            return false;
        }
        if !self.inspection.invariants.is_empty() {
            self.invariants.update(node, text.as_deref());
        }
        self.texts[node] = text;
        true
    }

    /// Checks the invariants after an event of `node`. All states must be up to date.
    fn check(&mut self, node: usize, cause: Cause, world: &World) {
        let names = self.names;
        for (invariant, undecided) in self.invariants.check(world.since_load_ns() as f64 / 1e9) {
            let named = names.iter().zip(&self.texts);
            let states: Vec<_> =
                named.filter_map(|(name, text)| Some((name.clone(), parse(text.as_ref()?)))).collect();
            // A state that could not be captured is a string with the reason, which may explain the error.
            let in_words = states.iter().find_map(|(name, state)| Some((name, state.as_str()?)));
            let undecided = undecided.map(|reason| match in_words {
                Some((name, words)) => format!("{name}: {words} ({reason})"),
                None => reason,
            });
            self.breaches.push(Breach {
                name: invariant.name.clone(),
                node: names[node].clone(),
                time_ns: world.now_ns,
                cause,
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
    /// Runs one step of a node through `act`, then collects its output and inspects its state.
    pub(super) fn turn(&mut self, node: usize, cause: Cause, act: impl FnOnce(&mut dyn Cluster, &World)) {
        let first = self.world.journal.messages().end;
        let now_ns = self.world.now_ns;
        self.world.on_throttle(|throttle| {
            throttle.begin_turn(node, now_ns, cause, self.loops.has_due_timer(node, now_ns))
        });
        self.loops.note_turn(node, now_ns, cause, first);
        act(self.nodes.cluster, &self.world);
        self.plan_alarm(node);
        self.collect_outputs(cause);
        self.world.on_throttle(|throttle| throttle.follow(None));
        if self.test.inspection.covers {
            self.inside.coverage.add_turn(cause, first, &self.world.shapes);
        }
        if let Some(visits) = &mut self.inside.visits {
            let (shapes, moment) = (&self.world.shapes, self.world.moment());
            let cause = shape_of(cause, shapes);
            shapes[first as usize..].iter().for_each(|shape| visits.add_message(node, cause, *shape, moment));
        }
        self.inside.last_node = node;
        self.inspect_after_turn(node, cause, first);
    }

    /// The first of these invariants that does not hold now.
    pub(super) fn first_breach(&mut self, invariants: &[Invariant]) -> Option<Breach> {
        let (now_ns, names) = (self.world.now_ns, self.nodes.names);
        let shown =
            |(node, name): (usize, &String)| Some((name.clone(), parse(&self.nodes.state(node, now_ns)?)));
        let states: Vec<(String, Value)> = names.iter().enumerate().filter_map(shown).collect();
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

    /// Inspects the nodes that ran since the last sample, and checks the invariants. Does nothing unless the
    /// run samples states. Replaying a finding later locates the exact event that violated the invariant.
    pub(super) fn sample_states(&mut self) {
        let Some(mut nodes) = self.inside.unsampled.take() else { return };
        nodes.sort_unstable();
        nodes.dedup();
        for node in nodes.drain(..) {
            let text = self.nodes.state(node, self.world.now_ns);
            self.inside.update(node, text);
        }
        self.inside.unsampled = Some(nodes);
        self.collect_outputs(Cause::Timer);
        self.inside.check(self.inside.last_node, Cause::Timer, &self.world);
    }

    /// Inspects a node after a step: records its state change and the messages from ID `first` on, and checks
    /// the invariants.
    pub(super) fn inspect_after_turn(&mut self, node: usize, cause: Cause, first: MessageId) {
        let is_alive = cause != Cause::End && self.nodes.all[node].is_alive();
        self.inside.live_turns[node] += usize::from(is_alive);
        if !self.test.inspection.looks() {
            return;
        }
        if let Some(unsampled) = &mut self.inside.unsampled {
            unsampled.push(node);
            if unsampled.len() >= SAMPLE_EVENTS {
                self.sample_states();
            }
            return;
        }
        let placeholder = if is_alive { self.inside.next_placeholder(node) } else { None };
        let text = match placeholder {
            _ if self.test.inspection.omits_states => None,
            Some(placeholder) if self.test.inspection.invariants.is_empty() => Some(placeholder.to_owned()),
            _ => self.nodes.state(node, self.world.now_ns),
        };
        if let (Some(budget), Some(text), None) = (&mut self.inside.budget, &text, placeholder) {
            budget.spend(node, text.len());
        }
        // The `inspect` call itself may have crashed the plugin.
        self.collect_outputs(cause);
        let sent = [first, self.world.journal.messages().end];
        let logged = std::mem::replace(&mut self.inside.logged[node], self.nodes.cluster.log(node).len());
        let mut turn = Turn { time_ns: self.world.now_ns, node, cause, sent, logged, change: None };
        let remembers = self.test.inspection.remembers;
        let has_changed = self.inside.update(node, text);
        let before = std::mem::replace(&mut self.inside.placeholders[node], placeholder);
        if remembers && (has_changed || before != placeholder) {
            turn.change = self.inside.change(node);
        }
        if has_changed {
            self.inside.check(node, cause, &self.world);
        }
        // Most timer events have no effect, and are not worth recording.
        let is_idle = cause == Cause::Timer && turn.change.is_none() && turn.messages().is_empty();
        if remembers && !is_idle {
            self.inside.turns.push(turn);
        }
    }
}

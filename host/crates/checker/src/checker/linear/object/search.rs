//! Searches for a sequential order of the calls that the model accepts. Like the register search (Wing & Gong 1993;
//! Lowe 2017), it passes through the history once and tracks all possible configurations. A call is *placed* (appended
//! to the order) only when some call's return requires it. These rules keep the set of configurations small for any
//! model:
//!
//! * A read is placed as soon as it is legal, because it cannot affect other calls.
//! * Among pending calls with the same request and result, the call that returns first is placed first.
//! * A configuration is dropped if it differs from another only by having placed fewer reads, or more calls with
//!   unknown outcomes.

use std::collections::VecDeque;
use std::time::Instant;

use rustc_hash::FxHashMap;

use super::super::set::SlotSet;
use super::Budget;
use super::calls::{CallId, Calls, Event};
use super::memory::{Memory, StateId};

/// One possible state of the search: the object's state, and the pending calls that are already placed.
#[derive(Clone, Debug)]
pub(super) struct Config {
    pub state: StateId,
    /// The pending calls that are already placed in the order.
    pub done: SlotSet,
    /// The most recently placed call. It is used only in reports, and is ignored when configurations are compared.
    pub last: Option<CallId>,
}

/// The outcome of a search.
pub(super) enum Outcome {
    /// The calls have a valid sequential order.
    Linearizable,
    /// A call cannot be linearized in any order of the earlier calls.
    Stuck(Stuck),
    /// The budget ran out while the search was processing this call.
    GaveUp { call: CallId, reason: &'static str },
    /// The model returned an error, or changed the state in a read.
    Broken { call: CallId, reason: String },
}

/// The state of the search at a call that cannot be linearized.
pub(super) struct Stuck {
    /// The call that cannot be linearized.
    pub call: CallId,
    /// The possible configurations just before the call's return. Never empty.
    pub configs: Vec<Config>,
    /// All states that the object can be in just before the call's return.
    pub states: Vec<StateId>,
}

/// The reason why the search had to stop without a verdict.
enum Stop {
    Budget(&'static str),
    Model(String),
}

impl From<String> for Stop {
    fn from(reason: String) -> Stop {
        Stop::Model(reason)
    }
}

/// The state of one search: the pending calls and the budget spent so far.
pub(super) struct Search<'c, 'm> {
    calls: &'c Calls,
    memory: &'c mut Memory<'m>,
    budget: &'c Budget,
    spent: u64,
    /// The pending calls, sorted by return time. Calls that never return come last.
    pending: Vec<CallId>,
    /// The pending reads, as a bit set indexed by `Call::slot`.
    reads: SlotSet,
    /// The pending calls with unknown outcomes, as a bit set indexed by `Call::slot`.
    optional: SlotSet,
}

/// A set of configurations without redundant members. A configuration is redundant, or *dominated*, if another one
/// allows every continuation that it allows.
#[derive(Default)]
struct Frontier {
    by_state: FxHashMap<StateId, Vec<Config>>,
    /// The keys of `by_state` in insertion order, so that explanations are deterministic.
    states: Vec<StateId>,
    size: usize,
}

impl<'c, 'm> Search<'c, 'm> {
    pub fn new(calls: &'c Calls, memory: &'c mut Memory<'m>, budget: &'c Budget) -> Search<'c, 'm> {
        let nothing = SlotSet::new(calls.slots);
        let (reads, optional) = (nothing.clone(), nothing);
        Search { calls, memory, budget, spent: 0, pending: Vec::new(), reads, optional }
    }

    pub fn run(&mut self, initial: StateId) -> Outcome {
        let done = SlotSet::new(self.calls.slots);
        let mut configs = vec![Config { state: initial, done, last: None }];
        for event in &self.calls.events {
            let (Event::Invoke(call) | Event::Return(call)) = *event;
            let next = match event {
                Event::Invoke(_) => self.invoke(call, &mut configs).map(|()| None),
                Event::Return(_) => self.step(call, &configs).map(Some),
            };
            match next {
                Err(Stop::Budget(reason)) => return Outcome::GaveUp { call, reason },
                Err(Stop::Model(reason)) => return Outcome::Broken { call, reason },
                Ok(None) => {}
                Ok(Some((next, states))) if next.is_empty() => {
                    return Outcome::Stuck(Stuck { call, configs, states });
                }
                Ok(Some((next, _))) => {
                    configs = next;
                    self.retire(call);
                }
            }
        }
        Outcome::Linearizable
    }

    fn invoke(&mut self, id: CallId, configs: &mut [Config]) -> Result<(), Stop> {
        let calls = &self.calls.calls;
        let order = |id: CallId| (calls[id].returned.unwrap_or(usize::MAX), id);
        let place = self.pending.partition_point(|other| order(*other) < order(id));
        self.pending.insert(place, id);
        let call = &calls[id];
        if call.returned.is_none() {
            self.optional.insert(call.slot);
        }
        if call.is_read {
            self.reads.insert(call.slot);
            configs.iter_mut().try_for_each(|config| self.place_reads(config))?;
        }
        Ok(())
    }

    fn retire(&mut self, id: CallId) {
        self.pending.retain(|other| *other != id);
        self.reads.remove(self.calls.calls[id].slot);
    }

    /// Computes the configurations that can follow `configs` once `returning` has returned. Also returns all states
    /// visited along the way.
    fn step(&mut self, returning: CallId, configs: &[Config]) -> Result<(Vec<Config>, Vec<StateId>), Stop> {
        let slot = self.calls.calls[returning].slot;
        let (mut after, mut visited) = (Frontier::default(), Frontier::default());
        let mut unexplored: VecDeque<Config> = VecDeque::new();
        for config in configs {
            self.insert(&mut visited, config)?;
            unexplored.push_back(config.clone());
        }
        while let Some(mut config) = unexplored.pop_front() {
            self.spend(1, visited.size + after.size + unexplored.len())?;
            if config.done.contains(slot) {
                config.done.remove(slot);
                self.insert(&mut after, &config)?;
                continue;
            }
            for id in self.candidates(&config) {
                let call = &self.calls.calls[id];
                for state in &*self.memory.step(config.state, call.asked)? {
                    let mut next = Config { state: *state, done: config.done.clone(), last: Some(id) };
                    next.done.insert(call.slot);
                    self.place_reads(&mut next)?;
                    if self.insert(&mut visited, &next)? {
                        unexplored.push_back(next);
                    }
                }
            }
        }
        Ok((after.into_configs(), visited.states))
    }

    /// Places every pending read that is legal in the configuration's current state.
    fn place_reads(&mut self, config: &mut Config) -> Result<(), Stop> {
        // One pass suffices: `pending` is sorted by return time, so each process's reads are visited in the order in
        // which the process issued them.
        for place in 0..self.pending.len() {
            let call = &self.calls.calls[self.pending[place]];
            if !call.is_read || config.done.contains(call.slot) || !self.may_follow(config, call.after) {
                continue;
            }
            let next = self.memory.step(config.state, call.asked)?;
            match &*next {
                [] => {}
                [state] if *state == config.state => config.done.insert(call.slot),
                _ => {
                    let f = &self.calls.asked[call.asked].f;
                    let reason = format!("`{f}` is declared as a read, but its step changes the state");
                    return Err(Stop::Model(reason));
                }
            }
        }
        Ok(())
    }

    /// Whether the required predecessor `before`, if there is one, is already placed.
    fn may_follow(&self, config: &Config, before: Option<CallId>) -> bool {
        before.is_none_or(|id| !self.pending.contains(&id) || config.done.contains(self.calls.calls[id].slot))
    }

    /// The unplaced pending calls to try next. Reads are excluded, and only the first of several identical calls is
    /// included.
    fn candidates(&self, config: &Config) -> Vec<CallId> {
        let mut candidates: Vec<CallId> = Vec::new();
        for id in &self.pending {
            let call = &self.calls.calls[*id];
            // Under `Freshness::BySession`, identical completed calls are not interchangeable, because a process's
            // reads must follow the call that the same process made.
            let is_alike = !self.calls.has_sessions || call.returned.is_none();
            let is_same = |other: &CallId| is_alike && self.calls.calls[*other].asked == call.asked;
            if !call.is_read && !config.done.contains(call.slot) && !candidates.iter().any(is_same) {
                candidates.push(*id);
            }
        }
        candidates
    }

    /// Adds a configuration, unless an existing configuration dominates it. Returns whether it was added.
    fn insert(&mut self, frontier: &mut Frontier, config: &Config) -> Result<bool, Stop> {
        let rivals = frontier.by_state.entry(config.state).or_insert_with(|| {
            frontier.states.push(config.state);
            Vec::new()
        });
        let compared = rivals.len();
        let is_as_good =
            |one: &Config, other: &Config| one.done.is_as_good_as(&other.done, &self.reads, &self.optional);
        let is_new = !rivals.iter().any(|rival| is_as_good(rival, config));
        if is_new {
            rivals.retain(|rival| !is_as_good(config, rival));
            rivals.push(config.clone());
            frontier.size = frontier.size + rivals.len() - compared;
        }
        self.spend(compared / 32, 0)?;
        Ok(is_new)
    }

    /// Charges `work` to the budget, and fails if any limit is exceeded. `alive` is the number of configurations in
    /// memory.
    fn spend(&mut self, work: usize, alive: usize) -> Result<(), Stop> {
        let before = self.spent;
        self.spent += work as u64;
        if self.spent > self.budget.configurations {
            return Err(Stop::Budget("it reached the limit on explored configurations"));
        }
        if alive > self.budget.alive {
            return Err(Stop::Budget("it reached the limit on configurations in memory"));
        }
        let is_time_to_look = before / 1024 != self.spent / 1024;
        if is_time_to_look && self.budget.deadline.is_some_and(|deadline| Instant::now() > deadline) {
            return Err(Stop::Budget("it reached the time limit"));
        }
        Ok(())
    }
}

impl Frontier {
    fn into_configs(mut self) -> Vec<Config> {
        let mut of = |state: &StateId| self.by_state.remove(state).unwrap_or_default();
        self.states.iter().flat_map(&mut of).collect()
    }
}

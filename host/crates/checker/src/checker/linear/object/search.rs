//! The search for an order of the calls that the model allows, by the same walk as for registers (Wing & Gong 1993; Lowe
//! 2017): through the history once, with all configurations that the object may be in. A call gets its place only when one must
//! be given: at its return. What keeps the configurations few without knowing the object:
//!
//! * A read gets its place as soon as it fits: it is in nobody's way.
//! * Of pending calls that ask the same and saw the same, the one that returns first goes first.
//! * A configuration that differs from another one only in that calls of unknown outcome have taken effect, or that fewer reads
//!   have their place, is dropped.

use std::collections::VecDeque;
use std::time::Instant;

use rustc_hash::FxHashMap;

use super::super::set::SlotSet;
use super::Budget;
use super::calls::{CallId, Calls, Event};
use super::memory::{Memory, StateId};

/// What the object and the pending calls may look like at some moment.
#[derive(Clone, Debug)]
pub(super) struct Config {
    pub state: StateId,
    /// Pending calls that have their place in the order.
    pub done: SlotSet,
    /// The call placed last. Says how this came about; does not distinguish configurations.
    pub last: Option<CallId>,
}

/// How a search ended.
pub(super) enum Outcome {
    /// All calls have a place in one order.
    Linearizable,
    /// No order of the calls before it lets this call return.
    Stuck(Stuck),
    /// The budget ran out when this call returned.
    GaveUp { call: CallId, reason: &'static str },
    /// The model failed.
    Broken { call: CallId, reason: String },
}

/// Where the search ended without success.
pub(super) struct Stuck {
    /// The call that cannot return.
    pub call: CallId,
    /// The possible configurations just before its return; never empty.
    pub configs: Vec<Config>,
    /// All states that the object can be in at that moment.
    pub states: Vec<StateId>,
}

/// Why a step of the search was not done.
enum Stop {
    Budget(&'static str),
    Model(String),
}

impl From<String> for Stop {
    fn from(reason: String) -> Stop {
        Stop::Model(reason)
    }
}

/// The walk through the calls: which are pending, and what the budget still allows.
pub(super) struct Search<'c, 'm> {
    calls: &'c Calls,
    memory: &'c mut Memory<'m>,
    budget: &'c Budget,
    spent: u64,
    /// Pending calls in order of return, those without one last.
    pending: Vec<CallId>,
    /// Slots of pending reads, and of pending calls that may never take effect.
    reads: SlotSet,
    optional: SlotSet,
}

/// Configurations of which none is as good as another.
#[derive(Default)]
struct Frontier {
    by_state: FxHashMap<StateId, Vec<Config>>,
    /// In order of appearance, so that the same history gives the same explanation.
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

    /// The configurations that `configs` can turn into when `returning` returns, and all states on the way there.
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

    /// Gives every pending read its place that fits now.
    fn place_reads(&mut self, config: &mut Config) -> Result<(), Stop> {
        // Calls are in order of return, and so are those of one process.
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

    /// Whether the call that must come before has its place.
    fn may_follow(&self, config: &Config, before: Option<CallId>) -> bool {
        before.is_none_or(|id| !self.pending.contains(&id) || config.done.contains(self.calls.calls[id].slot))
    }

    /// The pending calls that can be placed next: all but reads, and of those that are the same only the first.
    fn candidates(&self, config: &Config) -> Vec<CallId> {
        let mut candidates: Vec<CallId> = Vec::new();
        for id in &self.pending {
            let call = &self.calls.calls[*id];
            // Where reads of a process wait for its own call, it matters whose it is.
            let is_alike = !self.calls.has_sessions || call.returned.is_none();
            let is_same = |other: &CallId| is_alike && self.calls.calls[*other].asked == call.asked;
            if !call.is_read && !config.done.contains(call.slot) && !candidates.iter().any(is_same) {
                candidates.push(*id);
            }
        }
        candidates
    }

    /// Adds a configuration unless it is worse than one that is there. Tells whether it was added.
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

    /// Charges the budget for `work`, with `alive` configurations in memory.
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

//! The search for an order of the calls that a register allows (Wing & Gong 1993; just-in-time linearization after
//! Lowe 2017). It walks through the history once and keeps the set of all configurations the register may be in, so
//! its memory grows with the concurrency and not with the length. What keeps that set small:
//!
//! * A call is given its place only when one must be: at its return, or when it helps a pending call whose return
//!   needs it. Reads are placed as soon as the register holds their value.
//! * A write that another write overwrites at once was never seen. So a write *covers* all writes pending at that
//!   moment: they need no place of their own any more, but may still take one.
//! * A call that may take effect, but need not, is never worse than one that must or one that did. Configurations
//!   that are worse than another in this sense are dropped.
//! * Of pending calls with the same effect, the one that returns first goes first.
//! * An append is covered like a write, and is placed early only if some later read begins with the result.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use super::Budget;
use super::calls::{CallId, Calls, Effect, Event, INITIAL, ValueId};
use super::detour::{Detour, Moment, NARROW, Trail};
use super::frontier::{Config, Frontier};
use super::prefixes::{SuffixId, UNOBSERVED};
use super::set::SlotSet;

/// How a search ended.
pub(super) enum Outcome {
    /// All calls have a place in one order.
    Linearizable,
    /// No order of the calls before it lets this call return.
    Stuck(Stuck),
    /// The budget ran out when this call returned.
    GaveUp { call: CallId, reason: &'static str },
}

/// Where the search ended without success.
pub(super) struct Stuck {
    /// The call that cannot return.
    pub call: CallId,
    /// The possible configurations just before its return; never empty.
    pub configs: Vec<Config>,
    /// All values the register can hold at that moment.
    pub states: Vec<ValueId>,
    /// Some of the ways the register can go from there.
    pub paths: Vec<Path>,
}

/// A way from one of the last configurations to a value with which the stuck call cannot return: the call placed
/// last before it, if any, then one call after the other; each with the value it leaves.
pub(super) type Path = Vec<(Option<CallId>, ValueId)>;

/// As many configurations and paths as Maelstrom shows.
pub(super) const SHOWN: usize = 10;

/// Searches an order of `calls`. Returns how it ended and the budget spent.
///
/// A search that keeps few configurations finds an order of most histories that have one, and can find no wrong one. Where
/// it loses its way it goes back a little and is wider for a while; if that does not help, farther back and still wider. A
/// search that has left out nothing since the beginning is always right. So is one that ends at `impossible`, a call of
/// which it is known that no order lets it return.
pub(super) fn search(calls: &Calls, impossible: Option<CallId>, budget: &Budget) -> (Outcome, u64) {
    let mut search = Search::new(calls, budget);
    let mut trail = Trail::new(search.now.clone());
    let mut detour: Option<Detour> = None;
    loop {
        detour = detour.filter(|detour| search.now.at <= detour.until);
        search.width = detour.as_ref().map_or(NARROW, |detour| detour.width);
        let outcome = match search.go_on() {
            None => {
                trail.pass(&search.now);
                continue;
            }
            Some(outcome) => outcome,
        };
        match &outcome {
            Outcome::Stuck(stuck) if search.now.is_truncated && Some(stuck.call) != impossible => {}
            _ => return (outcome, search.spent),
        }
        let wider = Detour::around(search.now.at, detour.as_ref());
        search.now = trail.back_to(search.now.at.saturating_sub(wider.length));
        detour = Some(wider);
    }
}

/// The walk through the calls, and what the budget still allows.
struct Search<'c> {
    calls: &'c Calls,
    budget: &'c Budget,
    spent: u64,
    /// Configurations kept for each value of the register.
    width: usize,
    now: Moment,
}

impl<'c> Search<'c> {
    fn new(calls: &'c Calls, budget: &'c Budget) -> Search<'c> {
        let nothing = SlotSet::new(calls.slots);
        let first = Config { state: INITIAL, open: nothing.clone(), owed: nothing.clone(), last: None };
        let now = Moment {
            at: 0,
            configs: vec![first],
            is_truncated: false,
            pending: BTreeMap::new(),
            pending_writes: nothing,
        };
        Search { calls, budget, spent: 0, width: NARROW, now }
    }

    /// Passes the next event; or says how the search ended.
    fn go_on(&mut self) -> Option<Outcome> {
        let call = match self.calls.events.get(self.now.at) {
            None => return Some(Outcome::Linearizable),
            Some(Event::Invoke(id)) => {
                self.invoke(*id);
                self.now.at += 1;
                return None;
            }
            Some(Event::Return(id)) => *id,
        };
        if self.has_place_everywhere(call) {
            if let Err(reason) = self.spend(self.now.configs.len(), 0) {
                return Some(Outcome::GaveUp { call, reason });
            }
            let configs = std::mem::take(&mut self.now.configs);
            self.now.configs = configs.into_iter().map(|config| self.returned(config, call)).collect();
        } else if let Some(outcome) = self.place_returning(call) {
            return Some(outcome);
        }
        self.retire(call);
        self.now.at += 1;
        None
    }

    /// Whether a call is already placed in all configurations, so that its return changes none.
    fn has_place_everywhere(&self, id: CallId) -> bool {
        let slot = self.calls.calls[id].slot;
        self.now.configs.iter().all(|config| !config.owed.contains(slot) && !config.open.contains(slot))
    }

    /// Gives a returning call its place in every possible way; or says how the search ended.
    fn place_returning(&mut self, call: CallId) -> Option<Outcome> {
        let configs = std::mem::take(&mut self.now.configs);
        match self.step(call, &configs) {
            Err(reason) => return Some(Outcome::GaveUp { call, reason }),
            Ok((next, states)) if next.is_empty() => {
                let paths = self.final_paths(&configs);
                return Some(Outcome::Stuck(Stuck { call, configs, states, paths }));
            }
            Ok((next, _)) => self.now.configs = next,
        }
        None
    }

    fn invoke(&mut self, id: CallId) {
        let Moment { configs, pending, pending_writes, .. } = &mut self.now;
        let call = &self.calls.calls[id];
        let peers = pending.entry(call.effect).or_default();
        let order = |id: &CallId| (self.calls.calls[*id].returned.unwrap_or(usize::MAX), *id);
        peers.insert(peers.partition_point(|peer| order(peer) < order(&id)), id);
        if matches!(call.effect, Effect::Write(_) | Effect::Append(_)) {
            pending_writes.insert(call.slot);
        }
        for config in configs {
            match call.effect {
                Effect::Read(value) if value == config.state => continue,
                Effect::Differs(value) if value != config.state => continue,
                Effect::Read(_) | Effect::Differs(_) => {}
                Effect::Write(_) | Effect::Cas { .. } | Effect::Append(_) => config.open.insert(call.slot),
            }
            if call.returned.is_some() {
                config.owed.insert(call.slot);
            }
        }
    }

    fn retire(&mut self, id: CallId) {
        let call = &self.calls.calls[id];
        self.now.pending_writes.remove(call.slot);
        if let Some(peers) = self.now.pending.get_mut(&call.effect) {
            peers.retain(|peer| *peer != id);
            if peers.is_empty() {
                self.now.pending.remove(&call.effect);
            }
        }
    }

    /// The configurations that `configs` can turn into when `returning` returns, and all values the register can
    /// hold on the way there.
    fn step(
        &mut self,
        returning: CallId,
        configs: &[Config],
    ) -> Result<(Vec<Config>, Vec<ValueId>), &'static str> {
        let slot = self.calls.calls[returning].slot;
        let is_write = matches!(self.calls.calls[returning].effect, Effect::Write(_) | Effect::Append(_));
        let mut after = Frontier::new(self.width);
        let mut visited = Frontier::new(self.width);
        let mut unexplored: VecDeque<(Config, bool)> = VecDeque::new();
        for config in configs {
            visited.insert(config.clone());
            unexplored.push_back((config.clone(), true));
        }
        while let Some((config, was_owed)) = unexplored.pop_front() {
            self.spend(1, visited.size + after.size + unexplored.len())?;
            let is_owed = config.owed.contains(slot);
            let is_open = config.open.contains(slot);
            // Its obligation was met just now, or before. Further on the way it need not be met again.
            if was_owed && !is_owed {
                let (_, compared) = after.insert(self.returned(config.clone(), returning));
                self.spend(compared / 32, 0)?;
            }
            if !is_owed && !is_open {
                continue;
            }
            // This is also the last moment at which a write, covered or not, can be seen by later calls.
            if is_write {
                let (_, compared) = after.insert(self.returned(self.place(&config, returning), returning));
                self.spend(compared / 32, 0)?;
            }
            for id in self.candidates(&config).into_iter().filter(|id| !(is_write && *id == returning)) {
                let next = self.place(&config, id);
                let (is_new, compared) = visited.insert(next.clone());
                self.spend(compared / 32, 0)?;
                if is_new {
                    unexplored.push_back((next, is_owed));
                }
            }
        }
        self.now.is_truncated |= after.is_truncated || visited.is_truncated;
        Ok((after.into_configs(), visited.by_state.into_keys().collect()))
    }

    /// Charges the budget for `work`, with `alive` configurations in memory.
    fn spend(&mut self, work: usize, alive: usize) -> Result<(), &'static str> {
        let before = self.spent;
        self.spent += work as u64;
        if self.spent > self.budget.configurations {
            return Err("it reached the limit on explored configurations");
        }
        if alive > self.budget.alive {
            return Err("it reached the limit on configurations in memory");
        }
        let is_time_to_look = before / 1024 != self.spent / 1024;
        if is_time_to_look && self.budget.deadline.is_some_and(|deadline| Instant::now() > deadline) {
            return Err("it reached the time limit");
        }
        Ok(())
    }

    /// `config` after the return of a call that has its place or needs none. A read still legal now is taken to
    /// have been placed now.
    fn returned(&self, mut config: Config, id: CallId) -> Config {
        let call = &self.calls.calls[id];
        config.open.remove(call.slot);
        config.owed.remove(call.slot);
        if call.effect == Effect::Read(config.state) {
            config.last = Some(id);
        }
        config
    }

    /// `config` after a write or compare-and-set that is legal in it, and the reads that become legal by it.
    fn place(&self, config: &Config, id: CallId) -> Config {
        let call = &self.calls.calls[id];
        let mut next = config.clone();
        next.last = Some(id);
        next.open.remove(call.slot);
        next.owed.remove(call.slot);
        match call.effect {
            Effect::Read(_) | Effect::Differs(_) => {}
            Effect::Cas { to, .. } => next.state = to,
            Effect::Append(suffix) => next.state = self.appended(config.state, suffix),
            Effect::Write(value) => {
                next.state = value;
                next.owed.subtract(&self.now.pending_writes);
            }
        }
        // Only a mismatch with the previous value can still be owed.
        let mismatches =
            self.now.pending.get(&Effect::Differs(config.state)).filter(|_| next.state != config.state);
        for read in self.now.pending.get(&Effect::Read(next.state)).into_iter().chain(mismatches).flatten() {
            next.owed.remove(self.calls.calls[*read].slot);
        }
        next
    }

    /// The shortest paths from `configs` through the pending calls, at most [`SHOWN`].
    fn final_paths(&self, configs: &[Config]) -> Vec<Path> {
        let start = |config: &Config| (config.clone(), vec![(config.last, config.state)]);
        let mut unfinished: VecDeque<(Config, Path)> = configs.iter().take(SHOWN).map(start).collect();
        let mut paths = Vec::new();
        while let Some((config, path)) = unfinished.pop_front().filter(|_| paths.len() < SHOWN) {
            for id in self.candidates(&config) {
                let next = self.place(&config, id);
                let longer = path.iter().copied().chain([(Some(id), next.state)]).collect();
                unfinished.push_back((next, longer));
            }
            paths.push(path);
        }
        paths
    }

    /// The pending calls worth placing next: legal ones that must be placed, or that lead to a value which a call
    /// that must be placed needs.
    fn candidates(&self, config: &Config) -> Vec<CallId> {
        let needed = self.needed(config);
        let mismatches = self.now.pending.get(&Effect::Differs(config.state));
        let must_change = mismatches.is_some_and(|peers| self.is_any_owed(config, peers));
        let is_needed = |value| needed.contains(&value) || must_change && value != config.state;
        let mut candidates = Vec::new();
        for (effect, peers) in &self.now.pending {
            let is_useful = match *effect {
                Effect::Read(_) | Effect::Differs(_) => false,
                Effect::Write(value) => is_needed(value) || self.is_read_later(value),
                Effect::Append(suffix) => self.is_read_later(self.appended(config.state, suffix)),
                Effect::Cas { from, to } => {
                    from == config.state && (is_needed(to) || self.is_any_owed(config, peers))
                }
            };
            if is_useful {
                candidates.extend(self.first_of(config, peers));
            }
        }
        candidates
    }

    fn appended(&self, state: ValueId, suffix: SuffixId) -> ValueId {
        self.calls.prefixes.as_ref().map_or(UNOBSERVED, |prefixes| prefixes.appended(state, suffix))
    }

    /// Whether appends could turn this state into the result of a read that has not returned yet.
    fn is_read_later(&self, state: ValueId) -> bool {
        let Some(prefixes) = &self.calls.prefixes else { return false };
        let (Event::Invoke(id) | Event::Return(id)) = self.calls.events[self.now.at];
        prefixes.is_read_from(state, self.calls.calls[id].returned.unwrap_or_default())
    }

    /// Of calls with the same effect only those that no other is as good as: the first to return, and if that one
    /// need not be placed, the first that must.
    fn first_of(&self, config: &Config, peers: &[CallId]) -> impl Iterator<Item = CallId> {
        let slot = |id: &CallId| self.calls.calls[*id].slot;
        let first = peers.iter().copied().find(|id| config.open.contains(slot(id)));
        let first_owed = peers.iter().copied().find(|id| config.owed.contains(slot(id)));
        first.into_iter().chain(first_owed.filter(|owed| first != Some(*owed)))
    }

    /// The values that calls which must be placed need, directly or through compare-and-sets that may be.
    fn needed(&self, config: &Config) -> Vec<ValueId> {
        let mut needed: Vec<ValueId> = Vec::new();
        let mut links: Vec<(ValueId, ValueId)> = Vec::new();
        for (effect, peers) in &self.now.pending {
            let Some(value) = effect.needs() else { continue };
            match *effect {
                _ if self.is_any_owed(config, peers) => needed.push(value),
                Effect::Cas { from, to } if self.is_any_open(config, peers) => links.push((from, to)),
                _ => {}
            }
        }
        let mut explored = 0;
        while explored < needed.len() {
            let value = needed[explored];
            explored += 1;
            let sources = links.extract_if(.., |(_, to)| *to == value).map(|(from, _)| from);
            needed.extend(sources.collect::<Vec<_>>());
        }
        needed
    }

    fn is_any_owed(&self, config: &Config, peers: &[CallId]) -> bool {
        peers.iter().any(|id| config.owed.contains(self.calls.calls[*id].slot))
    }

    fn is_any_open(&self, config: &Config, peers: &[CallId]) -> bool {
        peers.iter().any(|id| config.open.contains(self.calls.calls[*id].slot))
    }
}

//! Searches for a valid sequential order of a register's calls (Wing & Gong 1993, with the just-in-time linearization
//! of Lowe 2017). The search passes through the history once and tracks all possible configurations, so its memory
//! grows with the concurrency and not with the history's length.
//!
//! To *place* a call means to append it to the order. A *configuration* consists of the register's value, the pending
//! calls that may still be placed (*open* calls), and those that must still be placed (*owed* calls). These rules keep
//! the set of configurations small:
//!
//! * A call is placed only when necessary: at its return, or when a pending call needs its effect. A read is placed as
//!   soon as the register holds its value.
//! * A write that is immediately overwritten is never observed. Placing a write therefore *covers* all other pending
//!   writes: they are not required to be placed, but still may be.
//! * A configuration in which a call is optional dominates one in which the call is required or already placed.
//!   Dominated configurations are dropped.
//! * Among pending calls with the same effect, the call that returns first is placed first.
//! * An append is covered like a write. It is placed early only if the resulting string is a prefix of a later read.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use super::Budget;
use super::calls::{CallId, Calls, Effect, Event, INITIAL, ValueId};
use super::detour::{Detour, Moment, NARROW, Trail};
use super::frontier::{Config, Frontier};
use super::prefixes::{SuffixId, UNOBSERVED};
use super::set::SlotSet;

/// The outcome of a search.
pub(super) enum Outcome {
    /// The calls have a valid sequential order.
    Linearizable,
    /// A call cannot be linearized in any order of the earlier calls.
    Stuck(Stuck),
    /// The budget ran out while the search was processing this call's return.
    GaveUp { call: CallId, reason: &'static str },
}

/// The state of the search at a call that cannot be linearized.
pub(super) struct Stuck {
    /// The call that cannot be linearized.
    pub call: CallId,
    /// The possible configurations just before the call's return. Never empty.
    pub configs: Vec<Config>,
    /// All values that the register can hold just before the call's return.
    pub states: Vec<ValueId>,
    /// Some sequences of pending calls that can follow these configurations.
    pub paths: Vec<Path>,
}

/// A sequence of calls that leads from one of `Stuck::configs` to a register value for which the stuck call is illegal.
/// The first entry is the configuration's last placed call, if any. Each entry includes the register's value after the
/// call.
pub(super) type Path = Vec<(Option<CallId>, ValueId)>;

/// The maximum number of configurations and of paths in a report, as in Maelstrom.
pub(super) const SHOWN: usize = 10;

/// Searches for a valid order of `calls`. Returns the outcome and the amount of budget spent.
///
/// The search starts by keeping only a few configurations. That suffices for most valid histories, and any order that
/// it finds is valid. If it gets stuck after discarding configurations, it rewinds and retries. Each retry rewinds
/// further and keeps more configurations. A failure is final if no configuration was discarded, or if it occurs at
/// `impossible`, a call that is already known to be illegal in every order.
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

/// The state of one search, including the budget spent so far.
struct Search<'c> {
    calls: &'c Calls,
    budget: &'c Budget,
    spent: u64,
    /// The number of configurations kept per register value.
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

    /// Processes the next event. Returns the outcome if the search has ended.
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

    /// Whether a call is already placed in every configuration, so that its return needs no search.
    fn has_place_everywhere(&self, id: CallId) -> bool {
        let slot = self.calls.calls[id].slot;
        self.now.configs.iter().all(|config| !config.owed.contains(slot) && !config.open.contains(slot))
    }

    /// Places a returning call in every possible way. Returns the outcome if the search has ended.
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

    /// Computes the configurations that can follow `configs` once `returning` has returned. Also returns all values
    /// that the register can hold along the way.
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
            // Record the first configuration on this path in which the returning call is not owed. Later configurations
            // on the path can be derived from that one.
            if was_owed && !is_owed {
                let (_, compared) = after.insert(self.returned(config.clone(), returning));
                self.spend(compared / 32, 0)?;
            }
            if !is_owed && !is_open {
                continue;
            }
            // If the returning call is a write, also try placing it last, even if it is no longer owed. This is the
            // write's last chance to become visible to later calls.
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

    /// Charges `work` to the budget, and fails if any limit is exceeded. `alive` is the number of configurations in
    /// memory.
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

    /// Updates `config` for the return of a call that is not owed. If the call is a read of the register's current
    /// value, it is recorded as the last placed call.
    fn returned(&self, mut config: Config, id: CallId) -> Config {
        let call = &self.calls.calls[id];
        config.open.remove(call.slot);
        config.owed.remove(call.slot);
        if call.effect == Effect::Read(config.state) {
            config.last = Some(id);
        }
        config
    }

    /// Returns the configuration after placing a write, append or compare-and-set that is legal in `config`. Pending
    /// reads that become legal are placed too.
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
        // A compare-and-set that reported a mismatch stays owed only while the register holds its expected value. Any
        // change of the value therefore satisfies that call.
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

    /// The pending calls that are worth placing next. Such a call is legal, and is either owed itself or produces a
    /// value that an owed call needs.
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

    /// Selects the calls worth trying among `peers`, which all have the same effect. These are the open call that
    /// returns first and the owed call that returns first, which may be the same call.
    fn first_of(&self, config: &Config, peers: &[CallId]) -> impl Iterator<Item = CallId> {
        let slot = |id: &CallId| self.calls.calls[*id].slot;
        let first = peers.iter().copied().find(|id| config.open.contains(slot(id)));
        let first_owed = peers.iter().copied().find(|id| config.owed.contains(slot(id)));
        first.into_iter().chain(first_owed.filter(|owed| first != Some(*owed)))
    }

    /// The values that owed calls need, either directly or through a chain of open compare-and-sets.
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

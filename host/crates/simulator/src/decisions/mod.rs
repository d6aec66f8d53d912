//! The choices of a run that its schedule records: when nodes start, which operations begin, which faults
//! occur, the fate of each message, the replies of services and the behaviour of disks. They come from the
//! seed, from a schedule, or from a schedule up to a fork and a seed after it. Faults come from a `planner`.
//!
//! Other modules draw directly from the seed where no schedule entry is needed: the guests' random numbers
//! ([`super::simulated`]), the interleaving of threads, and the liveness probes.

pub mod adversary;
mod clocks;
mod drawn;
pub(crate) mod planner;
mod rounds;
mod script;
mod swaps;
mod traffic;

use std::ops::RangeInclusive;

use glomers_services::{self as services, Choices};
use rand::Rng;
use rustc_hash::FxHashMap;

use self::drawn::Drawn;
use self::planner::{Fork, Observation, Planner, Step, Steps};
use self::script::Script;
use super::Test;
use super::disks::Kept;
use super::journal::MessageId;
use super::nemesis::{CallFailure, Fault, FaultAction, Faults, Nemesis, Outage};
use super::network::{Chance, Latency, Links, Odds, Passage};
use super::random::{Probability, Seed};
use super::schedule::{self, Entry, Fate, Flaw, Message, MessageName};
use crate::workload::{Draws, Invocation};

/// Makes the choices of a run, and records them for its schedule.
#[derive(Debug)]
pub struct Decisions {
    /// The run's original seed, which a fork does not change.
    seed: Seed,
    drawn: Drawn,
    /// The schedule that decides instead of the seed, up to the fork if there is one.
    script: Option<Script>,
    /// The time of the fork in nanoseconds since the load began, and the seed that takes over from the
    /// schedule.
    fork: Option<(u64, Seed)>,
    /// The actions that end all faults.
    healing: Vec<FaultAction>,
    /// The number of messages sent so far, by source and destination server.
    sent: FxHashMap<(u32, u32), u32>,
    /// For each node, the number of scheduling delays so far.
    turns: Vec<u32>,
    /// For each node, the number of syncs, and of crashes with unsynced writes.
    disks: Vec<(u32, u32)>,
    /// The reply that a service is about to give.
    reply: Reply,
    noted: Vec<Entry>,
}

/// A reply of a service, and what the service has chosen for it so far.
#[derive(Debug, Default)]
struct Reply {
    /// The index of the service in [`services::NAMES`], which selects its random stream.
    service: usize,
    name: Option<MessageName>,
    choices: usize,
    fate: Fate,
}

/// A message that rounds will deliver late, or may deliver a second time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deferral {
    /// Whether the message itself is held. Otherwise only a copy may arrive late.
    pub is_held: bool,
    /// The index of the message's entry in [`Decisions::noted`].
    entry: usize,
}

/// The next operation, and when to ask for another.
#[derive(Debug, PartialEq)]
pub struct Next {
    /// The worker and the operation that begins now, if any.
    pub begins: Option<(usize, Invocation)>,
    /// The nanoseconds until the next operation is due. `None` if it is already scheduled, or there is none.
    pub after_ns: Option<u64>,
    /// Whether an operation is due but has no free worker.
    pub is_behind: bool,
}

impl Decisions {
    /// The decisions of a test: those of its schedule, if it has one, or else those of its seed.
    pub fn new(test: &Test) -> Decisions {
        let nodes = test.options.nodes.len();
        let drawn = Drawn::new(test);
        let script =
            test.script.as_ref().map(|scripted| Script::new(&scripted.schedule, nodes, &test.faults));
        let fork = test.script.as_ref().and_then(|scripted| scripted.fork);
        let entries = test.script.iter().flat_map(|scripted| &scripted.schedule.entries);
        let faults = test.all_faults().and(&schedule::faults(entries)).and(&unlisted_faults(test));
        let healing = Nemesis::new(&faults, 0, nodes, test.seed).healing();
        Decisions { script, fork, healing, ..Decisions::of(test.seed, drawn, nodes) }
    }

    /// The decisions of a seed for a cluster of `nodes` nodes without faults.
    #[cfg(test)]
    pub fn without_faults(seed: Seed, nodes: usize) -> Decisions {
        Decisions::of(seed, Drawn::without_faults(seed, nodes), nodes)
    }

    fn of(seed: Seed, drawn: Drawn, nodes: usize) -> Decisions {
        Decisions {
            seed,
            drawn,
            script: None,
            fork: None,
            healing: Vec::new(),
            sent: FxHashMap::default(),
            turns: vec![0; nodes],
            disks: vec![(0, 0); nodes],
            reply: Reply::default(),
            noted: Vec::new(),
        }
    }

    /// When a seed takes over from the schedule, in nanoseconds since the load began, if one does.
    pub fn fork_ns(&self) -> Option<u64> {
        self.fork.map(|(at_ns, _)| at_ns)
    }

    /// Lets the fork's seed take over from the schedule. The original seed continues the run unchanged,
    /// unless the run has rounds. Otherwise this cancels the `planned` action and returns true, and the
    /// caller must ask for the next action again. `lasting` holds the faults in progress, which still end.
    pub(crate) fn leave_schedule(
        &mut self,
        now_ns: u64,
        lasting: &[FaultAction],
        planned: Option<(u64, FaultAction)>,
    ) -> bool {
        let Some((_, seed)) = self.fork.take() else { return false };
        let is_unchanged = self.drawn.is_of(seed) && self.drawn.rounds.is_none();
        let Some(script) = self.script.take().filter(|_| !is_unchanged) else { return false };
        let remaining: Vec<_> = planned.into_iter().chain(script.into_faults()).collect();
        self.drawn.fork(&Fork { seed, now_ns, lasting, remaining: &remaining });
        true
    }

    /// Lets the seed take over from the schedule. Returns whether the planned steps are cancelled, in which
    /// case the planners must be started again.
    pub(crate) fn fork(&mut self, now_ns: u64, lasting: &[FaultAction]) -> bool {
        let planned = self.script.as_ref().and_then(Script::awaited_fault);
        self.leave_schedule(now_ns, lasting, planned)
    }

    /// Passes an observation to the planners, and returns the steps that follow from it.
    pub(crate) fn observe(&mut self, now_ns: u64, observation: Observation) -> Steps {
        let mut steps = Steps::new();
        let Some(script) = &mut self.script else {
            self.drawn.observe(now_ns, observation, &mut steps);
            return steps;
        };
        if let Some((fork_ns, _)) = self.fork.filter(|_| self.drawn.rounds.is_none()) {
            // Notify the seed's planners too, so that they can take over at the fork. Discard their steps
            // before it, because the schedule decides those.
            self.drawn.observe(now_ns, observation, &mut steps);
            steps.retain(|(at_ns, step)| *at_ns >= fork_ns && !matches!(step, Step::Next(_)));
        }
        script.observe(now_ns, observation, &mut steps);
        steps
    }

    /// Gets a decision from the schedule if there is one, and otherwise from the seed. Before a fork it also
    /// draws from the seed, so that its random streams keep pace.
    fn ask<T>(&mut self, seed: impl FnOnce(&mut Drawn) -> T, schedule: impl FnOnce(&mut Script) -> T) -> T {
        let Some(script) = &mut self.script else { return seed(&mut self.drawn) };
        if self.fork.is_some() {
            seed(&mut self.drawn);
        }
        schedule(script)
    }

    /// Returns the recorded decisions that differ from the defaults, except operations and faults. Also
    /// returns the indexes of the schedule's unused entries.
    pub(crate) fn finish(mut self) -> (Vec<Entry>, Vec<usize>) {
        // A message that was delivered normally needs no entry.
        self.noted
            .retain(|noted| !matches!(noted, Entry::Message(message) if message.fate == Fate::default()));
        (self.noted, self.script.map(Script::into_unused).unwrap_or_default())
    }

    /// The decisions so far, except operations and faults.
    pub(crate) fn noted(&self) -> &[Entry] {
        &self.noted
    }

    /// The recorded delivery decisions of the message that was just sent. Appends an entry for it if there is
    /// none.
    fn noted_fate(&mut self, name: MessageName) -> &mut Fate {
        if !matches!(self.noted.last(), Some(Entry::Message(last)) if last.name == name) {
            self.noted.push(Entry::Message(Message { name, fate: Fate::default() }));
        }
        let Some(Entry::Message(Message { fate, .. })) = self.noted.last_mut() else {
            unreachable!("it is noted by now")
        };
        fate
    }

    /// Whether fault rounds currently plan the load, in place of the nemesis and the steady request rate.
    pub(crate) fn has_rounds(&self) -> bool {
        self.script.is_none() && self.drawn.rounds.is_some()
    }

    /// The number of events after which the planner wants to end the load early, if it has such a budget.
    pub(crate) fn load_budget(&self) -> Option<u64> {
        self.drawn.rounds.as_ref()?.load_budget()
    }

    /// Announces the message to which the next decisions about delivery apply.
    #[inline]
    pub(crate) fn begin_message(&mut self, message: MessageId) {
        self.drawn.begin_message(message);
    }

    /// The random stream from which client operations are drawn during fault rounds.
    pub(crate) fn rounds_load(&self) -> Draws {
        self.drawn.rounds_load()
    }

    /// Reseeds the run, so that its remaining fault rounds are drawn from `seed`.
    pub(crate) fn branch(&mut self, test: &Test, seed: Seed) {
        self.drawn.branch(test, seed);
    }

    pub(crate) fn end_rounds(&mut self) {
        self.drawn.rounds = None;
    }

    /// Decides whether the current fault round holds back the last message between these servers, or may
    /// deliver it again later.
    pub(crate) fn defer(&mut self, (src, dest): (u32, u32), can_repeat: bool) -> Option<Deferral> {
        let rounds = self.drawn.rounds.as_mut()?;
        let is_held = rounds.holds(src as usize, dest as usize);
        (is_held || can_repeat && rounds.repeats()).then(|| {
            self.noted_fate(MessageName { src, dest, nth: self.sent[&(src, dest)] });
            Deferral { is_held, entry: self.noted.len() - 1 }
        })
    }

    /// Records the latency of a held message, or of the copy of a repeated one.
    pub(crate) fn note_delivery(&mut self, deferral: Deferral, latency_ms: u64) {
        let Entry::Message(Message { fate, .. }) = &mut self.noted[deferral.entry] else {
            unreachable!("a deferral refers to a message")
        };
        let latency = if deferral.is_held { &mut fate.latency_ms } else { &mut fate.again_ms };
        *latency = Some(latency_ms);
    }

    /// The delay between the start of the run and the start of a node.
    pub fn start_after_ns(&mut self, node: usize, mean_ns: u64) -> u64 {
        let after_ns = match &mut self.script {
            Some(script) => script.start_after_ns(node),
            None => self.drawn.start_after_ns(mean_ns),
        };
        if after_ns > 0 {
            self.noted.push(Entry::Start { node, after_ns });
        }
        after_ns
    }

    /// Chooses the links that are cut, and those that are slow, for the whole run.
    pub fn flawed_links(&mut self, cut: Probability, slow: Probability) -> (Links, Links) {
        let nodes = self.turns.len();
        let (cut, slow) = match &mut self.script {
            Some(script) => script.flawed_links(nodes),
            None => (self.drawn.one_way_cuts(nodes, cut), self.drawn.slow_links(nodes, slow)),
        };
        for (links, flaw) in [(&cut, Flaw::Cut), (&slow, Flaw::Slow)] {
            self.noted.extend(links.pairs().map(|(src, dest)| Entry::Link { src, dest, flaw }));
        }
        (cut, slow)
    }

    /// Chooses the next operation and one of the `free` workers for it. `generate` returns a worker's next
    /// operation, if it has one. `mean_gap_ns` is the mean time between operations.
    pub fn operation(
        &mut self,
        now_ns: u64,
        free: &[usize],
        mean_gap_ns: u64,
        generate: &mut dyn FnMut(usize, &mut Draws) -> Option<Invocation>,
    ) -> Next {
        let Some(script) = &mut self.script else {
            return self.drawn.operation(now_ns, free, mean_gap_ns, generate);
        };
        let mut next = script.operation(now_ns, free);
        if self.fork.is_some() && next.begins.is_some() {
            let drawn = self.drawn.operation(now_ns, free, mean_gap_ns, generate);
            if script.has_no_operation() {
                // The schedule has no operations left, so the seed times the next one.
                next.after_ns = drawn.after_ns;
            }
        }
        next
    }

    /// Lets the faults begin.
    pub(crate) fn begin_load(&mut self) {
        self.drawn.is_preparing = false;
    }

    /// Stops the adversary from delaying messages.
    pub(crate) fn end_adversary(&mut self) {
        self.drawn.adversary.disable();
    }

    /// Makes the run end with the same healing as `other`.
    pub(crate) fn heal_like(&mut self, other: &Test) {
        self.healing = Decisions::new(other).healing;
    }

    /// Stops the adversary, and returns the actions that end all faults.
    pub(crate) fn take_healing(&mut self) -> Vec<FaultAction> {
        self.end_adversary();
        std::mem::take(&mut self.healing)
    }

    /// The order in which workers begin their final operations. It is random, as in Maelstrom, because the
    /// read that begins last decides a set's verdict (spec §12.1). Schedules do not record it, so it derives
    /// from the original seed. Removing a worker keeps the order of the others.
    pub fn final_order(&self, workers: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..workers).collect();
        order.sort_by_cached_key(|worker| self.seed.stream("final", *worker as u64).next_u64());
        order
    }

    /// The time until which the schedule decides all faults, in nanoseconds since the load began.
    pub fn scripted_until_ns(&self) -> u64 {
        match (&self.script, self.fork) {
            (None, _) => 0,
            (Some(_), fork) => fork.map_or(u64::MAX, |(at_ns, _)| at_ns),
        }
    }

    /// The scheduling delay before a runnable node next handles its events.
    pub fn turn_after_ns(&mut self, node: usize, mean_ns: u64) -> u64 {
        self.turns[node] += 1;
        let nth = self.turns[node];
        let after_ns =
            self.ask(|drawn| drawn.turn_after_ns(node, mean_ns), |script| script.turn_after_ns(node, nth));
        if after_ns > 0 {
            self.noted.push(Entry::Turn { node, nth, after_ns });
        }
        after_ns
    }

    /// The duration of a node's next sync in milliseconds. `slowness` is the factor of a slow disk.
    pub fn sync_after_ms(&mut self, node: usize, latency: Latency, slowness: u64) -> u64 {
        self.disks[node].0 += 1;
        let (nth, default_ms) = (self.disks[node].0, latency.mean_ms * slowness);
        let after_ms = self.ask(
            |drawn| drawn.sync_after_ms(node, latency) * slowness,
            |script| script.sync_after_ms(node, nth).unwrap_or(default_ms),
        );
        if after_ms != default_ms {
            self.noted.push(Entry::Sync { node, nth, after_ms });
        }
        after_ms
    }

    /// Chooses which of a node's `unsynced` writes survive its crash. A schedule's default is none.
    pub fn kept(&mut self, node: usize, unsynced: u32) -> Kept {
        self.disks[node].1 += 1;
        let nth = self.disks[node].1;
        let kept = self.ask(|drawn| drawn.kept(node, unsynced), |script| script.kept(node, nth, unsynced));
        if kept != Kept::default() {
            self.noted.push(Entry::Crash { node, nth, kept: kept.clone() });
        }
        kept
    }

    /// Chooses whether and how the latest call from a node to a service fails, given the node's current
    /// `outage`.
    pub(crate) fn call_failure(
        &mut self,
        (src, dest): (u32, u32),
        outage: Option<Outage>,
    ) -> Option<CallFailure> {
        let probability = match outage {
            Some(Outage::Total(failure)) => return Some(failure),
            Some(Outage::Partial(probability)) => probability,
            None => Probability::NEVER,
        };
        let name = MessageName { src, dest, nth: self.sent[&(src, dest)] };
        let failure =
            self.ask(|drawn| drawn.call_failure(probability), |script| script.call_failure(name))?;
        self.noted_fate(name).failure = Some(failure);
        Some(failure)
    }

    /// Attributes a service's next random choices to the reply that it is about to send, so that the schedule
    /// records them with that message.
    pub fn prepare_reply(&mut self, service: &str, ends: Option<(u32, u32)>) {
        let name = ends.map(|(src, dest)| {
            let sent = self.sent.get(&(src, dest)).copied().unwrap_or_default();
            MessageName { src, dest, nth: sent + 1 }
        });
        let service = services::NAMES.iter().position(|name| *name == service).unwrap_or_default();
        self.reply = Reply { service, name, ..Reply::default() };
    }
}

/// The faults that a run's planners inject from its start, although `--nemesis` does not list them.
fn unlisted_faults(test: &Test) -> Faults {
    let faults =
        [(Fault::Skew, test.variation.max_skew_ms > 0), (Fault::GiveUp, test.variation.clients_give_up)];
    let faults = faults.into_iter().filter(|(_, is_on)| *is_on).map(|(fault, _)| fault);
    faults.chain(test.variation.final_crash).filter(|_| test.script.is_none()).collect()
}

/// Decides the loss, latency and duplication of messages.
impl Chance for Decisions {
    fn sent(&mut self, ends: (u32, u32)) {
        let nth = self.sent.entry(ends).or_default();
        *nth += 1;
        let name = MessageName { src: ends.0, dest: ends.1, nth: *nth };
        // Record the service's choices here, because `passage` is not called for a reply to a node that is
        // down.
        if self.reply.name == Some(name) {
            let fate = std::mem::take(&mut self.reply).fate;
            if fate != Fate::default() {
                self.noted.push(Entry::Message(Message { name, fate }));
            }
        }
    }

    fn passage(&mut self, now_ns: u64, ends: Option<(u32, u32)>, odds: Odds) -> Passage {
        let name =
            ends.and_then(|(src, dest)| Some(MessageName { src, dest, nth: *self.sent.get(&(src, dest))? }));
        let default_ms = odds.latency_ms(odds.latency.mean_ms);
        let passage =
            self.ask(|drawn| drawn.passage(now_ns, ends, odds), |script| script.passage(name, default_ms));
        let plain = Passage::Arrives { after_ms: default_ms, again_after_ms: None };
        let Some(name) = name.filter(|_| passage != plain) else { return passage };
        let fate = self.noted_fate(name);
        match passage {
            Passage::Lost => fate.is_lost = true,
            Passage::Arrives { after_ms, again_after_ms } => {
                fate.latency_ms = (after_ms != default_ms).then_some(after_ms);
                fate.again_ms = again_after_ms;
            }
        }
        passage
    }
}

impl Choices for Decisions {
    fn version(&mut self, versions: RangeInclusive<u64>) -> u64 {
        let (oldest, newest) = (*versions.start(), *versions.end());
        let (service, name) = (self.reply.service, self.reply.name);
        let version = self.ask(
            |drawn| drawn.version(service, versions),
            |script| newest.saturating_sub(script.versions_back(name)).max(oldest),
        );
        self.reply.fate.versions_back = newest - version;
        version
    }

    fn replica(&mut self, replicas: usize) -> usize {
        let Reply { service, name, choices, .. } = self.reply;
        let replica = self.ask(
            |drawn| drawn.replica(service, replicas),
            |script| script.replica(name, choices).min(replicas - 1),
        );
        self.reply.choices += 1;
        let Reply { choices, fate, .. } = &mut self.reply;
        // Replica 0 is the default, so trailing zeros are not recorded.
        if replica > 0 {
            fate.replicas.resize(*choices - 1, 0);
            fate.replicas.push(replica);
        }
        replica
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_torn_anywhere() {
        let mut decisions = Decisions::without_faults(Seed(1), 1);
        let torn: Vec<f64> = (0..500).filter_map(|_| decisions.kept(0, 3).torn_after).collect();
        assert!(torn.iter().any(|share| *share < 0.1) && torn.iter().any(|share| *share > 0.9), "{torn:?}");
    }

    #[test]
    fn what_a_service_chose_for_a_node_that_is_down_is_noted() {
        let mut decisions = Decisions::without_faults(Seed(1), 1);
        let seq_kv = (2, 0);
        decisions.prepare_reply("seq-kv", Some(seq_kv));
        let version = decisions.version(0..=1000);
        // The reply is sent, but `passage` is never called for it.
        decisions.sent(seq_kv);
        let (noted, _) = decisions.finish();
        let [Entry::Message(schedule::Message { name, fate })] = &noted[..] else { panic!("{noted:?}") };
        assert_eq!((name.src, name.dest, name.nth, fate.versions_back), (2, 0, 1, 1000 - version));
    }
}

//! The choices of a run that its schedule records: when nodes start, which operations begin, which faults occur, the fate of
//! each message, the replies of services and the behaviour of disks. They come from the seed, from a schedule, or from a
//! schedule up to a fork and a seed after it. Faults come from a `planner`.
//!
//! Other modules draw directly from the seed where no schedule entry is needed: the guests' random numbers
//! ([`super::simulated`]), the interleaving of threads, and the liveness probes.

pub mod adversary;
mod drawn;
pub(crate) mod planner;
mod rounds;
mod script;
mod swaps;
mod traffic;

use std::ops::RangeInclusive;

use glomers_protocol::services::{self, Choices};
use rand::Rng;
use rustc_hash::FxHashMap;

use self::adversary::Ambush;
use self::drawn::Drawn;
use self::planner::{Fork, Observation, Planner, Step, Steps};
use self::script::Script;
use super::Test;
use super::disks::Kept;
use super::nemesis::{CallFailure, FaultAction, Nemesis, Outage};
use super::network::{Chance, Latency, Links, Odds, Passage};
use super::random::{Probability, Seed};
use super::schedule::{self, Decision, Entry, Flaw, MessageFate, MessageName};
use crate::workload::{Draws, Invocation};

/// Who answers the questions of a run, and what has been decided so far.
#[derive(Debug)]
pub struct Decisions {
    /// What the run began with.
    seed: Seed,
    drawn: Drawn,
    /// What answers instead of the seed, as long as it does.
    script: Option<Script>,
    /// Who takes over from the script, and when, in nanoseconds since the load began.
    fork: Option<(u64, Seed)>,
    /// What makes everything work again.
    healing: Vec<FaultAction>,
    /// How many messages there have been from one server to another.
    sent: FxHashMap<(u32, u32), u32>,
    /// How many turns each node has waited for.
    turns: Vec<u32>,
    /// How often each node's disk has synced, and lost what was not synced.
    disks: Vec<(u32, u32)>,
    /// The reply that a service is about to give.
    reply: Reply,
    noted: Vec<Decision>,
}

/// A reply of a service, and what the service has chosen for it so far.
#[derive(Debug, Default)]
struct Reply {
    /// The service's place among the servers' random streams.
    service: usize,
    name: Option<MessageName>,
    choices: usize,
    fate: MessageFate,
}

/// A message that rounds will deliver late, or may deliver a second time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deferral {
    /// Whether the first delivery waits too.
    pub is_held: bool,
    /// The index of its entry among the noted decisions.
    entry: usize,
}

/// The next operation, and when to ask for another.
#[derive(Debug, PartialEq)]
pub struct Next {
    /// Who does what now, if anybody does anything.
    pub begins: Option<(usize, Invocation)>,
    /// When the next one is due, in nanoseconds from now; none if that is known already or if there is none.
    pub after_ns: Option<u64>,
    /// An operation waits for a worker.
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
        let healing =
            Nemesis::new(&test.all_faults().and(&schedule::faults(entries)), 0, nodes, test.seed).healing();
        Decisions { script, fork, healing, ..Decisions::of(test.seed, drawn, nodes) }
    }

    /// The decisions of a seed for so many nodes, to which the nemesis does nothing.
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

    /// Lets the fork's seed take over from the schedule. The original seed continues the run unchanged, unless the run has
    /// rounds. Otherwise this cancels the `planned` action and returns true, and the caller must ask for the next action again.
    /// `lasting` holds the faults in progress, which still end.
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

    /// Lets the seed take over from the schedule. Returns whether the planned steps are cancelled, in which case the planners
    /// must be started again.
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
            // The seed's planners keep pace with the schedule, which decides everything before the fork.
            self.drawn.observe(now_ns, observation, &mut steps);
            steps.retain(|(at_ns, step)| *at_ns >= fork_ns && !matches!(step, Step::Next(_)));
        }
        script.observe(now_ns, observation, &mut steps);
        steps
    }

    /// Asks the seed or the schedule. A seed that will take over is asked too: its streams must go on beside the schedule.
    fn ask<T>(&mut self, seed: impl FnOnce(&mut Drawn) -> T, schedule: impl FnOnce(&mut Script) -> T) -> T {
        let Some(script) = &mut self.script else { return seed(&mut self.drawn) };
        if self.fork.is_some() {
            seed(&mut self.drawn);
        }
        schedule(script)
    }

    /// What was decided and is not plain, but for operations and faults; and the entries of the schedule that decided
    /// nothing, by their places.
    pub(crate) fn finish(mut self) -> (Vec<Decision>, Vec<usize>) {
        // A message that was delivered normally needs no entry.
        self.noted
            .retain(|noted| !matches!(noted, Decision::Message(_, fate) if *fate == MessageFate::default()));
        (self.noted, self.script.map(Script::into_idle).unwrap_or_default())
    }

    /// The recorded fate of the message that was sent last. It is then the last of the noted decisions.
    fn noted_fate(&mut self, name: MessageName) -> &mut MessageFate {
        if !matches!(self.noted.last(), Some(Decision::Message(last, _)) if *last == name) {
            self.noted.push(Decision::Message(name, MessageFate::default()));
        }
        let Some(Decision::Message(_, fate)) = self.noted.last_mut() else {
            unreachable!("it is noted by now")
        };
        fate
    }

    // Rounds

    /// Whether rounds plan the load now.
    pub(crate) fn has_rounds(&self) -> bool {
        self.script.is_none() && self.drawn.rounds.is_some()
    }

    /// The random stream from which rounds generate operations.
    pub(crate) fn rounds_load(&self) -> Draws {
        self.drawn.rounds_load()
    }

    /// Draws all further choices of rounds from `seed`.
    pub(crate) fn branch(&mut self, test: &Test, seed: Seed) {
        self.drawn.branch(test, seed);
    }

    pub(crate) fn end_rounds(&mut self) {
        self.drawn.rounds = None;
    }

    /// Decides whether rounds defer the message that was sent last between these servers.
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
        let Decision::Message(_, fate) = &mut self.noted[deferral.entry] else {
            unreachable!("a deferral refers to a message")
        };
        let latency = if deferral.is_held { &mut fate.latency_ms } else { &mut fate.again_ms };
        *latency = Some(latency_ms);
    }

    // Questions

    /// How long after the beginning a node is started.
    pub fn start_after_ns(&mut self, node: usize, mean_ns: u64) -> u64 {
        let after_ns = match &mut self.script {
            Some(script) => script.start_after_ns(node),
            None => self.drawn.start_after_ns(mean_ns),
        };
        if after_ns > 0 {
            self.noted.push(Decision::Other(Entry::Start { node, after_ns }));
        }
        after_ns
    }

    /// The links that are cut for good, and those that are slow for good, each with this probability.
    pub fn flawed_links(&mut self, cut: Probability, slow: Probability) -> (Links, Links) {
        let nodes = self.turns.len();
        let (cut, slow) = match &mut self.script {
            Some(script) => script.flawed_links(nodes),
            None => (self.drawn.one_way_cuts(nodes, cut), self.drawn.slow_links(nodes, slow)),
        };
        for (links, flaw) in [(&cut, Flaw::Cut), (&slow, Flaw::Slow)] {
            self.noted
                .extend(links.pairs().map(|(src, dest)| Decision::Other(Entry::Link { src, dest, flaw })));
        }
        (cut, slow)
    }

    /// The next operation, which one of the free workers does. `generate` makes one for a worker, if there is something
    /// for it; `mean_gap_ns` is the mean time between two.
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
                // The next one is the seed's.
                next.after_ns = drawn.after_ns;
            }
        }
        next
    }

    /// What the nemesis does next, and when, in nanoseconds since the load began.
    pub(crate) fn next_action(&mut self) -> Option<(u64, FaultAction)> {
        self.ask(Drawn::next_fault, Script::next_fault)
    }

    /// Stops the adversary from delaying messages.
    pub(crate) fn end_adversary(&mut self) {
        self.drawn.adversary.give_up();
    }

    /// What makes everything work again.
    pub(crate) fn take_healing(&mut self) -> Vec<FaultAction> {
        self.end_adversary();
        std::mem::take(&mut self.healing)
    }

    /// In which order workers look for their first final operation: in none, as in Maelstrom, for of a set the read that begins last
    /// decides (spec §12.1). No schedule holds it, so it is the first seed's, whoever has taken over since; and without one of the workers
    /// the others keep theirs.
    pub fn final_order(&self, workers: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..workers).collect();
        order.sort_by_cached_key(|worker| self.seed.stream("final", *worker as u64).next_u64());
        order
    }

    /// What a node provokes that says something to another one, or to a client, if anything. `shape` tells messages apart.
    pub(crate) fn ambush(
        &mut self,
        now_ns: u64,
        src: usize,
        dest: Option<usize>,
        shape: u64,
    ) -> Option<Ambush> {
        self.drawn.adversary.hear(now_ns, src, dest, shape)
    }

    /// Until when a schedule has all faults, in nanoseconds since the load began.
    pub fn scripted_until_ns(&self) -> u64 {
        match (&self.script, self.fork) {
            (None, _) => 0,
            (Some(_), fork) => fork.map_or(u64::MAX, |(at_ns, _)| at_ns),
        }
    }

    /// How long a node that has something to do waits for its turn.
    pub fn turn_after_ns(&mut self, node: usize, mean_ns: u64) -> u64 {
        self.turns[node] += 1;
        let nth = self.turns[node];
        let after_ns =
            self.ask(|drawn| drawn.turn_after_ns(node, mean_ns), |script| script.turn_after_ns(node, nth));
        if after_ns > 0 {
            self.noted.push(Decision::Other(Entry::Turn { node, nth, after_ns }));
        }
        after_ns
    }

    /// How many milliseconds a node's disk takes to sync. A slow one takes as many times as long.
    pub fn sync_after_ms(&mut self, node: usize, latency: Latency, slowness: u64) -> u64 {
        self.disks[node].0 += 1;
        let (nth, plain_ms) = (self.disks[node].0, latency.mean_ms * slowness);
        let after_ms = self.ask(
            |drawn| drawn.sync_after_ms(node, latency) * slowness,
            |script| script.sync_after_ms(node, nth).unwrap_or(plain_ms),
        );
        if after_ms != plain_ms {
            self.noted.push(Decision::Other(Entry::Sync { node, nth, after_ms }));
        }
        after_ms
    }

    /// What a crash keeps of so many writes that were not synced. Plain is nothing.
    pub fn kept(&mut self, node: usize, unsynced: u32) -> Kept {
        self.disks[node].1 += 1;
        let nth = self.disks[node].1;
        let kept = self.ask(|drawn| drawn.kept(node, unsynced), |script| script.kept(node, nth, unsynced));
        if kept != Kept::default() {
            self.noted.push(Decision::Other(Entry::Crash { node, nth, kept: kept.clone() }));
        }
        kept
    }

    /// How the request that was sent last from this node to this service fails, if it does. `outage` is the node's.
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

    /// A service is about to reply to a server: what it chooses now belongs to that reply.
    pub fn prepare_reply(&mut self, service: &str, ends: Option<(u32, u32)>) {
        let name = ends.map(|(src, dest)| {
            let sent = self.sent.get(&(src, dest)).copied().unwrap_or_default();
            MessageName { src, dest, nth: sent + 1 }
        });
        let service = services::NAMES.iter().position(|name| *name == service).unwrap_or_default();
        self.reply = Reply { service, name, ..Reply::default() };
    }
}

/// What becomes of messages.
impl Chance for Decisions {
    fn sent(&mut self, ends: (u32, u32)) {
        let nth = self.sent.entry(ends).or_default();
        *nth += 1;
        let name = MessageName { src: ends.0, dest: ends.1, nth: *nth };
        // Decision here, for a reply to a node that is down has no passage, and the service has chosen all the same.
        if self.reply.name == Some(name) {
            let fate = std::mem::take(&mut self.reply).fate;
            if fate != MessageFate::default() {
                self.noted.push(Decision::Message(name, fate));
            }
        }
    }

    fn passage(&mut self, now_ns: u64, ends: Option<(u32, u32)>, odds: Odds) -> Passage {
        let name =
            ends.and_then(|(src, dest)| Some(MessageName { src, dest, nth: *self.sent.get(&(src, dest))? }));
        let plain_ms = odds.latency_ms(odds.latency.mean_ms);
        let passage =
            self.ask(|drawn| drawn.passage(now_ns, ends, odds), |script| script.passage(name, plain_ms));
        let plain = Passage::Arrives { after_ms: plain_ms, again_after_ms: None };
        let Some(name) = name.filter(|_| passage != plain) else { return passage };
        let fate = self.noted_fate(name);
        match passage {
            Passage::Lost => fate.is_lost = true,
            Passage::Arrives { after_ms, again_after_ms } => {
                fate.latency_ms = (after_ms != plain_ms).then_some(after_ms);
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
        // The first replica is the plain choice, and needs no mention at the end.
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
        // It is sent, and never comes to its passage.
        decisions.sent(seq_kv);
        let (noted, _) = decisions.into_noted();
        let [Entry::Message(schedule::Message { name, fate })] = &noted[..] else { panic!("{noted:?}") };
        assert_eq!((name.src, name.dest, name.nth, fate.versions_back), (2, 0, 1, 1000 - version));
    }
}

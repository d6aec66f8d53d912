//! An adversary beside blind chance. Some links are slow for a while, which keeps an order of events up that no draw message
//! by message would (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding Bugs", 2010). And
//! faults hit who matters when it matters: the node that most messages pass through, or one that says something it has not
//! said for a while, such as a vote.

use rand::RngExt;
use rustc_hash::FxHashMap;

use super::planner::{Fork, Observation, Planner, Step, Steps};
use super::traffic::{Rarity, Shapes, Traffic};
use crate::Test;
use crate::nemesis::{Fault, FaultAction, Faults, Share, Targets, describe};
use crate::network::Links;
use crate::random::{Probability, Seed, Stream};

const NS_PER_MS: u64 = 1_000_000;

/// How long a link stays as it is.
const SPELL_MS: Range = Range { least: 30, most: 4_000 };

/// By how much a slow link delays.
const DELAY_MS: Range = Range { least: 5, most: 4_000 };

/// How long clients do the same.
const BURST_MS: Range = Range { least: 50, most: 2_000 };

/// How long a fault lasts, and how long there is none of its family after it.
const FAULT_MS: Range = Range { least: 30, most: 1_500 };
const PEACE_MS: Range = Range { least: 2, most: 1_000 };

/// How long a node is down: often so short that the others have not noticed.
const DOWN_MS: Range = Range { least: 1, most: 1_500 };

/// How long after its moment a fault begins, if not at once.
const LATE_MS: Range = Range { least: 1, most: 64 };

/// So many other messages of a node since the last of its kind make one rare.
const LONG_UNSAID: u64 = 30;

/// How seldom a message that is not rare is taken for a moment that matters: once in so many.
const COMMON: u32 = 16;

/// After so many messages the older ones count half.
const LATELY: u32 = 64;

/// Faults whose ambushes are skipped outside a search, because injecting them would change the runs of released seeds.
const SKIPPED: [Fault; 5] = [Fault::Wipe, Fault::Corrupt, Fault::Skew, Fault::KillServer, Fault::PauseServer];

/// What an adversary does; by default nothing.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// How likely a link is slow, each time that it changes.
    pub delays: Probability,
    /// Whether clients speak to one node only for a while, or to none.
    pub bursts: bool,
    /// How likely a fault begins when something rare is said.
    pub ambushes: Probability,
    /// Which faults begin so. They must not be among those that come at random times, nor of their families.
    pub faults: Faults,
}

/// A fault that the adversary has chosen.
#[derive(Debug)]
pub(crate) struct Ambush {
    /// When it begins, in nanoseconds from now.
    pub after_ns: u64,
    /// What.
    pub action: FaultAction,
    /// How long it lasts.
    pub lasts_ns: u64,
}

/// What an adversary knows.
#[derive(Debug)]
pub(super) struct Adversary {
    options: Options,
    skipped: &'static [Fault],
    rng: Stream,
    /// By how much each link delays, and until when.
    links: FxHashMap<(u32, u32), Spell>,
    load: Load,
    load_until_ns: u64,
    /// How many messages each node has sent, which is its clock in `shapes`.
    sent: Vec<u64>,
    shapes: Shapes,
    /// Recent messages between nodes, counted for the sender and the receiver.
    traffic: Traffic,
    messages: u32,
    /// When there may be a fault of a family again.
    peace_until_ns: FxHashMap<&'static str, u64>,
}

/// Whom clients speak to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// Everybody.
    Even,
    /// This node only.
    Only(usize),
    /// Nobody.
    None,
}

#[derive(Clone, Copy, Debug, Default)]
struct Spell {
    until_ns: u64,
    delay_ms: u64,
}

/// Times that are drawn uniformly in their order of magnitude, in milliseconds.
#[derive(Clone, Copy)]
struct Range {
    least: u64,
    most: u64,
}

impl Range {
    fn draw(self, rng: &mut Stream) -> u64 {
        let base = self.least << rng.random_range(0..=(self.most / self.least).ilog2());
        rng.random_range(base..base * 2).min(self.most)
    }

    /// With a fraction of a millisecond, so that nothing else happens at that very moment and a replay knows the order.
    fn draw_ns(self, rng: &mut Stream) -> u64 {
        self.draw(rng) * NS_PER_MS + rng.random_range(1..NS_PER_MS)
    }
}

impl Adversary {
    pub fn of(test: &Test) -> Adversary {
        let skipped: &[Fault] = if test.is_search() { &[] } else { &SKIPPED };
        Adversary { skipped, ..Adversary::new(test.adversary.clone(), test.options.nodes.len(), test.seed) }
    }

    pub fn new(options: Options, nodes: usize, seed: Seed) -> Adversary {
        Adversary {
            options,
            skipped: &SKIPPED,
            rng: seed.stream("adversary", 0),
            links: FxHashMap::default(),
            load: Load::Even,
            load_until_ns: 0,
            sent: vec![0; nodes],
            shapes: Shapes::new(LONG_UNSAID + 1),
            traffic: Traffic::new(nodes),
            messages: 0,
            peace_until_ns: FxHashMap::default(),
        }
    }

    /// Leaves the world alone from now on.
    pub fn give_up(&mut self) {
        self.options = Options::default();
    }

    /// By how much a message between servers is late, in milliseconds.
    pub fn delay_ms(&mut self, now_ns: u64, ends: (u32, u32)) -> u64 {
        if self.options.delays == Probability::NEVER {
            return 0;
        }
        let spell = self.links.entry(ends).or_default();
        if spell.until_ns <= now_ns {
            let until_ns = now_ns + SPELL_MS.draw_ns(&mut self.rng);
            let is_slow = self.options.delays.happens(&mut self.rng);
            *spell = Spell { until_ns, delay_ms: if is_slow { DELAY_MS.draw(&mut self.rng) } else { 0 } };
        }
        spell.delay_ms
    }

    /// Whom clients speak to now.
    pub fn load(&mut self, now_ns: u64) -> Load {
        if self.options.bursts && self.load_until_ns <= now_ns {
            self.load_until_ns = now_ns + BURST_MS.draw_ns(&mut self.rng);
            self.load = match self.rng.random_range(0..4) {
                0 => Load::None,
                1 => Load::Only(self.rng.random_range(0..self.sent.len())),
                2 => Load::Only(self.traffic.busiest()),
                _ => Load::Even,
            };
        }
        self.load
    }

    /// Hears what a node says to another one, or to a client. May answer with a fault.
    pub(super) fn hear(
        &mut self,
        now_ns: u64,
        src: usize,
        dest: Option<usize>,
        shape: u64,
    ) -> Option<Ambush> {
        let is_rare = self.note(src, dest, shape);
        let rng = &mut self.rng;
        let is_moment = is_rare && self.options.ambushes.happens(rng) || rng.random_ratio(1, COMMON);
        let faults = self.options.faults.kinds();
        if !is_moment || faults.is_empty() {
            return None;
        }
        let (fault, lot) = (faults[rng.random_range(0..faults.len())], rng.random_range(0..4));
        let victim = match (fault, lot) {
            // What it has just said may be a promise that only its memory keeps.
            (Fault::Kill, 0..3) => src,
            (_, 0..2) => self.traffic.busiest(),
            (_, 2) if is_rare => src,
            (_, 2) => self.rng.random_range(0..self.sent.len()),
            _ => dest.unwrap_or(src),
        };
        let action = self.action(fault, victim)?;
        let peace_until_ns = self.peace_until_ns.entry(describe(fault).stop.family()).or_default();
        if *peace_until_ns > now_ns {
            return None;
        }
        let rng = &mut self.rng;
        let is_at_once = fault == Fault::Kill || rng.random();
        let after_ns = if is_at_once { rng.random_range(1..NS_PER_MS) } else { LATE_MS.draw_ns(rng) };
        let lasts_ns = if fault == Fault::Kill { DOWN_MS } else { FAULT_MS }.draw_ns(rng);
        *peace_until_ns = now_ns + after_ns + lasts_ns + PEACE_MS.draw_ns(rng);
        Some(Ambush { after_ns, action, lasts_ns })
    }

    /// Notes a message; says whether it is a rare one.
    fn note(&mut self, src: usize, dest: Option<usize>, shape: u64) -> bool {
        self.messages += 1;
        if self.messages.is_multiple_of(LATELY) {
            self.traffic.decay();
        }
        if let Some(dest) = dest {
            self.traffic.count(src);
            self.traffic.count(dest);
        }
        self.sent[src] += 1;
        self.shapes.note(self.sent[src], src, shape) == Rarity::Rare
    }

    /// A fault that hits this node or, one time in three, random nodes. `None` if the fault is skipped.
    fn action(&mut self, fault: Fault, victim: usize) -> Option<FaultAction> {
        let (count, rng) = (self.sent.len(), &mut self.rng);
        let others = rng.random_ratio(1, 3).then(|| Targets::draw(count, rng));
        let targets = others.unwrap_or(Targets { share: Some(Share::One), nodes: vec![victim] });
        let cut = |rng: &mut Stream| {
            let links = if fault == Fault::OneWay {
                let is_deaf = rng.random();
                Links::such_that(count, |src, dest| victim == if is_deaf { dest } else { src })
            } else {
                let is_inside: Vec<bool> =
                    (0..count).map(|node| node == victim || rng.random_ratio(1, 5)).collect();
                Links::such_that(count, |src, dest| is_inside[src] != is_inside[dest])
            };
            (None, links)
        };
        (!self.skipped.contains(&fault)).then(|| describe(fault).start(rng, |_| targets, cut))
    }
}

impl Planner for Adversary {
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps) {
        if self.options.ambushes != Probability::NEVER
            && let Observation::Message { node, dest, shape, .. } = observation
            && let Some(Ambush { after_ns, action, lasts_ns }) = self.hear(now_ns, node, dest, shape)
        {
            let (from_ns, stop) = (now_ns + after_ns, action.end().expect("every fault has a stop action"));
            steps.extend([(from_ns, Step::Act(action)), (from_ns + lasts_ns, Step::Act(stop))]);
        }
    }

    fn fork(&mut self, fork: &Fork) {
        self.rng = fork.seed.stream("adversary", 0);
    }
}

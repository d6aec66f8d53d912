//! Adds targeted faults to runs under steady load. Some links stay slow for a while, which sustains orders of
//! events that independent delays would not (Burckhardt et al., "A Randomized Scheduler with Probabilistic
//! Guarantees of Finding Bugs", 2010). An ambush is a fault aimed at the busiest node, or at one that has
//! just sent a rare message, such as a vote.

use rand::RngExt;
use rustc_hash::FxHashMap;

use super::planner::{Fork, Observation, Planner, Step, Steps};
use super::traffic::{Rarity, Shapes, Traffic};
use crate::nemesis::{Fault, FaultAction, Faults, Share, Targets, describe};
use crate::network::Links;
use crate::random::{Probability, Seed, Stream, log_uniform};

const NS_PER_MS: u64 = 1_000_000;

/// How long a link keeps its delay before another is drawn.
const LINK_PERIOD_MS: Range = Range { least: 30, most: 4_000 };

/// The extra latency of a slow link.
const DELAY_MS: Range = Range { least: 5, most: 4_000 };

/// How long clients keep to one [`Load`] pattern.
const BURST_MS: Range = Range { least: 50, most: 2_000 };

/// The duration of a fault, and of the cooldown before the next fault of its family.
const FAULT_MS: Range = Range { least: 30, most: 1_500 };
const COOLDOWN_MS: Range = Range { least: 2, most: 1_000 };

/// How long a killed node stays down. It often returns before its peers notice.
const DOWN_MS: Range = Range { least: 1, most: 1_500 };

/// The delay between a trigger and its fault, unless the fault is immediate.
const LATE_MS: Range = Range { least: 1, most: 64 };

/// A message is rare if its node has sent this many others since the last one of its shape.
const RARE_AFTER: u64 = 30;

/// One in this many messages triggers a targeted fault even if it is not rare.
const TRIGGER_ONE_IN: u32 = 16;

/// The traffic counts are halved after this many messages, so that they reflect recent traffic.
const DECAY_MESSAGES: u32 = 64;

/// The adversary's settings. The default disables it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// The probability that a link is slow, each time that its delay is drawn.
    pub delays: Probability,
    /// Whether there are periods in which clients use only one node, or send nothing.
    pub bursts: bool,
    /// The probability that a rare message triggers a fault.
    pub ambushes: Probability,
    /// The faults that a rare message can trigger. The nemesis must not inject faults of the same families.
    pub faults: Faults,
}

/// A fault that the adversary has chosen.
#[derive(Debug)]
pub(crate) struct Ambush {
    /// The delay until the fault begins, in nanoseconds.
    pub after_ns: u64,
    /// The action that starts the fault.
    pub action: FaultAction,
    /// The duration of the fault, in nanoseconds.
    pub lasts_ns: u64,
}

/// The adversary's state during one run.
#[derive(Debug)]
pub(super) struct Adversary {
    options: Options,
    rng: Stream,
    /// The current extra latency of each link, and when it expires.
    links: FxHashMap<(u32, u32), LinkDelay>,
    load: Load,
    load_until_ns: u64,
    /// How many messages each node has sent. `shapes` measures the age of a message shape in these counts.
    sent: Vec<u64>,
    shapes: Shapes,
    /// Recent messages between nodes, counted for the sender and the receiver.
    traffic: Traffic,
    messages: u32,
    /// For each family of faults, the earliest time at which a message may trigger the next one.
    cooldown_until_ns: FxHashMap<&'static str, u64>,
}

/// The nodes to which clients send requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// Clients use all nodes.
    Even,
    /// Clients use only this node.
    Only(usize),
    /// Clients send no requests.
    None,
}

#[derive(Clone, Copy, Debug, Default)]
struct LinkDelay {
    until_ns: u64,
    delay_ms: u64,
}

/// A range of milliseconds, from which durations are drawn about log-uniformly.
#[derive(Clone, Copy)]
struct Range {
    least: u64,
    most: u64,
}

impl Range {
    fn draw(self, rng: &mut Stream) -> u64 {
        log_uniform(rng, self.least, self.most)
    }

    /// Draws a duration and adds a fraction of a millisecond. That avoids ties with other events, whose order
    /// a replay could not know.
    fn draw_ns(self, rng: &mut Stream) -> u64 {
        self.draw(rng) * NS_PER_MS + rng.random_range(1..NS_PER_MS)
    }
}

impl Adversary {
    pub fn new(options: Options, nodes: usize, seed: Seed) -> Adversary {
        Adversary {
            options,
            rng: seed.stream("adversary", 0),
            links: FxHashMap::default(),
            load: Load::Even,
            load_until_ns: 0,
            sent: vec![0; nodes],
            shapes: Shapes::new(RARE_AFTER + 1),
            traffic: Traffic::new(nodes),
            messages: 0,
            cooldown_until_ns: FxHashMap::default(),
        }
    }

    /// Disables all further link delays, load bursts and targeted faults.
    pub fn disable(&mut self) {
        self.options = Options::default();
    }

    /// The extra latency of a message between these servers, in milliseconds.
    pub fn delay_ms(&mut self, now_ns: u64, ends: (u32, u32)) -> u64 {
        if self.options.delays == Probability::NEVER {
            return 0;
        }
        let link = self.links.entry(ends).or_default();
        if link.until_ns <= now_ns {
            let until_ns = now_ns + LINK_PERIOD_MS.draw_ns(&mut self.rng);
            let is_slow = self.options.delays.happens(&mut self.rng);
            *link = LinkDelay { until_ns, delay_ms: if is_slow { DELAY_MS.draw(&mut self.rng) } else { 0 } };
        }
        link.delay_ms
    }

    /// The current load pattern. Draws another one if the last has expired.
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

    /// Observes a message from `src` to a node or a client. Returns the fault that it triggers, if any.
    pub(super) fn observe_message(
        &mut self,
        now_ns: u64,
        src: usize,
        dest: Option<usize>,
        shape: u64,
    ) -> Option<Ambush> {
        let is_rare = self.note(src, dest, shape);
        let rng = &mut self.rng;
        let is_trigger = is_rare && self.options.ambushes.happens(rng) || rng.random_ratio(1, TRIGGER_ONE_IN);
        let faults = self.options.faults.kinds();
        if !is_trigger || faults.is_empty() {
            return None;
        }
        let (fault, lot) = (faults[rng.random_range(0..faults.len())], rng.random_range(0..4));
        let victim = match (fault, lot) {
            // Prefer to kill the sender, because its message may promise something that is not durable yet.
            (Fault::Kill, 0..3) => src,
            (_, 0..2) => self.traffic.busiest(),
            (_, 2) if is_rare => src,
            (_, 2) => self.rng.random_range(0..self.sent.len()),
            _ => dest.unwrap_or(src),
        };
        let action = self.action(fault, victim);
        let cooldown_until_ns = self.cooldown_until_ns.entry(describe(fault).stop.family()).or_default();
        if *cooldown_until_ns > now_ns {
            return None;
        }
        let rng = &mut self.rng;
        let is_at_once = fault == Fault::Kill || rng.random();
        let after_ns = if is_at_once { rng.random_range(1..NS_PER_MS) } else { LATE_MS.draw_ns(rng) };
        let lasts_ns = if fault == Fault::Kill { DOWN_MS } else { FAULT_MS }.draw_ns(rng);
        *cooldown_until_ns = now_ns + after_ns + lasts_ns + COOLDOWN_MS.draw_ns(rng);
        Some(Ambush { after_ns, action, lasts_ns })
    }

    /// Counts a message, and returns whether it is rare.
    fn note(&mut self, src: usize, dest: Option<usize>, shape: u64) -> bool {
        self.messages += 1;
        if self.messages.is_multiple_of(DECAY_MESSAGES) {
            self.traffic.decay();
        }
        if let Some(dest) = dest {
            self.traffic.count(src);
            self.traffic.count(dest);
        }
        self.sent[src] += 1;
        self.shapes.note(self.sent[src], src, shape) == Rarity::Rare
    }

    /// Builds the action that starts `fault` on `victim` or, one time in three, on random nodes.
    fn action(&mut self, fault: Fault, victim: usize) -> FaultAction {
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
        describe(fault).start(rng, |_| targets, cut)
    }
}

impl Planner for Adversary {
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps) {
        if self.options.ambushes != Probability::NEVER
            && let Observation::Message { node, dest, shape, .. } = observation
            && let Some(Ambush { after_ns, action, lasts_ns }) =
                self.observe_message(now_ns, node, dest, shape)
        {
            let (from_ns, stop) = (now_ns + after_ns, action.end().expect("every fault has a stop action"));
            steps.extend([(from_ns, Step::Act(action)), (from_ns + lasts_ns, Step::Act(stop))]);
        }
    }

    fn fork(&mut self, fork: &Fork) {
        self.rng = fork.seed.stream("adversary", 0);
    }
}

//! Draws a run's decisions from its seed. Each kind of decision has its own random stream, so that an extra
//! draw of one kind does not change the others.

use std::ops::RangeInclusive;

use glomers_services as services;
use rand::RngExt;

use super::adversary::{Adversary, Load};
use super::planner::{Fork, Observation, Planner, Step, Steps};
use super::rounds::Rounds;
use super::swaps::Swaps;
use super::{Next, Odds, Passage, clocks};
use crate::Test;
use crate::disks::Kept;
use crate::journal::MessageId;
use crate::nemesis::{CallFailure, Nemesis, Operator, Targets, describe};
use crate::network::{Latency, Links};
use crate::random::{Probability, Seed, Stream, uniform};
use crate::single_message::MessageFault;
use crate::strategies::{Delay, Plot};
use crate::workload::{Draws, Invocation};

#[derive(Debug)]
pub(super) struct Drawn {
    streams: Streams,
    nemesis: Nemesis,
    /// The planner of fault rounds, if they replace the nemesis and the steady load. Cleared when the load
    /// ends.
    pub rounds: Option<Rounds>,
    pub adversary: Adversary,
    swaps: Option<Swaps>,
    /// The steps that depend on no observation, until the load begins.
    fixed_steps: Steps,
    /// Whether the nodes are still being set up, so that no message has a fault.
    pub is_preparing: bool,
    /// Whether a search has chosen the latency, which then counts as a fault.
    is_latency_transient: bool,
    /// Whether most crashes leave a hole in the unsynced writes.
    prefers_holes: bool,
    /// The message that the run's only fault hits, with that fault and its delay in milliseconds.
    target: Option<(MessageId, MessageFault, u64)>,
    /// The same fault and delay, while that message is being sent.
    strike: Option<(MessageFault, u64)>,
}

#[derive(Debug)]
struct Streams {
    seed: Seed,
    starts: Stream,
    gaps: Stream,
    workers: Stream,
    generator: Stream,
    /// For each node, the stream of its scheduling delays.
    turns: Vec<Stream>,
    latencies: Stream,
    losses: Stream,
    duplications: Stream,
    /// For each node, the stream of its sync latencies and of the writes that survive its crashes.
    disks: Vec<Stream>,
    /// For each node, the stream of the positions at which crashes tear writes.
    tears: Vec<Stream>,
    /// One stream for each service, in the order of [`services::NAMES`].
    services: Vec<Stream>,
    call_failures: Stream,
}

impl Streams {
    fn of(seed: Seed, nodes: usize) -> Streams {
        Streams {
            seed,
            starts: seed.stream("start", 0),
            gaps: seed.stream("load", 0),
            workers: seed.stream("worker", 0),
            generator: seed.stream("generator", 0),
            turns: (0..nodes as u64).map(|node| seed.stream("scheduling", node)).collect(),
            latencies: seed.stream("latency", 0),
            disks: (0..nodes as u64).map(|node| seed.stream("disk", node)).collect(),
            tears: (0..nodes as u64).map(|node| seed.stream("tear", node)).collect(),
            losses: seed.stream("loss", 0),
            duplications: seed.stream("duplication", 0),
            call_failures: seed.stream("call-failure", 0),
            services: services::NAMES.map(|name| seed.stream(&format!("service/{name}"), 0)).into(),
        }
    }
}

/// Plans the restarts of [`final_crash`](crate::strategies::Variation::final_crash). The load goes on after
/// the first one, and the run's final reads follow the second.
fn final_crashes(test: &Test) -> Steps {
    let everyone = Targets { share: None, nodes: (0..test.options.nodes.len()).collect() };
    let fault = test.variation.final_crash.filter(|_| test.script.is_none());
    let Some(crash) = fault.and_then(|fault| describe(fault).start_on(everyone)) else { return Steps::new() };
    // The odd offsets keep the steps apart from other events, whose order a replay could not know.
    let restart = |by_ns: u64| {
        let before = |ns| by_ns.saturating_sub(ns);
        [(before(1_401), Step::Act(crash.clone())), (before(701), Step::End(crash.clone()))]
    };
    [test.time_limit_ns / 10 * 9, test.time_limit_ns].into_iter().flat_map(restart).collect()
}

/// Forwards each fork, and each observation of the load, to all of the seed's planners.
impl Planner for Drawn {
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps) {
        if self.is_preparing {
            return;
        }
        steps.append(&mut self.fixed_steps);
        self.adversary.observe(now_ns, observation, steps);
        self.swaps.iter_mut().for_each(|swaps| swaps.observe(now_ns, observation, steps));
        match &mut self.rounds {
            Some(rounds) => rounds.observe(now_ns, observation, steps),
            None => self.nemesis.observe(now_ns, observation, steps),
        }
    }

    fn fork(&mut self, fork: &Fork) {
        self.streams = Streams::of(fork.seed, self.streams.turns.len());
        self.adversary.fork(fork);
        self.nemesis.fork(fork);
        self.swaps.iter_mut().for_each(|swaps| swaps.fork(fork));
        self.rounds.iter_mut().for_each(|rounds| rounds.fork(fork));
    }
}

impl Drawn {
    pub fn new(test: &Test) -> Drawn {
        let nodes = test.options.nodes.len();
        let nemesis = Nemesis::new(&test.faults, test.nemesis_interval_ns, nodes, test.seed)
            .with_operator(Operator::new(&test.variation.actions, &test.faults, nodes), test.seed);
        let rounds = test.variation.rounds.map(|scale_ms| Rounds::new(test, scale_ms));
        let target = match (&test.variation.target, test.variation.plot) {
            (Some(target), Some(Plot::SingleMessage { delay_ms })) => {
                Some((target.message, target.fault, delay_ms))
            }
            _ => None,
        };
        Drawn {
            fixed_steps: clocks::plan(test).into_iter().chain(final_crashes(test)).collect(),
            is_preparing: true,
            is_latency_transient: test.variation.transient_delays.contains(&Delay::Latency),
            prefers_holes: test.variation.plot == Some(Plot::Crashes),
            target,
            strike: None,
            nemesis,
            rounds,
            adversary: Adversary::new(test.adversary.clone(), test.options.nodes.len(), test.seed),
            swaps: Swaps::of(test),
            streams: Streams::of(test.seed, nodes),
        }
    }

    #[cfg(test)]
    pub fn without_faults(seed: Seed, nodes: usize) -> Drawn {
        Drawn {
            nemesis: Nemesis::new(&crate::nemesis::Faults::default(), 0, nodes, seed),
            rounds: None,
            adversary: Adversary::new(Default::default(), nodes, seed),
            swaps: None,
            fixed_steps: Steps::new(),
            is_preparing: false,
            is_latency_transient: false,
            prefers_holes: false,
            target: None,
            strike: None,
            streams: Streams::of(seed, nodes),
        }
    }

    /// Reseeds the random streams and the planner of fault rounds in the middle of a run.
    pub fn branch(&mut self, test: &Test, seed: Seed) {
        self.streams = Streams::of(seed, self.streams.turns.len());
        self.rounds.iter_mut().for_each(|rounds| rounds.reseed(test, seed));
    }

    /// Whether the random streams derive from `seed`.
    pub fn is_of(&self, seed: Seed) -> bool {
        seed == self.streams.seed
    }

    /// Creates the random stream from which client operations are drawn during fault rounds.
    pub fn rounds_load(&self) -> Draws {
        self.streams.seed.stream("rounds/load", 0)
    }

    pub fn start_after_ns(&mut self, mean_ns: u64) -> u64 {
        uniform(&mut self.streams.starts, mean_ns)
    }

    /// Gives an operation to a random free worker that has one to do.
    pub fn operation(
        &mut self,
        now_ns: u64,
        free: &[usize],
        mean_gap_ns: u64,
        generate: &mut dyn FnMut(usize, &mut Draws) -> Option<Invocation>,
    ) -> Next {
        if free.is_empty() {
            return Next { begins: None, after_ns: None, is_behind: true };
        }
        let (load, nodes) = (self.adversary.load(now_ns), self.streams.turns.len());
        let wanted: Vec<usize>;
        let free = match load {
            Load::Even => free,
            Load::Only(_) | Load::None => {
                let is_wanted = |worker: &usize| load == Load::Only(worker % nodes);
                wanted = free.iter().copied().filter(is_wanted).collect();
                &wanted
            }
        };
        let Streams { gaps, workers, generator, .. } = &mut self.streams;
        let after_ns = uniform(gaps, mean_gap_ns);
        if free.is_empty() {
            return Next { begins: None, after_ns: Some(after_ns), is_behind: false };
        }
        let first = workers.random_range(0..free.len());
        let in_turn = free[first..].iter().chain(&free[..first]);
        let begins = in_turn.copied().find_map(|worker| Some((worker, generate(worker, generator)?)));
        Next { begins, after_ns: Some(after_ns), is_behind: false }
    }

    pub fn turn_after_ns(&mut self, node: usize, mean_ns: u64) -> u64 {
        uniform(&mut self.streams.turns[node], mean_ns)
    }

    pub fn sync_after_ms(&mut self, node: usize, latency: Latency) -> u64 {
        latency.draw_ms(&mut self.streams.disks[node])
    }

    /// Draws the unsynced writes that survive a crash. Unless the run prefers holes, five cases are equally
    /// likely: none, all, a random subset, a prefix, and a prefix whose last write is torn.
    pub fn kept(&mut self, node: usize, unsynced: u32) -> Kept {
        let rng = &mut self.streams.disks[node];
        if self.prefers_holes && unsynced > 1 && rng.random_ratio(3, 4) {
            let (hole, keeps_rest) = (rng.random_range(0..unsynced - 1), rng.random());
            let is_kept = |write: &u32| *write != hole && (keeps_rest || *write == hole + 1 || rng.random());
            return Kept { writes: (0..unsynced).filter(is_kept).collect(), torn_after: None };
        }
        let (way, length) = (rng.random_range(0..5), rng.random_range(0..=unsynced));
        let writes = match way {
            0 => Vec::new(),
            1 => (0..unsynced).collect(),
            2 => (0..unsynced).filter(|_| rng.random()).collect(),
            _ => (0..length).collect(),
        };
        let is_torn = way == 4 && !writes.is_empty();
        // Draw thousandths, which keep the number short in a schedule.
        let torn_after =
            is_torn.then(|| f64::from(self.streams.tears[node].random_range(0..1000_u32)) / 1000.0);
        Kept { writes, torn_after }
    }

    #[inline]
    pub fn begin_message(&mut self, message: MessageId) {
        self.strike = self.target.filter(|target| target.0 == message).map(|(_, fault, ms)| (fault, ms));
    }

    pub fn passage(&mut self, now_ns: u64, ends: Option<(u32, u32)>, odds: Odds) -> Passage {
        if self.is_preparing {
            let latency = if self.is_latency_transient { odds.latency.calmed() } else { odds.latency };
            let after_ms = self.latency_ms(Odds { latency, ..odds });
            return Passage::Arrives { after_ms, again_after_ms: None };
        }
        if odds.loss.happens(&mut self.streams.losses) {
            return Passage::Lost;
        }
        let delay_ms = ends.map_or(0, |ends| self.adversary.delay_ms(now_ns, ends));
        let after_ms = self.latency_ms(odds) + delay_ms;
        let is_duplicated = odds.duplication.happens(&mut self.streams.duplications);
        let again_after_ms = is_duplicated.then(|| self.latency_ms(odds) + delay_ms);
        match self.strike {
            Some((MessageFault::Lose, _)) => Passage::Lost,
            Some((MessageFault::Delay, ms)) => Passage::Arrives { after_ms: after_ms + ms, again_after_ms },
            Some((MessageFault::Repeat, ms)) => {
                Passage::Arrives { after_ms, again_after_ms: Some(after_ms + ms) }
            }
            _ => Passage::Arrives { after_ms, again_after_ms },
        }
    }

    fn latency_ms(&mut self, odds: Odds) -> u64 {
        odds.latency_ms(odds.latency.draw_ms(&mut self.streams.latencies))
    }

    pub fn call_failure(&mut self, probability: Probability) -> Option<CallFailure> {
        if let Some((MessageFault::FailCall(failure), _)) = self.strike {
            return Some(failure);
        }
        let rng = &mut self.streams.call_failures;
        probability.happens(rng).then(|| CallFailure::draw(rng))
    }

    pub fn version(&mut self, service: usize, versions: RangeInclusive<u64>) -> u64 {
        self.streams.services[service].random_range(versions)
    }

    pub fn replica(&mut self, service: usize, replicas: usize) -> usize {
        self.streams.services[service].random_range(0..replicas)
    }

    pub fn slow_links(&self, nodes: usize, probability: Probability) -> Links {
        let mut rng = self.streams.seed.stream("slow-links", 0);
        if probability == Probability::NEVER {
            return Links::none(nodes);
        }
        Links::such_that(nodes, |_, _| probability.happens(&mut rng))
    }

    /// Cuts one random direction between each pair of nodes, with the given probability.
    pub fn one_way_cuts(&self, nodes: usize, probability: Probability) -> Links {
        let mut rng = self.streams.seed.stream("one-way-cuts", 0);
        let mut cut = Links::none(nodes);
        if probability == Probability::NEVER {
            return cut;
        }
        for (low, high) in (0..nodes).flat_map(|high| (0..high).map(move |low| (low, high))) {
            if !probability.happens(&mut rng) {
                continue;
            }
            let (src, dest) = if rng.random() { (low, high) } else { (high, low) };
            cut.insert(src, dest);
        }
        cut
    }
}

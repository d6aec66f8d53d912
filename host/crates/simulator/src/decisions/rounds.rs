//! Plans a run as a sequence of short rounds (Bano et al., "Twins", 2021). Each round disrupts a node, and
//! the next begins without healing. Clients write little, because steady load repairs a bad state before a
//! read can see it.
//!
//! A run with a [`Plot`] has the same sparse load, but a fixed sequence of faults in place of rounds.
//!
//! This only plans; `run/steps` carries the steps out. They are recorded as ordinary operations, faults and
//! message fates.

mod branch;
mod clients;
mod crashes;
mod faults;
mod outages;
mod overlaps;
mod repeats;
mod requests;
mod single_message;
mod style;
mod takeovers;
mod triggers;

use std::mem;

use rand::RngExt;
use rand::seq::IndexedRandom;

use self::clients::Habits;
use self::crashes::Awaited;
use self::faults::Disruption;
use self::outages::LongOutage;
use self::repeats::Episodes;
use self::requests::{PerWindow, Window};
use self::style::Style;
use self::takeovers::Takeovers;
use self::triggers::{Cue, Trigger};
use super::planner::{Fork, Observation, Planner, Step, Steps};
use super::traffic::{Shapes, Traffic};
use crate::Test;
use crate::nemesis::{Fault, FaultAction, Operator, Outage, Targets};
use crate::random::{Seed, Stream, heavy_tail};
use crate::single_message::Target;
use crate::strategies::Plot;

const NS_PER_MS: u64 = 1_000_000;

/// The most random jitter that is added to a delayed step, so that no two steps have the same time.
const MAX_JITTER_NS: u64 = 100_000;

/// The round in progress.
#[derive(Debug)]
struct Round {
    number: u32,
    began_ns: u64,
    disruption: Disruption,
    victims: Vec<usize>,
    /// A node that the round slows down (its disk or its links) while it disrupts the victims.
    straggler: Option<usize>,
    faults: Vec<FaultAction>,
    /// The trigger that ends the round early, and the time at which it is armed.
    trigger: Option<(Trigger, u64)>,
    /// The node whose event triggered the end of the round.
    actor: Option<usize>,
    /// Messages sent by each node.
    traffic: Traffic,
    /// The number of request bursts in this round, for each kind of `Window`.
    bursts: PerWindow,
    /// The time of the request that the next round's fault will interrupt, once it is planned.
    last_request_ns: Option<u64>,
    /// A node that will restart during its next sync.
    crashes_in_sync: Option<usize>,
}

impl Round {
    /// A round that disrupts nothing yet.
    fn new(number: u32, began_ns: u64, nodes: usize) -> Round {
        Round {
            number,
            began_ns,
            disruption: Disruption::None,
            victims: Vec::new(),
            straggler: None,
            faults: Vec::new(),
            trigger: None,
            actor: None,
            traffic: Traffic::new(nodes),
            bursts: PerWindow::default(),
            last_request_ns: None,
            crashes_in_sync: None,
        }
    }
}

/// How the faults of a run are arranged.
#[derive(Debug)]
enum Arrangement {
    Rounds,
    Outage(LongOutage),
    /// The run's target, if it has one yet, and the delay of its fault in nanoseconds.
    SingleMessage(Option<Target>, u64),
    Takeovers(Takeovers),
    Crashes(Awaited),
}

/// Plans the rounds of one run.
#[derive(Debug)]
pub(super) struct Rounds {
    rng: Stream,
    /// The random stream for rare choices, such as unusually long bursts.
    tails: Stream,
    nodes: usize,
    arrangement: Arrangement,
    habits: Habits,
    style: Style,
    shapes: Shapes,
    episodes: Episodes,
    operator: Option<Operator>,
    /// The service outage that all nodes have throughout the run.
    outage: Option<Outage>,
    round: Round,
    has_started: bool,
    /// The steps that follow from the current observation.
    steps: Steps,
    /// The time of the latest step that `at_once` planned. The next one is planned just after it, to avoid
    /// ties.
    cursor_ns: u64,
    /// When a client last began a write.
    last_write_ns: u64,
}

/// Derives the two random streams [`Rounds::rng`] and [`Rounds::tails`] from a seed.
fn streams(seed: Seed) -> (Stream, Stream) {
    (seed.stream("rounds", 0), seed.stream("rounds/tails", 0))
}

/// Gives a quarter of the runs with the `service` fault a partial outage that lasts throughout. A run makes
/// few service calls, so a short outage would rarely hit one.
fn lasting_outage(test: &Test) -> Option<Outage> {
    let rng = &mut test.seed.stream("rounds/outage", 0);
    (test.faults.has(Fault::Service) && rng.random_ratio(1, 4)).then(|| Outage::draw_partial(rng))
}

fn one_of<T: Copy>(choices: &[T], rng: &mut Stream) -> T {
    *choices.choose(rng).expect("there is a choice")
}

impl Planner for Rounds {
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps) {
        match observation {
            Observation::Start => self.plan_impatience(),
            Observation::Failure { node } => self.plan_retry(now_ns, node),
            _ => {}
        }
        match self.arrangement {
            Arrangement::Rounds => self.observe_in_rounds(now_ns, observation),
            Arrangement::Outage(_) => self.observe_in_outage(now_ns, observation),
            Arrangement::SingleMessage(..) if observation == Observation::Start => self.plan_quiet_run(),
            Arrangement::SingleMessage(..) => {}
            Arrangement::Takeovers(_) => self.observe_in_takeovers(now_ns, observation),
            Arrangement::Crashes(_) => self.observe_in_crashes(now_ns, observation),
        }
        steps.append(&mut self.steps);
    }

    /// Reseeds the planner, but keeps the run's style. The faults in progress become those of the first
    /// round, and end with it.
    fn fork(&mut self, fork: &Fork) {
        (self.rng, self.tails) = streams(fork.seed);
        self.round.faults = fork.lasting.to_vec();
    }
}

impl Rounds {
    /// The planner of a test whose long rounds last `scale_ms`.
    pub fn new(test: &Test, scale_ms: u64) -> Rounds {
        let (mut rng, mut tails) = streams(test.seed);
        let nodes = test.options.nodes.len();
        let style = Style::draw(test, scale_ms, &mut rng, &mut tails)
            .with_overlaps(test, test.seed)
            .with_timing(test, test.seed);
        // After a fork of a schedule, ordinary rounds continue the run.
        let arrangement = match test.variation.plot.filter(|_| test.script.is_none()) {
            None => Arrangement::Rounds,
            Some(Plot::Outage { length_ms }) => {
                Arrangement::Outage(LongOutage::draw(test, length_ms, &style))
            }
            Some(Plot::SingleMessage { delay_ms }) => {
                Arrangement::SingleMessage(test.variation.target.clone(), delay_ms * NS_PER_MS)
            }
            Some(Plot::Takeovers { length_ms }) => Arrangement::Takeovers(Takeovers::of(test, length_ms)),
            Some(Plot::Crashes) => Arrangement::Crashes(Awaited::Beginning),
        };
        let style = match arrangement {
            Arrangement::Rounds => style,
            Arrangement::Outage(_) => Style { holds: 0, ..style },
            _ => Style { holds: 0, can_repeat: false, timing: None, ..style },
        };
        Rounds {
            arrangement,
            habits: Habits::of(test),
            rng,
            tails,
            episodes: Episodes::default(),
            nodes,
            shapes: Shapes::new(style.scale_ns / 2),
            style,
            operator: Operator::new(&test.variation.actions, &test.faults, nodes),
            outage: lasting_outage(test),
            round: Round::new(0, 0, nodes),
            has_started: false,
            steps: Vec::new(),
            cursor_ns: 0,
            last_write_ns: 0,
        }
    }

    fn observe_in_rounds(&mut self, now_ns: u64, observation: Observation) {
        match observation {
            Observation::Start => self.start(now_ns),
            Observation::Timer(round) => self.finish(now_ns, round),
            Observation::Branch { node } => self.disturb(now_ns, node),
            Observation::Write => self.last_write_ns = now_ns,
            _ if self.has_started => self.notice(now_ns, observation),
            _ => {}
        }
    }

    /// Plans the first round, which disrupts no node and wakes all of them.
    fn start(&mut self, now_ns: u64) {
        (self.has_started, self.cursor_ns, self.round.began_ns) = (true, now_ns, now_ns);
        let on = |nodes| Targets { share: None, nodes };
        let slow_disk = self.style.slow_disk.map(|node| FaultAction::StartSlowDisk(on(vec![node])));
        let outage =
            self.outage.map(|outage| FaultAction::FailServices(on((0..self.nodes).collect()), outage));
        for lasting in slow_disk.into_iter().chain(outage) {
            // This fault lasts for the whole run. After a fork it is already in progress.
            if self.round.faults.extract_if(.., |fault| *fault == lasting).count() == 0 {
                self.at_once(Step::Act(lasting));
            }
        }
        self.wake_nodes();
        let length_ns = self.rng.random_range(self.style.scale_ns / 10..self.style.scale_ns * 3 / 4);
        // Sometimes skip the quiet first round, so that the cluster has to form under a fault.
        let is_skipped = now_ns == 0 && self.tails.random_ratio(1, 10);
        self.after(if is_skipped { 0 } else { length_ns }, Step::Timer(0));
    }

    /// Reacts to a node's event, which may trigger requests, a restart or the end of the round.
    fn notice(&mut self, now_ns: u64, observation: Observation) {
        let Some((node, cue)) = Cue::of(observation, now_ns, &mut self.shapes) else { return };
        if let (Observation::Message { shape, .. }, Some(Cue::RareMessage)) = (observation, cue) {
            self.episodes.begin(node, shape, now_ns);
        }
        if let Some(cue) = cue {
            self.open_window(now_ns, cue.into(), node);
        }
        if self.round.victims.contains(&node) && !self.round.disruption.lets_speak() {
            return;
        }
        if matches!(observation, Observation::Message { .. }) {
            self.round.traffic.count(node);
            self.interrupt_sender(now_ns, node);
        }
        let Some(cue) = cue else { return };
        self.cursor_ns = self.cursor_ns.max(now_ns);
        if cue == Cue::RareMessage && self.style.flaky == Some(node) && self.percent(60) {
            self.restart(vec![node]);
        } else if cue == Cue::RareMessage && self.tails.random_ratio(self.style.repeated_episodes, 100) {
            self.repeat_episode(node);
        } else if cue == Cue::Sync && self.tails.random_ratio(self.style.interrupted_syncs, 100) {
            self.restart(vec![node]);
        }
        let Some((trigger, armed_ns)) = &mut self.round.trigger else { return };
        trigger.nth -= u32::from(trigger.cue == cue && now_ns >= *armed_ns);
        if trigger.nth == 0 {
            (self.round.trigger, self.round.actor) = (None, Some(node));
            let is_prompt = self.percent(if cue == Cue::Assertion { 90 } else { 55 });
            let late_ns = if is_prompt { 0 } else { self.rng.random_range(0..8 * self.style.hop_ns) };
            self.after(late_ns, Step::Timer(self.round.number));
        }
    }

    /// Whether to hold a message between these servers until a round ends.
    pub fn holds(&mut self, src: usize, dest: usize) -> bool {
        let Round { disruption, victims, .. } = &self.round;
        let is_cut_off = disruption.holds_messages() && victims.contains(&src) != victims.contains(&dest);
        is_cut_off || self.style.holds > 0 && self.percent(self.style.holds)
    }

    /// Whether this run may deliver copies of old messages later.
    pub fn repeats(&self) -> bool {
        self.style.can_repeat
    }

    /// Ends this round, if it is the current one, and plans the next.
    fn finish(&mut self, now_ns: u64, round: u32) {
        if round != self.round.number {
            return;
        }
        self.cursor_ns = self.cursor_ns.max(now_ns);
        if self.plan_interruption() {
            return;
        }
        let (victims, disruption) = (self.choose_victims(), self.choose_disruption());
        let faults = disruption.actions(&victims, self.nodes, &mut self.rng);
        let next = Round { disruption, victims, faults, ..Round::new(round + 1, now_ns, self.nodes) };
        let last = mem::replace(&mut self.round, next);
        let busiest = last.traffic.busiest();
        self.add_straggler();
        self.hand_over(last);
        let length_ns = self.plan_end();
        self.plan_load(length_ns);
        self.plan_operator(busiest, length_ns);
        self.plan_swap(busiest, length_ns);
    }

    fn choose_disruption(&mut self) -> Disruption {
        let any = one_of(&self.style.disruptions, &mut self.rng);
        match (
            self.round.disruption,
            if self.percent(self.style.focus) { self.style.usual_disruption } else { any },
        ) {
            // Cutting every link twice in a row would only make one long round.
            (Disruption::Shatter, Disruption::Shatter) => Disruption::None,
            (_, disruption) => disruption,
        }
    }

    /// Chooses the next round's victims. Prefers the node that has just acted, or the busiest one, which is
    /// the leader if there is one.
    fn choose_victims(&mut self) -> Vec<usize> {
        let busiest = self.round.traffic.busiest();
        let likeliest = self.node_ahead().or(self.round.actor).unwrap_or(busiest);
        let any = self.rng.random_range(0..self.nodes);
        let other = one_of(&[busiest, any, any], &mut self.rng);
        let mut victims = vec![if self.percent(self.style.focus) { likeliest } else { other }];
        let minority = (self.nodes - 1) / 2;
        let more = self.rng.random_range(0..minority.max(1));
        victims.extend((0..more).map(|_| self.rng.random_range(0..self.nodes)));
        victims.sort_unstable();
        victims.dedup();
        victims
    }

    /// Starts the new round's faults before it ends those of the last round, so that the cluster is never
    /// free of faults.
    fn hand_over(&mut self, last: Round) {
        for &node in &last.victims {
            if self.percent(70) {
                self.at_once(Step::Operation { node, is_write: false });
            }
        }
        self.round.faults.clone().into_iter().for_each(|fault| self.at_once(Step::Act(fault)));
        last.faults.into_iter().for_each(|fault| self.at_once(Step::End(fault)));
        last.victims.iter().for_each(|&node| self.open_window(self.cursor_ns, Window::Recovery, node));
        self.restart_straggler(last.straggler);
        if self.percent(self.style.restarts) {
            let is_all = self.percent(30);
            self.restart(
                (0..self.nodes).filter(|node| is_all || !self.round.victims.contains(node)).collect(),
            );
        }
        let is_due = last.disruption.holds_messages() || self.percent(60);
        if is_due && self.tails.random_ratio(1, self.style.patience) {
            let late_ns =
                if self.percent(50) { 0 } else { self.rng.random_range(0..self.style.scale_ns / 2) };
            self.after(late_ns, Step::Release);
        }
        if self.percent(self.style.repeats) {
            let returning = last.victims.first().copied().filter(|_| self.percent(70));
            let node = returning.unwrap_or_else(|| self.rng.random_range(0..self.nodes));
            self.repeat_past(node, last.began_ns);
        }
    }

    /// Plans the round's timeout and trigger. Returns the round's expected length.
    fn plan_end(&mut self) -> u64 {
        let scale_ns = self.style.scale_ns;
        let mut length_ns = match self.percent(15) {
            true => self.rng.random_range(0..scale_ns / 5),
            false => self.rng.random_range(scale_ns * 2 / 5..scale_ns),
        };
        let trigger = if self.percent(self.style.focus) {
            self.style.usual_trigger
        } else {
            Trigger::draw(&mut self.rng)
        };
        if self.round.disruption == Disruption::Shatter {
            // Make the round long enough for every node to time out.
            length_ns = length_ns.max(scale_ns * 3 / 4);
        }
        let mut timeout_ns = length_ns;
        if let Some(mut trigger) = trigger.filter(|_| self.style.has_triggers) {
            if trigger.cue == Cue::Assertion {
                trigger.nth = one_of(&[1, 1, 2, 2, 3], &mut self.rng);
            }
            trigger.nth *= heavy_tail(&mut self.tails, 8);
            let mut armed_ns = 0;
            if trigger.needs_writes() {
                let others: Vec<usize> =
                    (0..self.nodes).filter(|node| !self.round.victims.contains(node)).collect();
                let node = others.choose(&mut self.rng).copied().unwrap_or_default();
                self.write(node, length_ns, trigger.nth);
                armed_ns = length_ns;
            } else {
                length_ns = scale_ns;
            }
            timeout_ns = length_ns + scale_ns / 3;
            self.round.trigger = Some((trigger, self.cursor_ns + armed_ns));
        }
        self.after(timeout_ns, Step::Timer(self.round.number));
        length_ns
    }

    /// Plans a few writes and reads for the round. A victim is likelier to get writes, which no other node
    /// sees.
    fn plan_load(&mut self, length_ns: u64) {
        for node in 0..self.nodes {
            if self.round.victims.contains(&node) && self.percent(self.style.victim_writes) {
                let least = one_of(&[1, 5], &mut self.rng);
                self.write(node, 0, least);
            }
            if self.percent(self.style.writes) {
                let after_ns = self.moment_in(length_ns);
                self.write(node, after_ns, 1);
            }
            if self.percent(self.style.writes + 15) {
                let after_ns = self.moment_in(length_ns);
                self.after(after_ns, Step::Operation { node, is_write: false });
            }
        }
    }

    /// Plans a few operator actions, which often overlap with each other or with a change of faults.
    fn plan_operator(&mut self, busiest: usize, length_ns: u64) {
        let Some(mut operator) = self.operator.take() else { return };
        let count = one_of(&[0, 1, 1, 2, 3], &mut self.rng) * heavy_tail(&mut self.tails, 8);
        let mut moments: Vec<u64> = (0..count).map(|_| self.moment_in(length_ns)).collect();
        moments.sort_unstable();
        for after_ns in moments {
            let action = operator.next(Some(busiest), &mut self.rng);
            self.after(after_ns, Step::Act(action));
        }
        self.operator = Some(operator);
    }

    /// In most rounds, swaps the plugin of the busiest node or of a random one.
    fn plan_swap(&mut self, busiest: usize, length_ns: u64) {
        if self.style.swaps && self.percent(60) {
            let node = if self.percent(50) { busiest } else { self.rng.random_range(0..self.nodes) };
            let after_ns = self.moment_in(length_ns);
            self.after(after_ns, Step::Act(FaultAction::Swap(node)));
        }
    }

    /// Draws a time within a round, often near its start or its end.
    fn moment_in(&mut self, length_ns: u64) -> u64 {
        let near_ns = self.rng.random_range(0..4 * self.style.hop_ns);
        match self.rng.random_range(0..4) {
            0 => near_ns,
            1 => length_ns.saturating_sub(near_ns),
            _ => self.rng.random_range(0..=length_ns),
        }
    }

    /// Plans a burst of at least `least` writes, which overlap.
    fn write(&mut self, node: usize, after_ns: u64, least: u32) {
        let count = one_of(&[1, 1, 2, 3, 6, 8], &mut self.rng) * heavy_tail(&mut self.tails, 16);
        let count = count.max(least);
        let gap_ns = self.style.hop_ns / one_of(&[1, 2, 8], &mut self.rng);
        for nth in 0..u64::from(count) {
            self.after(after_ns + nth * gap_ns, Step::Operation { node, is_write: true });
        }
    }

    /// Plans `count` reads and small bursts of writes at random nodes, within `length_ns` after `after_ns`.
    fn scatter(&mut self, count: u32, after_ns: u64, length_ns: u64, may_write: bool) {
        for _ in 0..count {
            let (node, mut at_ns) =
                (self.rng.random_range(0..self.nodes), after_ns + self.moment_in(length_ns));
            let is_write = may_write && self.percent(60);
            for _ in 0..if is_write { one_of(&[1, 1, 1, 2, 3], &mut self.rng) } else { 1 } {
                self.after(at_ns, Step::Operation { node, is_write });
                at_ns += self.rng.random_range(0..2 * self.style.hop_ns);
            }
        }
    }

    /// Plans a read at every node, within `length_ns` after `after_ns`.
    fn read_everywhere(&mut self, after_ns: u64, length_ns: u64) {
        for node in 0..self.nodes {
            let after_ns = after_ns + self.moment_in(length_ns);
            self.after(after_ns, Step::Operation { node, is_write: false });
        }
    }

    /// Plans an operation at every node, because a node may wait for its first message.
    fn wake_nodes(&mut self) {
        (0..self.nodes).for_each(|node| self.at_once(Step::Operation { node, is_write: node == 0 }));
    }

    fn restart(&mut self, nodes: Vec<usize>) {
        if !nodes.is_empty() {
            let kill = FaultAction::Kill(Targets { share: None, nodes: nodes.clone() });
            self.at_once(Step::Act(kill.clone()));
            self.at_once(Step::End(kill));
            nodes.into_iter().for_each(|node| self.open_window(self.cursor_ns, Window::Recovery, node));
        }
    }

    /// Plans a step a few microseconds after the previous such step. The times differ so that a replay knows
    /// the order of the steps.
    fn at_once(&mut self, step: Step) {
        self.cursor_ns += self.rng.random_range(1..10_000);
        self.steps.push((self.cursor_ns, step));
    }

    fn after(&mut self, after_ns: u64, step: Step) {
        self.steps.push((self.cursor_ns + after_ns + self.rng.random_range(1..MAX_JITTER_NS), step));
    }

    fn percent(&mut self, percent: u32) -> bool {
        self.rng.random_ratio(percent, 100)
    }
}

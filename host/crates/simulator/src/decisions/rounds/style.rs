//! The choices that all rounds of one run share. A deep bug needs several accidents in a row, and independent
//! random choices seldom line up. So most runs follow one theme and leave out everything else.

use rand::RngExt;
use rand::seq::IteratorRandom;

use super::faults::Disruption;
use super::requests::Timing;
use super::triggers::{Cue, Trigger};
use super::{NS_PER_MS, one_of};
use crate::Test;
use crate::nemesis::Fault;
use crate::network::LinkMode;
use crate::random::{Seed, Stream, heavy_tail};
use crate::strategies::{Strategy, has_timed_requests};

/// The percentage of runs that combine faults across nodes.
const OVERLAP_PERCENT: u32 = 15;

/// The probabilities and preferences from which one run draws its rounds.
#[derive(Debug)]
pub(super) struct Style {
    /// The length of a long round.
    pub scale_ns: u64,
    /// The duration of a hop: the mean latency of a message plus that of a sync.
    pub hop_ns: u64,
    /// The percentage of rounds that use the run's preferred disruption, trigger and victim instead of random
    /// ones.
    pub focus: u32,
    pub usual_disruption: Disruption,
    pub disruptions: Vec<Disruption>,
    pub has_triggers: bool,
    pub usual_trigger: Option<Trigger>,
    /// The percentage of nodes that get writes in a round.
    pub writes: u32,
    /// The percentage of victims that get writes as the round begins.
    pub victim_writes: u32,
    /// The percentage of rounds that begin by restarting the other nodes.
    pub restarts: u32,
    /// The percentage of messages that are held.
    pub holds: u32,
    /// The percentage of rounds after which old messages are repeated.
    pub repeats: u32,
    /// Held messages are released at only one in this many opportunities.
    pub patience: u32,
    /// The percentage of rare messages after which the sender receives copies of the messages that followed
    /// its last such message.
    pub repeated_episodes: u32,
    /// The percentage of syncs during which the node restarts.
    pub interrupted_syncs: u32,
    pub can_hold: bool,
    pub can_restart: bool,
    pub can_repeat: bool,
    /// A node that often restarts right after a rare message.
    pub flaky: Option<usize>,
    pub slow_disk: Option<usize>,
    /// The faults from which each round chooses one for a node that it does not disrupt.
    pub slowdowns: Vec<Fault>,
    /// Whether rounds swap the plugin of a node.
    pub swaps: bool,
    /// When bursts of requests are sent, or `None` if the run does not time its requests.
    pub timing: Option<Timing>,
}

impl Style {
    pub fn draw(test: &Test, scale_ms: u64, rng: &mut Stream, tails: &mut Stream) -> Style {
        let (nodes, faults) = (test.options.nodes.len(), &test.faults);
        let can_reorder = test.variation.links == LinkMode::Unordered && !test.network.head_of_line;
        let can_hold = test.strategies.contain(Strategy::Holds) && can_reorder;
        let can_restart = test.strategies.contain(Strategy::Restarts) && faults.has(Fault::Kill);
        let can_repeat = can_hold && faults.has(Fault::Duplicate);
        let can_cut = faults.has(Fault::Partition);
        let disruptions = Disruption::choose(faults, can_hold, rng);
        let mut percent = |is_possible: bool, choices: &[u32]| u32::from(is_possible) * one_of(choices, rng);
        let mixed = Style {
            scale_ns: scale_ms * NS_PER_MS,
            hop_ns: (test.network.latency.mean_ms + test.sync_latency.mean_ms).max(1) * NS_PER_MS,
            focus: 60,
            patience: heavy_tail(tails, 8),
            repeated_episodes: u32::from(can_repeat) * one_of(&[0, 0, 30, 80], tails),
            interrupted_syncs: u32::from(can_restart) * one_of(&[0, 0, 0, 0, 0, 3, 15], tails),
            can_hold,
            can_restart,
            can_repeat,
            writes: percent(true, &[5, 15, 40]),
            victim_writes: percent(true, &[0, 30, 80]),
            restarts: percent(can_restart, &[0, 0, 20, 60]),
            holds: percent(can_hold, &[0, 0, 0, 2, 8]),
            repeats: percent(can_repeat, &[0, 70]),
            usual_disruption: one_of(&disruptions, rng),
            disruptions,
            has_triggers: test.strategies.contain(Strategy::Triggers),
            usual_trigger: Trigger::draw(rng),
            flaky: (can_restart && rng.random_ratio(1, 4)).then(|| rng.random_range(0..nodes)),
            slow_disk: (faults.has(Fault::SlowDisk) && rng.random_ratio(1, 4))
                .then(|| rng.random_range(0..nodes)),
            slowdowns: Vec::new(),
            swaps: faults.successor().is_some(),
            timing: None,
        };
        match rng.random_range(0..20) {
            0..6 if can_cut => mixed.succession(rng),
            6..9 if can_cut => mixed.comeback(faults.has(Fault::Pause), rng),
            9..12 if can_cut && can_restart => mixed.contention(rng.random_range(0..nodes)),
            // If partitions are allowed, nearly every run already has one, so no fault needs adding.
            _ if can_cut => mixed,
            _ => mixed.with_a_fault(faults.kinds(), rng),
        }
    }

    /// Makes some runs combine faults across nodes. The choice has a stream of its own, so the other runs do
    /// not change.
    pub fn with_overlaps(self, test: &Test, seed: Seed) -> Style {
        let rng = &mut seed.stream("rounds/overlaps", 0);
        let allowed = |faults: &[Fault]| -> Vec<Fault> {
            faults.iter().copied().filter(|fault| test.faults.has(*fault)).collect()
        };
        let slowdowns = allowed(&[Fault::SlowDisk, Fault::SlowDisk, Fault::SlowDisk, Fault::Slow]);
        let outages = allowed(&[Fault::Partition, Fault::Partition, Fault::Partition, Fault::Kill]);
        let is_possible = test.strategies.contain(Strategy::Overlaps)
            && !slowdowns.is_empty()
            && test.options.nodes.len() > 1;
        if !is_possible || !rng.random_ratio(OVERLAP_PERCENT, 100) {
            return self;
        }
        if outages.is_empty() || rng.random_ratio(1, 3) {
            return Style { slowdowns, ..self };
        }
        // Aim for a write that only a bare quorum acknowledges, and then remove both of its copies.
        let usual_disruption = if one_of(&outages, rng) == Fault::Kill {
            Disruption::Fault(Fault::Kill)
        } else {
            Disruption::Isolate
        };
        let usual_trigger = Some(Trigger { cue: Cue::Acknowledgement, nth: one_of(&[1, 1, 2, 3], rng) });
        Style { slowdowns, usual_disruption, usual_trigger, victim_writes: 0, ..self.focused() }
    }

    /// Makes some runs time their requests. The choice has its own stream, so the other runs do not change.
    pub fn with_timing(self, test: &Test, seed: Seed) -> Style {
        if !has_timed_requests(&test.strategies, seed) {
            return self;
        }
        let rng = &mut seed.stream("rounds/timing", 0);
        let (can_cut, can_pause) = (test.faults.has(Fault::Partition), test.faults.has(Fault::Pause));
        let outages = [
            (Disruption::Isolate, can_cut),
            (Disruption::Freeze, can_cut && can_pause),
            (Disruption::Stall, self.can_hold && can_pause),
            (Disruption::Stall, self.can_hold && can_pause),
            (Disruption::Fault(Fault::Kill), test.faults.has(Fault::Kill)),
        ];
        let outage = outages.into_iter().filter(|(_, is_allowed)| *is_allowed).choose(rng);
        match outage.filter(|_| rng.random_ratio(1, 2)) {
            // A request to a returning node is most revealing if that node has missed a write.
            Some((usual_disruption, _)) => {
                let timing = Some(Timing::around_faults(rng));
                Style { timing, usual_disruption, ..self.comeback(can_pause, rng) }
            }
            None => Style { timing: Some(Timing::draw(self.can_restart, rng)), ..self },
        }
    }

    /// Makes one of the requested faults the usual disruption, if the run would otherwise inject none of
    /// them.
    fn with_a_fault(mut self, faults: &[Fault], rng: &mut Stream) -> Style {
        let has_fault = self.disruptions.iter().any(|disruption| matches!(disruption, Disruption::Fault(_)))
            || self.restarts > 0
            || self.slow_disk.is_some();
        if !has_fault && !faults.is_empty() {
            self.usual_disruption = Disruption::Fault(one_of(faults, rng));
            self.disruptions.push(self.usual_disruption);
        }
        self
    }

    fn focused(self) -> Style {
        Style {
            focus: 95,
            writes: 5,
            restarts: 0,
            interrupted_syncs: 0,
            holds: 0,
            flaky: None,
            slow_disk: None,
            ..self
        }
    }

    /// Adapts the style to isolate each node that acts like a new leader, together with writes that only it
    /// has.
    fn succession(self, rng: &mut Stream) -> Style {
        let trigger = match rng.random() {
            true => Trigger { cue: Cue::Assertion, nth: 1 },
            false => Trigger { cue: Cue::RareBroadcast, nth: one_of(&[1, 2, 2, 3, 3, 3], rng) },
        };
        let (usual_disruption, usual_trigger) = (Disruption::Isolate, Some(trigger));
        Style { usual_disruption, usual_trigger, victim_writes: 85, repeats: 0, ..self.focused() }
    }

    /// Adapts the style so that a node rejoins, and is read, just after the others have acknowledged a write.
    fn comeback(self, can_pause: bool, rng: &mut Stream) -> Style {
        let usual_disruption =
            if can_pause && rng.random() { Disruption::Freeze } else { Disruption::Isolate };
        let usual_trigger = Some(Trigger { cue: Cue::Acknowledgement, nth: 1 });
        Style { usual_disruption, usual_trigger, victim_writes: 0, ..self.focused() }
    }

    /// Adapts the style so that all nodes time out together and then compete, while the node `flaky` keeps
    /// restarting.
    fn contention(self, flaky: usize) -> Style {
        let (usual_disruption, flaky) = (Disruption::Shatter, Some(flaky));
        Style { usual_disruption, usual_trigger: None, victim_writes: 0, repeats: 0, flaky, ..self.focused() }
    }
}

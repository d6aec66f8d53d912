//! The ways in which a round takes a node out of the cluster.

use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::nemesis::{Fault, FaultAction, Faults, Targets, describe};
use crate::network::Links;
use crate::random::Stream;

/// The percentage of runs whose rounds use a fault that has no percentage of its own.
const DEFAULT_PERCENT: u32 = 45;

/// What a round does to its victims.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disruption {
    /// Leaves the victims alone.
    None,
    /// Partitions the victims from the other nodes.
    Isolate,
    /// Isolates and pauses the victims, so that they do not notice the partition.
    Freeze,
    /// Cuts the links between the victims and one other node.
    CutLink,
    /// Cuts every link in the cluster.
    Shatter,
    /// Holds the victims' messages, in both directions.
    Hold,
    /// Pauses the victims and holds their messages, so that a request can overtake those when they resume.
    Stall,
    /// Injects one of the nemesis's ordinary faults.
    Fault(Fault),
}

impl Disruption {
    /// Draws the disruptions of one run: a random subset of those that `faults` allow. Duplicates in the list
    /// make a disruption more likely.
    pub fn choose(faults: &Faults, can_hold: bool, rng: &mut Stream) -> Vec<Disruption> {
        let can_cut = faults.has(Fault::Partition);
        let single = |fault: Fault, percent: u32| (Disruption::Fault(fault), faults.has(fault), percent);
        let mut offered = vec![
            (Disruption::Isolate, can_cut, 85),
            (Disruption::Isolate, can_cut, 60),
            (Disruption::Isolate, can_cut, 60),
            (Disruption::Freeze, can_cut && faults.has(Fault::Pause), 35),
            (Disruption::CutLink, can_cut, 25),
            (Disruption::Shatter, can_cut, 25),
            (Disruption::Hold, can_hold, 20),
            (Disruption::None, true, 50),
            single(Fault::Kill, 45),
            single(Fault::Wipe, 45),
            single(Fault::Corrupt, 45),
            single(Fault::OneWay, 25),
            single(Fault::Pause, 15),
            single(Fault::Loss, 20),
            single(Fault::Slow, 10),
        ];
        for &fault in faults.kinds() {
            // Leave out slow disks, and duplicates if messages can be held, because the run's `Style` injects
            // those.
            let is_in_style = fault == Fault::SlowDisk || fault == Fault::Duplicate && can_hold;
            let is_offered = offered.iter().any(|(disruption, ..)| *disruption == Disruption::Fault(fault));
            if !is_in_style && !is_offered && fault != Fault::Partition {
                offered.push(single(fault, DEFAULT_PERCENT));
            }
        }
        let allowed: Vec<_> = offered.into_iter().filter(|(_, is_allowed, _)| *is_allowed).collect();
        let one = allowed.choose(rng).expect("a round without a fault is always allowed").0;
        let some = allowed.iter().filter(|(.., percent)| rng.random_ratio(*percent, 100));
        let chosen: Vec<Disruption> = some.map(|(disruption, ..)| *disruption).collect();
        if chosen.is_empty() { vec![one] } else { chosen }
    }

    /// Whether messages to and from the victims are held until the round ends.
    pub fn holds_messages(self) -> bool {
        matches!(self, Disruption::Hold | Disruption::Stall)
    }

    /// Whether the victims' messages still reach other nodes.
    pub fn lets_speak(self) -> bool {
        match self {
            Disruption::Fault(fault) => !describe(fault).silences,
            other => matches!(other, Disruption::None | Disruption::CutLink),
        }
    }

    /// The faults that disrupt `victims` in a cluster of `count` nodes.
    pub fn actions(self, victims: &[usize], count: usize, rng: &mut Stream) -> Vec<FaultAction> {
        let is_hit = |node: usize| victims.contains(&node);
        let cut = |rng: &mut Stream| match self {
            Disruption::CutLink => {
                let other = (victims[0] + rng.random_range(1..count.max(2))) % count;
                Links::such_that(count, |src, dest| {
                    is_hit(src) && dest == other || is_hit(dest) && src == other
                })
            }
            Disruption::Shatter => Links::such_that(count, |_, _| true),
            Disruption::Fault(Fault::OneWay) => {
                let is_mute = rng.random();
                Links::such_that(count, |src, dest| is_hit(if is_mute { src } else { dest }))
            }
            _ => Links::such_that(count, |src, dest| is_hit(src) != is_hit(dest)),
        };
        let faults: &[Fault] = match &self {
            Disruption::None | Disruption::Hold => &[],
            Disruption::Isolate | Disruption::CutLink | Disruption::Shatter => &[Fault::Partition],
            Disruption::Stall => &[Fault::Pause],
            Disruption::Freeze => &[Fault::Partition, Fault::Pause],
            Disruption::Fault(fault) => std::slice::from_ref(fault),
        };
        // A backup or a service outage often covers the whole cluster.
        let hits_all =
            matches!(self, Disruption::Fault(Fault::Restore | Fault::Service)) && rng.random_ratio(1, 3);
        let targets = |_: &mut Stream| Targets {
            share: None,
            nodes: if hits_all { (0..count).collect() } else { victims.to_vec() },
        };
        faults.iter().map(|fault| describe(*fault).start(rng, targets, |rng| (None, cut(rng)))).collect()
    }
}

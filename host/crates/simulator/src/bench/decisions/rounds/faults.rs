//! The ways in which a round takes a node out of the cluster.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

use crate::bench::nemesis::{Action, Fault, Faults, LOSS, Targets};
use crate::bench::network::Links;
use crate::bench::random::Stream;

/// What a round does to its victims.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disruption {
    /// Nothing.
    None,
    /// Cuts them off.
    Isolate,
    /// Cuts them off and pauses them, so that they do not notice.
    Freeze,
    /// Cuts the links between them and one other node.
    CutLink,
    /// Cuts every link in the cluster.
    Shatter,
    /// Holds their messages, in both directions.
    Hold,
    /// Any other fault.
    Fault(Fault),
}

impl Disruption {
    /// The disruptions of one run: a random subset of those that `faults` allow, the likelier ones repeated.
    pub fn choose(faults: &Faults, can_hold: bool, rng: &mut Stream) -> Vec<Disruption> {
        let can_cut = faults.contain(Fault::Partition);
        let single = |fault: Fault, percent: u32| (Disruption::Fault(fault), faults.contain(fault), percent);
        let offered = [
            (Disruption::Isolate, can_cut, 85),
            (Disruption::Isolate, can_cut, 60),
            (Disruption::Isolate, can_cut, 60),
            (Disruption::Freeze, can_cut && faults.contain(Fault::Pause), 35),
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
        let allowed: Vec<_> = offered.into_iter().filter(|(_, is_allowed, _)| *is_allowed).collect();
        let one = allowed.choose(rng).expect("a round without a fault is always allowed").0;
        let some = allowed.iter().filter(|(.., percent)| rng.random_ratio(*percent, 100));
        let chosen: Vec<Disruption> = some.map(|(disruption, ..)| *disruption).collect();
        if chosen.is_empty() { vec![one] } else { chosen }
    }

    /// Whether the victims' messages still reach other nodes.
    pub fn lets_speak(self) -> bool {
        matches!(self, Disruption::None | Disruption::CutLink | Disruption::Fault(Fault::Loss | Fault::Slow))
    }

    /// The faults that disrupt `victims` in a cluster of `count` nodes.
    pub fn actions(self, victims: &[usize], count: usize, rng: &mut Stream) -> Vec<Action> {
        let targets = || Targets { share: None, nodes: victims.to_vec() };
        let is_hit = |node: usize| victims.contains(&node);
        let cut = |is_cut: &dyn Fn(usize, usize) -> bool| {
            Action::StartPartition(None, Links::such_that(count, is_cut))
        };
        let isolate = || cut(&|src, dest| is_hit(src) != is_hit(dest));
        vec![match self {
            Disruption::Isolate => isolate(),
            Disruption::Freeze => return vec![isolate(), Action::Pause(targets())],
            Disruption::CutLink => {
                let other = (victims[0] + rng.random_range(1..count.max(2))) % count;
                cut(&|src, dest| is_hit(src) && dest == other || is_hit(dest) && src == other)
            }
            Disruption::Shatter => cut(&|_, _| true),
            Disruption::Fault(Fault::OneWay) if rng.random() => cut(&|src, _| is_hit(src)),
            Disruption::Fault(Fault::OneWay) => cut(&|_, dest| is_hit(dest)),
            Disruption::Fault(Fault::Kill) => Action::Kill(targets()),
            Disruption::Fault(Fault::Wipe) => Action::Wipe(targets()),
            Disruption::Fault(Fault::Corrupt) => Action::Corrupt(targets(), rng.next_u64()),
            Disruption::Fault(Fault::Pause) => Action::Pause(targets()),
            Disruption::Fault(Fault::Loss) => Action::StartLoss(LOSS),
            Disruption::Fault(Fault::Slow) => Action::StartSlow(targets()),
            Disruption::None | Disruption::Hold | Disruption::Fault(_) => return Vec::new(),
        }]
    }
}

//! The released methods of [`Nemesis`] and [`Decisions`] that take or return an [`Action`]. The event loop does not use them.

use super::Action;
use crate::decisions::Decisions;
use crate::decisions::adversary::Ambush;
use crate::nemesis::{FaultAction, Nemesis};
use crate::schedule::{Decision, Entry};

/// A fault that the adversary has chosen.
#[derive(Debug)]
pub struct Strike {
    /// When it begins, in nanoseconds from now.
    pub after_ns: u64,
    /// What.
    pub action: Action,
    /// How long it lasts.
    pub lasts_ns: u64,
}

impl Nemesis {
    /// What makes everything work again: an end to each fault of the plan, whether it lasts or not.
    pub fn heal(&self) -> Vec<Action> {
        self.healing().iter().map(FaultAction::to_released).collect()
    }
}

impl Iterator for Nemesis {
    type Item = (u64, Action);

    /// `None` only if there are no faults.
    fn next(&mut self) -> Option<(u64, Action)> {
        self.next_action().map(|(at_ns, action)| (at_ns, action.to_released()))
    }
}

impl Decisions {
    /// The recorded entries, except for operations and faults, and the indices of the scripted entries that had
    /// no effect.
    pub fn into_noted(self) -> (Vec<Entry>, Vec<usize>) {
        let (decisions, idle) = self.finish();
        (decisions.into_iter().map(Decision::into_released).collect(), idle)
    }

    /// Lets the fork's seed take over from the schedule. The original seed continues the run unchanged, unless the run has
    /// rounds. Otherwise this cancels the `planned` action and returns true, and the caller must ask for the next action again.
    /// `lasting` holds the faults in progress, which still end.
    pub fn let_go(&mut self, now_ns: u64, lasting: &[Action], planned: Option<&(u64, Action)>) -> bool {
        let lasting: Vec<_> = lasting.iter().map(FaultAction::from_released).collect();
        let planned = planned.map(|(at_ns, action)| (*at_ns, FaultAction::from_released(action)));
        self.leave_schedule(now_ns, &lasting, planned)
    }

    /// What the nemesis does next, and when, in nanoseconds since the load began.
    pub fn next_fault(&mut self) -> Option<(u64, Action)> {
        self.next_action().map(|(at_ns, action)| (at_ns, action.to_released()))
    }

    /// What makes everything work again.
    pub fn heal(&mut self) -> Vec<Action> {
        self.take_healing().iter().map(FaultAction::to_released).collect()
    }

    /// What a node provokes that says something to another one, or to a client, if anything. `shape` tells messages apart.
    pub fn provoked(&mut self, now_ns: u64, src: usize, dest: Option<usize>, shape: u64) -> Option<Strike> {
        let Ambush { after_ns, action, lasts_ns } = self.ambush(now_ns, src, dest, shape)?;
        Some(Strike { after_ns, action: action.to_released(), lasts_ns })
    }
}

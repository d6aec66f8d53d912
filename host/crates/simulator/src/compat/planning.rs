//! The released methods of [`Nemesis`] and [`Decisions`] that take or return an [`Action`]. The event loop
//! does not use them.

use super::Action;
use crate::decisions::Decisions;
use crate::decisions::adversary::Ambush;
use crate::nemesis::{FaultAction, Nemesis};
use crate::schedule::{Decision, Entry};

/// A fault that the adversary has chosen.
#[derive(Debug)]
pub struct Strike {
    /// When the fault begins, in nanoseconds from now.
    pub after_ns: u64,
    /// The action that starts the fault.
    pub action: Action,
    /// The fault's duration.
    pub lasts_ns: u64,
}

impl Nemesis {
    /// The actions that heal the cluster: a stop action for each planned fault, whether it is active or not.
    pub fn heal(&self) -> Vec<Action> {
        self.healing().iter().map(FaultAction::to_released).collect()
    }
}

impl Iterator for Nemesis {
    type Item = (u64, Action);

    /// The next action and its time. Returns `None` only if no faults are enabled.
    fn next(&mut self) -> Option<(u64, Action)> {
        self.next_action().map(|(at_ns, action)| (at_ns, action.to_released()))
    }
}

impl Decisions {
    /// The recorded entries, except for operations and faults, and the indices of the scripted entries that
    /// had no effect.
    pub fn into_noted(self) -> (Vec<Entry>, Vec<usize>) {
        let (decisions, idle) = self.finish();
        (decisions.into_iter().map(Decision::into_released).collect(), idle)
    }

    /// Switches from replaying the schedule to drawing decisions from the fork's seed. If that is the
    /// original seed and the run has no rounds, the run continues unchanged. Otherwise this cancels the
    /// `planned` action and returns true, and the caller must ask for the next action again. `lasting` holds
    /// the active faults, which still end.
    pub fn let_go(&mut self, now_ns: u64, lasting: &[Action], planned: Option<&(u64, Action)>) -> bool {
        let lasting: Vec<_> = lasting.iter().map(FaultAction::from_released).collect();
        let planned = planned.map(|(at_ns, action)| (*at_ns, FaultAction::from_released(action)));
        self.leave_schedule(now_ns, &lasting, planned)
    }

    /// The next nemesis action and its time, in nanoseconds since the load began.
    pub fn next_fault(&mut self) -> Option<(u64, Action)> {
        self.next_action().map(|(at_ns, action)| (at_ns, action.to_released()))
    }

    /// The actions that stop all faults.
    pub fn heal(&mut self) -> Vec<Action> {
        self.take_healing().iter().map(FaultAction::to_released).collect()
    }

    /// The targeted fault, if any, that the adversary injects in reaction to a message from node `src` to
    /// another node or a client. `shape` is a hash that distinguishes kinds of message.
    pub fn provoked(&mut self, now_ns: u64, src: usize, dest: Option<usize>, shape: u64) -> Option<Strike> {
        let Ambush { after_ns, action, lasts_ns } = self.ambush(now_ns, src, dest, shape)?;
        Some(Strike { after_ns, action: action.to_released(), lasts_ns })
    }
}

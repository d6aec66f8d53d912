//! Looking inside nodes while they run: what they did and held, event by event; what their plugins assert; and what must
//! hold over all of them at every moment. A run goes the same way whether somebody looks or not.

pub mod assertions;
pub mod condition;
pub mod coverage;
pub mod difference;
pub(super) mod invariants;
mod reads;
pub mod turns;
pub mod visits;

use std::sync::Arc;

use self::condition::Condition;

/// What is to be looked at in a run.
#[derive(Clone, Debug, Default)]
pub struct Inspection {
    /// Whether turns and states are remembered.
    pub remembers: bool,
    /// Whether turns are remembered without states, so that `inspect` is not called for them.
    pub omits_states: bool,
    /// Whether it is noted what the run has been through.
    pub covers: bool,
    /// What must hold after every event that changes a state.
    pub invariants: Arc<[Invariant]>,
}

impl Inspection {
    /// Whether nodes have to show their states.
    pub fn looks(&self) -> bool {
        self.remembers || !self.invariants.is_empty()
    }
}

/// A condition over the states of all nodes that must hold at every moment.
#[derive(Debug)]
pub struct Invariant {
    /// What it is called; by default as its expression reads.
    pub name: String,
    /// What must hold.
    pub condition: Condition,
}

/// An invariant that did not hold, or of which that cannot be said. The first time only.
#[derive(Clone, Debug)]
pub struct Breach {
    /// Its name.
    pub name: String,
    /// The node whose change shows it.
    pub node: String,
    /// When, on the run's clock.
    pub time_ns: u64,
    /// What that node did.
    pub cause: turns::Cause,
    /// What all nodes held then, by their names.
    pub states: Vec<(String, serde_json::Value)>,
    /// Why nobody can say whether it held, if so.
    pub undecided: Option<String>,
}

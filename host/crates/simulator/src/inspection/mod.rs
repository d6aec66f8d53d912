//! Inspects running nodes: their steps and states, their plugins' assertions, and cluster-wide invariants.
//! Inspection does not change the course of a run.

pub mod assertions;
pub mod budget;
pub mod condition;
pub mod coverage;
pub mod difference;
pub(super) mod invariants;
mod reads;
pub mod state_check;
pub mod turns;
pub mod visits;

use std::sync::Arc;

use self::condition::Condition;

/// Selects the data that a run records and the invariants that it checks.
#[derive(Clone, Debug, Default)]
pub struct Inspection {
    /// Whether to record each node's steps and states.
    pub remembers: bool,
    /// Whether to record steps without states, which avoids calling `inspect` for them.
    pub omits_states: bool,
    /// Whether to collect coverage.
    pub covers: bool,
    /// The invariants to check after every event that changes a node's state.
    pub invariants: Arc<[Invariant]>,
}

impl Inspection {
    /// Whether recording or an invariant needs the nodes to be inspected.
    pub fn looks(&self) -> bool {
        self.remembers || !self.invariants.is_empty()
    }
}

/// A condition over the states of all nodes that must hold at every moment.
#[derive(Debug)]
pub struct Invariant {
    /// The name in reports. It defaults to the text of the expression.
    pub name: String,
    /// The condition that must hold.
    pub condition: Condition,
}

/// The first moment at which an invariant was false or could not be evaluated.
#[derive(Clone, Debug)]
pub struct Breach {
    /// The invariant's name.
    pub name: String,
    /// The node whose state change triggered the check.
    pub node: String,
    /// The time of the violation, on the run's clock.
    pub time_ns: u64,
    /// The event that the node was handling.
    pub cause: turns::Cause,
    /// Each node's name and state at that time.
    pub states: Vec<(String, serde_json::Value)>,
    /// The error, if the invariant could not be evaluated.
    pub undecided: Option<String>,
}

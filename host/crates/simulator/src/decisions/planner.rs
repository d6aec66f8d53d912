//! The interface between the run loop and everything that plans faults: the steady nemesis, the adversary's
//! ambushes, rounds and a schedule. Times are in nanoseconds since the load began.

use crate::nemesis::{FaultAction, Nemesis};
use crate::random::Seed;

/// Observes a run and plans its steps. A planner changes nothing itself; `run/steps` carries the steps out.
pub(super) trait Planner {
    /// Adds the steps that follow from an observation to `steps`.
    fn observe(&mut self, now_ns: u64, observation: Observation, steps: &mut Steps);

    /// Prepares to continue a forked run. The steps planned so far are cancelled, and [`Observation::Start`]
    /// comes next.
    fn fork(&mut self, fork: &Fork);
}

/// Steps, each with its time.
pub(crate) type Steps = Vec<(u64, Step)>;

/// An event of a run that a planner can react to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    /// The load begins, or continues after a fork.
    Start,
    /// A [`Step::Next`] has been carried out.
    Advanced,
    /// A [`Step::Timer`] has expired.
    Timer(u32),
    /// A node sends a message. `dest` is the receiver if that is a node, and a server is a node or a service.
    Message { node: usize, dest: Option<usize>, is_to_server: bool, shape: u64 },
    /// A node sends anything, in a run that varies its swaps. A call expects a reply.
    Output { node: usize, is_call: bool },
    /// A node syncs its disk, so its durable state has changed.
    Sync { node: usize },
    /// A client begins a write that the planner of fault rounds requested.
    Write,
    /// A node acknowledges a client's write.
    Acknowledgement { node: usize },
    /// A node reaches a state that its code marks with a `sometimes` or `reachable` assertion.
    Assertion { node: usize },
    /// An operation at this node has failed or timed out, and its client may send it again.
    Failure { node: usize },
    /// The load has spent the planner's budget of events.
    OverBudget,
    /// The run has switched to another seed, right after an event of this node.
    Branch { node: usize },
}

/// An action that a planner asks the run loop to carry out.
#[derive(Debug)]
pub(crate) enum Step {
    /// Carries out an action. A stop action ends all faults of its kind.
    Act(FaultAction),
    /// Carries out one fault action of a sequence, and then asks the planner for the next one.
    Next(FaultAction),
    /// Ends the fault that this action began, and leaves others of its kind.
    End(FaultAction),
    /// A client of this node reads or writes.
    Operation { node: usize, is_write: bool },
    /// A client of this node reads or writes the keys that the node has touched last.
    TimedOperation { node: usize, is_write: bool },
    /// A client of this node sends the latest failed operation again.
    Retry { node: usize },
    /// Moves the end of the load to this time, if that is earlier.
    EndLoad { at_ns: u64 },
    /// Delivers the held messages.
    Release,
    /// Delivers copies of the last `count` messages that this node received before `before_ns`.
    Repeat { node: usize, before_ns: u64, count: usize },
    /// Passes this number back to the planner as an [`Observation::Timer`].
    Timer(u32),
}

/// The point at which a seed takes over from a schedule.
pub(super) struct Fork<'a> {
    pub seed: Seed,
    pub now_ns: u64,
    /// The faults in progress, which the planners must end.
    pub lasting: &'a [FaultAction],
    /// The actions that the schedule had left, in order of time.
    pub remaining: &'a [(u64, FaultAction)],
}

/// Plans the next fault action of a sequence, at the start of the load or after the previous action.
pub(super) fn advance(
    observation: Observation,
    steps: &mut Steps,
    next: impl FnOnce() -> Option<(u64, FaultAction)>,
) {
    if matches!(observation, Observation::Start | Observation::Advanced) {
        steps.extend(next().map(|(at_ns, action)| (at_ns, Step::Next(action))));
    }
}

impl Planner for Nemesis {
    fn observe(&mut self, _: u64, observation: Observation, steps: &mut Steps) {
        advance(observation, steps, || self.next());
    }

    fn fork(&mut self, fork: &Fork) {
        self.go_on_with(fork.seed, fork.now_ns, fork.lasting, fork.remaining.iter().cloned());
    }
}

//! The released [`Action`] and [`Episode`], which schedules hold. Their methods forward to [`FaultAction`].

use glomers_checker::history::Value;

use crate::nemesis::{Fault, FaultAction, FaultEpisode, Skew, Span, Targets};
use crate::network::{Links, Partition};
use crate::random::Probability;

/// An action that starts or stops a fault. Nodes are indices in the cluster's list.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Cuts these links, so that they drop all messages.
    StartPartition(Option<Partition>, Links),
    /// Heals all partitions.
    StopPartition,
    /// Kills these nodes, which lose their memory and their unsynced writes.
    Kill(Targets),
    /// Kills these nodes and erases their disks.
    Wipe(Targets),
    /// Kills these nodes and makes one synced value unreadable. The number is the index of its key, modulo
    /// the number of keys.
    Corrupt(Targets, u64),
    /// Restarts the nodes that faults have killed.
    Restart,
    /// Pauses these nodes. Incoming messages are queued until they resume.
    Pause(Targets),
    /// Resumes all paused nodes.
    Resume,
    /// Kills the NATS servers of these nodes.
    KillServers(Targets),
    /// Restarts all killed NATS servers.
    RestartServers,
    /// Pauses the NATS servers of these nodes.
    PauseServers(Targets),
    /// Resumes all paused NATS servers.
    ResumeServers,
    /// Messages between nodes are lost with this probability.
    StartLoss(Probability),
    /// Restores the network's configured loss rate.
    StopLoss,
    /// Messages between nodes arrive twice with this probability.
    StartDuplicate(Probability),
    /// Restores the network's configured duplication rate.
    StopDuplicate,
    /// All links from and to these nodes are slow.
    StartSlow(Targets),
    /// Restores the configured latency of all links.
    StopSlow,
    /// Slows down the disk syncs of these nodes.
    StartSlowDisk(Targets),
    /// Restores the normal sync latency of all disks.
    StopSlowDisk,
    /// Skews the clocks of these nodes.
    StartSkew(Vec<(usize, Skew)>),
    /// Removes the skew from all clocks.
    StopSkew,
    /// The plugin of this node is swapped for its successor.
    Swap(usize),
    /// Swaps the plugin of every node that still runs the original one.
    FinishSwap,
    /// Ends only the fault that the given action started, and leaves others of its kind active.
    End(Box<Action>),
    /// The operator announces the action of this name, which concerns one node. A name that begins with
    /// `fault:` is reserved: it starts or stops a fault that has no variant of its own.
    Operator(String, Targets),
    /// These nodes restart on the same disk with the upgraded plugin.
    Upgrade(Targets),
    /// These nodes restart on the same disk with the plugin that they began with.
    Rollback(Targets),
}

impl Action {
    /// The action's `f` in the history. Actions that Maelstrom also has use Maelstrom's names.
    pub fn f(&self) -> &'static str {
        FaultAction::from_released(self).f()
    }

    /// The action that stops the fault which this one starts, if that fault has a duration.
    pub fn end(&self) -> Option<Action> {
        FaultAction::from_released(self).end().as_ref().map(FaultAction::to_released)
    }

    /// Whether this action stops the fault that `begun` started.
    pub fn ends(&self, begun: &Action) -> bool {
        FaultAction::from_released(self).ends(&FaultAction::from_released(begun))
    }

    /// The kind of fault that this action starts or stops. `None` for swaps, upgrades and operator actions.
    #[doc(hidden)]
    pub fn fault(&self) -> Option<Fault> {
        FaultAction::from_released(self).fault()
    }

    /// The name of the fault family that this action starts or stops, such as `partition`.
    pub fn family(&self) -> &'static str {
        FaultAction::from_released(self).family()
    }

    /// The affected nodes in a cluster of size `nodes`. A partition affects those with a cut incoming link.
    pub fn targets(&self, nodes: usize) -> Vec<usize> {
        FaultAction::from_released(self).targets(nodes)
    }

    /// The change in the number of active faults that this action causes.
    pub fn faults_begun(&self) -> isize {
        FaultAction::from_released(self).faults_begun()
    }

    /// The clock skew that this action gives `node`, if any.
    pub fn skew_of(&self, node: usize) -> Option<Skew> {
        FaultAction::from_released(self).skew_of(node)
    }

    /// The action's targets, if it applies the same fault to each of a set of nodes.
    pub fn hit(&self) -> Option<&Targets> {
        match self {
            Action::Kill(targets)
            | Action::Wipe(targets)
            | Action::Corrupt(targets, _)
            | Action::Pause(targets)
            | Action::KillServers(targets)
            | Action::PauseServers(targets)
            | Action::StartSlow(targets)
            | Action::Upgrade(targets)
            | Action::Rollback(targets)
            | Action::StartSlowDisk(targets) => Some(targets),
            Action::Operator(_, targets) => {
                FaultAction::from_released(self).hit().is_some().then_some(targets)
            }
            _ => None,
        }
    }

    /// A copy of this action with other targets. An action without targets is unchanged.
    pub fn hitting(&self, targets: Targets) -> Action {
        FaultAction::from_released(self).hitting(targets).to_released()
    }

    /// The value of the history record that precedes the action, which describes the requested fault.
    pub fn intent(&self) -> Value {
        FaultAction::from_released(self).intent()
    }

    /// The value of the history record that follows the action, which describes its effect. `nodes` holds the
    /// names of all nodes.
    pub fn effect(&self, nodes: &[String]) -> Value {
        FaultAction::from_released(self).effect(nodes)
    }
}

/// One injected fault, with its start and end times.
#[derive(Clone, Debug, PartialEq)]
pub struct Episode {
    /// When the fault begins, in nanoseconds since the load began.
    pub from_ns: u64,
    /// When the fault ends, or `None` if it lasts until all faults are healed after the load. Some faults are
    /// instantaneous.
    pub until_ns: Option<u64>,
    /// The action that starts the fault.
    pub action: Action,
}

impl Span {
    /// Describes a fault for reports. `nodes` holds the names of all nodes.
    pub fn of(fault: &Episode, nodes: &[String]) -> Span {
        FaultEpisode::from_released(fault).span(nodes)
    }
}

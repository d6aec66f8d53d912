//! The released [`Action`] and [`Episode`], which schedules hold. Their methods forward to [`FaultAction`].

use glomers_checker::history::Value;

use crate::nemesis::{Fault, FaultAction, FaultEpisode, Skew, Span, Targets};
use crate::network::{Links, Partition};
use crate::random::Probability;

/// A fault that begins or ends. Nodes are indices in the cluster's list.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// These links refuse all messages.
    StartPartition(Option<Partition>, Links),
    /// All links work again.
    StopPartition,
    /// These nodes die, and lose their memory and what was not synced.
    Kill(Targets),
    /// These nodes die, and lose their memory and everything on their disks.
    Wipe(Targets),
    /// These nodes die, and a value that was synced cannot be read any more: of the how manyth key, counted in a circle.
    Corrupt(Targets, u64),
    /// Every node that is down restarts.
    Restart,
    /// These nodes stop; what arrives for them waits.
    Pause(Targets),
    /// Every node that is stopped goes on.
    Resume,
    /// The NATS servers of these nodes die.
    KillServers(Targets),
    /// Every server that is down restarts.
    RestartServers,
    /// The NATS servers of these nodes stop.
    PauseServers(Targets),
    /// Every server that is stopped goes on.
    ResumeServers,
    /// Messages between nodes are lost with this probability.
    StartLoss(Probability),
    /// No more than usual.
    StopLoss,
    /// Messages between nodes arrive twice with this probability.
    StartDuplicate(Probability),
    /// No more than usual.
    StopDuplicate,
    /// All links from and to these nodes are slow.
    StartSlow(Targets),
    /// No links are but those that usually are.
    StopSlow,
    /// The disks of these nodes take long to sync.
    StartSlowDisk(Targets),
    /// No disk is slow.
    StopSlowDisk,
    /// The clocks of these nodes go wrong.
    StartSkew(Vec<(usize, Skew)>),
    /// All clocks are right again.
    StopSkew,
    /// The plugin of this node is swapped for its successor.
    Swap(usize),
    /// The same on every node that still runs the first plugin.
    FinishSwap,
    /// The fault that this began ends, and others of its kind last. Only a schedule has that.
    End(Box<Action>),
    /// The operator announces the action of this name, which concerns one node. A name that begins with `fault:` is
    /// reserved: it starts or stops a fault that has no variant of its own.
    Operator(String, Targets),
    /// These nodes restart on the same disk with the upgraded plugin.
    Upgrade(Targets),
    /// These nodes restart on the same disk with the plugin that they began with.
    Rollback(Targets),
}

impl Action {
    /// Its name in the history; those that Maelstrom has too are called as there.
    pub fn f(&self) -> &'static str {
        FaultAction::from_released(self).f()
    }

    /// What ends the fault that it begins, if that lasts.
    pub fn end(&self) -> Option<Action> {
        FaultAction::from_released(self).end().as_ref().map(FaultAction::to_released)
    }

    /// Whether it ends the fault that another one began.
    pub fn ends(&self, begun: &Action) -> bool {
        FaultAction::from_released(self).ends(&FaultAction::from_released(begun))
    }

    /// What one asks for to have such faults; none for swaps, upgrades and operator actions.
    #[doc(hidden)]
    pub fn fault(&self) -> Option<Fault> {
        FaultAction::from_released(self).fault()
    }

    /// What kind of fault it begins or ends.
    pub fn family(&self) -> &'static str {
        FaultAction::from_released(self).family()
    }

    /// The nodes it hits, in a cluster of so many. A partition hits those that do not hear others.
    pub fn targets(&self, nodes: usize) -> Vec<usize> {
        FaultAction::from_released(self).targets(nodes)
    }

    /// By how much the number of faults that last changes.
    pub fn faults_begun(&self) -> isize {
        FaultAction::from_released(self).faults_begun()
    }

    /// How wrong it makes the clock of a node.
    pub fn skew_of(&self, node: usize) -> Option<Skew> {
        FaultAction::from_released(self).skew_of(node)
    }

    /// The nodes that were chosen for it, if it is a fault of single nodes and the same for each.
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

    /// The same for other nodes, if nodes are chosen for it.
    pub fn hitting(&self, targets: Targets) -> Action {
        FaultAction::from_released(self).hitting(targets).to_released()
    }

    /// The value of the record before: what is wanted.
    pub fn intent(&self) -> Value {
        FaultAction::from_released(self).intent()
    }

    /// The value of the record after: what has happened. `nodes` are the cluster's.
    pub fn effect(&self, nodes: &[String]) -> Value {
        FaultAction::from_released(self).effect(nodes)
    }
}

/// A fault as the nemesis knows it.
#[derive(Clone, Debug, PartialEq)]
pub struct Episode {
    /// When it begins, in nanoseconds since the load began.
    pub from_ns: u64,
    /// When it ends; otherwise it lasts until everything is healed after the load. Some have no length.
    pub until_ns: Option<u64>,
    /// What begins.
    pub action: Action,
}

impl Span {
    /// A fault as people read of it. `nodes` are the cluster's.
    pub fn of(fault: &Episode, nodes: &[String]) -> Span {
        FaultEpisode::from_released(fault).span(nodes)
    }
}

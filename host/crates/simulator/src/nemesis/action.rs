//! The actions of the nemesis and their history records, one before and one after each action (spec §6.2,
//! §10.2).

use glomers_checker::history::Value;

use super::backup::Backup;
use super::service::Outage;
use super::skew::Skew;
use super::table::{Fault, describe};
use super::targets::Targets;
use crate::network::{Links, Partition};
use crate::random::Probability;

/// The name of [`FaultAction::SwapBack`] in histories and schedules.
pub(crate) const SWAP_BACK: &str = "swap-back";

/// The name of [`FaultAction::SwapTo`].
pub(crate) const SWAP_TO: &str = "swap-to";

/// The name of [`FaultAction::Request`].
pub(crate) const REQUEST: &str = "request";

/// A fault that begins or ends. Nodes are indices in the cluster's list.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultAction {
    /// These links drop all messages.
    StartPartition(Option<Partition>, Links),
    /// All links work again.
    StopPartition,
    /// These nodes die, and lose their memory and unsynced writes.
    Kill(Targets),
    /// These nodes die, and lose their memory and everything on their disks.
    Wipe(Targets),
    /// These nodes die, and one synced value of each becomes unreadable. The number is the index of its key,
    /// modulo the number of keys.
    Corrupt(Targets, u64),
    /// Every node that is down restarts.
    Restart,
    /// These nodes pause, and their incoming messages are buffered.
    Pause(Targets),
    /// Every paused node resumes.
    Resume,
    /// The NATS servers of these nodes die.
    KillServers(Targets),
    /// Every server that is down restarts.
    RestartServers,
    /// The NATS servers of these nodes pause.
    PauseServers(Targets),
    /// Every paused server resumes.
    ResumeServers,
    /// Messages between nodes are lost with this probability.
    StartLoss(Probability),
    /// Message loss returns to the configured base rate.
    StopLoss,
    /// Messages between nodes arrive twice with this probability.
    StartDuplicate(Probability),
    /// Message duplication returns to the configured base rate.
    StopDuplicate,
    /// All links from and to these nodes are slow.
    StartSlow(Targets),
    /// All links return to their configured latency.
    StopSlow,
    /// The disks of these nodes take long to sync.
    StartSlowDisk(Targets),
    /// All disks return to their normal sync latency.
    StopSlowDisk,
    /// The clocks of these nodes are skewed.
    StartSkew(Vec<(usize, Skew)>),
    /// All clock skew is removed.
    StopSkew,
    /// The plugin of this node is swapped for its successor.
    Swap(usize),
    /// Every node that still runs the first plugin swaps to the successor.
    FinishSwap,
    /// Each of these nodes that runs the successor swaps back to its first plugin.
    SwapBack(Targets),
    /// Ends the fault that the inner action began, and leaves other faults of its kind active. Only explicit
    /// schedules use this action.
    End(Box<FaultAction>),
    /// The operator announces the action of this name, which concerns one node.
    Operator(String, Targets),
    /// These nodes restart on the same disk with the upgraded plugin.
    Upgrade(Targets),
    /// These nodes restart on the same disk with the plugin that they began with.
    Rollback(Targets),
    /// The processes of these nodes die. Their operating systems keep unsynced writes, and close their
    /// sockets.
    KillProcess(Targets),
    /// The processes of these nodes die, and one file of each is damaged.
    DamageFile(Targets, FileDamage),
    /// The TCP connections of these nodes are aborted.
    Reset(Targets),
    /// Ends a reset in the history. It has no effect on the nodes.
    StopReset,
    /// Calls of these nodes to services fail.
    FailServices(Targets, Outage),
    /// Services work for every node again.
    HealServices,
    /// These nodes die, and older copies replace their disks.
    Restore(Targets, Backup),
    /// These nodes swap to one of the run's builds. A node that has crashed restarts with it.
    SwapTo(Targets, SwapOrder),
    /// A client outside the workload sends this body, an object without `msg_id`, to each of these nodes.
    Request(Targets, String),
    /// The clients of these nodes wait only this many milliseconds for a reply, and their requests expire then.
    GiveUp(Targets, u64),
    /// All clients wait for their usual timeout again.
    StopGiveUp,
}

/// The parameters of [`FaultAction::SwapTo`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwapOrder {
    /// The number of the build, counted from 1.
    pub build: usize,
    /// How the nodes swap to it.
    pub mode: SwapMode,
}

/// How a node carries out a [`SwapOrder`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SwapMode {
    /// The swap loses nothing, or is refused.
    Plain,
    /// The node only reports whether a plain swap would succeed.
    Check,
    /// The swap may abandon work, and lose the state that a refusal has named.
    Force,
    /// Like `Force`, but these top-level fields, and those that do not load, get their initial values.
    Reset(Vec<String>),
}

/// A way to damage a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileDamage {
    /// Inverts one bit.
    BitFlip,
    /// Cuts off the end.
    Truncation,
}

impl FileDamage {
    /// The fault that does this damage.
    pub fn fault(self) -> Fault {
        match self {
            FileDamage::BitFlip => Fault::BitFlip,
            FileDamage::Truncation => Fault::Truncate,
        }
    }
}

impl FaultAction {
    /// The action's name in the history. Actions that Maelstrom also has use its names.
    pub fn f(&self) -> &'static str {
        match self {
            FaultAction::StartPartition(..) => "start-partition",
            FaultAction::StopPartition => "stop-partition",
            FaultAction::Kill(_) => "kill",
            FaultAction::Wipe(_) => "wipe",
            FaultAction::Corrupt(..) => "corrupt",
            FaultAction::StartSlowDisk(_) => "start-slow-disk",
            FaultAction::StopSlowDisk => "stop-slow-disk",
            FaultAction::Restart => "start",
            FaultAction::Pause(_) => "pause",
            FaultAction::Resume => "resume",
            FaultAction::KillServers(_) => "kill-server",
            FaultAction::RestartServers => "start-server",
            FaultAction::PauseServers(_) => "pause-server",
            FaultAction::ResumeServers => "resume-server",
            FaultAction::StartLoss(_) => "start-loss",
            FaultAction::StopLoss => "stop-loss",
            FaultAction::StartDuplicate(_) => "start-duplicate",
            FaultAction::StopDuplicate => "stop-duplicate",
            FaultAction::StartSlow(_) => "start-slow",
            FaultAction::StopSlow => "stop-slow",
            FaultAction::StartSkew(_) => "start-skew",
            FaultAction::StopSkew => "stop-skew",
            FaultAction::Swap(_) => "swap",
            FaultAction::FinishSwap => "finish-swap",
            FaultAction::SwapBack(_) => SWAP_BACK,
            FaultAction::SwapTo(..) => SWAP_TO,
            FaultAction::Request(..) => REQUEST,
            FaultAction::KillProcess(_) => Fault::KillProcess.as_str(),
            FaultAction::DamageFile(_, damage) => damage.fault().as_str(),
            FaultAction::Reset(_) => Fault::Reset.as_str(),
            FaultAction::StopReset => "stop-reset",
            FaultAction::FailServices(..) => Fault::Service.as_str(),
            FaultAction::HealServices => "stop-service",
            FaultAction::Restore(..) => Fault::Restore.as_str(),
            FaultAction::GiveUp(..) => Fault::GiveUp.as_str(),
            FaultAction::StopGiveUp => "stop-give-up",
            FaultAction::Operator(..) => "operator",
            FaultAction::Upgrade(_) => "upgrade",
            FaultAction::Rollback(_) => "rollback",
            FaultAction::End(fault) => fault.end().as_ref().map_or("end", FaultAction::f),
        }
    }

    /// The action that ends the fault which `self` begins, or `None` if `self` begins no fault.
    pub fn end(&self) -> Option<FaultAction> {
        let stop = &describe(self.fault()?).stop;
        (self != stop && !matches!(self, FaultAction::End(_))).then(|| stop.clone())
    }

    /// Whether this action ends the fault that `begun` started.
    pub fn ends(&self, begun: &FaultAction) -> bool {
        if let FaultAction::End(fault) = self {
            **fault == *begun
        } else {
            begun.end().as_ref() == Some(self)
        }
    }

    /// The kind of fault that this action begins or ends, or `None` for swaps, upgrades and operator actions.
    pub fn fault(&self) -> Option<Fault> {
        Some(match self {
            FaultAction::StartPartition(..) | FaultAction::StopPartition => Fault::Partition,
            FaultAction::Kill(_) | FaultAction::Restart => Fault::Kill,
            FaultAction::Wipe(_) => Fault::Wipe,
            FaultAction::Corrupt(..) => Fault::Corrupt,
            FaultAction::StartSlowDisk(_) | FaultAction::StopSlowDisk => Fault::SlowDisk,
            FaultAction::Pause(_) | FaultAction::Resume => Fault::Pause,
            FaultAction::KillServers(_) | FaultAction::RestartServers => Fault::KillServer,
            FaultAction::PauseServers(_) | FaultAction::ResumeServers => Fault::PauseServer,
            FaultAction::StartLoss(_) | FaultAction::StopLoss => Fault::Loss,
            FaultAction::StartDuplicate(_) | FaultAction::StopDuplicate => Fault::Duplicate,
            FaultAction::StartSlow(_) | FaultAction::StopSlow => Fault::Slow,
            FaultAction::StartSkew(_) | FaultAction::StopSkew => Fault::Skew,
            FaultAction::Swap(_) | FaultAction::FinishSwap | FaultAction::SwapBack(_) => return None,
            FaultAction::SwapTo(..) | FaultAction::Request(..) => return None,
            FaultAction::KillProcess(_) => Fault::KillProcess,
            FaultAction::DamageFile(_, damage) => damage.fault(),
            FaultAction::Reset(_) | FaultAction::StopReset => Fault::Reset,
            FaultAction::FailServices(..) | FaultAction::HealServices => Fault::Service,
            FaultAction::Restore(..) => Fault::Restore,
            FaultAction::GiveUp(..) | FaultAction::StopGiveUp => Fault::GiveUp,
            FaultAction::Operator(..) | FaultAction::Upgrade(_) | FaultAction::Rollback(_) => return None,
            FaultAction::End(fault) => return fault.fault(),
        })
    }

    /// The name of the action's kind of fault, or the action's own name if it is not a fault.
    pub fn family(&self) -> &'static str {
        self.fault().map_or_else(|| self.f(), Fault::as_str)
    }

    /// The affected nodes, in a cluster of size `nodes`. For a partition, these are the destinations of cut
    /// links.
    pub fn targets(&self, nodes: usize) -> Vec<usize> {
        if let Some(targets) = self.hit() {
            return targets.nodes.clone();
        }
        match self {
            FaultAction::StartPartition(_, cut) => cut.destinations().collect(),
            FaultAction::StartSkew(skews) => skews.iter().map(|&(node, _)| node).collect(),
            FaultAction::Swap(node) => vec![*node],
            FaultAction::End(fault) => fault.targets(nodes),
            FaultAction::Restart
            | FaultAction::Resume
            | FaultAction::RestartServers
            | FaultAction::ResumeServers
            | FaultAction::FinishSwap => (0..nodes).collect(),
            _ => Vec::new(),
        }
    }

    /// The change in the number of active faults: 1, 0 or -1.
    pub fn faults_begun(&self) -> isize {
        match self {
            FaultAction::End(_) => -1,
            _ if self.fault().is_none() => 0,
            _ if self.end().is_some() => 1,
            _ => -1,
        }
    }

    /// The clock skew that this action gives `node`, if any.
    pub fn skew_of(&self, node: usize) -> Option<Skew> {
        let FaultAction::StartSkew(skews) = self else { return None };
        skews.iter().find(|(hit, _)| *hit == node).map(|(_, skew)| *skew)
    }

    /// The service outage that this action imposes on `node`, if any.
    pub(crate) fn outage_of(&self, node: usize) -> Option<Outage> {
        let FaultAction::FailServices(targets, outage) = self else { return None };
        targets.nodes.contains(&node).then_some(*outage)
    }

    /// The action's target nodes, if its variant has a [`Targets`] field.
    pub fn hit(&self) -> Option<&Targets> {
        match self {
            FaultAction::Kill(targets)
            | FaultAction::Wipe(targets)
            | FaultAction::Corrupt(targets, _)
            | FaultAction::Pause(targets)
            | FaultAction::KillServers(targets)
            | FaultAction::PauseServers(targets)
            | FaultAction::StartSlow(targets)
            | FaultAction::Operator(_, targets)
            | FaultAction::Upgrade(targets)
            | FaultAction::Rollback(targets)
            | FaultAction::SwapBack(targets)
            | FaultAction::SwapTo(targets, _)
            | FaultAction::Request(targets, _)
            | FaultAction::KillProcess(targets)
            | FaultAction::DamageFile(targets, _)
            | FaultAction::Reset(targets)
            | FaultAction::FailServices(targets, _)
            | FaultAction::Restore(targets, _)
            | FaultAction::GiveUp(targets, _)
            | FaultAction::StartSlowDisk(targets) => Some(targets),
            _ => None,
        }
    }

    /// Returns a copy of the action with `targets` as its target nodes. An action without a [`Targets`] field
    /// is unchanged.
    pub fn hitting(&self, targets: Targets) -> FaultAction {
        match self {
            FaultAction::Kill(_) => FaultAction::Kill(targets),
            FaultAction::Wipe(_) => FaultAction::Wipe(targets),
            FaultAction::Corrupt(_, place) => FaultAction::Corrupt(targets, *place),
            FaultAction::Pause(_) => FaultAction::Pause(targets),
            FaultAction::KillServers(_) => FaultAction::KillServers(targets),
            FaultAction::PauseServers(_) => FaultAction::PauseServers(targets),
            FaultAction::StartSlow(_) => FaultAction::StartSlow(targets),
            FaultAction::StartSlowDisk(_) => FaultAction::StartSlowDisk(targets),
            FaultAction::KillProcess(_) => FaultAction::KillProcess(targets),
            FaultAction::DamageFile(_, damage) => FaultAction::DamageFile(targets, *damage),
            FaultAction::Reset(_) => FaultAction::Reset(targets),
            FaultAction::FailServices(_, outage) => FaultAction::FailServices(targets, *outage),
            FaultAction::Restore(_, backup) => FaultAction::Restore(targets, *backup),
            FaultAction::GiveUp(_, timeout_ms) => FaultAction::GiveUp(targets, *timeout_ms),
            FaultAction::Operator(name, _) => FaultAction::Operator(name.clone(), targets),
            FaultAction::Upgrade(_) => FaultAction::Upgrade(targets),
            FaultAction::Rollback(_) => FaultAction::Rollback(targets),
            FaultAction::SwapBack(_) => FaultAction::SwapBack(targets),
            FaultAction::SwapTo(_, order) => FaultAction::SwapTo(targets, order.clone()),
            FaultAction::Request(_, body) => FaultAction::Request(targets, body.clone()),
            other => other.clone(),
        }
    }

    /// The value of the history record that precedes the action, which describes the request.
    pub fn intent(&self) -> Value {
        if let FaultAction::Operator(name, _) = self {
            return name.as_str().into();
        }
        if let Some(targets) = self.hit() {
            return targets.share.map_or(Value::Null, |share| share.as_str().into());
        }
        match self {
            FaultAction::StartPartition(kind, _) => kind.map_or(Value::Null, |kind| kind.as_str().into()),
            FaultAction::Restart
            | FaultAction::Resume
            | FaultAction::RestartServers
            | FaultAction::ResumeServers
            | FaultAction::FinishSwap => Value::from("all"),
            FaultAction::StartLoss(probability) | FaultAction::StartDuplicate(probability) => {
                Value::Float(probability.get())
            }
            _ => Value::Null,
        }
    }

    /// The value of the history record that follows the action, which describes the result. `nodes` has the
    /// names of all nodes.
    pub fn effect(&self, nodes: &[String]) -> Value {
        let each = |targets: &[usize], state: &str| {
            let entries = targets.iter().map(|&node| (name(nodes, node), Value::from(state)));
            Value::Map(entries.collect())
        };
        let all: Vec<usize> = (0..nodes.len()).collect();
        match self {
            FaultAction::StartPartition(_, cut) => vec![Value::from("isolated"), refused(cut, nodes)].into(),
            FaultAction::StopPartition => Value::from("network-healed"),
            FaultAction::Kill(targets) => each(&targets.nodes, "killed"),
            FaultAction::Wipe(targets) => each(&targets.nodes, "wiped"),
            FaultAction::Corrupt(targets, _) => each(&targets.nodes, "corrupted"),
            FaultAction::StartSlowDisk(targets) => each(&targets.nodes, "slow"),
            FaultAction::StopSlowDisk => Value::from("disks-healed"),
            FaultAction::Restart => each(&all, "started"),
            FaultAction::Pause(targets) => each(&targets.nodes, "paused"),
            FaultAction::Resume => each(&all, "resumed"),
            FaultAction::KillServers(targets) => each(&targets.nodes, "server-killed"),
            FaultAction::RestartServers => each(&all, "server-started"),
            FaultAction::PauseServers(targets) => each(&targets.nodes, "server-paused"),
            FaultAction::ResumeServers => each(&all, "server-resumed"),
            FaultAction::StartLoss(_) | FaultAction::StartDuplicate(_) => self.intent(),
            FaultAction::StartSlow(targets) => each(&targets.nodes, "slow"),
            FaultAction::StartSkew(skews) => {
                Value::Map(skews.iter().map(|&(node, skew)| (name(nodes, node), clock_error(skew))).collect())
            }
            FaultAction::StopLoss | FaultAction::StopDuplicate | FaultAction::StopSlow => {
                Value::from("network-healed")
            }
            FaultAction::StopSkew => Value::from("clocks-reset"),
            FaultAction::Swap(node) => each(&[*node], "swapping"),
            FaultAction::FinishSwap => each(&all, "swapping"),
            FaultAction::SwapBack(targets) => each(&targets.nodes, "swapping-back"),
            FaultAction::SwapTo(targets, SwapOrder { build, mode: SwapMode::Check }) => {
                each(&targets.nodes, &format!("check of build {build}"))
            }
            FaultAction::SwapTo(targets, order) => each(&targets.nodes, &format!("build {}", order.build)),
            FaultAction::Request(targets, body) => each(&targets.nodes, body),
            FaultAction::KillProcess(targets)
            | FaultAction::DamageFile(targets, _)
            | FaultAction::Reset(targets) => each(&targets.nodes, self.f()),
            FaultAction::StopReset | FaultAction::HealServices | FaultAction::StopGiveUp => {
                Value::from("healed")
            }
            FaultAction::GiveUp(targets, timeout_ms) => {
                each(&targets.nodes, &format!("a request expires after {timeout_ms} ms"))
            }
            FaultAction::FailServices(targets, outage) => each(&targets.nodes, &outage.to_string()),
            FaultAction::Restore(targets, backup) => {
                let disk = |(node, age_ms)| {
                    (name(nodes, node), format!("disk of {age_ms} ms earlier").as_str().into())
                };
                Value::Map(backup.ages_ms(&targets.nodes).map(disk).collect())
            }
            FaultAction::Operator(name, targets) => each(&targets.nodes, name),
            FaultAction::Upgrade(targets) => each(&targets.nodes, "upgraded"),
            FaultAction::Rollback(targets) => each(&targets.nodes, "rolled-back"),
            FaultAction::End(fault) => vec![Value::from("ended"), fault.effect(nodes)].into(),
        }
    }
}

fn name(nodes: &[String], node: usize) -> Value {
    Value::from(nodes[node].as_str())
}

/// Maps each destination of a cut link to the nodes from which it cannot receive.
fn refused(cut: &Links, nodes: &[String]) -> Value {
    let sources = |dest| cut.sources_of(dest).map(|src| name(nodes, src)).collect();
    Value::Map(cut.destinations().map(|dest| (name(nodes, dest), sources(dest))).collect())
}

fn clock_error(skew: Skew) -> Value {
    let entries = [("offset-ms", skew.offset_ms), ("gain-ppm", skew.gain_ppm)];
    Value::Map(entries.map(|(key, number)| (Value::from(key), Value::from(number))).into())
}

#[cfg(test)]
mod tests {
    use super::super::targets::Share;
    use super::*;

    /// Returns an action's name, intent and effect in a cluster of three nodes.
    fn told(action: FaultAction) -> [String; 3] {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        [action.f().to_owned(), action.intent().to_string(), action.effect(&nodes).to_string()]
    }

    #[test]
    fn a_partition_is_recorded_as_in_maelstrom() {
        let mut cut = Links::none(3);
        for (src, dest) in [(0, 1), (1, 0), (0, 2), (2, 0)] {
            cut.insert(src, dest);
        }
        let start = told(FaultAction::StartPartition(Some(Partition::One), cut));
        let isolated = r#"["isolated",{"n1":["n2","n3"],"n2":["n1"],"n3":["n1"]}]"#;
        assert_eq!(start, ["start-partition", r#""one""#, isolated]);
        assert_eq!(told(FaultAction::StopPartition), ["stop-partition", "null", r#""network-healed""#]);
    }

    #[test]
    fn the_nodes_a_fault_has_hit_are_named() {
        let targets = Targets { share: Some(Share::Minority), nodes: vec![1] };
        assert_eq!(told(FaultAction::Kill(targets.clone())), ["kill", r#""minority""#, r#"{"n2":"killed"}"#]);
        assert_eq!(
            told(FaultAction::Pause(targets.clone())),
            ["pause", r#""minority""#, r#"{"n2":"paused"}"#]
        );
        assert_eq!(
            told(FaultAction::StartSlow(targets)),
            ["start-slow", r#""minority""#, r#"{"n2":"slow"}"#]
        );
        let started = r#"{"n1":"started","n2":"started","n3":"started"}"#;
        assert_eq!(told(FaultAction::Restart), ["start", r#""all""#, started]);
    }

    #[test]
    fn the_node_that_is_swapped_is_named() {
        assert_eq!(told(FaultAction::Swap(1)), ["swap", "null", r#"{"n2":"swapping"}"#]);
        let all = r#"{"n1":"swapping","n2":"swapping","n3":"swapping"}"#;
        assert_eq!(told(FaultAction::FinishSwap), ["finish-swap", r#""all""#, all]);
    }

    #[test]
    fn the_parameters_of_a_fault_are_recorded() {
        let loss = FaultAction::StartLoss(Probability::percent(30));
        assert_eq!(told(loss), ["start-loss", "0.3", "0.3"]);
        let skew = FaultAction::StartSkew(vec![(2, Skew { offset_ms: -4, gain_ppm: 7 })]);
        assert_eq!(told(skew), ["start-skew", "null", r#"{"n3":{"offset-ms":-4,"gain-ppm":7}}"#]);
    }
}

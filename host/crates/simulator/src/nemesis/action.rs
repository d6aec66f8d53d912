//! What the nemesis does, and how the history tells of it: one record before, one after (spec §6.2, §10.2).

use glomers_checker::history::Value;

use super::carrier::Edge;
use super::skew::Skew;
use super::table::{Fault, describe};
use super::targets::Targets;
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
    /// Every node that is dead starts anew.
    Restart,
    /// These nodes stop; what arrives for them waits.
    Pause(Targets),
    /// Every node that is stopped goes on.
    Resume,
    /// The NATS servers of these nodes die.
    KillServers(Targets),
    /// Every server that is dead starts anew.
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
        match self {
            Action::StartPartition(..) => "start-partition",
            Action::StopPartition => "stop-partition",
            Action::Kill(_) => "kill",
            Action::Wipe(_) => "wipe",
            Action::Corrupt(..) => "corrupt",
            Action::StartSlowDisk(_) => "start-slow-disk",
            Action::StopSlowDisk => "stop-slow-disk",
            Action::Restart => "start",
            Action::Pause(_) => "pause",
            Action::Resume => "resume",
            Action::KillServers(_) => "kill-server",
            Action::RestartServers => "start-server",
            Action::PauseServers(_) => "pause-server",
            Action::ResumeServers => "resume-server",
            Action::StartLoss(_) => "start-loss",
            Action::StopLoss => "stop-loss",
            Action::StartDuplicate(_) => "start-duplicate",
            Action::StopDuplicate => "stop-duplicate",
            Action::StartSlow(_) => "start-slow",
            Action::StopSlow => "stop-slow",
            Action::StartSkew(_) => "start-skew",
            Action::StopSkew => "stop-skew",
            Action::Swap(_) => "swap",
            Action::FinishSwap => "finish-swap",
            Action::Operator(..) => match self.carried() {
                None => "operator",
                Some((fault, Edge::Start)) => fault.as_str(),
                Some((fault, Edge::Stop)) => describe(fault).stop.carried_name().unwrap_or("end"),
            },
            Action::Upgrade(_) => "upgrade",
            Action::Rollback(_) => "rollback",
            Action::End(fault) => fault.end().as_ref().map_or("end", Action::f),
        }
    }

    /// What ends the fault that it begins, if that lasts.
    pub fn end(&self) -> Option<Action> {
        let stop = &describe(self.fault()?).stop;
        (self != stop && !matches!(self, Action::End(_))).then(|| stop.clone())
    }

    /// Whether it ends the fault that another one began.
    pub fn ends(&self, begun: &Action) -> bool {
        if let Action::End(fault) = self { **fault == *begun } else { begun.end().as_ref() == Some(self) }
    }

    /// What one asks for to have such faults; none for swaps, upgrades and operator actions.
    #[doc(hidden)]
    pub fn fault(&self) -> Option<Fault> {
        Some(match self {
            Action::StartPartition(..) | Action::StopPartition => Fault::Partition,
            Action::Kill(_) | Action::Restart => Fault::Kill,
            Action::Wipe(_) => Fault::Wipe,
            Action::Corrupt(..) => Fault::Corrupt,
            Action::StartSlowDisk(_) | Action::StopSlowDisk => Fault::SlowDisk,
            Action::Pause(_) | Action::Resume => Fault::Pause,
            Action::KillServers(_) | Action::RestartServers => Fault::KillServer,
            Action::PauseServers(_) | Action::ResumeServers => Fault::PauseServer,
            Action::StartLoss(_) | Action::StopLoss => Fault::Loss,
            Action::StartDuplicate(_) | Action::StopDuplicate => Fault::Duplicate,
            Action::StartSlow(_) | Action::StopSlow => Fault::Slow,
            Action::StartSkew(_) | Action::StopSkew => Fault::Skew,
            Action::Swap(_) | Action::FinishSwap => return None,
            Action::Operator(..) => return self.carried().map(|(fault, _)| fault),
            Action::Upgrade(_) | Action::Rollback(_) => return None,
            Action::End(fault) => return fault.fault(),
        })
    }

    /// What kind of fault it begins or ends.
    pub fn family(&self) -> &'static str {
        self.fault().map_or_else(|| self.f(), Fault::as_str)
    }

    /// The nodes it hits, in a cluster of so many. A partition hits those that do not hear others.
    pub fn targets(&self, nodes: usize) -> Vec<usize> {
        if let Some(targets) = self.hit() {
            return targets.nodes.clone();
        }
        match self {
            Action::StartPartition(_, cut) => cut.destinations().collect(),
            Action::StartSkew(skews) => skews.iter().map(|&(node, _)| node).collect(),
            Action::Swap(node) => vec![*node],
            Action::End(fault) => fault.targets(nodes),
            Action::Restart
            | Action::Resume
            | Action::RestartServers
            | Action::ResumeServers
            | Action::FinishSwap => (0..nodes).collect(),
            _ => Vec::new(),
        }
    }

    /// By how much the number of faults that last changes.
    pub fn faults_begun(&self) -> isize {
        match self {
            Action::End(_) => -1,
            _ if self.fault().is_none() => 0,
            _ if self.end().is_some() => 1,
            _ => -1,
        }
    }

    /// How wrong it makes the clock of a node.
    pub fn skew_of(&self, node: usize) -> Option<Skew> {
        let Action::StartSkew(skews) = self else { return None };
        skews.iter().find(|(hit, _)| *hit == node).map(|(_, skew)| *skew)
    }

    /// The nodes that were chosen for it, if it is a fault of single nodes and the same for each.
    pub fn hit(&self) -> Option<&Targets> {
        match self {
            _ if matches!(self.carried(), Some((_, Edge::Stop))) => None,
            Action::Kill(targets)
            | Action::Wipe(targets)
            | Action::Corrupt(targets, _)
            | Action::Pause(targets)
            | Action::KillServers(targets)
            | Action::PauseServers(targets)
            | Action::StartSlow(targets)
            | Action::Operator(_, targets)
            | Action::Upgrade(targets)
            | Action::Rollback(targets)
            | Action::StartSlowDisk(targets) => Some(targets),
            _ => None,
        }
    }

    /// The same for other nodes, if nodes are chosen for it.
    pub fn hitting(&self, targets: Targets) -> Action {
        match self {
            Action::Kill(_) => Action::Kill(targets),
            Action::Wipe(_) => Action::Wipe(targets),
            Action::Corrupt(_, place) => Action::Corrupt(targets, *place),
            Action::Pause(_) => Action::Pause(targets),
            Action::KillServers(_) => Action::KillServers(targets),
            Action::PauseServers(_) => Action::PauseServers(targets),
            Action::StartSlow(_) => Action::StartSlow(targets),
            Action::StartSlowDisk(_) => Action::StartSlowDisk(targets),
            Action::Operator(name, _) if self.hit().is_some() => Action::Operator(name.clone(), targets),
            Action::Upgrade(_) => Action::Upgrade(targets),
            Action::Rollback(_) => Action::Rollback(targets),
            other => other.clone(),
        }
    }

    /// The value of the record before: what is wanted.
    pub fn intent(&self) -> Value {
        if let (Action::Operator(name, _), None) = (self, self.carried()) {
            return name.as_str().into();
        }
        if let Some(targets) = self.hit() {
            return targets.share.map_or(Value::Null, |share| share.as_str().into());
        }
        match self {
            Action::StartPartition(kind, _) => kind.map_or(Value::Null, |kind| kind.as_str().into()),
            Action::Restart
            | Action::Resume
            | Action::RestartServers
            | Action::ResumeServers
            | Action::FinishSwap => Value::from("all"),
            Action::StartLoss(probability) | Action::StartDuplicate(probability) => {
                Value::Float(probability.get())
            }
            _ => Value::Null,
        }
    }

    /// The value of the record after: what has happened. `nodes` are the cluster's.
    pub fn effect(&self, nodes: &[String]) -> Value {
        let each = |targets: &[usize], state: &str| {
            let entries = targets.iter().map(|&node| (name(nodes, node), Value::from(state)));
            Value::Map(entries.collect())
        };
        let all: Vec<usize> = (0..nodes.len()).collect();
        match self {
            Action::StartPartition(_, cut) => vec![Value::from("isolated"), refused(cut, nodes)].into(),
            Action::StopPartition => Value::from("network-healed"),
            Action::Kill(targets) => each(&targets.nodes, "killed"),
            Action::Wipe(targets) => each(&targets.nodes, "wiped"),
            Action::Corrupt(targets, _) => each(&targets.nodes, "corrupted"),
            Action::StartSlowDisk(targets) => each(&targets.nodes, "slow"),
            Action::StopSlowDisk => Value::from("disks-healed"),
            Action::Restart => each(&all, "started"),
            Action::Pause(targets) => each(&targets.nodes, "paused"),
            Action::Resume => each(&all, "resumed"),
            Action::KillServers(targets) => each(&targets.nodes, "server-killed"),
            Action::RestartServers => each(&all, "server-started"),
            Action::PauseServers(targets) => each(&targets.nodes, "server-paused"),
            Action::ResumeServers => each(&all, "server-resumed"),
            Action::StartLoss(_) | Action::StartDuplicate(_) => self.intent(),
            Action::StartSlow(targets) => each(&targets.nodes, "slow"),
            Action::StartSkew(skews) => {
                Value::Map(skews.iter().map(|&(node, skew)| (name(nodes, node), clock_error(skew))).collect())
            }
            Action::StopLoss | Action::StopDuplicate | Action::StopSlow => Value::from("network-healed"),
            Action::StopSkew => Value::from("clocks-reset"),
            Action::Swap(node) => each(&[*node], "swapping"),
            Action::FinishSwap => each(&all, "swapping"),
            Action::Operator(name, targets) => match self.carried() {
                None => each(&targets.nodes, name),
                Some((fault, Edge::Start)) => each(&targets.nodes, fault.as_str()),
                Some((_, Edge::Stop)) => Value::from("healed"),
            },
            Action::Upgrade(targets) => each(&targets.nodes, "upgraded"),
            Action::Rollback(targets) => each(&targets.nodes, "rolled-back"),
            Action::End(fault) => vec![Value::from("ended"), fault.effect(nodes)].into(),
        }
    }
}

fn name(nodes: &[String], node: usize) -> Value {
    Value::from(nodes[node].as_str())
}

/// `{node #{refused sources}}`, for the nodes that refuse any.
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

    /// `f`, `value` before and `value` after in a cluster of three.
    fn told(action: Action) -> [String; 3] {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        [action.f().to_owned(), action.intent().to_string(), action.effect(&nodes).to_string()]
    }

    #[test]
    fn a_partition_is_told_as_maelstrom_does() {
        let mut cut = Links::none(3);
        for (src, dest) in [(0, 1), (1, 0), (0, 2), (2, 0)] {
            cut.insert(src, dest);
        }
        let start = told(Action::StartPartition(Some(Partition::One), cut));
        let isolated = r#"["isolated",{"n1":["n2","n3"],"n2":["n1"],"n3":["n1"]}]"#;
        assert_eq!(start, ["start-partition", r#""one""#, isolated]);
        assert_eq!(told(Action::StopPartition), ["stop-partition", "null", r#""network-healed""#]);
    }

    #[test]
    fn the_nodes_a_fault_has_hit_are_named() {
        let targets = Targets { share: Some(Share::Minority), nodes: vec![1] };
        assert_eq!(told(Action::Kill(targets.clone())), ["kill", r#""minority""#, r#"{"n2":"killed"}"#]);
        assert_eq!(told(Action::Pause(targets.clone())), ["pause", r#""minority""#, r#"{"n2":"paused"}"#]);
        assert_eq!(told(Action::StartSlow(targets)), ["start-slow", r#""minority""#, r#"{"n2":"slow"}"#]);
        let started = r#"{"n1":"started","n2":"started","n3":"started"}"#;
        assert_eq!(told(Action::Restart), ["start", r#""all""#, started]);
    }

    #[test]
    fn the_node_that_is_swapped_is_named() {
        assert_eq!(told(Action::Swap(1)), ["swap", "null", r#"{"n2":"swapping"}"#]);
        let all = r#"{"n1":"swapping","n2":"swapping","n3":"swapping"}"#;
        assert_eq!(told(Action::FinishSwap), ["finish-swap", r#""all""#, all]);
    }

    #[test]
    fn the_measure_of_a_fault_is_told() {
        let loss = Action::StartLoss(Probability::percent(30));
        assert_eq!(told(loss), ["start-loss", "0.3", "0.3"]);
        let skew = Action::StartSkew(vec![(2, Skew { offset_ms: -4, gain_ppm: 7 })]);
        assert_eq!(told(skew), ["start-skew", "null", r#"{"n3":{"offset-ms":-4,"gain-ppm":7}}"#]);
    }
}

//! The properties that the fault table records for each kind of fault.

use super::{Fault, FaultAction, Targets};
use crate::network::{Links, Partition};
use crate::random::Stream;

/// The properties of one kind of fault, for fault planners and user interfaces.
#[derive(Debug)]
pub struct Description {
    /// The fault.
    pub fault: Fault,
    /// The fault's name on the command line and in a schedule.
    pub name: &'static str,
    /// The name of the fault's group. The periodic nemesis gives each group one timetable and one random
    /// stream.
    pub family: &'static str,
    /// The capability that the test environment must provide.
    pub requires: Requirement,
    /// Whether the fault can keep its victims' messages from reaching other nodes.
    pub(crate) silences: bool,
    pub(crate) start: Start,
    /// The action that ends the fault. Faults with the same `stop` end together.
    pub stop: FaultAction,
    /// Whether the fault's effect lasts until `stop`. Otherwise traces and the debugger show no end.
    pub has_duration: bool,
    /// The report's label for the downtime, if the fault is a crash, which erases a node's memory.
    pub crash_label: Option<&'static str>,
    /// The stored data that the fault damages.
    pub damages: Option<Storage>,
    /// Builds the fault's sentence in a timeline, or returns `None` to omit the fault.
    pub timeline: fn(&Phrases) -> Option<String>,
    /// The debugger command of the same name. The fault must need no parameter but its victims.
    pub command: Option<Command>,
}

/// The stored data that a fault damages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// The disk, while the machine is off.
    Disk,
    /// One file, while the process is down. A note in the journal names the file.
    File,
}

/// The parts of a timeline sentence about one occurrence of a fault.
#[derive(Debug)]
pub struct Phrases {
    /// The victims: "n1, n2".
    pub nodes: String,
    /// The fault's duration: "until 2.000 s".
    pub until: String,
    /// When the victims return: "restart at 2.000 s".
    pub restart: String,
    /// The data that each victim's disk loses. Each entry starts with a semicolon.
    pub losses: String,
    /// The links that the fault cuts, if any: "n1 cannot receive from n2".
    pub cut: Option<String>,
    /// Each victim, with the effect that the history records for it.
    pub effects: Vec<(String, String)>,
}

/// A debugger command that injects a fault.
#[derive(Debug)]
pub struct Command {
    /// The command's position among the fault commands in the help, from 0.
    pub position: usize,
    /// The command's line in the help, without indentation.
    pub help: &'static str,
}

/// A capability that a fault needs from the test environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// Nodes that the test starts, which every test has.
    Nodes,
    /// Links that the test can cut: the simulated network, or NATS servers that it starts.
    Links,
    /// The simulated network.
    SimulatedNetwork,
    /// Simulated clocks and disks.
    VirtualTime,
    /// NATS servers that the test starts.
    Servers,
    /// The files and sockets of simulated programs.
    Programs,
}

/// How a fault starts.
#[derive(Debug)]
pub(crate) enum Start {
    /// The fault cuts links. A cut without chosen victims has one of these shapes.
    Cut(&'static [Partition]),
    /// The fault needs no parameter except its victims.
    Nodes(fn(Targets) -> FaultAction),
    /// The fault needs victims and randomly drawn parameters.
    Random(fn(Targets, &mut Stream) -> FaultAction),
    /// The fault affects the whole network and has no victims.
    Network(FaultAction),
}

impl Description {
    /// The action that starts the fault. A planner supplies the victims: `targets` for a fault of nodes, or
    /// `cut` for a fault of links. At most one of them is called.
    pub(crate) fn start(
        &self,
        rng: &mut Stream,
        targets: impl FnOnce(&mut Stream) -> Targets,
        cut: impl FnOnce(&mut Stream) -> (Option<Partition>, Links),
    ) -> FaultAction {
        match &self.start {
            Start::Cut(_) => {
                let (shape, links) = cut(rng);
                FaultAction::StartPartition(shape, links)
            }
            Start::Nodes(start) => start(targets(rng)),
            Start::Random(start) => start(targets(rng), rng),
            Start::Network(action) => action.clone(),
        }
    }

    /// The action that starts the fault on `targets`, if it needs no other parameter.
    pub fn start_on(&self, targets: Targets) -> Option<FaultAction> {
        if let Start::Nodes(start) = self.start { Some(start(targets)) } else { None }
    }

    /// Whether the fault erases the memory of its victims.
    pub fn is_crash(&self) -> bool {
        self.crash_label.is_some()
    }

    /// The partition shapes that the fault can have. The list is empty unless it cuts links.
    pub(super) fn shapes(&self) -> &'static [Partition] {
        if let Start::Cut(shapes) = self.start { shapes } else { &[] }
    }
}

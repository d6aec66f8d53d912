//! The columns of the fault table.

use super::{Fault, FaultAction, Targets};
use crate::network::{Links, Partition};
use crate::random::Stream;

/// What planners and front ends need to know about a fault.
#[derive(Debug)]
#[non_exhaustive]
pub struct Description {
    /// The fault.
    pub fault: Fault,
    /// Its name on the command line and in a schedule.
    pub name: &'static str,
    /// Steady faults of one family share a timetable and a random stream.
    pub family: &'static str,
    /// What the test environment must provide.
    pub requires: Requirement,
    /// Whether its victims may stop being heard by the other nodes.
    pub(crate) silences: bool,
    pub(crate) start: Start,
    /// The action that ends it. Faults with the same `stop` end together.
    pub stop: FaultAction,
    /// Whether its effect lasts until `stop`. Otherwise traces and the debugger show no end.
    pub has_duration: bool,
    /// If it is a crash, which takes a node's memory: the label of the outage in the report.
    pub crash_label: Option<&'static str>,
    /// The stored data that it damages.
    pub damages: Option<Storage>,
    /// Its sentence in a timeline; none if the timeline omits it.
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
    /// How long it lasts: "until 2.000 s".
    pub until: String,
    /// When the victims return: "restart at 2.000 s".
    pub restart: String,
    /// What each victim's disk loses, each after a semicolon.
    pub losses: String,
    /// The links that it cuts, if any: "n1 cannot receive from n2".
    pub cut: Option<String>,
    /// Each victim, with the effect that the history records for it.
    pub effects: Vec<(String, String)>,
}

/// A debugger command that injects a fault.
#[derive(Debug)]
pub struct Command {
    /// Its position among these commands in the help, from 0.
    pub position: usize,
    /// Its line in the help, without indentation.
    pub help: &'static str,
}

/// What a fault needs from the test environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    /// It cuts links. A cut without chosen victims has one of these shapes.
    Cut(&'static [Partition]),
    /// It does the same to each victim.
    Nodes(fn(Targets) -> FaultAction),
    /// It hits its victims with random parameters.
    Random(fn(Targets, &mut Stream) -> FaultAction),
    /// It affects the whole network and has no victims.
    Network(FaultAction),
}

impl Description {
    /// The action that starts the fault. A planner supplies the victims: `targets` for a fault of nodes, or `cut` for a fault
    /// of links. At most one of them is called.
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

    /// Whether it takes the memory of its victims.
    pub fn is_crash(&self) -> bool {
        self.crash_label.is_some()
    }

    /// The shapes of its cuts; none unless it cuts links.
    pub(super) fn shapes(&self) -> &'static [Partition] {
        if let Start::Cut(shapes) = self.start { shapes } else { &[] }
    }
}

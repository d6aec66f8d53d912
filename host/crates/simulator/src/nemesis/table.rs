//! The kinds of fault, and the table that describes each of them to every planner.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use rand::Rng;

use super::{Action, DUPLICATION, LOSS, Skew, Targets};
use crate::network::{Links, Partition};
use crate::random::Stream;

/// A kind of fault. Add new ones at the end, because their positions seed the choice of ambushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault {
    /// Cuts links between nodes, in one of Maelstrom's four ways (spec §10.2).
    Partition,
    /// Cuts links in one direction.
    OneWay,
    /// Kills nodes, which lose their memory and what their disks have not synced, and restarts them (spec §10.3).
    Kill,
    /// Stops nodes for a while (spec §10.3).
    Pause,
    /// Loses messages between nodes.
    Loss,
    /// Delivers messages between nodes twice.
    Duplicate,
    /// Slows down links between nodes.
    Slow,
    /// Moves the clocks of nodes.
    Skew,
    /// Kills nodes whose disks are empty afterwards.
    Wipe,
    /// Kills nodes that afterwards cannot read a value they had synced.
    Corrupt,
    /// Makes disks slow.
    SlowDisk,
    /// Kills the NATS servers that nodes are connected to, and restarts them.
    KillServer,
    /// Stops these servers for a while.
    PauseServer,
    /// Kills the processes of nodes and restarts them. The operating system keeps unsynced writes, and closes their sockets.
    KillProcess,
    /// Aborts the TCP connections of nodes.
    Reset,
    /// Kills processes, and inverts a bit in one of their files.
    BitFlip,
    /// Kills processes, and cuts off the end of one of their files.
    Truncate,
}

impl Fault {
    /// All of them, in the order in which they are declared and documented.
    pub fn all() -> impl Iterator<Item = Fault> {
        let mut all: Vec<Fault> = TABLE.iter().map(|row| row.fault).collect();
        all.sort_unstable_by_key(|fault| *fault as usize);
        all.into_iter()
    }

    /// The names of all of them.
    pub fn names() -> Vec<&'static str> {
        Fault::all().map(Fault::as_str).collect()
    }

    /// As on the command line.
    pub fn as_str(self) -> &'static str {
        describe(self).name
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        Fault::all().find(|fault| fault.as_str() == text).ok_or_else(|| {
            let known = Fault::names().join(", ");
            format!("unknown fault `{text}`; expected one of: {known}, swap=FILE, upgrade=FILE, rollback")
        })
    }
}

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
    pub stop: Action,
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
    Nodes(fn(Targets) -> Action),
    /// It hits its victims with random parameters.
    Random(fn(Targets, &mut Stream) -> Action),
    /// It affects the whole network and has no victims.
    Network(Action),
}

/// Every fault, in the order in which faults are healed: servers return before the nodes that need them, and a pause ends
/// before a restart. Rows with the same `family` must be adjacent, as must rows with the same `stop`. Reordering rows changes
/// the runs of existing seeds. A fault without variants in [`Action`] has the actions [`Fault::start`] and [`Fault::stop`].
pub(super) static TABLE: LazyLock<Vec<Description>> = LazyLock::new(|| {
    vec![
        Description {
            fault: Fault::Partition,
            name: "partition",
            family: "partition",
            requires: Requirement::Links,
            silences: true,
            start: Start::Cut(&Partition::MAELSTROMS),
            stop: Action::StopPartition,
        },
        Description {
            fault: Fault::OneWay,
            name: "one-way",
            family: "partition",
            requires: Requirement::Links,
            silences: true,
            start: Start::Cut(&[Partition::OneWay]),
            stop: Action::StopPartition,
        },
        Description {
            fault: Fault::PauseServer,
            name: "pause-server",
            family: "server",
            requires: Requirement::Servers,
            silences: true,
            start: Start::Nodes(Action::PauseServers),
            stop: Action::ResumeServers,
        },
        Description {
            fault: Fault::KillServer,
            name: "kill-server",
            family: "server",
            requires: Requirement::Servers,
            silences: true,
            start: Start::Nodes(Action::KillServers),
            stop: Action::RestartServers,
        },
        Description {
            fault: Fault::Pause,
            name: "pause",
            family: "process",
            requires: Requirement::Nodes,
            silences: true,
            start: Start::Nodes(Action::Pause),
            stop: Action::Resume,
        },
        Description {
            fault: Fault::Kill,
            name: "kill",
            family: "process",
            requires: Requirement::Nodes,
            silences: true,
            start: Start::Nodes(Action::Kill),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::Wipe,
            name: "wipe",
            family: "process",
            requires: Requirement::VirtualTime,
            silences: true,
            start: Start::Nodes(Action::Wipe),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::Corrupt,
            name: "corrupt",
            family: "process",
            requires: Requirement::VirtualTime,
            silences: true,
            start: Start::Random(|targets, rng| Action::Corrupt(targets, rng.next_u64())),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::KillProcess,
            name: "kill-process",
            family: "process",
            requires: Requirement::VirtualTime,
            silences: true,
            start: Start::Nodes(|targets| Fault::KillProcess.start(targets)),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::BitFlip,
            name: "bit-flip",
            family: "process",
            requires: Requirement::Programs,
            silences: true,
            start: Start::Nodes(|targets| Fault::BitFlip.start(targets)),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::Truncate,
            name: "truncate",
            family: "process",
            requires: Requirement::Programs,
            silences: true,
            start: Start::Nodes(|targets| Fault::Truncate.start(targets)),
            stop: Action::Restart,
        },
        Description {
            fault: Fault::Reset,
            name: "reset",
            family: "reset",
            requires: Requirement::Programs,
            silences: false,
            start: Start::Nodes(|targets| Fault::Reset.start(targets)),
            stop: Fault::stop("reset"),
        },
        Description {
            fault: Fault::Loss,
            name: "loss",
            family: "loss",
            requires: Requirement::SimulatedNetwork,
            silences: false,
            start: Start::Network(Action::StartLoss(LOSS)),
            stop: Action::StopLoss,
        },
        Description {
            fault: Fault::Duplicate,
            name: "duplicate",
            family: "duplicate",
            requires: Requirement::SimulatedNetwork,
            silences: false,
            start: Start::Network(Action::StartDuplicate(DUPLICATION)),
            stop: Action::StopDuplicate,
        },
        Description {
            fault: Fault::Slow,
            name: "slow",
            family: "slow",
            requires: Requirement::SimulatedNetwork,
            silences: false,
            start: Start::Nodes(Action::StartSlow),
            stop: Action::StopSlow,
        },
        Description {
            fault: Fault::SlowDisk,
            name: "slow-disk",
            family: "slow-disk",
            requires: Requirement::VirtualTime,
            silences: false,
            start: Start::Nodes(Action::StartSlowDisk),
            stop: Action::StopSlowDisk,
        },
        Description {
            fault: Fault::Skew,
            name: "skew",
            family: "skew",
            requires: Requirement::VirtualTime,
            silences: false,
            start: Start::Random(|targets, rng| {
                Action::StartSkew(targets.nodes.into_iter().map(|node| (node, Skew::draw(rng))).collect())
            }),
            stop: Action::StopSkew,
        },
    ]
});

/// The row of a fault in the table.
pub fn describe(fault: Fault) -> &'static Description {
    TABLE.iter().find(|row| row.fault == fault).expect("every fault has a row")
}

impl Description {
    /// The action that starts the fault. A planner supplies the victims: `targets` for a fault of nodes, or `cut` for a fault
    /// of links. At most one of them is called.
    pub(crate) fn start(
        &self,
        rng: &mut Stream,
        targets: impl FnOnce(&mut Stream) -> Targets,
        cut: impl FnOnce(&mut Stream) -> (Option<Partition>, Links),
    ) -> Action {
        match &self.start {
            Start::Cut(_) => {
                let (shape, links) = cut(rng);
                Action::StartPartition(shape, links)
            }
            Start::Nodes(start) => start(targets(rng)),
            Start::Random(start) => start(targets(rng), rng),
            Start::Network(action) => action.clone(),
        }
    }

    /// The shapes of its cuts; none unless it cuts links.
    pub(super) fn shapes(&self) -> &'static [Partition] {
        if let Start::Cut(shapes) = self.start { shapes } else { &[] }
    }
}

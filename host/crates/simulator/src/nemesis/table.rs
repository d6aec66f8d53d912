//! The kinds of fault, and the table that describes each of them to planners, reports and the debugger.

use std::fmt;
use std::str::FromStr;

use rand::Rng;

use super::{
    Backup, Command, DUPLICATION, Description, FaultAction, FileDamage, LOSS, Outage, Phrases, Requirement,
    Skew, Start, Storage,
};
use crate::network::Partition;
use crate::random::log_uniform;

/// A kind of fault. Add new variants at the end, because their positions seed the choice of targeted faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Cuts links between nodes, in one of Maelstrom's four ways (spec §10.2).
    Partition,
    /// Cuts links in one direction.
    OneWay,
    /// Kills nodes, which lose their memory and unsynced writes, and restarts them (spec §10.3).
    Kill,
    /// Pauses nodes for a while (spec §10.3).
    Pause,
    /// Loses messages between nodes.
    Loss,
    /// Delivers messages between nodes twice.
    Duplicate,
    /// Slows down links between nodes.
    Slow,
    /// Moves the clocks of nodes.
    Skew,
    /// Kills nodes and erases their disks.
    Wipe,
    /// Kills nodes, and makes one synced value of each unreadable.
    Corrupt,
    /// Makes disks slow.
    SlowDisk,
    /// Kills the NATS servers that nodes are connected to, and restarts them.
    KillServer,
    /// Pauses the NATS servers that nodes are connected to.
    PauseServer,
    /// Kills the processes of nodes and restarts them. The operating system keeps unsynced writes, and closes
    /// their sockets.
    KillProcess,
    /// Aborts the TCP connections of nodes.
    Reset,
    /// Kills processes, and inverts a bit in one of their files.
    BitFlip,
    /// Kills processes, and cuts off the end of one of their files.
    Truncate,
    /// Makes calls to services fail, as they can on NATS.
    Service,
    /// Kills nodes, and restarts them on older copies of their disks.
    Restore,
    /// Makes the clients of nodes stop waiting for replies early.
    GiveUp,
}

impl Fault {
    /// All faults, in the order in which they are declared and documented.
    pub fn all() -> impl Iterator<Item = Fault> {
        let mut all: Vec<Fault> = TABLE.iter().map(|row| row.fault).collect();
        all.sort_unstable_by_key(|fault| *fault as usize);
        all.into_iter()
    }

    /// The names of all faults.
    pub fn names() -> Vec<&'static str> {
        Fault::all().map(Fault::as_str).collect()
    }

    /// The fault's name on the command line.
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

/// Every fault, in the order in which faults are healed: servers return before the nodes that need them, and
/// a pause ends before a restart. Rows with the same `family` must be adjacent, as must rows with the same
/// `stop`. Reordering rows changes the runs of existing seeds.
pub const TABLE: &[Description] = &[
    Description {
        fault: Fault::Partition,
        name: "partition",
        family: "partition",
        requires: Requirement::Links,
        silences: true,
        start: Start::Cut(&Partition::MAELSTROMS),
        stop: FaultAction::StopPartition,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { until, cut, .. }| Some(format!("partition {until}: {}", cut.as_ref()?)),
        command: None,
    },
    Description {
        fault: Fault::OneWay,
        name: "one-way",
        family: "partition",
        requires: Requirement::Links,
        silences: true,
        start: Start::Cut(&[Partition::OneWay]),
        stop: FaultAction::StopPartition,
        has_duration: true,
        crash_label: None,
        damages: None,
        // A one-way cut is recorded as a partition.
        timeline: |_| None,
        command: None,
    },
    Description {
        fault: Fault::PauseServer,
        name: "pause-server",
        family: "server",
        requires: Requirement::Servers,
        silences: true,
        start: Start::Nodes(FaultAction::PauseServers),
        stop: FaultAction::ResumeServers,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, .. }| {
            Some(format!("pause of the NATS servers of {nodes} {until}"))
        },
        command: None,
    },
    Description {
        fault: Fault::KillServer,
        name: "kill-server",
        family: "server",
        requires: Requirement::Servers,
        silences: true,
        start: Start::Nodes(FaultAction::KillServers),
        stop: FaultAction::RestartServers,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, restart, .. }| {
            Some(format!("crash of the NATS servers of {nodes}, {restart}"))
        },
        command: None,
    },
    Description {
        fault: Fault::Pause,
        name: "pause",
        family: "process",
        requires: Requirement::Nodes,
        silences: true,
        start: Start::Nodes(FaultAction::Pause),
        stop: FaultAction::Resume,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, .. }| Some(format!("pause of {nodes} {until}")),
        command: Some(Command { position: 5, help: "pause NODE… [for MS]  pause nodes" }),
    },
    Description {
        fault: Fault::Kill,
        name: "kill",
        family: "process",
        requires: Requirement::Nodes,
        silences: true,
        start: Start::Nodes(FaultAction::Kill),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("crash"),
        damages: None,
        timeline: |Phrases { nodes, restart, losses, .. }| {
            Some(format!("crash of {nodes}, {restart}{losses}"))
        },
        command: Some(Command {
            position: 0,
            help: "kill NODE… [for MS]   crash nodes and restart them, by default after one second",
        }),
    },
    Description {
        fault: Fault::Wipe,
        name: "wipe",
        family: "process",
        requires: Requirement::VirtualTime,
        silences: true,
        start: Start::Nodes(FaultAction::Wipe),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("crash, disk wiped"),
        damages: Some(Storage::Disk),
        timeline: |Phrases { nodes, restart, .. }| {
            Some(format!("crash of {nodes} with loss of the whole disk, {restart}"))
        },
        command: None,
    },
    Description {
        fault: Fault::Corrupt,
        name: "corrupt",
        family: "process",
        requires: Requirement::VirtualTime,
        silences: true,
        start: Start::Random(|targets, rng| FaultAction::Corrupt(targets, rng.next_u64())),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("crash, disk corrupted"),
        damages: Some(Storage::Disk),
        timeline: |Phrases { nodes, restart, losses, .. }| {
            Some(format!("crash of {nodes}, {restart}{losses}"))
        },
        command: None,
    },
    Description {
        fault: Fault::KillProcess,
        name: "kill-process",
        family: "process",
        requires: Requirement::VirtualTime,
        silences: true,
        start: Start::Nodes(FaultAction::KillProcess),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("process killed"),
        damages: None,
        timeline: |Phrases { nodes, restart, .. }| {
            Some(format!("kill of the process of {nodes}, {restart}; unsynced writes survive"))
        },
        command: Some(Command {
            position: 1,
            help: "kill-process NODE… [for MS]  the same, but the operating system keeps unsynced writes and closes sockets",
        }),
    },
    Description {
        fault: Fault::BitFlip,
        name: "bit-flip",
        family: "process",
        requires: Requirement::Programs,
        silences: true,
        start: Start::Nodes(|targets| FaultAction::DamageFile(targets, FileDamage::BitFlip)),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("killed for a bit flip"),
        damages: Some(Storage::File),
        timeline: |Phrases { nodes, restart, .. }| {
            Some(format!("kill of the process of {nodes} for a bit flip, {restart}"))
        },
        command: Some(Command {
            position: 2,
            help: "bit-flip NODE… [for MS]  kill a program, and invert a bit in one of its files",
        }),
    },
    Description {
        fault: Fault::Truncate,
        name: "truncate",
        family: "process",
        requires: Requirement::Programs,
        silences: true,
        start: Start::Nodes(|targets| FaultAction::DamageFile(targets, FileDamage::Truncation)),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("killed for a truncation"),
        damages: Some(Storage::File),
        timeline: |Phrases { nodes, restart, .. }| {
            Some(format!("kill of the process of {nodes} for a file truncation, {restart}"))
        },
        command: Some(Command {
            position: 3,
            help: "truncate NODE… [for MS]  kill a program, and cut off the end of one of its files",
        }),
    },
    Description {
        fault: Fault::Restore,
        name: "restore",
        family: "process",
        requires: Requirement::VirtualTime,
        silences: true,
        start: Start::Random(|targets, rng| FaultAction::Restore(targets, Backup::draw(rng))),
        stop: FaultAction::Restart,
        has_duration: true,
        crash_label: Some("crash, older disk restored"),
        damages: Some(Storage::Disk),
        timeline: |Phrases { nodes, restart, effects, .. }| {
            let disks: Vec<_> =
                effects.iter().map(|(node, disk)| format!("{node} gets its {disk}")).collect();
            Some(format!("crash of {nodes}, {restart}; {}", disks.join(", ")))
        },
        command: None,
    },
    Description {
        fault: Fault::Reset,
        name: "reset",
        family: "reset",
        requires: Requirement::Programs,
        silences: false,
        start: Start::Nodes(FaultAction::Reset),
        stop: FaultAction::StopReset,
        has_duration: false,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, .. }| Some(format!("reset of the connections of {nodes}")),
        command: Some(Command {
            position: 4,
            help: "reset NODE…           reset a program's TCP connections",
        }),
    },
    Description {
        fault: Fault::Loss,
        name: "loss",
        family: "loss",
        requires: Requirement::SimulatedNetwork,
        silences: false,
        start: Start::Network(FaultAction::StartLoss(LOSS)),
        stop: FaultAction::StopLoss,
        has_duration: true,
        crash_label: None,
        damages: None,
        // The timeline lists each lost message instead.
        timeline: |_| None,
        command: None,
    },
    Description {
        fault: Fault::Duplicate,
        name: "duplicate",
        family: "duplicate",
        requires: Requirement::SimulatedNetwork,
        silences: false,
        start: Start::Network(FaultAction::StartDuplicate(DUPLICATION)),
        stop: FaultAction::StopDuplicate,
        has_duration: true,
        crash_label: None,
        damages: None,
        // The timeline lists each duplicated message instead.
        timeline: |_| None,
        command: None,
    },
    Description {
        fault: Fault::Slow,
        name: "slow",
        family: "slow",
        requires: Requirement::SimulatedNetwork,
        silences: false,
        start: Start::Nodes(FaultAction::StartSlow),
        stop: FaultAction::StopSlow,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, .. }| Some(format!("slow links at {nodes} {until}")),
        command: None,
    },
    Description {
        fault: Fault::SlowDisk,
        name: "slow-disk",
        family: "slow-disk",
        requires: Requirement::VirtualTime,
        silences: false,
        start: Start::Nodes(FaultAction::StartSlowDisk),
        stop: FaultAction::StopSlowDisk,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, .. }| Some(format!("slow disk syncs on {nodes} {until}")),
        command: None,
    },
    Description {
        fault: Fault::Skew,
        name: "skew",
        family: "skew",
        requires: Requirement::VirtualTime,
        silences: false,
        start: Start::Random(|targets, rng| {
            FaultAction::StartSkew(targets.nodes.into_iter().map(|node| (node, Skew::draw(rng))).collect())
        }),
        stop: FaultAction::StopSkew,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, effects, .. }| {
            let errors = Vec::from_iter(effects.iter().map(|(node, error)| format!("{node} is {error}")));
            Some(format!("clock skew on {nodes} {until}: {}", errors.join(", ")))
        },
        command: None,
    },
    Description {
        fault: Fault::Service,
        name: "service",
        family: "service",
        requires: Requirement::SimulatedNetwork,
        silences: false,
        start: Start::Random(|targets, rng| FaultAction::FailServices(targets, Outage::draw(rng))),
        stop: FaultAction::HealServices,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, effects, .. }| {
            Some(format!("service outage for {nodes} {until}: {}", effects.first()?.1))
        },
        command: None,
    },
    Description {
        fault: Fault::GiveUp,
        name: "give-up",
        family: "give-up",
        requires: Requirement::VirtualTime,
        silences: false,
        start: Start::Random(|targets, rng| FaultAction::GiveUp(targets, log_uniform(rng, 1, 4_000))),
        stop: FaultAction::StopGiveUp,
        has_duration: true,
        crash_label: None,
        damages: None,
        timeline: |Phrases { nodes, until, effects, .. }| {
            Some(format!("impatient clients at {nodes} {until}: {}", effects.first()?.1))
        },
        command: None,
    },
];

/// The row of a fault in the table.
pub fn describe(fault: Fault) -> &'static Description {
    TABLE.iter().find(|row| row.fault == fault).expect("every fault has a row")
}

/// The row of the fault with this name, such as the family of a [`Span`](super::Span); none for swaps,
/// upgrades and operator actions.
pub fn describe_named(name: &str) -> Option<&'static Description> {
    TABLE.iter().find(|row| row.name == name)
}

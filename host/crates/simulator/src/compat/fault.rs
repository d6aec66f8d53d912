//! The released `Fault`, which cannot gain a variant, and the methods that mention it. These methods omit the
//! faults that were added later.

use std::fmt;
use std::str::FromStr;

use super::Action;
use crate::nemesis::{self, Faults};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Cuts links between nodes, in one of Maelstrom's four ways (spec §10.2).
    Partition,
    /// Cuts links in one direction.
    OneWay,
    /// Kills nodes, which lose their memory and their unsynced writes, and restarts them (spec §10.3).
    Kill,
    /// Pauses nodes for a while (spec §10.3).
    Pause,
    /// Loses messages between nodes.
    Loss,
    /// Delivers messages between nodes twice.
    Duplicate,
    /// Slows down links between nodes.
    Slow,
    /// Skews the clocks of nodes.
    Skew,
    /// Kills nodes and erases their disks.
    Wipe,
    /// Kills nodes and makes one of their synced values unreadable.
    Corrupt,
    /// Makes disks slow.
    SlowDisk,
    /// Kills the NATS servers that nodes are connected to, and restarts them.
    KillServer,
    /// Pauses the nodes' NATS servers for a while.
    PauseServer,
}

impl Fault {
    /// All variants, in the order in which they are documented.
    pub const ALL: [Fault; 13] = [
        Fault::Partition,
        Fault::OneWay,
        Fault::Kill,
        Fault::Pause,
        Fault::Loss,
        Fault::Duplicate,
        Fault::Slow,
        Fault::Skew,
        Fault::Wipe,
        Fault::Corrupt,
        Fault::SlowDisk,
        Fault::KillServer,
        Fault::PauseServer,
    ];

    /// The fault's name on the command line.
    pub fn as_str(self) -> &'static str {
        self.current().as_str()
    }

    pub(crate) fn of(fault: nemesis::Fault) -> Option<Fault> {
        Fault::ALL.into_iter().find(|released| released.current() == fault)
    }

    fn current(self) -> nemesis::Fault {
        match self {
            Fault::Partition => nemesis::Fault::Partition,
            Fault::OneWay => nemesis::Fault::OneWay,
            Fault::Kill => nemesis::Fault::Kill,
            Fault::Pause => nemesis::Fault::Pause,
            Fault::Loss => nemesis::Fault::Loss,
            Fault::Duplicate => nemesis::Fault::Duplicate,
            Fault::Slow => nemesis::Fault::Slow,
            Fault::Skew => nemesis::Fault::Skew,
            Fault::Wipe => nemesis::Fault::Wipe,
            Fault::Corrupt => nemesis::Fault::Corrupt,
            Fault::SlowDisk => nemesis::Fault::SlowDisk,
            Fault::KillServer => nemesis::Fault::KillServer,
            Fault::PauseServer => nemesis::Fault::PauseServer,
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        Fault::of(text.parse()?)
            .ok_or_else(|| format!("`{text}` is newer than `Fault`; parse it as `Faults`"))
    }
}

impl Faults {
    /// The faults in this set that [`Fault`] can represent.
    pub fn all(&self) -> &[Fault] {
        &self.released
    }

    /// The subset of faults for which `is_chosen` returns true. A configured swap is kept.
    pub fn such_that(&self, mut is_chosen: impl FnMut(Fault) -> bool) -> Faults {
        self.only(|fault| Fault::of(fault).is_some_and(&mut is_chosen))
    }

    /// Whether the set contains `fault`.
    pub fn contain(&self, fault: Fault) -> bool {
        self.has(fault.current())
    }
}

impl FromIterator<Fault> for Faults {
    fn from_iter<T: IntoIterator<Item = Fault>>(named: T) -> Faults {
        named.into_iter().map(Fault::current).collect()
    }
}

impl Action {
    /// The fault that this action starts or stops; none for swaps, upgrades and operator actions.
    pub fn kind(&self) -> Option<Fault> {
        Fault::of(self.fault()?)
    }
}

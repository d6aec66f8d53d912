//! The released names in `host::bench`.

pub use glomers_simulator::{Aborted, Crash, DiskCrash, Progress, Run, Strict, Swap, Test};

pub use super::released_cluster::run;

// Locations in the first release.
pub use self::offence::Offence;
pub use crate::services;

pub mod cluster {
    pub use glomers_simulator::cluster::{Death, Delivery, Output, Partial, Pipe, Written};

    pub use crate::compat::released_cluster::Cluster;
}

pub mod decisions {
    pub use glomers_simulator::decisions::{Decisions, Next};

    pub mod adversary {
        pub use glomers_simulator::compat::Strike;
        pub use glomers_simulator::decisions::adversary::Options;
    }
}

pub mod disks {
    pub use glomers_simulator::disks::{Kept, Loss, SimulatedDisk};
}

pub mod inspection {
    pub use glomers_simulator::inspection::{Breach, Inspection, Invariant};

    pub mod assertions {
        pub use glomers_simulator::inspection::assertions::{Assertions, Broken, Name, Outcome, Said};
    }

    pub mod condition {
        pub use glomers_simulator::inspection::condition::{Condition, Seen};
    }

    pub mod coverage {
        pub use glomers_simulator::inspection::coverage::Coverage;
    }

    pub mod difference {
        pub use glomers_simulator::inspection::difference::{apply, between};
    }

    pub mod turns {
        pub use glomers_simulator::inspection::turns::{Cause, Turn};
    }
}

pub mod journal {
    pub use glomers_simulator::journal::{
        Counts, Happening, Journal, Link, Message, MessageId, Moment, NetStats, Page, Text,
    };
}

pub mod liveness {
    pub use glomers_simulator::liveness::{Failure, Liveness, LivenessResult, Recovery, Scope, StuckProbe};
}

pub mod log {
    pub use glomers_simulator::log::{Entry, Level, Line, Log, Origin, complaint};
}

pub mod nemesis {
    pub use glomers_simulator::compat::Fault;
    pub use glomers_simulator::nemesis::{
        Action, DUPLICATION, Episode, Faults, LOSS, Nemesis, Share, Skew, Span, Targets,
    };
}

pub mod network {
    pub use glomers_simulator::network::{
        Chance, Distribution, DropReason, HeadOfLine, Latency, LinkMode, Links, NETWORK, Network, Odds,
        Options, Partition, Passage, Transit, majority,
    };
}

pub mod offence {
    pub use glomers_simulator::offence::{Kind, MUTED, Offence};
}

pub mod operator {
    pub use glomers_simulator::operator::{
        ADD_NODE, Declaration, NO_ACTIONS, OPERATOR, REMOVE_NODE, check_actions, check_name,
    };
}

pub mod payload {
    pub use glomers_simulator::payload::{content, readable};
}

pub mod processes {
    #[cfg(not(unix))]
    pub use glomers_processes::NEEDS_UNIX;
    #[cfg(unix)]
    pub use glomers_processes::{CannotRun, DATA, Engine, Processes, in_path, is_ignored};
    pub use glomers_processes::{Program, end_on_signals, most_nodes};

    pub use crate::compat::released_cluster::cluster;
}

pub mod programs {
    pub use glomers_simulator::programs::{ProgramCluster, SimulatedProgram};
}

pub mod random {
    pub use glomers_simulator::random::{Probability, Seed, Stream, exponential, uniform};
}

pub mod readiness {
    pub use glomers_simulator::readiness::{Aborted, Cause, Failure, Request};
}

pub mod results {
    pub use glomers_simulator::results::{
        Assertions, BreachReport, BrokenReport, CrashReport, Exception, Exceptions, Invariants, Nodes,
        OffenceReport, Perf, Results, SwapReport, is_harmless,
    };
}

pub mod schedule {
    pub use glomers_simulator::schedule::{
        Entry, Fate, Flaw, Message, MessageName, Names, Operation, Schedule, Scripted, complaint, faults,
        server,
    };
}

pub mod simulated {
    pub use glomers_simulator::simulated::{Setup, Simulated, SimulatedCluster};
}

pub mod stdio {
    pub use glomers_simulator::stdio::{Capture, LineBuffer, line_of, read_line};
}

pub mod strategies {
    pub use glomers_simulator::strategies::{Strategies, Strategy, Variation};
}

pub mod versions {
    pub use glomers_simulator::versions::{Version, Versions};
}

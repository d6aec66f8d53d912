//! A WebAssembly plugin host for distributed-systems nodes under Maelstrom, and a bench to test them in.
//!
//! The path of a message: `stdio` reads a line, `protocol` finds the envelope, `node` decides whose event it is, `guest`
//! runs the sandboxed plugin; effects come back through `node` into its outbox, and `stdio` writes them.
//!
//! Comments that cite "spec §5.1" mean that section of `host/docs/maelstrom.md`, which says what Maelstrom does exactly.

#[deprecated(note = "use `host::toolchains`")]
pub mod build;
pub mod checker;
pub mod cli;

pub use glomers_checker::history;
#[cfg(unix)]
pub use glomers_drivers::{cluster, process, stdio};
pub use glomers_protocol::{protocol, services};
pub use glomers_report::report;
pub use glomers_runtime::{conversation, guest, node, program, sandbox};
pub use glomers_search::search::simulation::{Simulation, SimulationError};
pub use glomers_search::trial::spec::TestSpec;
pub use glomers_search::{debug, search, trial};
pub use glomers_simulator::workload;
pub use glomers_toolchains::toolchains;

/// The simulator, and test clusters of real processes.
pub mod bench {
    pub use glomers_processes::processes;
    pub use glomers_simulator::bench::*;

    // Locations in the first release.
    #[doc(hidden)]
    pub use {glomers_protocol::services, glomers_simulator::bench::offence::Offence};
}

//! A WebAssembly plugin host and deterministic simulator for Maelstrom nodes.
//!
//! | Task | API |
//! |---|---|
//! | Run seeds, a hunt or scenarios from a `#[test]` | [`Simulation`] |
//! | Set a simulation's options as typed values | [`TestSpec`] |
//! | Compile a plugin | [`toolchains::one`] |
//! | Check a history from another test harness | the crate [`glomers_checker`] |
//!
//! The other paths of earlier releases still work, but are hidden from this documentation.

// A comment that cites "spec §5.1" means that section of `host/docs/maelstrom.md`.

#[deprecated(note = "use `host::toolchains`")]
pub mod build;
pub mod cli;
mod compat;

pub use compat::toolchains;
pub use glomers_campaign::simulation::{Simulation, SimulationError};
pub use glomers_campaign::trial::spec::TestSpec;

#[doc(hidden)]
pub use compat::{
    bench, checker, conversation, debug, guest, history, node, program, protocol, report, sandbox, search,
    services, trial, workload,
};
#[cfg(unix)]
#[doc(hidden)]
pub use compat::{cluster, process, stdio};

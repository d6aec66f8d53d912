//! A WebAssembly plugin host and deterministic simulator for Maelstrom nodes.
//!
//! | Task | API |
//! |---|---|
//! | Run seeds, a hunt or scenarios from a `#[test]` | [`Simulation`] |
//! | Set a simulation's options as typed values | [`TestSpec`] |
//! | Compile a plugin | [`toolchains::one`] |
//! | Check a history from another test harness | the crate [`glomers_checker`] |
//! | Run a plugin inside your own program | [`guest`], [`node`] and [`protocol`] |
//!
//! # Embedding a node
//!
//! A [`Node`](node::Node) does no I/O. You pass it messages and the time, and send what appears in its outbox.
//! Requests to the key-value services appear there too, so your program must answer or forward them.
//!
//! [`Node::swap`](node::Node::swap) replaces its plugin, and [`SwapEvent`](node::SwapEvent) reports each swap,
//! refusal and rollback. This is the example `embed`:
//!
//! ```no_run
#![doc = include_str!("../examples/embed.rs")]
//! ```
//!
//! The other paths of earlier releases still work, but are hidden from this documentation.

// A comment that cites "spec §5.1" means that section of `host/crates/simulator/maelstrom.md`.

#[deprecated(note = "use `host::toolchains`")]
pub mod build;
pub mod cli;
mod compat;

pub use compat::{guest, node, protocol, toolchains};
pub use glomers_campaign::simulation::{Simulation, SimulationError};
pub use glomers_campaign::trial::spec::TestSpec;

#[doc(hidden)]
pub use compat::{
    bench, checker, conversation, debug, history, program, report, sandbox, search, services, trial, workload,
};
#[cfg(unix)]
#[doc(hidden)]
pub use compat::{cluster, process, stdio};

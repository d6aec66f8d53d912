//! The sandbox: a wrapper around wasmtime with the limits and WASI subset that every component gets.
//! [`guest`](crate::guest) adds the interface for nodes, and `glomers_simulator::workload` adds the one for
//! workloads.

mod async_abi;
pub mod cache;
mod compilation;
pub mod contract;
pub(crate) mod deadline;
mod engine;
pub(crate) mod exception;
pub mod file_lock;
pub mod for_tools;
mod functions;
pub(crate) mod heap;
pub(crate) mod interpreter;
pub(crate) mod limits;
mod mark;
mod memory_image;
pub(crate) mod proposals;
pub mod reservation;
mod running;
mod segments;
pub mod shared_engines;
pub mod shortage;
mod stack;
mod state;
mod streams;
mod surroundings;
mod tiers;
mod trap;
pub mod upgrade;
pub mod wasi;

pub use cache::Cache;
pub(crate) use compilation::Compilation;
pub use compilation::{CompilationDisplay, show_compilations};
pub use contract::{Contract, Rejected};
pub use engine::Sandbox;
pub(crate) use engine::Tier;
pub use limits::Limits;
pub(crate) use limits::OverLimit;
pub use mark::Mark;
pub use running::{Running, function};
pub use state::State;
pub use surroundings::Surroundings;
pub(crate) use tiers::{Tiers, depends_on_tier};
pub(crate) use trap::Toolchain;

pub use glomers_protocol::interface::{LastWords, Level, Origin, Trap, TrapCause};

//! The algorithms that find, shrink and explain failing runs. They reach the code under test only through a
//! [`Runner`], so this crate depends on neither wasmtime nor tokio.

/// The event limit for one run of a search; most runs take tens of thousands. Without it, nodes that exchange
/// messages while no time passes would run until memory is full.
pub const MAX_EVENTS: u64 = 2_000_000;

pub mod hunt;
mod runner;
pub mod shrink;
pub mod skew;
pub mod why;

pub use self::runner::{Outcome, Runner};

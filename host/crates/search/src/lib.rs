//! The algorithms that find, shrink and explain failing runs. They reach the code under test only through a [`Runner`], so this
//! crate depends on neither wasmtime nor tokio.

/// Events of one run of a search; most take some ten thousand. Nodes that talk on and on without any time passing would never
/// end, and fill the memory.
pub const MAX_EVENTS: u64 = 2_000_000;

pub mod hunt;
mod runner;
pub mod shrink;
pub mod why;

pub use self::runner::{Outcome, Runner};

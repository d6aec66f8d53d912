//! The WebAssembly sandbox, and a node that runs a plugin without doing I/O.

pub mod coverage;
pub mod guest;
pub mod node;
pub mod sandbox;

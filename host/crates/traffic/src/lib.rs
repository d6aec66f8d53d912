//! The messages of a simulated run, beyond Maelstrom's format: the segments of sockets, and the shapes by which
//! a search classifies bodies.

pub mod segment;
mod shape;

pub use shape::shape;

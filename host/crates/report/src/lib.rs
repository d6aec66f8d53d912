//! Saves and loads test runs, and presents them as terminal verdicts and HTML reports. This crate does not
//! run tests.

pub mod abort;
pub mod browse;
mod columns;
mod counted;
pub mod diagnosis;
pub mod findings;
pub mod imported;
mod lamport;
mod logs;
mod marks;
pub mod markup;
mod packing;
pub mod page;
mod participants;

mod plots;
pub mod recording;
pub mod removal;
mod series;
pub mod sockets;
pub mod spans;
pub mod store;
pub mod story;
pub mod targets;
pub mod trace;
mod turns;
pub mod verdict;
pub mod why;

pub use glomers_simulator::payload;

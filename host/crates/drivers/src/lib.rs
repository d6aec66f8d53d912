//! Drivers that run one node in real time, on standard I/O or NATS.

#![cfg(unix)]

pub mod cluster;
pub mod process;
pub mod program;
pub mod stdio;

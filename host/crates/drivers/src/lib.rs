//! Drivers that run one node in real time, on standard I/O or NATS.

#![cfg(unix)]

pub mod cluster;
mod keyboard;
pub mod process;
pub mod program;
pub mod stdio;

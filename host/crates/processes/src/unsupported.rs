//! Stubs for non-Unix systems. Process clusters are unavailable there, because nodes are controlled through
//! signals and process groups.

use std::io;

use glomers_simulator::cluster::Cluster;

/// The error text for a feature that needs Unix.
pub const NEEDS_UNIX: &str = "requires Linux or macOS; on Windows, use the Windows Subsystem for Linux (WSL)";

/// An uninhabited stand-in for the program that nodes run on Unix.
#[derive(Clone, Debug)]
pub enum Program {}

impl Program {
    /// The executable and its arguments, as text.
    pub fn words(&self) -> Vec<String> {
        match *self {}
    }
}

/// Cannot be called, because [`Program`] has no values on this platform.
pub fn cluster(program: &Program, _: &[String]) -> Box<dyn Cluster> {
    match *program {}
}

/// Cannot be called, because [`Program`] has no values on this platform.
pub fn swapping_cluster(program: &Program, _: &[String], _: &crate::SwapFiles) -> Box<dyn Cluster> {
    match *program {}
}

/// Does nothing, because there are no child processes to kill on Ctrl-C.
pub fn end_on_signals(_: impl FnOnce(&str) + Send + 'static) -> io::Result<()> {
    Ok(())
}

/// Always false, because Ctrl-C ends this process at once.
pub fn is_ending() -> bool {
    false
}

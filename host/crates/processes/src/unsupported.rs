//! In the place of `processes` where the system is no Unix: there are no nodes that are processes, for the bench rules them by
//! signals and process groups.

use std::io;

use glomers_simulator::cluster::Cluster;

/// What is said to those who ask for what there is not.
pub const NEEDS_UNIX: &str = "requires Linux or macOS; on Windows, use the Windows Subsystem for Linux (WSL)";

/// How nodes are started: there is no way.
#[derive(Clone, Debug)]
pub enum Program {}

impl Program {
    /// The executable and its arguments, as text.
    pub fn words(&self) -> Vec<String> {
        match *self {}
    }
}

/// Nodes that run a program.
pub fn cluster(program: &Program, _: &[String]) -> Box<dyn Cluster> {
    match *program {}
}

/// Nodes that run a plugin, and can swap it.
pub fn swapping_cluster(program: &Program, _: &[String], _: &crate::SwapFiles) -> Box<dyn Cluster> {
    match *program {}
}

/// How many nodes the system allows at once: it is never asked.
pub fn most_nodes() -> Option<u64> {
    None
}

/// Ctrl-C ends this process, and there are no others to be ended.
pub fn end_on_signals(_: impl FnOnce(&str) + Send + 'static) -> io::Result<()> {
    Ok(())
}

/// Always false, because Ctrl-C ends this process at once.
pub fn is_ending() -> bool {
    false
}

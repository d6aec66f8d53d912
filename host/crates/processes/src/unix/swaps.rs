//! Swaps the plugins of node processes as an operator does: it replaces a node's plugin file and sends
//! SIGHUP. Each node's file is a separate symlink, and the node reports the outcome on stdout.

use std::ffi::OsString;
use std::path::PathBuf;
use std::{fs, io, mem};

use glomers_simulator::cluster::{Death, SwapIncident};
use glomers_stdio::{Crash, SwapReport};
use tempfile::TempDir;

use super::process_tree;
use crate::SwapFiles;

/// The versions that the nodes of a cluster run.
pub(super) struct Swaps {
    files: SwapFiles,
    /// Holds the symlinks. It is created on first use.
    directory: Option<TempDir>,
    nodes: Vec<Node>,
    incidents: Vec<(usize, SwapIncident)>,
}

#[derive(Clone, Default)]
struct Node {
    runs_successor: bool,
    /// Whether the node's latest swap is back to the first plugin.
    is_returning: bool,
    /// A crash from which the node has not recovered yet.
    crash: Option<Crash>,
}

impl Swaps {
    pub fn new(files: SwapFiles, nodes: usize) -> Swaps {
        Swaps { files, directory: None, nodes: vec![Node::default(); nodes], incidents: Vec::new() }
    }

    /// The arguments that start a node with the version that it ran last.
    pub fn start(&mut self, node: usize) -> io::Result<[OsString; 3]> {
        let link = self.link(node, self.nodes[node].runs_successor)?;
        Ok(["--plugin".into(), link.into(), "--report-swaps".into()])
    }

    /// Points a node's symlink at the successor plugin. Returns whether the node must be signalled to swap.
    pub fn forward(&mut self, node: usize, again: bool) -> io::Result<bool> {
        let was_returning = mem::take(&mut self.nodes[node].is_returning);
        let is_needed = again || was_returning || !self.nodes[node].runs_successor;
        self.link(node, true).map(|_| is_needed)
    }

    /// Points a node's symlink back at its first plugin. Returns whether the node must be signalled to swap.
    pub fn back(&mut self, node: usize) -> io::Result<bool> {
        if !self.nodes[node].runs_successor {
            return Ok(false);
        }
        self.nodes[node].is_returning = true;
        self.link(node, false).map(|_| true)
    }

    /// Replaces a node's link atomically, and returns its path.
    fn link(&mut self, node: usize, is_successor: bool) -> io::Result<PathBuf> {
        let directory = match &mut self.directory {
            Some(directory) => directory,
            none => none.insert(process_tree::temporary_directory()?),
        };
        let (next, link) = (directory.path().join("next"), directory.path().join(format!("{node}.wasm")));
        let SwapFiles { first, successor } = &self.files;
        std::os::unix::fs::symlink(if is_successor { successor } else { first }, &next)?;
        fs::rename(next, &link).map(|()| link)
    }

    /// Applies a node's report. Returns the outcome of a swap, if the report has one.
    pub fn receive(&mut self, index: usize, report: SwapReport) -> Option<Result<String, String>> {
        let node = &mut self.nodes[index];
        let direction = if node.is_returning { "on the way back to the first plugin, " } else { "" };
        let incident = match report {
            SwapReport::Swapped { text, warning } => {
                node.runs_successor = !node.is_returning;
                // A swap can replace a version that has crashed, before it has rolled back.
                self.end(index);
                self.incidents.extend(warning.map(|text| (index, SwapIncident::Forced(text))));
                return Some(Ok(direction.to_owned() + &text));
            }
            SwapReport::Refused(reason) => return Some(Err(direction.to_owned() + &reason)),
            SwapReport::Crashed(crash) => {
                node.crash = Some(crash);
                return None;
            }
            SwapReport::RolledBack(crash) => {
                node.runs_successor = node.is_returning;
                SwapIncident::RolledBack(death(crash))
            }
            SwapReport::Degraded(crash) => SwapIncident::Degraded(death(crash)),
        };
        node.crash = None;
        self.incidents.push((index, incident));
        None
    }

    /// Handles the end of a node's running plugin version, and records an incident if it had crashed without
    /// recovering.
    pub fn end(&mut self, node: usize) {
        let crash = self.nodes[node].crash.take();
        self.incidents.extend(crash.map(|crash| (node, SwapIncident::Stopped(death(crash)))));
    }

    pub fn take_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        mem::take(&mut self.incidents)
    }
}

fn death(Crash { reason, frames }: Crash) -> Death {
    Death { reason, details: frames.into_iter().map(|frame| format!("at {frame}")).collect(), cause: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn swaps() -> Swaps {
        Swaps::new(SwapFiles { first: "/first.wasm".into(), successor: "/second.wasm".into() }, 2)
    }

    fn crash() -> Crash {
        Crash { reason: "panicked".to_owned(), frames: Vec::new() }
    }

    #[test]
    fn a_node_restarts_with_the_version_that_it_ran_last() {
        let swapped = || SwapReport::Swapped { text: String::new(), warning: None };
        for (reports, expected) in [
            (vec![], "/first.wasm"),
            (vec![SwapReport::Refused(String::new())], "/first.wasm"),
            (vec![swapped()], "/second.wasm"),
            (vec![swapped(), SwapReport::RolledBack(crash())], "/first.wasm"),
        ] {
            let mut swaps = swaps();
            assert!(swaps.forward(1, false).unwrap());
            reports.into_iter().for_each(|report| drop(swaps.receive(1, report)));
            let files = [0, 1].map(|node| fs::read_link(&swaps.start(node).unwrap()[1]).unwrap());
            assert_eq!(files, ["/first.wasm", expected].map(PathBuf::from));
        }
    }

    #[test]
    fn a_crash_is_one_incident_even_if_the_node_is_killed_before_its_rollback() {
        let mut swaps = swaps();
        swaps.receive(0, SwapReport::Crashed(crash()));
        swaps.receive(1, SwapReport::Crashed(crash()));
        swaps.receive(1, SwapReport::RolledBack(crash()));
        (0..2).for_each(|node| swaps.end(node));
        let incidents = swaps.take_incidents();
        assert!(
            matches!(incidents[..], [(1, SwapIncident::RolledBack(..)), (0, SwapIncident::Stopped(..))]),
            "{incidents:?}"
        );
    }
}

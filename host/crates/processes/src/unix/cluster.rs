//! Constructors that select the transport of a process cluster: pipes or NATS.

use glomers_simulator::cluster::Cluster;

use super::nats::OverNats;
use super::swaps::Swaps;
use super::{Processes, Program};
use crate::SwapFiles;

/// Creates a cluster whose nodes run `program`, without starting any node.
pub fn cluster<'p>(program: &'p Program, nodes: &[String]) -> Box<dyn Cluster + 'p> {
    match &program.engine {
        None => Box::new(Processes::new(program.clone(), nodes.to_vec())),
        Some(engine) => Box::new(OverNats::new(program.clone(), nodes.to_vec(), engine)),
    }
}

/// Creates a cluster on pipes whose nodes can swap their plugin. `program` must be the host's own executable.
pub fn swapping_cluster(program: &Program, nodes: &[String], files: &SwapFiles) -> Box<dyn Cluster> {
    let mut processes = Processes::new(program.clone(), nodes.to_vec());
    processes.swaps = Some(Swaps::new(files.clone(), nodes.len()));
    Box::new(processes)
}

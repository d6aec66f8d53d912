//! A cluster of processes, by the way that their messages go.

use glomers_simulator::cluster::Cluster;

use super::nats::OverNats;
use super::swaps::Swaps;
use super::{Processes, Program};
use crate::SwapFiles;

/// Nodes that run a program, none of them started.
pub fn cluster<'p>(program: &'p Program, nodes: &[String]) -> Box<dyn Cluster + 'p> {
    match &program.engine {
        None => Box::new(Processes::new(program.clone(), nodes.to_vec())),
        Some(engine) => Box::new(OverNats::new(program.clone(), nodes.to_vec(), engine)),
    }
}

/// Nodes on pipes that can swap their plugin. `program` must be this host.
pub fn swapping_cluster(program: &Program, nodes: &[String], files: &SwapFiles) -> Box<dyn Cluster> {
    let mut processes = Processes::new(program.clone(), nodes.to_vec());
    processes.swaps = Some(Swaps::new(files.clone(), nodes.len()));
    Box::new(processes)
}

//! A cluster of processes, by the way that their messages go.

use glomers_simulator::cluster::Cluster;

use super::nats::OverNats;
use super::{Processes, Program};

/// Nodes that run a program, none of them started.
pub fn cluster<'p>(program: &'p Program, nodes: &[String]) -> Box<dyn Cluster + 'p> {
    match &program.engine {
        None => Box::new(Processes::new(program.clone(), nodes.to_vec())),
        Some(engine) => Box::new(OverNats::new(program.clone(), nodes.to_vec(), engine)),
    }
}

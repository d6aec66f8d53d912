//! Finds dependency cycles between operations. The [`graph`] records which operations must precede which. The
//! [`search`] finds cycles in the graph, and each cycle is an [anomaly](isolation) that a [consistency model](model)
//! permits or forbids. The [`evidence`] explains each anomaly to people.
//!
//! This is the workload-independent part of Elle (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from
//! Experimental Observations", VLDB 2020). The transaction checkers and the Kafka checker share it.

mod component;
pub mod evidence;
pub mod existence;
pub mod graph;
pub mod isolation;
pub mod model;
mod nonadjacent;
mod paths;
#[cfg(test)]
pub(super) mod scenario;
pub mod search;

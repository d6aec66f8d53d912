//! Test support for plugins that use this crate.

use std::time::Duration;

use guest_sdk::Handler;
use guest_sdk::testing::{Cluster, Config};

/// A cluster that has had the time to elect its first leader.
pub fn cluster<S: Handler>(nodes: usize, latency_ms: u64, seed: u64) -> Cluster<S> {
    let latency = Duration::from_millis(latency_ms);
    let mut cluster =
        Cluster::start(Config { nodes, latency, seed, ..Config::default() }).expect("the nodes start");
    cluster.advance(Duration::from_secs(2));
    cluster
}

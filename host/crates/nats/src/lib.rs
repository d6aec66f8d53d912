//! The NATS driver, which runs one node of a real cluster (`host serve`), and its clients (`host call`,
//! `host cluster status`). It drives the same `Node` as the simulator, and stores the services' data in
//! JetStream.
//!
//! `host/docs/cluster.md` documents its guarantees.

#![cfg(unix)]

mod access;
mod admission;
pub mod connection;
mod counters;
mod credentials;
mod duplicates;
mod executor;
pub mod fragments;
mod gateway;
mod health;
mod http;
mod inbox;
mod lateness;
mod membership;
mod metrics;
mod monitor;
pub mod names;
mod outcomes;
mod regressions;
pub mod replica;
mod request_types;
mod requests;
mod rises;
mod serve;
pub mod services;
mod shares;
pub mod status;
mod timeline;
mod tls;
pub mod upgrade;
pub mod watch;
mod wire;

use anyhow::Result;
use glomers_runtime::guest;
use glomers_stdio::process::{self, End};

pub use self::access::{Access, Tls, round_trip};
pub use self::gateway::Listen;
pub use self::status::Plugin;

/// A node's identity and its cluster's membership. All names have been [checked](names::check).
#[derive(Clone, Debug)]
pub struct Member {
    /// The cluster's name.
    pub cluster: String,
    /// The node's own name.
    pub node: String,
    /// All nodes of the cluster, this one among them.
    pub nodes: Vec<String>,
}

/// The options that the NATS driver needs in addition to [`process::Options`].
pub struct Options {
    /// The addresses of the NATS servers, and the credentials for them.
    pub access: Access,
    /// The address on which to serve `/metrics` and `/healthz`, if any.
    pub http: Option<String>,
    /// Where to take requests over HTTP, if anywhere.
    pub listen: Option<Listen>,
    /// The services outside the cluster that the plugin may call.
    pub outside: Vec<services::Outside>,
    /// The plugin's path and version, for status replies and metrics.
    pub plugin: Plugin,
    /// The JetStream domain of the buckets, if it is not that of the connected server.
    pub js_domain: Option<String>,
    /// Whether each start unpacks the plugin's file from the executable again.
    pub is_bundled: bool,
    /// The list of nodes from which the operator accepts a change.
    pub previous_nodes: Vec<String>,
    /// If the node is [replicated](replica), the contents of the plugin's file.
    pub replicated: Option<Vec<u8>>,
}

/// Runs a node until SIGTERM or SIGINT arrives, or its plugin cannot continue after a crash.
pub fn serve(
    plugin: &guest::Plugin,
    member: Member,
    options: Options,
    process: process::Options,
) -> Result<End> {
    let mut host = serve::Host::new(plugin, member, options, process)?;
    // A deposed process starts again with another runtime, so none of its tasks can send anything.
    loop {
        if let Some(end) = executor::run(host.serve())?? {
            return Ok(end);
        }
    }
}

/// Builds the Tokio runtime for a client's NATS connection and its background tasks.
pub fn runtime() -> Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .thread_name("nats")
        .enable_all()
        .build()?)
}

//! Driver: one node of a cluster on real machines, whose messages go over NATS (`host serve`), and those who talk to such
//! nodes (`host call`, `host cluster status`). The node is the same as everywhere; its services are kept by JetStream.
//!
//! `host/docs/cluster.md` tells people what to expect of it.

mod access;
mod credentials;
pub mod fragments;
mod health;
mod http;
mod inbox;
mod membership;
mod metrics;
pub mod names;
mod namesake;
mod outcomes;
mod request_types;
mod requests;
mod serve;
pub mod services;
pub mod status;
mod tls;
pub mod upgrade;
pub mod watch;
mod wire;

use anyhow::Result;
use glomers_runtime::guest;

use crate::process::{self, End};

pub use self::access::{Access, Handshake, Tls, connect};
pub use self::status::Plugin;

/// A node's place in its cluster. All names have been [checked](names::check).
#[derive(Clone, Debug)]
pub struct Member {
    /// The cluster's name.
    pub cluster: String,
    /// The node's own name.
    pub node: String,
    /// All nodes of the cluster, this one among them.
    pub nodes: Vec<String>,
}

/// What a node of a cluster needs beside what every node needs.
pub struct Options {
    /// The way to the NATS servers.
    pub access: Access,
    /// Where metrics and health can be asked for, if anywhere.
    pub http: Option<String>,
    /// What is told of the plugin.
    pub plugin: Plugin,
}

/// How the node and its NATS servers are set up. These are not fields of [`Options`], whose shape is released.
#[derive(Clone, Debug, Default)]
pub struct Deployment {
    /// How a connection begins.
    pub handshake: Handshake,
    /// The JetStream domain of the buckets, if it is not that of the connected server.
    pub js_domain: Option<String>,
    /// Whether each start unpacks the plugin's file from the executable again.
    pub is_bundled: bool,
}

/// Runs a node until SIGTERM or SIGINT, or its plugin's death.
pub fn serve(
    plugin: &guest::Plugin,
    member: Member,
    options: Options,
    process: process::Options,
) -> Result<End> {
    serve_on(&Deployment::default(), plugin, member, options, process)
}

/// Like [`serve()`], for servers that are set up in another way.
pub fn serve_on(
    deployment: &Deployment,
    plugin: &guest::Plugin,
    member: Member,
    options: Options,
    process: process::Options,
) -> Result<End> {
    runtime()?.block_on(serve::serve(deployment, plugin, member, options, process))
}

/// What the connection runs on.
pub fn runtime() -> Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .thread_name("nats")
        .enable_all()
        .build()?)
}

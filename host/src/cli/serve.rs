//! `host serve`: one node of a cluster on real machines.

use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;

use super::browse;
use super::nats::{Nats, name};
use super::node::{self, Loaded, Running};
use crate::cluster::{self, Member, Options, Plugin};
use crate::process::has_disk;
use crate::protocol::file_name;
use crate::services;
use crate::trial::spec::shell::quoted_path;

/// Browse the stored runs; or, with --node, run one node of a cluster on real machines, over NATS.
///
/// Without --node, serves the runs in `store` at http://127.0.0.1:8080/, as `maelstrom serve` does.
///
/// With --node: start one process for each name in --nodes, on whichever machine. Messages between nodes are NATS messages; the services lin-kv,
/// seq-kv, lww-kv and lin-tso are kept by JetStream. SIGTERM ends a node after it has answered what it was asked before.
#[derive(Args)]
#[command(override_usage = "host serve [-p <N>] [--store <DIR>]\n       \
    host serve --node <NAME> --nodes <NAME,NAME> --plugin <FILE> [OPTIONS]")]
pub(super) struct Arguments {
    /// This node's name.
    #[arg(long, value_name = "NAME", value_parser = name, conflicts_with_all = ["port", "host", "store"])]
    node: String,

    /// The names of all nodes of the cluster, this one among them: the same list, in the same order, for each.
    #[arg(long, value_name = "NAME,NAME", value_delimiter = ',', value_parser = name, required = true)]
    nodes: Vec<String>,

    #[command(flatten)]
    nats: Nats,

    /// Tell metrics (/metrics, for Prometheus) and health (/healthz) at this address, such as 127.0.0.1:9090.
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    http: Option<String>,

    #[command(flatten, next_help_heading = "Plugin")]
    guest: Running,

    // Declared for the help; `browse::requested` parses them.
    #[command(flatten)]
    _browsing: browse::Arguments,
}

fn address(text: &str) -> Result<String, String> {
    match text.to_socket_addrs() {
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!("must be a host and a port, such as 127.0.0.1:9090: {error}")),
    }
}

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let Arguments { node, nodes, nats, http, guest, .. } = arguments;
    ensure!(nodes.contains(&node), "--node {node} is not one of --nodes {}", nodes.join(","));
    services::check_nodes(&nodes).map_err(anyhow::Error::msg)?;
    // Nobody here minds a message to a node that is not there yet.
    let Loaded { path, wasm, plugin, mut options } = guest.load(Duration::ZERO, None)?;
    if let Some(data) = &mut options.data.directory {
        *data = of_cluster(data, nats.names().cluster(), &node)?;
    }
    let member = Member { cluster: nats.names().cluster().to_owned(), node, nodes };
    let cluster = Options { access: nats.access(), http, plugin: Plugin::new(path, &wasm) };
    Ok(node::ended(&cluster::serve(&plugin, member, cluster, options)?))
}

/// Where a cluster's nodes have their disks, below `--data`: nodes of others may be called the same.
fn of_cluster(data: &Path, cluster: &str, node: &str) -> Result<PathBuf> {
    let own = data.join(file_name(cluster));
    if has_disk(data, node) && !has_disk(&own, node) {
        // Earlier versions put it there, and so does a node on standard input and output.
        let (old, own) = (data.join(file_name(node)), quoted_path(&own));
        bail!(
            "{} is the disk of a node {node}, and does not say of which cluster. If it is of {cluster}, move it: \
             mkdir -p {own} && mv {} {own}/; otherwise choose another --data",
            old.display(),
            quoted_path(&old)
        );
    }
    Ok(own)
}

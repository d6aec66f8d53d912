//! `host serve`: one node of a cluster on real machines.

use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_nats::services::Outside;
use glomers_nats::{Listen, Member, Options, Plugin};
use glomers_protocol::file_name;
use glomers_services as services;
use glomers_stdio::process::has_disk;

use super::nats::{Nats, name, unless_empty};
use super::node::{self, Loaded, Running};
use super::plugin::setting;
use super::{browse, bundled};

/// Run one node of a real cluster over NATS, or browse stored runs.
///
/// With --node, runs one node. Start one such process for each name in --nodes, on any machine. Nodes
/// exchange messages over NATS, and JetStream backs the services lin-kv, seq-kv, lww-kv and lin-tso. On
/// SIGTERM, a node replies to the requests in flight and then exits. A plugin that uses its disk needs --data.
///
/// Without --node, serves the runs in `store` at `http://127.0.0.1:8080/`, as `maelstrom serve` does.
#[derive(Args)]
#[command(override_usage = "host serve [-p <N>] [--store <DIR>]\n       \
    host serve --node <NAME> --nodes <NAME,NAME> --plugin <FILE> [OPTIONS]")]
pub(super) struct Arguments {
    /// Name of this node.
    #[arg(long, value_name = "NAME", value_parser = name, conflicts_with_all = ["port", "host", "store"])]
    node: String,

    /// Names of all nodes in the cluster, including this one.
    ///
    /// Pass the same names in the same order to every node.
    #[arg(long, value_name = "NAME,NAME", value_delimiter = ',', value_parser = name, required = true)]
    nodes: Vec<String>,

    /// Accept a change of --nodes from this list.
    ///
    /// A node refuses data that was written with another list, because plugins derive quorums and key
    /// ownership from it. The host moves no data.
    #[arg(long, value_name = "NAME,NAME", value_delimiter = ',', value_parser = name)]
    previous_nodes: Vec<String>,

    /// Keep the node's disk in JetStream, so that the node survives the loss of its machine.
    ///
    /// Run the same command on several machines. One process is active, and a standby takes over if that one
    /// fails. To the plugin, this is a restart. Needs --data, and nats-server 2.12.8 or newer.
    #[arg(long)]
    replicated: bool,

    #[command(flatten)]
    nats: Nats,

    /// JetStream domain that stores the services' buckets and a replicated disk.
    ///
    /// On a leaf node, pass the hub's domain. All nodes of a cluster must use the same JetStream.
    #[arg(long, value_name = "DOMAIN", value_parser = name)]
    js_domain: Option<String>,

    /// Serve Prometheus metrics and a health check on ADDRESS.
    ///
    /// The endpoints are /metrics and /healthz. ADDRESS is a host and a port, such as `127.0.0.1:9090`.
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    http: Option<String>,

    /// Take requests over HTTP on ADDRESS, such as `127.0.0.1:8000`.
    ///
    /// `POST /` has the request's JSON as its body, and the reply as its response. Beyond the loopback interface,
    /// this needs a token.
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    listen: Option<String>,

    /// Bearer token that each request to --listen must have.
    ///
    /// Prefer the environment variable, because other users of the machine can see command lines.
    #[arg(long, value_name = "TOKEN", env = unless_empty("GLOMERS_LISTEN_TOKEN"), hide_env_values = true)]
    listen_token: Option<String>,

    /// Let the plugin call NAME at `nats:SUBJECT` or at an `https://` URL. Can be repeated.
    #[arg(long, value_name = "NAME=ADDRESS")]
    service: Vec<String>,

    /// Send the headers in FILE with each call to the service NAME. Can be repeated.
    ///
    /// Each line has the form `Name: value`.
    #[arg(long, value_name = "NAME=FILE", value_parser = setting)]
    service_headers: Vec<(String, String)>,

    #[command(flatten, next_help_heading = "Plugin")]
    guest: Running,

    // These flags are declared here only for the help. `browse::requested` parses them.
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
    let Arguments {
        node,
        nodes,
        previous_nodes,
        replicated,
        nats,
        js_domain,
        http,
        guest,
        listen,
        listen_token,
        service,
        service_headers,
        ..
    } = arguments;
    ensure!(nodes.contains(&node), "--node {node} is not one of --nodes {}", nodes.join(","));
    services::check_nodes(&nodes).map_err(anyhow::Error::msg)?;
    let outside = outside_services(&service, &service_headers, &nodes)?;
    let listen = listen.map(|address| Listen { address, token: listen_token.filter(|it| !it.is_empty()) });
    let Loaded { path, wasm, plugin, mut options } = guest.load()?;
    if let Some(data) = &mut options.data.directory {
        *data = cluster_directory(data, nats.names().cluster(), &node)?;
    }
    let member = Member { cluster: nats.names().cluster().to_owned(), node, nodes };
    let is_bundled = bundled::is_unpacked(&path, &wasm);
    let (access, file) = (nats.access(), Plugin::new(path, &wasm));
    let replicated = replicated.then_some(wasm);
    let cluster = Options {
        access,
        http,
        listen,
        outside,
        plugin: file,
        js_domain,
        is_bundled,
        previous_nodes,
        replicated,
    };
    node::exit_status(|| glomers_nats::serve(&plugin, member, cluster, options))
}

/// The errors do not quote an address, because it may have a secret.
fn outside_services(
    flags: &[String],
    headers: &[(String, String)],
    nodes: &[String],
) -> Result<Vec<Outside>> {
    let parse = |flag: &String| {
        flag.split_once('=')
            .filter(|it| name(it.0).is_ok())
            .map(|(name, it)| (name.to_owned(), it.to_owned()))
    };
    let all: Option<Vec<_>> = flags.iter().map(parse).collect();
    let all = all.context("--service must have the form NAME=ADDRESS, such as payments=nats:pay.charge")?;
    let names = Vec::from_iter(all.iter().map(|(name, _)| name.clone()));
    services::check_outside(&names, nodes).map_err(anyhow::Error::msg)?;
    if let Some((name, _)) = headers.iter().find(|(name, _)| !names.contains(name)) {
        bail!("--service-headers names {name}, which no --service does");
    }
    let open = |(name, address): &(String, String)| {
        let file = headers.iter().rfind(|(other, _)| other == name).map(|(_, file)| file.into());
        Outside::new(name, address, file).with_context(|| format!("--service {name}"))
    };
    all.iter().map(open).collect()
}

/// The cluster's subdirectory of `--data`. Each cluster has its own, because node names can repeat across
/// clusters.
pub(super) fn cluster_directory(data: &Path, cluster: &str, node: &str) -> Result<PathBuf> {
    let own = data.join(file_name(cluster));
    if has_disk(data, node) && !has_disk(&own, node) {
        // Earlier versions and stdio nodes store their disks directly under `--data`. Do not silently start
        // with an empty disk instead.
        let (old, own) = (data.join(file_name(node)), quoted_path(&own));
        bail!(
            "{} holds the disk of a node {node} from an unknown cluster. If it belongs to {cluster}, move \
             it: mkdir -p {own} && mv {} {own}/; otherwise choose another --data",
            old.display(),
            quoted_path(&old)
        );
    }
    Ok(own)
}

//! Diagnoses in one sentence why a server does not serve requests, using only the simulator's observations.

use glomers_protocol::quote;
use glomers_traffic::segment::client_of;

use super::Facts;
use super::evidence::listed;
use super::routes::Route;
use crate::Crash;
use crate::log::Line;
use crate::machines::Ports;
use crate::outcome::Limitation;

/// The advice for a node that expects its peers on its own machine.
const LOCALHOST_PEERS: &str = "Each node has a machine of its own, so pass the other nodes' names, as with \
     {peers}. Clusters that hard-code localhost ports are out of scope";

/// Words with which flag parsers reject a command line.
const COMPLAINTS: [&str; 7] = ["flag", "error", "invalid", "unknown", "required", "missing", "must"];

pub(super) struct Diagnosis {
    pub text: String,
    /// Whether an address is misconfigured, which neither a fault nor more time explains.
    pub is_wrong_address: bool,
}

/// Diagnoses why the client program of `node` was not served. Root causes are tried before their symptoms.
pub(super) fn of(facts: &Facts<'_>, node: usize, crash: Option<&Crash>) -> Diagnosis {
    let (name, client) = (&facts.nodes[node], client_of(&facts.nodes[node]));
    let mut own: Vec<&Route> = facts.routes.iter().filter(|route| route.from == client).collect();
    own.sort_by_key(|route| (!route.has_replies(), route.to != *name));
    // A lone datagram needs no reply, so only TCP shows that a peer is unreachable.
    let between_peers = facts.routes.iter().filter(|route| !route.is_from_client() && !route.is_udp);
    let failing: Vec<&Route> = own
        .iter()
        .copied()
        .chain(between_peers)
        .filter(|route| route.is_unreached() && (route.refused > 0 || route.is_udp))
        .collect();
    // After a crash, consider only the crashed node's connections: the run may have ended before the other
    // nodes opened their ports.
    let mut settled = failing.iter().filter(|route| crash.is_none_or(|crash| crash.node == route.from));
    let loopback = failing.iter().find_map(|route| loopback_only(facts, route));
    if let Some(text) = loopback.or_else(|| settled.find_map(|route| wrong_port(facts, route))) {
        return Diagnosis { text, is_wrong_address: true };
    }
    let text = crash.map(|crash| format!("{} died: {}", crash.node, crash.death.reason));
    let text = text.unwrap_or_else(|| match own.first() {
        Some(route) if route.has_replies() => {
            format!("its client was not served, although {} sent data", route.target())
        }
        Some(route) => format!(
            "{} sent its client nothing; if it is only slow, raise the client's `timeout`",
            route.target()
        ),
        None if facts.ports.get(node).is_some_and(|ports| !ports.missing_for_client.is_empty()) => {
            "its client program dialled only localhost".to_owned()
        }
        None => {
            "its client program dialled no server; check that it handles `init`, and flushes standard output"
                .to_owned()
        }
    });
    Diagnosis { text, is_wrong_address: false }
}

fn ports_of<'f>(facts: &Facts<'f>, route: &Route) -> Option<&'f Ports> {
    facts.ports.get(facts.nodes.iter().position(|node| *node == route.to)?)
}

fn attempt(route: &Route) -> String {
    match route.is_udp {
        true => format!("datagrams from {} to {} got no reply", route.from, route.target()),
        false => format!("connections from {} to {} were refused", route.from, route.target()),
    }
}

fn loopback_only(facts: &Facts<'_>, route: &Route) -> Option<String> {
    let mut on_port = ports_of(facts, route)?.listeners.iter().filter(|address| address.port() == route.port);
    let address = on_port
        .next()
        .filter(|first| first.ip().is_loopback() && on_port.all(|other| other.ip().is_loopback()))?;
    Some(format!(
        "{}, because {} listens only on the loopback address {address}; make it listen on 0.0.0.0:{} or {{ip}}:{}",
        attempt(route),
        route.to,
        route.port,
        route.port
    ))
}

/// Diagnoses a target that does not listen on the dialled port, but does listen on one that was never
/// dialled.
fn wrong_port(facts: &Facts<'_>, route: &Route) -> Option<String> {
    let ports: Vec<u16> = ports_of(facts, route)?.listeners.iter().map(|address| address.port()).collect();
    let is_used = |port: &u16| facts.routes.iter().any(|other| other.to == route.to && other.port == *port);
    let unused: Vec<String> = ports.iter().filter(|port| !is_used(port)).map(u16::to_string).collect();
    let setting = if route.is_from_client() { "the client's port" } else { "the peers' addresses" };
    (!ports.contains(&route.port) && !unused.is_empty()).then(|| {
        format!(
            "{}: {} listens on port {}, but not on {}; check {setting}",
            attempt(route),
            route.to,
            listed(&unused),
            route.port
        )
    })
}

/// Finds a node or client program that dialled `localhost` on a port on which a server of the cluster
/// listens.
pub(super) fn localhost(nodes: &[String], ports: &[Ports]) -> Option<Limitation> {
    let listener = |port: &u16| {
        ports.iter().position(|other| other.listeners.iter().any(|address| address.port() == *port))
    };
    nodes.iter().zip(ports).find_map(|(node, own)| {
        let of_server = own.missing.iter().find_map(|port| {
            let peer = &nodes[listener(port)?];
            Some(format!("dialled localhost:{port}, but it is {peer} that listens on that port. {LOCALHOST_PEERS}"))
        });
        let of_client = || {
            let port = own.missing_for_client.iter().find(|port| listener(port).is_some())?;
            Some(format!(
                "has a client program that dialled localhost:{port}. A client has a machine of its own, so dial the \
                 `node_id` from `init`, as in {node}:{port}"
            ))
        };
        Some(Limitation { node: node.clone(), reason: of_server.or_else(of_client)? })
    })
}

/// The reason for a node's exit, if its last output is a usage message.
pub(super) fn usage(facts: &Facts<'_>, node: usize) -> Option<String> {
    let (lines, _) = facts.lines(node);
    let line = &lines[start_of_usage(&lines)?].text;
    Some(format!("it exited with a usage message, so check `args` of [server]: {}", quote(line.trim())))
}

/// The index of the usage message that ends a log, or of the error line directly before that message.
pub(super) fn start_of_usage(lines: &[Line]) -> Option<usize> {
    let is_heading = |line: &Line| {
        let text = line.text.trim_start_matches(|letter: char| !letter.is_alphabetic()).to_lowercase();
        text.starts_with("usage:") || text.starts_with("usage of ")
    };
    // Allow 10 ms between lines, because timestamps are rounded and the simulator may delay a thread.
    let is_last_output =
        |line: &Line| lines.last().is_some_and(|last| last.time_ns - line.time_ns <= 10_000_000);
    let heading = lines.iter().rposition(is_heading).filter(|at| is_last_output(&lines[*at]))?;
    let is_complaint = |line: &Line| COMPLAINTS.iter().any(|word| line.text.to_lowercase().contains(word));
    let complaint =
        heading.checked_sub(1).filter(|at| is_last_output(&lines[*at]) && is_complaint(&lines[*at]));
    Some(complaint.unwrap_or(heading))
}

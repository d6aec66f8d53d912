//! TCP proxies that emulate the links between machines on localhost. A proxy stops forwarding while its link
//! is cut, but keeps the connection open. As in a real partition, neither end is notified.

use std::io;

use anyhow::Result;
use glomers_simulator::network::Links;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The size of a proxy's copy buffer, in bytes.
const CHUNK: usize = 64 << 10;

/// An upper bound, in bytes, on the `CONNECT` message with which a server opens a route.
const MAX_GREETING: usize = 4 << 10;

/// The links between all machines.
pub(super) struct Network {
    machines: usize,
    cut: watch::Sender<Links>,
    /// The proxy ports for client connections, indexed by node and then by server.
    ports: Vec<Vec<u16>>,
    /// For each server, the proxy port to which the other servers connect.
    route_ports: Vec<u16>,
}

/// Two machines, of which the first connects to the second.
#[derive(Clone, Copy)]
struct Pair(usize, usize);

impl Network {
    /// Starts proxies from every node to every server, and between servers. Each node has its own machine.
    /// `servers` has each server's client port and route port.
    pub async fn lay(servers: &[(u16, u16)], nodes: usize) -> Result<Network> {
        let (cut, seen) = watch::channel(Links::none(nodes));
        let mut ports = Vec::new();
        for node in 0..nodes {
            let mut of_node = Vec::new();
            for (server, &(client_port, _)) in servers.iter().enumerate() {
                let listener = TcpListener::bind("127.0.0.1:0").await?;
                of_node.push(listener.local_addr()?.port());
                tokio::spawn(serve_node(listener, client_port, Pair(node, server % nodes), seen.clone()));
            }
            ports.push(of_node);
        }
        let mut route_ports = Vec::new();
        for (server, &(_, route_port)) in servers.iter().enumerate() {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            route_ports.push(listener.local_addr()?.port());
            let to = (route_port, server % nodes);
            tokio::spawn(serve_servers(listener, to, nodes, seen.clone()));
        }
        Ok(Network { machines: nodes, cut, ports, route_ports })
    }

    /// A node's proxy URLs for all servers, with its home server first.
    pub fn urls(&self, node: usize) -> Vec<String> {
        let ports = &self.ports[node];
        let nearest_first = (0..ports.len()).map(|after| ports[(node + after) % ports.len()]);
        nearest_first.map(|port| format!("nats://127.0.0.1:{port}")).collect()
    }

    /// The URL through which server `from` reaches server `to`. The user name tells the proxy the source
    /// machine.
    pub fn route(&self, from: usize, to: usize) -> String {
        format!("nats-route://{}:link@{}", from % self.machines, self.route_address(to))
    }

    /// The proxy address through which other servers reach `server`.
    pub fn route_address(&self, server: usize) -> String {
        format!("127.0.0.1:{}", self.route_ports[server])
    }

    /// Cuts the given links, and restores all others.
    pub fn cut(&self, links: Option<&Links>) {
        self.cut.send_replace(links.cloned().unwrap_or(Links::none(self.machines)));
    }
}

/// Proxies one node's connections to one server.
async fn serve_node(listener: TcpListener, port: u16, pair: Pair, cut: watch::Receiver<Links>) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(connect(stream, Vec::new(), port, pair, cut.clone()));
    }
}

/// Proxies the route connections to one server. Each connection's first message identifies its source
/// machine.
async fn serve_servers(
    listener: TcpListener,
    (port, machine): (u16, usize),
    machines: usize,
    cut: watch::Receiver<Links>,
) {
    while let Ok((mut stream, _)) = listener.accept().await {
        let cut = cut.clone();
        tokio::spawn(async move {
            let mut greeting = vec![0; MAX_GREETING];
            let length = stream.read(&mut greeting).await?;
            greeting.truncate(length);
            let from = machine_in(&greeting).filter(|from| *from < machines);
            let from = from
                .ok_or_else(|| io::Error::other("cannot identify the machine that opened the connection"))?;
            connect(stream, greeting, port, Pair(from, machine), cut).await
        });
    }
}

/// Parses the source machine from the user name in `CONNECT {…,"user":"1",…}`.
fn machine_in(greeting: &[u8]) -> Option<usize> {
    let text = std::str::from_utf8(greeting).ok()?;
    let (_, rest) = text.split_once(r#""user":""#)?;
    rest.split('"').next()?.parse().ok()
}

/// Connects to `port` once the link is up, and forwards bytes in both directions.
async fn connect(
    near: TcpStream,
    greeting: Vec<u8>,
    port: u16,
    Pair(near_machine, far_machine): Pair,
    mut cut: watch::Receiver<Links>,
) -> io::Result<()> {
    let is_open =
        |cut: &Links| !cut.contains(near_machine, far_machine) && !cut.contains(far_machine, near_machine);
    wait(&mut cut, is_open).await?;
    let mut far = TcpStream::connect(("127.0.0.1", port)).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    far.write_all(&greeting).await?;
    let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
    // When either direction closes, close the other too.
    tokio::select! {
        done = carry(from_near, to_far, Pair(near_machine, far_machine), cut.clone()) => done,
        done = carry(from_far, to_near, Pair(far_machine, near_machine), cut) => done,
    }
}

async fn carry(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    Pair(src, dest): Pair,
    mut cut: watch::Receiver<Links>,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK];
    loop {
        let length = from.read(&mut chunk).await?;
        wait(&mut cut, |cut| !cut.contains(src, dest)).await?;
        if length == 0 {
            return Ok(());
        }
        to.write_all(&chunk[..length]).await?;
    }
}

async fn wait(cut: &mut watch::Receiver<Links>, is_open: impl Fn(&Links) -> bool) -> io::Result<()> {
    cut.wait_for(|cut| is_open(cut)).await.map(drop).map_err(|_| io::Error::other("the run is over"))
}

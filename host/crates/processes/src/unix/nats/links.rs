//! Links between machines that are all this one: every connection from one to another goes through a port of ours, which
//! carries bytes, and holds them back while the link is cut. So nobody is told of a cut, as in a real network.

use std::io;

use anyhow::Result;
use glomers_simulator::network::Links;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Bytes carried at once.
const CHUNK: usize = 64 << 10;

/// What a server says first when it connects to another is shorter.
const MAX_GREETING: usize = 4 << 10;

/// The links between all machines.
pub(super) struct Network {
    machines: usize,
    cut: watch::Sender<Links>,
    /// By node, then by server.
    ports: Vec<Vec<u16>>,
    /// By server: where the others connect to it.
    route_ports: Vec<u16>,
}

/// Two machines, of which the first connects to the second.
#[derive(Clone, Copy)]
struct Pair(usize, usize);

impl Network {
    /// Lays links from every node to every server, and between servers. There is a machine for each node.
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

    /// Where a node finds the servers, the one of its own machine first.
    pub fn urls(&self, node: usize) -> Vec<String> {
        let ports = &self.ports[node];
        let nearest_first = (0..ports.len()).map(|after| ports[(node + after) % ports.len()]);
        nearest_first.map(|port| format!("nats://127.0.0.1:{port}")).collect()
    }

    /// Where a server finds another. The user is how the link knows who comes.
    pub fn route(&self, from: usize, to: usize) -> String {
        format!("nats-route://{}:link@{}", from % self.machines, self.route_address(to))
    }

    /// Where servers connect to this one.
    pub fn route_address(&self, server: usize) -> String {
        format!("127.0.0.1:{}", self.route_ports[server])
    }

    /// Cuts these links, and no others.
    pub fn cut(&self, links: Option<&Links>) {
        self.cut.send_replace(links.cloned().unwrap_or(Links::none(self.machines)));
    }
}

/// Carries what comes from a node to a server and back.
async fn serve_node(listener: TcpListener, port: u16, pair: Pair, cut: watch::Receiver<Links>) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(connect(stream, Vec::new(), port, pair, cut.clone()));
    }
}

/// Carries what comes from other servers. Each says first who it is.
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

/// The user in `CONNECT {…,"user":"1",…}`.
fn machine_in(greeting: &[u8]) -> Option<usize> {
    let text = std::str::from_utf8(greeting).ok()?;
    let (_, rest) = text.split_once(r#""user":""#)?;
    rest.split('"').next()?.parse().ok()
}

/// Connects to a port as soon as the link works, and carries bytes both ways.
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
    // When one way ends, so does the other.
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

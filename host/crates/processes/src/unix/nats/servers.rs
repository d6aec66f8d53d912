//! Starts, kills, pauses and resumes the NATS servers of a run.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::super::process_tree::{ProcessTree, temporary_directory};
use super::links::Network;

/// How long to wait for the servers to elect a leader.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// The ports for servers. They are below the ephemeral range, so a restarted server finds its ports still
/// free.
const PORTS: Range<u16> = 10_000..32_000;

/// The interval between readiness checks.
const INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Servers {
    program: PathBuf,
    /// Holds the configuration files, logs and JetStream data. It survives server restarts and is removed
    /// after the run.
    folder: TempDir,
    all: Vec<Server>,
}

struct Server {
    /// The port for client connections.
    port: u16,
    /// The port for connections from other servers.
    route_port: u16,
    child: Option<(Child, ProcessTree)>,
}

impl Servers {
    /// Allocates ports for `count` servers, without starting them.
    pub fn new(program: &Path, count: usize) -> Result<Servers> {
        // Hold all listeners at once, so that no port is chosen twice.
        let ports = (0..2 * count).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let ports = ports.iter().map(|port| Ok(port.local_addr()?.port())).collect::<Result<Vec<_>>>()?;
        let server = |ports: &[u16]| Server { port: ports[0], route_port: ports[1], child: None };
        let all = ports.chunks(2).map(server).collect();
        Ok(Servers { program: program.to_owned(), folder: temporary_directory()?, all })
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn port(&self, server: usize) -> u16 {
        self.all[server].port
    }

    pub fn route_port(&self, server: usize) -> u16 {
        self.all[server].route_port
    }

    /// For each server, the URLs of all servers, with its own first. These URLs bypass the proxies, so
    /// partitions do not affect them.
    pub fn urls(&self) -> Vec<Vec<String>> {
        let url = |server: usize| format!("nats://127.0.0.1:{}", self.all[server % self.len()].port);
        (0..self.len()).map(|first| (first..first + self.len()).map(url).collect()).collect()
    }

    /// Starts every stopped server, except the home servers of the nodes in `but`.
    pub fn start(&mut self, network: &Network, but: &[usize]) -> Result<()> {
        let is_due = |number: &usize| self.all[*number].child.is_none() && !self.is_home_of(*number, but);
        for number in (0..self.len()).filter(is_due).collect::<Vec<_>>() {
            let config = self.folder.path().join(format!("{}.conf", name(number)));
            fs::write(&config, self.config(number, network))?;
            let log = File::options().create(true).append(true).open(self.log(number))?;
            let mut command = Command::new(&self.program);
            command.arg("--config").arg(&config).stdin(Stdio::null());
            command.stdout(log.try_clone()?).stderr(log);
            let started = ProcessTree::spawn(&mut command, &name(number));
            let started = started.with_context(|| format!("cannot run {}", self.program.display()))?;
            self.all[number].child = Some(started);
        }
        Ok(())
    }

    /// Returns a server's configuration. JetStream syncs each write before it replies, because it could
    /// otherwise lose acknowledged writes.
    fn config(&self, number: usize, network: &Network) -> String {
        let Server { port, route_port, .. } = self.all[number];
        let (name, folder) = (name(number), self.folder.path().join(name(number)));
        let mut config = format!(
            "server_name: {name}\nlisten: \"127.0.0.1:{port}\"\n\
             jetstream {{ store_dir: {folder:?}, sync_interval: always }}\n"
        );
        if self.len() > 1 {
            let others = (0..self.len()).filter(|other| *other != number);
            let routes = others.map(|other| format!("\"{}\"", network.route(number, other)));
            let routes = routes.collect::<Vec<_>>().join(", ");
            config += &format!(
                "cluster {{ name: bench, listen: \"127.0.0.1:{route_port}\", advertise: \"{}\", no_advertise: true, \
                 pool_size: -1, routes: [{routes}] }}\n",
                network.route_address(number)
            );
        }
        config
    }

    fn log(&self, number: usize) -> PathBuf {
        self.folder.path().join(format!("{}.log", name(number)))
    }

    /// Waits until JetStream responds on every server and can create a stream.
    pub async fn await_ready(&mut self) -> Result<()> {
        let until = Instant::now() + READY_TIMEOUT;
        for number in 0..self.len() {
            let url = format!("nats://127.0.0.1:{}", self.all[number].port);
            while !is_ready(&url, self.len()).await {
                let (child, _) = self.all[number].child.as_mut().expect("it was started");
                let has_ended = child.try_wait()?.is_some();
                if has_ended || Instant::now() > until {
                    let log = fs::read_to_string(self.log(number)).unwrap_or_default();
                    let last = log.lines().last().unwrap_or("nothing");
                    bail!("the NATS server {} did not become ready; last log line: {last}", name(number));
                }
                tokio::time::sleep(INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Whether server `number` is the home server of any of `nodes`.
    fn is_home_of(&self, number: usize, nodes: &[usize]) -> bool {
        nodes.iter().any(|node| node % self.len() == number)
    }

    pub fn kill(&mut self, nodes: &[usize]) {
        for number in (0..self.len()).filter(|number| self.is_home_of(*number, nodes)).collect::<Vec<_>>() {
            self.all[number].kill();
        }
    }

    pub fn pause(&mut self, nodes: &[usize]) {
        let paused = (0..self.len()).filter(|number| self.is_home_of(*number, nodes));
        paused.for_each(|number| self.all[number].signal(Signal::STOP));
    }

    /// Resumes every server, except the home servers of the nodes in `but`.
    pub fn resume(&mut self, but: &[usize]) {
        let resumed = (0..self.len()).filter(|number| !self.is_home_of(*number, but));
        resumed.for_each(|number| self.all[number].signal(Signal::CONT));
    }
}

impl Server {
    fn signal(&self, signal: Signal) {
        if let Some((_, process_tree)) = &self.child {
            process_tree.signal(signal);
        }
    }

    fn kill(&mut self) {
        if let Some((mut child, process_tree)) = self.child.take() {
            process_tree.kill(&mut child);
        }
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        self.all.iter_mut().for_each(Server::kill);
    }
}

/// Binds a random free port in [`PORTS`].
fn free_port() -> Result<TcpListener> {
    loop {
        let port = PORTS.start + (getrandom::u32()? % PORTS.len() as u32) as u16;
        match TcpListener::bind(("127.0.0.1", port)) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            bound => return Ok(bound?),
        }
    }
}

fn name(number: usize) -> String {
    format!("s{}", number + 1)
}

/// Whether a server can reach the JetStream leader and every stream, and can create a replicated stream.
/// Creation is the last to work, because the leader cannot place replicas until it has discovered the other
/// servers.
async fn is_ready(url: &str, servers: usize) -> bool {
    let Ok(client) = async_nats::connect(url).await else { return false };
    let ask = async |subject: &str, request: Value| {
        let request = client.request(subject.to_owned(), request.to_string().into());
        let asked = tokio::time::timeout(Duration::from_secs(1), request).await;
        let answer: Value = serde_json::from_slice(&asked.ok()?.ok()?.payload).ok()?;
        answer["error"].is_null().then_some(answer)
    };
    let Some(streams) = ask("$JS.API.STREAM.NAMES", json!({})).await else { return false };
    for stream in streams["streams"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        if ask(&format!("$JS.API.STREAM.INFO.{stream}"), json!({})).await.is_none() {
            return false;
        }
    }
    let trial = json!({ "name": "trial", "subjects": ["trial"], "storage": "memory", "num_replicas": servers.min(3) });
    ask("$JS.API.STREAM.CREATE.trial", trial).await.is_some()
        && ask("$JS.API.STREAM.DELETE.trial", json!({})).await.is_some()
}

//! A cluster of local `host serve` processes that communicate through NATS servers. Node i and server i share
//! an emulated machine, and the links between machines can be cut. The test harness acts as the clients, and
//! observes the messages between nodes.
//!
//! Nodes are managed by [`Processes`], as on pipes. Each message observed on NATS is reported as a line of
//! its sender's output.

mod links;
mod servers;
mod wire;

use std::ffi::OsString;
use std::sync::Arc;

use anyhow::Result;
use glomers_nats::names::Names;
use glomers_nats::{Access, runtime};
use glomers_protocol::is_client;
use glomers_simulator::cluster::{Broker, Cluster, Delivery, Output, Written};
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::Skew;
use glomers_simulator::network::Links;
use tokio::runtime::Runtime;

use self::links::Network;
use self::servers::Servers;
use self::wire::Wire;
use super::program::{Engine, Program};
use super::{EventKind, NodeEvent, Processes, process_tree};

/// Nodes that talk over NATS.
pub struct OverNats {
    processes: Processes,
    /// The NATS infrastructure, or its setup error, which is then reported as every node's cause of death.
    machines: Result<Machines, String>,
}

struct Machines {
    wire: Arc<Wire>,
    /// The servers and links that the test manages, or `None` if it uses external servers.
    own: Option<(Servers, Network)>,
    /// Declared last so that it is dropped last, because the other fields use it.
    runtime: Runtime,
}

impl OverNats {
    /// Creates a cluster and starts its servers, but no node. `program` is `host serve` with the arguments
    /// that all nodes share.
    pub fn new(program: Program, names: Vec<String>, engine: &Engine) -> OverNats {
        // The name is random, because several runs may share servers.
        let cluster = Names::new(&format!("bench-{:08x}", getrandom::u32().unwrap_or_default()));
        let set_up = set_up(engine, names.len());
        // This starts the run's clock, so it comes after the servers' leader election, which takes seconds.
        let mut processes = Processes::new(program, names.clone());
        let machines = set_up.map(|(runtime, own, urls)| {
            for (node, slot) in processes.nodes.iter_mut().enumerate() {
                let urls = match &own {
                    Some((_, network)) => network.urls(node),
                    None => urls.clone(),
                };
                slot.arguments = arguments(&cluster, &names, node, &urls);
            }
            let listener = wire::Listener { sender: processes.sender.clone(), names: names.clone() };
            let homes = own.as_ref().map(|(servers, _)| servers.urls());
            let wire = Wire::new(&runtime, &cluster, &homes.unwrap_or_else(|| vec![urls]), &listener);
            let wire = Arc::new(wire);
            if own.is_none() {
                let wire = Arc::downgrade(&wire);
                process_tree::at_end(move || {
                    wire.upgrade().into_iter().for_each(|wire| wire.delete_buckets())
                });
            }
            Machines { wire, own, runtime }
        });
        OverNats { processes, machines: machines.map_err(|error| format!("{error:#}")) }
    }

    fn own(&mut self) -> Option<&mut (Servers, Network)> {
        self.machines.as_mut().ok()?.own.as_mut()
    }
}

type SetUp = (Runtime, Option<(Servers, Network)>, Vec<String>);

fn set_up(engine: &Engine, nodes: usize) -> Result<SetUp> {
    let runtime = runtime()?;
    Ok(match engine {
        Engine::Elsewhere(urls) => {
            runtime.block_on(Access { servers: urls.clone(), ..Access::default() }.connect())?;
            (runtime, None, urls.clone())
        }
        Engine::Own { server, count } => {
            let mut servers = Servers::new(server, *count)?;
            let ports: Vec<_> =
                (0..servers.len()).map(|server| (servers.port(server), servers.route_port(server))).collect();
            let network = runtime.block_on(Network::lay(&ports, nodes))?;
            servers.start(&network, &[])?;
            runtime.block_on(servers.await_ready())?;
            (runtime, Some((servers, network)), Vec::new())
        }
    })
}

fn arguments(cluster: &Names, names: &[String], node: usize, urls: &[String]) -> Vec<OsString> {
    let words = [
        ("--cluster", cluster.cluster().to_owned()),
        ("--node", names[node].clone()),
        ("--nodes", names.join(",")),
        ("--nats", urls.join(",")),
    ];
    words.into_iter().flat_map(|(flag, value)| [flag.into(), value.into()]).collect()
}

impl Cluster for OverNats {
    fn start(&mut self, node: usize, now_ns: u64) {
        match &self.machines {
            Ok(_) => self.processes.start(node, now_ns),
            Err(reason) => {
                let kind = EventKind::SetupFailed(reason.clone());
                self.processes.pending.push_back(NodeEvent { node, incarnation: None, kind });
            }
        }
    }

    fn kill(&mut self, node: usize) {
        self.processes.kill(node);
    }

    fn pause(&mut self, node: usize, paused: bool) {
        self.processes.pause(node, paused);
    }

    fn skew(&mut self, _node: usize, _skew: Option<Skew>, _now_ns: u64) {}

    fn swap(&mut self, _node: usize, _again: bool, _now_ns: u64) {}

    /// Sends only client messages. NATS has already delivered the messages between nodes.
    fn deliver(&mut self, node: usize, _now_ns: u64, message: Delivery<'_>) {
        if let Ok(machines) = &self.machines
            && is_client(message.src)
        {
            machines.wire.send(node, message);
        }
    }

    fn fire(&mut self, _node: usize, _now_ns: u64) {}

    fn next_alarm_ns(&mut self, _node: usize) -> Option<u64> {
        None
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        self.processes.drain(take);
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        self.processes.wait(until_ns)
    }

    fn broker(&mut self) -> Option<&mut dyn Broker> {
        Some(self)
    }

    fn written(&mut self, node: usize) -> Written {
        // Messages go over NATS, so diagnostics about stdout do not apply.
        Written { pipe: None, ..self.processes.written(node) }
    }

    fn stop(&mut self) -> Vec<Log> {
        let logs = self.processes.stop();
        if let Ok(machines) = &self.machines
            && machines.own.is_none()
        {
            machines.wire.delete_buckets();
        }
        logs
    }
}

impl Broker for OverNats {
    fn cut(&mut self, links: Option<&Links>) {
        if let Ok(machines) = &self.machines {
            machines.wire.reconnect_home();
        }
        if let Some((_, network)) = self.own() {
            network.cut(links);
        }
    }

    fn kill_servers(&mut self, nodes: &[usize]) {
        if let Some((servers, _)) = self.own() {
            servers.kill(nodes);
        }
    }

    fn restart_servers(&mut self, but: &[usize]) {
        if let Some((servers, network)) = self.own() {
            // If a server fails to restart, the cluster continues without it, as in production.
            let _ = servers.start(network, but);
        }
    }

    fn pause_servers(&mut self, nodes: &[usize]) {
        if let Some((servers, _)) = self.own() {
            servers.pause(nodes);
        }
    }

    fn resume_servers(&mut self, but: &[usize]) {
        if let Some((servers, _)) = self.own() {
            servers.resume(but);
        }
    }

    /// Waits until the servers are ready. After a full outage, they take ten seconds to elect their leaders.
    fn settle(&mut self) {
        if let Ok(Machines { own: Some((servers, _)), runtime, .. }) = &mut self.machines {
            // If the servers do not recover, the final operations reveal it.
            let _ = runtime.block_on(servers.await_ready());
        }
    }
}

//! NATS servers for tests and benches, with the configuration that people are given to copy.

use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use glomers_toolchains::Found;
use tempfile::TempDir;

use super::process::{PATIENCE, Process};

/// Who may use the servers.
pub const USER: &str = "glomers";
/// The user's password.
pub const PASSWORD: &str = "secret";

/// Servers on this machine.
pub struct Servers {
    program: Found,
    running: Vec<Option<Process>>,
    /// By server: where it listens for clients, and for other servers.
    ports: Vec<[u16; 2]>,
    /// By server: the port to which the other servers connect.
    routes: Vec<u16>,
    store: TempDir,
    config: PathBuf,
}

impl Servers {
    /// Starts one server, or several that know each other.
    pub fn start(program: Found, count: usize) -> Servers {
        Servers::with_config(program, count, include_str!("../../../docs/cluster/nats.conf"))
    }

    /// The same with another configuration.
    pub fn with_config(program: Found, count: usize, text: &str) -> Servers {
        Servers::with_routes(program, count, text, |port| port)
    }

    /// The same with proxies between the servers. `proxy` returns the port that leads to a server's route port, and
    /// the configuration must advertise `$NATS_ROUTE_PROXY`.
    pub fn with_routes(program: Found, count: usize, text: &str, proxy: impl FnMut(u16) -> u16) -> Servers {
        let store = tempfile::tempdir().unwrap();
        let config = store.path().join("nats.conf");
        // As the supplied files say, a single server has no `cluster` block.
        let text = if count == 1 { text.split("\ncluster {").next().unwrap() } else { text };
        std::fs::write(&config, text).unwrap();
        // All at once, so that no port is given out twice.
        let free: Vec<_> = (0..2 * count).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let ports: Vec<_> = free.iter().map(|port| port.local_addr().unwrap().port()).collect();
        let routes = ports.chunks(2).map(|ports| ports[1]).map(proxy).collect();
        drop(free);
        let mut servers = Servers {
            program,
            running: (0..count).map(|_| None).collect(),
            ports: ports.chunks(2).map(|ports| [ports[0], ports[1]]).collect(),
            routes,
            store,
            config,
        };
        (0..count).for_each(|number| servers.run(number));
        servers
    }

    /// Starts a server that does not run, with all that it has kept.
    pub fn run(&mut self, number: usize) {
        let ([port, route_port], name) = (self.ports[number], format!("s{}", number + 1));
        let mut command = self.program.command();
        command.env("NATS_PASSWORD", PASSWORD).arg("--config").arg(&self.config);
        command.args(["--addr", "127.0.0.1", "--port", &port.to_string(), "--name", &name]);
        command.arg("--store_dir").arg(self.store.path().join(&name));
        let routes: Vec<_> =
            self.routes.iter().map(|port| format!("nats://route:linked@127.0.0.1:{port}")).collect();
        command.env("NATS_ROUTE_PASSWORD", "linked").env("NATS_ROUTES", format!("[{}]", routes.join(",")));
        command.env("NATS_ROUTE_ADDRESS", format!("127.0.0.1:{route_port}"));
        command.env("NATS_ROUTE_PROXY", format!("127.0.0.1:{}", self.routes[number]));
        let process = Process::start(&mut command);
        let began = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(began.elapsed() < PATIENCE, "the server does not listen: {}", process.logged());
            thread::sleep(Duration::from_millis(10));
        }
        self.running[number] = Some(process);
    }

    /// Takes a server's process away from here.
    pub fn take(&mut self, number: usize) -> Process {
        self.running[number].take().expect("it runs")
    }

    /// Deletes all that a server has kept, which must not run.
    pub fn wipe(&self, number: usize) {
        std::fs::remove_dir_all(self.folder(number)).unwrap();
    }

    /// Where a server keeps its data.
    pub fn folder(&self, number: usize) -> PathBuf {
        self.store.path().join(format!("s{}", number + 1))
    }

    /// How many buckets a server keeps.
    pub fn buckets(&self, number: usize) -> usize {
        let entries = |dir: PathBuf| std::fs::read_dir(dir).into_iter().flatten().flatten();
        let accounts = entries(self.store.path().join(format!("s{}/jetstream", number + 1)));
        accounts.map(|account| entries(account.path().join("streams")).count()).sum()
    }

    /// Where clients find them.
    pub fn urls(&self) -> Vec<String> {
        self.ports.iter().map(|[port, _]| format!("nats://127.0.0.1:{port}")).collect()
    }

    /// Where other servers find this one.
    pub fn route_port(&self, number: usize) -> u16 {
        self.ports[number][1]
    }

    /// A directory for the nodes' `--data`.
    pub fn data(&self) -> PathBuf {
        self.store.path().join("data")
    }

    /// Tells a `host` where the servers are, and whom it speaks for.
    pub fn introduce(&self, host: &mut Command) {
        host.env("NATS_URL", self.urls().join(",")).env("NATS_USER", USER).env("NATS_PASSWORD", PASSWORD);
    }
}

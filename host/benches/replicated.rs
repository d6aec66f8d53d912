//! What a replicated node costs on three local NATS servers, beside a node that keeps its data in `lin-kv`.
//!
//!     cargo bench --profile dev --bench replicated
//!
//! Each figure is the median of several rounds. Servers, nodes and clients share this machine.

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use async_nats::Request;
use futures_util::future::{join, join_all};
use glomers_test_support::host_executable;
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use rustix::process::Signal;
use serde_json::{Value, json};

const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(2);
const KEYS: u64 = 100_000;

struct Bench {
    servers: Servers,
    client: Client,
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Writes 100 bytes to one of the keys.
fn write(number: u64) -> Value {
    json!({"type": "fill", "first": number * 7919 % KEYS, "keys": 1, "bytes": 100, "byte": 1})
}

impl Bench {
    /// Starts a process of the cluster `replicated` or `plain` on an empty directory.
    fn start(&self, cluster: &str, logged: &str) -> Process {
        let mut host = Command::new(host_executable());
        self.servers.introduce(&mut host);
        host.args(["serve", "--node", "n1", "--nodes", "n1", "--cluster", cluster, "--plugin"])
            .arg(plugin("registers"));
        host.arg("--data").arg(self.servers.data().join(getrandom::u64().expect("it is random").to_string()));
        let mut process = Process::start(host.args((cluster == "replicated").then_some("--replicated")));
        process.expect_logged(logged);
        process
    }

    async fn succeeds(&self, cluster: &str, body: &Value, timeout: Duration) -> bool {
        let request = Request::new().payload(body.to_string().into()).timeout(Some(timeout));
        let reply = self.client.nats.send_request(format!("{cluster}.n1"), request).await;
        reply.is_ok_and(|reply| !reply.payload.starts_with(br#"{"type":"error""#))
    }

    /// The successful requests per second of clients that each wait for their reply, until `end` is ready.
    fn throughput(
        &self,
        cluster: &str,
        clients: u64,
        body: fn(u64) -> Value,
        end: impl AsyncFnOnce(),
    ) -> f64 {
        let (began, elapsed, successes) =
            (Instant::now(), std::cell::Cell::new(None), std::cell::Cell::new(0_u64));
        let client = async |number: u64| {
            while elapsed.get().is_none() {
                let has_succeeded =
                    self.succeeds(cluster, &body(successes.get() * clients + number), 5 * ROUND).await;
                successes.set(successes.get() + u64::from(has_succeeded && elapsed.get().is_none()));
            }
        };
        let timer = async {
            end().await;
            elapsed.set(Some(began.elapsed()));
        };
        self.client.runtime.block_on(join(join_all((0..clients).map(client)), timer));
        successes.get() as f64 / elapsed.get().expect("it has ended").as_secs_f64()
    }

    fn steady(&self, cluster: &str, clients: u64, body: fn(u64) -> Value) -> f64 {
        self.throughput(cluster, clients, body, async || tokio::time::sleep(ROUND).await)
    }

    /// The seconds until the replicated node replies.
    fn outage(&self) -> f64 {
        let (began, body) = (Instant::now(), write(0));
        while !self.client.runtime.block_on(self.succeeds("replicated", &body, Duration::from_millis(100))) {
            sleep(Duration::from_millis(5));
        }
        began.elapsed().as_secs_f64()
    }

    async fn stream(&self) -> Value {
        let reply = self.client.nats.request("$JS.API.STREAM.INFO.DISK_replicated+n1", "".into()).await;
        reply.map_or(Value::Null, |reply| serde_json::from_slice(&reply.payload).expect("it is JSON"))
    }

    fn state(&self, field: &str) -> u64 {
        self.client.runtime.block_on(self.stream())["state"][field].as_u64().expect("the stream has a leader")
    }

    /// The throughput during a trim, as a share of that before it.
    fn trim(&self, clients: u64) -> f64 {
        let (steady, first) = (self.steady("replicated", clients, write), self.state("first_seq"));
        let large = json!({"type": "fill", "first": KEYS, "keys": 1, "bytes": 100_000, "byte": 1});
        // While a trim runs, an idle node appends more than its heartbeats.
        eventually("a trim", || {
            (0..5).for_each(|_| _ = self.client.request("replicated.n1", &large));
            let last = self.state("last_seq");
            sleep(Duration::from_millis(30));
            self.state("last_seq") > last + 2
        });
        let end = async || {
            while self.stream().await["state"]["first_seq"] == first {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        self.throughput("replicated", clients, write, end) / steady
    }

    /// Ends the active process, and returns the outage. A standby replaces it.
    fn take_over(&self, processes: &mut Vec<Process>, signal: Signal) -> f64 {
        let index = processes.iter().position(|it| it.logged().contains("serving")).expect("one is active");
        let (began, active) = (Instant::now(), processes.remove(index));
        active.signal(signal);
        active.wait();
        let outage = began.elapsed().as_secs_f64() + self.outage();
        processes.push(self.start("replicated", "standing by"));
        outage
    }

    /// Kills the stream's leader, and returns the outage.
    fn lose_leader(&mut self) -> f64 {
        let leader = self.client.runtime.block_on(self.stream())["cluster"]["leader"].take();
        let leader =
            leader.as_str().and_then(|name| name[1..].parse::<usize>().ok()).expect("it has a name") - 1;
        drop(self.servers.take(leader));
        let outage = self.outage();
        self.servers.run(leader);
        sleep(2 * ROUND);
        self.client = Client::connect(&self.servers);
        outage
    }
}

fn main() {
    let server =
        glomers_toolchains::nats::require("this bench needs").unwrap_or_else(|missing| panic!("{missing}"));
    let servers = Servers::start(server, 3);
    let mut bench = Bench { client: Client::connect(&servers), servers };
    let mut processes =
        Vec::from(["serving", "standing by", "standing by"].map(|it| bench.start("replicated", it)));
    let _plain = bench.start("plain", "serving");
    let increment = |_| json!({"type": "increment"});
    bench.steady("plain", 1, increment);

    println!("{:>8}{:>12}{:>12}{:>8}", "clients", "replicated", "lin-kv", "ratio");
    for clients in [1, 8, 64] {
        let rounds = [(); ROUNDS].map(|()| {
            (bench.steady("replicated", clients, write), bench.steady("plain", clients, increment))
        });
        let figure = |of: fn(&(f64, f64)) -> f64| median(rounds.iter().map(of));
        println!(
            "{clients:>8}{:>10.0}/s{:>10.0}/s{:>8.1}",
            figure(|it| it.0),
            figure(|it| it.1),
            figure(|it| it.0 / it.1)
        );
    }

    let start = |bench: &Bench| {
        let began = Instant::now();
        drop(bench.start("replicated", "standing by"));
        began.elapsed().as_secs_f64()
    };
    for first in (0..KEYS).step_by(1000) {
        bench.client.request(
            "replicated.n1",
            &json!({"type": "fill", "first": first, "keys": 1000, "bytes": 100, "byte": 1}),
        );
    }
    println!("a new standby starts with {KEYS} keys in {:.2} s", median((0..ROUNDS).map(|_| start(&bench))));
    for clients in [8, 64] {
        println!(
            "a trim keeps {:.2} of the throughput of {clients} clients",
            median((0..3).map(|_| bench.trim(clients)))
        );
    }
    for (name, signal) in [("SIGKILL", Signal::KILL), ("SIGTERM", Signal::TERM)] {
        let outages = [(); ROUNDS].map(|()| bench.take_over(&mut processes, signal));
        println!("outages after {name}: {outages:.2?} s");
    }
    let outages = [(); ROUNDS].map(|()| bench.lose_leader());
    let deposed: usize = processes.iter().map(|it| it.logged().matches("no longer active").count()).sum();
    println!(
        "outages after a kill of the stream's leader: {outages:.1?} s; {deposed} processes were deposed"
    );
}

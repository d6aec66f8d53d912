//! A rolling restart of three `lin-kv` nodes under load, on one NATS server with default settings.
//!
//!     cargo bench --bench restart
//!
//! Each node in turn is killed, stays down while every key is overwritten, and restarts. The benchmark prints how long the node
//! takes to serve a read again and the peak memory of any node, and fails if an acknowledged write is lost.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use glomers_test_support::host_executable;
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use serde_json::{Value, json};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const VALUE_BYTES: usize = 10_000;
const WRITERS: usize = 8;

/// The pause between the small writes that continue throughout.
const LOAD_INTERVAL: Duration = Duration::from_millis(10);

fn main() {
    glomers_toolchains::workspace(Path::new(env!("CARGO_MANIFEST_DIR"))).expect("the plugins compile");
    let program = glomers_toolchains::nats::require("this benchmark needs")
        .unwrap_or_else(|missing| panic!("{missing}"));
    for megabytes in [5, 50] {
        println!("{megabytes} MB");
        measure(&Servers::with_config(program.clone(), 1, ""), megabytes * 1_000_000 / VALUE_BYTES);
    }
}

fn measure(servers: &Servers, keys: usize) {
    let (client, data) = (Client::connect(servers), tempfile::tempdir().expect("a temporary directory"));
    let url = &servers.urls()[0];
    let mut acknowledged = Vec::new();
    let _nodes = thread::scope(|scope| {
        let restarts = scope.spawn(|| restart_each(url, &client, data.path(), keys));
        for key in (keys..).take_while(|_| !restarts.is_finished()) {
            if write(&client, NODES[key % NODES.len()], key, &json!(key)) {
                acknowledged.push(key);
            }
            thread::sleep(LOAD_INTERVAL);
        }
        restarts.join().expect("every node catches up")
    });
    for node in NODES {
        assert!(
            (0..keys).all(|key| read(&client, node, key) == value(key, NODES.len())),
            "{node} lost a value"
        );
        assert!(
            acknowledged.iter().all(|&key| read(&client, node, key) == key),
            "{node} lost a concurrent write"
        );
    }
    println!("  every node returns all {keys} values and {} concurrent writes", acknowledged.len());
}

fn restart_each(url: &str, client: &Client, data: &Path, keys: usize) -> Vec<Process> {
    let start = |node: &str| {
        let mut host = Command::new(host_executable());
        host.args(["serve", "--plugin", "lin-kv", "--node", node, "--nodes", &NODES.join(","), "--data"])
            .arg(data);
        Process::start(host.args(["--nats", url]))
    };
    let mut nodes = Vec::from(NODES.map(start));
    fill(client, NODES[0], keys, 0);
    for (round, node) in (1..).zip(NODES) {
        drop(nodes.remove(0));
        fill(client, NODES[round % NODES.len()], keys, round);
        let began = Instant::now();
        nodes.push(start(node));
        // A node serves a read from its own state, once that has reached the leader's commit index.
        assert!(read(client, node, keys - 1) == value(keys - 1, round), "{node} returned a stale value");
        println!("  {node} caught up in {:.1?}", began.elapsed());
        #[cfg(target_os = "linux")]
        println!(
            "  peak memory: {} MB",
            nodes.iter().map(Process::peak_memory).max().unwrap_or(0) / 1_000_000
        );
    }
    nodes
}

fn fill(client: &Client, node: &str, keys: usize, round: usize) {
    let store = |key: usize| eventually("a write", || write(client, node, key, &value(key, round)));
    thread::scope(|scope| {
        for first in 0..WRITERS {
            scope.spawn(move || (first..keys).step_by(WRITERS).for_each(store));
        }
    });
}

fn value(key: usize, round: usize) -> Value {
    format!("{key:08} {round}").repeat(VALUE_BYTES / 10).into()
}

fn write(client: &Client, node: &str, key: usize, value: &Value) -> bool {
    client.call(node, json!({"type": "write", "key": key, "value": value}))["type"] == "write_ok"
}

fn read(client: &Client, node: &str, key: usize) -> Value {
    let mut reply = Value::Null;
    eventually("a read", || {
        reply = client.call(node, json!({"type": "read", "key": key}));
        reply["type"] == "read_ok" || reply["code"] == 20
    });
    reply["value"].take()
}

//! Follows the manual's procedures for a backup, a restore and a lost disk, while clients write and record each acknowledgement.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use glomers_nats::{Access, runtime};
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::{PASSWORD, Servers, USER};
use glomers_test_support::tools;
use rustix::process::Signal;
use serde_json::json;

use super::cluster::Hosts;
use super::manual::Machine;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Sends SIGTERM to all processes, and waits for them.
pub fn stop(processes: impl IntoIterator<Item = Process>) {
    let processes = Vec::from_iter(processes);
    processes.iter().for_each(|process| process.signal(Signal::TERM));
    processes.into_iter().for_each(|process| drop(process.wait()));
}

/// A client that outlasts a restart of all servers.
pub fn reconnecting_client(servers: &Servers) -> Client {
    let (user, password) = (Some(USER.to_owned()), Some(PASSWORD.to_owned()));
    let access = Access { servers: servers.urls(), user, password, ..Access::default() };
    let runtime = runtime().unwrap();
    let (nats, _) = runtime.block_on(access.stay_connected("test")).unwrap();
    runtime.block_on(nats.flush()).unwrap();
    Client { nats, runtime }
}

pub fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if entry.path().is_dir() {
            copy_directory(&entry.path(), &to.join(entry.file_name()));
        } else {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

/// Each write stores its own number under a key of its own.
#[derive(Default)]
struct Ledger {
    next: AtomicU64,
    /// The number of each acknowledged write, and the node that acknowledged it.
    acknowledged: Mutex<Writes>,
}

type Writes = BTreeSet<(u64, &'static str)>;

impl Ledger {
    /// The acknowledged writes from number `first` on.
    fn since(&self, first: u64) -> Writes {
        self.acknowledged.lock().unwrap().range((first, "")..).copied().collect()
    }

    /// Waits until every node has acknowledged several new writes.
    #[track_caller]
    fn await_progress(&self) {
        let first = self.next.load(SeqCst);
        for node in NODES {
            eventually(node, || self.since(first).iter().filter(|write| write.1 == node).count() >= 10);
        }
    }
}

struct Cluster {
    plugin: &'static str,
    nodes: Vec<Process>,
    server: Servers,
    machines: [Machine; 3],
}

impl Cluster {
    fn start_node(&self, index: usize) -> Process {
        let data = self.machines[index].path("var/lib/glomers");
        self.server.node(NODES[index], &plugin(self.plugin), &["--data", data.to_str().unwrap()])
    }

    fn start_nodes(&mut self) {
        self.nodes = (0..NODES.len()).map(|index| self.start_node(index)).collect();
    }

    fn start(&mut self) {
        self.server.run(0);
        self.start_nodes();
    }

    fn stop(&mut self) {
        stop(self.nodes.drain(..));
        stop([self.server.take(0)]);
    }

    /// Starts a client that writes through `node` for as long as the ledger exists.
    fn start_client(&self, node: &'static str, ledger: &Arc<Ledger>) {
        let (client, ledger, plugin) =
            (reconnecting_client(&self.server), Arc::downgrade(ledger), self.plugin);
        thread::spawn(move || {
            while let Some(number) = ledger.upgrade().map(|ledger| ledger.next.fetch_add(1, SeqCst)) {
                let (request, success) = match plugin {
                    "lin-kv" => (json!({"type": "write", "key": number, "value": number}), "write_ok"),
                    _ => (json!({"type": "send", "key": number.to_string(), "msg": number}), "send_ok"),
                };
                if client.call(node, request)["type"] == success
                    && let Some(ledger) = ledger.upgrade()
                {
                    ledger.acknowledged.lock().unwrap().insert((number, node));
                }
                thread::sleep(Duration::from_millis(50));
            }
        });
    }

    /// Waits until the nodes return each of these writes, or definitely none of them.
    #[track_caller]
    fn expect(&self, nodes: &[&str], writes: &Writes, is_stored: bool) {
        let client = Client::connect(&self.server);
        assert!(!writes.is_empty());
        for (node, (number, _)) in nodes.iter().flat_map(|node| writes.iter().map(move |write| (node, write)))
        {
            eventually(&format!("write {number} on {node}"), || {
                if self.plugin == "lin-kv" {
                    let reply = client.call(node, json!({"type": "read", "key": number}));
                    return if is_stored { reply["value"] == *number } else { reply["code"] == 20 };
                }
                let reply = client.call(node, json!({"type": "poll", "offsets": {number.to_string(): 0}}));
                reply["type"] == "poll_ok"
                    && (reply["msgs"][number.to_string()][0][1] == *number) == is_stored
            });
        }
    }
}

fn follow_the_procedures(plugin: &'static str) {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let machines = [Machine::with_unit(), Machine::with_unit(), Machine::plain()];
        let store = machines[0].path("var/lib/nats");
        fs::remove_dir(&store).and_then(|()| symlink(server.folder(0), &store)).unwrap();
        let (mut cluster, ledger) =
            (Cluster { plugin, nodes: Vec::new(), server, machines }, Arc::<Ledger>::default());
        cluster.start_nodes();
        NODES.into_iter().for_each(|node| cluster.start_client(node, &ledger));
        ledger.await_progress();

        // Backup.
        cluster.stop();
        let (mut expected, after_backup) = (ledger.since(0), ledger.next.load(SeqCst));
        let backups = cluster.machines.each_ref().map(Machine::back_up);
        cluster.start();
        ledger.await_progress();

        // Restore.
        cluster.stop();
        let (undone, mut kept_from) = (ledger.since(after_backup), ledger.next.load(SeqCst));
        for (machine, backup) in cluster.machines.iter().zip(&backups) {
            machine.run("Restore", backup).unwrap();
        }
        cluster.start();
        ledger.await_progress();
        expected.extend(ledger.since(kept_from));
        cluster.expect(&["n2", "n3"], &expected, true);

        // A lost disk.
        drop(cluster.nodes.remove(0));
        if plugin == "kafka" {
            // It acknowledges before it replicates, so only the writes that the other nodes have returned must survive.
            kept_from = ledger.next.load(SeqCst);
        }
        cluster.machines[0].run("A lost disk", "").unwrap();
        cluster.nodes.push(cluster.start_node(0));
        ledger.await_progress();
        eventually("health", || output(&mut cluster.server.host(&["cluster", "status"])).status.success());

        expected.extend(ledger.since(kept_from));
        drop(ledger);
        cluster.expect(&["n1", "n2"], &expected, true);
        cluster.expect(&["n1"], &undone, false);
    });
}

#[test]
#[ignore = "suite: nats"]
fn the_procedures_keep_the_writes_of_a_raft_cluster() {
    follow_the_procedures("lin-kv");
}

#[test]
#[ignore = "suite: nats"]
fn the_procedures_keep_replicated_logs() {
    follow_the_procedures("kafka");
}

#[test]
#[ignore = "suite: nats"]
fn the_procedures_keep_the_writes_in_jetstream() {
    follow_the_procedures("kafka-lin-kv");
}

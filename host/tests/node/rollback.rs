//! Five processes that watch one file go to a crashing version of `broadcast` and back, under load.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use glomers_test_support::crashing::{Events, crashing_on};
use glomers_test_support::plugins::component;
use glomers_test_support::process::{PATIENCE, Process};
use serde_json::{Value, json};

use super::conversation::host;

const NAMES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// The processes, the network between them, and a client. A broadcast's value is its `msg_id`.
#[derive(Default)]
struct Cluster {
    nodes: BTreeMap<&'static str, Process>,
    last_id: u64,
    sent: BTreeSet<u64>,
    acknowledged: BTreeSet<u64>,
    /// The highest value that each node has acknowledged.
    newest: BTreeMap<&'static str, u64>,
    /// Each node's latest read.
    reads: BTreeMap<&'static str, BTreeSet<u64>>,
}

impl Cluster {
    fn start(file: &Path) -> Cluster {
        let mut cluster = Cluster::default();
        for name in NAMES {
            let mut node = Process::start(host().arg("--plugin").arg(file).arg("--watch"));
            let init = json!({"type": "init", "msg_id": 0, "node_id": name, "node_ids": NAMES});
            node.say(&json!({"src": "c0", "dest": name, "body": init}).to_string());
            assert!(node.hear().contains("init_ok"), "{}", node.logged());
            cluster.nodes.insert(name, node);
        }
        cluster
    }

    /// Keeps sending broadcasts and reads to every node.
    #[track_caller]
    fn load_until(&mut self, goal: &str, is_reached: impl Fn(&Cluster, &str) -> bool) {
        let began = Instant::now();
        while let Some(late) = NAMES.into_iter().find(|name| !is_reached(self, name)) {
            assert!(began.elapsed() < PATIENCE, "{late} did not {goal}:\n{}", self.nodes[late].logged());
            for name in NAMES {
                let value = self.last_id + 1;
                self.sent.insert(value);
                self.request(name, json!({"type": "broadcast", "message": value}));
                self.request(name, json!({"type": "read"}));
                sleep(Duration::from_millis(10));
                NAMES.into_iter().for_each(|name| self.route_output_of(name));
            }
        }
    }

    /// This takes a message, a sync and a timer on every node, so none of the crashing versions can do it.
    #[track_caller]
    fn expect_every_value(&mut self) {
        let earlier = self.last_id;
        self.load_until("acknowledge a value", |cluster, name| cluster.newest.get(name) > Some(&earlier));
        let values = self.acknowledged.clone();
        self.load_until("read every value", |cluster, name| {
            cluster.reads.get(name).is_some_and(|read| read.is_superset(&values))
        });
    }

    fn request(&mut self, name: &str, mut body: Value) {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.nodes.get_mut(name).unwrap().say(&json!({"src": "c1", "dest": name, "body": body}).to_string());
    }

    fn route_output_of(&mut self, name: &'static str) {
        for line in self.nodes.get_mut(name).unwrap().available_lines() {
            let message: Value = serde_json::from_str(&line).unwrap();
            match self.nodes.get_mut(message["dest"].as_str().unwrap()) {
                Some(peer) => peer.say(&line),
                None => self.check_reply(name, &message["body"]),
            }
        }
    }

    fn check_reply(&mut self, name: &'static str, reply: &Value) {
        match reply["type"].as_str().unwrap() {
            "broadcast_ok" => {
                let value = reply["in_reply_to"].as_u64().unwrap();
                assert!(self.acknowledged.insert(value), "{name} acknowledged {value} twice");
                self.newest.entry(name).and_modify(|newest| *newest = value.max(*newest)).or_insert(value);
            }
            "read_ok" => {
                let read: BTreeSet<u64> = serde_json::from_value(reply["messages"].clone()).unwrap();
                assert!(read.is_subset(&self.sent), "{name} invented a value: {reply}");
                // Gossip would repair a stale rollback before the last read.
                let previous = self.reads.entry(name).or_default();
                assert!(read.is_superset(previous), "{name} lost a value:\n{}", self.nodes[name].logged());
                *previous = read;
            }
            _ => assert_eq!(reply["code"], 13, "{name}: {reply}"),
        }
    }
}

#[test]
fn five_nodes_under_load_go_to_a_crashing_version_and_back_with_every_value() {
    let directory = tempfile::tempdir().unwrap();
    let (file, good) = (directory.path().join("broadcast.wasm"), component("broadcast"));
    let install = |wasm: &[u8]| {
        fs::write(file.with_extension("new"), wasm).unwrap();
        fs::rename(file.with_extension("new"), &file).unwrap();
    };
    install(&good);
    let mut cluster = Cluster::start(&file);
    cluster.expect_every_value();
    for events in [Events::MESSAGES, Events::OUTCOMES, Events::TIMERS] {
        let logged: BTreeMap<&str, usize> =
            NAMES.map(|name| (name, cluster.nodes[name].logged().len())).into();
        install(&crashing_on(&good, events));
        cluster.load_until("report the crash", |cluster, name| {
            cluster.nodes[name].logged()[logged[name]..].contains("the new plugin crashed")
        });
        install(&good);
        cluster.expect_every_value();
    }
}

//! One node in virtual time, with a disk, a key-value service, and a peer that is down at first.

use std::fs;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_protocol::Envelope;
use glomers_runtime::guest::{Level, Limits, Origin, Plugin};
use glomers_runtime::node::disk::{Disk, Memory};
use glomers_runtime::node::{Environment, Node, Otherwise, SwapOptions, Timeouts};
use glomers_test_support::root;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use crate::support::build_source;

/// A source in which a line that starts with `-` belongs to the old version, and one with `+` to the new.
pub struct Versions {
    pub old: Plugin,
    pub new: Plugin,
    source: String,
    file: &'static str,
}

impl Versions {
    pub fn build(language: &Language, suffix: &str) -> Versions {
        let path = format!("host/tests/languages/script_swaps/{}{suffix}.txt", language.name);
        let source = fs::read_to_string(root().join(path)).unwrap();
        let place = tempfile::tempdir().unwrap();
        let [old, new] = [('-', '+'), ('+', '-')].map(|(own, other)| {
            let lines = source.lines().map(|line| if line.starts_with(other) { "" } else { line });
            let lines: Vec<_> = lines.map(|line| line.trim_start_matches(own)).collect();
            let file = build_source(place.path(), "designs", language, &lines.join("\n"));
            load::plugin(&file, &fs::read(&file).unwrap(), 1).unwrap()
        });
        Versions { old, new, source, file: language.markers[0] }
    }

    /// The file and number of the line that ends with this comment.
    pub fn place(&self, comment: &str) -> String {
        let is_marked =
            |line: &str| ["//", "#"].iter().any(|sign| line.ends_with(&format!("{sign} {comment}")));
        format!("{}:{}", self.file, self.source.lines().position(is_marked).unwrap() + 1)
    }
}

pub struct World {
    now_ns: u64,
    random: u64,
    disk: Memory,
    warnings: String,
}

impl Environment for World {
    fn now_ns(&mut self) -> u64 {
        self.now_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        1_700_000_000_000_000_000 + self.now_ns
    }

    fn random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.random
    }

    fn log(&mut self, _: &str, level: Level, _: Origin, text: &str) {
        println!("  {text}");
        if matches!(level, Level::Warn | Level::Error) {
            self.warnings += text;
        }
    }

    fn disk(&mut self, _: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }
}

pub struct Rig {
    pub node: Node<World>,
    pub is_peer_up: bool,
    /// Each destination and body.
    pub sent: Vec<(String, Value)>,
    last_id: u64,
}

impl Rig {
    /// Starts a design, and adds 3 and 4. In its cache, only the 3 has expired.
    pub fn start(plugin: &Plugin, design: &str) -> Rig {
        println!("{design}");
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let settings = vec![("design".to_owned(), design.to_owned())];
        let world = World { now_ns: 0, random: 0, disk: Memory::default(), warnings: String::new() };
        let node = Node::new(plugin, world, Limits::default(), timeouts, settings).unwrap();
        let mut rig = Rig { node, is_peer_up: false, sent: Vec::new(), last_id: 0 };
        rig.request(json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
        rig.pass(300);
        rig.request(json!({"type": "add", "value": 3, "ttl": 100}));
        rig.request(json!({"type": "add", "value": 4, "ttl": 3_600_000}));
        rig.pass(450);
        rig
    }

    /// Returns the request's ID.
    pub fn request(&mut self, mut body: Value) -> u64 {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.receive("c1", &body);
        self.last_id
    }

    pub fn reply_to(&self, id: u64) -> Value {
        self.sent_to("c1").into_iter().find(|body| body["in_reply_to"] == id).expect("it has replied")
    }

    pub fn read(&mut self) -> Value {
        let id = self.request(json!({"type": "read"}));
        self.reply_to(id)
    }

    pub fn sent_to(&self, receiver: &str) -> Vec<Value> {
        self.sent.iter().filter(|(dest, _)| dest == receiver).map(|(_, body)| body.clone()).collect()
    }

    pub fn take_warnings(&mut self) -> String {
        std::mem::take(&mut self.node.environment().warnings)
    }

    /// Lets time pass until the swap has an outcome.
    pub fn swap(&mut self, plugin: &Plugin, is_forced: bool) -> Result<(), String> {
        let options = SwapOptions::default().forced(is_forced).single_attempt(true);
        let now_ns = self.now_ns();
        self.node.swap_with(now_ns, plugin, Otherwise::Refuse, options).unwrap();
        self.route();
        for _ in 0..1000 {
            if let Some(outcome) = self.node.take_swap() {
                return outcome.map(drop);
            }
            self.pass(10);
        }
        panic!("the swap has no outcome");
    }

    pub fn pass(&mut self, milliseconds: u64) {
        let end_ns = self.now_ns() + milliseconds * 1_000_000;
        while let Some(alarm_ns) = self.node.next_alarm_ns().filter(|alarm_ns| *alarm_ns <= end_ns) {
            let now_ns = alarm_ns.max(self.now_ns());
            self.node.environment().now_ns = now_ns;
            self.node.fire(now_ns).unwrap();
            self.route();
        }
        self.node.environment().now_ns = end_ns;
    }

    fn now_ns(&mut self) -> u64 {
        self.node.environment().now_ns
    }

    fn receive(&mut self, src: &str, body: &Value) {
        let (now_ns, line) = (self.now_ns(), json!({"src": src, "dest": "n1", "body": body}).to_string());
        self.node.receive(now_ns, &Envelope::parse(line.as_bytes()).unwrap()).unwrap();
        self.route();
    }

    /// Records the node's messages, and answers its calls. Every key has the value 100.
    fn route(&mut self) {
        let messages = self.node.outbox().messages();
        let messages: Vec<(String, Value)> =
            messages.map(|(dest, body)| (dest.to_owned(), serde_json::from_str(body).unwrap())).collect();
        self.node.outbox().clear();
        self.sent.extend(messages.clone());
        for (dest, body) in messages {
            if body["msg_id"].is_number() && (dest == "lin-kv" || dest == "n2" && self.is_peer_up) {
                let kind = format!("{}_ok", body["type"].as_str().unwrap());
                self.receive(&dest, &json!({"type": kind, "value": 100, "in_reply_to": body["msg_id"]}));
            }
        }
    }
}

//! A small cluster of the plugin `idioms` in virtual time, with clients, a bank, and a key-value service that
//! has no keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use glomers_protocol::Envelope;
use glomers_test_support::unstable::version_of;
use serde_json::{Value, json};

use super::super::{Node, Otherwise, SwapEvent, SwapOptions, Timeouts};
use super::{NANOS_PER_MILLI, Plugin, World, load};
use crate::guest::{Limits, Trap};

const LATENCY_MS: u64 = 10;

/// Returns one version of the `idioms` plugin. The plugin's source explains the letters.
pub fn version(letter: char) -> &'static Plugin {
    static VERSIONS: LazyLock<[Plugin; 4]> =
        LazyLock::new(|| ['A', 'B', 'C', 'D'].map(|letter| load(&version_of("idioms", letter))));
    &VERSIONS[letter as usize - 'A' as usize]
}

enum Input {
    Message(Value),
    Swap { letter: char, options: SwapOptions },
}

pub struct Cluster {
    pub nodes: Vec<Node<World>>,
    pub now_ms: u64,
    /// The scheduled inputs with the indices of their nodes, keyed by time and then by insertion order.
    queue: BTreeMap<(u64, u64), (usize, Input)>,
    queued: u64,
    /// The times at which a node has handled something.
    pub instants: BTreeSet<u64>,
    /// Messages that a node sends during this time are lost, except those to clients.
    pub outage_ms: std::ops::Range<u64>,
    /// The reply to each request, with its time.
    pub replies: BTreeMap<u64, (u64, Value)>,
    /// The amounts in the bank, by their IDs.
    pub deposits: BTreeMap<String, u64>,
    /// The types of the messages to outside receivers, except client replies, deposits and reads.
    pub outputs: Vec<String>,
    pub events: Vec<SwapEvent>,
    pub deaths: Vec<Trap>,
}

impl Cluster {
    /// Nodes of version A that have been initialised at time 0.
    pub fn new(count: usize, settings: &[(&str, &str)]) -> Cluster {
        let names: Vec<_> = (0..count).map(|index| format!("n{index}")).collect();
        let node = |index: usize| {
            let settings =
                settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
            let world = World { random: (index as u64) << 32, ..World::default() };
            Node::new(version('A'), world, Limits::default(), timeouts, settings).unwrap()
        };
        let mut cluster = Cluster {
            nodes: (0..count).map(node).collect(),
            now_ms: 0,
            queue: BTreeMap::new(),
            queued: 0,
            instants: BTreeSet::new(),
            outage_ms: 0..0,
            replies: BTreeMap::new(),
            deposits: BTreeMap::new(),
            outputs: Vec::new(),
            events: Vec::new(),
            deaths: Vec::new(),
        };
        for (index, name) in names.iter().enumerate() {
            cluster.request_at(0, index, json!({"type": "init", "node_id": name, "node_ids": names}));
        }
        cluster.run_until(0);
        cluster
    }

    fn enqueue(&mut self, at_ms: u64, node: usize, input: Input) -> u64 {
        self.queued += 1;
        self.queue.insert((at_ms, self.queued), (node, input));
        self.queued
    }

    /// Schedules a client request, and returns its ID.
    pub fn request_at(&mut self, at_ms: u64, node: usize, mut body: Value) -> u64 {
        body["msg_id"] = (self.queued + 1).into();
        self.enqueue(
            at_ms,
            node,
            Input::Message(json!({"src": "c1", "dest": format!("n{node}"), "body": body})),
        )
    }

    pub fn swap_at(&mut self, at_ms: u64, node: usize, letter: char) {
        self.enqueue(at_ms, node, Input::Swap { letter, options: SwapOptions::default() });
    }

    /// Sends a request to the first node, and returns its reply, or `null` if none arrives within five
    /// seconds.
    pub fn ask(&mut self, body: Value) -> Value {
        let request = self.request_at(self.now_ms, 0, body);
        let end_ms = self.now_ms + 5000;
        while self.now_ms < end_ms && !self.replies.contains_key(&request) {
            self.run_until(self.now_ms + 50);
        }
        self.replies.get(&request).map_or(Value::Null, |(_, body)| body.clone())
    }

    /// Requests a swap of the first node, and returns the next swap event. Panics if there is none within
    /// five seconds.
    pub fn swap(&mut self, letter: char, options: SwapOptions) -> SwapEvent {
        let (known, end_ms) = (self.events.len(), self.now_ms + 5000);
        self.enqueue(self.now_ms, 0, Input::Swap { letter, options });
        while self.now_ms < end_ms && self.events.len() == known {
            self.run_until(self.now_ms + 50);
        }
        self.events.get(known).expect("the swap has an outcome").clone()
    }

    pub fn run_until(&mut self, end_ms: u64) {
        while self.deaths.is_empty() {
            let alarms = self.nodes.iter_mut().enumerate();
            let alarm = alarms
                .filter_map(|(index, node)| Some((node.next_alarm_ns()?.div_ceil(NANOS_PER_MILLI), index)))
                .min();
            let input_ms =
                self.queue.first_key_value().map(|((at_ms, _), _)| *at_ms).filter(|at_ms| *at_ms <= end_ms);
            match (alarm.filter(|(at_ms, _)| *at_ms <= input_ms.unwrap_or(end_ms)), input_ms) {
                (Some((at_ms, node)), _) => self.handle(at_ms, node, None),
                (None, Some(at_ms)) => {
                    let (_, (node, input)) = self.queue.pop_first().unwrap();
                    self.handle(at_ms, node, Some(input));
                }
                (None, None) => break,
            }
        }
        self.now_ms = end_ms;
    }

    fn handle(&mut self, at_ms: u64, index: usize, input: Option<Input>) {
        self.now_ms = self.now_ms.max(at_ms);
        self.instants.insert(self.now_ms);
        let (node, now_ns) = (&mut self.nodes[index], self.now_ms * NANOS_PER_MILLI);
        node.environment().now_ns = now_ns;
        let outcome = match input {
            None => node.fire(now_ns),
            Some(Input::Message(line)) => {
                node.receive(now_ns, &Envelope::parse(line.to_string().as_bytes()).unwrap())
            }
            Some(Input::Swap { letter, options }) => {
                node.swap_with(now_ns, version(letter), Otherwise::Refuse, options)
            }
        };
        self.deaths.extend(outcome.err());
        self.events.extend(std::iter::from_fn(|| node.take_swap_event()));
        let lines = String::from_utf8(node.outbox().bytes().to_vec()).unwrap();
        node.outbox().clear();
        lines.lines().for_each(|line| self.route(index, serde_json::from_str(line).unwrap()));
    }

    fn route(&mut self, sender: usize, message: Value) {
        let (dest, body) = (message["dest"].as_str().unwrap(), &message["body"]);
        if dest == "c1" {
            let earlier =
                self.replies.insert(body["in_reply_to"].as_u64().unwrap(), (self.now_ms, body.clone()));
            return assert_eq!(earlier, None, "a request got two replies");
        }
        if self.outage_ms.contains(&self.now_ms) {
            return;
        }
        let mut reply = match (dest.strip_prefix('n'), body["type"].as_str().unwrap()) {
            (Some(index), _) => {
                self.enqueue(
                    self.now_ms + LATENCY_MS,
                    index.parse().unwrap(),
                    Input::Message(message.clone()),
                );
                return;
            }
            (None, "deposit") => {
                self.deposits.insert(body["id"].to_string(), body["amount"].as_u64().unwrap());
                json!({"type": "deposit_ok"})
            }
            (None, "read") => json!({"type": "error", "code": 20}),
            (None, other) => {
                self.outputs.push(other.to_owned());
                json!({"type": format!("{other}_ok")})
            }
        };
        if body["msg_id"].is_u64() {
            reply["in_reply_to"] = body["msg_id"].clone();
            let reply = json!({"src": dest, "dest": message["src"], "body": reply});
            self.enqueue(self.now_ms + 2 * LATENCY_MS, sender, Input::Message(reply));
        }
    }
}

//! A correct broadcast node that also sends needless traffic. The first argument selects the traffic that each broadcast starts.
//! Some of it never ends, and some is only wasteful.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use rust_programs::{reply, requests};
use serde_json::{Value, json};

#[derive(Default)]
struct Node {
    design: String,
    id: String,
    peers: Vec<String>,
    values: BTreeSet<u64>,
    /// How often the node has seen a `rumor` or a refusal for each value.
    counts: BTreeMap<u64, u64>,
    /// The values that are sent again at each tick.
    retries: Vec<u64>,
    /// The requests to services, by their IDs.
    calls: Vec<Value>,
}

impl Node {
    fn send(&self, dest: &str, body: Value) {
        println!("{}", json!({"src": self.id, "dest": dest, "body": body}));
    }

    fn send_to_all(&self, but: &str, body: Value) {
        self.peers.iter().filter(|peer| *peer != but).for_each(|peer| self.send(peer, body.clone()));
    }

    fn call(&mut self, dest: &str, mut body: Value) {
        body["msg_id"] = self.calls.len().into();
        self.calls.push(body.clone());
        self.send(dest, body);
    }

    fn count(&mut self, value: u64) -> u64 {
        *self.counts.entry(value).and_modify(|count| *count += 1).or_insert(1)
    }

    fn start(&mut self, value: u64) {
        let (peer, is_first) = (self.peers[0].clone(), self.values.len() == 1);
        match self.design.as_str() {
            "errors" => self.call(&peer, json!({"type": "unknown"})),
            "ping-pong" => self.send_to_all("", json!({"type": "ping"})),
            "flood" | "deduplicated" | "ten-times" => {
                self.send_to_all("", json!({"type": "rumor", "value": value}))
            }
            "state-flood" => self.send_to_all("", json!({"type": "rumor", "values": self.values})),
            "ttl" if is_first => self.send_to_all("", json!({"type": "rumor", "value": value, "ttl": 8})),
            "countdown" if is_first => self.send(&peer, json!({"type": "count", "left": 30_000})),
            "quoting" => self.send(&peer, json!({"type": "complaint", "text": "no"})),
            "multiplying" | "resending" => self.retries.push(value),
            "bounded-retries" => self.call(&peer, json!({"type": "offer", "value": value})),
            "stale-cas" => {
                self.call("lin-kv", json!({"type": "cas", "key": "missing", "from": 0, "to": value}))
            }
            "contention" => self.call("lin-kv", json!({"type": "read", "key": "sum"})),
            "spin-lock" => self.call("lin-kv", cas("lock", 0, 1)),
            _ => {}
        }
    }

    fn tick(&mut self) {
        match self.design.as_str() {
            "full-state" => self.send_to_all("", json!({"type": "state", "values": self.values})),
            "rounds" if self.id == "n1" => {
                (0..2_000).for_each(|item| self.send_to_all("", json!({"type": "item", "item": item})))
            }
            "multiplying" => self.retries.extend_from_within(..),
            _ => {}
        }
        for value in &self.retries {
            self.send(&self.peers[0], json!({"type": "retry", "value": value}));
        }
    }

    fn rumor(&mut self, src: &str, body: &Value) {
        let mut body = body.clone();
        let count = self.count(body["value"].as_u64().unwrap_or_default());
        match self.design.as_str() {
            "deduplicated" if count > 1 => return,
            "ten-times" if count > 10 => return,
            "ttl" if body["ttl"] == 0 => return,
            "ttl" => body["ttl"] = (number(&body["ttl"]) - 1).into(),
            "state-flood" => body["values"] = json!(self.values),
            _ => {}
        }
        self.send_to_all(src, body);
    }

    fn answered(&mut self, src: &str, body: &Value) {
        let (request, is_error) =
            (self.calls[number(&body["in_reply_to"]) as usize].clone(), body["type"] == "error");
        let attempts = self.count(request["value"].as_u64().unwrap_or_default());
        match self.design.as_str() {
            "bounded-retries" if attempts >= 100 => {}
            "contention" if request["type"] == "read" => {
                let sum = body["value"].as_u64().unwrap_or_default();
                self.call(src, cas("sum", sum, sum + 1));
            }
            "contention" if is_error => self.call(src, json!({"type": "read", "key": "sum"})),
            "spin-lock" if !is_error && request["to"] == 1 => self.call(src, cas("lock", 1, 0)),
            "polling" => self.call(src, request),
            _ if is_error => self.call(src, request),
            _ => {}
        }
    }

    fn handle(&mut self, message: &Value) {
        let (src, body) = (message["src"].as_str().unwrap(), &message["body"]);
        match body["type"].as_str().unwrap() {
            "init" => {
                self.id = body["node_id"].as_str().unwrap().to_owned();
                self.peers = serde_json::from_value(body["node_ids"].clone()).unwrap();
                self.peers.retain(|peer| *peer != self.id);
                reply(message, json!({}));
            }
            "topology" => {
                if self.design == "polling" {
                    self.call("lin-kv", json!({"type": "read", "key": "sum"}));
                }
                reply(message, json!({}));
            }
            "read" => reply(message, json!({"messages": self.values})),
            "broadcast" => {
                self.values.insert(number(&body["message"]));
                self.send_to_all("", json!({"type": "value", "value": body["message"]}));
                self.start(number(&body["message"]));
                reply(message, json!({}));
            }
            "value" => _ = self.values.insert(number(&body["value"])),
            "rumor" => self.rumor(src, body),
            "ping" => self.send(src, json!({"type": "pong"})),
            "pong" => self.send(src, json!({"type": "ping"})),
            "count" if body["left"] != 0 => {
                self.send(src, json!({"type": "count", "left": number(&body["left"]) - 1}))
            }
            "complaint" => self.send(src, json!({"type": "complaint", "text": body.to_string()})),
            "item" => self.send(src, json!({"type": "thanks"})),
            "count" | "state" | "retry" | "thanks" => {}
            _ if self.design != "errors" && body.get("in_reply_to").is_some() => self.answered(src, body),
            _ => {
                let text = format!("cannot handle message {}", body["msg_id"]);
                self.call(
                    src,
                    json!({"type": "error", "code": 10, "text": text, "in_reply_to": body["msg_id"]}),
                );
            }
        }
    }
}

fn cas(key: &str, from: u64, to: u64) -> Value {
    json!({"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": true})
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}

fn main() {
    let mut node = Node { design: std::env::args().nth(1).unwrap(), ..Node::default() };
    let period = match node.design.as_str() {
        "full-state" => Duration::from_millis(10),
        "multiplying" | "resending" => Duration::from_millis(100),
        "rounds" => Duration::from_secs(4),
        _ => return requests().for_each(|message| node.handle(&message)),
    };
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || requests().try_for_each(|message| sender.send(message)));
    let mut next_tick = Instant::now() + period;
    loop {
        match receiver.recv_timeout(next_tick.saturating_duration_since(Instant::now())) {
            Ok(message) => node.handle(&message),
            Err(mpsc::RecvTimeoutError::Disconnected) => return,
            Err(mpsc::RecvTimeoutError::Timeout) => {
                next_tick += period;
                node.tick();
            }
        }
    }
}

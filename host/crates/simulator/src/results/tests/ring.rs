//! A cluster of small models of nodes. Each is one function, and knows the next node of a ring.

use serde_json::{Value, json};

use crate::cluster::{Cluster, Death, Delivery, Output, SwapIncident, Written};
use crate::log::Log;
use crate::nemesis::Skew;
use crate::results::Results;
use crate::{Run, Test};

pub const SECOND_NS: u64 = 1_000_000_000;

/// Handles a message other than `init`. A timer arrives as a `tick`.
pub type Handler = fn(&mut Node, &Message);

#[derive(Clone)]
pub struct Message {
    pub src: String,
    pub body: Value,
}

impl Message {
    pub fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap()
    }
}

#[derive(Default)]
pub struct Node {
    pub name: String,
    pub next: String,
    pub now_ns: u64,
    pub alarm_ns: Option<u64>,
    pub last_id: u64,
    pub late_replies: u64,
    pub death: Option<Death>,
    pub swap_incident: Option<SwapIncident>,
    pub state: Value,
    pub open: Vec<Message>,
    pub output: Vec<(String, Value)>,
}

impl Node {
    pub fn call(&mut self, dest: &str, mut body: Value) {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.output.push((dest.to_owned(), body));
    }

    pub fn ask_next(&mut self) {
        self.call(&self.next.clone(), json!({"type": "ask"}));
    }

    pub fn reply(&mut self, to: &Message) {
        let body = json!({"type": format!("{}_ok", to.kind()), "in_reply_to": to.body["msg_id"], "echo": to.body["echo"]});
        self.output.push((to.src.clone(), body));
    }

    /// Replies with `body`. The reply's type is `error` if `body` has a `code`, and `…_ok` otherwise.
    pub fn reply_with(&mut self, to: &Message, mut body: Value) {
        body["type"] =
            if body["code"].is_null() { format!("{}_ok", to.kind()) } else { "error".to_owned() }.into();
        body["in_reply_to"] = to.body["msg_id"].clone();
        self.output.push((to.src.clone(), body));
    }

    /// Queues a request for a lock that is never released. Returns true only for the first request.
    pub fn lock(&mut self, message: &Message) -> bool {
        self.open.push(message.clone());
        self.open.len() == 1
    }

    pub fn tick_in(&mut self, duration_ns: u64) {
        self.alarm_ns.get_or_insert(self.now_ns + duration_ns);
    }
}

struct Ring(Vec<Node>, Handler);

impl Cluster for Ring {
    fn start(&mut self, _node: usize, _now_ns: u64) {}
    fn kill(&mut self, _node: usize) {}
    fn pause(&mut self, _node: usize, _paused: bool) {}
    fn skew(&mut self, _node: usize, _skew: Option<Skew>, _now_ns: u64) {}
    fn swap(&mut self, _node: usize, _again: bool, _now_ns: u64) {}

    fn deliver(&mut self, node: usize, now_ns: u64, Delivery { src, body, .. }: Delivery<'_>) {
        let (node, message) = (&mut self.0[node], Message { src: src.into(), body: body.parse().unwrap() });
        node.now_ns = now_ns;
        if message.kind() == "init" { node.reply(&message) } else { self.1(node, &message) }
    }

    fn fire(&mut self, node: usize, now_ns: u64) {
        if self.0[node].alarm_ns.take_if(|alarm_ns| *alarm_ns <= now_ns).is_some() {
            self.deliver(node, now_ns, Delivery { id: 0, src: "", dest: "", body: r#"{"type":"tick"}"# });
        }
    }

    fn next_alarm_ns(&mut self, node: usize) -> Option<u64> {
        self.0[node].alarm_ns
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        for (index, node) in self.0.iter_mut().enumerate() {
            for (dest, body) in node.output.drain(..) {
                take(index, Output::Message { src: &node.name, dest: &dest, body: &body.to_string() });
            }
            if let Some(death) = node.death.take() {
                take(index, Output::Death(death));
            }
        }
    }

    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        self.0
            .iter_mut()
            .enumerate()
            .filter_map(|(index, node)| Some((index, node.swap_incident.take()?)))
            .collect()
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        until_ns
    }

    fn written(&mut self, _node: usize) -> Written {
        Written::default()
    }

    fn late_replies(&mut self, node: usize) -> u64 {
        self.0[node].late_replies
    }

    fn stop(&mut self) -> Vec<Log> {
        self.0.iter().map(|_| Log::Lines(Vec::new())).collect()
    }
}

pub fn cluster(test: &Test, handler: Handler) -> impl Cluster + use<> {
    let count = test.options.nodes.len();
    let node = |index: usize| Node {
        name: format!("n{index}"),
        next: format!("n{}", (index + 1) % count),
        ..Node::default()
    };
    Ring((0..count).map(node).collect(), handler)
}

pub fn run(test: &Test, handler: Handler) -> (Run, Results) {
    let mut workload = test.workload.begin(&test.options).unwrap();
    let run = crate::run(test, &mut *workload, &mut cluster(test, handler), &mut |_| {});
    let results = Results::of(test, &*workload, &run);
    (run, results)
}

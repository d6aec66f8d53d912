//! One node in virtual time, with its clients, a peer, a key-value service and a disk, which count the effects that reach them.
//!
//! The network loses nothing, so a correct node repeats no effect. The peer `n2` acknowledges every call, and `n3` is down.

use std::collections::{BTreeMap, VecDeque};

use glomers_protocol::{Envelope, ErrorCode};
use glomers_runtime::guest::{Level, Limits, Origin, Plugin, Trap};
use glomers_runtime::node::disk::{Disk, DiskLimits};
use glomers_runtime::node::{
    Environment, Node, Otherwise, Protection, SwapEvent, SwapModel, SwapOptions, Timeouts, new_node,
};
use glomers_simulator::disks::SimulatedDisk;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const NS_PER_MS: u64 = 1_000_000;

/// The duration of a call or a sync.
const ROUND_TRIP_NS: u64 = 20 * NS_PER_MS;

/// The number of a request. It is also the value that the request stores.
pub type Id = u64;

struct Machine {
    now_ns: u64,
    random: ChaCha8Rng,
    disk: SimulatedDisk,
    log: String,
}

impl Environment for Machine {
    fn now_ns(&mut self) -> u64 {
        self.now_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.now_ns
    }

    fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    fn log(&mut self, _: &str, level: Level, origin: Origin, text: &str) {
        if level >= Level::Info && origin == Origin::Host && !text.starts_with("    at ") {
            self.log += &format!("    {} ms: {text}\n", self.now_ns / NS_PER_MS);
        }
    }

    fn disk(&mut self, _: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }
}

enum Arrival {
    Reply { src: String, body: Value },
    Synced(u64),
}

pub struct Rig {
    node: Node<Machine>,
    now_ns: u64,
    /// In the order of their times.
    arrivals: VecDeque<(u64, Arrival)>,
    last_id: Id,
    /// The IDs that `n2` and the service have applied, with repetitions. It is also the value of the service's key `log`.
    applied: Vec<Id>,
    pub replies: BTreeMap<Id, Value>,
    pub messages_to_peers: usize,
    pub swap_events: Vec<SwapEvent>,
}

impl Rig {
    pub fn start(plugin: &Plugin, model: SwapModel, settings: &[(&str, &str)]) -> Rig {
        let machine = Machine {
            now_ns: 0,
            random: ChaCha8Rng::seed_from_u64(1),
            disk: SimulatedDisk::new(DiskLimits::default()),
            log: String::new(),
        };
        let settings = settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let rules = (model, Protection::Replay);
        let mut rig = Rig {
            node: new_node(plugin, machine, Limits::default(), Timeouts::default(), settings, rules).unwrap(),
            now_ns: 0,
            arrivals: VecDeque::new(),
            last_id: 0,
            applied: Vec::new(),
            replies: BTreeMap::new(),
            messages_to_peers: 0,
            swap_events: Vec::new(),
        };
        rig.deliver(
            "c0",
            &json!({"type": "init", "msg_id": 0, "node_id": "n1", "node_ids": ["n1", "n2", "n3"]}),
        );
        rig
    }

    pub fn request(&mut self, src: &str, kind: &str) -> Id {
        self.last_id += 1;
        self.deliver(src, &json!({"type": kind, "msg_id": self.last_id, "id": self.last_id}));
        self.last_id
    }

    pub fn has_succeeded(&self, id: Id) -> bool {
        self.replies.get(&id).is_some_and(|reply| reply["type"] == "ok")
    }

    pub fn has_crash_error(&self, id: Id) -> bool {
        self.replies.get(&id).is_some_and(|reply| reply["code"] == ErrorCode::CRASH.0)
    }

    /// Requests a swap, and waits for its outcome. An error is the reason for its refusal.
    pub fn swap(&mut self, plugin: &Plugin, is_forced: bool) -> Result<(), String> {
        let (seen, options) = (self.swap_events.len(), SwapOptions::default().forced(is_forced));
        self.event(|node, now_ns| node.swap_with(now_ns, plugin, Otherwise::Refuse, options));
        for _ in 0..10_000 {
            for event in &self.swap_events[seen..] {
                match event {
                    SwapEvent::Swapped { .. } => return Ok(()),
                    SwapEvent::Refused(reason) => return Err(reason.clone()),
                    _ => {}
                }
            }
            self.wait_ms(1);
        }
        Err("the node reported no outcome".to_owned())
    }

    pub fn wait_ms(&mut self, duration_ms: u64) {
        let until_ns = self.now_ns + duration_ms * NS_PER_MS;
        loop {
            let arrival_ns = self.arrivals.front().map_or(u64::MAX, |(at_ns, _)| *at_ns);
            let next_ns = self.node.next_alarm_ns().unwrap_or(u64::MAX).min(arrival_ns);
            self.now_ns = next_ns.clamp(self.now_ns, until_ns);
            if next_ns > until_ns {
                return;
            }
            match (next_ns == arrival_ns).then(|| self.arrivals.pop_front()).flatten() {
                Some((_, Arrival::Reply { src, body })) => self.deliver(&src, &body),
                Some((_, Arrival::Synced(call))) => {
                    self.node.environment().disk.finish(call);
                    self.event(|node, now_ns| node.synced(now_ns, call));
                }
                None => self.event(Node::fire),
            }
        }
    }

    pub fn is_degraded(&self) -> bool {
        self.node.degradation().is_some()
    }

    /// The IDs that have reached the peer, the service or the disk, with repetitions.
    pub fn effects(&mut self) -> Vec<Id> {
        let stored = self.node.environment().disk.contents().read(b"log").unwrap();
        let stored: Vec<Id> = stored.map_or_else(Vec::new, |json| serde_json::from_slice(&json).unwrap());
        [&self.applied[..], &stored].concat()
    }

    /// The host's lines in the node's log.
    pub fn log(&mut self) -> &str {
        &self.node.environment().log
    }

    fn deliver(&mut self, src: &str, body: &Value) {
        let body = body.to_string();
        self.event(|node, now_ns| node.receive(now_ns, &Envelope::new(src, "n1", &body).unwrap()));
    }

    fn event(&mut self, event: impl FnOnce(&mut Node<Machine>, u64) -> Result<(), Trap>) {
        self.node.environment().now_ns = self.now_ns;
        if let Err(trap) = event(&mut self.node, self.now_ns) {
            panic!("the node died: {}\n{}", trap.reason, self.log());
        }
        self.swap_events.extend(std::iter::from_fn(|| self.node.take_swap_event()));
        let due_ns = self.now_ns + ROUND_TRIP_NS;
        let syncs = self.node.environment().disk.asked.drain(..);
        self.arrivals.extend(syncs.map(|call| (due_ns, Arrival::Synced(call))));
        let sent = self.node.outbox().messages();
        let sent: Vec<(String, Value)> =
            sent.map(|(dest, body)| (dest.to_owned(), serde_json::from_str(body).unwrap())).collect();
        self.node.outbox().clear();
        for (dest, body) in sent {
            self.messages_to_peers += usize::from(dest.starts_with('n'));
            if let Some(id) = body["in_reply_to"].as_u64() {
                assert!(self.replies.insert(id, body).is_none(), "two replies to {id}\n{}", self.log());
            } else if let (Some(mut reply), Some(call)) = (self.serve(&dest, &body), body.get("msg_id")) {
                reply["in_reply_to"] = call.clone();
                self.arrivals.push_back((due_ns, Arrival::Reply { src: dest, body: reply }));
            }
        }
    }

    fn serve(&mut self, dest: &str, body: &Value) -> Option<Value> {
        let kind = body["type"].as_str()?;
        match (dest, kind) {
            ("n2", "apply") => self.applied.extend(ids(&body["ids"])),
            ("lin-kv", "read") => return Some(json!({"type": "read_ok", "value": self.applied})),
            ("lin-kv", "write") => self.applied.extend(body["value"].as_u64()),
            ("lin-kv", "cas") if ids(&body["from"]) == self.applied => self.applied = ids(&body["to"]),
            ("lin-kv", "cas") => {
                return Some(json!({"type": "error", "code": ErrorCode::PRECONDITION_FAILED.0}));
            }
            _ => return None,
        }
        Some(json!({"type": format!("{kind}_ok")}))
    }
}

/// The IDs in a list. Go writes `null` for an empty one.
pub fn ids(list: &Value) -> Vec<Id> {
    list.as_array().into_iter().flatten().map(|id| id.as_u64().unwrap()).collect()
}

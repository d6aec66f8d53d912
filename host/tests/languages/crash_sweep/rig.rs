//! One node in virtual time, with its clients, a peer, a key-value service and a disk, which count the effects that reach them.
//!
//! The network loses nothing, so a correct node repeats no effect. The peer `n2` acknowledges every call, and `n3` is down.

use std::collections::BTreeMap;

use glomers_protocol::ErrorCode;
use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, SwapEvent, SwapOptions, Timeouts};
use glomers_test_support::driver::{Driver, Message, Network, SWAP_LIMIT_MS};
use serde_json::{Value, json};

/// The number of a request. It is also the value that the request stores.
pub type Id = u64;

#[derive(Default)]
struct Ledger {
    /// The IDs that `n2` and the service have applied, with repetitions. It is also the value of the service's key `log`.
    applied: Vec<Id>,
    replies: BTreeMap<Id, Value>,
}

impl Network for Ledger {
    const ROUND_TRIP_MS: u64 = 20;

    fn serve(&mut self, Message { dest, body, .. }: &Message) -> Option<Value> {
        if let Some(id) = body["in_reply_to"].as_u64() {
            assert!(self.replies.insert(id, body.clone()).is_none(), "two replies to {id}");
            return None;
        }
        let kind = body["type"].as_str()?;
        match (dest.as_str(), kind) {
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

pub struct Rig {
    driver: Driver<Ledger>,
    last_id: Id,
    swap_events: Vec<SwapEvent>,
}

impl Rig {
    pub fn start(plugin: &Plugin, settings: &[(&str, &str)]) -> Rig {
        let mut driver = Driver::new(plugin, Timeouts::default(), settings);
        driver.receive(
            "c0",
            &json!({"type": "init", "msg_id": 0, "node_id": "n1", "node_ids": ["n1", "n2", "n3"]}),
        );
        Rig { driver, last_id: 0, swap_events: Vec::new() }
    }

    pub fn replies(&self) -> &BTreeMap<Id, Value> {
        &self.driver.network.replies
    }

    pub fn messages_to_peers(&self) -> usize {
        self.driver.sent.iter().filter(|message| message.dest.starts_with('n')).count()
    }

    pub fn swap_events(&mut self) -> &[SwapEvent] {
        self.swap_events.extend(std::iter::from_fn(|| self.driver.node.take_swap_event()));
        &self.swap_events
    }

    pub fn request(&mut self, src: &str, kind: &str) -> Id {
        self.last_id += 1;
        self.driver.receive(src, &json!({"type": kind, "msg_id": self.last_id, "id": self.last_id}));
        self.last_id
    }

    pub fn has_succeeded(&self, id: Id) -> bool {
        self.replies().get(&id).is_some_and(|reply| reply["type"] == "ok")
    }

    pub fn has_crash_error(&self, id: Id) -> bool {
        self.replies().get(&id).is_some_and(|reply| reply["code"] == ErrorCode::CRASH.0)
    }

    /// Requests a swap, and waits for its outcome. An error is the reason for its refusal.
    pub fn swap(&mut self, plugin: &Plugin, is_forced: bool) -> Result<(), String> {
        let (seen, options) = (self.swap_events().len(), SwapOptions::default().forced(is_forced));
        self.driver
            .drive(|node, now_ns| node.swap_with(now_ns, plugin, Otherwise::Refuse, options))
            .expect("the node survives");
        for _ in 0..SWAP_LIMIT_MS {
            for event in &self.swap_events()[seen..] {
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
        self.driver.wait_for(duration_ms, |driver| {
            // The node keeps only its latest events.
            self.swap_events.extend(std::iter::from_fn(|| driver.node.take_swap_event()));
            None::<()>
        });
    }

    pub fn is_degraded(&self) -> bool {
        self.driver.node.degradation().is_some()
    }

    /// The IDs that have reached the peer, the service or the disk, with repetitions.
    pub fn effects(&mut self) -> Vec<Id> {
        let stored = self.driver.world().disk.read(b"log").unwrap();
        let stored: Vec<Id> = stored.map_or_else(Vec::new, |json| serde_json::from_slice(&json).unwrap());
        [&self.driver.network.applied[..], &stored].concat()
    }

    pub fn log(&mut self) -> String {
        self.driver.log()
    }
}

/// The IDs in a list. Go writes `null` for an empty one.
pub fn ids(list: &Value) -> Vec<Id> {
    list.as_array().into_iter().flatten().map(|id| id.as_u64().unwrap()).collect()
}

//! Clients of the plugin `registers`, which record what they see.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use async_nats::{Request, RequestErrorKind};
use glomers_test_support::nats_client::Client;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::connect;

/// The keys below this are read often, and written only by [`Load::write_rare_keys`]. A stale process would soon
/// catch up on a key that is written often.
const RARE_KEYS: u64 = 4;

#[derive(Default)]
pub struct Record {
    pub history: Vec<Value>,
    /// The IDs of the sales that were acknowledged, and of those that were definitely refused.
    pub sold: BTreeSet<u64>,
    pub refused: BTreeSet<u64>,
}

#[derive(Default)]
struct Shared {
    record: Mutex<Record>,
    /// The source of values and IDs, which also name the history's processes.
    counter: AtomicU64,
    is_over: AtomicBool,
}

pub struct Load {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<()>>,
    has_sales: bool,
}

/// Sends a request once. Returns the history's type for its outcome, and the reply.
fn ask(client: &Client, body: &Value) -> (&'static str, Value) {
    let request = Request::new().payload(body.to_string().into()).timeout(Some(Duration::from_secs(1)));
    match client.runtime.block_on(client.nats.send_request("glomers.n1", request)) {
        Ok(reply) => {
            let reply: Value = serde_json::from_slice(&reply.payload).unwrap();
            let outcome = match reply["code"].as_u64() {
                None => "ok",
                Some(20) if body["type"] == "read" => "ok",
                Some(0 | 13) => "info",
                Some(_) => "fail",
            };
            (outcome, reply)
        }
        Err(error) if error.kind() == RequestErrorKind::NoResponders => ("fail", Value::Null),
        Err(_) => ("info", Value::Null),
    }
}

impl Shared {
    fn next(&self) -> u64 {
        self.counter.fetch_add(1, SeqCst)
    }

    /// Reads a key, or writes it, or changes it if it has the value `from`. Returns the value if it is now known.
    fn operate(&self, client: &Client, f: &str, key: u64, from: u64) -> Option<u64> {
        let number = self.next();
        let (body, value) = match f {
            "read" => (json!({"type": f, "key": key}), Value::Null),
            "write" => (json!({"type": f, "key": key, "value": number}), json!(number)),
            _ => (json!({"type": f, "key": key, "from": from, "to": number}), json!([from, number])),
        };
        let note = |kind, value: &Value| {
            let entry = json!({"process": number, "type": kind, "f": f, "value": [key, value]});
            self.record.lock().unwrap().history.push(entry);
        };
        note("invoke", &value);
        let (outcome, reply) = ask(client, &body);
        note(outcome, if f == "read" { &reply["value"] } else { &value });
        if f == "read" { reply["value"].as_u64() } else { (outcome == "ok").then_some(number) }
    }

    fn sell(&self, client: &Client) {
        let id = self.next();
        match ask(client, &json!({"type": "sell", "id": id})).0 {
            "ok" => self.record.lock().unwrap().sold.insert(id),
            "fail" => self.record.lock().unwrap().refused.insert(id),
            _ => false,
        };
    }

    fn run(&self, client: &Client, mut random: ChaCha8Rng, has_sales: bool) {
        let mut seen = 0;
        while !self.is_over.load(SeqCst) {
            // The hot key changes, so that few writes with an unknown outcome share one.
            let hot = RARE_KEYS + self.counter.load(SeqCst) / 300;
            match random.random_range(0..6) {
                0 if has_sales => self.sell(client),
                1 | 2 => drop(self.operate(client, "read", random.random_range(0..RARE_KEYS), 0)),
                kind => {
                    seen = self.operate(client, ["read", "write", "cas"][kind % 3], hot, seen).unwrap_or(seen)
                }
            }
            thread::sleep(Duration::from_millis(random.random_range(0..60)));
        }
    }
}

impl Load {
    /// Starts two clients on each server. They return to that server if it restarts.
    pub fn start(urls: &[String], seed: u64, has_sales: bool) -> Load {
        let shared = Arc::<Shared>::default();
        let start = |(url, number): (&String, u64)| {
            let (client, shared) = (connect(std::slice::from_ref(url)), Arc::clone(&shared));
            thread::spawn(move || {
                shared.run(&client, ChaCha8Rng::seed_from_u64(seed << 8 | number), has_sales)
            })
        };
        let clients = urls.iter().chain(urls).zip(0..).map(start).collect();
        Load { shared, clients, has_sales }
    }

    pub fn write_rare_keys(&self, client: &Client) {
        (0..RARE_KEYS).for_each(|key| _ = self.shared.operate(client, "write", key, 0));
    }

    /// Returns when the clients have had this many more replies.
    pub fn await_replies(&self, count: usize) {
        let replies =
            || self.shared.record.lock().unwrap().history.iter().filter(|it| it["type"] == "ok").count();
        let before = replies();
        glomers_test_support::process::eventually("replies", || replies() >= before + count);
    }

    /// Makes some sales at once, if the plugin has them.
    pub fn sell(&self, client: &Client) {
        (0..5).filter(|_| self.has_sales).for_each(|_| self.shared.sell(client));
    }

    pub fn sold(&self) -> BTreeSet<u64> {
        self.shared.record.lock().unwrap().sold.clone()
    }

    pub fn finish(&mut self) -> Record {
        self.shared.is_over.store(true, SeqCst);
        self.clients.drain(..).for_each(|client| client.join().unwrap());
        std::mem::take(&mut self.shared.record.lock().unwrap())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.shared.is_over.store(true, SeqCst);
    }
}

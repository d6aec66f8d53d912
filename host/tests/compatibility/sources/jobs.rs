//! Serves `echo` while it runs protected jobs. `record.py` builds it on a release's SDK.
//!
//! Each job sends `begin`, writes two keys without a sync, calls a peer in a nested job, and sends `end`. A node that starts sends the keys on
//! its disk, so the journal shows which writes have survived a kill.
//!
//! | setting `design` | difference |
//! |---|---|
//! | `long` | Each job lasts longer than a swap waits. |
//! | `slow` | Each job lasts only a little longer than a swap waits. |
//! | `dependent` | Each job waits until another one has begun. |
//! | `uneven` | Only the first worker's jobs can crash. Those of the second last longer than a swap waits. |
//! | `follower` | An unprotected loop makes long polls. In `B`, it never sleeps between them. |
//! | `hungry` | `save` allocates 10 MiB. A job of `B` needs 20 MiB, which fits a limit of 16 MiB only if the memory of `save` is exempt. |
//!
//! The letter in [`VERSION`] is replaced in the built file. `B` and `C` panic whenever they reach the place that the setting `crash` names.
//! Only `C` and `D` save the field `steps`, so `A` cannot take over their state. They count differently, so `D` cannot finish a job of `C`.

use std::hint::black_box;
use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

static VERSION: [u8; 14] = *b"jobs-version=A";

#[derive(Default, Serialize, Deserialize)]
struct State {
    jobs: u64,
    polls: u64,
    #[serde(serialize_with = "save_with_buffer")]
    is_hungry: bool,
    #[serde(default, skip_serializing_if = "lacks_steps")]
    steps: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: Value },
    Started { keys: Vec<String> },
    Begin { job: u64 },
    Step { job: u64 },
    End { job: u64 },
    Poll { after: u64 },
}

fn version() -> u8 {
    black_box(&VERSION)[13]
}

fn lacks_steps(_: &u64) -> bool {
    version() < b'C'
}

fn allocate(mebibytes: usize) {
    black_box(Vec::<u8>::with_capacity(mebibytes << 20));
}

fn save_with_buffer<S: Serializer>(is_hungry: &bool, serializer: S) -> Result<S::Ok, S::Error> {
    if *is_hungry {
        allocate(10);
    }
    serializer.serialize_bool(*is_hungry)
}

fn setting(node: &Node<State>, name: &str) -> String {
    node.settings().get_or(name, String::new()).expect("any text is a string")
}

fn may_crash(node: &Node<State>, place: &str) {
    assert!(matches!(version(), b'A' | b'D') || setting(node, "crash") != place, "planted crash");
}

fn peer(node: &Node<State>) -> &str {
    node.peers().next().expect("the cluster has several nodes")
}

async fn run_job(node: &Node<State>, worker: usize) {
    node.state().jobs += 1;
    node.state().steps += if version() == b'D' { 2 } else { 1 };
    let job = node.state().jobs;
    node.send(peer(node), &Request::Begin { job });
    if node.state().is_hungry && version() == b'B' {
        allocate(20);
    }
    for account in ["debit", "credit"] {
        node.disk().write(format!("{account}/{job}"), &job).expect("the disk has space");
    }
    let design = setting(node, "design");
    let is_spared = design == "uneven" && worker > 0;
    let duration_ms = match design.as_str() {
        "long" => 6000,
        "slow" => 4800,
        _ if is_spared => 6000,
        _ => 300,
    };
    node.sleep(Duration::from_millis(duration_ms)).await;
    while design == "dependent" && node.state().jobs == job {
        node.sleep(Duration::from_millis(100)).await;
    }
    if !is_spared {
        may_crash(node, "job");
    }
    let step = node.call::<Value, _>(peer(node), &Request::Step { job }).timeout(Duration::from_secs(2));
    drop(node.uninterrupted(step).await);
    node.send(peer(node), &Request::End { job });
}

async fn work(node: Node<State>, worker: usize, pause_ms: u64) {
    loop {
        node.sleep(Duration::from_millis(pause_ms)).await;
        node.uninterrupted(run_job(&node, worker)).await;
    }
}

async fn follow(node: Node<State>) {
    loop {
        let request = Request::Poll { after: node.state().polls };
        if node.call::<Value, _>(peer(&node), &request).await.is_ok() {
            node.state().polls += 1;
        }
        if version() == b'A' {
            node.sleep(Duration::from_millis(500)).await;
        }
    }
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        node.state().is_hungry = setting(node, "design") == "hungry";
        let entries = node.disk().scan_bytes("").expect("the disk is readable");
        let keys = entries.iter().map(|(key, _)| String::from_utf8_lossy(key).into_owned()).collect();
        node.send(peer(node), &Request::Started { keys });
        Self::resume(node);
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        match request {
            Request::Echo { echo } => {
                may_crash(&node, "request");
                return node.uninterrupted(async { Ok(json!({"type": "echo_ok", "echo": echo})) }).await;
            }
            Request::Poll { .. } => node.sleep(Duration::from_millis(500)).await,
            _ => {}
        }
        Ok(json!({"type": "ok"}))
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;

    fn resume(node: &Node<Self>) {
        for (worker, pause_ms) in [200, 450].into_iter().enumerate() {
            node.spawn_resident(work(node.clone(), worker, pause_ms));
        }
        if setting(node, "design") == "follower" {
            node.spawn_resident(follow(node.clone()));
        }
    }
}

guest_sdk::export!(State, migrate);

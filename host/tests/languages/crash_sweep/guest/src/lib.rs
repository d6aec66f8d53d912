//! The guest of the crash sweep, which `points.rs` describes.

use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Notify, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const EDITION: &str = "good";

#[derive(Default, Serialize, Deserialize)]
struct State {
    notes: Vec<u64>,
    done: Vec<u64>,
    queue: Vec<u64>,
    debited: u64,
    credited: u64,
    #[serde(skip)]
    is_locked: bool,
    #[serde(skip)]
    changes: Notify,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Run { id: u64 },
    Note { id: u64 },
    Crash {},
    Read {},
}

fn setting(node: &Node<State>, key: &str) -> String {
    node.settings().get_or(key, String::new()).unwrap()
}

fn fail_if_bad() {
    assert!(EDITION != "bad", "planted bug");
}

fn reach(node: &Node<State>, point: &str) {
    if setting(node, "point") == point {
        fail_if_bad();
    }
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

async fn apply(node: &Node<State>, peer: &str, ids: &[u64]) -> Result<Value> {
    node.call(peer, &json!({"type": "apply", "ids": ids})).await
}

async fn wait_until(node: &Node<State>, condition: impl Fn(&State) -> bool) {
    while !condition(&node.state()) {
        let changed = node.state().changes.changed();
        changed.await;
    }
}

async fn cas(node: &Node<State>, id: u64) {
    loop {
        let Ok(log) = node.lin_kv().read::<Vec<u64>>("log").await else { continue };
        reach(node, "after-read");
        if node.lin_kv().cas("log", &log, [&log[..], &[id]].concat()).await.is_ok() {
            return reach(node, "after-cas");
        }
    }
}

async fn relay(node: Node<State>, id: u64) {
    reach(&node, "before-call");
    while apply(&node, "n2", &[id]).await.is_err() {}
    reach(&node, "after-call");
}

async fn timeout(node: &Node<State>, id: u64) {
    if node.timeout(ms(50), apply(node, "n3", &[id])).await.is_err() {
        reach(node, "after-expiry");
    }
    while !matches!(node.timeout(ms(200), apply(node, "n2", &[id])).await, Ok(Ok(_))) {}
    reach(node, "after-call");
}

async fn transfer(node: &Node<State>, id: u64) {
    wait_until(node, |state| !state.is_locked).await;
    node.state().is_locked = true;
    reach(node, "after-lock");
    node.state().debited += 1;
    while node.lin_kv().write("last", id).await.is_err() {}
    reach(node, "after-write");
    node.state().credited += 1;
    node.state().is_locked = false;
    node.state().changes.notify();
}

async fn run(node: &Node<State>, id: u64) -> Result<()> {
    reach(node, "request");
    match &*setting(node, "idiom") {
        "cas" => cas(node, id).await,
        "relay" => node.spawn(relay(node.clone(), id)),
        "forward" => {
            apply(node, "n2", &[id]).await?;
            reach(node, "after-call");
        }
        "flush" => node.state().queue.push(id),
        "replicate" => {
            node.state().queue.push(id);
            wait_until(node, |state| !state.queue.contains(&id)).await;
            reach(node, "after-commit");
        }
        "sync" => {
            let log: Vec<u64> = node.disk().read("log")?.unwrap_or_default();
            node.disk().write("log", &[&log[..], &[id]].concat())?;
            reach(node, "before-sync");
            node.disk().sync().await;
            reach(node, "after-sync");
        }
        "sleep" => {
            node.sleep(ms(30)).await;
            node.send("n2", &json!({"type": "apply", "ids": [id]}));
            reach(node, "after-sleep");
        }
        "timeout" => timeout(node, id).await,
        "transfer" => transfer(node, id).await,
        _ => {}
    }
    node.state().done.push(id);
    Ok(())
}

async fn flush(node: Node<State>) {
    loop {
        node.sleep(ms(200)).await;
        reach(&node, "after-sleep");
        let Some(id) = node.state().queue.first().copied() else { continue };
        if node.lin_kv().write("last", id).await.is_ok() {
            reach(&node, "after-write");
            node.state().queue.remove(0);
        }
    }
}

async fn gossip(node: Node<State>) {
    loop {
        node.sleep(ms(200)).await;
        reach(&node, "after-sleep");
        let ids = node.state().done.clone();
        if apply(&node, "n2", &ids).await.is_ok() {
            reach(&node, "after-call");
        }
    }
}

async fn replicate(node: Node<State>) {
    loop {
        node.sleep(ms(200)).await;
        reach(&node, "after-sleep");
        let ids = node.state().queue.clone();
        if !ids.is_empty() && apply(&node, "n2", &ids).await.is_ok() {
            reach(&node, "after-call");
            node.state().queue.drain(..ids.len());
            node.state().changes.notify();
        }
    }
}

async fn heartbeat(node: Node<State>) {
    loop {
        node.sleep(ms(470)).await;
        node.send("n2", &json!({"type": "heartbeat"}));
    }
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        node.spawn(heartbeat(node.clone()));
        match &*setting(node, "idiom") {
            "flush" => node.spawn(flush(node.clone())),
            "gossip" => node.spawn(gossip(node.clone())),
            "replicate" => node.spawn(replicate(node.clone())),
            _ => {}
        }
        reach(node, "start");
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        match request {
            Request::Run { id } => run(&node, id).await?,
            Request::Note { id } => {
                node.state().notes.push(id);
                if setting(&node, "diverges") == "true" {
                    node.send("n2", &json!({"type": EDITION}));
                }
            }
            Request::Crash {} => fail_if_bad(),
            Request::Read {} => return Ok(json!({"type": "ok", "state": &*node.state()})),
        }
        Ok(json!({"type": "ok"}))
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

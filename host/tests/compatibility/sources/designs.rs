//! Serves `broadcast` with the kinds of work that a swap can meet. `record.py` builds it on a release's SDK.
//!
//! | setting `design` | how values spread |
//! |---|---|
//! | `gossip` | A loop from the start hook sends all values. |
//! | `member` | The same; the start hook also writes a constant key. |
//! | `forgetful` | The same; the start hook also clears a counter. |
//! | `steps` | The same; each handler also sleeps, reads, writes and syncs. |
//! | `slow` | The same; the first value also starts a task that keeps `save` busy for 6 s. |
//! | `lazy` | The same loop, but the `topology` handler starts it. |
//! | `poller` | A loop for each peer reads its values, without a pause. |
//! | `retry` | A task for each value and peer retries its call. The state does not list these tasks. |
//! | `batch` | A loop moves new values from the state to a local variable, and retries its calls. |
//!
//! The letter in [`VERSION`] is replaced in the built file. `B` and `C` panic whenever they reach the place that the setting `crash`
//! names. Only `C` has the field `requests`, so `A` cannot take over its state.

use std::collections::BTreeSet;
use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

static VERSION: [u8; 17] = *b"designs-version=A";

const INTERVAL: Duration = Duration::from_millis(400);
const STEP: Duration = Duration::from_millis(30);

fn version() -> u8 {
    std::hint::black_box(&VERSION)[16]
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct State {
    values: BTreeSet<u64>,
    unsent: BTreeSet<u64>,
    broadcasts: u64,
    #[serde(skip_serializing_if = "lacks_requests")]
    requests: u64,
}

fn lacks_requests(_: &u64) -> bool {
    version() != b'C'
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Topology {},
    Broadcast { message: u64 },
    Gossip { values: BTreeSet<u64> },
    Read,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    TopologyOk,
    BroadcastOk,
    GossipOk,
    ReadOk { messages: BTreeSet<u64> },
}

fn setting(node: &Node<State>, name: &str) -> String {
    node.settings().get_or(name, String::new()).expect("any text is a string")
}

fn may_crash(node: &Node<State>, place: &str) {
    assert!(version() == b'A' || setting(node, "crash") != place, "planted crash");
}

async fn gossip(node: Node<State>) {
    loop {
        node.sleep(INTERVAL).await;
        may_crash(&node, "tick");
        let request = Request::Gossip { values: node.state().values.clone() };
        for peer in node.peers() {
            node.send(peer, &request);
        }
    }
}

async fn poll(node: Node<State>, peer: String) {
    loop {
        if let Ok(Response::ReadOk { messages }) = node.call(&peer, &Request::Read).await {
            may_crash(&node, "reply");
            node.state().values.extend(messages);
        }
    }
}

async fn deliver(node: Node<State>, peer: String, values: BTreeSet<u64>) {
    let request = Request::Gossip { values };
    while node.call::<IgnoredAny, _>(&peer, &request).timeout(INTERVAL).await.is_err() {
        may_crash(&node, "timeout");
        node.sleep(INTERVAL * 3).await;
        may_crash(&node, "backoff");
    }
    may_crash(&node, "reply");
}

async fn flush(node: Node<State>) {
    loop {
        node.sleep(INTERVAL).await;
        let batch = std::mem::take(&mut node.state().unsent);
        let peers: Vec<_> = node.peers().filter(|_| !batch.is_empty()).map(str::to_owned).collect();
        for peer in peers {
            deliver(node.clone(), peer, batch.clone()).await;
        }
    }
}

async fn take_steps(node: &Node<State>, value: u64) -> Result<()> {
    node.sleep(STEP).await;
    may_crash(node, "sleep");
    drop(node.lin_kv().read::<u64>("last").await);
    may_crash(node, "read");
    node.lin_kv().write("last", value).await?;
    may_crash(node, "write");
    node.disk().write("last", &value)?;
    node.disk().sync().await;
    may_crash(node, "sync");
    node.sleep(STEP).await;
    may_crash(node, "last-sleep");
    Ok(())
}

async fn broadcast(node: &Node<State>, value: u64) -> Result<()> {
    node.state().values.insert(value);
    node.state().broadcasts += 1;
    may_crash(node, "request");
    match setting(node, "design").as_str() {
        "steps" => take_steps(node, value).await?,
        "slow" if node.state().broadcasts == 1 => {
            node.spawn(node.sleep(Duration::from_secs(6)));
        }
        "batch" => node.state().unsent.extend([value]),
        "retry" => {
            for peer in node.peers() {
                node.spawn_resident(deliver(node.clone(), peer.to_owned(), [value].into()));
            }
        }
        _ => {}
    }
    Ok(())
}

impl Handler for State {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        match setting(node, "design").as_str() {
            "lazy" | "retry" => return,
            "batch" => return node.spawn_resident(flush(node.clone())),
            "poller" => {
                return node
                    .peers()
                    .for_each(|peer| node.spawn_resident(poll(node.clone(), peer.to_owned())));
            }
            "forgetful" => node.state().broadcasts = 0,
            "member" => {
                let write = node.lin_kv().write(format!("member/{}", node.id()), true);
                node.spawn_resident(async move { drop(write.await) });
            }
            _ => {}
        }
        node.spawn_resident(gossip(node.clone()));
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        node.state().requests += 1;
        Ok(match request {
            Request::Topology {} => {
                if setting(&node, "design") == "lazy" {
                    node.spawn_resident(gossip(node.clone()));
                }
                Response::TopologyOk
            }
            Request::Broadcast { message } => {
                broadcast(&node, message).await?;
                Response::BroadcastOk
            }
            Request::Gossip { values } => {
                node.state().values.extend(values);
                Response::GossipOk
            }
            Request::Read => Response::ReadOk { messages: node.state().values.clone() },
        })
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

//! Has the kinds of work that surround a state: a buffered flush, a retry loop, a forwarded request and a lock across a call.
//!
//! One build gives several versions: a test replaces the letter in [`VERSION`] in the built file.
//!
//! | letter | panics where the setting `crash` says | has the field `reads` |
//! |---|---|---|
//! | `A` | no | no |
//! | `B` | yes | no |
//! | `C` | no | yes |
//! | `D` | yes | yes |
//!
//! `crash` names a place in the code, or a time in milliseconds. The setting `start` adds a mistake to [`Handler::start`].

use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

static VERSION: [u8; 16] = *b"idioms-version=A";

fn is_version(letters: &[u8]) -> bool {
    letters.contains(&std::hint::black_box(&VERSION)[15])
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct State {
    count: u64,
    /// The additions that the bank has not acknowledged.
    buffer: u64,
    /// Their sum is zero, except during a transfer.
    accounts: (i64, i64),
    is_locked: bool,
    #[serde(skip_serializing_if = "has_no_reads")]
    reads: u64,
}

fn has_no_reads(_: &u64) -> bool {
    is_version(b"AB")
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add,
    /// Passes an `add` to the next node.
    Forward,
    Transfer {
        through: Wait,
    },
    Read,
    /// Starts a loop that `start` does not start again.
    Heartbeat,
}

/// What a transfer waits for while it holds the lock.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Wait {
    Sleep,
    Read,
    Sync,
    WriteAndSync,
}

fn setting(node: &Node<State>, name: &str) -> String {
    node.settings().get_or(name, String::new()).expect("any text is a string")
}

fn may_crash(node: &Node<State>, place: &str) {
    let crash = setting(node, "crash");
    let is_due = crash == place || crash == node.now().as_millis().to_string();
    assert!(!(is_due && is_version(b"BD")), "planted crash");
}

/// The bank ignores a repeated ID, but the ID is not in the state. A swap during the call would deposit the amount twice.
async fn flush(node: Node<State>) {
    loop {
        node.sleep(Duration::from_millis(30)).await;
        may_crash(&node, "tick");
        let (amount, id) = (node.state().buffer, node.random().to_string());
        if amount == 0 {
            continue;
        }
        let deposit = json!({"type": "deposit", "amount": amount, "id": id});
        while node.call::<Value, _>("bank", &deposit).timeout(Duration::from_millis(100)).await.is_err() {
            may_crash(&node, "timeout");
        }
        may_crash(&node, "flushed");
        node.state().buffer -= amount;
    }
}

/// A job whose only effect is a one-way message. The message depends on the version, so a correct version
/// cannot finish the job by replaying the recording of one that crashes.
async fn notify(node: Node<State>, sleeps_first: bool) {
    if sleeps_first {
        node.sleep(Duration::from_millis(50)).await;
    }
    node.send("observer", &json!({"type": "notice", "is_bad": is_version(b"BD")}));
    drop(node.lin_kv().read::<Value>("missing").await);
    may_crash(&node, "notified");
}

async fn until_unlocked(node: &Node<State>) {
    while node.state().is_locked {
        node.sleep(Duration::from_millis(7)).await;
        may_crash(node, "unlocked");
    }
}

async fn transfer(node: &Node<State>, through: Wait) {
    until_unlocked(node).await;
    node.state().is_locked = true;
    node.state().accounts.0 -= 10;
    match through {
        Wait::Sleep => node.sleep(Duration::from_millis(15)).await,
        Wait::Read => drop(node.lin_kv().read::<Value>("missing").await),
        Wait::Sync => node.disk().sync().await,
        Wait::WriteAndSync => {
            node.disk().write("transfer", &true).expect("the disk has room");
            node.disk().sync().await;
        }
    }
    may_crash(node, "transfer");
    node.state().accounts.1 += 10;
    node.state().is_locked = false;
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        match setting(node, "start").as_str() {
            "no-flush" => return,
            // A version that sends something else cannot replay the recording of another.
            "announces" => node.send("observer", &json!({"type": "started", "is_bad": is_version(b"BD")})),
            "notifies" => node.spawn_resident(notify(node.clone(), false)),
            "sleeps-and-notifies" => node.spawn_resident(notify(node.clone(), true)),
            // The flush deposits the same additions later.
            "deposits" if node.state().buffer > 0 => {
                node.send("bank", &json!({"type": "deposit", "amount": node.state().buffer, "id": node.id()}))
            }
            "clears-count" => node.state().count = 0,
            start @ ("busy" | "busy-and-clears-count") => {
                node.state().count *= u64::from(start == "busy");
                let (outer, inner) = (node.clone(), node.clone());
                node.spawn_resident(async move { outer.spawn(inner.sleep(Duration::from_millis(50))) });
            }
            "resets-key" => {
                let write = node.lin_kv().write("key", u8::from(is_version(b"C")));
                node.spawn_resident(async move { drop(write.await) });
            }
            _ => {}
        }
        node.spawn_resident(flush(node.clone()));
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        may_crash(&node, "request");
        match request {
            Request::Add => {
                node.state().count += 1;
                node.state().buffer += 1;
                may_crash(&node, "add");
            }
            Request::Forward => {
                let next = &node.nodes()[(node.index() + 1) % node.nodes().len()];
                let outcome = node.call::<Value, _>(next, &json!({"type": "add"})).await;
                may_crash(&node, "forwarded");
                outcome?;
            }
            Request::Transfer { through } => transfer(&node, through).await,
            Request::Read => {
                until_unlocked(&node).await;
                let mut state = node.state();
                state.reads += 1;
                let (count, (left, right)) = (state.count, state.accounts);
                return Ok(
                    json!({"type": "ok", "count": count, "sum": left + right, "transfers": right / 10}),
                );
            }
            Request::Heartbeat => {
                let beating = node.clone();
                node.spawn_resident(async move {
                    loop {
                        beating.sleep(Duration::from_millis(100)).await;
                        beating.send("observer", &json!({"type": "heartbeat"}));
                    }
                });
            }
        }
        Ok(json!({"type": "ok"}))
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

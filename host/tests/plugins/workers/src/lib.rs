//! Each request queues one job, and the settings choose how background workers do the jobs.
//! `host/tests/languages/workers/design.rs` describes the settings.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Notify, Origin, Result, try_join_all};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A test replaces the letter in the built file.
static VERSION: [u8; 17] = *b"workers-version=A";

#[derive(Default, Serialize, Deserialize)]
struct State {
    accepted: usize,
    queues: [VecDeque<Job>; 3],
    #[serde(skip)]
    arrivals: Notify,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Job {
    id: usize,
    done: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: String },
    Apply,
    Ping,
    Note,
}

fn setting(node: &Node<State>, name: &str) -> String {
    node.settings().get_or(name, String::new()).expect("any text is a string")
}

fn number(node: &Node<State>, name: &str) -> usize {
    setting(node, name).parse().unwrap_or(0)
}

fn peer(node: &Node<State>) -> &str {
    node.peers().next().expect("there are two nodes")
}

fn is_second_version() -> bool {
    std::hint::black_box(&VERSION)[16] == b'B'
}

fn may_crash(node: &Node<State>, place: &str) {
    static PASSES: AtomicU32 = AtomicU32::new(1);
    if is_second_version() && setting(node, "crash") == place {
        assert!(PASSES.fetch_add(1, Ordering::Relaxed) as usize != number(node, "pass"), "planted crash");
    }
}

async fn sleep(node: &Node<State>, time_ms: usize) {
    node.sleep(Duration::from_millis(time_ms as u64)).await;
}

fn written(node: &Node<State>) -> Vec<String> {
    node.disk().read("labels").expect("the disk is intact").unwrap_or_default()
}

async fn take_step(node: &Node<State>, step: &str, label: &str) -> Result<()> {
    let timeout = Duration::from_millis(number(node, "timeout") as u64);
    let call = |body| node.call::<Value, _>(peer(node), &body).timeout(timeout);
    match step {
        "ping" => drop(call(json!({"type": "ping"})).await?),
        "call" => drop(call(json!({"type": "apply", "label": label})).await?),
        "cas" => node.lin_kv().cas_or_create(label, 0, 0).await?,
        "parallel" => {
            let attempt = |step| async move {
                let _ = match step {
                    "call" => call(json!({"type": "apply", "label": label})).await.map(drop),
                    _ => node.lin_kv().cas_or_create(label, 0, 0).await,
                };
                Result::<()>::Ok(())
            };
            try_join_all(["call", "cas"].map(attempt)).await?;
        }
        "send" => node.send(peer(node), &json!({"type": "note", "label": label})),
        "read" => drop(node.lin_kv().read_optional::<Value>("limit").await?),
        "write" => {
            node.disk().write("labels", &[written(node), vec![label.to_owned()]].concat())?;
            node.disk().sync().await;
        }
        _ => sleep(node, 60).await,
    }
    Ok(())
}

async fn protect_if<T>(node: &Node<State>, is_protected: bool, work: impl Future<Output = T>) -> T {
    if is_protected { node.uninterrupted(work).await } else { work.await }
}

/// Returns false if there is no job.
async fn do_job(node: &Node<State>, worker: usize) -> bool {
    protect_if(node, setting(node, "protection") != "nothing", take_steps(node, worker)).await
}

async fn take_steps(node: &Node<State>, worker: usize) -> bool {
    let Some(job) = node.state().queues[worker].front().copied() else { return false };
    let (steps, progress) = (setting(node, "steps"), setting(node, "progress"));
    let id = if setting(node, "body") == "unique" { job.id } else { 0 };
    let record = |done| node.state().queues[worker][0].done = done;
    if progress == "removed" {
        node.state().queues[worker].pop_front();
    }
    for (index, step) in steps.split('-').enumerate().skip(job.done) {
        if progress == "before" {
            record(index + 1);
        }
        let label = format!("{id}:{index}");
        let outcome =
            protect_if(node, setting(node, "protection") == "nested", take_step(node, step, &label)).await;
        if outcome.is_err() && setting(node, "failure") == "retry" {
            node.send(peer(node), &json!({"type": "note", "retried": label}));
            if progress == "removed" {
                node.state().queues[worker].push_front(job);
            }
            record(index);
            sleep(node, 100).await;
            return true;
        }
        may_crash(node, "step");
        if progress == "after" {
            record(index + 1);
        }
    }
    if progress != "removed" {
        node.state().queues[worker].pop_front();
    }
    true
}

async fn work(node: Node<State>, worker: usize) {
    let driver = setting(&node, "driver");
    loop {
        match driver.as_str() {
            "interval" | "probe" => sleep(&node, 300).await,
            "loop" => sleep(&node, 40).await,
            "poll" => drop(take_step(&node, "ping", "").await),
            _ => {}
        }
        if driver == "probe" && take_step(&node, "read", "").await.is_err() {
            continue;
        }
        while do_job(&node, worker).await && driver != "loop" && driver != "eager" {}
        let arrival = node.state().arrivals.changed();
        match driver.as_str() {
            "eager" => sleep(&node, 40).await,
            "woken" => arrival.await,
            _ => {}
        }
    }
}

async fn send_heartbeats(node: Node<State>) {
    loop {
        sleep(&node, 50).await;
        let caller = node.clone();
        node.spawn(async move { drop(take_step(&caller, "ping", "").await) });
    }
}

impl Handler for State {
    type Request = Request;
    type Response = Option<Value>;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        if is_second_version() && setting(node, "replay") == "fails" {
            node.spawn(node.sleep(Duration::from_millis(1)));
        }
        if setting(node, "traffic") == "heartbeat" {
            node.spawn(send_heartbeats(node.clone()));
        }
        (0..number(node, "workers")).for_each(|worker| node.spawn(work(node.clone(), worker)));
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Option<Value>> {
        Ok(match request {
            Request::Echo { echo } if echo == "report" => {
                node.send(peer(&node), &json!({"type": "note", "written": written(&node)}));
                Some(json!({"type": "echo_ok", "echo": echo}))
            }
            Request::Echo { echo } => {
                may_crash(&node, "request");
                let (workers, mut state) = (number(&node, "workers"), node.state());
                state.accepted += 1;
                let id = state.accepted;
                state.queues[id % workers].push_back(Job { id, done: 0 });
                state.arrivals.notify();
                Some(json!({"type": "echo_ok", "echo": echo}))
            }
            Request::Apply => {
                if number(&node, "delay") > 0 {
                    sleep(&node, number(&node, "delay")).await;
                }
                Some(json!({"type": "apply_ok"}))
            }
            Request::Ping => Some(json!({"type": "ping_ok"})),
            Request::Note => None,
        })
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

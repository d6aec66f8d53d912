//! Nodes that do too much: their test must end, and say why.

use std::time::Duration;

use guest_sdk::testing::{Cluster, Config};
use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Default, Serialize)]
struct Restless {
    heard: Vec<u64>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    /// Passed on, whether it is new or not.
    Flood,
    /// Sleeps for no time, for ever.
    Spin,
    /// Passed on once.
    Tell { news: u64 },
    /// Has the node's state grow to so many bytes of JSON.
    Hoard { bytes: usize },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    Ok,
}

impl Handler for Restless {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(Restless::default())
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        match request {
            Request::Flood => node.peers().for_each(|peer| node.send(peer, &request)),
            Request::Spin => loop {
                node.sleep(Duration::ZERO).await;
            },
            Request::Tell { news } => {
                let is_new = !node.state().heard.contains(&news);
                if is_new {
                    node.state().heard.push(news);
                    node.peers().for_each(|peer| node.send(peer, &request));
                }
            }
            Request::Hoard { bytes } => node.state().heard.resize(bytes / 2, 1),
        }
        Ok(Response::Ok)
    }
}

impl Inspect for Restless {}

fn cluster(nodes: usize, latency: Duration) -> Cluster<Restless> {
    Cluster::start(Config { nodes, latency, ..Config::default() }).expect("the nodes start")
}

const MS: Duration = Duration::from_millis(1);

#[test]
#[should_panic(expected = "nodes send each other messages without end, such as this from n")]
fn messages_that_are_always_passed_on_end_the_test() {
    let mut cluster = cluster(3, Duration::ZERO);
    cluster.send("n1", json!({"type": "flood"}));
    cluster.advance(MS);
}

#[test]
#[should_panic(expected = "nodes send each other messages without end")]
fn and_so_they_do_if_each_takes_its_time() {
    let mut cluster = cluster(3, MS);
    cluster.set_jitter(MS);
    cluster.send("n1", json!({"type": "flood"}));
    cluster.advance(1000 * MS);
}

#[test]
#[should_panic(expected = "n2 sleeps again and again, and no time passes")]
fn a_task_that_sleeps_for_no_time_ends_the_test() {
    let _ = cluster(3, Duration::ZERO).request("n2", json!({"type": "spin"}));
}

#[test]
#[ignore = "suite: rust"]
fn much_at_once_is_no_storm() {
    for latency in [Duration::ZERO, MS] {
        let mut cluster = cluster(25, latency);
        for news in 0..500 {
            cluster.send("n1", json!({"type": "tell", "news": news}));
        }
        cluster.advance(5 * MS);
        assert_eq!(cluster.node("n25").state().heard.len(), 500);
    }
}

#[test]
fn of_a_state_that_is_too_large_only_that_is_shown() {
    let mut cluster = cluster(1, Duration::ZERO);
    cluster.request("n1", json!({"type": "hoard", "bytes": 1_000_000})).unwrap();
    assert!(cluster.inspect("n1")["heard"].is_array());
    cluster.request("n1", json!({"type": "hoard", "bytes": 50_000_000})).unwrap();
    assert_eq!(cluster.inspect("n1"), "cannot be shown: its JSON is longer than 1 MiB");
}

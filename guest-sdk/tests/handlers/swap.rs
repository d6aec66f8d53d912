//! The swap of the cluster in memory, which is simpler than the host's.

use guest_sdk::testing::Cluster;
use guest_sdk::{Context, ErrorCode, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::SECOND;

#[derive(Serialize, Deserialize)]
struct Sleeper;

impl Handler for Sleeper {
    type Request = Value;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(Sleeper)
    }

    async fn handle(node: Node<Self>, _: Value, _: Origin) -> Result<Value> {
        node.spawn(node.sleep(SECOND));
        Ok(json!({"type": "sleep_ok"}))
    }
}

impl Migrate for Sleeper {
    const VERSION: u32 = 1;
}

#[test]
fn only_an_unfinished_task_refers_to_the_swap_of_the_host() {
    let mut cluster = Cluster::<Sleeper>::new(1);
    cluster.request("n1", json!({"type": "sleep"})).unwrap();
    let error = cluster.swap("n1").unwrap_err();
    assert!(
        error.code == ErrorCode::TemporarilyUnavailable && error.text.contains("--nemesis swap"),
        "{error}"
    );
    cluster.advance(2 * SECOND);
    assert_eq!(cluster.swap("n1"), Ok(()));
    cluster.kill("n1");
    assert_eq!(cluster.swap("n1").unwrap_err().text, "n1 is dead");
}

#[derive(Serialize, Deserialize)]
struct Worker;

impl Handler for Worker {
    type Request = Value;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(Worker)
    }

    fn start(node: &Node<Self>) {
        node.spawn(node.uninterrupted(node.sleep(SECOND)));
        node.spawn(node.sleep(9 * SECOND));
    }

    async fn handle(_: Node<Self>, request: Value, _: Origin) -> Result<Value> {
        Ok(request)
    }
}

impl Migrate for Worker {
    const VERSION: u32 = 1;
}

#[test]
fn a_task_of_the_start_hook_refuses_a_swap_only_inside_a_job() {
    let mut cluster = Cluster::<Worker>::new(1);
    assert_eq!(cluster.swap("n1").unwrap_err().code, ErrorCode::TemporarilyUnavailable);
    cluster.advance(2 * SECOND);
    assert_eq!(cluster.swap("n1"), Ok(()));
}

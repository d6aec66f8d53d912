//! See jobs.rs.

use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Serialize, Deserialize)]
struct State {}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Work,
    Stick,
}

async fn job(node: &Node<State>) -> Result<()> {
    node.send("n2", &json!({"type": "begin"}));
    node.sleep(Duration::from_millis(300)).await;
    let call = node.call("n2", &json!({"type": "ask"})).timeout(Duration::from_millis(1500));
    let outcome = node.uninterrupted(call).await;
    node.send("n2", &json!({"type": "end"}));
    outcome
}

async fn worker(node: Node<State>, delay_ms: u64) {
    node.sleep(Duration::from_millis(delay_ms)).await;
    loop {
        let _ = node.uninterrupted(job(&node)).await;
    }
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State {})
    }

    fn start(node: &Node<Self>) {
        for delay_ms in [100, 700, 1200] {
            node.spawn(worker(node.clone(), delay_ms));
        }
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        if let Request::Stick = request {
            node.spawn(node.uninterrupted(node.sleep(Duration::from_secs(3600)))); // stays open
            return Ok(json!({"type": "stick_ok"}));
        }
        // The timeout drops this job, which must end it.
        let endless = node.uninterrupted(std::future::pending::<()>());
        let _ = node.timeout(Duration::from_millis(20), endless).await;
        node.uninterrupted(async { Ok(json!({"type": "work_ok"})) }).await
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

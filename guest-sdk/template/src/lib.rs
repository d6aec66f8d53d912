//! `{{name}}`: an echo node. Describe your algorithm and its guarantees here.

use guest_sdk::{Context, Handler, Inspect, Json, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

/// The node's state. Reports and invariants see it as JSON, and a hot swap passes it to the new plugin.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct State {
    heard: u64,
}

/// Incoming messages. A variant's name is the message's `type`, and its fields are the other fields of the body.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: Json },
    Count,
}

/// Replies, in the same format.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    EchoOk { echo: Json },
    CountOk { count: u64 },
}

impl Handler for State {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        match request {
            // Add one arm for each message type. You can await `node.call`, `node.sleep` and the methods of `node.seq_kv()`.
            Request::Echo { echo } => {
                node.state().heard += 1;
                Ok(Response::EchoOk { echo })
            }
            Request::Count => {
                let mut state = node.state();
                state.heard += 1;
                Ok(Response::CountOk { count: state.heard })
            }
        }
    }
}

impl Inspect for State {}

impl Migrate for State {
    /// A new field gets its value from `init`. To rename or remove a field, increase this and implement `convert`.
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, inspect, migrate);

#[cfg(test)]
mod tests {
    use super::*;
    use guest_sdk::testing::Cluster;
    use serde_json::json;

    #[test]
    fn an_echo_returns_its_payload() {
        let mut cluster = Cluster::<State>::new(3);
        let reply = cluster.request("n2", json!({"type": "echo", "echo": "hello"}));
        assert_eq!(reply, Ok(json!({"type": "echo_ok", "echo": "hello"})));
    }
}

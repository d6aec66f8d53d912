//! Takes over from any plugin, and replies to `show` with the exact text that the plugin saved. `record.py` uses it to record states.

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Default, Serialize, Deserialize)]
struct State {
    saved: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Show,
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    async fn handle(node: Node<Self>, _: Request, _: Origin) -> Result<Value> {
        Ok(json!({"type": "show_ok", "text": node.state().saved}))
    }
}

impl Migrate for State {
    // No predecessor has this version, so every state goes through `convert`.
    const VERSION: u32 = u32::MAX;

    fn convert(_: &Context, _: u32, saved: &str) -> Result<Self> {
        Ok(State { saved: saved.to_owned() })
    }
}

guest_sdk::export!(State, migrate);

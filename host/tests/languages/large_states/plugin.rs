//! See large_states.rs.

use std::collections::BTreeMap;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Default, Serialize, Deserialize)]
struct State {
    map: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Grow,
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    async fn handle(node: Node<Self>, _: Request, _: Origin) -> Result<Value> {
        let map = &mut node.state().map;
        map.extend((map.len()..).take(8192).map(|index| (format!("{index:010}"), format!("{index:0112}"))));
        Ok(json!({"type": "grow_ok", "entries": map.len()}))
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

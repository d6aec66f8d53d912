//! Serves `unique-ids` with the wall clock's time in each ID. Each request also makes all peers read their clocks at the same
//! virtual time, so the IDs depend on the run model. `record.py` builds it on a release's SDK.

use std::time::{SystemTime, UNIX_EPOCH};

use guest_sdk::{Context, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};

struct State {
    count: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Generate,
    Tick,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    GenerateOk { id: String },
}

impl Handler for State {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(State { count: 0 })
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        if let Request::Generate = request {
            node.peers().for_each(|peer| node.send(peer, &Request::Tick));
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut state = node.state();
        state.count += 1;
        Ok(Response::GenerateOk { id: format!("{}-{}-{}", node.id(), state.count, now.as_nanos()) })
    }
}

guest_sdk::export!(State);

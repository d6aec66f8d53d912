//! See malformed.rs.

use guest_sdk::{Context, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};

#[derive(Default)]
struct State {
    count: u64,
    total: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { n: Option<i64> },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk { count: u64, total: u64 },
}

impl Handler for State {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    async fn handle(node: Node<Self>, Request::Add { n }: Request, _: Origin) -> Result<Response> {
        let mut state = node.state();
        state.count += 1;
        state.total += u64::try_from(n.unwrap()).unwrap();
        Ok(Response::AddOk { count: state.count, total: state.total })
    }
}

guest_sdk::export!(State);

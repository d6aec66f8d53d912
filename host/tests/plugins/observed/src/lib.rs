//! An echo server whose `inspect` builds a `json!` value, and which sends itself the iteration order of a new `HashMap` with every
//! request. With `--set shy=true`, inspection has a real side effect: the echo is wrong until the node has been inspected.
//! With `--set clocks=true`, it logs the clocks from which libraries take their seeds.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::{Instant, UNIX_EPOCH};

use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Serialize)]
struct Observed {
    echoes: u32,
    is_wrong: Cell<bool>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: String },
    Order { numbers: Vec<u8> },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    EchoOk { echo: String },
    OrderOk,
}

impl Handler for Observed {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        if context.settings.get_or("clocks", false)? {
            eprintln!("seed: {:?}", Instant::now());
            eprintln!("seed: {}", UNIX_EPOCH.elapsed().unwrap_or_default().as_micros());
        }
        Ok(Observed { echoes: 0, is_wrong: Cell::new(context.settings.get_or("shy", false)?) })
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        let Request::Echo { echo } = request else { return Ok(Response::OrderOk) };
        let numbers = (0..16).collect::<HashSet<u8>>().into_iter().collect();
        node.send("n0", &Request::Order { numbers });
        let mut state = node.state();
        state.echoes += 1;
        Ok(Response::EchoOk { echo: if state.is_wrong.get() { "wrong".to_owned() } else { echo } })
    }
}

impl Inspect for Observed {
    fn inspect(&self, _: &Context) -> impl Serialize {
        self.is_wrong.set(false);
        json!({"echoes": self.echoes})
    }
}

guest_sdk::export!(Observed, inspect);

//! An echo server with bugs that are hard to reach. Each setting enables one.
//!
//! | setting | effect |
//! |---|---|
//! | `invariant` | It declares this expression as the invariant `given`. |
//! | `capacity` | It fails an assertion after so many requests. |
//! | `depth` | It fails an assertion after so many rare payloads among its first requests. |

use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result, assert};
use serde::{Deserialize, Serialize};

/// Only these first requests can raise the level, so that steady load does not help.
const EARLY_REQUESTS: u32 = 40;

#[derive(Serialize)]
struct Guarded {
    echoes: u32,
    level: usize,
    capacity: u32,
    depth: Option<usize>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: String },
    Advance { level: String },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    EchoOk { echo: String },
    AdvanceOk,
}

impl Handler for Guarded {
    type Request = Request;
    type Response = Response;

    fn init(Context { settings, .. }: &Context) -> Result<Self> {
        let (capacity, depth) = (settings.get_or("capacity", u32::MAX)?, settings.get("depth")?);
        Ok(Guarded { echoes: 0, level: 0, capacity, depth })
    }

    fn start(node: &Node<Self>) {
        if let Ok(Some(expression)) = node.settings().get::<String>("invariant") {
            node.declare_invariants(&[("given", &expression)]);
        }
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        let Request::Echo { echo } = request else { return Ok(Response::AdvanceOk) };
        let mut state = node.state();
        state.echoes += 1;
        if state.echoes > state.capacity {
            assert::reachable!("the capacity is exceeded");
            assert::unreachable!("an overflow is mishandled");
        }
        let is_rare = ["10", "11", "12"].iter().any(|end| echo.ends_with(end));
        if let Some(depth) = state.depth.filter(|_| is_rare && state.echoes <= EARLY_REQUESTS) {
            state.level += 1;
            // Each level has a message shape of its own.
            node.send(node.id(), &Request::Advance { level: "x".repeat(state.level) });
            assert::always!(state.level < depth, "the last level is not reached");
        }
        Ok(Response::EchoOk { echo })
    }
}

impl Inspect for Guarded {}

guest_sdk::export!(Guarded, inspect);

//! Serves `unique-ids`, and `g-counter` on one node, with the failures that run model 3 treats differently. `record.py` builds it on a release's SDK.
//!
//! | setting `design` | failure |
//! |---|---|
//! | `refuses` | The first node serves only its first few requests, and after that only `read`. |
//! | `repeats` | The same, and the nodes give out each other's IDs. |
//! | `fragile` | A node crashes in one of four starts. |

use guest_sdk::{Context, Error, ErrorCode, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};

const SERVED_REQUESTS: u64 = 3;

struct State {
    count: u64,
    sum: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Generate,
    Add { delta: u64 },
    Read,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    GenerateOk { id: String },
    AddOk,
    ReadOk { value: u64 },
}

fn design(node: &Node<State>) -> String {
    node.settings().get_or("design", String::new()).expect("any text is a string")
}

impl Handler for State {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(State { count: 0, sum: 0 })
    }

    fn start(node: &Node<Self>) {
        assert!(design(node) != "fragile" || !node.random().is_multiple_of(4), "planted crash");
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        node.state().count += 1;
        let count = node.state().count;
        if node.index() == 0 && count > SERVED_REQUESTS && !matches!(request, Request::Read) {
            return Err(Error::new(ErrorCode::TemporarilyUnavailable, "planted refusal"));
        }
        Ok(match request {
            Request::Generate => {
                let prefix = if design(&node) == "repeats" { "" } else { node.id() };
                Response::GenerateOk { id: format!("{prefix}-{count}") }
            }
            Request::Add { delta } => {
                node.state().sum += delta;
                Response::AddOk
            }
            Request::Read => Response::ReadOk { value: node.state().sum },
        })
    }
}

guest_sdk::export!(State);

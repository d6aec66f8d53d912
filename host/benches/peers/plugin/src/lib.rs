//! The protocol as a plugin. It answers `echo`, because a test needs a workload.

use guest_sdk::{Context, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use std::time::Duration;

struct Beats;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Echo { echo: String },
    Beat { term: u64, commit: u64 },
    Ack { term: u64, commit: u64 },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    EchoOk { echo: String },
    Done,
}

impl Handler for Beats {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(Beats)
    }

    fn start(node: &Node<Self>) {
        let sender = node.clone();
        node.spawn(async move {
            for commit in 0.. {
                sender.sleep(Duration::from_millis(10)).await;
                for peer in sender.peers() {
                    sender.send(peer, &Request::Beat { term: 1, commit });
                }
            }
        });
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Response> {
        match request {
            Request::Echo { echo } => return Ok(Response::EchoOk { echo }),
            Request::Beat { term, commit } => node.send(origin.src(), &Request::Ack { term, commit }),
            Request::Ack { .. } => {}
        }
        Ok(Response::Done)
    }
}

guest_sdk::export!(Beats);

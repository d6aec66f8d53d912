//! A grow-only set that survives a hot swap. See host/docs/swapping.md.

use std::collections::BTreeSet;
use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Set {
    values: BTreeSet<i64>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { element: i64 },
    Read,
    Gossip { values: BTreeSet<i64> },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: BTreeSet<i64> },
}

impl Handler for Set {
    type Request = Request;
    type Response = Option<Response>;

    fn init(_: &Context) -> Result<Self> {
        Ok(Set::default())
    }

    fn start(node: &Node<Self>) {
        node.spawn(gossip(node.clone()));
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Option<Response>> {
        let set = &mut node.state().values;
        Ok(match request {
            Request::Add { element } => {
                set.insert(element);
                Some(Response::AddOk)
            }
            Request::Read => Some(Response::ReadOk { value: set.clone() }),
            Request::Gossip { values } => {
                set.extend(values);
                None
            }
        })
    }
}

async fn gossip(node: Node<Set>) {
    loop {
        node.sleep(Duration::from_secs(1)).await;
        let message = Request::Gossip { values: node.state().values.clone() };
        for peer in node.peers() {
            node.send(peer, &message);
        }
    }
}

impl Migrate for Set {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Set, migrate);

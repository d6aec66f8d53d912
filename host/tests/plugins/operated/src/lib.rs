//! A node for `unique-ids` that handles operator actions. A removed node refuses requests. With `--set reset=counter`, the
//! action `reset` has a bug: it restarts the counter, so that IDs repeat. The node logs its first timer.

use std::collections::BTreeMap;
use std::time::Duration;

use guest_sdk::{Context, Error, ErrorCode, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};

struct Operated {
    counter: u64,
    is_member: bool,
    resets_counter: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Generate,
    Operator { action: String, node: String },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    GenerateOk { id: String },
    Declare { actions: [&'static str; 3], settings: BTreeMap<&'static str, [&'static str; 2]> },
}

impl Handler for Operated {
    type Request = Request;
    type Response = Option<Message>;

    fn init(context: &Context) -> Result<Self> {
        let resets_counter = context.settings.get_or("reset", String::new())? == "counter";
        Ok(Operated { counter: 0, is_member: true, resets_counter })
    }

    fn start(node: &Node<Self>) {
        let settings = BTreeMap::from([("reset", ["nothing", "counter"])]);
        node.send("operator", &Message::Declare { actions: ["add-node", "remove-node", "reset"], settings });
        let sleeper = node.clone();
        node.spawn(async move {
            sleeper.sleep(Duration::from_millis(100)).await;
            println!("the timer fired");
        });
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Option<Message>> {
        let mut state = node.state();
        match request {
            Request::Generate if !state.is_member => {
                return Err(Error::new(ErrorCode::TemporarilyUnavailable, "not a member"));
            }
            Request::Generate => {
                state.counter += 1;
                return Ok(Some(Message::GenerateOk { id: format!("{}-{}", node.id(), state.counter) }));
            }
            Request::Operator { node: target, .. } if target != node.id() => {}
            Request::Operator { action, .. } if action == "reset" => {
                if state.resets_counter {
                    state.counter = 0;
                }
            }
            Request::Operator { action, .. } => state.is_member = action == "add-node",
        }
        Ok(None)
    }
}

guest_sdk::export!(Operated);

//! Keeps values on the disk, in the services and in its state. `record.py` builds it on a release's SDK.
//!
//! The letter in [`VERSION`] is replaced in the built file. `B` loses its notes when it loads a state.

use guest_sdk::{Context, Handler, Kv, Migrate, Node, Origin, Result};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

static VERSION: [u8; 16] = *b"keeper-version=A";

fn version() -> char {
    std::hint::black_box(&VERSION)[15].into()
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    /// Makes the state so large that a node rehearses its swap.
    padding: Vec<String>,
    #[serde(deserialize_with = "load_notes")]
    notes: Vec<u64>,
}

fn load_notes<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Vec<u64>, D::Error> {
    Vec::deserialize(from).map(|notes| if version() == 'B' { Vec::new() } else { notes })
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Put { place: String, key: Value, value: Value },
    Get { place: String, key: Value },
    Timestamp,
    Grow { count: usize },
    Note { value: u64 },
}

fn service(node: &Node<State>, name: &str) -> Kv {
    match name {
        "lin-kv" => node.lin_kv(),
        "seq-kv" => node.seq_kv(),
        _ => node.lww_kv(),
    }
}

impl Handler for State {
    type Request = Request;
    type Response = Value;

    fn init(_: &Context) -> Result<Self> {
        Ok(State::default())
    }

    fn start(node: &Node<Self>) {
        node.declare_disk_format(2, &[1]);
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Value> {
        let value = match request {
            Request::Put { place, key, value } if place == "disk" => {
                node.disk().write(key.to_string(), &value)?;
                node.disk().sync().await;
                value
            }
            Request::Get { place, key } if place == "disk" => {
                json!(node.disk().read::<Value>(key.to_string())?)
            }
            Request::Put { place, key, value } => {
                service(&node, &place).write(key, &value).await.map(|()| value)?
            }
            Request::Get { place, key } => service(&node, &place).read(key).await?,
            Request::Timestamp => json!(node.timestamp().await?),
            Request::Grow { count } => {
                node.state().padding = vec!["padding".to_owned(); count];
                Value::Null
            }
            Request::Note { value } => {
                node.state().notes.push(value);
                json!(version())
            }
        };
        Ok(json!({"type": "ok", "value": value}))
    }
}

impl Migrate for State {
    const VERSION: u32 = 1;
}

guest_sdk::export!(State, migrate);

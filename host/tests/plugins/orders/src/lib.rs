//! Stores each order in `lin-kv`, with the number of the format that it writes as the value.
//!
//! One build gives several versions: a test replaces the letter in [`VERSION`] in the built file.
//!
//! | letter | writes | also reads |
//! |---|---|---|
//! | `A` | 1 | |
//! | `B` | 1 | 2 |
//! | `C` | 2 | 1; it panics on `crash` |
//! | `D` | 2 | |
//! | `U`, `V` | 1, without a declaration | |

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

static VERSION: [u8; 16] = *b"orders-version=A";

fn version() -> char {
    std::hint::black_box(&VERSION)[15].into()
}

#[derive(Serialize, Deserialize)]
struct Orders {}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Sell { order: u64 },
    Find { order: u64 },
    Crash,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    Done,
    Found { format: u32 },
}

impl Handler for Orders {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(Orders {})
    }

    fn start(node: &Node<Self>) {
        match version() {
            'A' => node.declare_disk_format(1, &[]),
            'B' => node.declare_disk_format(1, &[2]),
            'C' => node.declare_disk_format(2, &[1]),
            'D' => node.declare_disk_format(2, &[]),
            _ => {}
        }
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        match request {
            Request::Sell { order } => {
                node.lin_kv().write(order, if matches!(version(), 'C' | 'D') { 2 } else { 1 }).await?
            }
            Request::Find { order } => {
                return Ok(Response::Found { format: node.lin_kv().read(order).await? });
            }
            Request::Crash => assert!(version() != 'C', "this version is broken"),
        }
        Ok(Response::Done)
    }
}

impl Migrate for Orders {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Orders, migrate);

//! State inspection: exposes a running node's state to the report, the terminal and invariants.
//!
//! By default, inspection returns the state as serde serializes it, so an empty `impl` is usually enough:
//!
//! ```
//! use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize)]
//! struct Counter {
//!     sum: u64,
//!     #[serde(skip)]
//!     unsent: Vec<u64>,
//! }
//! # #[derive(Deserialize)]
//! # #[serde(rename_all = "snake_case")]
//! # enum Request { Add { delta: u64 } }
//! # #[derive(Serialize)]
//! # #[serde(rename_all = "snake_case")]
//! # enum Response { AddOk }
//!
//! impl Inspect for Counter {}
//!
//! impl Handler for Counter {
//!     // …
//! #   type Request = Request;
//! #   type Response = Response;
//! #   fn init(_: &Context) -> Result<Self> { Ok(Counter { sum: 0, unsent: Vec::new() }) }
//! #   async fn handle(node: Node<Self>, Request::Add { delta }: Request, _: Origin) -> Result<Response> {
//! #       node.state().sum += delta;
//! #       Ok(Response::AddOk)
//! #   }
//! }
//!
//! guest_sdk::export!(Counter, inspect);
//!
//! // A unit test can inspect the state too.
//! use guest_sdk::testing::Cluster;
//! use serde_json::json;
//!
//! let mut cluster = Cluster::<Counter>::new(1);
//! cluster.request("n1", json!({"type": "add", "delta": 2}))?;
//! assert_eq!(cluster.inspect("n1"), json!({"sum": 2}));
//! # Ok::<(), guest_sdk::Error>(())
//! ```
//!
//! The state that is saved for a [hot swap](crate::migrate) often has more detail than a reader wants. In
//! that case, return a summary:
//!
//! ```
//! # use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
//! # use serde::Serialize;
//! # #[derive(Serialize)]
//! # struct Counter { sum: u64, unsent: Vec<u64> }
//! # impl Handler for Counter {
//! #   type Request = ();
//! #   type Response = ();
//! #   fn init(_: &Context) -> Result<Self> { Ok(Counter { sum: 0, unsent: Vec::new() }) }
//! #   async fn handle(_: Node<Self>, _: (), _: Origin) -> Result<()> { Ok(()) }
//! # }
//! #[derive(Serialize)]
//! struct Summary {
//!     sum: u64,
//!     unsent: usize,
//! }
//!
//! impl Inspect for Counter {
//!     fn inspect(&self, _: &Context) -> impl Serialize {
//!         Summary { sum: self.sum, unsent: self.unsent.len() }
//!     }
//! }
//! ```

use std::io::{self, Write};

use serde::Serialize;

use crate::handler::Handler;
use crate::host::Context;

/// A handler that shows its state. `export!(Counter, inspect)` makes it visible; see the [module](self).
pub trait Inspect: Handler + Serialize {
    /// Returns the value to show, preferably a small object. While inspection is on, the host calls this
    /// after every event, so return the length of a long list instead of its items. The default is the whole
    /// state. A value whose JSON exceeds 1 MiB is not shown.
    ///
    /// `context` provides the node names, for a state that refers to nodes by index.
    ///
    /// Inspection must have no side effects; a node that sends a message here traps. Building a `HashMap` or
    /// a `json!` value is fine: the SDK keeps that from changing the iteration order of later maps.
    fn inspect(&self, context: &Context) -> impl Serialize {
        let _ = context;
        self
    }
}

/// The host's size limit for an inspected state, in bytes of JSON.
const MAX_STATE_BYTES: usize = 1 << 20;

/// A bounded output buffer, so that inspecting a large state does not double its memory. On overflow, it pads
/// itself with spaces to one byte over the limit and fails.
struct BoundedBuffer(Vec<u8>);

impl Write for BoundedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > MAX_STATE_BYTES {
            self.0.resize(MAX_STATE_BYTES + 1, b' ');
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The inspected state as JSON, or a JSON string with the reason if serialization fails. An oversized state
/// yields truncated text that is just over the limit, which the host recognizes by its length.
pub(crate) fn to_json<S: Inspect>(state: &S, context: &Context) -> String {
    let mut buffer = BoundedBuffer(Vec::new());
    match serde_json::to_writer(&mut buffer, &state.inspect(context)) {
        Err(error) if !error.is_io() => {
            serde_json::Value::from(format!("cannot be shown: {error}")).to_string()
        }
        _ => String::from_utf8(buffer.0).expect("the SDK writes JSON"),
    }
}

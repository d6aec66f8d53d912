//! Showing a node's state while it runs: to people, in the report and the terminal, and to invariants.
//!
//! What is shown is what serde writes, so usually there is nothing to do but to say that it may be:
//!
//! ```
//! use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize)]
//! struct Counter {
//!     sum: u64,
//!     #[serde(skip)]
//!     untold: Vec<u64>,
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
//! #   fn init(_: &Context) -> Result<Self> { Ok(Counter { sum: 0, untold: Vec::new() }) }
//! #   async fn handle(node: Node<Self>, Request::Add { delta }: Request, _: Origin) -> Result<Response> {
//! #       node.state().sum += delta;
//! #       Ok(Response::AddOk)
//! #   }
//! }
//!
//! guest_sdk::export!(Counter, inspect);
//!
//! // A unit test sees the same.
//! use guest_sdk::testing::Cluster;
//! use serde_json::json;
//!
//! let mut cluster = Cluster::<Counter>::new(1);
//! cluster.request("n1", json!({"type": "add", "delta": 2}))?;
//! assert_eq!(cluster.inspect("n1"), json!({"sum": 2}));
//! # Ok::<(), guest_sdk::Error>(())
//! ```
//!
//! A state that is saved for a [successor](crate::migrate) has more in it than a person wants to see. Then write what to show:
//!
//! ```
//! # use guest_sdk::{Context, Handler, Inspect, Node, Origin, Result};
//! # use serde::Serialize;
//! # #[derive(Serialize)]
//! # struct Counter { sum: u64, untold: Vec<u64> }
//! # impl Handler for Counter {
//! #   type Request = ();
//! #   type Response = ();
//! #   fn init(_: &Context) -> Result<Self> { Ok(Counter { sum: 0, untold: Vec::new() }) }
//! #   async fn handle(_: Node<Self>, _: (), _: Origin) -> Result<()> { Ok(()) }
//! # }
//! #[derive(Serialize)]
//! struct Picture {
//!     sum: u64,
//!     untold: usize,
//! }
//!
//! impl Inspect for Counter {
//!     fn inspect(&self, _: &Context) -> impl Serialize {
//!         Picture { sum: self.sum, untold: self.untold.len() }
//!     }
//! }
//! ```

use std::io::{self, Write};

use serde::Serialize;

use crate::handler::Handler;
use crate::host::Context;

/// A handler that shows its state. `export!(Counter, inspect)` makes it visible; see the [module](self).
pub trait Inspect: Handler + Serialize {
    /// What to show, best an object, and small: it is asked for after every event while somebody looks, so a long list is
    /// better counted. By default all that serde writes. Of a state that is longer than 1 MiB as JSON nothing is shown.
    ///
    /// `context` has the names of the nodes, for those who know them by their places.
    ///
    /// Inspection must have no side effects; a node that sends a message here traps. Building a `HashMap` or a `json!` value is
    /// fine: the SDK keeps that from changing the iteration order of later maps.
    fn inspect(&self, context: &Context) -> impl Serialize {
        let _ = context;
        self
    }
}

/// Bytes of JSON that a host shows.
const MAX_SHOWN: usize = 1 << 20;

/// Takes what is shown, and blanks for what is too much: a large state must not take as much memory again.
struct Canvas(Vec<u8>);

impl Write for Canvas {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > MAX_SHOWN {
            self.0.resize(MAX_SHOWN + 1, b' ');
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The picture as JSON; if it cannot be written, the reason. One that is longer than a host shows is no JSON, but longer still.
pub(crate) fn picture<S: Inspect>(state: &S, context: &Context) -> String {
    let mut canvas = Canvas(Vec::new());
    match serde_json::to_writer(&mut canvas, &state.inspect(context)) {
        Err(error) if !error.is_io() => {
            serde_json::Value::from(format!("cannot be shown: {error}")).to_string()
        }
        _ => String::from_utf8(canvas.0).expect("the SDK writes JSON"),
    }
}

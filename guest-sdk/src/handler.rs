//! What an author implements.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Result;
use crate::host::{Context, RequestId};
use crate::node::Node;
use crate::origin::Origin;

/// An algorithm: the state of one node, and how it handles messages.
pub trait Handler: Sized + Send + 'static {
    /// The messages it understands: an enum whose variants are named like their `type`, with
    /// `#[serde(rename_all = "snake_case")]`. An unknown `type` is answered with error 10, a body that does not parse
    /// with error 12; without a request to answer, either is logged.
    type Request: DeserializeOwned + Send + 'static;

    /// Its answers: an enum like [`Request`](Self::Request) if every message is answered, `Option<…>` of one if only
    /// some are, `()` if none is. A message that wants no answer gets none.
    type Response: Serialize;

    /// Makes the state when the node starts. An error ends the node, with its text as the reason.
    fn init(context: &Context) -> Result<Self>;

    /// Recovers the state from the disk, between [`init`](Self::init) and [`start`](Self::start). An error ends the node,
    /// as one from `init` does. A node that [takes over](crate::Migrate) a running node's state skips this step.
    fn open(node: &Node<Self>) -> Result<()> {
        let _ = node;
        Ok(())
    }

    /// Starts what the node does on its own, with [`Node::spawn`]. Called once, after [`open`](Self::open).
    fn start(node: &Node<Self>) {
        let _ = node;
    }

    /// Handles a message; write it as an `async fn`. An error becomes the answer. Several calls may be under way at
    /// once; they interleave only where they `await`.
    ///
    /// A client waits 5 s for its answer (one of `lin-kv` 1 s), and must not be sent one after that (see [`expired`](Self::expired)). Put
    /// [`Node::timeout`] with [`PATIENCE`](crate::PATIENCE) around whatever may take so long: then the client learns that
    /// the outcome is not known.
    ///
    /// The future is `Send` although a node has one thread, because that makes the compiler refuse a
    /// [`State`](crate::State) that is held across an `await`.
    fn handle(
        node: Node<Self>,
        request: Self::Request,
        origin: Origin,
    ) -> impl Future<Output = Result<Self::Response>> + Send;

    /// Called when a client's request has gone unanswered for so long (4.9 s, see `host --request-timeout`) that the client
    /// has given up: an answer would be dropped now. The handler keeps running, since it may have to finish what it has
    /// begun; it can ask [`Origin::is_expired`]. This is the place to drop what else is kept for the client, such as a
    /// [`Deferred`](crate::Deferred).
    fn expired(node: &Node<Self>, request: RequestId) {
        let _ = (node, request);
    }
}

//! The trait that a plugin implements.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Result;
use crate::host::{Context, RequestId};
use crate::node::Node;
use crate::origin::Origin;

/// An algorithm: the state of one node, and how it handles messages.
pub trait Handler: Sized + Send + 'static {
    /// The messages it understands: an enum whose variants are named like their `type`, with
    /// `#[serde(rename_all = "snake_case")]`. An unknown `type` is answered with error 10, a body that does
    /// not parse with error 12; if the sender expects no reply, the error is logged instead.
    type Request: DeserializeOwned + Send + 'static;

    /// The replies that it sends. Use an enum like [`Request`](Self::Request) if every message gets a reply,
    /// an `Option` of such an enum if only some do, and `()` if none does. No reply is sent if the sender
    /// does not expect one.
    type Response: Serialize;

    /// Creates the initial state when the node starts. An error ends the node, with its text as the reason.
    ///
    /// A [hot swap](crate::migrate) calls it in the new version too, and takes the values of new fields from
    /// its result.
    fn init(context: &Context) -> Result<Self>;

    /// Recovers the state from the disk, between [`init`](Self::init) and [`start`](Self::start). An error
    /// ends the node, as one from `init` does. A node that [takes over](crate::Migrate) a running node's
    /// state skips this step.
    fn open(node: &Node<Self>) -> Result<()> {
        let _ = node;
        Ok(())
    }

    /// The start hook: starts the node's background tasks, with [`Node::spawn`]. It runs after
    /// [`open`](Self::open), and again in the new version after each [hot swap](crate::migrate), so it must
    /// not reset the state.
    fn start(node: &Node<Self>) {
        let _ = node;
    }

    /// Handles a message; write it as an `async fn`. An error becomes an error reply. Several handlers may be
    /// in progress at once; they interleave only where they `await`.
    ///
    /// A client waits 5 s for its reply (1 s in the `lin-kv` workload), and must not get one after that; see
    /// [`expired`](Self::expired). Wrap anything that may take that long in [`Node::timeout`] with
    /// [`PATIENCE`](crate::PATIENCE), so that the client gets an error that says the outcome is unknown.
    ///
    /// The future is `Send` although a node has one thread, because that makes the compiler refuse a
    /// [`State`](crate::State) that is held across an `await`.
    fn handle(
        node: Node<Self>,
        request: Self::Request,
        origin: Origin,
    ) -> impl Future<Output = Result<Self::Response>> + Send;

    /// Called when a client's request expires without a reply (after 4.9 s, see `host --request-timeout`). A
    /// later reply is dropped. The handler keeps running, since it may have to finish its work; it can check
    /// [`Origin::is_expired`]. Use this method to drop any other state that is kept for the client, such as a
    /// [`Deferred`](crate::Deferred).
    fn expired(node: &Node<Self>, request: RequestId) {
        let _ = (node, request);
    }
}

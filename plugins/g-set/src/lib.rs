//! `g-set`: a set that only grows; an element that one node acknowledged is soon in the set of every node.
//!
//! **Promises** that an acknowledged element survives as long as one disk that stores it is intact, despite
//! partitions, message loss, duplication, reordering, pauses, wrong clocks, and crashes of any number of
//! nodes. A node acknowledges an `add` as soon as the element is durable on its own disk, and answers a
//! `read` at once, whatever the state of the network. So an element is lost only if that disk is lost before
//! the next flush, which comes within `interval-ms`, or if all disks that store it are lost.
//!
//! **How**: a state-based CRDT whose join is the union (Shapiro et al.: "A comprehensive study of convergent
//! and commutative replicated data types", 2011), sent in deltas by `anti_entropy::hub`, as in `broadcast`.
//!
//! **Costs**, with n nodes and an interval T: in each interval the hub sends n−1 messages, and every leaf
//! with new elements sends one. An element reaches all nodes within T + 2 latencies. For five nodes this is
//! 1.9 messages per operation at 5 operations a second, 0.26 at 100.
//!
//! Settings: `interval-ms`, the T above (default 320); `max-store-mib` (default 24); the thresholds in
//! `plugins/README.md`.

use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Replicated, Replication, Standing};
use guest_sdk::{Context, Handler, Inspect, JsonKey, JsonList, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

/// The default flush interval. It limits the loss from a lost disk to the elements of the last third of a
/// second.
const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(320).unwrap();

#[derive(Serialize, Deserialize)]
struct GSet {
    replication: Replication<JsonKey>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { element: JsonKey },
    Read,
    Batch(Batch<JsonKey>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: JsonList },
}

impl Handler for GSet {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        Ok(GSet { replication: Replication::new(context, DEFAULT_INTERVAL_MS)? })
    }

    fn start(node: &Node<Self>) {
        hub::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Add { element } => {
                node.state().replication.check_capacity(&element)?;
                hub::merge(&node, element).await;
                Some(Response::AddOk)
            }
            Request::Read => {
                node.writable().await;
                Some(Response::ReadOk { value: node.state().replication.elements() })
            }
            Request::Batch(batch) => {
                hub::receive(&node, &origin, &batch)?;
                None
            }
        })
    }
}

impl Replicated for GSet {
    type Part = JsonKey;

    fn replication(&mut self) -> &mut Replication<JsonKey> {
        &mut self.replication
    }
}

impl Migrate for GSet {
    const VERSION: u32 = 1;
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    values: usize,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for GSet {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let exchange = self.replication.standing(&context.node_ids);
        Summary { values: self.replication.parts().count(), exchange }
    }
}

guest_sdk::export!(GSet, inspect, migrate);

#[cfg(test)]
mod tests;

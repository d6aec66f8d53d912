//! `broadcast`: a value that a client sends to one node soon reaches all nodes.
//!
//! **Promises** that an acknowledged value survives as long as one disk that stores it is intact, despite
//! partitions, message loss, duplication, reordering, and crashes of any number of nodes. A node acknowledges
//! a `broadcast` as soon as the value is durable on its own disk, and answers a `read` at once, whatever the
//! state of the network.
//!
//! **How**: the nodes form a star. The hub and its leaves exchange new values every `interval-ms`; the
//! details are in `anti_entropy::hub`. The `topology` message is only advisory, and is kept only for a swap
//! to `broadcast-flood`.
//!
//! **Costs**, with n nodes and an interval T: in each interval the hub sends n−1 messages, and every leaf
//! with new values sends one. For 25 nodes, 100 ms latency and 100 operations a second, half of them reads,
//! this is 2.9 messages per operation at the default T = 100 ms. A value reaches all nodes within T + 2
//! latencies, plus a margin of T / 10 (at most 100 ms). With T = 1000 ms, the figures are 0.55 messages and
//! 1300 ms. Scheduling delays of up to 50 ms add at most 200 ms if the margin absorbs them, and T if it does
//! not. The tests measure these figures.
//!
//! Settings: `interval-ms`, the T above (default 100); `max-store-mib` (default 24); the thresholds in
//! `plugins/README.md`.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Replicated, Replication, Standing};
use guest_sdk::{
    Context, Error, ErrorCode, Handler, Inspect, JsonKey, JsonList, Migrate, Node, Origin, Result,
};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// Keeps the maximum latency under 600 ms on a network with 100 ms latency (Gossip Glomers 3d), even if the
/// leaf and the hub are each scheduled 50 ms late twice. In the worst case, a value just misses the leaf's
/// flush and therefore the hub's. It then takes two intervals, two latencies and the four delays, 600 ms in
/// total, and no value hits the worst case at every step.
const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(100).unwrap();

/// The disk key under which `broadcast-flood` stores its neighbours too.
const NEIGHBOURS: &str = "neighbours";

#[derive(Serialize, Deserialize)]
struct Broadcast {
    /// The values, a set that only grows.
    replication: Replication<JsonKey>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Topology {},
    Broadcast { message: JsonKey },
    Read,
    Batch(Batch<JsonKey>),
    Compare {},
    Backlog {},
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::enum_variant_names, reason = "Maelstrom's names for its answers")]
enum Response {
    TopologyOk,
    BroadcastOk,
    ReadOk { messages: JsonList },
}

impl Handler for Broadcast {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        Ok(Broadcast { replication: Replication::new(context, DEFAULT_INTERVAL_MS)? })
    }

    fn start(node: &Node<Self>) {
        if node.state().replication.neighbours.is_none() {
            // The topology is only advisory, so the node also starts if it cannot read it.
            node.state().replication.neighbours = node.disk().read(NEIGHBOURS).unwrap_or_default();
        }
        hub::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Topology {} => {
                if let Some(neighbours) = neighbours_in(origin.body(), node.id()) {
                    node.disk().write(NEIGHBOURS, &neighbours)?;
                    node.state().replication.neighbours = Some(neighbours);
                }
                Some(Response::TopologyOk)
            }
            Request::Broadcast { message } => {
                node.state().replication.check_capacity(&message)?;
                hub::merge(&node, message).await;
                Some(Response::BroadcastOk)
            }
            Request::Read => {
                node.writable().await;
                Some(Response::ReadOk { messages: node.state().replication.elements() })
            }
            Request::Batch(batch) => {
                hub::receive(&node, &origin, &batch)?;
                None
            }
            // This message is from a peer that was already swapped to `broadcast-flood`. It retries until
            // this node is swapped too.
            Request::Compare {} | Request::Backlog {} => {
                return Err(Error::new(
                    ErrorCode::TemporarilyUnavailable,
                    "this node does not run `broadcast-flood` yet",
                ));
            }
        })
    }
}

/// Returns the neighbours of node `id` from the body of a `topology` message. The topology is only advisory,
/// so a missing or malformed entry is not an error.
fn neighbours_in(body: &str, id: &str) -> Option<Vec<String>> {
    #[derive(Deserialize)]
    struct Body<'a> {
        /// The lists stay raw JSON, so that a node in a large cluster allocates only its own.
        #[serde(borrow)]
        topology: BTreeMap<String, &'a RawValue>,
    }
    let Body { topology } = serde_json::from_str(body).ok()?;
    serde_json::from_str(topology.get(id)?.get()).ok()
}

impl Replicated for Broadcast {
    type Part = JsonKey;

    fn replication(&mut self) -> &mut Replication<JsonKey> {
        &mut self.replication
    }
}

/// A hot swap can replace `broadcast-flood` with this plugin, so the two share one sequence of state
/// versions: version 1 is the state of `broadcast-flood`, and version 2 is this plugin's.
impl Migrate for Broadcast {
    const VERSION: u32 = 2;

    fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {
        /// The state of `broadcast-flood`. Its unacknowledged sends are ignored, because this plugin sends
        /// every value to the hub. All fields are listed, so that another plugin's state with the same
        /// version is refused.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Flood {
            values: Vec<JsonKey>,
            neighbours: Vec<String>,
            #[serde(rename = "behind", default)]
            _behind: serde::de::IgnoredAny,
            #[serde(rename = "~unasked", default)]
            _unasked: serde::de::IgnoredAny,
            #[serde(rename = "untold")]
            _untold: serde::de::IgnoredAny,
        }
        if version != 1 {
            return Err(guest_sdk::unknown_version::<Self>(version));
        }
        let mut broadcast = Broadcast::init(context)?;
        let Flood { values, neighbours, .. } = guest_sdk::from_saved(saved)?;
        broadcast.replication.neighbours = Some(neighbours);
        values.into_iter().for_each(|value| broadcast.replication.inherit(value));
        Ok(broadcast)
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    values: usize,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for Broadcast {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let exchange = self.replication.standing(&context.node_ids);
        Summary { values: self.replication.parts().count(), exchange }
    }
}

guest_sdk::export!(Broadcast, inspect, migrate);

#[cfg(test)]
mod tests;

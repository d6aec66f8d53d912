//! `broadcast`: every value that a client gives to one node is soon known to all.
//!
//! **Promises** that an acknowledged value is not lost while one disk that has it is whole, through partitions, loss,
//! duplication, reordering, and crashes of any number of nodes. A `broadcast` is acknowledged as soon as the node's own disk
//! has it, and a `read` is answered at once, whatever the network does.
//!
//! **How**: a hub and its leaves, which send each other what is new every `interval-ms`; the details are in
//! `anti_entropy::hub`. `topology` is only advice, and is ignored.
//!
//! **Costs**, with n nodes and an interval T: n−1 messages each T from the hub, and one each T from every leaf that has
//! something new. For 25 nodes, 100 ms latency and 100 operations a second, half of them reads, this is 2.9 messages
//! per operation with the default T = 100 ms, and a value is everywhere after T + 2 latencies and a margin of T / 10, at
//! most 100 ms. T = 1000 ms makes it 0.55, and 1300 ms. Nodes that are scheduled up to 50 ms late add 200 ms at most
//! where the margin is enough, and T where it is not. The tests measure these figures.
//!
//! Settings: `interval-ms`, the T above (default 100); the thresholds in `plugins/README.md`.

use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Replicated, Replication, Standing};
use guest_sdk::{Context, Handler, Inspect, JsonKey, JsonList, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

/// Keeps the slowest value under 600 ms at 100 ms latency (Gossip Glomers 3d) even if the leaf and the hub are both
/// scheduled 50 ms late, twice each: a value that just misses the leaf's flush, and with it the hub's, takes two intervals,
/// two latencies and these four delays, which makes 600 ms; and no value is that unlucky every time.
const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(100).unwrap();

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
        hub::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Topology {} => Some(Response::TopologyOk),
            Request::Broadcast { message } => {
                node.state().replication.check_capacity(&message)?;
                hub::join(&node, message).await;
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
        })
    }
}

impl Replicated for Broadcast {
    type Part = JsonKey;

    fn replication(&mut self) -> &mut Replication<JsonKey> {
        &mut self.replication
    }
}

/// A predecessor may have been `broadcast-flood`: the two count their forms together.
impl Migrate for Broadcast {
    const VERSION: u32 = 2;

    fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {
        /// What `broadcast-flood` knows. What it still had to tell whom does not matter here: every peer is told everything.
        /// All fields are listed, so that another plugin's state with the same version is refused.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Flood {
            values: Vec<JsonKey>,
            #[serde(rename = "neighbours")]
            _neighbours: serde::de::IgnoredAny,
            #[serde(rename = "untold")]
            _untold: serde::de::IgnoredAny,
        }
        if version != 1 {
            return Err(guest_sdk::unknown_version::<Self>(version));
        }
        let mut broadcast = Broadcast::init(context)?;
        let Flood { values, .. } = guest_sdk::from_saved(saved)?;
        values.into_iter().for_each(|value| broadcast.replication.inherit(value));
        Ok(broadcast)
    }
}

/// What is shown.
#[derive(Serialize)]
struct Picture<'n> {
    values: usize,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for Broadcast {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let exchange = self.replication.standing(&context.node_ids);
        Picture { values: self.replication.parts().count(), exchange }
    }
}

guest_sdk::export!(Broadcast, inspect, migrate);

#[cfg(test)]
mod tests;

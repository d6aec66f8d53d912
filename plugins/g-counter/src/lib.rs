//! `g-counter`: a counter that only grows, kept in `seq-kv`, whose reads can be stale (spec §8.3).
//!
//! **Promises** that an acknowledged addition is in the store and is counted exactly once. A read includes
//! every addition that its own node acknowledged, and every addition that any node acknowledged more than
//! `max-staleness-ms` earlier. This holds despite partitions, message loss, pauses, wrong clocks, and
//! restarts in which any or all nodes lose their memory. Nodes send each other nothing; only `seq-kv` has to
//! be up. If it does not reply, the client gets error 0 (outcome unknown) after 4.4 s, and its addition is
//! applied as soon as possible.
//!
//! **How**: each node keeps its own total under its own name, and the counter is the sum of these. So there
//! is one writer for each key, and never a conflict with another node. Two problems remain:
//!
//! * *A write that gets no reply* may have been applied, or may be applied later. So each total includes the
//!   ID of the write that produced it, and replaces the previous total by compare-and-set. The node retries
//!   the write until it succeeds or the stored total has its ID, so the write is applied exactly once. A
//!   write that the node sent before it lost its memory fails if it arrives after a newer write. If it
//!   arrives first, the newer write adds to it.
//! * *Stale reads.* A compare-and-set that changes the value brings its sender up to date; one that leaves
//!   the value unchanged may be served from an old state. Every write here changes the value, because it has
//!   a new ID. So a node first writes, adding 0 if necessary, and then reads the other totals. These reads
//!   see everything that was in the store when the write began.
//!
//! **Costs**: additions are not delayed for batching, but those that arrive while a write is in flight share
//! the next write. A single addition takes one round trip to the store, 2 messages. For n nodes, 2n messages
//! and two round trips bring a node's view up to date, at most once each `max-staleness-ms`, and only if a
//! client reads. An idle cluster is silent. In Gossip Glomers 4, three nodes at 100 operations a second, this
//! is 0.72 messages per operation; with 25 nodes, which each read 24 other totals, it is 11.
//!
//! Setting: `max-staleness-ms` (default 1000); 0 makes every read see all that was acknowledged before it.

mod ledger;
mod store;

use std::collections::BTreeMap;
use std::time::Duration;

use guest_sdk::{Context, Handler, Inspect, Migrate, Node, Origin, PATIENCE, Result};
use serde::{Deserialize, Serialize};

use ledger::Ledger;
use store::GCounter;

/// The default staleness bound. It is far shorter than Maelstrom's pause before its final reads, so those are
/// exact.
const DEFAULT_MAX_STALENESS_MS: u32 = 1000;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    /// A delta has at most 32 bits, so a total cannot overflow within four billion additions.
    Add {
        delta: u32,
    },
    Read,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: u128 },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum ToOperator {
    Declare { faults: [&'static str; 1] },
}

impl Handler for GCounter {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        context.settings.expect_only(&["max-staleness-ms"])?;
        let max_staleness_ms: u32 = context.settings.get_or("max-staleness-ms", DEFAULT_MAX_STALENESS_MS)?;
        let max_staleness = Duration::from_millis(max_staleness_ms.into());
        Ok(GCounter { ledger: Ledger::default(), max_staleness })
    }

    fn start(node: &Node<Self>) {
        // `host hunt` kills a node that does not use its disk only if the node declares that it survives a
        // kill.
        node.send("operator", &ToOperator::Declare { faults: ["kill"] });
        node.spawn(store::commit_loop(node.clone(), node.random_id()));
        node.spawn(store::view_loop(node.clone()));
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        Ok(match request {
            Request::Add { delta: 0 } => Response::AddOk,
            Request::Add { delta } => {
                node.timeout(PATIENCE, store::commit(&node, delta)).await?;
                Response::AddOk
            }
            Request::Read => {
                node.timeout(PATIENCE, store::view(&node)).await?;
                Response::ReadOk { value: node.state().ledger.value() }
            }
        })
    }
}

impl Migrate for GCounter {
    const VERSION: u32 = 1;

    /// Treat the cached totals as stale. An earlier release may have saved them as fresh, but their expiry
    /// timer does not survive a swap.
    fn resume(node: &Node<Self>) {
        node.state().ledger.expire_view();
        Self::start(node);
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary {
    value: u128,
    /// The total of each node, as far as this one knows it.
    parts: BTreeMap<String, u64>,
    /// The sum of the additions that have not been sent to the store yet.
    pending: u64,
}

impl Inspect for GCounter {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let mut parts = self.ledger.others().clone();
        parts.insert(context.node_id.clone(), self.ledger.own().sum);
        Summary { value: self.ledger.value(), parts, pending: self.ledger.pending() }
    }
}

guest_sdk::export!(GCounter, inspect, migrate);

#[cfg(test)]
mod tests;

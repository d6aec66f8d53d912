//! `pn-counter`: a counter that goes up and down; every node soon counts the additions made on all nodes.
//!
//! **Promises** that every node counts each acknowledged addition once, a few seconds after the network has
//! healed, despite partitions, message loss, duplication, reordering, pauses, wrong clocks, and crashes of
//! any number of nodes. A node acknowledges an `add` as soon as it is durable on its own disk, and answers a
//! `read` at once, whatever the state of the network. A lost disk loses the additions that only it stored:
//! those that its node acknowledged since its last flush, or while it was partitioned.
//!
//! **How**: the PN-Counter of Shapiro et al. ("A comprehensive study of convergent and commutative replicated
//! data types", 2011): each node sums up its own increments and decrements, two numbers that only grow; a
//! merge takes the maximum of each. The value is the sum of all increments minus the sum of all decrements. A
//! node that restarts begins a new pair, because if it has lost its disk, its peers have a newer copy of the
//! old pair than it does. `anti_entropy::hub` sends the pairs that changed.
//!
//! **Costs**, with n nodes and an interval T: in each interval the hub sends n−1 messages, and every leaf
//! with changes sends one. An addition is counted everywhere after T + 2 latencies. For five nodes this is
//! 1.8 messages per operation at 5 operations a second, 0.17 at 100. Each restart of a node leaves one pair
//! behind for good.
//!
//! Settings: `interval-ms`, the T above (default 500); the thresholds in `plugins/README.md`.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Part, Replicated, Replication, Standing};
use guest_sdk::{Context, Error, ErrorCode, Handler, Inspect, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

/// Keeps reads fresh enough for interactive use, and limits the loss from a lost disk to half a second of
/// additions.
const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(500).unwrap();

#[derive(Serialize, Deserialize)]
struct PnCounter {
    /// The additions made on this node in its current incarnation.
    own: Sums,
    replication: Replication<Sums>,
}

/// The additions made on one node in one incarnation, that is, between two restarts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Sums {
    /// The node's index in the cluster.
    node: usize,
    incarnation: u64,
    increments: u64,
    decrements: u64,
}

impl Part for Sums {
    type Key = (usize, u64);

    fn key(&self) -> (usize, u64) {
        (self.node, self.incarnation)
    }

    fn join(&mut self, other: &Sums) {
        self.increments = self.increments.max(other.increments);
        self.decrements = self.decrements.max(other.decrements);
    }
}

impl Sums {
    /// Returns the sums after adding `delta`. Fails on overflow.
    fn with(&self, delta: i64) -> Result<Sums> {
        let mut sums = self.clone();
        let sum = if delta < 0 { &mut sums.decrements } else { &mut sums.increments };
        *sum = sum
            .checked_add(delta.unsigned_abs())
            .ok_or_else(|| Error::new(ErrorCode::Abort, "the counter would overflow"))?;
        Ok(sums)
    }

    fn value(&self) -> i128 {
        i128::from(self.increments) - i128::from(self.decrements)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { delta: i64 },
    Read,
    Batch(Batch<Sums>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: i128 },
}

impl Handler for PnCounter {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        let replication = Replication::new(context, DEFAULT_INTERVAL_MS)?;
        Ok(PnCounter { own: Sums::default(), replication })
    }

    fn start(node: &Node<Self>) {
        hub::start(node);
        let PnCounter { own, replication } = &mut *node.state();
        *own = Sums { node: node.index(), incarnation: replication.incarnation(), ..Sums::default() };
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Add { delta } => {
                let own = node.state().own.with(delta)?;
                node.state().own = own.clone();
                hub::merge(&node, own).await;
                Some(Response::AddOk)
            }
            Request::Read => {
                Some(Response::ReadOk { value: node.state().replication.parts().map(Sums::value).sum() })
            }
            Request::Batch(batch) => {
                hub::receive(&node, &origin, &batch)?;
                None
            }
        })
    }
}

impl Replicated for PnCounter {
    type Part = Sums;

    fn replication(&mut self) -> &mut Replication<Sums> {
        &mut self.replication
    }
}

impl Migrate for PnCounter {
    const VERSION: u32 = 1;

    /// A hot swap continues the same incarnation, so the node keeps its sums.
    fn resume(node: &Node<Self>) {
        hub::start(node);
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    value: i128,
    /// The net additions of each node, over all its incarnations.
    parts: BTreeMap<&'n str, i128>,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for PnCounter {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let mut parts = BTreeMap::new();
        for part in self.replication.parts() {
            if let Some(name) = context.node_ids.get(part.node) {
                *parts.entry(name.as_str()).or_default() += part.value();
            }
        }
        let exchange = self.replication.standing(&context.node_ids);
        Summary { value: parts.values().sum(), parts, exchange }
    }
}

guest_sdk::export!(PnCounter, inspect, migrate);

#[cfg(test)]
mod tests;

//! `g-counter-crdt`: the textbook grow-only counter, which needs no service. Its counterpart is `g-counter`,
//! which keeps the same promise with `seq-kv`.
//!
//! **Promises** the same as `pn-counter`, for additions that are not negative: every node counts each
//! acknowledged addition once, despite partitions, message loss, duplication, reordering, pauses, wrong
//! clocks and crashes. A lost disk loses the additions that only it stored, whereas `g-counter` loses
//! nothing.
//!
//! **How**: the G-Counter of Shapiro et al. ("A comprehensive study of convergent and commutative replicated
//! data types", 2011): each incarnation of each node has its own count. A merge takes the maximum of each
//! count, and the value is their sum.
//!
//! **Costs**, with n nodes and an interval T: in each interval the hub sends n−1 messages, and every leaf
//! with changes sends one. An addition is counted everywhere after T + 2 latencies. In Gossip Glomers 4 this
//! is 0.09 messages per operation, where `g-counter` needs 0.72.
//!
//! Settings: `interval-ms`, the T above (default 500); the thresholds in `plugins/README.md`.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Part, Replicated, Replication, Standing};
use guest_sdk::{Context, Error, ErrorCode, Handler, Inspect, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

/// The default flush interval. It matches that of `pn-counter`, so that the two are comparable.
const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(500).unwrap();

#[derive(Serialize, Deserialize)]
struct GCounter {
    /// The additions made on this node in its current incarnation.
    own: Count,
    replication: Replication<Count>,
}

/// The additions made on one node in one incarnation, that is, between two restarts.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Count {
    /// The node's index in the cluster.
    node: usize,
    incarnation: u64,
    count: u64,
}

impl GCounter {
    /// Adds to this node's count and returns the new count. Fails on overflow.
    fn add(&mut self, delta: u64) -> Result<Count> {
        self.own.count = self.own.count.checked_add(delta).ok_or_else(full)?;
        Ok(self.own.clone())
    }
}

impl Part for Count {
    type Key = (usize, u64);

    fn key(&self) -> (usize, u64) {
        (self.node, self.incarnation)
    }

    fn join(&mut self, other: &Count) {
        self.count = self.count.max(other.count);
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { delta: u64 },
    Read,
    Batch(Batch<Count>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: u128 },
}

impl Handler for GCounter {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        let replication = Replication::new(context, DEFAULT_INTERVAL_MS)?;
        Ok(GCounter { own: Count::default(), replication })
    }

    fn start(node: &Node<Self>) {
        hub::start(node);
        let GCounter { own, replication } = &mut *node.state();
        *own = Count { node: node.index(), incarnation: replication.incarnation(), count: 0 };
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Add { delta } => {
                let own = node.state().add(delta)?;
                hub::merge(&node, own).await;
                Some(Response::AddOk)
            }
            Request::Read => {
                let counts = node.state().replication.parts().map(|part| u128::from(part.count)).sum();
                Some(Response::ReadOk { value: counts })
            }
            Request::Batch(batch) => {
                hub::receive(&node, &origin, &batch)?;
                None
            }
        })
    }
}

impl Replicated for GCounter {
    type Part = Count;

    fn replication(&mut self) -> &mut Replication<Count> {
        &mut self.replication
    }
}

impl Migrate for GCounter {
    const VERSION: u32 = 1;

    /// A hot swap continues the same incarnation, so the node keeps its count.
    fn resume(node: &Node<Self>) {
        hub::start(node);
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    value: u128,
    /// The additions of each node, over all its incarnations.
    parts: BTreeMap<&'n str, u128>,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for GCounter {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let mut parts = BTreeMap::new();
        for part in self.replication.parts() {
            if let Some(name) = context.node_ids.get(part.node) {
                *parts.entry(name.as_str()).or_default() += u128::from(part.count);
            }
        }
        let exchange = self.replication.standing(&context.node_ids);
        Summary { value: parts.values().sum(), parts, exchange }
    }
}

guest_sdk::export!(GCounter, inspect, migrate);

fn full() -> Error {
    Error::new(ErrorCode::Abort, "the counter would overflow")
}

#[cfg(test)]
mod tests {
    use super::*;
    use anti_entropy::hub::testing::keeps_its_promises;
    use guest_sdk::testing::Cluster;
    use serde_json::{Value, json};

    fn add(delta: i64) -> Value {
        json!({"type": "add", "delta": delta})
    }

    #[test]
    fn an_acknowledged_addition_outlives_a_bad_network_and_all_nodes_but_one() {
        keeps_its_promises::<GCounter>(add);
    }

    #[test]
    fn the_counter_does_not_shrink_and_does_not_overflow() {
        let mut cluster = Cluster::<GCounter>::new(1);
        let mut code_of =
            |delta| cluster.request("n1", add(delta)).map_err(|error| error.code.number()).err();
        let codes = [-1, i64::MAX, i64::MAX, 1, 1].map(&mut code_of);
        assert_eq!(codes, [Some(12), None, None, None, Some(14)]);
    }
}

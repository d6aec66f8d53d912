//! `or-set`: a set that supports adding and removing elements on any node, without waiting for other nodes.
//! If an `add` and a `remove` of an element are concurrent, the `add` wins.
//!
//! **Promises** that in the end all nodes have the same elements: those that were added and whose addition no
//! `remove` had seen. This holds despite partitions, message loss, duplication, reordering, pauses, wrong
//! clocks, and crashes of any number of nodes.
//!
//! **How**: an observed-remove set (Shapiro et al.: "A comprehensive study of convergent and commutative
//! replicated data types", 2011). Each `add` creates a uniquely tagged entry, and `remove` turns the entries
//! that its node has seen into tombstones. That is a state-based CRDT, sent in deltas by `anti_entropy::hub`,
//! as in `g-set`.
//!
//! **Costs** the same as `g-set`. Tombstones are never deleted, because a delayed copy of an entry could
//! bring its element back.
//!
//! Settings: `interval-ms`, the time between flushes (default 320); `max-store-mib` (default 24); the
//! thresholds in `plugins/README.md`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use anti_entropy::hub::{self, Batch, Part, Replicated, Replication, Standing};
use guest_sdk::{Context, Handler, Inspect, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

const DEFAULT_INTERVAL_MS: NonZeroU32 = NonZeroU32::new(320).unwrap();

/// The maximum size of an [`Addition`] as JSON, in bytes.
const ADDITION_BYTES: usize = 73;

#[derive(Serialize, Deserialize)]
struct OrSet {
    replication: Replication<Addition>,
}

/// One `add` of an element. A `remove` turns it into a tombstone.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Addition {
    /// The unique ID of this addition.
    id: u64,
    element: i64,
    is_removed: bool,
}

impl Part for Addition {
    type Key = u64;

    fn key(&self) -> u64 {
        self.id
    }

    fn join(&mut self, other: &Addition) {
        self.is_removed |= other.is_removed;
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { element: i64 },
    Remove { element: i64 },
    Read,
    Batch(Batch<Addition>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    RemoveOk,
    ReadOk { value: BTreeSet<i64> },
}

impl OrSet {
    /// The additions that have not been removed.
    fn additions(&self) -> impl Iterator<Item = &Addition> {
        self.replication.parts().filter(|addition| !addition.is_removed)
    }
}

impl Handler for OrSet {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        Ok(OrSet { replication: Replication::new(context, DEFAULT_INTERVAL_MS)? })
    }

    fn start(node: &Node<Self>) {
        hub::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        Ok(match request {
            Request::Add { element } => {
                node.state().replication.check_count(ADDITION_BYTES)?;
                hub::merge(&node, Addition { id: node.random_id(), element, is_removed: false }).await;
                Some(Response::AddOk)
            }
            Request::Remove { element } => {
                let seen: Vec<Addition> = node
                    .state()
                    .additions()
                    .filter(|addition| addition.element == element)
                    .cloned()
                    .collect();
                for addition in seen {
                    hub::merge(&node, Addition { is_removed: true, ..addition }).await;
                }
                Some(Response::RemoveOk)
            }
            Request::Read => {
                let value = node.state().additions().map(|addition| addition.element).collect();
                Some(Response::ReadOk { value })
            }
            Request::Batch(batch) => {
                hub::receive(&node, &origin, &batch)?;
                None
            }
        })
    }
}

impl Replicated for OrSet {
    type Part = Addition;

    fn replication(&mut self) -> &mut Replication<Addition> {
        &mut self.replication
    }
}

impl Migrate for OrSet {
    const VERSION: u32 = 1;
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    elements: BTreeSet<i64>,
    #[serde(flatten)]
    exchange: Standing<'n>,
}

impl Inspect for OrSet {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let elements = self.additions().map(|addition| addition.element).collect();
        Summary { elements, exchange: self.replication.standing(&context.node_ids) }
    }
}

guest_sdk::export!(OrSet, inspect, migrate);

//! Hub-and-spoke replication: each node sends its changes to one hub, which relays them to the others. The
//! state is a join-semilattice made of [`Part`]s, which the plugin defines. Joins are idempotent, commutative
//! and associative, so duplicated, delayed and reordered parts are harmless.
//!
//! **Guarantees.** A part survives as long as one intact disk holds it. This holds under partitions, loss,
//! duplication, reordering, pauses, clock jumps, and crashes of any number of nodes. A local write is durable
//! before it becomes visible, and each node also persists the parts that it receives.
//!
//! **Algorithm.** The hub is the first node in the node list, and all others are leaves. Every `interval-ms`,
//! each leaf flushes its new parts to the hub, and the hub flushes to each leaf. A leaf times its flush to
//! arrive just before the hub's, so that a part waits for only one interval. `replica.rs` has the algorithm,
//! and `link.rs` the per-peer state.
//!
//! * Acknowledgements are piggybacked. If one is missing a second after the last batch, or after four seconds
//!   of continuous traffic, the sender probes until the peer replies.
//! * A restarted node loads its parts from disk and takes a new incarnation. Its peers resend everything,
//!   since they cannot know which parts it lost. Replication therefore never waits for a sync; only the
//!   writing client does.
//! * If the hub does not reply for four seconds, a leaf fails over to the next node in the list. It keeps
//!   probing the original hub, and returns when that replies.
//!
//! **Costs.** With n nodes, the hub sends n−1 messages per interval while there are changes, and each leaf
//! with changes sends one. An idle leaf exchanges one keepalive and reply every five seconds, and reads its
//! clock every second.

mod limits;
mod link;
mod links;
mod log;
mod part;
mod replica;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;

use std::num::NonZeroU32;
use std::time::Duration;

use guest_sdk::{Context, Handler, JsonList, Node, Notify, Origin, Result, size};
use serde::{Deserialize, Serialize};
use thresholds::{Capacity, Table};

use crate::peers;
use crate::storage::{self, Storage};
use limits::Limits;
use replica::Replica;

pub use link::Batch;
pub use part::{Element, Part};
pub use replica::Standing;

/// The maximum time between clock readings. It bounds the elapsed time that goes uncounted when the clock
/// jumps back.
const MAX_SLEEP_MS: u64 = 1000;

/// The prefix of the disk keys that hold parts.
const PARTS: &str = "part/";

/// The default limit on stored data. A read returns the whole set, so several copies must fit in a guest's
/// 256 MiB.
const CAPACITY_MIB: u64 = 24;

/// The overhead that each part counts towards the capacity, in addition to its JSON. Actual memory use is
/// about four times the counted size.
const PART_BYTES: usize = 64;

/// A node's copy of the replicated state.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replication<P: Part> {
    replica: Replica<P>,
    clock: Clock,
    /// This node's neighbours in Maelstrom's topology. Replication does not use them, but a plugin that takes
    /// over in a hot swap may. The `~` lets a swap to an older version drop this field.
    #[serde(rename = "~neighbours", default, skip_serializing_if = "Option::is_none")]
    pub neighbours: Option<Vec<String>>,
    /// Wakes [`replicate`] when the next flush moves earlier.
    #[serde(skip)]
    replan: Notify,
    #[serde(skip)]
    storage: Storage,
    #[serde(skip)]
    element_cache: ElementCache,
    #[serde(skip)]
    capacity: Capacity,
    /// The total size of the local writes that are waiting for a sync before they are merged.
    #[serde(skip)]
    merging_bytes: usize,
}

/// The serialized elements up to log position `upto`, cached for reads. This is valid only for immutable
/// parts.
#[derive(Default)]
struct ElementCache {
    upto: u64,
    list: JsonList,
}

/// A handler whose state is replicated. It calls [`start`] in [`Handler::start`], and [`receive`] for each
/// [`Batch`].
pub trait Replicated: Handler {
    /// The unit of replication, such as one element of a set.
    type Part: Part;

    /// Returns this node's replica within the handler's state.
    fn replication(&mut self) -> &mut Replication<Self::Part>;
}

impl<P: Part> Replication<P> {
    /// Creates an empty replica. The setting `interval-ms` sets the time between flushes.
    pub fn new(context: &Context, default_interval_ms: NonZeroU32) -> Result<Self> {
        Limits::check(&context.settings, &["interval-ms", Capacity::KEY])?;
        let interval_ms = context.settings.get_or("interval-ms", default_interval_ms)?;
        let replica = Replica::new(context.index(), interval_ms.get().into());
        Ok(Replication {
            replica,
            clock: Clock::default(),
            neighbours: None,
            replan: Notify::default(),
            storage: Storage::default(),
            element_cache: ElementCache::default(),
            capacity: Capacity::read(&context.settings, CAPACITY_MIB)?,
            merging_bytes: 0,
        })
    }

    /// Merges a part from the previous plugin in a hot swap. If it is not durable yet, it is synced soon
    /// after [`start`].
    pub fn inherit(&mut self, part: P) {
        self.save(&part);
        self.replica.join(part);
    }

    /// Applies `change` to the replica, and wakes [`replicate`] if its next deadline has moved earlier.
    fn change<T>(&mut self, reading_ms: u64, change: impl FnOnce(&mut Replica<P>, u64) -> T) -> T {
        let planned = self.replica.next_flush();
        let changed = change(&mut self.replica, self.clock.now_ms(reading_ms));
        // A change can bring forward only the flush deadline. Compare that first, because `next_due` scans
        // all peers and a hub has many.
        let flush = self.replica.next_flush();
        if flush < planned && flush == self.replica.next_due() {
            self.replan.notify();
        }
        changed
    }

    fn save(&mut self, part: &P) {
        save(&mut self.storage, part, &self.replica.limits);
    }

    /// Queues a disk write for each part that changed at or after log position `end`.
    fn save_since(&mut self, end: u64) {
        let Replication { replica, storage, .. } = self;
        replica.changed_since(end).for_each(|part| save(storage, part, &replica.limits));
    }

    /// Fails if the node has no capacity for another part of up to `max_part_bytes` of JSON.
    pub fn check_count(&self, max_part_bytes: usize) -> Result<()> {
        let part_bytes = max_part_bytes + PART_BYTES;
        self.capacity.check(self.replica.len() * part_bytes + self.merging_bytes, part_bytes)
    }

    /// All parts of the state, with the most recently changed last.
    pub fn parts(&self) -> impl Iterator<Item = &P> {
        self.replica.parts()
    }

    /// This node's replication status. `names` is the cluster's node list.
    pub fn standing<'n>(&self, names: &'n [String]) -> Standing<'n> {
        self.replica.standing(names)
    }

    /// A random 53-bit ID that changes each time the node restarts.
    pub fn incarnation(&self) -> u64 {
        self.replica.incarnation()
    }
}

impl<P: Element> Replication<P> {
    /// Refuses an element that is too large, or that would make the set too large to read.
    pub fn check_capacity(&mut self, element: &P) -> Result<()> {
        size::check_request(element)?;
        if self.replica.contains(element) {
            return Ok(());
        }
        let stored = size::json_bytes(&self.elements()) + self.replica.len() * PART_BYTES;
        self.capacity.check(stored + self.merging_bytes, size::json_bytes(element) + PART_BYTES)
    }

    /// All elements of a grow-only set. Each is serialized only once, however often the set is read.
    pub fn elements(&mut self) -> JsonList {
        let ElementCache { upto, list } = &mut self.element_cache;
        self.replica.changed_since(*upto).for_each(|element| list.push(element));
        *upto = self.replica.end();
        list.clone()
    }
}

/// Starts replication. After a hot swap the node keeps its incarnation. Otherwise it loads its parts from
/// disk and takes a new one.
///
/// # Panics
/// If the disk holds data in another format.
pub fn start<S: Replicated>(node: &Node<S>) {
    node.state().replication().replica.limits = Limits::declare(node);
    node.state().replication().capacity = Capacity::expect(node.settings(), CAPACITY_MIB);
    let incarnation = node.random_id();
    if node.state().replication().incarnation() == 0 {
        let parts = storage::read_all(node, PARTS);
        let reading_ms = reading_ms(node);
        let mut state = node.state();
        let Replication { replica, clock, .. } = state.replication();
        parts.into_iter().for_each(|part| replica.join(part));
        replica.start(incarnation, clock.now_ms(reading_ms));
    }
    storage::save(node, storage_of);
    if node.peers().next().is_some() {
        node.spawn(replicate(node.clone()));
    }
}

/// Persists a locally written part, and then merges it into the state. In this order, a crash cannot lose a
/// value that a reader has seen.
///
/// The part overwrites its key on disk. It must therefore include all earlier values of that key, and no
/// other node may have a newer one.
pub async fn merge<S: Replicated>(node: &Node<S>, part: S::Part) {
    let bytes = size::json_bytes(&part) + PART_BYTES;
    node.state().replication().merging_bytes += bytes;
    node.state().replication().save(&part);
    storage::settle(node, storage_of).await;
    let reading_ms = reading_ms(node);
    node.state().replication().change(reading_ms, |replica, now| replica.add(part, now));
    node.state().replication().merging_bytes -= bytes;
}

fn save<P: Part>(storage: &mut Storage, part: &P, limits: &Limits) {
    let key = serde_json::to_string(&part.key()).unwrap_or_else(|error| panic!("a part has no key: {error}"));
    let key = if key.len() > limits.key_bytes { format!("#{:032x}", fnv1a_128(&key)) } else { key };
    storage.write(format!("{PARTS}{key}"), part);
}

fn fnv1a_128(text: &str) -> u128 {
    const OFFSET_BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = (1 << 88) + 0x13b;
    text.bytes().fold(OFFSET_BASIS, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME))
}

fn storage_of<S: Replicated>(state: &mut S) -> &mut Storage {
    &mut state.replication().storage
}

/// Merges a peer's batch, and replies if necessary.
///
/// # Errors
/// If the sender is not another node of this cluster.
pub fn receive<S: Replicated>(node: &Node<S>, origin: &Origin, batch: &Batch<S::Part>) -> Result<()> {
    let peer = peers::sender(node, origin)?;
    let reading_ms = reading_ms(node);
    {
        let mut state = node.state();
        let replication = state.replication();
        let known = replication.replica.end();
        let answer = replication.change(reading_ms, |replica, now| replica.receive(peer, batch, now));
        if let Some(answer) = answer {
            peers::send(node, peer, answer);
        }
        replication.save_since(known);
    }
    storage::save(node, storage_of);
    Ok(())
}

/// The background task that sends batches when they are due.
async fn replicate<S: Replicated>(node: Node<S>) {
    let replan = node.state().replication().replan.clone();
    loop {
        let replanned = replan.changed();
        let wait = Duration::from_millis(send_due(&node));
        // A timeout just means that the next batch may be due, so it is not an error.
        let _ = node.timeout(wait, replanned).await;
    }
}

/// Sends the batches that are due. Returns how many milliseconds to sleep before the next call.
fn send_due<S: Replicated>(node: &Node<S>) -> u64 {
    let reading_ms = reading_ms(node);
    let mut state = node.state();
    let Replication { replica, clock, .. } = state.replication();
    let now = clock.now_ms(reading_ms);
    for (peer, batch) in replica.due(now) {
        peers::send(node, peer, batch);
    }
    replica.plan().saturating_sub(now).clamp(1, MAX_SLEEP_MS)
}

/// A monotonic clock that ignores backward jumps of the node's clock. All deadlines use it, so that a jump
/// back by an hour does not stop replication for an hour.
#[derive(Default, Serialize, Deserialize)]
struct Clock {
    last_reading_ms: u64,
    passed_ms: u64,
}

impl Clock {
    fn now_ms(&mut self, reading_ms: u64) -> u64 {
        self.passed_ms += reading_ms.saturating_sub(self.last_reading_ms);
        self.last_reading_ms = reading_ms;
        self.passed_ms
    }
}

fn reading_ms<S>(node: &Node<S>) -> u64 {
    u64::try_from(node.now().as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::Clock;

    #[test]
    fn a_clock_that_is_set_back_goes_on_from_there() {
        let mut clock = Clock::default();
        let readings = [1000, 1500, 200, 300, 300];
        assert_eq!(readings.map(|reading| clock.now_ms(reading)), [1000, 1500, 1500, 1600, 1600]);
    }
}

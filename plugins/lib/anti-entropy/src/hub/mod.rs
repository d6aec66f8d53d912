//! Nodes tell one of them, the hub, what has changed, and the hub tells all others. For a state that is a join-semilattice:
//! a set of [`Part`]s, where a part that arrives twice, late, or out of order does no harm, because joins are idempotent,
//! commutative and associative. What the parts mean is the plugin's business.
//!
//! **Promises** that a part is not lost while one disk that has it is whole, through partitions, loss, duplication,
//! reordering, pauses, clocks that jump, and crashes of any number of nodes, all at once included. A part of a node's own lasts
//! before anybody learns of it, and each node saves what it hears.
//!
//! **How**: the hub is the first node in the cluster's order. Every other node is a leaf: it sends the hub what is new
//! every `interval-ms`, and the hub sends each leaf what is new to it; each flush of a leaf is timed to arrive just before
//! the hub's, so that a part waits only once. `replica.rs` is the whole algorithm, `link.rs` its knowledge of one peer.
//!
//! * Only when nothing has been confirmed for a second, or not everything for four, does a sender ask for confirmation, and
//!   it asks again until it is answered.
//! * A node that starts again begins a new life, with all parts that are on its disk. Peers tell it everything once, since
//!   they cannot know what it has. So nobody ever waits for a disk but the client whose part it is.
//! * A node that gets no answer from the hub for four seconds turns to the next node in order, which is then the hub for all
//!   that cannot reach the first. It keeps asking the first, and returns when that answers.
//!
//! **Costs**, with n nodes and an interval T: n−1 messages each T from the hub while there is anything new, and one each
//! T from every leaf that has something new. At rest, a question and its answer for each leaf every five seconds, and a look at
//! the clock every second.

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

/// So long goes by at most before the clock is read again: when it is set back, what has passed since the last reading is not known.
const MAX_SLEEP_MS: u64 = 1000;

/// What the keys of parts begin with on the disk.
const PARTS: &str = "part/";

/// A read returns the whole set, which takes several copies of it in a guest's 256 MiB.
const CAPACITY_MIB: u64 = 24;

/// What a part counts besides its text. Its memory is about four times this, as it is for the text.
const PART_BYTES: usize = 64;

/// A node's copy of the replicated state.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replication<P: Part> {
    replica: Replica<P>,
    clock: Clock,
    /// This node's neighbours in Maelstrom's topology, kept only for a successor that uses them. Older builds ignore an unknown
    /// field here, and the `~` lets them drop it.
    #[serde(rename = "~neighbours", default, skip_serializing_if = "Option::is_none")]
    pub neighbours: Option<Vec<String>>,
    /// Wakes [`replicate`] when something may be due sooner than it was.
    #[serde(skip)]
    replan: Notify,
    #[serde(skip)]
    storage: Storage,
    #[serde(skip)]
    element_cache: ElementCache,
    #[serde(skip)]
    capacity: Capacity,
    /// The size of the parts that wait for the disk before they are joined.
    #[serde(skip)]
    joining_bytes: usize,
}

/// The parts up to a mark, as they are told to clients. Only for parts that never change.
#[derive(Default)]
struct ElementCache {
    upto: u64,
    list: JsonList,
}

/// A handler whose state is replicated. It calls [`start`] in [`Handler::start`], and [`receive`] for each [`Batch`].
pub trait Replicated: Handler {
    /// What the state consists of.
    type Part: Part;

    /// This node's copy.
    fn replication(&mut self) -> &mut Replication<Self::Part>;
}

impl<P: Part> Replication<P> {
    /// An empty copy. It has the setting `interval-ms`: how often what is new is sent on.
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
            joining_bytes: 0,
        })
    }

    /// Joins a part that a predecessor of this plugin had: it lasts already, or soon after [`start`].
    pub fn inherit(&mut self, part: P) {
        self.save(&part);
        self.replica.join(part);
    }

    /// Changes what is known, and has [`replicate`] look again if something is due sooner than it was.
    fn change<T>(&mut self, reading_ms: u64, change: impl FnOnce(&mut Replica<P>, u64) -> T) -> T {
        let planned = self.replica.next_flush();
        let changed = change(&mut self.replica, self.clock.now_ms(reading_ms));
        // Nothing but a flush comes closer here. Whether it comes first is known only from all peers, and a hub has many.
        let flush = self.replica.next_flush();
        if flush < planned && flush == self.replica.next_due() {
            self.replan.notify();
        }
        changed
    }

    fn save(&mut self, part: &P) {
        save(&mut self.storage, part, &self.replica.limits);
    }

    /// Saves the parts that have changed since a mark.
    fn save_since(&mut self, end: u64) {
        let Replication { replica, storage, .. } = self;
        replica.changed_since(end).for_each(|part| save(storage, part, &replica.limits));
    }

    /// Refuses one more part if the node is full, given the most bytes that a part has as JSON.
    pub fn check_count(&self, max_part_bytes: usize) -> Result<()> {
        let part_bytes = max_part_bytes + PART_BYTES;
        self.capacity.check(self.replica.len() * part_bytes + self.joining_bytes, part_bytes)
    }

    /// All parts of the state, those that changed last at the end.
    pub fn parts(&self) -> impl Iterator<Item = &P> {
        self.replica.parts()
    }

    /// Where this node stands in the exchange, given the names of all nodes.
    pub fn standing<'n>(&self, names: &'n [String]) -> Standing<'n> {
        self.replica.standing(names)
    }

    /// A random number of 53 bits, drawn when this life of the node began.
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
        self.capacity.check(stored + self.joining_bytes, size::json_bytes(element) + PART_BYTES)
    }

    /// All elements of a grow-only set. Each is written once, however often the set is read.
    pub fn elements(&mut self) -> JsonList {
        let ElementCache { upto, list } = &mut self.element_cache;
        self.replica.changed_since(*upto).for_each(|element| list.push(element));
        *upto = self.replica.end();
        list.clone()
    }
}

/// Begins to replicate a node's state: in a new life, with what is on the disk, or in the one that the node has begun before
/// it was swapped.
///
/// # Panics
/// If there is something else on the disk.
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

/// Joins a part of this node's own to the state, as soon as it lasts: then nobody can have seen it who sees it disappear.
///
/// The part must include what was joined under its key before, and no other node may know more of it.
pub async fn join<S: Replicated>(node: &Node<S>, part: S::Part) {
    let bytes = size::json_bytes(&part) + PART_BYTES;
    node.state().replication().joining_bytes += bytes;
    node.state().replication().save(&part);
    storage::settle(node, storage_of).await;
    let reading_ms = reading_ms(node);
    node.state().replication().change(reading_ms, |replica, now| replica.add(part, now));
    node.state().replication().joining_bytes -= bytes;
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

/// Takes a batch from a peer, and answers if it wants an answer.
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

/// Sends what is due, for as long as the node lives.
async fn replicate<S: Replicated>(node: Node<S>) {
    let replan = node.state().replication().replan.clone();
    loop {
        let replanned = replan.changed();
        let wait = Duration::from_millis(send_due(&node));
        // Either way there is a new plan; a timeout is not a failure here.
        let _ = node.timeout(wait, replanned).await;
    }
}

/// Sends what is due now. Returns in how many milliseconds there will be more.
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

/// The time that has passed, by a clock that may be set back: such a step does not count. All plans are made in this time,
/// so that a clock that goes back an hour does not silence a node for an hour.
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

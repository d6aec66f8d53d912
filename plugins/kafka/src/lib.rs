//! `kafka`: append-only logs, one for each key, with offsets 0, 1, 2, … and no gaps.
//!
//! **Promises** one order of messages for each key, the same on all nodes. A node's copy of a log is always a
//! prefix of that order, so a poll never skips or retracts a message. A message gets one offset, however
//! often the network loses or duplicates it. Committed offsets only grow. This holds under partitions
//! (one-way ones too), message loss, duplication, slow links, pauses, clock jumps, and crashes of any number
//! of nodes. A node replies to polls and commits as soon as the data behind the reply is durable on its own
//! disk, whatever the state of the network. A `send` needs the owner of its key. If the owner is unreachable,
//! the client waits for at most 4 s and then gets error 0 (outcome unknown); its message may still appear.
//!
//! **After the loss or restore of its disk**, an owner takes its logs back from its peers. So a node that
//! starts appends nothing until all peers have replied, or two seconds have passed with no sign of lost data.
//! Messages that no peer had are lost, and their offsets are assigned a second time. Where that matters, use
//! `kafka-lin-kv`, which costs far more. A node whose disk is damaged stops with an error.
//!
//! **How**: each key has an owner, chosen by a hash of its name, which alone appends to its log. `broker.rs`
//! is the whole algorithm.
//!
//! * A node forwards a `send` for a foreign log (one that another node owns) to the owner, with a sequence
//!   number called a ticket. It replies to the client when the owner has reported the offset. An owner
//!   accepts each node's tickets in order, and each only once.
//! * An owner replicates its appends to all nodes, in order. Every node keeps a copy of every log, and
//!   answers polls from these copies.
//! * A commit is acknowledged at once and replicated to all nodes. The highest offset wins.
//! * All of this travels in batches. A node sends each peer at most one batch per interval; see
//!   `anti_entropy::mesh`.
//!
//! **Costs**, with n nodes and an interval T, at most n·(n−1) messages per interval, and none when there is
//! nothing new. A `send` to a foreign log takes up to two network latencies if its owner is idle. If both
//! nodes are busy, it takes up to 2 T more, T on average. Other operations do not wait for the network. A
//! longer T saves messages, but Maelstrom's clients then wait longer and send fewer operations.
//!
//! Settings: `interval-ms`, the T above (default 5 for each pair of nodes, and at most 50); `owners`, how
//! many nodes own logs, counted from the first (default all); `max-store-mib` (default 64); the thresholds in
//! `plugins/README.md`.

mod broker;
mod timeout;
mod usage;

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use anti_entropy::Unconfirmed;
use anti_entropy::mesh::{self, Exchange, Header, Replicated};
use guest_sdk::disk::Disk;
use guest_sdk::{
    Context, Deferred, DiskError, Error, ErrorCode, Handler, Inspect, Json, JsonKey, Migrate, Node, Notify,
    Origin, RequestId, Result, size,
};
use serde::{Deserialize, Serialize};
use thresholds::{Capacity, Table};

use broker::{Broker, Change, Item, Limits, Placement, Ticket};
use timeout::ForwardTimeout;

/// The default batch interval. It keeps a busy cluster of up to five nodes at 400 batches per second, so
/// smaller clusters get lower latency.
fn default_interval_ms(nodes: usize) -> NonZeroU32 {
    let pairs = (nodes * nodes.saturating_sub(1) / 2).clamp(1, 10);
    NonZeroU32::new(5 * pairs as u32).expect("there is at least one pair")
}

#[derive(Serialize, Deserialize)]
struct Kafka {
    broker: Broker,
    /// The clients whose messages were forwarded, by ticket: the owner's index and the deferred reply.
    waiting: BTreeMap<Ticket, (usize, Deferred<Response>)>,
    /// Notified when `waiting` stops being empty.
    #[serde(skip)]
    has_waiters: Notify,
    interval: Duration,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Send { key: String, msg: JsonKey },
    Poll { offsets: BTreeMap<String, u64> },
    CommitOffsets { offsets: BTreeMap<String, u64> },
    ListCommittedOffsets { keys: Vec<String> },
    Batch(Batch),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    SendOk { offset: u64 },
    PollOk { msgs: BTreeMap<String, Vec<(u64, Json)>> },
    CommitOffsetsOk,
    ListCommittedOffsetsOk { offsets: BTreeMap<String, u64> },
}

/// The changes that the receiver has not confirmed.
#[derive(Serialize, Deserialize)]
struct Batch {
    header: Header,
    changes: Vec<Change>,
}

impl Handler for Kafka {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        mesh::check_settings(context, &[&["interval-ms", "owners"], Limits::KEYS].concat())?;
        Limits::read(&context.settings)?;
        Capacity::read(&context.settings, usage::CAPACITY_MIB)?;
        let interval_ms =
            context.settings.get_or("interval-ms", default_interval_ms(context.node_ids.len()))?;
        let interval = Duration::from_millis(interval_ms.get().into());
        let owners = context.settings.get_or("owners", NonZeroU32::MAX)?;
        let broker = Broker::new(context, owners, interval);
        Ok(Kafka { broker, waiting: BTreeMap::new(), has_waiters: Notify::default(), interval })
    }

    fn start(node: &Node<Self>) {
        node.state().broker.limits = Limits::declare(node);
        let interval = node.state().interval;
        mesh::start(node, interval);
        node.state().broker.usage.capacity = Capacity::expect(node.settings(), usage::CAPACITY_MIB);
        node.state().broker.measure();
        node.spawn(expire_forwarded_sends(node.clone()));
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        let response = match request {
            Request::Send { key, msg } => {
                size::check_request(&(&key, &msg))?;
                if node.state().broker.owns(&key) {
                    mesh::wait_for_peers(&node).await;
                    if let Some(peer) = node.state().broker.awaited_peer() {
                        return Err(mesh::recovering(&node, peer));
                    }
                }
                node.state().broker.check_send(&key, msg.value())?;
                node.state().send(&key, msg, &origin)
            }
            Request::Poll { offsets } => Some(Response::PollOk { msgs: node.state().broker.poll(offsets) }),
            Request::CommitOffsets { offsets } => {
                size::check_request(&offsets)?;
                node.state().broker.check_commit(&offsets)?;
                node.state().broker.commit(&offsets);
                Some(Response::CommitOffsetsOk)
            }
            Request::ListCommittedOffsets { keys } => {
                Some(Response::ListCommittedOffsetsOk { offsets: node.state().broker.committed(keys) })
            }
            Request::Batch(batch) => {
                if let Some(peer) = mesh::receive(&node, &origin, &batch.header)? {
                    node.state().apply(peer, batch.changes);
                }
                None
            }
        };
        mesh::settle(&node).await;
        node.writable().await;
        Ok(response)
    }

    /// Forgets a client whose request the host has expired. That happens only if a hot swap restarted the
    /// forwarding timeout.
    fn expired(node: &Node<Self>, request: RequestId) {
        node.state().waiting.retain(|_, (_, client)| client.request() != Some(request));
    }
}

impl Migrate for Kafka {
    const VERSION: u32 = 1;
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'b, 'n> {
    #[serde(flatten)]
    logs: broker::Status<'b>,
    /// How many forwarded messages are waiting for an offset.
    waiting: usize,
    unconfirmed: Unconfirmed<'n>,
}

impl Inspect for Kafka {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let unconfirmed = self.broker.exchange.unconfirmed(&context.node_ids);
        Summary { logs: self.broker.status(), waiting: self.waiting.len(), unconfirmed }
    }
}

guest_sdk::export!(Kafka, inspect, migrate);

impl Kafka {
    fn send(&mut self, key: &str, message: JsonKey, origin: &Origin) -> Option<Response> {
        match self.broker.send(key, message) {
            Placement::Here { offset } => Some(Response::SendOk { offset }),
            Placement::Forwarded { owner, ticket } => {
                if self.waiting.is_empty() {
                    self.has_waiters.notify();
                }
                self.waiting.insert(ticket, (owner, origin.defer()));
                None
            }
        }
    }

    fn apply(&mut self, peer: usize, changes: Vec<Change>) {
        for change in changes {
            let Some((ticket, offset)) = self.broker.apply(peer, change) else { continue };
            if let Some((_, client)) = self.waiting.remove(&ticket) {
                client.answer(Ok(Response::SendOk { offset }));
            }
        }
        self.broker.place_held();
        if self.broker.usage.forwarded.get(&peer).is_some_and(|bytes| *bytes > 0) {
            self.broker.measure_forwarded(peer);
        }
    }
}

impl Replicated for Kafka {
    type Item = Item;
    type Batch = Batch;

    fn exchange(&mut self) -> &mut Exchange<Item> {
        &mut self.broker.exchange
    }

    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        self.broker.restore(disk)
    }

    fn cut(&self, peer: usize) -> Option<u64> {
        self.broker.cut(peer)
    }

    fn batch(&mut self, peer: usize, header: Header) -> Batch {
        Batch { header, changes: self.broker.changes(peer) }
    }

    fn tick(&mut self) {
        self.broker.place_held();
    }

    fn forget(&mut self, peer: usize) {
        self.broker.forget(peer);
        let lost = self.waiting.extract_if(.., |_, (owner, _)| *owner == peer);
        lost.for_each(|(_, (_, client))| client.answer(Err(owner_died())));
    }
}

/// Replies with a timeout to clients that have waited too long for an offset. Runs for as long as the node
/// does.
async fn expire_forwarded_sends(node: Node<Kafka>) {
    let has_waiters = node.state().has_waiters.clone();
    let mut timeout = ForwardTimeout::default();
    loop {
        let waits = has_waiters.changed();
        if node.state().waiting.is_empty() {
            timeout = ForwardTimeout::default();
            waits.await;
        }
        node.sleep(ForwardTimeout::step()).await;
        let mut state = node.state();
        let first_unexpired = timeout.first_unexpired(state.broker.next_ticket());
        let late = state.waiting.extract_if(..first_unexpired, |_, _| true);
        late.for_each(|(_, (_, client))| client.answer(Err(forward_timed_out())));
    }
}

fn forward_timed_out() -> Error {
    Error::new(
        ErrorCode::Timeout,
        "the key's owner did not return an offset in time; the message may still be appended",
    )
}

fn owner_died() -> Error {
    Error::new(ErrorCode::Crash, "this node or the key's owner lost data; the message may have been appended")
}

#[cfg(test)]
mod tests;

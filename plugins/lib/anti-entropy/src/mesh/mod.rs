//! Full-mesh replication: each node sends its changes directly to every peer, in ordered batches without
//! gaps. Use it for changes that depend on earlier ones, or that are addressed to one peer.
//!
//! An item identifies something that can change, such as a register's key. The plugin defines the items,
//! stores their values and serializes them into batches. [`Exchange`] decides when to send a batch, which
//! items it covers, and whether a received batch may be applied. A node that applies a batch also has all of
//! the sender's earlier changes.
//!
//! * A node sends each peer at most one batch per interval, and none while idle. The first batch after an
//!   idle period goes out immediately. A peer that acknowledges nothing for two seconds gets only one batch
//!   per second.
//! * A node syncs its changes before it sends a message that depends on them. This module does so for
//!   batches, and the plugin must call [`settle`] before each client reply. A crash then looks like a pause:
//!   the node keeps its incarnation, and the plugin reloads its data in [`Replicated::restore`].
//! * At startup, a node asks its peers whether its disk is current, and catches up if it is not; see
//!   `recovery.rs`.
//! * Time is counted in intervals instead of read from a clock, so clock jumps are harmless.

mod exchange;
mod handshake;
mod items;
mod limits;
mod link;
mod recovery;
mod saved;

use std::time::Duration;

use guest_sdk::disk::Disk;
use guest_sdk::{Context, DiskError, Error, ErrorCode, Handler, Node, Origin, Result, warn};
use serde::Serialize;
use serde::de::DeserializeOwned;
use thresholds::{Capacity, Table};

use crate::peers;
use crate::storage;
use limits::Limits;

pub use exchange::Exchange;
pub use items::Audience;
pub use link::Header;

/// The longest wait in [`wait_for_peers`], however long an interval is.
const MAX_WAIT: Duration = Duration::from_secs(3);

/// A handler that replicates its changes over a mesh. It calls [`start`] in [`Handler::start`], and
/// [`receive`] for each batch.
pub trait Replicated: Handler {
    /// Identifies a piece of state that can change, such as a register's key.
    type Item: Ord + Clone + Serialize + DeserializeOwned + Send;
    /// The body of a `batch` message: a [`Header`] and the current values of the changed items.
    type Batch: Serialize + Send;

    /// Returns the replication state within the handler's state.
    fn exchange(&mut self) -> &mut Exchange<Self::Item>;

    /// Reloads, after a restart, the data that the plugin wrote to [`Exchange::storage`].
    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError>;

    /// Where the next batch to a peer ends, usually from [`Exchange::cut`]. By default it covers all
    /// unconfirmed items. After a batch that was cut short, the receiver holds only a prefix of the sender's
    /// changes.
    fn cut(&self, peer: usize) -> Option<u64> {
        let _ = peer;
        None
    }

    /// A batch for a peer, with all items in [`Exchange::content`].
    fn batch(&mut self, peer: usize, header: Header) -> Self::Batch;

    /// Called once per interval, unless the node is idle.
    fn tick(&mut self) {}

    /// Called when replication with `peer` restarts from the beginning, because either node has lost data.
    fn forget(&mut self, peer: usize) {
        let _ = peer;
    }
}

/// Rejects invalid thresholds and unknown settings. `own` lists the plugin's additional settings.
pub fn check_settings(context: &Context, own: &[&str]) -> Result<()> {
    Limits::check(&context.settings, &[own, &[Capacity::KEY]].concat())
}

/// Starts sending each peer at most one batch per `interval`. The node keeps its incarnation after a crash or
/// a hot swap, and takes a new one if its disk is empty.
///
/// # Panics
/// If the disk is damaged or holds foreign data. Continuing could contradict changes that the peers have
/// already received.
pub fn start<S: Replicated>(node: &Node<S>, interval: Duration) {
    node.state().exchange().set_limits(Limits::declare(node), interval);
    let incarnation = node.random_id();
    if node.state().exchange().incarnation() == 0 {
        let is_known = restore(node).unwrap_or_else(|error| panic!("{error}. {}", advice(&error)));
        node.state().exchange().recovery.start = incarnation;
        if !is_known {
            node.state().exchange().start(incarnation);
        }
    }
    if node.peers().next().is_some() {
        node.spawn(replicate(node.clone(), interval));
    }
}

fn advice(error: &DiskError) -> &'static str {
    match error {
        DiskError::Unreadable => {
            "Restart this node with an empty disk while all others are running, and it copies their data. \
             Keep the damaged disk, which has the only copy of any write that was not replicated"
        }
        _ => {
            "Keep this disk, and start the node with the plugin, --node and --nodes that wrote it; \
             a cluster cannot be resized"
        }
    }
}

/// Waits until a node that has just started has caught up with its peers, or has stopped waiting for silent
/// ones.
pub async fn wait_for_peers<S: Replicated>(node: &Node<S>) {
    if !node.state().exchange().is_starting() {
        return;
    }
    let progress = node.state().exchange().recovery.progress.clone();
    let started = async {
        while node.state().exchange().is_starting() {
            progress.changed().await;
        }
    };
    // The caller checks the state, so a timeout is not a failure.
    let _ = node.timeout(MAX_WAIT, started).await;
}

/// The error for a request that cannot run before this node has caught up with a peer.
pub fn recovering<S>(node: &Node<S>, peer: usize) -> Error {
    let peer = &node.nodes()[peer];
    let text =
        format!("this node is recovering its data from {peer}; make sure that {peer} is up, and retry");
    Error::new(ErrorCode::TemporarilyUnavailable, text)
}

fn restore<S: Replicated>(node: &Node<S>) -> Result<bool, DiskError> {
    let mut state = node.state();
    let is_known = state.exchange().restore(&node.disk())?;
    if is_known {
        state.restore(&node.disk())?;
    }
    Ok(is_known)
}

/// Waits until all changes so far are durable. Returns immediately if they already are.
pub async fn settle<S: Replicated>(node: &Node<S>) {
    storage::settle(node, |state| &mut state.exchange().storage).await;
}

/// Processes a batch's header. Returns the sender's index if the plugin should apply the batch. Returns
/// `None` if earlier changes are missing; the sender will then resend them all.
///
/// # Errors
/// If the sender is not another node of this cluster.
pub fn receive<S: Replicated>(node: &Node<S>, origin: &Origin, header: &Header) -> Result<Option<usize>> {
    let peer = peers::sender(node, origin)?;
    let mut state = node.state();
    state.exchange().check_for_predecessor(header);
    if state.exchange().verify(peer, header) {
        warn!(
            node,
            "this node's disk is older than {} remembers; it catches up from its peers",
            origin.src()
        );
        state.exchange().peers().for_each(|peer| state.forget(peer));
    }
    let receipt = state.exchange().receive(peer, header);
    if receipt.is_new_incarnation {
        state.forget(peer);
    }
    Ok(receipt.is_next.then_some(peer))
}

/// The background task that sends batches when they are due.
///
/// Nodes that wake each other would send in lockstep, so that a reply would always just miss the next batch.
/// To prevent that, each node delays its second batch by a different fraction of the interval.
async fn replicate<S: Replicated>(node: Node<S>, interval: Duration) {
    let wakeup = node.state().exchange().wakeup.clone();
    let spread = interval.mul_f64(node.index() as f64 / node.nodes().len() as f64);
    let mut pause = interval + spread;
    loop {
        let paused = node.sleep(pause);
        send_due(&node).await;
        paused.await;
        pause = interval;
        let changed = wakeup.changed();
        if node.state().exchange().is_idle() {
            changed.await;
            pause = interval + spread;
        }
    }
}

async fn send_due<S: Replicated>(node: &Node<S>) {
    node.state().tick();
    let due = node.state().exchange().due();
    if due.is_empty() {
        return;
    }
    let batch_for = |peer: usize| {
        let mut state = node.state();
        state.exchange().links[peer].cut = state.cut(peer);
        let header = state.exchange().header(peer);
        (peer, state.batch(peer, header))
    };
    let batches: Vec<_> = due.into_iter().map(batch_for).collect();
    settle(node).await;
    batches.into_iter().for_each(|(peer, batch)| peers::send(node, peer, batch));
}

//! Each node tells each other one of its changes: in order, in batches, nothing acted on twice and nothing past a gap. For
//! changes that depend on earlier ones, or are meant for one peer only.
//!
//! An item is whatever can change, such as a register's key. The plugin decides what it is, keeps it, and writes it into a
//! batch; [`Exchange`] decides to whom and when a batch goes, which items it must cover, and whether one that came may be
//! taken. Whoever takes a batch has everything before it too, and so holds what the sender held when it sent.
//!
//! * A node sends a peer at most one batch an interval, and none when there is nothing to say. The first one after a
//!   rest goes at once. A peer that confirms nothing for two seconds gets only one batch a second.
//! * Nothing leaves a node before what it rests on lasts: batches wait for the disk here, and answers to clients in the plugin,
//!   which calls [`settle`] before each. So a crash is no more than a pause: a node that starts again goes on in the same life,
//!   with what the plugin takes up in [`Replicated::restore`].
//! * A node that starts asks its peers whether its disk is current, and catches up if it is not; see `recovery.rs`.
//! * Time is counted in intervals that passed, not read from a clock: clocks that jump do no harm.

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

/// A handler that tells its peers of changes. It calls [`start`] in [`Handler::start`], and [`receive`] for each batch.
pub trait Replicated: Handler {
    /// What changes.
    type Item: Ord + Clone + Serialize + DeserializeOwned + Send;
    /// What a message of the type `batch` consists of: a [`Header`], and items as they are now.
    type Batch: Serialize + Send;

    /// This node's end of the exchange.
    fn exchange(&mut self) -> &mut Exchange<Self::Item>;

    /// Takes up what the plugin has written to [`Exchange::storage`], after a crash.
    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError>;

    /// Where the next batch to a peer ends, usually from [`Exchange::cut`]. By default it covers all unconfirmed items.
    /// After a batch that was cut short, the receiver holds only a prefix of the sender's changes.
    fn cut(&self, peer: usize) -> Option<u64> {
        let _ = peer;
        None
    }

    /// A batch for a peer, with all items in [`Exchange::content`].
    fn batch(&mut self, peer: usize, header: Header) -> Self::Batch;

    /// Called once an interval, unless the node is at rest.
    fn tick(&mut self) {}

    /// The exchange with a peer starts again, because it or this node has lost data.
    fn forget(&mut self, peer: usize) {
        let _ = peer;
    }
}

/// Refuses settings that are neither those of a mesh nor among the plugin's `own`, and bad thresholds.
pub fn check_settings(context: &Context, own: &[&str]) -> Result<()> {
    Limits::check(&context.settings, &[own, &[Capacity::KEY]].concat())
}

/// Begins to send batches, at most one an interval to each peer: in a new life, or in the one that the node has begun before
/// it crashed or was swapped.
///
/// # Panics
/// If the disk has lost something, or has something else on it: a node that takes back what it has told its peers does harm.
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

/// Waits until a node that has just started has caught up with its peers, or has stopped waiting for silent ones.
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

/// Waits until everything that has changed so far lasts. At once, if nothing has.
pub async fn settle<S: Replicated>(node: &Node<S>) {
    storage::settle(node, |state| &mut state.exchange().storage).await;
}

/// Takes note of a batch. Returns the peer it came from if its items are to be taken over, and `None` if it relies on
/// earlier ones that this node lacks: it will come again, with those.
///
/// # Errors
/// If the sender is not another node of this cluster.
pub fn receive<S: Replicated>(node: &Node<S>, origin: &Origin, header: &Header) -> Result<Option<usize>> {
    let peer = peers::sender(node, origin)?;
    let mut state = node.state();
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

/// Sends what is due, for as long as the node lives.
///
/// Nodes that wake each other would go on sending at the same moments, and an answer would always just miss the batch that
/// it could have gone with. So they send for the second time not all at once, but spread over an interval.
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

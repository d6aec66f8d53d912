//! The two background tasks that access `seq-kv`. One writes this node's total, and the other reads the other
//! nodes' totals.

use std::convert::Infallible;
use std::time::Duration;

use guest_sdk::{Call, DEFAULT_TIMEOUT, ErrorCode, Node, Result, assert, try_join_all, warn};
use serde::{Deserialize, Serialize};

use crate::ledger::{Ledger, Total};

/// The longest that one attempt waits for its answer. It is longer than any client's timeout.
const MAX_TIMEOUT: Duration = Duration::from_secs(16);

/// The pause before a retry after an unexpected error.
const PAUSE: Duration = Duration::from_secs(1);

/// The state of a node.
#[derive(Serialize, Deserialize)]
pub(crate) struct GCounter {
    pub ledger: Ledger,
    pub max_staleness: Duration,
}

/// Adds to this node's total. Returns when the store has it.
pub async fn commit(node: &Node<GCounter>, delta: u32) {
    let write = node.state().ledger.add(delta);
    wait_until(node, |ledger| ledger.has_committed(write)).await;
}

/// Waits until this node's copy of the other totals is no older than `max_staleness`.
pub async fn view(node: &Node<GCounter>) {
    let view = node.state().ledger.want_view();
    wait_until(node, |ledger| ledger.has_viewed(view)).await;
}

async fn wait_until(node: &Node<GCounter>, condition: impl Fn(&Ledger) -> bool) {
    let progress = node.state().ledger.progress.clone();
    loop {
        let changed = progress.changed();
        if condition(&node.state().ledger) {
            return;
        }
        changed.await;
    }
}

/// Writes pending additions to the store, one write at a time, for as long as the node runs.
pub async fn commit_loop(node: Node<GCounter>, incarnation: u64) {
    let work = node.state().ledger.work.clone();
    let own = read_total(&node, node.id()).await;
    node.state().ledger.set_own(own);
    loop {
        let more = work.changed();
        let Some((write, sum)) = node.state().ledger.begin_write() else {
            more.await;
            continue;
        };
        add_to_total(&node, sum, incarnation, write).await;
        node.state().ledger.end_write();
    }
}

/// Reads the other nodes' totals whenever a view is requested, for as long as the node runs.
pub async fn view_loop(node: Node<GCounter>) {
    let work = node.state().ledger.work.clone();
    let max_staleness = node.state().max_staleness;
    loop {
        let more = work.changed();
        if !node.state().ledger.begin_view() {
            more.await;
            continue;
        }
        // Use a timer instead of a timestamp, because the clock may be set back before the view expires.
        let expiry = node.sleep(max_staleness);
        commit(&node, 0).await;
        read_others(&node).await;
        node.state().ledger.end_view();
        expiry.await;
        node.state().ledger.expire_view();
    }
}

/// Applies the write with this number exactly once.
async fn add_to_total(node: &Node<GCounter>, sum: u64, incarnation: u64, write: u64) {
    let kv = node.seq_kv();
    loop {
        let from = node.state().ledger.own().clone();
        let to = Total { sum: from.sum + sum, incarnation, write };
        let Err(error) = retry_on_timeout(|| kv.cas_or_create(node.id(), &from, &to)).await else {
            node.state().ledger.set_own(to);
            return;
        };
        if error.code != ErrorCode::PreconditionFailed {
            warn!(node, "cannot write the total: {error}");
            node.sleep(PAUSE).await;
        }
        let stored = read_total(node, node.id()).await;
        let was_applied = (stored.incarnation, stored.write) == (incarnation, write);
        node.state().ledger.set_own(stored);
        assert::sometimes!(was_applied, "a write has happened though its answer was lost");
        if was_applied {
            return;
        }
    }
}

async fn read_others(node: &Node<GCounter>) {
    let learn = async |peer: &str| {
        let total = read_total(node, peer).await;
        node.state().ledger.learn(peer, total.sum);
        Ok::<_, Infallible>(())
    };
    let Ok(_) = try_join_all(node.peers().map(learn)).await;
}

/// Reads a node's total from the store. Another node's total may be stale, but this node's own never is.
async fn read_total(node: &Node<GCounter>, of: &str) -> Total {
    loop {
        match retry_on_timeout(|| node.seq_kv().read_optional(of)).await {
            Ok(total) => return total.unwrap_or_default(),
            Err(error) => warn!(node, "cannot read the total of {of}: {error}"),
        }
        node.sleep(PAUSE).await;
    }
}

/// Retries after each timeout, with a longer timeout, until a reply arrives. The operation must be
/// idempotent.
async fn retry_on_timeout<T: 'static>(operation: impl Fn() -> Call<T>) -> Result<T> {
    let mut timeout = DEFAULT_TIMEOUT;
    loop {
        match operation().timeout(timeout).await {
            Err(error) if error.code == ErrorCode::Timeout => timeout = MAX_TIMEOUT.min(2 * timeout),
            outcome => return outcome,
        }
    }
}

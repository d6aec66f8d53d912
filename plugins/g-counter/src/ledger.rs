//! A node's local state: the totals that it knows, and the writes and views that its clients wait for. This
//! module does no I/O. A view is one round of reading the other nodes' totals. Writes and views are numbered,
//! and a caller that requests one waits for the next one that has not started yet.

use std::collections::BTreeMap;

use guest_sdk::{Notify, assert};
use serde::{Deserialize, Serialize};

/// A node's total, stored under the node's name. No two writes produce equal values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Total {
    /// The sum of all additions made through this node.
    pub sum: u64,
    /// A random ID of the incarnation that wrote this total. A node draws a new one each time it starts.
    #[serde(rename = "life")]
    pub incarnation: u64,
    /// The sequence number of this write within the writer's incarnation.
    pub write: u64,
}

/// The known totals, and the progress of writes and views.
#[derive(Default, Serialize, Deserialize)]
pub struct Ledger {
    /// This node's total, as far as it is known to be in the store.
    own: Total,
    others: BTreeMap<String, u64>,
    /// The sum of the additions that are not part of a write yet.
    pending: u64,
    writes: Progress,
    views: Progress,
    /// Whether the last view is recent enough to answer from. It is saved as false, because the timer that
    /// would expire the view ends with the plugin.
    #[serde(serialize_with = "serialize_false")]
    is_fresh: bool,
    /// Notified when a write of this node's total, or a read of the other totals, is requested.
    #[serde(skip)]
    pub work: Notify,
    /// Notified when a write of this node's total, or a read of the other totals, completes.
    #[serde(skip)]
    pub progress: Notify,
}

fn serialize_false<S: serde::Serializer>(_: &bool, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bool(false)
}

/// The sequence numbers of the last requested, started and completed operation on the store. Numbering starts
/// at 1.
#[derive(Default, Serialize, Deserialize)]
struct Progress {
    wanted: u64,
    begun: u64,
    done: u64,
}

impl Progress {
    /// Requests another operation on the store, and returns its sequence number. Callers share an operation
    /// until it starts.
    fn want(&mut self) -> u64 {
        self.wanted = self.begun + 1;
        self.wanted
    }

    /// Starts the next operation on the store if one was requested, and returns its sequence number.
    fn begin(&mut self) -> Option<u64> {
        let is_wanted = self.wanted > self.begun;
        self.begun = self.wanted;
        is_wanted.then_some(self.begun)
    }
}

impl Ledger {
    /// The counter's value, as far as this node knows.
    pub fn value(&self) -> u128 {
        self.others.values().chain([&self.own.sum]).map(|&sum| u128::from(sum)).sum()
    }

    /// Adds `delta` to the next write, and returns that write's number. A delta of 0 still requests a write.
    pub fn add(&mut self, delta: u32) -> u64 {
        self.pending += u64::from(delta);
        self.work.notify();
        self.writes.want()
    }

    /// Starts a write if one was requested. Returns its number and the amount to add.
    pub fn begin_write(&mut self) -> Option<(u64, u64)> {
        let write = self.writes.begin()?;
        Some((write, std::mem::take(&mut self.pending)))
    }

    /// This node's total, as far as it is known.
    pub fn own(&self) -> &Total {
        &self.own
    }

    /// The totals of the other nodes, as far as they are known.
    pub fn others(&self) -> &BTreeMap<String, u64> {
        &self.others
    }

    /// The sum of the additions since the last write started.
    pub fn pending(&self) -> u64 {
        self.pending
    }

    /// Records this node's total as it is in the store.
    pub fn set_own(&mut self, total: Total) {
        assert::always!(total.sum >= self.own.sum, "a total never shrinks", {"total": total, "before": self.own});
        self.own = total;
    }

    /// Marks the current write as stored.
    pub fn end_write(&mut self) {
        self.writes.done = self.writes.begun;
        self.progress.notify();
    }

    /// Whether a write is in the store.
    pub fn has_committed(&self, write: u64) -> bool {
        self.writes.done >= write
    }

    /// Requests a view of the other nodes' totals, unless the last one is still fresh. Returns the number of
    /// the view to wait for.
    pub fn want_view(&mut self) -> u64 {
        if self.is_fresh {
            return self.views.done;
        }
        self.work.notify();
        self.views.want()
    }

    /// Starts fetching the other nodes' totals if a read needs them, and returns whether it did.
    pub fn begin_view(&mut self) -> bool {
        self.views.begin().is_some()
    }

    /// Records another node's total.
    pub fn learn(&mut self, node: &str, sum: u64) {
        let known = self.others.entry(node.to_owned()).or_default();
        *known = sum.max(*known);
    }

    /// Completes the current view: every other total is now at least as recent as the start of the view.
    pub fn end_view(&mut self) {
        self.views.done = self.views.begun;
        self.is_fresh = true;
        self.progress.notify();
    }

    /// Marks the cached totals of the other nodes as stale, so that the next read fetches them again.
    pub fn expire_view(&mut self) {
        self.is_fresh = false;
    }

    /// Whether this round of reading the other nodes' totals has completed.
    pub fn has_viewed(&self, view: u64) -> bool {
        self.views.done >= view
    }
}

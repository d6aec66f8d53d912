//! Passes the outcomes of calls and timers to the futures that wait for them.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::task::{Context, Poll, Waker};

use crate::executor::{Source, lock};

/// The pending outcomes of calls or timers, by the ID that the host assigned.
pub(crate) struct Mailbox<T>(Mutex<BTreeMap<u64, Entry<T>>>);

enum Entry<T> {
    Expected(Option<(Waker, Waiter)>),
    Arrived(T),
}

/// The task that awaits an outcome, and the source location of the wait.
#[derive(Clone, Copy)]
#[cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only a component lists its tasks"))]
pub(crate) struct Waiter {
    /// The task's slot in the executor.
    pub(crate) task: Option<usize>,
    /// The location in the plugin's code, or `None` for a wait inside the SDK.
    pub(crate) source: Option<Source>,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Self {
        Mailbox(Mutex::default())
    }
}

impl<T> Mailbox<T> {
    /// Registers an ID whose outcome is expected.
    pub(crate) fn expect(&self, id: u64) {
        lock(&self.0).insert(id, Entry::Expected(None));
    }

    /// Stores an outcome, and wakes the task that awaits it. An outcome that is no longer expected is
    /// dropped.
    pub(crate) fn deliver(&self, id: u64, outcome: T) {
        let previous =
            lock(&self.0).get_mut(&id).map(|entry| std::mem::replace(entry, Entry::Arrived(outcome)));
        if let Some(Entry::Expected(Some((waker, _)))) = previous {
            waker.wake();
        }
    }

    /// Takes the outcome if it has arrived, and otherwise stores the waker.
    pub(crate) fn poll(&self, id: u64, cx: &Context<'_>, waiter: Waiter) -> Poll<T> {
        let mut entries = lock(&self.0);
        match entries.get_mut(&id) {
            // A join polls all its entries whenever one outcome arrives, so update a pending entry in place.
            Some(Entry::Expected(Some((waker, previous)))) => {
                waker.clone_from(cx.waker());
                *previous = waiter;
            }
            Some(Entry::Expected(waker)) => *waker = Some((cx.waker().clone(), waiter)),
            _ => match entries.remove(&id) {
                Some(Entry::Arrived(outcome)) => return Poll::Ready(outcome),
                _ => drop(entries.insert(id, Entry::Expected(Some((cx.waker().clone(), waiter))))),
            },
        }
        Poll::Pending
    }

    /// The waiters of all outcomes that have not arrived.
    #[cfg(target_arch = "wasm32")]
    pub(crate) fn waiters(&self) -> Vec<Waiter> {
        let waiter = |entry: &Entry<T>| match entry {
            Entry::Expected(Some((_, waiter))) => Some(*waiter),
            _ => None,
        };
        lock(&self.0).values().filter_map(waiter).collect()
    }

    /// Stops expecting an outcome. Returns true if it had not arrived.
    pub(crate) fn forget(&self, id: u64) -> bool {
        matches!(lock(&self.0).remove(&id), Some(Entry::Expected(_)))
    }
}

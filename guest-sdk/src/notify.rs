//! Lets a task wait until another one has changed something.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use crate::executor::lock;

/// Wakes tasks that wait for a change of the state. Keep one in the state; a clone is another handle to the
/// same `Notify`.
#[derive(Clone, Default)]
pub struct Notify(Arc<Mutex<Changes>>);

#[derive(Default)]
struct Changes {
    count: u64,
    waiting: Vec<Waker>,
}

impl Notify {
    /// Wakes all waiting tasks.
    pub fn notify(&self) {
        let mut changes = lock(&self.0);
        changes.count += 1;
        let waiting = std::mem::take(&mut changes.waiting);
        drop(changes);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Waits for the first [`notify`](Self::notify) after this call. Call it before you check the state, so
    /// that you cannot miss a change between the check and the wait.
    pub fn changed(&self) -> Changed {
        Changed { seen: lock(&self.0).count, changes: self.0.clone() }
    }
}

/// The future of [`Notify::changed`].
#[must_use = "this future does nothing unless you await it"]
pub struct Changed {
    seen: u64,
    changes: Arc<Mutex<Changes>>,
}

impl Future for Changed {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let mut changes = lock(&self.changes);
        if changes.count != self.seen {
            return Poll::Ready(());
        }
        if !changes.waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
            changes.waiting.push(cx.waker().clone());
        }
        Poll::Pending
    }
}

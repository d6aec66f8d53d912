//! Runs a check in a forked copy of the node, while the node serves. The copy has the whole node as it was at
//! the fork, and only the check's result leaves it.

use std::marker::PhantomData;
use std::task::Poll;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::guest::Plugin;
use crate::node::{Child, CopyMethod, Environment, Node};

/// How often the node looks for the result.
const POLL_NS: u64 = 5_000_000;

/// A check has about a dozen long events. One that takes this many event timeouts, and at least [`MIN_WAIT`],
/// is presumed deadlocked.
const WAIT_FACTOR: u32 = 24;
const MIN_WAIT: Duration = Duration::from_secs(120);

/// A check whose result is a `T`. Dropping it ends the check.
pub(super) struct Background<T> {
    child: Box<dyn Child>,
    /// When the next poll is due, on the driver's clock.
    pub due_ns: u64,
    result: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Background<T> {
    /// Forks the node, unless it cannot. `check` starts at the first poll, and may run instances of `incoming`.
    pub fn fork<E: Environment>(
        node: &mut Node<E>,
        incoming: &Plugin,
        mut check: impl FnMut(&mut Node<E>) -> T,
    ) -> Option<Background<T>> {
        let CopyMethod::Subprocess(subprocess) = node.runner.copy_method else { return None };
        // The thread that advances the engines' epochs does not survive a fork.
        let engines = [node.runner.plugin.engine(), incoming.engine()];
        let tick = Box::new(move || engines.iter().for_each(|engine| engine.increment_epoch()));
        let timeout = node.runner.guest.limits().event_timeout.saturating_mul(WAIT_FACTOR).max(MIN_WAIT);
        let mut task = || serde_json::to_vec(&check(node)).unwrap_or_default();
        let child = (subprocess.spawn)(&mut task, tick, timeout)?;
        Some(Background { child, due_ns: 0, result: PhantomData })
    }

    /// The result or why there is none, if a poll is due and the check has ended.
    pub fn poll(&mut self, now_ns: u64) -> Poll<Result<T, String>> {
        if now_ns < self.due_ns {
            return Poll::Pending;
        }
        self.postpone(now_ns);
        self.wait(Duration::ZERO)
    }

    /// Makes the next poll due one interval from now.
    pub fn postpone(&mut self, now_ns: u64) {
        self.due_ns = now_ns + POLL_NS;
    }

    /// Stops the node until the check has ended, but for at most `patience`.
    pub fn wait(&mut self, patience: Duration) -> Poll<Result<T, String>> {
        self.child.poll(patience).map(|output| serde_json::from_slice(&output?).map_err(|it| it.to_string()))
    }

    pub fn forward_log(&mut self) {
        self.child.forward_log();
    }
}

//! Runs a check in a forked copy of the node, while the node does something else. The copy has the whole node
//! as it was at the fork, and only the check's result leaves it.

use std::marker::PhantomData;
use std::task::Poll;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{CopyMethod, Runner};
use crate::guest::Plugin;
use crate::node::{Child, Environment};

/// How often the node looks for the result.
const POLL_NS: u64 = 5_000_000;

/// A check has about a dozen long events. One that takes this many event timeouts, and at least [`MIN_WAIT`],
/// is presumed deadlocked.
const WAIT_FACTOR: u32 = 24;
const MIN_WAIT: Duration = Duration::from_secs(120);

/// A check whose result is a `T`. Dropping it ends the check.
pub(in crate::node) struct Background<T> {
    child: Box<dyn Child>,
    /// When the next poll is due, on the driver's clock.
    pub due_ns: u64,
    result: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Background<T> {
    /// Forks the node. `check` starts at the first poll or wait, and may run instances of `incoming`.
    pub fn fork<E: Environment>(
        runner: &mut Runner<E>,
        incoming: &Plugin,
        mut check: impl FnMut(&mut Runner<E>) -> T,
    ) -> Result<Background<T>, String> {
        let CopyMethod::Subprocess(subprocess) = runner.copy_method else {
            return Err("the node cannot fork".to_owned());
        };
        // A copy must not open the disk, because it would lock the node out. This opens it.
        if runner.plugin.has_disk() || incoming.has_disk() {
            runner.core().stored_formats();
        }
        // The thread that advances the engines' epochs does not survive a fork.
        let engines = [runner.plugin.engine(), incoming.engine()];
        let tick = Box::new(move || engines.iter().for_each(|engine| engine.increment_epoch()));
        let timeout = runner.guest.limits().event_timeout.saturating_mul(WAIT_FACTOR).max(MIN_WAIT);
        let mut task = || {
            runner.is_in_background = true;
            serde_json::to_vec(&check(runner)).unwrap_or_default()
        };
        Ok(Background {
            child: (subprocess.spawn)(&mut task, tick, timeout)?,
            due_ns: 0,
            result: PhantomData,
        })
    }

    /// The result or why there is none, if a poll is due and the check has ended.
    pub fn poll(&mut self, now_ns: u64) -> Option<Result<T, String>> {
        if now_ns < self.due_ns {
            return None;
        }
        self.due_ns = now_ns + POLL_NS;
        self.wait(Duration::ZERO)
    }

    /// Stops the node until the check has ended, but for at most `patience`.
    pub fn wait(&mut self, patience: Duration) -> Option<Result<T, String>> {
        let Poll::Ready(output) = self.child.poll(patience) else { return None };
        Some(output.and_then(|output| serde_json::from_slice(&output).map_err(|it| it.to_string())))
    }

    pub fn forward_log(&mut self) {
        self.child.forward_log();
    }
}

//! Keeps a crash from costing more than its request. In the order of preference:
//! 1. A request that is likely to crash is first tried in a copy of the process.
//! 2. The node undoes the crash by a replay, while it has a recording.
//! 3. The plugin restarts from its disk.

use std::collections::HashSet;
use std::time::Instant;

use glomers_protocol::Envelope;
use glomers_runtime::guest::Level;
use glomers_runtime::node::{fails_in_copy, undone_crashes};
use glomers_stdio::process::{self, Fatal};

use super::Server;
use crate::status::LastSwap;

/// Once this many shapes have passed, new ones are no longer tried, because each trial takes milliseconds.
const MAX_SHAPES: usize = 4096;

/// After a crash that no new shape has announced, every request is tried until this many in a row have passed.
const CAUTIOUS_REQUESTS: u32 = 100;

#[derive(Default)]
pub(super) struct Crashes {
    /// The shapes of the requests that have not crashed a copy.
    passed: HashSet<u64>,
    /// How many more requests are tried whatever their shape.
    caution: u32,
    /// How many of the node's undone crashes the metrics have.
    counted: u64,
    /// Whether the plugin has had a message since its start. If not, another start would crash in the same way.
    pub has_input: bool,
}

impl Server<'_> {
    /// Tries a client's request in a copy if it may crash. Returns true if it did, and has got its error.
    pub(super) fn fails_trial(&mut self, now_ns: u64, request: &Envelope<'_>, shape: u64) -> bool {
        self.count_crashes();
        let Crashes { passed, caution, counted, .. } = &mut self.crashes;
        let is_new = passed.len() < MAX_SHAPES && !passed.contains(&shape);
        if !is_new && *caution == 0 {
            return false;
        }
        let Some(has_failed) = fails_in_copy(&mut self.node, now_ns, request) else { return false };
        if has_failed {
            self.metrics.crashed("undone", 1);
            (*counted, *caution) = (*counted + 1, if is_new { *caution } else { CAUTIOUS_REQUESTS });
        } else {
            passed.extend(is_new.then_some(shape));
            *caution = caution.saturating_sub(1);
        }
        has_failed
    }

    /// Notes the crashes that the node has undone by itself.
    pub(super) fn count_crashes(&mut self) {
        let count = undone_crashes(&self.node);
        if let new @ 1.. = count - std::mem::replace(&mut self.crashes.counted, count) {
            self.metrics.crashed("undone", new);
            self.crashes.caution = CAUTIOUS_REQUESTS;
        }
    }

    /// Starts the plugin again after a crash that has ended the node. Returns `None` if the process must end.
    pub(super) async fn restart(&mut self) -> Option<Result<(), Fatal>> {
        self.count_crashes();
        self.report_swaps().await;
        let rejected = self.crashed_version().filter(|version| *version != self.plugin.version);
        if !self.crashes.has_input || !process::restart(&mut self.node, self.process) {
            return None;
        }
        self.metrics.crashed("restarted", 1);
        self.crashes = Crashes { caution: CAUTIOUS_REQUESTS, ..Crashes::default() };
        (self.began, self.rejected_earlier) = (Instant::now(), rejected);
        self.health.lock().degradation = None;
        self.health.lock().record_restart(Instant::now());
        let text = "the plugin crashed, and was restarted".to_owned();
        self.end_upgrade(LastSwap { outcome: "refused".to_owned(), text }).await;
        let started = self.start();
        self.node.log(
            Level::Error,
            "the crash could not be undone, so the plugin was restarted from its disk; it has lost its state in \
             memory, its timers and its open calls, and its open requests got error 13",
        );
        Some(started)
    }
}

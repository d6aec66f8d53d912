//! Tracks a node's health. The event loop records its progress here, and other threads read it, so `/healthz`
//! still responds when the loop is stuck.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::outcomes::{Activity, ErrorReply, Outcomes};
use super::replica::Standing;
use super::request_types::RequestTypes;

/// An event or a sync is overdue after this long. Maelstrom's clients and `host call` have timed out by then.
const OVERDUE: Duration = Duration::from_secs(5);

/// Send failures are persistent when they have recurred for this long.
const PERSISTENT: Duration = Duration::from_secs(2);

/// A send failure or a membership conflict is over when it has not recurred for this long.
const RECOVERY: Duration = Duration::from_secs(6);

/// A plugin keeps crashing if it was restarted this many times within [`RESTART_PERIOD`].
const MAX_RESTARTS: usize = 3;
const RESTART_PERIOD: Duration = Duration::from_secs(60);

/// A shared handle to a node's [`Indicators`].
#[derive(Clone, Default)]
pub(super) struct Health(Arc<Mutex<Indicators>>);

impl Health {
    pub fn lock(&self) -> MutexGuard<'_, Indicators> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The facts that decide whether a node is healthy.
#[derive(Default)]
pub(super) struct Indicators {
    /// Whether the node has joined the cluster and initialised its plugin.
    pub is_serving: bool,
    /// When the event loop last stopped waiting for input; `None` while it waits.
    pub busy_since: Option<Instant>,
    /// When the oldest unfinished sync began.
    pub syncing_since: Option<Instant>,
    /// The server's refusal of a subscription, which holds until the next connection.
    pub subscription_error: Option<String>,
    /// Why the plugin is degraded after a crash.
    pub degradation: Option<String>,
    /// Why the plugin has declared that it cannot serve.
    pub declared_problem: Option<String>,
    /// Why the node has stopped using its disk.
    pub disk_loss: Option<String>,
    /// Set if the node is replicated.
    standing: Option<Standing>,
    /// For each service that refuses its bucket, the reason.
    pub refused_buckets: BTreeMap<String, String>,
    /// The recent outcomes of client requests and service calls.
    pub outcomes: Outcomes,
    pub request_types: RequestTypes,
    /// The node's calls to other nodes. Only an upgrade judges them.
    pub calls: RequestTypes,
    /// The times of the latest restarts after a crash, newest first.
    restarts: Vec<Instant>,
    send_failures: Option<SendFailures>,
    /// The nodes with a different `--nodes` or with this node's name: when each was last heard, and a
    /// description.
    conflicts: BTreeMap<String, (Instant, String)>,
}

struct SendFailures {
    first: Instant,
    last: Instant,
    reason: String,
}

impl Indicators {
    /// The standing of a replicated node's process, for a change. No other process may call this.
    pub fn standing(&mut self) -> &mut Standing {
        self.standing.get_or_insert_default()
    }

    /// The standing with its current lag, if the node is replicated.
    pub fn replica(&self, now: Instant) -> Option<Standing> {
        let standing = self.standing.clone()?;
        Some(Standing {
            lag_ms: standing.behind_since.map_or(0, |since| (now - since).as_millis() as u64),
            ..standing
        })
    }

    /// Records the reply to the request with this client and `msg_id`.
    pub fn record_reply(&mut self, now: Instant, request: (&str, &str), error: Option<ErrorReply>) {
        let is_evidence = self.request_types.close(now, request, error.as_ref());
        // A membership conflict is a problem of its own. Counting the requests that it refuses would keep the
        // node unhealthy after the conflict ends.
        if is_evidence && self.conflicts.is_empty() {
            self.outcomes.record(now, Activity::Clients, error);
        }
    }

    /// Forgets the failed client requests at a swap, so that only the new instance's replies decide its
    /// health.
    pub fn record_swap(&mut self) {
        self.request_types.record_swap();
        self.outcomes.clear(Activity::Clients);
        self.restarts.clear();
    }

    pub fn record_restart(&mut self, now: Instant) {
        self.restarts.insert(0, now);
        self.restarts.truncate(MAX_RESTARTS);
    }

    /// One sentence for each kind of request or service call that keeps failing.
    pub fn failures(&self, now: Instant) -> Vec<String> {
        let mut failures = self.outcomes.lasting_failures(now);
        if !self.outcomes.keeps_failing(now, Activity::Clients) {
            failures.extend(self.request_types.lasting_failures(now));
        }
        if self.restarts.get(MAX_RESTARTS - 1).is_some_and(|at| now - *at < RESTART_PERIOD) {
            failures.push("the plugin keeps crashing and losing its state; see the log".to_owned());
        }
        failures
    }

    pub fn record_send_failure(&mut self, now: Instant, reason: String) {
        let first = self.recent_send_failures(now).map_or(now, |failures| failures.first);
        self.send_failures = Some(SendFailures { first, last: now, reason });
    }

    fn recent_send_failures(&self, now: Instant) -> Option<&SendFailures> {
        self.send_failures.as_ref().filter(|failures| now - failures.last < RECOVERY)
    }

    /// Records a conflict with a node, and returns whether that is new.
    pub fn record_conflict(&mut self, now: Instant, node: String, description: String) -> bool {
        self.conflicts.insert(node, (now, description)).is_none()
    }

    /// Forgets the conflicts with nodes that have stopped or were corrected.
    pub fn expire_conflicts(&mut self, now: Instant) {
        self.conflicts.retain(|_, (announced, _)| now - *announced < RECOVERY);
    }

    /// Describes a membership conflict, if there is one.
    pub fn conflict(&self) -> Option<String> {
        self.conflicts.values().next().map(|(_, description)| description.clone())
    }

    pub fn conflicts_with(&self, nodes: [&str; 2]) -> bool {
        nodes.iter().any(|node| self.conflicts.contains_key(*node))
    }

    /// One sentence for each reason why the node is unhealthy.
    pub fn problems(&self, now: Instant) -> Vec<String> {
        let overdue = |since: Option<Instant>| since.map(|since| now - since).filter(|wait| *wait >= OVERDUE);
        let failures =
            self.recent_send_failures(now).filter(|failures| failures.last - failures.first >= PERSISTENT);
        let problems = [
            (!self.is_serving).then(|| "the node is starting".to_owned()),
            overdue(self.busy_since).map(|wait| {
                format!("the event loop has been stuck for {wait:.0?}; check the plugin, and that standard error is being read")
            }),
            overdue(self.syncing_since).map(|wait| format!("a disk sync has been pending for {wait:.0?}; check the disk that holds --data")),
            self.standing.as_ref().filter(|_| self.disk_loss.is_none()).and_then(|it| {
                Some(format!("the process has waited {:.0?} for its stream: {}", overdue(it.behind_since)?, it.obstacle))
            }),
            failures.map(|failures| format!("sending keeps failing: {}", failures.reason)),
            self.subscription_error.as_ref().map(|error| format!("the node cannot receive: {error}")),
            self.conflict(),
            self.disk_loss.clone(),
            self.declared_problem.as_ref().map(|text| format!("the plugin reports: {}", text.replace(char::is_control, " "))),
            self.degradation.as_ref().map(|reason| format!("the plugin is degraded and needs a corrected file: {reason}")),
        ];
        problems
            .into_iter()
            .flatten()
            .chain(self.refused_buckets.values().cloned())
            .chain(self.failures(now))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overdue_sync_is_a_problem_and_a_recent_one_is_not() {
        let start = Instant::now();
        let node = Indicators { is_serving: true, syncing_since: Some(start), ..Indicators::default() };
        assert!(node.problems(start + OVERDUE / 2).is_empty());
        assert!(node.problems(start + OVERDUE)[0].starts_with("a disk sync has been pending for 5s"));
    }

    #[test]
    fn send_failures_are_a_problem_only_while_they_persist() {
        let start = Instant::now();
        let mut node = Indicators { is_serving: true, ..Indicators::default() };
        node.record_send_failure(start, "denied".into());
        assert!(node.problems(start + PERSISTENT).is_empty());
        node.record_send_failure(start + PERSISTENT, "denied".into());
        assert_eq!(node.problems(start + PERSISTENT), ["sending keeps failing: denied"]);
        let later = start + PERSISTENT + RECOVERY;
        assert!(node.problems(later).is_empty());
        node.record_send_failure(later, "denied".into());
        assert!(node.problems(later).is_empty());
    }
}

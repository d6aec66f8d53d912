//! Watches every node during a rolling upgrade. A new version can also harm the nodes that do not run it yet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use async_nats::Client;
use tokio::time::{Instant, sleep};

use super::names::Names;
use super::status::{self, Report, last_swap};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The state of a cluster at the last poll, and the progress of its upgrade.
pub struct Watch {
    reports: Vec<Report>,
    /// When all of those reports had arrived.
    reported_at: Instant,
    /// The version that each upgraded node must run.
    upgraded: BTreeMap<String, String>,
    /// The versions that had crashed before the upgrade. Their further crashes must not stop the upgrade that replaces them.
    faulty_versions: BTreeSet<String>,
}

impl Watch {
    /// Starts from reports that have just arrived. A problem in them counts only if it outlasts its node's swap.
    pub fn new(reports: Vec<Report>) -> Watch {
        let faulty_versions = reports.iter().filter_map(|report| report.crashed_version.clone()).collect();
        Watch { reports, reported_at: Instant::now(), upgraded: BTreeMap::new(), faulty_versions }
    }

    /// Records that a node has swapped to `version`.
    pub fn add_upgraded(&mut self, node: &str, version: String) {
        self.upgraded.insert(node.to_owned(), version);
    }

    /// Polls the cluster for `period`, and at least once. Returns the problems of the first poll that has any.
    pub async fn run(&mut self, client: &Client, names: &Names, period: Duration) -> Result<Vec<String>> {
        let began = Instant::now();
        loop {
            let (is_last, elapsed) = (began.elapsed() >= period, self.reported_at.elapsed());
            let reports = status::reports(client, names).await?;
            let problems = self.reports.iter().filter_map(|before| {
                let node = &before.status.node;
                let now = reports.iter().filter(|it| it.status.node == *node).max_by_key(|it| it.status.up);
                let role = if self.upgraded.contains_key(node) { "" } else { " (not upgraded)" };
                self.problem(before, now, elapsed, is_last).map(|problem| format!("{node}{role}: {problem}"))
            });
            let problems: Vec<_> = problems.collect();
            (self.reports, self.reported_at) = (reports, Instant::now());
            if !problems.is_empty() || is_last {
                return Ok(problems);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Compares two reports of a node, which are at least `elapsed` apart. The last poll cannot wait for the outcome of a crash.
    fn problem(
        &self,
        before: &Report,
        now: Option<&Report>,
        elapsed: Duration,
        is_last: bool,
    ) -> Option<String> {
        let Some(now) = now else { return Some("it has stopped responding".to_owned()) };
        let expected = self.upgraded.get(&now.status.node);
        let has_swapped = expected.is_some() || last_swap(before).is_some();
        // One second allows for the drift between two machines' clocks.
        let least_uptime = before.status.up.saturating_add(elapsed.as_secs().saturating_sub(1));
        if now.status.up < least_uptime || has_swapped && last_swap(now).is_none() {
            return Some("it has restarted".to_owned());
        }
        let (health, swap) = (now.problems.first(), last_swap(now));
        let (health, swap) = match expected {
            // After an immediate rollback, an older host reports the swap with the previous version.
            Some(version) => (health, swap.filter(|swap| swap.is_crash() || now.status.version != *version)),
            None if self.is_known_crash(before, now) => return None,
            None => (
                health.filter(|_| before.problems.is_empty()),
                swap.filter(|swap| swap.is_crash() && Some(*swap) != last_swap(before)),
            ),
        };
        let has_crashed = expected.is_some() && now.crashed_version.as_ref() == expected;
        health.cloned().or_else(|| swap.map(ToString::to_string)).or_else(|| {
            (is_last && has_crashed)
                .then(|| "its new version has crashed, and it is about to roll back".to_owned())
        })
    }

    /// Whether the node ran a version that was known to be faulty, and has crashed with it.
    fn is_known_crash(&self, before: &Report, now: &Report) -> bool {
        let version = &before.status.version;
        self.faulty_versions.contains(version) && now.crashed_version.as_ref() == Some(version)
    }
}

//! Watches every node during a rolling upgrade. A new version can also harm the nodes that do not run it yet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use async_nats::Client;
use tokio::time::{Instant, sleep};

use super::names::Names;
use super::status::{self, Report, last_swap};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long a type of request may take to work again after a swap. It allows for an election and a request
/// timeout.
const GRACE: Duration = Duration::from_secs(10);

/// The state of a cluster at the last poll, and the progress of its upgrade.
pub struct Watch {
    reports: Vec<Report>,
    /// When the last poll finished.
    reported_at: Instant,
    /// The version that each upgraded node must run.
    upgraded: BTreeMap<String, String>,
    /// The versions that had crashed before the upgrade. Their further crashes must not stop the upgrade that
    /// replaces them.
    faulty_versions: BTreeSet<String>,
    /// The nodes whose requests kept failing before their swap. They may recover only when most nodes have
    /// the fix.
    failing: BTreeSet<String>,
}

impl Watch {
    /// Starts a watch with fresh reports as the baseline. An existing problem stops the upgrade only if it
    /// persists after its node's swap.
    pub fn new(reports: Vec<Report>) -> Watch {
        let faulty_versions = reports.iter().filter_map(|report| report.crashed_version.clone()).collect();
        let failing =
            reports.iter().filter(|it| !it.failures.is_empty()).map(|it| it.status.node.clone()).collect();
        Watch { reports, reported_at: Instant::now(), upgraded: BTreeMap::new(), faulty_versions, failing }
    }

    /// Records that a node has swapped to `version`.
    pub fn add_upgraded(&mut self, node: &str, version: String) {
        if self.reports.iter().any(|report| report.status.node == node && !report.failures.is_empty()) {
            self.failing.insert(node.to_owned());
        }
        self.upgraded.insert(node.to_owned(), version);
    }

    /// Each node's lasting failures at the last poll.
    pub fn failures(&self) -> impl Iterator<Item = (&String, &String)> {
        self.reports.iter().flat_map(|report| report.failures.iter().map(|text| (&report.status.node, text)))
    }

    /// Polls the cluster for `period`, and at least once. Returns the problems of the first poll that has
    /// any.
    ///
    /// The period is extended while it is undecided whether a type of request has stopped working.
    pub async fn run(&mut self, client: &Client, names: &Names, period: Duration) -> Result<Vec<String>> {
        let (began, mut regressed_at) = (Instant::now(), None);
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
            if !problems.is_empty() {
                return Ok(problems);
            }
            let regressions = self.regressions();
            regressed_at = (!regressions.is_empty()).then(|| regressed_at.unwrap_or_else(Instant::now));
            let awaits_evidence = self.upgraded_reports().any(|report| report.awaits_evidence)
                && began.elapsed() < period.saturating_add(GRACE);
            if regressed_at.map_or(is_last && !awaits_evidence, |at| at.elapsed() >= GRACE) {
                return Ok(regressions);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn upgraded_reports(&self) -> impl Iterator<Item = &Report> {
        self.reports.iter().filter(|report| self.upgraded.contains_key(&report.status.node))
    }

    fn regressions(&self) -> Vec<String> {
        self.upgraded_reports()
            .flat_map(|report| {
                report.regressions.iter().map(|text| format!("{}: {text}", report.status.node))
            })
            .collect()
    }

    /// Compares two reports of a node, taken at least `elapsed` apart, and describes any problem that must
    /// stop the upgrade. The last poll reports a crash at once, without waiting for the rollback.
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
        let (health, swap) = (self.health_problem(now), last_swap(now));
        let (health, swap) = match expected {
            // After an immediate rollback, an older host reports the swap with the previous version.
            Some(version) => (health, swap.filter(|swap| swap.is_crash() || now.status.version != *version)),
            None if self.is_known_crash(before, now) => return None,
            None => (
                health.filter(|_| self.health_problem(before).is_none()),
                swap.filter(|swap| swap.is_crash() && Some(*swap) != last_swap(before)),
            ),
        };
        let has_crashed = expected.is_some() && now.crashed_version.as_ref() == expected;
        health.cloned().or_else(|| swap.map(ToString::to_string)).or_else(|| {
            (is_last && has_crashed)
                .then(|| "its new version has crashed, and it is about to roll back".to_owned())
        })
    }

    /// The first reason why a node is unhealthy, apart from failures that preceded the upgrade. Those may
    /// spread to any node that still runs the old version.
    fn health_problem<'r>(&self, report: &'r Report) -> Option<&'r String> {
        let node = &report.status.node;
        let may_fail = if self.upgraded.contains_key(node) {
            self.failing.contains(node)
        } else {
            !self.failing.is_empty()
        };
        report.problems.iter().find(|problem| !(may_fail && report.failures.contains(problem)))
    }

    /// Whether the node ran a version that was known to be faulty, and has crashed with it.
    fn is_known_crash(&self, before: &Report, now: &Report) -> bool {
        let version = &before.status.version;
        self.faulty_versions.contains(version) && now.crashed_version.as_ref() == Some(version)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The report of a healthy node that has swapped before, with some fields replaced.
    fn report(node: &str, changes: &Value) -> Report {
        let mut fields = json!({
            "node": node, "nodes": [], "plugin": "p", "version": "v", "up": 100, "server": "s",
            "messages": [0, 0, 0], "memory": 0, "last_swap": {"outcome": "swapped", "text": ""},
        });
        fields.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        Report::parse(fields.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn a_restart_and_a_pending_rollback_stop_the_upgrade() {
        let before = report("n1", &json!({}));
        let mut watch = Watch::new(vec![before.clone()]);
        watch.add_upgraded("n1", "v".to_owned());
        let problem = |changes, seconds, is_last| {
            watch.problem(&before, Some(&report("n1", &changes)), Duration::from_secs(seconds), is_last)
        };
        assert_eq!(problem(json!({"up": 299}), 200, true), None);
        for (changes, seconds) in
            [(json!({"up": 0}), 0), (json!({"up": 150}), 200), (json!({"last_swap": null}), 0)]
        {
            assert_eq!(problem(changes, seconds, false).unwrap(), "it has restarted");
        }
        assert!(problem(json!({"crashed_version": "v"}), 0, true).unwrap().contains("about to roll back"));
        assert_eq!(problem(json!({"crashed_version": "v"}), 0, false), None);
        assert_eq!(problem(json!({"crashed_version": "older"}), 0, true), None);
    }

    #[test]
    fn failures_stop_the_upgrade_unless_they_preceded_it() {
        let (healthy, failing) = (json!({}), json!({"problems": ["fails"], "failures": ["fails"]}));
        let stuck = json!({"problems": ["stuck", "fails"], "failures": ["fails"]});
        // Only n1 is upgraded.
        for (n1, n2, later, expected) in [
            (&healthy, &healthy, &failing, [true, true]),
            (&failing, &healthy, &failing, [false, false]),
            (&healthy, &failing, &failing, [true, false]),
            (&failing, &failing, &stuck, [true, true]),
        ] {
            let before = [report("n1", n1), report("n2", n2)];
            let mut watch = Watch::new(before.to_vec());
            watch.add_upgraded("n1", "v".to_owned());
            let stops = before.map(|it| {
                watch.problem(&it, Some(&report(&it.status.node, later)), Duration::ZERO, true).is_some()
            });
            assert_eq!(stops, expected, "{n1} and {n2}, then {later}");
        }
    }
}

//! Watches every node during a rolling upgrade. A new version can also harm the nodes that do not run it yet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::{Instant, sleep};

use super::connection::{Connection, Poll};
use super::regressions::{GRACE, Period, Regressions};
use super::rises::{Rise, Rises};
use super::status::{Report, last_swap};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Before the first swap, how long to wait for a success of a type of request whose last one failed.
const BASELINE_WAIT: Duration = Duration::from_secs(2);

/// How long a node may stay unhealthy after a NATS server was away. It reports failures for 15 s.
const RECOVERY: Duration = Duration::from_secs(20);

/// More interruptions than this after one swap stop the upgrade, because the new version may cause them.
const MAX_INTERRUPTIONS: usize = 3;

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
    regressions: Regressions,
    rises: Rises,
}

impl Watch {
    /// Starts a watch with fresh reports as the baseline. An existing problem stops the upgrade only if it
    /// persists after its node's swap.
    pub async fn begin(connection: &Connection, reports: Vec<Report>, is_forced: bool) -> Result<Watch> {
        let mut watch = Watch::new(reports);
        watch.rises.accepts_data_errors = is_forced;
        while !watch.regressions.do_all_work() && watch.reported_at.elapsed() < BASELINE_WAIT {
            for report in connection.poll(&watch.reports).await?.reports {
                watch.regressions.update(&report, false, Duration::ZERO, Period::Over);
            }
        }
        Ok(watch)
    }

    fn new(reports: Vec<Report>) -> Watch {
        let regressions = Regressions::new(&reports);
        let faulty_versions = reports.iter().filter_map(|report| report.crashed_version.clone()).collect();
        let failing =
            reports.iter().filter(|it| !it.failures.is_empty()).map(|it| it.status.node.clone()).collect();
        Watch {
            rises: Rises::new(&reports),
            reports,
            reported_at: Instant::now(),
            upgraded: BTreeMap::new(),
            faulty_versions,
            failing,
            regressions,
        }
    }

    /// Records that a node has swapped to `version`.
    pub fn add_upgraded(&mut self, node: &str, version: String) {
        if self.reports.iter().any(|report| report.status.node == node && !report.failures.is_empty()) {
            self.failing.insert(node.to_owned());
        }
        self.upgraded.insert(node.to_owned(), version);
    }

    /// Each node's lasting failures at the last poll.
    pub fn failures(&self) -> Vec<(&String, String)> {
        let reports = self.reports.iter();
        let reported: Vec<_> =
            reports.flat_map(|it| it.failures.iter().map(|text| (&it.status.node, text.clone()))).collect();
        if reported.is_empty() { self.regressions.unrecovered().collect() } else { reported }
    }

    /// Polls the cluster for `period`, and at least once. Returns the problems of the first poll that has
    /// any.
    ///
    /// The period is extended while it is undecided whether a type of request has stopped working. It leaves
    /// out the time during which a server or a node is away.
    pub async fn run(&mut self, connection: &Connection, period: Duration) -> Result<Vec<String>> {
        let (mut time, mut stage, mut reported_since) = (Duration::ZERO, Period::Running, None);
        let mut interruptions = 0;
        self.regressions.restart();
        self.rises.restart();
        loop {
            let (began, is_last) = (Instant::now(), time >= period);
            let (problems, was_interrupted) = self.poll(connection, is_last).await?;
            self.rises.update(&self.reports, time, stage);
            if !problems.is_empty() {
                return Ok(problems);
            }
            for report in &self.reports {
                let may_fail = self.runs_faulty_version(report);
                self.regressions.update(report, may_fail, time, stage);
            }
            // A node that was faulty before the upgrade can fail a share of any node's requests.
            if self.reports.iter().any(|report| self.runs_faulty_version(report)) {
                self.rises.restart();
            }
            if was_interrupted {
                interruptions += 1;
                ensure!(
                    interruptions <= MAX_INTERRUPTIONS,
                    "a node or a NATS server has stopped responding {interruptions} times since the last swap; see their logs"
                );
                // Requests may have failed only because of the interruption, so watch for new failures.
                self.regressions.restart();
                self.rises.restart();
                (time, stage, reported_since) =
                    (time.min(period.saturating_sub(GRACE)), Period::Running, None);
                continue;
            }
            let found = self.found(time);
            if !found.is_empty() {
                return Ok(found);
            }
            let reported = self.reported_regressions();
            reported_since = (!reported.is_empty()).then(|| reported_since.unwrap_or(time));
            let is_undecided = self.regressions.is_undecided(time)
                || self.rises.is_undecided(time)
                || self.older_hosts().any(|it| it.awaits_evidence) && time < period.saturating_add(GRACE);
            if reported_since.map_or(is_last && !is_undecided, |since| time >= since + GRACE) {
                return Ok(reported);
            }
            sleep(POLL_INTERVAL).await;
            time += began.elapsed();
            stage = if is_last { Period::Over } else { Period::Running };
        }
    }

    /// Renews the reports. Returns the nodes' problems, and whether a server or a node was away. In that
    /// case, the nodes get time to become healthy again.
    async fn poll(&mut self, connection: &Connection, is_last: bool) -> Result<(Vec<String>, bool)> {
        let mut returned_at = None;
        loop {
            let elapsed = self.reported_at.elapsed();
            let Poll { reports, was_interrupted } = connection.poll(&self.reports).await?;
            returned_at = returned_at.or(was_interrupted.then(Instant::now));
            let problems = self.reports.iter().filter_map(|before| {
                let node = &before.status.node;
                let now = reports.iter().filter(|it| it.status.node == *node).max_by_key(|it| it.status.up);
                self.problem(before, now, elapsed, is_last).map(|problem| self.about(node, &problem))
            });
            let problems: Vec<_> = problems.collect();
            let may_recover = returned_at.is_some_and(|at| at.elapsed() < RECOVERY)
                && reports.len() >= self.reports.len()
                && reports.iter().any(|report| !report.problems.is_empty());
            if problems.is_empty() || !may_recover {
                (self.reports, self.reported_at) = (reports, Instant::now());
                return Ok((problems, returned_at.is_some()));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The types of request that have stopped working, or else those that fail more often.
    fn found(&self, time: Duration) -> Vec<String> {
        let stopped: Vec<_> =
            self.regressions.found(time).map(|(node, text)| self.about(node, &text)).collect();
        let describe = |Rise { node, text }| node.map(|node| self.about(node, &text)).unwrap_or(text);
        if stopped.is_empty() { self.rises.found(time).into_iter().map(describe).collect() } else { stopped }
    }

    /// Lines with the outcomes of each type of request, if a node has been upgraded.
    pub fn summary(&self) -> Vec<String> {
        if self.upgraded.len() > self.older_hosts().count() { self.rises.summary() } else { Vec::new() }
    }

    fn about(&self, node: &str, problem: &str) -> String {
        let role = if self.upgraded.contains_key(node) { "" } else { " (not upgraded)" };
        format!("{node}{role}: {problem}")
    }

    /// Whether a node still runs a version that crashed or kept failing somewhere before the upgrade.
    fn runs_faulty_version(&self, Report { status, .. }: &Report) -> bool {
        !self.upgraded.contains_key(&status.node)
            && (!self.failing.is_empty() || self.faulty_versions.contains(&status.version))
    }

    /// The upgraded nodes whose hosts report no counters.
    fn older_hosts(&self) -> impl Iterator<Item = &Report> {
        self.reports
            .iter()
            .filter(|report| report.requests.is_none() && self.upgraded.contains_key(&report.status.node))
    }

    /// What those nodes have seen since their own swaps.
    fn reported_regressions(&self) -> Vec<String> {
        let reports = self.older_hosts();
        reports.flat_map(|it| it.regressions.iter().map(|text| self.about(&it.status.node, text))).collect()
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

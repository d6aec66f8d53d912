//! Watches every node during a rolling upgrade. A new version can also harm the nodes that do not run it yet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::connection::{Connection, Poll};
use super::regressions::{GRACE, Period, Regressions};
use super::rises::{Rise, Rises};
use super::shares::ANY_FAILURE;
use super::status::Report;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Before the first swap, how long to wait for a success of a type of request whose last one failed.
const BASELINE_WAIT: Duration = Duration::from_secs(2);

/// How long a node may stay unhealthy after a NATS server was away. It reports failures for 15 s.
const RECOVERY: Duration = Duration::from_secs(20);

/// More interruptions than this after one swap stop the upgrade, because the new version may cause them.
const MAX_INTERRUPTIONS: usize = 3;

/// Why an upgrade has stopped. The names are the reason codes of `--json`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The command could not reach the server or a node.
    Unreachable,
    /// Not exactly one process has the name of a chosen node.
    UnknownNode,
    /// A node runs a release of the host whose requests the command cannot watch.
    OlderHost,
    /// The chosen nodes have different files.
    DifferentFiles,
    /// The file has crashed on a node before.
    CrashedBefore,
    /// A node has refused the swap or its check.
    Refused,
    /// A version has crashed during the upgrade.
    Crashed,
    /// A node has become unhealthy, or has restarted.
    Unhealthy,
    /// Clients get more errors or late replies.
    FailingRequests,
    /// The calls between nodes get more errors or late replies.
    FailingCalls,
    /// A node could not restart, or would lose data if it did.
    FailingRestart,
    /// A node could not run the check of a restart.
    Unchecked,
}

/// The problem that has stopped an upgrade.
pub struct Stop {
    /// Its kind.
    pub reason: Reason,
    /// Its description.
    pub text: String,
}

impl Reason {
    /// A stop for this reason.
    pub fn with(self, text: String) -> Stop {
        Stop { reason: self, text }
    }

    fn with_any(self, texts: &[String]) -> Option<Stop> {
        (!texts.is_empty()).then(|| self.with(texts.join("; ")))
    }
}

/// What the operator accepts during an upgrade.
#[derive(Clone, Copy)]
pub struct Tolerance {
    /// A rise in the errors that describe the data.
    pub data_errors: bool,
    /// Any failure of requests until the last node has swapped.
    pub mixed_failures: bool,
    /// A request is never late before this time.
    pub late_after: Duration,
}

/// The state of a cluster at the last poll, and the progress of its upgrade.
pub struct Watch {
    reports: Vec<Report>,
    /// When the last poll finished.
    reported_at: Instant,
    /// The version that each upgraded node must run.
    upgraded: BTreeMap<String, String>,
    /// Those of them that ran this version already.
    skipped: BTreeSet<String>,
    /// The versions that had crashed before the upgrade. Their further crashes must not stop the upgrade that
    /// replaces them.
    faulty_versions: BTreeSet<String>,
    /// The nodes whose requests kept failing before their swap. They may recover only when most nodes have
    /// the fix.
    failing: BTreeSet<String>,
    /// How many nodes had such failures before the first swap.
    failing_at_first: usize,
    accepts_mixed_failures: bool,
    regressions: Regressions,
    rises: Rises,
    /// Describes the errors that have only moved between nodes.
    moved: Vec<String>,
}

impl Watch {
    /// Starts a watch with fresh reports as the baseline. An existing problem stops the upgrade only if it
    /// persists after its node's swap.
    pub async fn begin(connection: &Connection, reports: Vec<Report>, tolerance: Tolerance) -> Result<Watch> {
        let mut watch = Watch::new(reports, tolerance.late_after);
        watch.rises.accepts_data_errors = tolerance.data_errors;
        watch.accepts_mixed_failures = tolerance.mixed_failures;
        while !watch.regressions.do_all_work() && watch.reported_at.elapsed() < BASELINE_WAIT {
            for report in connection.poll(&watch.reports).await?.reports {
                watch.regressions.update(&report, false, Duration::ZERO, Period::Over);
            }
        }
        Ok(watch)
    }

    fn new(reports: Vec<Report>, late_after: Duration) -> Watch {
        let regressions = Regressions::new(&reports, late_after);
        let faulty_versions = reports.iter().filter_map(|report| report.crashed_version.clone()).collect();
        let failing: BTreeSet<_> =
            reports.iter().filter(|it| !it.failures.is_empty()).map(|it| it.status.node.clone()).collect();
        Watch {
            rises: Rises::new(&reports, late_after),
            reports,
            reported_at: Instant::now(),
            upgraded: BTreeMap::new(),
            skipped: BTreeSet::new(),
            faulty_versions,
            failing_at_first: failing.len(),
            accepts_mixed_failures: false,
            moved: Vec::new(),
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

    /// Records that a node runs `version` already.
    pub fn add_skipped(&mut self, node: &str, version: String) {
        self.skipped.insert(node.to_owned());
        self.add_upgraded(node, version);
    }

    /// Polls the cluster once, and returns a crash or a similar problem. It does not judge requests.
    pub async fn glance(&mut self, connection: &Connection) -> Result<Option<Stop>> {
        let (stop, _) = self.poll(connection, true).await?;
        self.rises.update(&self.reports, Duration::ZERO, Period::Over);
        self.reports.iter().for_each(|it| self.regressions.update(it, false, Duration::ZERO, Period::Over));
        Ok(stop)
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
    pub async fn run(&mut self, connection: &Connection, period: Duration) -> Result<Option<Stop>> {
        let (mut time, mut stage) = (Duration::ZERO, Period::Running);
        let mut interruptions = 0;
        if self.accepts_mixed_failures {
            self.regressions.excuse_none();
        }
        self.regressions.restart();
        self.rises.restart();
        loop {
            let (began, is_last) = (Instant::now(), time >= period);
            let (stop, was_interrupted) = self.poll(connection, is_last).await?;
            self.rises.update(&self.reports, time, stage);
            if stop.is_some() {
                return Ok(stop);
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
                (time, stage) = (time.min(period.saturating_sub(GRACE)), Period::Running);
                continue;
            }
            if let Some(stop) = self.found(time) {
                return Ok(Some(stop));
            }
            if is_last && !self.regressions.is_undecided(time) && !self.rises.is_undecided(time) {
                let moved: Vec<_> = self.rises.moved(time).into_iter().map(|it| self.describe(it)).collect();
                self.moved.extend(moved);
                return Ok(None);
            }
            sleep(POLL_INTERVAL).await;
            time += began.elapsed();
            stage = if is_last { Period::Over } else { Period::Running };
        }
    }

    /// Renews the reports. Returns the nodes' problems, and whether a server or a node was away. In that
    /// case, the nodes get time to become healthy again.
    async fn poll(&mut self, connection: &Connection, is_last: bool) -> Result<(Option<Stop>, bool)> {
        let mut returned_at = None;
        loop {
            let elapsed = self.reported_at.elapsed();
            let Poll { reports, was_interrupted } = connection.poll(&self.reports).await?;
            returned_at = returned_at.or(was_interrupted.then(Instant::now));
            let (mut problems, mut reason) = (Vec::new(), None);
            for before in &self.reports {
                let node = &before.status.node;
                let now = reports.iter().filter(|it| it.status.node == *node).max_by_key(|it| it.status.up);
                let Some(problem) = self.problem(before, now, elapsed, is_last) else { continue };
                reason = reason.or(Some(match now {
                    Some(now) if now.failures.contains(&problem) => Reason::FailingRequests,
                    Some(now) if now.crashed_version.is_some() => Reason::Crashed,
                    _ => Reason::Unhealthy,
                }));
                problems.push(self.about(node, &problem));
            }
            let may_recover = returned_at.is_some_and(|at| at.elapsed() < RECOVERY)
                && reports.len() >= self.reports.len()
                && reports.iter().any(|report| !report.problems.is_empty());
            if problems.is_empty() || !may_recover {
                (self.reports, self.reported_at) = (reports, Instant::now());
                return Ok((reason.and_then(|it| it.with_any(&problems)), returned_at.is_some()));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The types of request that have stopped working, or else those that fail more often.
    fn found(&self, time: Duration) -> Option<Stop> {
        let stopped: Vec<_> =
            self.regressions.found(time).map(|(node, text)| self.about(node, &text)).collect();
        let mut rises = self.rises.found(time);
        rises.retain(|Rise { subject, code, .. }| {
            let moved = self.regressions.moved_error(&subject.name).filter(|_| !subject.is_call);
            moved.is_none_or(|moved| ![moved, ANY_FAILURE].contains(code))
        });
        let are_calls = rises.iter().all(|rise| rise.subject.is_call);
        let reason = if are_calls { Reason::FailingCalls } else { Reason::FailingRequests };
        let rises: Vec<_> = rises.into_iter().map(|it| self.describe(it)).collect();
        Reason::FailingRequests.with_any(&stopped).or_else(|| reason.with_any(&rises))
    }

    fn describe(&self, Rise { node, text, .. }: Rise<'_>) -> String {
        node.map(|node| self.about(node, &text)).unwrap_or(text)
    }

    /// Whether any client's request has ended since the command began.
    pub fn has_seen_requests(&self) -> bool {
        self.rises.has_seen_requests()
    }

    /// Lines with the outcomes of each type of request, if a node has been upgraded.
    pub fn summary(&self) -> Vec<String> {
        let lines = self.rises.summary().into_iter().chain(self.moved.iter().cloned());
        if self.upgraded.is_empty() { Vec::new() } else { lines.collect() }
    }

    fn about(&self, node: &str, problem: &str) -> String {
        let role = if self.upgraded.contains_key(node) { "" } else { " (not upgraded)" };
        format!("{node}{role}: {problem}")
    }

    /// Whether a node still runs a version that crashed or kept failing somewhere before the upgrade.
    fn runs_faulty_version(&self, Report { status, .. }: &Report) -> bool {
        !self.upgraded.contains_key(&status.node)
            && !self.accepts_mixed_failures
            && (!self.failing.is_empty() || self.faulty_versions.contains(&status.version))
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
        let is_skipped = self.skipped.contains(&now.status.node);
        let has_swapped = expected.is_some() && !is_skipped || before.last_swap.is_some();
        // One second allows for the drift between two machines' clocks.
        let least_uptime = before.status.up.saturating_add(elapsed.as_secs().saturating_sub(1));
        if now.status.up < least_uptime || has_swapped && now.last_swap.is_none() {
            return Some("it has restarted".to_owned());
        }
        // The last swap of a skipped node may be an earlier rollback.
        let swap =
            now.last_swap.as_ref().filter(|swap| !is_skipped || Some(*swap) != before.last_swap.as_ref());
        let health = self.health_problem(now);
        let (health, swap) = match expected {
            Some(version) => (health, swap.filter(|swap| swap.is_crash() || now.status.version != *version)),
            None if self.is_known_crash(before, now) => return None,
            None => (
                health.filter(|_| self.health_problem(before).is_none()),
                swap.filter(|swap| swap.is_crash() && Some(*swap) != before.last_swap.as_ref()),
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
        // The failures may have moved here from a node that has recovered, as those of a follower do.
        let others = self.reports.iter().filter(|it| it.status.node != *node && !it.failures.is_empty());
        let may_fail = may_fail || self.accepts_mixed_failures || others.count() < self.failing_at_first;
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
        let mut watch = Watch::new(vec![before.clone()], Duration::ZERO);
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
            let mut watch = Watch::new(before.to_vec(), Duration::ZERO);
            watch.add_upgraded("n1", "v".to_owned());
            let stops = before.map(|it| {
                watch.problem(&it, Some(&report(&it.status.node, later)), Duration::ZERO, true).is_some()
            });
            assert_eq!(stops, expected, "{n1} and {n2}, then {later}");
        }
    }
}

//! The results of a run: every checker's result under Maelstrom's keys (spec §14), the overall verdict, and
//! the findings.

pub(crate) mod causes;
mod checks;
mod doubt;
mod fault_coverage;
mod inside;
mod nodes;
mod outage;
mod protocol;
mod replication;
mod server;
mod shell;
mod swaps;
#[cfg(test)]
pub(crate) mod tests;
mod verdict;
mod watched;

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::checker::availability::AvailabilityResult;
use glomers_checker::checker::quantiles::{USUAL, quantile};
use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::{Explain, Finding, seconds};
use glomers_checker::checker::{Anomaly, Checked, Problem, Valid};
use glomers_checker::history::{History, Kind};
use glomers_protocol::{ErrorCode, is_client, quote, without_numbers};
use rustc_hash::FxHashMap;
use serde::Serialize;

use super::failed_start::is_crash;
use super::journal::NetStats;
use super::liveness::LivenessResult;
use super::readiness::Failure;
use super::{Aborted, Run, Test};
use crate::workload::{Errors, Workload};

pub use self::causes::{Cause, CauseKind, Hop, late_replies, slowest_path};
pub use self::doubt::unresponsive_node;
pub use self::fault_coverage::is_harmless;
pub use self::inside::{Assertions, BreachReport, BrokenReport, Invariants};
pub use self::nodes::{CrashReport, Nodes, OffenceReport, SwapReport};
pub use self::verdict::{Conditions, StoredVerdict, Verdict, checker_doubt, is_limitation};

/// The results of all checkers, as stored in `results.json`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Results {
    /// Latencies of operations. Always valid.
    pub perf: Perf,
    /// Replies that clients could not understand. Always valid.
    pub exceptions: Exceptions,
    /// Counts of operations.
    pub stats: StatsResult,
    /// The share of operations that succeeded.
    pub availability: AvailabilityResult,
    /// Counts of messages.
    pub net: NetStats,
    /// Node crashes and protocol violations. Maelstrom lacks this section, and gives no verdict after a
    /// crash.
    pub nodes: Nodes,
    /// The outcomes of the plugins' assertions. Maelstrom has neither assertions nor invariants.
    pub assertions: Assertions,
    /// The result of checking the cluster-wide invariants.
    pub invariants: Invariants,
    /// Whether the cluster recovered from its faults. Only with `--liveness` or `--final-invariant`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness: Option<LivenessResult>,
    /// The nodes' error replies. Maelstrom lacks this section, and it does not affect the verdict.
    pub errors: Errors,
    /// The result of the workload's own checker.
    pub workload: Checked,
    /// Why the run was aborted, if it was. The verdict is then unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aborted: Option<Aborted>,
    /// The run's random seed.
    pub seed: u64,
    /// The worst verdict of all checkers.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// Why a valid run is unproven, as a clause that follows "no anomalies found, but".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// The findings that make the run invalid, or the reason why it was aborted.
    pub violations: Vec<Finding>,
    /// The checks that were inconclusive, whatever the overall verdict.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unjudged: Vec<Finding>,
    /// Suspicious findings that do not make the run invalid.
    pub warnings: Vec<Finding>,
    /// The causes of the most serious finding, the deepest first. A stored run has only their texts.
    #[serde(skip)]
    pub causes: Vec<Cause>,
    /// Whether service calls were made to fail, so that a correct node may reply with error 13.
    #[serde(skip)]
    has_failed_calls: bool,
}

/// Quantiles of the latencies of operations that succeeded, in milliseconds, by operation.
#[derive(Debug, Serialize)]
pub struct Perf {
    /// For each operation, a map from quantile to latency in milliseconds.
    pub latencies: BTreeMap<String, BTreeMap<&'static str, f64>>,
    #[serde(rename = "valid?")]
    valid: bool,
}

/// Operations that ended with an exception.
#[derive(Debug, Serialize)]
pub struct Exceptions {
    /// Each kind of exception with how often it happened and an example.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exceptions: Vec<Exception>,
    #[serde(rename = "valid?")]
    valid: bool,
}

/// One kind of exception.
#[derive(Debug, Serialize)]
pub struct Exception {
    /// How many operations ended with this kind of exception.
    pub count: usize,
    /// The message of the first occurrence. Later ones may differ in their numbers.
    pub class: String,
    /// The history index of the first occurrence.
    pub example: usize,
}

impl Results {
    /// Checks a run and explains its failures. An aborted run gets an unknown verdict with the reason.
    pub fn of(test: &Test, workload: &dyn Workload, run: &Run) -> Results {
        let judged = checks::check(test, workload, run);
        let results = match &run.aborted {
            Some(aborted) if is_crash(run) => judged.into_crashed(aborted),
            Some(aborted) => judged.into_aborted(aborted),
            None => {
                causes::explain(judged, &test.options.nodes, run).with_failed_calls(run.observed.failed_calls)
            }
        };
        results.with_pile_up(run).with_server_evidence(&run.observed.server_evidence)
    }

    /// Notes below the most serious violation that the liveness check did not wait for the whole recovery time.
    fn with_pile_up(mut self, run: &Run) -> Results {
        let place = self.index_of_gravest();
        if let Some(finding) = self.violations.get_mut(place) {
            finding.details.extend(crate::liveness::pile_up(run));
        }
        self
    }

    /// Notes below the first violation of each kind that service calls failed, which they never do in
    /// Maelstrom.
    fn with_failed_calls(mut self, count: usize) -> Results {
        let calls = match count {
            0 => return self,
            1 => "1 service call".to_owned(),
            _ => format!("{count} service calls"),
        };
        let note = format!("{calls} failed in this run, as on NATS; Maelstrom's own services never fail");
        let mut noted = BTreeSet::new();
        for finding in self.violations.iter_mut().filter(|finding| noted.insert(finding.problem())) {
            finding.details.push(note.clone());
        }
        self
    }

    /// Shows below the first violation why servers did not start, or served nothing.
    fn with_server_evidence(mut self, evidence: &[String]) -> Results {
        let place = self.index_of_gravest();
        if let Some(finding) = self.violations.get_mut(place).filter(|_| !evidence.is_empty()) {
            finding
                .details
                .extend_from_slice(self.aborted.as_ref().map_or(evidence, |aborted| &aborted.details));
        }
        self
    }

    /// Makes the verdict of an aborted run unknown, and replaces its violations with the reason for the
    /// abort.
    fn into_aborted(mut self, aborted: &Aborted) -> Results {
        let reason = [vec![aborted.sentence()], aborted.failure.advice()].concat().join("; ");
        self.violations = vec![aborted.finding(reason)];
        (self.valid, self.stats.total.valid, self.availability.valid) =
            (Valid::Unknown, Valid::Unknown, Valid::Unknown);
        (self.workload, self.aborted) = (Checked::unknown(), Some(aborted.clone()));
        self.doubt = None;
        if let Failure::Refused { unhandled: Some(kind), .. } = &aborted.failure {
            self.causes.push(Cause::evident(CauseKind::Unhandled).about(kind));
        }
        self
    }

    /// Reports a crash during the start as the only violation. No checker has seen an operation.
    fn into_crashed(self, aborted: &Aborted) -> Results {
        let mut violations = self.nodes.deaths();
        for death in &mut violations {
            death
                .details
                .push("the node crashed before the load; the cluster starts in other runs".to_owned());
        }
        let (unjudged, warnings) = Default::default();
        Results {
            valid: Valid::False,
            aborted: None,
            violations,
            unjudged,
            warnings,
            ..self.into_aborted(aborted)
        }
    }

    /// A one-line reason why the run is not valid, or is unproven. If the only problem is that operations
    /// failed, the nodes' error replies are appended.
    pub fn reason(&self) -> String {
        let of_doubt = self.warnings.iter().filter(|warning| warning.says_that_nothing_was_judged());
        let violation = self.gravest().filter(|_| self.aborted.is_none());
        let first = self.gravest().or_else(|| self.unjudged.iter().chain(of_doubt).next());
        if let Some(grave) = violation.filter(|finding| !finding.kind.is_mere_unavailability()) {
            return grave.headline();
        }
        let answered = self.errors.findings.iter().chain(self.misunderstood_replies()).next();
        let first = first.map(|finding| finding.text.as_str()).or(self.doubt.as_deref());
        let reasons: Vec<_> =
            first.into_iter().chain(answered.map(|finding| finding.text.as_str())).collect();
        if reasons.is_empty() { "no reason is known".to_owned() } else { reasons.join("; ") }
    }

    /// The lines that explain [`Results::reason`]: the details of its finding, which include the causes.
    pub fn explanation(&self) -> Vec<&str> {
        let details =
            self.gravest().or(self.unjudged.first()).into_iter().flat_map(|finding| &finding.details);
        // If there is a violation, its details already include any hang that explains it. An unrelated hang
        // remains a warning.
        let logged =
            self.warnings.iter().filter(|warning| self.violations.is_empty() && causes::is_cause(warning));
        let logged = logged.flat_map(|warning| [&warning.text].into_iter().chain(&warning.details));
        details.chain(self.suspected_restarts()).chain(logged).map(String::as_str).collect()
    }

    /// Describes the restarts that may explain the gravest violation. They are not among its details.
    pub fn suspected_restarts(&self) -> impl Iterator<Item = &String> {
        let is_restart = |cause: &&Cause| matches!(cause.kind, CauseKind::Restart | CauseKind::LostSync);
        self.causes.iter().filter(is_restart).flat_map(|cause| &cause.lines)
    }

    /// The warnings about replies that a client could not understand.
    fn misunderstood_replies(&self) -> impl Iterator<Item = &Finding> {
        let exceptions = self.warnings.iter().filter(|warning| warning.kind == Anomaly::UnhandledException);
        exceptions.filter(|warning| !causes::is_cause(warning))
    }

    /// The distinct problems among the violations.
    pub fn problems(&self) -> BTreeSet<Problem> {
        self.violations.iter().map(Finding::problem).collect()
    }

    /// The first problem that matches `text` according to [`Problem::is`].
    pub fn problem(&self, text: &str) -> Option<Problem> {
        // A scenario may expect that an operation never succeeds, even if `violations` omits that finding.
        let unsuccessful =
            self.stats.violations().iter().filter(|_| self.aborted.is_none()).map(Finding::problem);
        self.problems().into_iter().chain(unsuccessful).find(|problem| problem.is(text))
    }

    /// The first violation that is more than unavailability, or else the first violation.
    pub fn gravest(&self) -> Option<&Finding> {
        self.violations.get(self.index_of_gravest())
    }

    fn index_of_gravest(&self) -> usize {
        self.violations.iter().position(|finding| !finding.kind.is_mere_unavailability()).unwrap_or(0)
    }

    /// Whether the run's only problem is that operations did not succeed, which faults can cause in a correct
    /// system. A missed availability requirement, a crashed handler and a malformed message are not excused.
    pub fn is_merely_undone(&self) -> bool {
        let is_broken = self.errors.have_any(&[ErrorCode::CRASH]) && !self.has_failed_calls
            || self.errors.have_any(&[ErrorCode::MALFORMED_REQUEST])
            || self.misunderstood_replies().next().is_some();
        let is_mere = |finding: &Finding| {
            finding.kind.is_mere_unavailability() && finding.kind != Anomaly::NotAvailable
        };
        self.valid != Valid::True
            && self.aborted.is_none()
            && !is_broken
            && self.violations.iter().chain(&self.unjudged).all(is_mere)
    }

    /// Whether an operation succeeded, or failures were transient. Otherwise the nodes may not implement the
    /// workload at all.
    pub fn shows_some_sense(&self) -> bool {
        let passing = [ErrorCode::TIMEOUT, ErrorCode::TEMPORARILY_UNAVAILABLE];
        self.stats.total.ok_count > 0 || self.errors.have_any(&passing) || self.has_failed_calls
    }

    /// The warnings of a valid run, or the findings of a run whose only problem is unavailability.
    pub fn doubts(&self) -> impl Iterator<Item = &Finding> {
        let undone = self.violations.iter().chain(&self.unjudged).filter(|_| self.is_merely_undone());
        undone.chain(self.warnings.iter().filter(|_| self.valid == Valid::True))
    }

    /// Whether the absence of anomalies is meaningful: the run is valid, or the workload's checker passed and
    /// at least two kinds of operation succeeded (one, if there is only one). Not every kind is required,
    /// because a register may lack `cas`.
    pub fn is_telling(&self) -> bool {
        let by_f = &self.stats.by_f;
        let succeeded = by_f.values().filter(|counts| counts.ok_count > 0).count();
        let lacks_swap = self.unjudged.iter().any(|finding| finding.kind == Anomaly::SwapRefused);
        let is_unchecked = |it: &Finding| it.says_that_nothing_was_judged() && it.which.is_none();
        let has_successes = succeeded >= by_f.len().min(2);
        !self.warnings.iter().any(is_unchecked)
            && (self.valid == Valid::True && self.stats.total.valid == Valid::True
                || self.workload.valid == Valid::True && has_successes && !lacks_swap)
    }

    /// Looks up a number in the workload checker's JSON result by its key path.
    pub fn figure(&self, path: &[&str]) -> Option<f64> {
        let mut value = &serde_json::from_str::<serde_json::Value>(self.workload.result.get()).ok()?;
        for key in path {
            value = value.get(key)?;
        }
        value.as_f64()
    }
}

impl Perf {
    /// The latencies of a history's successful operations.
    pub fn of(history: &History) -> Perf {
        let mut latencies: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for (invocation, completion) in history.completed().filter(|(_, end)| end.kind == Kind::Ok) {
            let latency_ns = completion.time_ns.saturating_sub(invocation.time_ns);
            latencies.entry(completion.f.to_string()).or_default().push(latency_ns);
        }
        let latencies = latencies.into_iter().map(|(f, samples)| (f, quantiles(samples))).collect();
        Perf { latencies, valid: true }
    }
}

/// The latency quantiles that `USUAL` lists, in milliseconds.
fn quantiles(mut samples_ns: Vec<u64>) -> BTreeMap<&'static str, f64> {
    samples_ns.sort_unstable();
    let in_ms = |(name, fraction)| Some((name, quantile(&samples_ns, fraction)? as f64 / 1e6));
    USUAL.into_iter().filter_map(in_ms).collect()
}

impl Exceptions {
    fn of(run: &Run) -> Exceptions {
        let history = &run.history;
        let mut exceptions: Vec<Exception> = Vec::new();
        let mut places: FxHashMap<String, usize> = FxHashMap::default();
        for (_, end) in history.completed().filter(|(_, end)| end.kind == Kind::Info) {
            let Some(op) = history.op(end.index) else { continue };
            let Some(text) = &op.exception else { continue };
            let place = *places.entry(without_numbers(text)).or_insert(exceptions.len());
            match exceptions.get_mut(place) {
                Some(exception) => exception.count += 1,
                None => exceptions.push(Exception { count: 1, class: text.to_string(), example: op.index }),
            }
        }
        Exceptions { exceptions, valid: true }
    }

    /// One finding for each kind of exception, which quotes the first reply that caused it.
    fn findings(&self, run: &Run) -> Vec<Finding> {
        let finding = |exception: &Exception| {
            let op = run.history.op(exception.example)?;
            let invocation = run.history.partner(op.index)?;
            let last = run.exchanges.iter().rfind(|(_, operation)| *operation as usize == invocation);
            let reply = last.map(|(message, _)| *message).filter(|last| is_client(run.journal.dest(*last)));
            let details =
                Vec::from_iter(reply.map(|reply| format!("the reply: {}", quote(&run.journal.body(reply)))));
            let Exception { count, class, .. } = exception;
            let times = if *count == 1 { String::new() } else { format!(" ({count} times)") };
            let time = seconds(op.time_ns);
            let text = format!("`{}` of process {} at {time}: {class}{times}", op.f, op.process);
            Some(Finding { details, ..Finding::at(Anomaly::UnhandledException, &op, text) })
        };
        self.exceptions.iter().filter_map(finding).collect()
    }
}

//! What a run amounts to: every checker's result under Maelstrom's keys (spec §14), the verdict over all, and the
//! findings.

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
mod swaps;
#[cfg(test)]
mod tests;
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

use super::journal::NetStats;
use super::liveness::LivenessResult;
use super::{Aborted, Run, Test};
use crate::workload::{Errors, Workload};

pub use self::doubt::unresponsive_node;
pub use self::fault_coverage::is_harmless;
pub use self::inside::{Assertions, BreachReport, BrokenReport, Invariants};
pub use self::nodes::{CrashReport, Nodes, OffenceReport, SwapReport};
pub use self::verdict::{Conditions, StoredVerdict, Verdict, checker_doubt, is_limitation};

/// `results.json`.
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
    /// Nodes that died or misbehaved. Beyond Maelstrom, which gives no verdict when a node has died.
    pub nodes: Nodes,
    /// What plugins asserted. Beyond Maelstrom, as are invariants.
    pub assertions: Assertions,
    /// What was to hold over all nodes at every moment.
    pub invariants: Invariants,
    /// Whether the cluster recovered from its faults. Only with `--liveness` or `--final-invariant`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness: Option<LivenessResult>,
    /// The errors that nodes answered. Beyond Maelstrom; not part of the verdict.
    pub errors: Errors,
    /// The workload's own checker.
    pub workload: Checked,
    /// Why the run could not begin, if it could not. Nothing was judged then, and all verdicts are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aborted: Option<Aborted>,
    /// What the run was drawn from.
    pub seed: u64,
    /// The worst verdict of all parts.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// Why it proves little, though it is valid: words to follow "no anomalies found, but".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// Why it is not valid. Empty unless it is invalid.
    pub violations: Vec<Finding>,
    /// What could not be judged, whatever the verdict.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unjudged: Vec<Finding>,
    /// What is suspicious.
    pub warnings: Vec<Finding>,
}

/// Quantiles of the latencies of operations that succeeded, in milliseconds, by operation.
#[derive(Debug, Serialize)]
pub struct Perf {
    /// For each operation a map from quantile to milliseconds.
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
    /// Whether service calls were made to fail, so that a correct node may reply with error 13. It is here because
    /// [`Results`] cannot gain a field compatibly.
    #[serde(skip)]
    has_failed_calls: bool,
    #[serde(rename = "valid?")]
    valid: bool,
}

/// One kind of exception.
#[derive(Debug, Serialize)]
pub struct Exception {
    /// How often.
    pub count: usize,
    /// The message, the first time. Others may have other numbers.
    pub class: String,
    /// The index of the first operation it happened to.
    pub example: usize,
}

impl Results {
    /// Judges a run, or says why there is nothing to be judged.
    pub fn of(test: &Test, workload: &dyn Workload, run: &Run) -> Results {
        let judged = checks::check(test, workload, run);
        let results = match &run.aborted {
            Some(aborted) => judged.without_run(aborted),
            None => causes::explain(judged, &test.options.nodes, run)
                .with_failed_calls(run.observed().failed_calls),
        };
        results.with_server_evidence(&run.observed().server_evidence)
    }

    /// Notes below the first violation of each kind that the run had a fault which Maelstrom lacks.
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
        let place = self.place_of_gravest();
        if let Some(finding) = self.violations.get_mut(place).filter(|_| !evidence.is_empty()) {
            finding
                .details
                .extend_from_slice(self.aborted.as_ref().map_or(evidence, |aborted| &aborted.details));
        }
        self
    }

    /// The results of a run that could not begin. It proves nothing, good or bad.
    fn without_run(mut self, aborted: &Aborted) -> Results {
        let reason = [vec![aborted.sentence()], aborted.failure.advice()].concat().join("; ");
        self.violations = vec![aborted.finding(reason)];
        (self.valid, self.stats.total.valid, self.availability.valid) =
            (Valid::Unknown, Valid::Unknown, Valid::Unknown);
        (self.workload, self.aborted) = (Checked::unknown(), Some(aborted.clone()));
        self.doubt = None;
        self
    }

    /// Why the run is not valid, or proves little, in a line. If operations merely did not succeed, it adds the errors of the nodes.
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
    #[doc(hidden)]
    pub fn explanation(&self) -> Vec<&str> {
        let details =
            self.gravest().or(self.unjudged.first()).into_iter().flat_map(|finding| &finding.details);
        // A hang that explains a violation is among its details. Beside any other, it is only a warning.
        let logged =
            self.warnings.iter().filter(|warning| self.violations.is_empty() && causes::is_cause(warning));
        let logged = logged.flat_map(|warning| [&warning.text].into_iter().chain(&warning.details));
        details.chain(logged).map(String::as_str).collect()
    }

    /// The warnings about replies that a client could not understand.
    fn misunderstood_replies(&self) -> impl Iterator<Item = &Finding> {
        let exceptions = self.warnings.iter().filter(|warning| warning.kind == Anomaly::UnhandledException);
        exceptions.filter(|warning| !causes::is_cause(warning))
    }

    /// What is wrong, each problem once.
    pub fn problems(&self) -> BTreeSet<Problem> {
        self.violations.iter().map(Finding::problem).collect()
    }

    /// What is wrong and is meant by this text, as [`Problem::is`] has it.
    pub fn problem(&self, text: &str) -> Option<Problem> {
        // A scenario may expect an operation without success that `violations` leaves out.
        let unsuccessful =
            self.stats.violations().iter().filter(|_| self.aborted.is_none()).map(Finding::problem);
        self.problems().into_iter().chain(unsuccessful).find(|problem| problem.is(text))
    }

    /// The first thing that is wrong, but for what only was not done, if there is anything else.
    pub fn gravest(&self) -> Option<&Finding> {
        self.violations.get(self.place_of_gravest())
    }

    fn place_of_gravest(&self) -> usize {
        self.violations.iter().position(|finding| !finding.kind.is_mere_unavailability()).unwrap_or(0)
    }

    /// Whether all that is wrong is that something was not done, which under faults nobody can promise. An availability that was
    /// asked for is a promise, and a node that breaks over a request or does not answer as it should is no good reason.
    pub fn is_merely_undone(&self) -> bool {
        let is_broken = self.errors.have_any(&[ErrorCode::CRASH]) && !self.exceptions.has_failed_calls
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

    /// Whether nodes did anything, or said that they could not do it just then. Others may know nothing of what they were asked.
    pub fn shows_some_sense(&self) -> bool {
        let passing = [ErrorCode::TIMEOUT, ErrorCode::TEMPORARILY_UNAVAILABLE];
        self.stats.total.ok_count > 0 || self.errors.have_any(&passing) || self.exceptions.has_failed_calls
    }

    /// What is suspicious in a run in which nothing is wrong.
    pub fn doubts(&self) -> impl Iterator<Item = &Finding> {
        let undone = self.violations.iter().chain(&self.unjudged).filter(|_| self.is_merely_undone());
        undone.chain(self.warnings.iter().filter(|_| self.valid == Valid::True))
    }

    /// Whether it means something that nothing is wrong: there was something to judge, and more than one kind of operation
    /// succeeded, if there is more than one. A register need not have a `cas`.
    pub fn is_telling(&self) -> bool {
        let by_f = &self.stats.by_f;
        let succeeded = by_f.values().filter(|counts| counts.ok_count > 0).count();
        let lacks_swap = self.unjudged.iter().any(|finding| finding.kind == Anomaly::SwapRefused);
        self.valid == Valid::True
            || (self.workload.valid == Valid::True && succeeded >= by_f.len().min(2) && !lacks_swap)
    }

    /// A figure of the workload's own result, by its path.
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

/// The usual quantiles, in milliseconds.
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
        Exceptions { exceptions, has_failed_calls: run.observed().failed_calls > 0, valid: true }
    }

    /// One finding for each kind, which quotes the first such reply.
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

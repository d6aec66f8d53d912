//! Runs one test of a challenge, and keeps its results and the explanations that need its history.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

use glomers_campaign::targets::{self, Figure, Target};
use glomers_campaign::trial::Outcome;
use glomers_campaign::{Campaign, Plan, confirmation, polling};
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::Kind;
use glomers_protocol::ErrorCode;
use glomers_report::{diagnosis, findings};
use glomers_simulator::readiness::Failure;
use glomers_simulator::rejection::{ProtocolViolations, is_protocol_violation};
use glomers_simulator::results::{Results, unresponsive_node};
use glomers_simulator::strategies::{Budget, MessageLoops};
use glomers_simulator::{Progress, Test, failed_start, log};

use super::list::{Challenge, Demand, Series};
use super::row::Grade;
use crate::Invocation;

/// A run has stalled if it completes less than `1 / STALLED_SHARE` of the requested operations.
const STALLED_SHARE: f64 = 10.0;

/// The number of events within which the messages of a few operations must end.
const PATIENCE_EVENTS: u64 = 300_000;

/// The duration of a minimal load. At the rate of 3d, it has about five broadcasts.
const FEW_OPERATIONS_NS: u64 = 100_000_000;

/// A lower bound on a client's round trip through Maelstrom's pipes.
const REAL_ROUND_TRIP_NS: u64 = 20_000;

/// The targets of one challenge that a run has missed.
pub(super) struct Miss {
    /// The missed targets, and then the evidence.
    pub lines: Vec<String>,
    /// The line with a remedy.
    pub help: String,
}

/// A finished run.
pub(super) struct Run {
    pub series: Series,
    /// The run's flags and seed.
    pub test: Invocation,
    /// The run's grade, which is `Missed` only if the run was stopped at its message budget. Targets are
    /// checked separately, because challenges with different targets share a run.
    pub verdict: Grade,
    pub results: Results,
    /// The run's wall-clock time, excluding the wait for a free core.
    pub wall_seconds: f64,
    /// The lines of evidence for a failure. Empty if the run is valid.
    pub evidence: Vec<String>,
    /// Advice on reproducing the failure natively, if the run had no faults.
    pub confirmation: Option<String>,
    /// Why the run was slow, if the nodes poll.
    pub polling: Option<String>,
    /// The explanation of each challenge's missed targets, by challenge ID.
    pub misses: BTreeMap<&'static str, Miss>,
    /// Whether the run was stopped at its message budget.
    pub is_over_budget: bool,
    /// The record of a real-time run that has failed or missed a target, because such a run cannot be repeated.
    pub record: Mutex<Option<glomers_simulator::Run>>,
    /// Whether the cluster had several nodes that ran without failing, but never tried to contact each other
    /// or a service. That suggests a single-node solution.
    pub is_solitary: bool,
    /// Whether a node failed to start through its own fault.
    pub has_failed_start: bool,
    /// Whether a node stopped serving for good. That fails a challenge in every series.
    pub has_unresponsive_node: bool,
    /// Whether duplicate IDs were excused, because a real client could not have sent its requests that fast.
    has_instant_duplicates: bool,
}

impl Run {
    /// Runs `test`, which `arguments` describe. `challenges` are those whose targets apply to it.
    pub fn of(
        series: Series,
        arguments: &Invocation,
        plan: &Plan,
        test: &Test,
        challenges: &[&Challenge],
        progress: &mut dyn FnMut(Progress),
    ) -> Run {
        let (mut outcome, mut is_over_budget) = run_within_budget(plan, test, challenges, progress);
        let mut arguments = arguments.clone();
        let has_budget = challenges.iter().flat_map(|challenge| challenge.targets).any(is_cost);
        if has_budget && is_storm(&outcome) && has_finite_traffic(plan, test) {
            let mut patient = test.clone();
            patient.variation.message_loops = Some(MessageLoops::Allow);
            let (again, is_over) = run_within_budget(plan, &patient, challenges, progress);
            if !is_storm(&again) {
                (outcome, is_over_budget, arguments.spec.message_loops) =
                    (again, is_over, Some(MessageLoops::Allow));
            }
        }
        let Outcome { run, results, .. } = &outcome;
        let breaks_protocol = results.violations.iter().any(is_protocol_violation);
        if breaks_protocol {
            arguments.spec.protocol_violations = Some(ProtocolViolations::Fail);
        }
        let is_cut_short = is_over_budget && !breaks_protocol;
        let has_instant_duplicates =
            plan.trial.subject.is_deterministic() && has_only_instant_duplicates(&outcome);
        let has_early_crash = failed_start::has_early_crash(run);
        let has_wrong_value = results
            .violations
            .iter()
            .any(|it| matches!(it.kind, Anomaly::UnwrittenRead | Anomaly::LostElement));
        let verdict = match Grade::of(results) {
            _ if is_cut_short => Grade::Missed,
            _ if has_instant_duplicates || series.demand == Demand::NoWrongValue && !has_wrong_value => {
                Grade::Pass
            }
            _ if has_early_crash && run.journal.types().all().iter().any(|kind| kind == "init_ok") => {
                Grade::Invalid
            }
            grade => grade,
        };
        let explain = |challenge: &&Challenge| {
            let targets: Vec<_> =
                challenge.targets.iter().filter(|target| !is_cut_short || is_cost(target)).copied().collect();
            let mut lines = targets::explain(&targets, test, &outcome);
            let time = seconds(run.ended_ns.saturating_sub(run.load_began_ns));
            lines.extend(is_cut_short.then(|| {
                format!("the run was stopped at {time}, because it had sent more than a whole run may")
            }));
            (challenge.id, Miss { lines, help: targets::help(&targets, test, &outcome) })
        };
        let misses = challenges.iter().filter(|_| verdict <= Grade::Missed).map(explain);
        let misses = BTreeMap::from_iter(misses.filter(|(_, miss)| !miss.lines.is_empty()));
        let keeps_record =
            !plan.trial.subject.is_deterministic() && (verdict != Grade::Pass || !misses.is_empty());
        let is_solitary = test.options.nodes.len() > 1
            && results.net.servers.msg_count == 0
            && results.aborted.is_none()
            && !breaks_protocol
            && results.nodes.offences.iter().all(|offence| offence.kind != Anomaly::NotAMessage)
            && run.crashes.is_empty()
            && !log::has_exception(&run.logs);
        Run {
            series,
            confirmation: confirmation::advice_with(plan, &outcome, &arguments.spec)
                .filter(|_| verdict > Grade::Missed),
            polling: polling::note(test, run),
            test: arguments,
            verdict,
            evidence: if verdict > Grade::Missed { evidence(&outcome) } else { Vec::new() },
            misses,
            is_over_budget,
            is_solitary,
            has_unresponsive_node: unresponsive_node(run).is_some(),
            has_failed_start: failed_start::is_own_fault(test, run, plan.trial.subject.is_deterministic()),
            has_instant_duplicates,
            wall_seconds: outcome.wall.as_secs_f64(),
            results: outcome.results,
            record: Mutex::new(keeps_record.then_some(outcome.run)),
        }
    }

    /// The value of a metric. Latencies are infinite if the run was stopped at its message budget.
    pub fn figure(&self, figure: Figure) -> f64 {
        if self.verdict == Grade::Missed && figure.is_time() {
            f64::INFINITY
        } else {
            figure.of(&self.results)
        }
    }

    /// Whether a kafka run failed only because messages were never polled, while polls timed out and sends
    /// did not. A final poll reads thousands of messages, which takes too long at 1 ms of latency if the node
    /// fetches them one by one.
    pub fn has_only_slow_polls(&self) -> bool {
        let results = &self.results;
        let has_timeouts = |f: &str| results.stats.by_f.get(f).is_some_and(|counts| counts.info_count > 0);
        let is_unseen = |finding: &Finding| matches!(finding.kind, Anomaly::Unseen | Anomaly::TooLate);
        results.valid == Valid::False
            && results.violations.iter().all(is_unseen)
            && has_timeouts("poll")
            && !has_timeouts("send")
    }

    /// Whether the run failed only because requests did, and every node served them again afterwards.
    pub fn has_only_recovered_late(&self) -> bool {
        let Results { aborted, stats, violations, .. } = &self.results;
        let is_temporary = |it: &Finding| it.kind.is_mere_unavailability() || it.kind == Anomaly::TooLate;
        self.test.spec.nemesis.is_some()
            && self.test.spec.availability.is_none()
            && aborted.is_none()
            && !self.has_unresponsive_node
            && stats.total.ok_count < stats.total.count
            && violations.iter().all(is_temporary)
    }

    /// The first warning about output after which Maelstrom would stop reading a node.
    pub fn fatal_output(&self) -> Option<String> {
        let offence = self.results.nodes.offences.iter().find(|offence| offence.is_fatal)?;
        self.results.warnings.iter().find(|warning| warning.kind == offence.kind).map(|it| it.text.clone())
    }

    /// Whether the workload's checker found a violation, although the nodes ran and served every kind of
    /// operation.
    pub fn has_only_wrong_results(&self) -> bool {
        let Results { workload, nodes, stats, .. } = &self.results;
        workload.valid == Valid::False && nodes.crashes.is_empty() && stats.total.valid == Valid::True
    }

    /// A warning if, without any fault, the nodes were so slow that the clients could send only a small part
    /// of the load.
    pub fn stall(&self) -> Option<String> {
        let (spec, count) = (&self.test.spec, self.results.stats.total.count);
        let wanted = spec.rate * spec.time_limit;
        (self.verdict == Grade::Pass && spec.nemesis.is_none() && (count as f64) < wanted / STALLED_SHARE).then(|| {
            format!(
                "the clients completed only {count} of about {wanted:.0} operations, because replies were slow; look for a lock that is \
                 held across an RPC, or for one RPC per item"
            )
        })
    }

    /// A warning if the run passes only because its duplicate IDs cannot occur under Maelstrom.
    pub fn clock_ids(&self) -> Option<String> {
        self.has_instant_duplicates.then(|| {
            "one client got the same ID twice within microseconds, so the IDs seem to come from a clock. Maelstrom does not send requests \
             that fast, but a counter would be safer"
                .to_owned()
        })
    }

    /// A warning if the nodes reject scattered values, or fail on them without a wrong answer.
    pub fn scattered_values(&self) -> Option<String> {
        let Results { stats, errors, .. } = &self.results;
        let is_rejected = stats.total.valid == Valid::False
            && errors.have_any(&[ErrorCode::CRASH, ErrorCode::MALFORMED_REQUEST]);
        let is_wrong = is_rejected || self.has_unresponsive_node || self.series.is_failed_by(&self.results);
        (self.series.demand == Demand::NoWrongValue && is_wrong).then(|| {
            let reason = self.results.reason();
            format!("it fails a run whose values are not Maelstrom's 0, 1, 2 and so on: {reason}")
        })
    }

    /// Whether the run failed only in ways that a lack of CPU time can cause: replies came late, or not at
    /// all.
    pub fn may_be_overloaded(&self) -> bool {
        let results = &self.results;
        let is_late = |finding: &Finding| {
            finding.kind.is_mere_unavailability()
                || matches!(finding.kind, Anomaly::Unseen | Anomaly::TooLate)
        };
        match &results.aborted {
            Some(aborted) => matches!(aborted.failure, Failure::Unanswered { .. }),
            None => {
                (results.valid == Valid::False || self.has_unresponsive_node)
                    && results.violations.iter().all(is_late)
            }
        }
    }
}

fn is_storm(outcome: &Outcome) -> bool {
    outcome.run.aborted.as_ref().is_some_and(|aborted| matches!(aborted.failure, Failure::Storm { .. }))
}

/// Whether the nodes eventually stop sending messages after a load of only a few operations.
fn has_finite_traffic(plan: &Plan, test: &Test) -> bool {
    let mut test = Test { time_limit_ns: FEW_OPERATIONS_NS, max_events: PATIENCE_EVENTS, ..test.clone() };
    test.variation.message_loops = Some(MessageLoops::Allow);
    let run = Campaign::new(plan).run(&test, &mut |_| {}).outcome.run;
    run.aborted.is_none() && run.events < PATIENCE_EVENTS
}

/// Whether the only violations are IDs that one client got repeatedly, in less time than a real round trip
/// takes.
fn has_only_instant_duplicates(Outcome { run, results, .. }: &Outcome) -> bool {
    if results.valid != Valid::False
        || results.violations.iter().any(|finding| finding.kind != Anomaly::DuplicateId)
    {
        return false;
    }
    let mut first_uses = HashMap::new();
    let mut invocations = HashMap::new();
    run.history.ops().iter().all(|op| match op.kind {
        Kind::Invoke => {
            invocations.insert(op.process, op.time_ns);
            true
        }
        // Compare invocation times, because preemption after the program reads its clock can delay the reply.
        Kind::Ok => {
            let first = *first_uses.entry(&op.value).or_insert(op);
            first.process == op.process && invocations[&op.process] < first.time_ns + REAL_ROUND_TRIP_NS
        }
        _ => true,
    })
}

fn is_cost(target: &Target) -> bool {
    target.figure == Figure::MsgsPerOp
}

/// Runs a test, and returns whether it was stopped early for exceeding the message targets of all
/// `challenges`.
fn run_within_budget(
    plan: &Plan,
    test: &Test,
    challenges: &[&Challenge],
    progress: &mut dyn FnMut(Progress),
) -> (Outcome, bool) {
    let limits = challenges.iter().flat_map(|challenge| challenge.targets).filter(|target| is_cost(target));
    let per_op =
        limits.map(|target| target.below).reduce(f64::max).filter(|_| plan.trial.subject.is_deterministic());
    // Add a margin, because the actual number of operations varies by a few percent.
    let operations = 1.1 * test.rate * test.time_limit_ns as f64 / 1e9;
    let budget = per_op.map(|per_op| Budget { events: 0, messages: (per_op * operations) as usize });
    let mut test = test.clone();
    test.variation.budget = budget;
    test.variation.protocol_violations = Some(ProtocolViolations::Fail);
    let outcome = Campaign::new(plan).run(&test, progress).outcome;
    let is_cut_short = budget
        .is_some_and(|budget| budget.is_spent(outcome.run.events, outcome.results.net.servers.msg_count));
    (outcome, is_cut_short)
}

fn evidence(Outcome { run, results, .. }: &Outcome) -> Vec<String> {
    let (text, headline) = (diagnosis::brief(results, &run.history), findings::line("  ", &results.reason()));
    let details = results
        .aborted
        .iter()
        .flat_map(|aborted| &aborted.details)
        .map(|line| findings::line("      ", line));
    let text = text.strip_prefix(&headline).unwrap_or(&text).to_owned() + &details.collect::<String>();
    // The report of a crash already quotes the node's log.
    let logged =
        log::complaint(&run.logs, results).filter(|_| run.crashes.is_empty() && run.aborted.is_none());
    let logged = logged.map(|logged| findings::line("  ", &logged)).unwrap_or_default();
    (text + &findings::leads(results) + &logged).lines().map(str::to_owned).collect()
}

//! Runs every checker on a finished run, and combines their results into one verdict.

use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::{Explain, Finding, NO_CLIENTS};
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::History;

use super::nodes::offence_findings;
use super::{
    Assertions, Exceptions, Invariants, Nodes, Perf, Results, doubt, fault_coverage, outage, protocol,
    server, shell, swaps, watched,
};
use crate::liveness::{self, LivenessResult, timed_out_final_reads};
use crate::workload::monitor::Watched;
use crate::workload::unlucky::{MIN_TRIES, RECOVERY_NS, unlucky_operations};
use crate::workload::{self, Errors, Workload};
use crate::{Run, Test};

/// The verdict and the findings of a run, without their causes.
pub(super) fn check(test: &Test, workload: &dyn Workload, run: &Run) -> Results {
    let (rules, left_out) = (protocol::Rules::of(test, workload, run), server::left_out(test, run));
    let mut results = Results::of_checkers(test, workload, run, &rules, &left_out);
    let (rejected, malformed): (Vec<_>, Vec<_>) =
        results.exceptions.findings(run).into_iter().partition(|_| rules.forbid_malformed_replies());
    let outages = results.excuse_outages(run);
    let no_swap = swaps::none_succeeded(test, run);
    let unlucky = results.unlucky_operations(run);
    results.valid = Valid::worst([
        results.worst_part(),
        if unlucky.is_empty() { results.stats.total.valid } else { Valid::True },
        if no_swap.is_some() { Valid::Unknown } else { Valid::True },
        Valid::from(rejected.is_empty()),
    ]);
    results.violations = results.collect_violations(run, rejected);
    results.warnings = results.collect_warnings(test, run, malformed);
    results.add_failed_operations(&run.history, &left_out, unlucky);
    if results.valid == Valid::True {
        let mut required = results.stats.clone();
        required.by_f.retain(|f, _| !left_out.contains(&f.as_str()));
        let doubt = doubt::of(test, run, workload, &required, &results.errors, &results.warnings);
        results.doubt = doubt.or_else(|| rules.doubt());
    }
    // Outages are reported only if the run has no violation, which would matter more.
    let outages = outages.into_iter().filter(|_| results.violations.is_empty());
    results.unjudged = outages
        .chain(results.workload.unjudged.iter().cloned())
        .chain(results.invariants.findings(run, true))
        .chain(no_swap)
        .chain(results.liveness.iter().flat_map(|liveness| liveness.unjudged.clone()))
        .collect();
    shell::qualify(&mut results, test, run);
    results
}

impl Results {
    /// The result of each checker, without an overall verdict. The operations `left_out` need not succeed.
    fn of_checkers(
        test: &Test,
        workload: &dyn Workload,
        run: &Run,
        rules: &protocol::Rules<'_>,
        left_out: &[&str],
    ) -> Results {
        let (history, is_complete) = (&run.history, swaps::ended_early(run).is_none());
        let mut stats = workload::stats_without(workload, history, left_out);
        let mut availability =
            workload::availability_without(history, test.availability.filter(|_| is_complete), left_out);
        if !is_complete {
            (stats.total.valid, availability.valid) = (Valid::Unknown, Valid::Unknown);
        }
        Results {
            perf: Perf::of(history),
            exceptions: Exceptions::of(run),
            stats,
            availability,
            net: run.journal.net_stats(history.requests().count()),
            errors: Errors::default(),
            nodes: Nodes::of(run, rules),
            assertions: Assertions::of(run),
            invariants: Invariants::of(run),
            liveness: run.recovery.as_ref().map(LivenessResult::of),
            workload: check_workload(test, workload, run),
            aborted: None,
            seed: test.seed.0,
            valid: Valid::Unknown,
            doubt: None,
            violations: Vec::new(),
            unjudged: Vec::new(),
            warnings: Vec::new(),
            causes: Vec::new(),
            has_failed_calls: run.observed.failed_calls > 0,
        }
    }

    /// Withdraws the findings about failed operations if faults explain them, and describes those faults.
    fn excuse_outages(&mut self, run: &Run) -> Vec<Finding> {
        let applies = swaps::ended_early(run).is_none();
        let outages = if applies { outage::findings(run, &self.stats) } else { Vec::new() };
        if !outages.is_empty() {
            self.stats.total.valid = Valid::Unknown;
            self.workload.withdraw(|finding| {
                finding.kind.is_mere_unavailability().then(|| "faults may explain that".to_owned())
            });
        }
        outages
    }

    /// The kinds of operation that never succeeded by chance. There are none if a node failed its probe.
    fn unlucky_operations(&self, run: &Run) -> Vec<Finding> {
        if self.stats.total.valid != Valid::False || run.observed.stalls.iter().any(|it| it.is_doubt) {
            return Vec::new();
        }
        unlucky_operations(&run.history, &self.stats, |begin, end| {
            doubt::is_disturbed(run, begin.time_ns.saturating_sub(RECOVERY_NS), end.time_ns)
        })
    }

    /// The worst verdict of the checkers other than `stats`.
    fn worst_part(&self) -> Valid {
        let recovered = self.liveness.as_ref().map_or(Valid::True, |liveness| liveness.valid);
        let inside = Valid::worst([self.assertions.valid, self.invariants.valid, recovered]);
        Valid::worst([self.availability.valid, self.nodes.valid, self.workload.valid, inside])
    }

    /// The violations of all checkers, with likely causes before their effects. `rejected` are the malformed
    /// replies that fail the run.
    fn collect_violations(&self, run: &Run, rejected: Vec<Finding>) -> Vec<Finding> {
        let Results { nodes, workload, assertions, invariants, liveness, availability, .. } = self;
        let offences: Vec<_> = nodes.offences.iter().filter(|offence| offence.is_violation).collect();
        // A late reply is more often the effect of another violation than its cause.
        let (late, offences): (Vec<_>, Vec<_>) =
            offence_findings(&offences).partition(|finding| finding.kind == Anomaly::TooLate);
        let mut violations = nodes.deaths();
        violations.extend(offences.into_iter().chain(rejected));
        violations.extend(workload.violations.iter().cloned().chain(late));
        violations.extend(assertions.findings(run).into_iter().chain(invariants.findings(run, false)));
        violations.extend(liveness.iter().flat_map(|liveness| liveness.violations.clone()));
        violations.extend_from_slice(availability.violations());
        violations
    }

    fn collect_warnings(&self, test: &Test, run: &Run, malformed: Vec<Finding>) -> Vec<Finding> {
        let offences: Vec<_> = self.nodes.offences.iter().filter(|offence| !offence.is_violation).collect();
        let mut warnings: Vec<Finding> = offence_findings(&offences)
            .chain(self.nodes.refusals())
            .chain(swaps::unverified(run))
            .chain(server::local_refusal(run))
            .chain(crate::livelock::warning(run))
            .chain(liveness::lateness(run))
            .chain(fault_coverage::warning(test, run))
            .chain(malformed)
            .chain(self.workload.warnings.iter().cloned())
            .chain(crate::inspection::state_check::findings(run))
            .collect();
        // A warning that nothing was checked comes first, because it qualifies the verdict.
        warnings.sort_by_key(|warning| !warning.says_that_nothing_was_judged());
        warnings
    }

    /// Adds the operations that never succeeded to the violations, unless they are `unlucky`. Also collects the
    /// nodes' error replies.
    fn add_failed_operations(&mut self, history: &History, left_out: &[&str], unlucky: Vec<Finding>) {
        self.errors = Errors::of(history, self.valid, &self.nodes.reasons());
        let is_failed = self.stats.total.valid == Valid::False && unlucky.is_empty();
        self.warnings.splice(..0, unlucky.into_iter().filter(|_| self.valid == Valid::True));
        let Results { stats, violations, errors, .. } = self;
        let incidental = if violations.is_empty() { Vec::new() } else { rarely_tried(history, stats) };
        let is_incidental = |f: &str| incidental.iter().any(|name| name == f);
        let is_relevant =
            |finding: &&Finding| is_failed && !finding.which.as_deref().is_some_and(is_incidental);
        violations.extend(stats.violations().iter().filter(is_relevant).cloned());
        let only_expected: Vec<&String> =
            incidental.iter().filter(|f| errors.unexpected(f, &stats.by_f[*f]) == 0).collect();
        errors.findings.retain(|finding| {
            let op = finding.op_index.and_then(|op| history.outline(op));
            op.is_none_or(|op| only_expected.iter().all(|f| *f != op.f) && !left_out.contains(&op.f))
        });
    }
}

/// The result of the workload's own checker, without the findings that the run cannot support.
fn check_workload(test: &Test, workload: &dyn Workload, run: &Run) -> Checked {
    let (history, early_end) = (&run.history, swaps::ended_early(run));
    let is_complete = early_end.is_none();
    let mut checked = match early_end {
        Some(reason) => Checked { unjudged: vec![reason], ..Checked::unknown() },
        None => workload.check(history),
    };
    if run.observed.repetition.is_some() {
        // A workload may remember a reply to a repeated read that is no longer in the history.
        for findings in [&mut checked.violations, &mut checked.warnings] {
            findings.retain(|finding| finding.op_index.is_none_or(|index| index < history.len()));
        }
    }
    let wanted = workload.watches();
    if is_complete && wanted != Watched::default() {
        let nodes = &test.options.nodes;
        let seen = workload.watch(&mut |watcher| watched::replay(run, nodes, wanted, watcher));
        checked = Checked::all(vec![("clients", checked), ("monitor", seen)]);
    }
    if checked.valid == Valid::True && run.aborted.is_none() && history.requests().next().is_none() {
        checked.warnings.push(Finding::nothing_judged(NO_CLIENTS));
    }
    if run.observed.are_final_reads_unfinished {
        let may_be_late =
            |finding: &Finding| matches!(finding.kind, Anomaly::LostWrite | Anomaly::NotConverged);
        checked
            .withdraw(|finding| may_be_late(finding).then(|| "the reads could not be repeated".to_owned()));
    }
    if run.observed.have_final_reads_timed_out {
        checked.withdraw(|finding| {
            matches!(finding.kind, Anomaly::Unseen | Anomaly::LostElement)
                .then(|| timed_out_final_reads(history))?
        });
    }
    server::qualify(&mut checked, test, run);
    let check = || if is_complete { workload.check_ignored_replies(history) } else { Vec::new() };
    workload::apply_strict_checks(&mut checked, check);
    if run.observed.is_recovery_skipped && run.observed.repetition.is_none() {
        let reason = "the run did not wait for late values, because it has another violation";
        checked.withdraw(|finding| liveness::may_be_late(finding.kind).then(|| reason.to_owned()));
    }
    if let Some(doubt) = shell::outside_influence(test, run) {
        checked.withdraw(|finding| (!finding.kind.is_mere_unavailability()).then(|| doubt.clone()));
    }
    checked
}

/// The operations that never succeeded, but were tried too rarely to be reported alongside another violation.
/// Shrinking often leaves such operations.
fn rarely_tried(history: &History, stats: &StatsResult) -> Vec<String> {
    let is_rare = |f: &String| {
        let tries = history.requests().filter(|op| op.f == *f);
        let of_load = tries.filter(|op| history.op(op.index).is_some_and(|op| !op.is_final));
        of_load.take(MIN_TRIES).count() < MIN_TRIES
    };
    stats.violations().iter().filter_map(|finding| finding.which.clone()).filter(is_rare).collect()
}

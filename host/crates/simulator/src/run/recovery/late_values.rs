//! Distinguishes late values from lost ones. The final reads come at Maelstrom's fixed time, when a correct
//! cluster may still have a backlog. If they are wrong, the liveness check repeats them until they are right
//! or the recovery time is over.
//!
//! The repetitions stay in the history only if they end with the right result. The history of a run that has
//! really lost a value is therefore the same as without the liveness check.

use std::mem;

use glomers_checker::checker::{Checked, Valid};
use glomers_checker::history::{Contacts, History, Kind, Op, Process, Records};

use super::{Check, Loop, Probe};
use crate::liveness::{Repetition, may_be_late, timed_out_final_reads};
use crate::run::NS_PER_MS;
use crate::workload::Invocation;

/// The pause after the first repetition. It doubles, because each repetition checks the whole history.
const FIRST_PAUSE_NS: u64 = 1_000 * NS_PER_MS;

impl Loop<'_> {
    /// Repeats the final reads while a late value could explain their results. Must be called before any
    /// probe writes.
    pub(super) fn await_late_values(&mut self, check: &mut Check) {
        let applies = self.test.liveness.scope.is_some() && self.operations.workload.has_final_phase();
        if !applies || self.is_cut_short() {
            return;
        }
        // Switch back to the load's workload instance, because only it knows the kafka offsets and the
        // `--awkward-values` mapping.
        self.swap_with_prober();
        self.world.observed.repetition = self.repeat_until_right(check);
        if self.world.observed.repetition.is_some_and(|repetition| repetition.accepted.is_none()) {
            let history = self.history_with_final_reads_from(0);
            self.world.observed.have_final_reads_timed_out = timed_out_final_reads(&history).is_some();
        }
        self.swap_with_prober();
    }

    fn swap_with_prober(&mut self) {
        if let Some(other) = &mut self.checked {
            mem::swap(&mut self.operations, other);
        }
    }

    /// Repeats the final reads until they are correct or the deadline passes. Returns `None` if they need no
    /// repetition, or cannot be repeated.
    fn repeat_until_right(&mut self, check: &mut Check) -> Option<Repetition> {
        let first_final = self.operations.records.outlines().find(|op| op.is_final)?.index;
        let history = self.history_with_final_reads_from(first_final);
        let reads =
            if check.data.resumes_final_phase() { None } else { Some(self.final_reads(check, &history)?) };
        if !has_late_finding(&self.check_reads(&history)) {
            return None;
        }
        self.begin_stage("awaiting late values");
        self.end_if(self.has_certain_violation(&self.operations));
        if self.is_cut_short() {
            return None;
        }
        self.end_faults();
        let mut repetition = Repetition { first_final, first_repeated: history.len(), accepted: None };
        let (deadline, mut pause_ns) = (self.deadline(), FIRST_PAUSE_NS);
        loop {
            let start = self.operations.records.len();
            let is_answered = match &reads {
                Some(reads) => self.repeat_reads(check, reads),
                None => {
                    self.run_final_operations(0..self.operations.workers.len());
                    true
                }
            };
            if self.is_cut_short() || self.operations.records.len() == start {
                return Some(repetition);
            }
            let checked = self.check_reads(&self.history_with_final_reads_from(start));
            if is_answered && checked.valid != Valid::Unknown && !has_late_finding(&checked) {
                repetition.accepted = Some(start);
            }
            if repetition.accepted.is_some() || self.has_passed(deadline) {
                return Some(repetition);
            }
            self.pause_until(self.world.now_ns.saturating_add(pause_ns), deadline);
            pause_ns = pause_ns.saturating_mul(2);
        }
    }

    /// The workload's result, with the findings about the final reads that its checker ignores.
    fn check_reads(&self, history: &History) -> Checked {
        let workload = &self.operations.workload;
        let mut checked = workload.check(history);
        if checked.violations.is_empty() {
            let is_final = |op: usize| history.outline(op).is_some_and(|op| op.is_final);
            let findings = workload.check_ignored_replies(history).into_iter();
            checked.warnings.extend(findings.filter(|finding| finding.op_index.is_some_and(is_final)));
        }
        checked
    }

    /// The final reads with their workers. `None` if a final operation writes, as one that drains a queue
    /// does.
    fn final_reads(&self, check: &Check, history: &History) -> Option<Vec<(usize, Invocation)>> {
        let mut reads = Vec::new();
        for op in history.invocations().filter(|op| op.is_final) {
            let Process::Client(process) = op.process else { continue };
            if check.data.is_write(&op.f, &op.value) && !self.operations.workload.operation(&op.f)?.is_read {
                return None;
            }
            if check.needs_all_readers || history.completion_of(op.index)?.kind == Kind::Ok {
                reads.push((
                    self.test.options.worker_of(process),
                    Invocation::new(op.f.clone(), op.value.clone()),
                ));
            }
        }
        Some(reads)
    }

    /// Sends `reads` again, and returns whether all succeeded. Checkers skip a failed read, so it could hide
    /// a loss.
    fn repeat_reads(&mut self, check: &mut Check, reads: &[(usize, Invocation)]) -> bool {
        let probe = |node| {
            let own = reads.iter().rev().filter(|(worker, _)| self.node_of(*worker) == node);
            Probe::new(node, own.map(|(worker, read)| (*worker, Some(read.clone()))).collect())
        };
        let mut probes: Vec<Probe> = self.served_nodes().map(probe).collect();
        self.complete_all(check, &mut probes).is_ok()
            && probes.iter().flat_map(|probe| &probe.results).all(Option::is_some)
    }

    /// The history so far, in which operations before the index `start` are not marked as final.
    pub(super) fn history_with_final_reads_from(&self, start: usize) -> History {
        self.history_of(&self.operations.records, start)
    }

    pub(super) fn history_of(&self, records: &Records, first_final: usize) -> History {
        let history = History::new(final_from(records, first_final).collect());
        let contacts = Contacts { nodes: self.nodes.names.to_vec(), workers: self.test.options.concurrency };
        history.expect("the run loop records operations in pairs").between(contacts)
    }

    /// At the end of the run, makes the accepted repetition the final reads, or removes all repetitions.
    pub(in crate::run) fn apply_repetition(&mut self) {
        let Some(Repetition { first_repeated, accepted, .. }) = self.world.observed.repetition else {
            return;
        };
        let records = mem::take(&mut self.operations.records);
        let length = if accepted.is_some() { records.len() } else { first_repeated };
        final_from(&records, accepted.unwrap_or(0))
            .take(length)
            .for_each(|op| self.operations.records.push(&op));
        self.operations.exchanges.retain(|(_, operation)| (*operation as usize) < length);
    }
}

fn final_from(records: &Records, start: usize) -> impl Iterator<Item = Op> {
    let ops = (0..records.len()).filter_map(|index| records.op(index));
    ops.map(move |op| Op { is_final: op.is_final && op.index >= start, ..op })
}

fn has_late_finding(checked: &Checked) -> bool {
    let wrong = checked.warnings.iter().filter(|warning| warning.is_strict);
    checked.violations.iter().chain(wrong).any(|finding| may_be_late(finding.kind))
}

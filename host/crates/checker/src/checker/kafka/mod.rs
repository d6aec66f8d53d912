//! Checks histories of `send`, `poll`, `assign` and `crash` on replicated append-only logs with offsets (the `kafka`
//! workload, spec
//! 9.8). The anomalies are those of Jepsen's checker for Kafka-like systems. A system may deliver messages late, as
//! long as every acknowledged message is eventually polled. It must not lose, reorder, duplicate or invent messages.
//!
//! - `records` parses the history.
//! - `logs` reconstructs the content of each log.
//! - `sessions` checks the order of each client's sends and polls.
//! - `contents` compares sends with polls.
//! - `cycles` searches for dependency cycles.
//! - `lag` measures how stale the polls were.
//! - `report` formats the results.

mod cases;
mod contents;
mod cycles;
mod lag;
mod logs;
mod records;
mod report;
mod sessions;
#[cfg(test)]
mod tests;

use super::verdict::Finding;
use super::{Anomaly, Valid};
use crate::checker::cycles::evidence::Evidence;
use crate::history::{History, Kind, Value};
use cases::Cases;
pub use contents::Unseen;
pub use lag::Lag;
use logs::Logs;
use records::Records;
pub use report::KafkaResult;

/// Options for the Kafka checker.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Whether to add write dependencies between sends, in the order of their offsets. The checker can then find cycles
    /// through sends. Those cycles do not make a history invalid, because sends are not isolated from each other.
    /// Maelstrom does not use this option.
    pub ww_deps: bool,
}

/// All errors of one kind.
#[derive(Clone, Debug)]
pub struct Errors {
    /// The kind of error.
    pub kind: Anomaly,
    /// The number of occurrences, which is at least 1.
    pub count: usize,
    /// Examples of the error. Except for cycles, these are the first 256 cases, sorted by a measure of size such as the
    /// number of skipped messages.
    pub cases: Vec<Evidence>,
}

/// Errors that are reported but do not make a history invalid, because one transaction's sends may interleave with
/// those of other transactions (spec 9.8).
const ALLOWED: [Anomaly; 6] = {
    use Anomaly::*;
    [IntSendSkip, G0, G0Process, G0Realtime, Pl1CycleExists, StrongPl1CycleExists]
};

/// Errors that are also allowed if `Options::ww_deps` is set.
const ALLOWED_WITH_WW_DEPS: [Anomaly; 5] = {
    use Anomaly::*;
    [G1c, G1cProcess, G1cRealtime, Pl2CycleExists, StrongPl2CycleExists]
};

impl Errors {
    /// Whether errors of this kind make a history invalid.
    pub fn are_bad(&self, options: &Options) -> bool {
        let is_allowed_with_ww_deps = options.ww_deps && ALLOWED_WITH_WW_DEPS.contains(&self.kind);
        !is_allowed_with_ww_deps && !ALLOWED.contains(&self.kind)
    }
}

/// Checks a history of `send [["send", k, v]]`, `poll [["poll", {k: [[offset, v], …]}]]`, `assign [k, …]` and `crash`.
/// A `txn` may mix sends and polls.
///
/// If Jepsen's checker cannot process the history, the verdict is unknown, unless the history also contains a definite
/// error.
pub fn check(history: &History, options: &Options) -> KafkaResult {
    let records = Records::of(history);
    let logs = Logs::of(&records);
    let cycles = cycles::find(history, &records, &logs, options);

    let mut errors: Vec<Errors> = Vec::new();
    let mut add = |kind, cases: Cases| errors.extend(cases.into_errors(kind));
    add(Anomaly::G1a, contents::aborted_reads(&records));
    add(Anomaly::UnwrittenRead, contents::unwritten_reads(&records));
    add(Anomaly::PrecommittedRead, contents::precommitted_reads(&records));
    add(Anomaly::LostWrite, contents::lost_writes(&records, &logs));
    add(Anomaly::Duplicate, logs.duplicates(&records));
    add(Anomaly::InconsistentOffsets, logs.inconsistent_offsets(history, &records));
    let polls = sessions::polls(history, &records, &logs);
    add(Anomaly::PollSkip, polls.skips);
    add(Anomaly::NonmonotonicPoll, polls.nonmonotonic);
    add(Anomaly::NonmonotonicSend, sessions::nonmonotonic_sends(history, &records, &logs));
    let inside_polls = sessions::inside_polls(&records, &logs);
    add(Anomaly::IntPollSkip, inside_polls.skips);
    add(Anomaly::IntNonmonotonicPoll, inside_polls.nonmonotonic);
    let inside_sends = sessions::inside_sends(&records, &logs);
    add(Anomaly::IntSendSkip, inside_sends.skips);
    add(Anomaly::IntNonmonotonicSend, inside_sends.nonmonotonic);
    errors.extend(cycles.errors);
    errors.sort_by_key(|errors| errors.kind.name());
    // A malformed operation was skipped, and it may have been the poll or send that appears to be missing.
    errors.retain(|errors| records.malformed.is_empty() || !NEED_EVERY_OPERATION.contains(&errors.kind));
    let mut unjudged = obstacles(history, &records, &logs);
    if !unjudged.is_empty() {
        errors.retain(|errors| errors.kind != Anomaly::EmptyTransactionGraph);
    }
    let unseen = contents::unseen(&records, !unjudged.is_empty()).filter(|_| records.malformed.is_empty());
    let is_bad = unseen.is_some() || errors.iter().any(|errors| errors.are_bad(options));
    if !cycles.is_complete {
        let text = "the search for cycles reached its step limit";
        unjudged.push(Finding::overall(Anomaly::CycleSearchTimeout, text.to_owned()));
    }
    let valid = match (is_bad, unjudged.is_empty()) {
        (true, _) => Valid::False,
        (false, true) => Valid::True,
        (false, false) => Valid::Unknown,
    };
    KafkaResult {
        valid,
        errors,
        unseen,
        worst_realtime_lag: lag::worst(history, &records),
        info_txn_causes: info_txn_causes(&records),
        options: *options,
        violations: Vec::new(),
        unjudged,
    }
    .explained(history, &records, &logs)
}

/// Errors that may be false positives if an operation was skipped, because that operation may be the missing send or
/// poll.
const NEED_EVERY_OPERATION: [Anomaly; 4] =
    [Anomaly::LostWrite, Anomaly::PollSkip, Anomaly::UnwrittenRead, Anomaly::EmptyTransactionGraph];

/// The maximum number of findings for each kind of condition that `obstacles` reports.
const OBSTACLES: usize = 8;

/// Finds the "obstacles": conditions that prevent Jepsen's checker from reaching a verdict.
fn obstacles(history: &History, records: &Records, logs: &Logs) -> Vec<Finding> {
    let malformed = records.malformed.iter().take(OBSTACLES);
    let mut obstacles: Vec<Finding> = malformed.map(|malformed| malformed.finding(history)).collect();
    if history.client_ops().next().is_none() {
        obstacles.push(Finding::overall(Anomaly::NothingJudged, "the history is empty".to_owned()));
    }
    obstacles.extend(contents::unfinished_sends(records).take(OBSTACLES));
    obstacles.extend(contents::keys_polled_in_vain(records, logs).take(OBSTACLES));
    obstacles.extend(logs.negative_offsets(records).take(OBSTACLES));
    obstacles
}

/// The distinct errors of the operations with unknown outcomes, in order of appearance.
fn info_txn_causes(records: &Records) -> Vec<Value> {
    let mut causes: Vec<Value> = Vec::new();
    for record in records.ops.iter().filter(|record| record.op.kind == Kind::Info) {
        let cause = record.op.error.as_deref().cloned().unwrap_or_default();
        if !causes.contains(&cause) {
            causes.push(cause);
        }
    }
    causes
}

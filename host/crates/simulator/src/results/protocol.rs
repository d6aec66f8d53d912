//! Decides which protocol violations make a run invalid.
//!
//! Maelstrom has no such verdict. It stops reading the node or discards the reply, and its checkers see only
//! the timeouts that follow. The simulator reads on, so it has to derive whether those checkers would have
//! failed.

use std::collections::BTreeMap;

use glomers_checker::checker::availability::Availability;
use glomers_checker::history::Kind as Completion;
use glomers_protocol::Body;
use rustc_hash::FxHashSet;

use crate::offence::{Kind, Offence};
use crate::rejection::ProtocolViolations;
use crate::workload::{Workload, must_succeed};
use crate::{Run, Strict, Test};

/// Decides which protocol violations fail one particular run.
pub(super) struct Rules<'r> {
    run: &'r Run,
    mode: ProtocolViolations,
    is_strict: bool,
    fails_under_maelstrom: bool,
}

impl<'r> Rules<'r> {
    pub fn of(test: &Test, workload: &dyn Workload, run: &'r Run) -> Rules<'r> {
        // An aborted run reports the reason for the abort as its only violation.
        let mode = match run.aborted {
            Some(_) => ProtocolViolations::Warn,
            None => test.variation.protocol_violations.unwrap_or_default(),
        };
        let fails_under_maelstrom = mode == ProtocolViolations::Auto && lacks_replies(test, workload, run);
        Rules { run, mode, is_strict: test.strict == Some(Strict::All), fails_under_maelstrom }
    }

    /// Whether an offence makes the run invalid.
    pub fn forbid(&self, offence: &Offence) -> bool {
        let is_forbidden = match self.mode {
            ProtocolViolations::Auto => self.fails_under_maelstrom && offence.kind.always_mutes(),
            ProtocolViolations::Fail => self.is_mistake(offence),
            ProtocolViolations::Warn => false,
        };
        is_forbidden || self.is_strict && offence.kind.is_invalid_if_strict()
    }

    /// Whether a reply that does not fit its schema makes the run invalid. A server's replies are written by
    /// its client, which may be at fault instead.
    pub fn forbid_malformed_replies(&self) -> bool {
        self.mode == ProtocolViolations::Fail
            || self.run.aborted.is_none() && self.run.observed.server.is_none()
    }

    /// Why a valid run says little about Maelstrom's verdict, to follow "no anomalies found, but".
    pub fn doubt(&self) -> Option<String> {
        let first = self.run.offences.iter().find(|offence| offence.kind.always_mutes())?;
        (self.mode == ProtocolViolations::Auto)
            .then(|| format!("Maelstrom would have stopped reading the output of {}", first.culprit))
    }

    /// Whether Maelstrom would reject this output even without a race or a fault.
    fn is_mistake(&self, offence: &Offence) -> bool {
        let journal = &self.run.journal;
        match (offence.kind, offence.message) {
            (Kind::AnswersNothing, Some(message)) => {
                self.run.observed.rejections.unmatched.contains(&message)
            }
            // Late replies are allowed for servers, which Maelstrom cannot run and whose clients set their
            // own timeouts.
            (Kind::TooLate, _) if self.run.observed.server.is_some() => false,
            // A second `init_ok` usually reaches Maelstrom before the client closes.
            (Kind::TooLate, Some(message)) if journal.kind(message) == "init_ok" => false,
            // A node that waits for a partition to heal replies late, and Maelstrom passes it (spec §19.2).
            (Kind::TooLate, Some(message)) => {
                self.run.faults.is_empty()
                    || Body::scan(&journal.body(message)).is_ok_and(|body| body.in_reply_to.is_none())
            }
            (kind, _) => kind.always_mutes(),
        }
    }
}

/// Whether Maelstrom's test fails without the replies that it would not have read: it cannot start (spec
/// §4.1), a kind of operation never succeeds (§12.2), or availability is not total (§12.3).
fn lacks_replies(test: &Test, workload: &dyn Workload, run: &Run) -> bool {
    let rejections = &run.observed.rejections;
    if rejections.has_unread_setup || rejections.unread_operations.is_empty() {
        return rejections.has_unread_setup;
    }
    let unread: FxHashSet<usize> = rejections.unread_operations.iter().copied().collect();
    let mut has_success: BTreeMap<&str, bool> = BTreeMap::new();
    for (invocation, end) in run.history.completed().filter(|(_, end)| end.kind == Completion::Ok) {
        *has_success.entry(end.f).or_default() |= !unread.contains(&invocation.index);
    }
    matches!(test.availability, Some(Availability::Total))
        || has_success.into_iter().any(|(f, has_success)| !has_success && must_succeed(workload, f))
}

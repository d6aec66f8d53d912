//! Looks for the causes of a failure in data that checkers do not see: the messages between servers and the
//! nodes' logs. Each is a [`Cause`], and most are also added to the details of a finding. They never change a verdict.

mod carriers;
mod cause;
mod counts;
mod duplicates;
mod failed_cas;
mod final_reads;
mod hang;
mod logged;
mod mistakes;
mod restarts;
mod scalars;
pub(crate) mod service_errors;
mod stale_reads;
mod timeouts;
mod unanswered;
mod unhandled;

use std::borrow::Cow;
use std::cell::LazyCell;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Op, Value};

pub use self::carriers::{Hop, slowest_path};
pub use self::cause::{Cause, CauseKind};
use self::counts::Counts;
pub use self::timeouts::late_replies;
use super::{Results, replication};
use crate::journal::{MessageId, calls};
use crate::liveness::may_be_late;
use crate::nemesis::Span;
use crate::{Crash, Run};

/// [`Finding::which`] of a warning about an exception in a node's log, an unhandled message or a failing
/// call.
const LOGGED: &str = "logged";

/// The most characters of a message type that are quoted.
const MAX_TYPE: usize = 60;

/// Causes with the finding that shows them if the run has no other.
struct Found {
    causes: Vec<Cause>,
    warning: Finding,
}

impl Found {
    /// `warning` supplies everything but the text and the details.
    fn new(causes: Vec<Cause>, warning: Finding) -> Found {
        let mut lines = causes.iter().flat_map(Cause::details);
        let (text, details) = (lines.next().unwrap_or_default(), lines.collect());
        Found { causes, warning: Finding { text, details, ..warning } }
    }

    fn of(cause: Cause, messages: Vec<MessageId>) -> Found {
        Found::new(
            vec![cause],
            Finding { messages, ..Finding::overall(Anomaly::UnhandledException, String::new()) },
        )
    }
}

/// Adds the causes to the results of a run. A run that passes is not examined.
pub(super) fn explain(mut results: Results, nodes: &[String], run: &Run) -> Results {
    if results.valid == Valid::True && results.doubt.is_none() {
        return results;
    }
    // Pairing calls with replies parses every message, and most failing runs of a search do not need it.
    let calls = LazyCell::new(|| calls::since(&run.journal, 0));
    let counts = LazyCell::new(|| Counts::of(&calls, run));
    let gravest = results.index_of_gravest();
    let own = stale_reads::explain(&mut results.violations, nodes, &counts, run);
    for (place, cause) in own.into_iter().chain(carriers::explain(&mut results.violations, run)) {
        results.violations[place].details.extend(cause.details());
        results.causes.extend((place == gravest).then_some(cause));
    }
    // The remaining causes concern the whole run, so they are attached to the finding that summaries print.
    let reported = [unhandled::first_message(nodes, run), logged::first_exception(nodes, run)];
    let has_reports = reported.iter().any(Option::is_some);
    let has_timeouts = !run.observed.waiting.is_empty();
    let hang = has_timeouts.then(|| hang::first(&calls, run)).flatten();
    // If a node has reported its own failure, a hang is worth adding only if it involves further calls.
    let hang = hang.filter(|hang| hang.warning.messages.len() > 1 || !has_reports);
    let failing_call = hang.is_none().then(|| service_errors::of_run(run)).flatten();
    let ignored_call = (hang.is_none() && reported[0].is_none() && could_always_reply(run))
        .then(|| unanswered::first_call(&calls, run))
        .flatten();
    let warning = logged::first_runtime_warning(nodes, run).filter(|_| run.crashes.is_empty());
    for found in reported.into_iter().chain([warning, failing_call, ignored_call]).flatten() {
        results.add_found(found);
    }
    let is_quiet = results.causes.is_empty() && hang.is_none();
    let anomaly = results.gravest().map(|finding| finding.kind);
    match hang {
        Some(hang) => results.add_hang(hang),
        None if is_quiet && has_timeouts && anomaly.is_some_and(Anomaly::is_mere_unavailability) => {
            results.add(hang::never_answered(&calls, run));
        }
        None => {}
    }
    if let Some(finding) = results.gravest().cloned() {
        results.add(mistakes::find(&results, &finding, nodes, run));
        results.add(
            failed_cas::may_explain(&finding, &counts, run)
                .then(|| failed_cas::first(&calls, &counts, run))
                .flatten(),
        );
        if results.causes.is_empty() && finding.details.is_empty() && !has_timeouts {
            results.add(final_reads::explain(&finding, &counts, run));
        }
        // These causes are not among the details, which a replay must write as the stored run has them.
        if !results.has_cause(CauseKind::OffsetAfterRestart) {
            results.causes.extend(restarts::explain(&finding, nodes, run));
        }
        results.causes.extend(restarts::lost_sync(&finding, nodes, run));
    }
    let is_slowed =
        |kind: Anomaly| may_be_late(kind) || kind.is_mere_unavailability() || kind == Anomaly::NoProgress;
    let is_explained = results.has_cause(CauseKind::Cycle) || results.has_cause(CauseKind::Dropped);
    if anomaly.is_none_or(is_slowed) && could_always_reply(run) && !is_explained {
        let found = timeouts::cycle(&calls, run).or_else(|| timeouts::late_among(&calls, run));
        found.into_iter().for_each(|cause| results.add_found(Found::of(cause, Vec::new())));
    }
    // Correct programs log errors too, so one is quoted only if nothing explains why data did not move.
    let is_effect = |cause: &Cause| {
        use CauseKind::*;
        matches!(
            cause.kind,
            EmptyReadsInSilence | UnsentValues | Silence | NotForwarded | Deficit | Divergence | Observation
        )
    };
    let has_hang = results.warnings.iter().any(|warning| warning.kind == Anomaly::Mute);
    if results.causes.iter().all(is_effect) && !has_hang && run.crashes.is_empty() {
        logged::repeated_error(nodes, run).into_iter().for_each(|found| results.add_found(found));
    }
    results.causes.extend(results.evident_cause(run));
    if [CauseKind::Silence, CauseKind::UnsentValues].into_iter().any(|kind| results.has_cause(kind)) {
        let errors = results.causes.iter_mut().filter(|cause| cause.kind == CauseKind::LoggedError);
        errors.for_each(|cause| cause.kind = CauseKind::ErrorInSilence);
    }
    results.causes.sort_by_key(|cause| cause.kind);
    results
}

impl Results {
    /// Whether the run's failure has a cause of this kind.
    pub fn has_cause(&self, kind: CauseKind) -> bool {
        self.causes.iter().any(|cause| cause.kind == kind)
    }

    /// Adds causes to the finding that summaries print.
    fn add(&mut self, causes: impl IntoIterator<Item = Cause>) {
        let gravest = self.index_of_gravest();
        for cause in causes {
            if let Some(finding) = self.violations.get_mut(gravest).or(self.unjudged.first_mut()) {
                finding.details.extend(cause.details());
            }
            self.causes.push(cause);
        }
    }

    fn add_found(&mut self, Found { causes, warning }: Found) {
        if self.violations.is_empty() && self.unjudged.is_empty() {
            self.warnings.push(Finding { which: Some(LOGGED.to_owned()), ..warning });
        }
        self.add(causes);
    }

    /// Attaches a hang to the most serious violation if that is about missing replies. Otherwise the hang becomes
    /// a separate warning.
    fn add_hang(&mut self, Found { causes, warning }: Found) {
        let gravest = self.index_of_gravest();
        let anomaly = self.gravest().map(|finding| finding.kind);
        if anomaly.is_some_and(|kind| kind.is_mere_unavailability() || kind == Anomaly::NoProgress) {
            self.violations[gravest].messages.extend(warning.messages);
            return self.add(causes);
        }
        // A node that waits does not store or forward a value.
        let loses_values = causes[0].kind == CauseKind::Cycle && !self.has_cause(CauseKind::Dropped);
        if anomaly.is_none_or(|kind| kind == Anomaly::LostElement && loses_values) {
            self.causes.extend(causes);
        }
        // Insert the hang before other warnings of its kind, because a long list shows only the first of each.
        let place = self.warnings.iter().take_while(|other| other.kind != warning.kind).count();
        self.warnings.insert(place, warning);
    }

    /// The cause that the reason for the failure states by itself, so that it needs no text.
    fn evident_cause(&self, run: &Run) -> Option<Cause> {
        let is_misunderstood = self.misunderstood_replies().next().is_some();
        let has_stack = |crash: &Crash| crash.death.details.iter().any(|line| line.starts_with("at "));
        let kind = match self.gravest() {
            Some(finding) if finding.kind == Anomaly::NodeDied => {
                run.crashes.first().is_some_and(has_stack).then_some(CauseKind::Crash)?
            }
            Some(finding) if finding.kind == Anomaly::UnhandledException => CauseKind::MalformedReply,
            Some(finding) if finding.kind.is_mere_unavailability() && is_misunderstood => {
                CauseKind::MalformedReply
            }
            None if replication::is_unreplicated(run) => CauseKind::Unreplicated,
            _ => return None,
        };
        Some(Cause::evident(kind))
    }
}

/// Whether no node crashed, and no fault other than a partition hit any node.
fn could_always_reply(run: &Run) -> bool {
    run.crashes.is_empty() && node_faults(run).next().is_none()
}

/// Whether the journal has every message between the nodes and to services.
fn is_journal_complete(run: &Run) -> bool {
    run.observed.server.is_none() && !run.observed.has_unseen_calls
}

/// The successful reads, each with its node.
fn reads_with_nodes(history: &History) -> impl Iterator<Item = (&str, &Op)> {
    history.oks("read").filter_map(|read| Some((history.node_of(read.process)?, read)))
}

fn elements_of(read: &Op) -> impl Iterator<Item = &Value> {
    read.value.elements().into_iter().flatten()
}

/// The faults that can stop a node from replying. A partition matters only through the messages that it
/// drops.
fn node_faults(run: &Run) -> impl Iterator<Item = &Span> {
    run.faults.iter().filter(|fault| fault.family != "partition" && !fault.hits_nobody())
}

/// Whether a warning is a cause that could not be attached to any finding.
pub(super) fn is_cause(warning: &Finding) -> bool {
    matches!(
        (warning.kind, warning.which.as_deref()),
        (Anomaly::UnhandledException, Some(LOGGED)) | (Anomaly::Mute, Some(hang::HANG))
    )
}

/// The operation that added a lost element; its value is the element. `None` for any other finding.
fn add_of<'h>(finding: &Finding, history: &'h History) -> Option<Cow<'h, Op>> {
    let first = finding.involved.first().filter(|_| finding.kind == Anomaly::LostElement)?;
    history.op(first.op_index).filter(|op| op.f != "read")
}

/// Formats " (likewise n1, n2)", or an empty string if there are no nodes.
fn likewise<'n>(nodes: impl Iterator<Item = &'n str>) -> String {
    let nodes: Vec<&str> = nodes.collect();
    if nodes.is_empty() { String::new() } else { format!(" (likewise {})", listed(&nodes)) }
}

/// Joins the first four names with commas, and appends the number of the others.
fn listed(names: &[&str]) -> String {
    const NAMED: usize = 4;
    match names.len().saturating_sub(NAMED) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..NAMED].join(", ")),
    }
}

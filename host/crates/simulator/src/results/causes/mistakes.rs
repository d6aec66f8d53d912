//! Names common mistakes that leave no trace in a log: rounded IDs, empty reads, repeated requests, nodes that never communicate,
//! timers without a unit, a livelock, a slow server, and a line that is too long for Go.

use std::collections::BTreeSet;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::{excerpt, is_client};
use glomers_services as services;

use super::{Cause, CauseKind, MAX_TYPE, duplicates, is_journal_complete, node_faults};
use crate::Run;
use crate::journal::Happening;
use crate::liveness::{may_be_late, timed_out_final_reads};
use crate::results::Results;

/// The largest integer below which a double holds every integer.
const MAX_EXACT: f64 = (1u64 << 53) as f64;

/// The length of a line at which Go's `bufio.Scanner` fails by default.
const MAX_SCANNED: usize = 64 << 10;

/// The common mistakes that fit the run's evidence and may explain `finding`, its most serious violation.
pub(super) fn find(results: &Results, finding: &Finding, nodes: &[String], run: &Run) -> Vec<Cause> {
    let timer = run.observed.timer_advice.clone().map(Cause::observation);
    let is_stuck = matches!(finding.kind, Anomaly::NoProgress | Anomaly::NotConverged);
    let livelock =
        crate::livelock::warning(run).filter(|_| is_stuck).map(|warning| Cause::observation(warning.text));
    let silence = silence(results, finding, nodes, run);
    [
        rounded_ids(results, run).or_else(|| duplicates::explain(finding, run)),
        empty_reads(finding, silence.is_some(), run),
        repeated_request(finding, run),
        silence.or_else(|| duplicates::explain_offset(finding, run)),
        may_be_late(finding.kind)
            .then(|| timed_out_final_reads(&run.history))
            .flatten()
            .map(Cause::observation),
        timer,
        long_line(finding, run),
        livelock,
        slow_server(results, finding),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Suggests rounding if every ID has the digits that a double prints, and every duplicated one exceeds 2^53. An exact
/// ID that ends in zero bits or zero digits has such digits too, so some ID must use the double's full precision.
fn rounded_ids(results: &Results, run: &Run) -> Option<Cause> {
    let is_double = |text: &str, needs_proof: bool| {
        text.parse::<f64>().is_ok_and(|number| {
            let (is_exact, is_float) = (text == format!("{number:.0}"), text.contains(['e', 'E', '.']));
            let last_digit = 10f64.powi((text.len() - text.trim_end_matches('0').len()) as i32);
            let is_precise = match is_exact {
                true => number.to_bits() % 2 == 1 && last_digit < 100.0,
                false => is_float || last_digit <= number.abs().next_up() - number.abs(),
            };
            let is_printed = is_float || is_exact || text == format!("{number}");
            number.abs() > MAX_EXACT && is_printed && (is_precise || !needs_proof)
        })
    };
    let ids = || run.history.oks("generate").map(|op| op.value.to_string());
    let is_too_exact =
        |id: &String| id.parse::<f64>().is_ok_and(|it| it.abs() > MAX_EXACT) && !is_double(id, false);
    let has_proof = || ids().any(|id| is_double(&id, true)) && !ids().any(|id| is_too_exact(&id));
    let is_rounded = |finding: &Finding| {
        let op = finding.op_index.and_then(|op| run.history.op(op));
        op.is_some_and(|op| is_double(&op.value.to_string(), false))
    };
    let mut duplicates =
        results.violations.iter().filter(|finding| finding.kind == Anomaly::DuplicateId).peekable();
    (duplicates.peek().is_some() && duplicates.all(is_rounded) && has_proof()).then(|| {
        let text = "the IDs are above 2^53, and look rounded to a float64. That happens in JavaScript, and in Go to a number in a `map[string]any`, \
         as in the `Reply` of Maelstrom's library";
        Cause::new(CauseKind::RoundedIds, text.to_owned()).advising("send them as strings")
    })
}

/// Points out that clients sent a value twice, if a set has lost or duplicated one. A design may rely on
/// Maelstrom's clients, which never do so.
fn repeated_request(finding: &Finding, run: &Run) -> Option<Cause> {
    matches!(finding.kind, Anomaly::LostElement | Anomaly::DuplicateElements).then_some(())?;
    let mut values = BTreeSet::new();
    let mut writes = run.history.invocations().filter(|op| matches!(&*op.f, "add" | "broadcast"));
    let repeated = writes.find(|op| !values.insert(&op.value))?;
    Some(Cause::observation(format!(
        "clients sent `{} {}` more than once, as after a timeout; Maelstrom's clients never repeat a request",
        repeated.f,
        repeated.value.told()
    )))
}

/// Explains a lost element in a run in which no read returned any element, although no fault hit a node.
fn empty_reads(finding: &Finding, is_silent: bool, run: &Run) -> Option<Cause> {
    let mut reads = run.history.oks("read").peekable();
    let is_empty = finding.kind == Anomaly::LostElement
        && node_faults(run).next().is_none()
        && reads.peek().is_some()
        && reads.all(|read| read.value.elements().is_some_and(|it| it.into_iter().next().is_none()));
    let kind = if is_silent { CauseKind::EmptyReadsInSilence } else { CauseKind::EmptyReads };
    is_empty.then(|| Cause::new(kind, "every `read` returned an empty list".to_owned()))
}

/// Explains a wrong result in a cluster whose nodes sent no message to each other or to a service.
fn silence(results: &Results, finding: &Finding, nodes: &[String], run: &Run) -> Option<Cause> {
    let journal = &run.journal;
    let is_wrong_result = results.workload.valid == Valid::False
        && results.nodes.valid == Valid::True
        && !finding.kind.is_mere_unavailability();
    let is_silent = || {
        journal.messages().all(|message| is_client(journal.src(message)) || is_client(journal.dest(message)))
    };
    let kind =
        if finding.kind == Anomaly::LostElement { CauseKind::UnsentValues } else { CauseKind::Silence };
    let text = "no node sent a message to another node or to a service, so each knows only what its own clients told it";
    (nodes.len() > 1
        && is_wrong_result
        && may_need_messages(finding, run)
        && is_journal_complete(run)
        && is_silent())
    .then(|| Cause::new(kind, text.to_owned()))
}

/// Whether a message between nodes could have prevented a finding. It could not if a node contradicts itself.
fn may_need_messages(finding: &Finding, run: &Run) -> bool {
    use Anomaly::*;
    let ops = finding.involved.iter().filter_map(|it| run.history.op(it.op_index));
    let nodes = Vec::from_iter(ops.filter_map(|op| run.history.node_of(op.process)));
    match finding.kind {
        DuplicateId | WrongEcho | UnansweredEcho | RefusedEcho => false,
        G0 | G1a | G1b | G1c | Internal | FutureRead | DirtyUpdate | UnwrittenRead | PrematureRead => false,
        LostElement | ImpossibleSum => true,
        _ => nodes.len() < 2 || nodes.iter().any(|node| *node != nodes[0]),
    }
}

/// Names the first message that does not fit the default buffer of Go's `bufio.Scanner`, if a node has
/// reported that error.
fn long_line(finding: &Finding, run: &Run) -> Option<Cause> {
    finding.details.iter().chain([&finding.text]).find(|line| line.contains("token too long"))?;
    let journal = &run.journal;
    let length = |message| {
        let (src, dest) = journal.ends(message);
        format!(r#"{{"id":{message},"src":"{src}","dest":"{dest}","body":}}"#).len()
            + journal.body(message).len()
    };
    let received = journal.moments().filter(|moment| moment.happening == Happening::Received);
    let mut messages = received.map(|moment| moment.message);
    let is_to_node =
        |message| !is_client(journal.dest(message)) && !services::NAMES.contains(&journal.dest(message));
    let message = messages.find(|message| is_to_node(*message) && length(*message) >= MAX_SCANNED)?;
    let ((src, dest), kind) = (journal.ends(message), excerpt(&journal.kind(message), MAX_TYPE));
    let text = format!(
        "the `{kind}` from {src} to {dest} had {} bytes, but a `bufio.Scanner`, as in Maelstrom's Go library, \
         reads lines of at most 64 KiB",
        length(message)
    );
    Some(Cause::new(CauseKind::LongLine, text).advising("send smaller messages"))
}

/// Suggests a longer timeout if an operation never succeeded and the built-in client timed out.
fn slow_server(results: &Results, finding: &Finding) -> Option<Cause> {
    let mut texts = results.errors.by_f.values().flat_map(|it| &it.errors).filter_map(|it| it.text.as_ref());
    // The client passes on the error of Go's network library.
    (finding.kind == Anomaly::NoSuccess && texts.any(|text| text.ends_with("i/o timeout"))).then(|| {
        let advice = "if the server is only slow, raise `timeout` in [server.client]";
        Cause::observation("the requests timed out".to_owned()).advising(advice)
    })
}

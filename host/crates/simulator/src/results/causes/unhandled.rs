//! Finds a message between nodes for whose type the receiver had no handler. The receiver must show this
//! itself, with the error `not-supported` or in its log, so the search needs no knowledge of the workload.

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::checker::verdict::seconds;
use glomers_protocol::{Body, ErrorCode, excerpt, json, kind, quote};

use super::{Cause, CauseKind, Found, MAX_TYPE, likewise};
use crate::Run;
use crate::journal::{Happening, Journal, MessageId};
use crate::log::{Entry, Log};

/// Phrases with which programs log a message that they cannot dispatch, in lower case.
const PHRASES: &[&str] = &[
    "no handler",
    "not implemented",
    "not supported",
    "unexpected message",
    "unhandled message",
    "unhandled request",
    "unhandled type",
    "unknown message",
    "unknown msg",
    "unknown request",
    "unknown type",
    "unknown variant",
    "unrecognised",
    "unrecognized",
    "unsupported",
];

/// The first delivery of a type of message to a node.
#[derive(Clone, Copy)]
struct Delivery {
    message: MessageId,
    /// The time of the delivery, on the run's clock.
    time_ns: u64,
}

/// Evidence that a node has no handler for one message type.
struct Complaint<'r> {
    node: &'r str,
    kind: String,
    delivery: Delivery,
    /// A clause that quotes the node's error reply or log line.
    evidence: String,
}

/// Describes the first message that a node received from another and did not handle.
pub(super) fn first_message(nodes: &[String], run: &Run) -> Option<Found> {
    let journal = &run.journal;
    let lines: Vec<Vec<String>> =
        nodes.iter().zip(&run.logs).map(|(node, log)| suspects(node, log)).collect();
    let is_node: Vec<bool> = journal.names().iter().map(|name| nodes.contains(name)).collect();
    let is_between_nodes = |message: &MessageId| {
        let ends = journal.message(*message);
        is_node[ends.src as usize] && is_node[ends.dest as usize]
    };
    let refusals: Vec<MessageId> =
        journal.messages().filter(is_between_nodes).filter(|message| is_refusal(journal, *message)).collect();
    if refusals.is_empty() && lines.iter().all(Vec::is_empty) {
        return None;
    }
    let mut complaints: BTreeMap<(&str, String), Complaint<'_>> = BTreeMap::new();
    let mut examined = BTreeSet::new();
    let refused: BTreeMap<_, MessageId> =
        refusals.iter().filter_map(|refusal| Some((request_of(journal, *refusal)?, *refusal))).collect();
    for moment in journal.moments().filter(|moment| moment.happening == Happening::Received) {
        let (message, time_ns) = (moment.message, moment.time_ns);
        let Some((kind, id)) = is_between_nodes(&message).then(|| as_request(journal, message)).flatten()
        else {
            continue;
        };
        let (src, node) = journal.ends(message);
        let answered = id.and_then(|id| refused.get(&(src, node, id)));
        let answered = answered.map(|refusal| format!("it replied {}", quote(&journal.body(*refusal))));
        let logged = || {
            examined.insert((node, kind.clone())).then_some(())?;
            let lines = lines.get(nodes.iter().position(|name| name == node)?)?;
            let line = lines.iter().find(|line| has_word(line, &kind))?;
            Some(format!("it logged: {}", quote(line.trim())))
        };
        if let Some(evidence) = answered.or_else(logged) {
            let delivery = Delivery { message, time_ns };
            complaints.entry((node, kind.clone())).or_insert(Complaint { node, kind, delivery, evidence });
        }
    }
    let first = complaints.values().min_by_key(|complaint| complaint.delivery.message)?;
    let alike = complaints.values().filter(|other| other.kind == first.kind && other.node != first.node);
    let also = likewise(alike.map(|other| other.node));
    let Complaint { node, kind, delivery: Delivery { message, time_ns }, evidence } = first;
    let (kind, src) = (excerpt(kind, MAX_TYPE), journal.src(*message));
    let when = seconds(time_ns.saturating_sub(run.load_began_ns));
    let text = format!("{node} did not handle the `{kind}` from {src} at {when}{also}; {evidence}");
    Some(Found::of(Cause::new(CauseKind::Unhandled, text).about(&kind), vec![*message]))
}

/// The lines of a log that complain about a message. A phrase inside a logged JSON object does not count.
fn suspects(node: &str, log: &Log) -> Vec<String> {
    let complains = |text: &str| {
        let head = text.split('{').next().unwrap_or_default().to_ascii_lowercase();
        PHRASES.iter().any(|phrase| head.contains(phrase))
    };
    let suspect = |entry: Entry<'_>| match entry {
        Entry::Line(line) => complains(&line.text).then(|| line.text.clone()),
        Entry::Text(text) => complains(text).then(|| text.to_owned()),
    };
    log.entries(node).filter_map(suspect).collect()
}

/// Whether a log line names `kind` as unhandled. The list of expected types in serde's errors is ignored.
fn has_word(line: &str, kind: &str) -> bool {
    // The SDKs quote the type. Another word of their line may be a type that has a handler.
    if let Some((_, rest)) = line.split_once("dropped: no handler for \"") {
        return rest.strip_prefix(kind).is_some_and(|rest| rest.starts_with('"'));
    }
    let line = line.split(", expected ").next().unwrap_or_default();
    line.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter)).any(|word| word == kind)
}

fn is_refusal(journal: &Journal, message: MessageId) -> bool {
    let body = journal.body(message);
    body.contains("\"error\"")
        && kind(&body).is_some_and(|kind| kind == "error")
        && json::field(&body, "code").and_then(|code| code.parse().ok()) == Some(ErrorCode::NOT_SUPPORTED.0)
}

/// The sender, receiver and `msg_id` of the request that a reply answers.
fn request_of(journal: &Journal, reply: MessageId) -> Option<(&str, &str, String)> {
    let id = json::field(&journal.body(reply), "in_reply_to")?.to_owned();
    Some((journal.dest(reply), journal.src(reply), id))
}

/// The type and `msg_id` of a message, unless it is a reply. Correct programs ignore acknowledgements that
/// they do not need.
fn as_request(journal: &Journal, message: MessageId) -> Option<(String, Option<String>)> {
    let body = journal.body(message);
    let kind = kind(&body).filter(|kind| !kind.is_empty() && !kind.ends_with("_ok") && kind != "error")?;
    let is_reply = Body::scan(&body).is_ok_and(|fields| fields.in_reply_to.is_some());
    (!is_reply).then(|| (kind.into_owned(), json::field(&body, "msg_id").map(str::to_owned)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_sdk_s_line_names_only_the_quoted_type() {
        let line = r#"message from n1 dropped: no handler for "gossip.v2""#;
        assert!(has_word(line, "gossip.v2"));
        assert!(!has_word(line, "gossip") && !has_word(line, "message"));
    }
}

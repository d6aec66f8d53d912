//! Diagnoses a missing reply from the node's output and from the messages sent since the request.

use std::cmp::Reverse;
use std::fmt;

use glomers_checker::history::Value;
use glomers_protocol::interface::Origin;
use glomers_protocol::{Envelope, is_client, json, quote};
use glomers_services as services;
use glomers_traffic::segment::Segment;

use crate::cluster::{Cluster, Partial, Written};
use crate::journal::{Journal, MessageId};

/// The diagnosis of a missing reply.
#[derive(Clone, Debug, PartialEq)]
pub enum Cause {
    /// The node sent the client a message without `in_reply_to`.
    NoInReplyTo(Sent),
    /// The node sent the client a message with the wrong `in_reply_to`. Holds the actual and the expected
    /// value.
    OtherInReplyTo(Sent, Value, i64),
    /// The node sent the client a body that cannot be parsed. Holds the parse error.
    Unreadable(Sent, String),
    /// The node replied too late.
    Late(Sent),
    /// The node sent its reply to the wrong recipient. Holds the actual and the expected `dest`.
    OtherDest(Sent, String, String),
    /// The node did not swap the request's `src` and `dest`. Holds the names of the client and the node.
    NotSwapped(Sent, String, String),
    /// A message has a `src` that does not exist. Holds that `src` and the node's name.
    OtherSrc(Sent, String, String),
    /// The node's last line lacks a newline.
    NoLineBreak(Partial),
    /// The node wrote a line that is not a message. Holds the line and the parse error.
    NoMessage(String, String),
    /// The node replied only to other clients. Holds one such reply and the type of the unanswered request.
    OnlyOtherRequests(Sent, String),
    /// The node sent messages, but none to the client. Holds their count, the first one, its recipient and
    /// the client's name.
    OnlyOthers(usize, Sent, String, String),
    /// The node wrote this line only after its stdin was closed.
    HeldBack(String),
    /// The node has been silent since the request. Holds whether the node uses stdout, and the request's
    /// type.
    Nothing(bool, String),
    /// A server is not ready. Holds the reason, a phrase that follows its name.
    Server(String),
}

/// A message that was sent instead of the answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Sent {
    /// The message's ID in the journal.
    pub message: MessageId,
    /// The message's body.
    pub body: String,
}

/// Prints the start of the body.
impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quote(&self.body))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::NoInReplyTo(sent) if sent.body == "{}" => f.write_str(
                "it sent a message with a missing or empty `body`; `type` and `in_reply_to` belong in the body",
            ),
            Cause::NoInReplyTo(sent) => match misspelled_key(&sent.body) {
                Some(key) => {
                    write!(f, "it sent a message with `{key}` instead of `in_reply_to`: {sent}")
                }
                None => write!(f, "it sent a message without `in_reply_to`: {sent}"),
            },
            Cause::OtherInReplyTo(sent, said, asked) => {
                let what = match said {
                    Value::Null => "null".to_owned(),
                    Value::Str(_) => format!("{said}, which is a string"),
                    Value::Float(_) => {
                        format!("{}, which is not an integer", raw_in_reply_to(&sent.body).unwrap_or(said.to_string()))
                    }
                    Value::Int(_) | Value::BigInt(_) => format!("{said}"),
                    _ => format!("{said}, which is not a number"),
                };
                write!(f, "it sent a message whose `in_reply_to` is {what}; it must be {asked}: {sent}")
            }
            Cause::Server(predicate) => f.write_str(predicate),
            Cause::Unreadable(sent, why) => write!(f, "its message cannot be parsed: {why}: {sent}"),
            Cause::Late(sent) => write!(f, "its reply arrived too late: {sent}"),
            Cause::OtherDest(sent, dest, client) => {
                write!(f, "it sent its reply to {dest:?} instead of the requester {client:?}: {sent}")
            }
            Cause::NotSwapped(sent, client, node) => {
                write!(
                    f,
                    "it sent a message from {client:?} to {node:?}, in the same direction as the request: {sent}"
                )
            }
            Cause::OtherSrc(sent, src, node) => {
                write!(f, "it sent a message from {src:?}, which does not exist, instead of {node:?}: {sent}")
            }
            Cause::NoLineBreak(partial) => write!(f, "it wrote {partial}: {}", quote(&partial.begin)),
            Cause::NoMessage(line, why) => {
                write!(f, "a line of its output is not a message: {why}: {}", quote(line))
            }
            Cause::OnlyOtherRequests(_, kind) => write!(f, "it replied to other requests, but not to `{kind}`"),
            Cause::OnlyOthers(count, first, dest, client) => {
                let messages = if *count == 1 { "a message" } else { "messages" };
                write!(f, "it sent {messages} to {dest:?} and none to the requester {client:?}: {first}")
            }
            Cause::HeldBack(line) => {
                write!(f, "it wrote output only after its input was closed: {}", quote(line))
            }
            Cause::Nothing(true, kind) if kind == "init" => write!(f, "it wrote nothing to standard output"),
            Cause::Nothing(true, kind) => write!(f, "it wrote nothing after `{kind}`"),
            Cause::Nothing(false, kind) if kind == "init" => write!(f, "it sent nothing"),
            Cause::Nothing(false, kind) => write!(f, "it sent nothing after `{kind}`"),
        }
    }
}

impl Cause {
    /// The message on which the diagnosis is based, if any.
    pub fn message(&self) -> Option<MessageId> {
        match self {
            Cause::NoInReplyTo(sent)
            | Cause::OtherInReplyTo(sent, ..)
            | Cause::Unreadable(sent, _)
            | Cause::Late(sent)
            | Cause::OtherDest(sent, ..)
            | Cause::NotSwapped(sent, ..)
            | Cause::OtherSrc(sent, ..)
            | Cause::OnlyOtherRequests(sent, _)
            | Cause::OnlyOthers(_, sent, ..) => Some(sent.message),
            Cause::NoLineBreak(_)
            | Cause::NoMessage(..)
            | Cause::HeldBack(_)
            | Cause::Nothing(..)
            | Cause::Server(_) => None,
        }
    }

    /// A suggested fix, if there is one.
    pub(crate) fn advice(&self) -> Option<String> {
        let text = match self {
            Cause::NoInReplyTo(_) | Cause::OtherInReplyTo(..) => {
                "a reply's `in_reply_to` must be the integer `msg_id` of its request"
            }
            Cause::Unreadable(..) | Cause::Late(_) | Cause::Server(_) => return None,
            Cause::OtherDest(..) => "a reply's `dest` must be the `src` of its request",
            Cause::NotSwapped(..) => "a reply must swap the `src` and `dest` of its request",
            Cause::OtherSrc(..) => "a message's `src` must be the node's own name, the `node_id` from `init`",
            Cause::NoLineBreak(_) => "end each message with a newline, and flush standard output",
            // The parse error already implies the fix.
            Cause::NoMessage(line, _) if is_meant_as_message(line) => return None,
            Cause::NoMessage(..) => {
                "standard output is for messages, one JSON object per line; write logs to standard error"
            }
            Cause::OnlyOtherRequests(_, kind) if kind == "init" => {
                "a restarted node receives `init` again and must reply to it"
            }
            Cause::OnlyOtherRequests(..) | Cause::OnlyOthers(..) => "reply to the `src` of each request",
            Cause::HeldBack(_) => "flush standard output after each message",
            Cause::Nothing(true, kind) => {
                return Some(format!(
                    "check that the node handles `{kind}` and flushes standard output after each message"
                ));
            }
            Cause::Nothing(false, kind) => return Some(format!("check that the node handles `{kind}`")),
        };
        Some(text.to_owned())
    }
}

/// Finds a misspelling of the key `in_reply_to`, such as `inReplyTo`, `InReplyTo` or `in-reply-to`.
fn misspelled_key(body: &str) -> Option<String> {
    let members: serde_json::Map<String, serde_json::Value> = serde_json::from_str(body).ok()?;
    let letters = |key: &str| key.replace(['_', '-'], "").to_lowercase();
    members.into_iter().map(|(key, _)| key).find(|key| letters(key) == "inreplyto")
}

/// Whether an invalid line looks like an attempt at a message. NULs are ignored, to recognize UTF-16 text.
fn is_meant_as_message(line: &str) -> bool {
    line.replace(r"\u{0}", "").to_lowercase().contains("\"dest\"")
}

/// A body's `in_reply_to` as JSON text. It preserves `1.0`, which would otherwise be printed as `1`.
fn raw_in_reply_to(body: &str) -> Option<String> {
    let members: serde_json::Map<String, serde_json::Value> = serde_json::from_str(body).ok()?;
    members.get("in_reply_to").map(ToString::to_string)
}

/// The participants of an unanswered request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asked<'a> {
    /// The node that received the request.
    pub node: &'a str,
    /// The client that sent the request. It has no other pending request.
    pub client: &'a str,
    /// The names of all nodes.
    pub nodes: &'a [String],
}

/// Diagnoses a missing reply, and also returns the node's last output. If the node was silent, this closes
/// its stdin to reveal unflushed output.
pub(crate) fn examine(
    cluster: &mut dyn Cluster,
    node: usize,
    journal: &Journal,
    asked: Asked<'_>,
) -> (Cause, Vec<String>) {
    let before = cluster.written(node);
    let cause = why_unanswered(journal, asked, &before);
    if !matches!(cause, Cause::Nothing(..)) {
        return (cause, before.tail);
    }
    let held_back = held_back(cluster, node, &before);
    (held_back.map_or(cause, Cause::HeldBack), cluster.written(node).tail)
}

/// Closes a node's stdin, and returns the first new line that the node then flushes, if any.
pub(crate) fn held_back(cluster: &mut dyn Cluster, node: usize, before: &Written) -> Option<String> {
    cluster.end_input(node);
    let after = cluster.written(node);
    let bytes = |written: &Written| written.pipe.as_ref().map_or(0, |pipe| pipe.bytes);
    if bytes(&after) == bytes(before) {
        return None;
    }
    let is_new = |line: &&str| before.lines_from(Origin::Stdout).all(|old| old != *line);
    let line = after.lines_from(Origin::Stdout).find(is_new);
    Some(line.unwrap_or_default().to_owned())
}

/// Diagnoses a missing reply from the messages since the request and from the node's output.
pub(crate) fn why_unanswered(journal: &Journal, asked: Asked<'_>, written: &Written) -> Cause {
    let Asked { node, client, nodes } = asked;
    let is_client_to_node =
        |message: &MessageId| journal.src(*message) == client && journal.dest(*message) == node;
    // A node that does not swap `src` and `dest` appears as the client, and may even echo the request.
    // Therefore take the earliest message with the highest `msg_id`.
    let msg_id = |message: MessageId| {
        let body = Value::from_json(&journal.body(message)).ok()?;
        body.get("msg_id").and_then(Value::as_i64).filter(|_| body.get("in_reply_to").is_none())
    };
    let requests =
        journal.messages().filter(is_client_to_node).filter_map(|message| Some((msg_id(message)?, message)));
    let request =
        requests.max_by_key(|(msg_id, message)| (*msg_id, Reverse(*message))).map(|(_, message)| message);
    let request_body =
        request.and_then(|request| Value::from_json(&journal.body(request)).ok()).unwrap_or_default();
    let msg_id = request_body.get("msg_id").and_then(Value::as_i64).unwrap_or_default();
    let kind = request_body.get("type").and_then(Value::as_str).unwrap_or_default();
    // TCP segments are not attempts to reply.
    let is_segment =
        |message: MessageId| journal.has_segments() && Segment::parse(&journal.body(message)).is_some();
    let later = request.map_or(0..0, |request| request + 1..journal.messages().end);
    let later: Vec<MessageId> = later.filter(|message| !is_segment(*message)).collect();
    let since = || later.iter().copied();
    let sent = |message: MessageId| Sent { message, body: journal.body(message).to_string() };
    let dest = |message: MessageId| journal.dest(message).to_owned();
    let own = || since().filter(|message| journal.src(*message) == node);

    let pipe = written.pipe.as_ref();
    let junk = pipe.and_then(|pipe| pipe.junk.clone());
    // A process can send under another node's name, but only if it has written something.
    let has_written = pipe.is_some_and(|pipe| pipe.bytes > 0);
    let may_be_own = |message: &MessageId| has_written || !nodes.iter().any(|it| it == journal.src(*message));
    let is_to_client = |message: &MessageId| journal.dest(*message) == client;
    if let Some(message) = own().chain(since().filter(may_be_own)).find(is_to_client) {
        let cause = classify_reply(sent(message), msg_id);
        // The journal omits stray envelope keys, so look for a misplaced `in_reply_to` in the raw line.
        let is_beside = |(line, _): &(String, String)| {
            Envelope::parse_output(line).is_ok_and(|(_, stray)| stray.as_deref() == Some("in_reply_to"))
        };
        return match junk.filter(|junk| is_beside(junk) && matches!(cause, Cause::NoInReplyTo(_))) {
            Some((line, why)) => Cause::NoMessage(line, why),
            None => cause,
        };
    }
    let answer = format!("{kind}_ok");
    let is_answer = |message: &MessageId| {
        let body = Value::from_json(&journal.body(*message)).unwrap_or_default();
        body.get("type").and_then(Value::as_str) == Some(&answer)
    };
    // A reply to a peer's call or to another client's open request is not misaddressed, even if it is late.
    let is_awaited = |reply: MessageId| {
        let (other, mut earlier) = (journal.dest(reply), (0..reply).rev());
        if !is_client(other) {
            let body = journal.body(reply);
            let Some(id) = json::field(&body, "in_reply_to") else { return false };
            return earlier.any(|call| {
                journal.ends(call) == (other, node) && json::field(&journal.body(call), "msg_id") == Some(id)
            });
        }
        let last = earlier.find(|message| journal.src(*message) == other || journal.dest(*message) == other);
        last.is_some_and(|last| journal.dest(last) == node && journal.kind(last) == kind)
    };
    if let Some(message) = own().filter(is_answer).find(|reply| !is_awaited(*reply)) {
        return Cause::OtherDest(sent(message), dest(message), client.to_owned());
    }
    if let Some(message) = since().find(is_client_to_node) {
        return Cause::NotSwapped(sent(message), client.to_owned(), node.to_owned());
    }
    if let Some(partial) = pipe.and_then(|pipe| pipe.partial.clone()) {
        return Cause::NoLineBreak(partial);
    }
    if let Some((line, why)) = junk {
        return Cause::NoMessage(line, why);
    }
    let answers_client = |message: &MessageId| {
        is_client(journal.dest(*message)) && json::field(&journal.body(*message), "in_reply_to").is_some()
    };
    if let Some(message) = own().find(answers_client) {
        return Cause::OnlyOtherRequests(sent(message), kind.to_owned());
    }
    if let Some(first) = own().next() {
        return Cause::OnlyOthers(own().count(), sent(first), dest(first), client.to_owned());
    }
    let exists = |name: &str| {
        let is_number = |number: &str| number.parse::<usize>().is_ok();
        name.strip_prefix('c').is_some_and(is_number)
            || nodes.iter().any(|node| node == name)
            || services::NAMES.contains(&name)
    };
    if let Some(message) = since().find(|message| !exists(journal.src(*message))) {
        return Cause::OtherSrc(sent(message), journal.src(message).to_owned(), node.to_owned());
    }
    Cause::Nothing(pipe.is_some(), kind.to_owned())
}

/// Explains why a message to the requesting client did not count as its reply.
fn classify_reply(sent: Sent, msg_id: i64) -> Cause {
    let read = match Value::from_json(&sent.body) {
        Ok(read) => read,
        Err(error) => return Cause::Unreadable(sent, error.to_string()),
    };
    match read.get("in_reply_to") {
        None => Cause::NoInReplyTo(sent),
        Some(Value::Int(said)) if *said == msg_id => Cause::Late(sent),
        Some(said) => Cause::OtherInReplyTo(sent, said.clone(), msg_id),
    }
}

#[cfg(test)]
mod tests;

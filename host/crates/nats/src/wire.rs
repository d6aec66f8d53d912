//! Sends a node's messages over NATS with at-most-once delivery, and names the reasons why a message can be
//! lost. The node publishes with its own credentials, so this also decides whom its plugin can reach.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;

use async_nats::{Client, Subject};
use glomers_protocol::{ErrorCode, HOST, MsgId, is_client, json};
use glomers_services::{in_reply_to, kv};

use super::fragments::{self, SendError};
use super::metrics::{self, Metrics};
use super::names::{MAX_SUBJECT_BYTES, Names, accepts_fragments, is_public_client};

/// The capacity of the cache of destination subjects.
const MAX_SUBJECTS: usize = 1 << 10;

/// A caller with a reply subject of its own is forgotten after at least this many others. They take 10 MB.
const MAX_CALLERS: usize = 400_000;

/// The reasons why a message can be lost, as values of the metrics' `reason` label.
pub(super) const LOSSES: [&str; 8] =
    ["disconnected", "too-large", "nobody", "slow-node", "not-json", "not-there", "incomplete", "membership"];

/// The connection was down or stalled, and could not queue the message.
pub(super) const DISCONNECTED: &str = LOSSES[0];
/// The message was larger than its receiver can accept.
pub(super) const TOO_LARGE: &str = LOSSES[1];
/// The destination is not a member, an inbox or a caller, or has no valid subject.
pub(super) const UNKNOWN_DESTINATION: &str = LOSSES[2];
/// An incoming message was dropped, because this node's queue was full.
pub(super) const SLOW_NODE: &str = LOSSES[3];
/// An incoming message was not a JSON object.
pub(super) const NOT_JSON: &str = LOSSES[4];
/// The destination had no subscriber, such as a node that has not started or a client that has timed out.
pub(super) const NO_SUBSCRIBER: &str = LOSSES[5];
/// The fragments of an incoming message could not be reassembled.
pub(super) const INCOMPLETE: &str = LOSSES[6];
/// An incoming message came from a node with a different `--nodes`, or while two processes had this name.
pub(super) const MEMBERSHIP: &str = LOSSES[7];

/// Publishes a node's outgoing messages.
pub(super) struct Wire {
    client: Client,
    names: Names,
    /// This node's subject, which is the reply subject of its messages.
    own: Subject,
    nodes: Vec<String>,
    subjects: HashMap<String, Option<Subject>>,
    /// The keyed hashes of the recent callers that are not public, and of the generation before them.
    callers: [HashSet<u64>; 2],
    metrics: Metrics,
}

impl Wire {
    /// Creates the sender for `node`, which is one of `nodes`.
    pub fn new(client: Client, names: Names, node: &str, nodes: &[String], metrics: Metrics) -> Wire {
        let own = names.subject(node).expect("a node has a subject").into();
        let (subjects, callers) = Default::default();
        Wire { client, names, own, nodes: nodes.to_vec(), subjects, callers, metrics }
    }

    /// Permits messages to a client from which a message has arrived.
    pub fn add_caller(&mut self, name: &str) {
        if is_public_client(name) {
            return;
        }
        if self.callers[0].len() >= MAX_CALLERS {
            self.callers.swap(0, 1);
            self.callers[0].clear();
        }
        self.callers[0].insert(self.subjects.hasher().hash_one(name));
    }

    fn may_reach(&self, name: &str) -> bool {
        if !is_client(name) {
            return self.nodes.iter().any(|node| node == name);
        }
        is_public_client(name)
            || self.callers.iter().any(|it| it.contains(&self.subjects.hasher().hash_one(name)))
    }

    /// Discards messages to `name`. The driver uses this for the fictitious client that sends `init`.
    pub fn ignore(&mut self, name: &str) {
        self.subjects.insert(name.to_owned(), None);
    }

    /// Sends a message. If it is lost, returns the reason.
    pub async fn send(&mut self, dest: &str, body: &str) -> Result<(), &'static str> {
        let Some(subject) = self.subject(dest)? else { return Ok(()) };
        let sent = if body.len() <= self.client.max_payload() || accepts_fragments(dest) {
            fragments::publish(&self.client, subject, self.own.clone(), body.as_bytes()).await
        } else {
            Err(SendError::TooLarge)
        };
        self.count(dest, sent)
    }

    /// Sends a short message without a reply subject, so that two hosts cannot exchange errors forever.
    pub async fn send_final(&mut self, dest: &str, body: String) -> Result<(), &'static str> {
        let Some(subject) = self.subject(dest)? else { return Ok(()) };
        self.count(dest, fragments::enqueue(&self.client, self.client.publish(subject, body.into())).await)
    }

    fn count(&self, dest: &str, sent: Result<(), SendError>) -> Result<(), &'static str> {
        match sent {
            Ok(()) => {
                self.metrics.sent(if is_client(dest) { metrics::CLIENT } else { metrics::NODE });
                Ok(())
            }
            Err(SendError::TooLarge) => Err(TOO_LARGE),
            Err(SendError::Disconnected) => Err(DISCONNECTED),
            Err(SendError::InvalidSubject) => Err(UNKNOWN_DESTINATION),
        }
    }

    /// Sends an error in place of a reply that was lost. The request may have taken effect, so the error is
    /// indefinite.
    pub async fn send_error_for(&mut self, dest: &str, reply: &str, reason: &str) {
        let (bytes, limit) = (reply.len(), self.client.max_payload());
        // Replace only an oversized reply. If a small one could not be sent, an error could not be sent
        // either.
        let Some(request) = json::field(reply, "in_reply_to").filter(|_| bytes > limit) else { return };
        let text = format!(
            "cannot deliver a reply of {bytes} bytes ({reason}): the NATS server's max_payload is {limit}; \
             use `{HOST} call`, which receives large replies in fragments, or raise max_payload"
        );
        let error = in_reply_to(Some(&MsgId::Other(request.into())), kv::error(ErrorCode::CRASH, &text));
        if is_client(dest) {
            self.metrics.error_reply(ErrorCode::CRASH);
        }
        // The caller counts the loss.
        let _ = self.send(dest, &error).await;
    }

    /// Returns the subject of `dest`, or `None` if messages to it are discarded.
    fn subject(&mut self, dest: &str) -> Result<Option<Subject>, &'static str> {
        if let Some(subject) = self.subjects.get(dest) {
            return Ok(subject.clone());
        }
        let subject = self.names.subject(dest).map(Subject::from);
        let is_valid =
            |it: &Subject| it.len() + self.own.len() <= MAX_SUBJECT_BYTES && self.names.may_reply_to(it);
        if !self.may_reach(dest) || !subject.as_ref().is_none_or(is_valid) {
            return Err(UNKNOWN_DESTINATION);
        }
        // A client that keeps getting messages stays a recent caller.
        self.add_caller(dest);
        if self.subjects.len() >= MAX_SUBJECTS {
            self.subjects.clear();
        }
        self.subjects.insert(dest.to_owned(), subject.clone());
        Ok(subject)
    }
}

//! Maps the names of nodes and clients to NATS subjects, and back.
//!
//! Node `n1` of the cluster `glomers` subscribes to `glomers.n1`, and uses that as the reply subject of its
//! messages. The reply subject therefore identifies the sender, and the standard NATS tools work as clients:
//! `nats request glomers.n1 '{"type":"read","msg_id":1}'`.

use std::borrow::Cow;

use glomers_services as services;

/// A client outside the cluster is named by this prefix and its reply subject. The `c` marks it as a client,
/// and the dot prevents a collision with a member's name.
const OUTSIDE_PREFIX: &str = "c.";

/// An outside client ends its reply subject with this to show that it reassembles
/// [fragments](super::fragments).
pub const FRAGMENTS_SUFFIX: &str = ".glomers-fragments";

/// The most bytes that a message's subject and reply subject may have together. A server closes the
/// connection when they and the message's lengths exceed its `max_control_line`, 4,096 bytes by default.
pub(super) const MAX_SUBJECT_BYTES: usize = 4096 - 16;

/// Whether a participant can receive a message in fragments.
pub(super) fn accepts_fragments(name: &str) -> bool {
    !name.starts_with(OUTSIDE_PREFIX) || name.ends_with(FRAGMENTS_SUFFIX)
}

/// Whether a participant is outside the cluster and has given a reply subject.
pub(super) fn awaits_reply(name: &str) -> bool {
    name.strip_prefix(OUTSIDE_PREFIX).is_some_and(|subject| !subject.is_empty())
}

/// Whether a plugin may send to a client from which nothing has arrived, such as the caller of a peer. That is
/// true of an inbox, and of a client with a subject in the cluster.
pub(super) fn is_public_client(name: &str) -> bool {
    match name.strip_prefix(OUTSIDE_PREFIX) {
        Some(subject) => subject.is_empty() || subject.starts_with("_INBOX."),
        None => check(name).is_ok(),
    }
}

/// The subjects of a cluster.
#[derive(Clone, Debug)]
pub struct Names {
    cluster: String,
}

/// Checks that the name of a cluster or a node is safe to use in a NATS subject.
pub fn check(name: &str) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(
            "must contain only letters, digits, - and _, because it is part of a NATS subject".to_owned()
        );
    }
    Ok(())
}

impl Names {
    /// Creates the subjects of a cluster. Its name must have passed [`check`].
    pub fn new(cluster: &str) -> Names {
        Names { cluster: cluster.to_owned() }
    }

    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Returns the subject of a node, or of a client that [`Names::sender`] has named. Returns `None` for a
    /// client that gave no reply subject.
    pub fn subject(&self, name: &str) -> Option<String> {
        match name.strip_prefix(OUTSIDE_PREFIX) {
            Some("") => None,
            Some(inbox) => Some(inbox.to_owned()),
            None => Some(format!("{}.{name}", self.cluster)),
        }
    }

    /// Derives the sender's name from a message's reply subject. Returns `None` for the name of a service:
    /// services run inside each node's process, so such a message is forged.
    pub fn sender<'r>(&self, reply: Option<&'r str>) -> Option<Cow<'r, str>> {
        let Some(reply) = reply else { return Some(OUTSIDE_PREFIX.into()) };
        let member = reply.strip_prefix(&*self.cluster).and_then(|rest| rest.strip_prefix('.'));
        match member.filter(|name| !name.contains('.')) {
            Some(name) if services::NAMES.contains(&name) => None,
            Some(name) => Some(name.into()),
            None => Some(format!("{OUTSIDE_PREFIX}{reply}").into()),
        }
    }

    /// Whether a node may publish to a subject that somebody else has chosen. It must be no wildcard, and no
    /// command to the NATS server or to a host.
    pub(super) fn may_reply_to(&self, subject: &str) -> bool {
        !subject.starts_with('$')
            && !subject.strip_prefix(&*self.cluster).is_some_and(|rest| rest.starts_with(".host."))
            && !subject.split('.').any(|token| matches!(token, "" | "*" | ">"))
    }

    /// The wildcard subject that matches all messages to the cluster's nodes and internal clients.
    pub fn everybody(&self) -> String {
        format!("{}.*", self.cluster)
    }

    /// The subject for a status request to all nodes.
    pub fn all_status(&self) -> String {
        format!("{}.host.status", self.cluster)
    }

    /// The subject for a status request to one node.
    pub fn status(&self, node: &str) -> String {
        format!("{}.host.status.{node}", self.cluster)
    }

    /// The subject for a request that one node reload its plugin file.
    pub(super) fn upgrade(&self, node: &str) -> String {
        format!("{}.host.upgrade.{node}", self.cluster)
    }

    /// The prefix of the subjects of a replicated node's log.
    pub(super) fn disk(&self, node: &str) -> String {
        format!("{}.host.disk.{node}", self.cluster)
    }

    /// The subject on which nodes announce their `--nodes`.
    pub(super) fn membership(&self) -> String {
        format!("{}.host.membership", self.cluster)
    }

    /// The subject on which each process that runs as `node` announces itself, so that duplicates are
    /// detected.
    pub fn process(&self, node: &str) -> String {
        format!("{}.host.process.{node}", self.cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_goes_to_the_reply_subject_of_its_request() {
        let names = Names::new("glomers");
        for reply in ["glomers.n2", "glomers.c12", "_INBOX.aB3.7", "glomers.a.b", "inbox"] {
            let sender = names.sender(Some(reply)).unwrap();
            assert_eq!(names.subject(&sender).as_deref(), Some(reply), "{sender}");
        }
        assert_eq!(names.sender(Some("glomers.n2")).unwrap(), "n2");
        assert_eq!(names.subject(&names.sender(None).unwrap()), None);
    }

    #[test]
    fn a_sender_cannot_impersonate_a_service() {
        assert_eq!(Names::new("glomers").sender(Some("glomers.lin-kv")), None);
    }
}

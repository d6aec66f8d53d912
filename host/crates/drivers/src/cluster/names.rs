//! Who is called how on NATS. Node `n1` of the cluster `glomers` listens on `glomers.n1`, and what it sends says, as the
//! subject for answers, where it listens itself: so every message tells who it is from, and NATS's own tools can ask a node
//! something (`nats request glomers.n1 '{"type":"read","msg_id":1}'`).

use std::borrow::Cow;

use glomers_protocol::services;

/// Before the subject on which somebody outside the cluster wants to hear the answer. It makes a client's name, which begins
/// with `c`, and no member's, which has no dot.
const OUTSIDE: &str = "c.";

/// An outside client ends its reply subject with this to show that it reassembles [fragments](super::fragments).
pub const FRAGMENTS_SUFFIX: &str = ".glomers-fragments";

/// The most bytes that a message's subject and reply subject may have together. A server closes the connection when they and
/// the message's lengths exceed its `max_control_line`, 4,096 bytes by default.
pub(super) const MAX_SUBJECT_BYTES: usize = 4096 - 16;

/// Whether a participant can receive a message in fragments.
pub(super) fn accepts_fragments(name: &str) -> bool {
    !name.starts_with(OUTSIDE) || name.ends_with(FRAGMENTS_SUFFIX)
}

/// Whether a participant is outside the cluster and has given a reply subject.
pub(super) fn awaits_reply(name: &str) -> bool {
    name.strip_prefix(OUTSIDE).is_some_and(|subject| !subject.is_empty())
}

/// The subjects of a cluster.
#[derive(Clone, Debug)]
pub struct Names {
    cluster: String,
}

/// Whether a cluster, or a node, may be called so.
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
    /// Of a cluster whose name has been checked.
    pub fn new(cluster: &str) -> Names {
        Names { cluster: cluster.to_owned() }
    }

    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Where a participant listens: a node, or a client by the name that [`Names::sender`] gave it. `None` for a client that
    /// wants no answer.
    pub fn subject(&self, name: &str) -> Option<String> {
        match name.strip_prefix(OUTSIDE) {
            Some("") => None,
            Some(inbox) => Some(inbox.to_owned()),
            None => Some(format!("{}.{name}", self.cluster)),
        }
    }

    /// Who has sent a message, by the subject it names for answers. `None` for a service: those answer in their own way, and
    /// nobody may speak for them.
    pub fn sender<'r>(&self, reply: Option<&'r str>) -> Option<Cow<'r, str>> {
        let Some(reply) = reply else { return Some(OUTSIDE.into()) };
        let member = reply.strip_prefix(&*self.cluster).and_then(|rest| rest.strip_prefix('.'));
        match member.filter(|name| !name.contains('.')) {
            Some(name) if services::NAMES.contains(&name) => None,
            Some(name) => Some(name.into()),
            None => Some(format!("{OUTSIDE}{reply}").into()),
        }
    }

    /// Everything that goes to nodes, and to clients that are part of the cluster.
    pub fn everybody(&self) -> String {
        format!("{}.*", self.cluster)
    }

    /// Where all nodes are asked how they are.
    pub fn all_status(&self) -> String {
        format!("{}.host.status", self.cluster)
    }

    /// Where one node is asked how it is.
    pub fn status(&self, node: &str) -> String {
        format!("{}.host.status.{node}", self.cluster)
    }

    /// Where one node is asked to reload its plugin file.
    pub(super) fn upgrade(&self, node: &str) -> String {
        format!("{}.host.upgrade.{node}", self.cluster)
    }

    /// Where nodes announce their `--nodes`.
    pub(super) fn membership(&self) -> String {
        format!("{}.host.membership", self.cluster)
    }

    /// Where every process that is a node says so.
    pub fn process(&self, node: &str) -> String {
        format!("{}.host.process.{node}", self.cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_goes_where_the_question_came_from() {
        let names = Names::new("glomers");
        for reply in ["glomers.n2", "glomers.c12", "_INBOX.aB3.7", "glomers.a.b", "inbox"] {
            let sender = names.sender(Some(reply)).unwrap();
            assert_eq!(names.subject(&sender).as_deref(), Some(reply), "{sender}");
        }
        assert_eq!(names.sender(Some("glomers.n2")).unwrap(), "n2");
        assert_eq!(names.subject(&names.sender(None).unwrap()), None);
    }

    #[test]
    fn nobody_speaks_for_a_service() {
        assert_eq!(Names::new("glomers").sender(Some("glomers.lin-kv")), None);
    }
}

//! Outgoing messages: their bytes in wire format, and the length of each message.

use glomers_protocol::json::SyntaxError;
use glomers_protocol::{Stamp, is_client, write_message};

/// The messages that a node has sent since the driver last cleared the outbox, in order.
#[derive(Debug, Default)]
pub struct Outbox {
    bytes: Vec<u8>,
    /// The destination names, concatenated. They are stored separately because in `bytes` they may be
    /// escaped.
    names: String,
    sent: Vec<Lengths>,
    /// The replies to requests, in order.
    replies: Vec<Reply>,
}

#[derive(Clone, Copy, Debug)]
struct Reply {
    /// Its position in `Outbox::sent`.
    index: usize,
    /// When the node received the request.
    request_ns: u64,
}

/// The bytes that follow the body in each line.
const LINE_END: &[u8] = b"}\n";

/// The lengths of one message's parts, in bytes. One event may send a million messages, so this is kept
/// small.
#[derive(Clone, Copy, Debug)]
struct Lengths {
    /// The length of the destination in `Outbox::names`.
    dest: u32,
    /// The part of the line that precedes the body.
    header: u32,
    body: u32,
}

/// A position that an outbox can be rewound to.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    bytes: usize,
    names: usize,
    sent: usize,
}

impl Outbox {
    /// All messages as lines for the wire.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The destination and the body of each message.
    pub fn messages(&self) -> impl Iterator<Item = (&str, &str)> {
        self.lines().map(|(sent, dest, line)| {
            let body = std::str::from_utf8(&line[sent.header as usize..][..sent.body as usize]);
            (dest, body.expect("bodies are copied from strings"))
        })
    }

    /// Each message with its destination and its whole line.
    fn lines(&self) -> impl Iterator<Item = (Lengths, &str, &[u8])> {
        let (mut names, mut bytes) = (&self.names[..], &self.bytes[..]);
        self.sent.iter().map(move |&sent| {
            let (dest, line);
            (dest, names) = names.split_at(sent.dest as usize);
            (line, bytes) = bytes.split_at(sent.header as usize + sent.body as usize + LINE_END.len());
            (sent, dest, line)
        })
    }

    /// Whether there is nothing to send.
    pub fn is_empty(&self) -> bool {
        self.sent.is_empty()
    }

    /// Removes all messages, but keeps the allocated capacity.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.names.clear();
        self.sent.clear();
        self.replies.clear();
    }

    pub(super) fn post(
        &mut self,
        src: &str,
        dest: &str,
        body: &str,
        stamp: Stamp<'_>,
    ) -> Result<(), SyntaxError> {
        let start = self.bytes.len();
        let body = write_message(&mut self.bytes, src, dest, body, stamp)?;
        let length =
            |bytes: usize| u32::try_from(bytes).expect("the limits on a message are far below 4 GiB");
        self.names.push_str(dest);
        self.sent.push(Lengths {
            dest: length(dest.len()),
            header: length(body.start - start),
            body: length(body.len()),
        });
        Ok(())
    }

    /// Records that the message since the mark, if any, replies to a request that arrived at `request_ns`.
    pub(super) fn date_reply(&mut self, mark: Mark, request_ns: u64) {
        self.replies.extend((mark.sent..self.sent.len()).map(|index| Reply { index, request_ns }));
    }

    /// The position in `replies` of the first one at or after this message.
    fn first_reply(&self, index: usize) -> usize {
        self.replies.partition_point(|reply| reply.index < index)
    }

    /// When the request arrived to which a message replies.
    fn request_ns(&self, index: usize) -> Option<u64> {
        let reply = self.replies.get(self.first_reply(index))?;
        (reply.index == index).then_some(reply.request_ns)
    }

    pub(super) fn mark(&self) -> Mark {
        Mark { bytes: self.bytes.len(), names: self.names.len(), sent: self.sent.len() }
    }

    pub(super) fn bytes_since(&self, mark: Mark) -> usize {
        self.bytes.len() - mark.bytes
    }

    pub(super) fn count_since(&self, mark: Mark) -> usize {
        self.sent.len() - mark.sent
    }

    /// Splits the outbox into one outbox per message.
    pub(super) fn separate(&self) -> impl Iterator<Item = Outbox> {
        self.lines().enumerate().map(|(index, (sent, dest, line))| Outbox {
            bytes: line.into(),
            names: dest.into(),
            sent: vec![sent],
            replies: self
                .request_ns(index)
                .map(|request_ns| Reply { index: 0, request_ns })
                .into_iter()
                .collect(),
        })
    }

    /// Removes and returns the messages that were added since the mark.
    pub(super) fn split_off(&mut self, mark: Mark) -> Outbox {
        let mut replies = self.replies.split_off(self.first_reply(mark.sent));
        replies.iter_mut().for_each(|reply| reply.index -= mark.sent);
        Outbox {
            replies,
            bytes: self.bytes.split_off(mark.bytes),
            names: self.names.split_off(mark.names),
            sent: self.sent.split_off(mark.sent),
        }
    }

    /// Appends the messages of another outbox whose destinations satisfy `is_wanted`.
    pub(super) fn append(&mut self, other: &Outbox, is_wanted: impl Fn(&str) -> bool) {
        self.append_if(other, |dest, _| is_wanted(dest));
    }

    /// `is_wanted` gets a message's destination, and the arrival time of its request if it is a reply.
    fn append_if(&mut self, other: &Outbox, is_wanted: impl Fn(&str, Option<u64>) -> bool) {
        for (index, (sent, dest, line)) in other.lines().enumerate() {
            let request_ns = other.request_ns(index);
            if !is_wanted(dest, request_ns) {
                continue;
            }
            self.replies.extend(request_ns.map(|request_ns| Reply { index: self.sent.len(), request_ns }));
            self.bytes.extend_from_slice(line);
            self.names.push_str(dest);
            self.sent.push(sent);
        }
    }

    pub(super) fn rewind(&mut self, mark: Mark) {
        self.bytes.truncate(mark.bytes);
        self.names.truncate(mark.names);
        self.sent.truncate(mark.sent);
        self.replies.truncate(self.first_reply(mark.sent));
    }
}

/// Removes the replies to clients that are too late, and returns their number. `is_late` gets the time at
/// which the node received the request. A real driver needs this, because time passes while the guest runs.
pub fn drop_late_replies(outbox: &mut Outbox, is_late: impl Fn(u64) -> bool) -> usize {
    if !outbox.replies.iter().any(|reply| is_late(reply.request_ns)) {
        return 0;
    }
    let all = std::mem::take(outbox);
    outbox.append_if(&all, |dest, request_ns| !(is_client(dest) && request_ns.is_some_and(&is_late)));
    all.sent.len() - outbox.sent.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outbox(messages: &[(&str, &str)]) -> Outbox {
        let mut outbox = Outbox::default();
        for (dest, body) in messages {
            outbox.post("n1", dest, body, Stamp::Request(7)).expect("a body is an object");
        }
        outbox
    }

    #[test]
    fn only_late_replies_to_clients_are_dropped_even_after_they_have_moved() {
        let mut all = outbox(&[("c0", "{}")]);
        let mut marks = Vec::new();
        for (dest, request_ns) in [("c1", 1), ("n2", 1), ("c3", 9), ("c4", 2), ("c5", 1)] {
            let mark = all.mark();
            all.append(&outbox(&[(dest, "{}")]), |_| true);
            all.date_reply(mark, request_ns);
            marks.push(mark);
        }
        all.rewind(marks[4]);
        all.append(&outbox(&[("c6", "{}")]), |_| true);
        all.split_off(marks[2]).separate().for_each(|message| all.append(&message, |_| true));
        assert_eq!(drop_late_replies(&mut all, |_| false), 0);
        assert_eq!(drop_late_replies(&mut all, |request_ns| request_ns != 9), 2);
        assert_eq!(all.bytes(), outbox(&["c0", "n2", "c3", "c6"].map(|dest| (dest, "{}"))).bytes());
    }

    #[test]
    fn splitting_and_appending_preserve_the_bytes_of_each_message() {
        let messages = [("c1", "{}"), ("n\"2", r#"{"é":1}"#), ("c2", r#"{"a":[]}"#), ("lin-kv", "{ }")];
        let mut all = outbox(&messages);
        let mark = outbox(&messages[..1]).mark();
        let tail = all.split_off(mark);
        assert_eq!(tail.bytes(), outbox(&messages[1..]).bytes());
        assert!(tail.messages().eq(outbox(&messages[1..]).messages()));
        all.append(&tail, |dest| dest.starts_with('c'));
        all.append(&tail, |dest| !dest.starts_with('c'));
        let expected = outbox(&[0, 2, 1, 3].map(|at| messages[at]));
        assert_eq!(all.bytes(), expected.bytes());
        assert!(all.messages().eq(expected.messages()));
    }
}

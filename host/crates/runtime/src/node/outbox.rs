//! Outgoing messages: their bytes in wire format, and the length of each message.

use glomers_protocol::json::SyntaxError;
use glomers_protocol::{Stamp, write_message};

/// The messages that a node has sent since the driver last cleared the outbox, in order.
#[derive(Debug, Default)]
pub struct Outbox {
    bytes: Vec<u8>,
    /// The destination names, concatenated. They are stored separately because in `bytes` they may be
    /// escaped.
    names: String,
    sent: Vec<Lengths>,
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
        self.lines().map(|(sent, dest, line)| Outbox {
            bytes: line.into(),
            names: dest.into(),
            sent: vec![sent],
        })
    }

    /// Removes and returns the messages that were added since the mark.
    pub(super) fn split_off(&mut self, mark: Mark) -> Outbox {
        Outbox {
            bytes: self.bytes.split_off(mark.bytes),
            names: self.names.split_off(mark.names),
            sent: self.sent.split_off(mark.sent),
        }
    }

    /// Appends the messages of another outbox whose destinations satisfy `is_wanted`.
    pub(super) fn append(&mut self, other: &Outbox, is_wanted: impl Fn(&str) -> bool) {
        for (sent, dest, line) in other.lines().filter(|(_, dest, _)| is_wanted(dest)) {
            self.bytes.extend_from_slice(line);
            self.names.push_str(dest);
            self.sent.push(sent);
        }
    }

    pub(super) fn rewind(&mut self, mark: Mark) {
        self.bytes.truncate(mark.bytes);
        self.names.truncate(mark.names);
        self.sent.truncate(mark.sent);
    }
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

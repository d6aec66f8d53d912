//! The journal records every message of a run, with its delivery or loss (spec §5.5). It is stored in
//! [pages](Pages).

pub(crate) mod calls;
mod counts;
mod note;
mod page;

use std::collections::HashMap;
use std::io::{self, Write};
use std::ops::{Deref, Range};

use glomers_checker::history::pages::{Opened, Pages};
use glomers_checker::history::write_natural;
use glomers_protocol::{Names, is_client, json, kind};
use glomers_traffic::segment::Segment;
use smol_str::SmolStr;

use crate::network::DropReason;

pub use counts::{Counts, NetStats};
pub use note::Note;
pub use page::{Happening, Message, Moment, Page};

/// A message's index in a [`Journal`], in send order.
pub type MessageId = u32;

/// A directed link: the names of a sender and a receiver.
pub type Link = (SmolStr, SmolStr);

/// All messages of a run, with their send, receive and drop events in order. Names are interned.
#[derive(Debug, Default)]
pub struct Journal {
    names: Names,
    reasons: Names,
    pages: Pages<Page>,
    /// The number of the first message on each page.
    firsts: Vec<MessageId>,
    /// The number of send, receive and drop events.
    happened: usize,
    /// The total size of all message bodies.
    bytes: u64,
    clients: Counts,
    servers: Counts,
    has_segments: bool,
    /// The events of the run's timeline other than operations, faults and messages.
    pub notes: Vec<Note>,
}

/// One of [`Journal::reasons`] as a phrase, such as `dropped by a partition`.
pub fn describe_drop(reason: &str) -> &'static str {
    let phrases = [
        (DropReason::Partition, "dropped by a partition"),
        (DropReason::Loss, "dropped by the network"),
        (DropReason::Down, "dropped because its receiver was down"),
        (DropReason::Unknown, "dropped because its receiver did not exist"),
        (DropReason::Disconnected, "dropped because its connection was closed"),
    ];
    phrases.into_iter().find(|(known, _)| known.as_str() == reason).map_or("dropped", |(_, phrase)| phrase)
}

/// The body of a message.
#[derive(Debug)]
pub struct Text<'j>(Opened<'j, Page>, MessageId);

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        self.0.body(self.1)
    }
}

impl Journal {
    /// Records that a message was sent, and returns its ID.
    pub fn send(&mut self, time_ns: u64, src: &str, dest: &str, body: &str) -> MessageId {
        let message = self.messages().end;
        assert!(message < MessageId::MAX, "fewer than four thousand million messages");
        let (src, dest) = (self.names.number(src), self.names.number(dest));
        if self.pages.last().is_none_or(Page::is_full) {
            self.pages.push(self.pages.last().map_or_else(Page::default, Page::next));
            self.firsts.push(message);
        }
        self.last_page().push(src, dest, body);
        self.bytes += body.len() as u64;
        self.has_segments = self.has_segments || Segment::parse(body).is_some();
        self.note(time_ns, Happening::Sent, message);
        message
    }

    /// Copies the messages and their events into a new journal, without observations or measurements.
    pub(crate) fn copy_messages(&self) -> Journal {
        let mut copy = Journal::default();
        for Moment { time_ns, happening, message } in self.moments() {
            match happening {
                Happening::Sent => {
                    _ = copy.send(time_ns, self.src(message), self.dest(message), &self.body(message))
                }
                Happening::Received => copy.recv(time_ns, message),
                Happening::Lost(reason) => copy.drop(time_ns, message, &self.reasons()[reason as usize]),
            }
        }
        copy
    }

    /// Whether any message is a segment of a simulated socket.
    pub fn has_segments(&self) -> bool {
        self.has_segments
    }

    /// Records that a message was delivered.
    pub fn recv(&mut self, time_ns: u64, message: MessageId) {
        self.note(time_ns, Happening::Received, message);
    }

    /// Records that a message was dropped.
    pub fn drop(&mut self, time_ns: u64, message: MessageId, reason: &str) {
        let reason = self.reasons.number(reason);
        self.note(time_ns, Happening::Lost(reason), message);
    }

    fn note(&mut self, time_ns: u64, happening: Happening, message: MessageId) {
        let (src, dest) = self.ends(message);
        let is_of_client = is_client(src) || is_client(dest);
        let counts = if is_of_client { &mut self.clients } else { &mut self.servers };
        counts.add(happening);
        self.last_page().moments.push(Moment { time_ns, happening, message });
        self.happened += 1;
    }

    fn last_page(&mut self) -> &mut Page {
        self.pages.last_mut().expect("a message was sent before anything happened to it")
    }

    /// The numbers of all messages, in the order in which they were sent.
    pub fn messages(&self) -> Range<MessageId> {
        0..self.pages.last().map_or(0, Page::end)
    }

    /// How many messages there are.
    pub fn len(&self) -> usize {
        self.messages().len()
    }

    /// Whether the journal has no messages.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of send, receive and drop events.
    pub fn happened(&self) -> usize {
        self.happened
    }

    /// The total size of all message bodies.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// How many messages were sent by or to a client.
    pub(super) fn client_messages(&self) -> usize {
        self.clients.msg_count
    }

    /// How many messages were sent between nodes, or between nodes and services.
    pub(super) fn server_messages(&self) -> usize {
        self.servers.msg_count
    }

    /// The names of all senders and destinations: clients, nodes and services.
    pub fn names(&self) -> &[String] {
        self.names.all()
    }

    /// The distinct message types. A message without a type contributes the empty string.
    pub fn types(&self) -> Names {
        let mut types = Names::default();
        for page in self.pages() {
            for kind in page.kinds() {
                types.number(&kind);
            }
        }
        types
    }

    /// The type of a message; empty if it has none.
    pub fn kind(&self, message: MessageId) -> String {
        kind(&self.body(message)).unwrap_or_default().into_owned()
    }

    /// The distinct reasons for which messages were dropped, indexed by [`Happening::Lost`].
    pub fn reasons(&self) -> &[String] {
        self.reasons.all()
    }

    /// Whether the event is a drop because the destination does not exist. Such a message never enters the
    /// network, so schedules do not number it.
    fn is_misaddressed_drop(&self, happening: Happening) -> bool {
        matches!(happening, Happening::Lost(reason) if self.reasons()[reason as usize] == DropReason::Unknown.as_str())
    }

    /// The send events on each of these links, in the order in which schedules number messages.
    pub fn counted(&self, links: impl IntoIterator<Item = Link>) -> HashMap<Link, Vec<Moment>> {
        let mut sent: HashMap<Link, Vec<Moment>> = links.into_iter().map(|link| (link, Vec::new())).collect();
        if sent.is_empty() {
            return sent;
        }
        for moment in self.moments() {
            if moment.happening != Happening::Sent && !self.is_misaddressed_drop(moment.happening) {
                continue;
            }
            let link = (self.src(moment.message).into(), self.dest(moment.message).into());
            let Some(sent) = sent.get_mut(&link) else { continue };
            match moment.happening {
                Happening::Sent => sent.push(moment),
                _ => sent.retain(|earlier| earlier.message != moment.message),
            }
        }
        sent
    }

    /// A message by its number.
    #[inline]
    pub fn message(&self, message: MessageId) -> Message {
        match self.pages.last() {
            Some(page) if page.first <= message => page.message(message),
            _ => self.page_of(message).message(message),
        }
    }

    /// The names of a message's sender and destination.
    #[inline]
    pub(crate) fn ends(&self, message: MessageId) -> (&str, &str) {
        let Message { src, dest, .. } = self.message(message);
        (&self.names()[src as usize], &self.names()[dest as usize])
    }

    /// The name of a message's sender.
    pub fn src(&self, message: MessageId) -> &str {
        &self.names()[self.message(message).src as usize]
    }

    /// The name of a message's destination.
    pub fn dest(&self, message: MessageId) -> &str {
        &self.names()[self.message(message).dest as usize]
    }

    /// A message's body, exactly as it was sent.
    pub fn body(&self, message: MessageId) -> Text<'_> {
        Text(self.page_of(message), message)
    }

    fn page_of(&self, message: MessageId) -> Opened<'_, Page> {
        // Fast path: most lookups are for recent messages.
        if let Some(last) = self.pages.last().filter(|page| page.first <= message) {
            return Opened::Plain(last);
        }
        let next = self.firsts.partition_point(|first| *first <= message);
        self.pages.get(next - 1).expect("there is such a message")
    }

    /// All pages in order. Iterating over them is the fastest way to scan a long journal.
    pub fn pages(&self) -> impl Iterator<Item = Opened<'_, Page>> {
        self.pages.iter()
    }

    /// The page of a message, and all later ones.
    pub(super) fn pages_since(&self, message: MessageId) -> impl Iterator<Item = Opened<'_, Page>> {
        let start = self.firsts.partition_point(|first| *first <= message).saturating_sub(1);
        (start..self.firsts.len()).filter_map(|place| self.pages.get(place))
    }

    /// All send, receive and drop events, in order.
    pub fn moments(&self) -> impl Iterator<Item = Moment> {
        self.pages().flat_map(|page| (0..page.moments.len()).map(move |at| page.moments[at]))
    }

    /// Writes the journal as JSON lines.
    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let mut line = Vec::new();
        for page in self.pages() {
            for moment in &page.moments {
                line.clear();
                self.write_moment(&mut line, &page, moment);
                out.write_all(&line)?;
            }
        }
        Ok(())
    }

    /// Each event as a line of JSON.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.pages().flat_map(move |page| {
            (0..page.moments.len()).map(move |at| {
                let mut line = Vec::new();
                self.write_moment(&mut line, &page, &page.moments[at]);
                String::from_utf8(line).expect("written from strings").trim_end().to_owned()
            })
        })
    }

    fn write_moment(&self, line: &mut Vec<u8>, page: &Page, moment: &Moment) {
        let Moment { time_ns, happening, message } = *moment;
        let event = match happening {
            Happening::Sent => "send",
            Happening::Received => "recv",
            Happening::Lost(_) => "drop",
        };
        write_natural(line, r#"{"time":"#, time_ns);
        line.extend_from_slice(br#","type":""#);
        line.extend_from_slice(event.as_bytes());
        write_natural(line, r#"","id":"#, message.into());
        match happening {
            Happening::Sent => {
                let Message { src, dest, .. } = page.message(message);
                line.extend_from_slice(br#","src":"#);
                json::write_string(line, &self.names()[src as usize]);
                line.extend_from_slice(br#","dest":"#);
                json::write_string(line, &self.names()[dest as usize]);
                line.extend_from_slice(br#","body":"#);
                line.extend_from_slice(page.body(message).as_bytes());
            }
            Happening::Received => {}
            Happening::Lost(reason) => {
                line.extend_from_slice(br#","reason":"#);
                json::write_string(line, &self.reasons()[reason as usize]);
            }
        }
        line.extend_from_slice(b"}\n");
    }

    /// A hash of everything in the journal: equal for equal runs.
    pub fn hash(&self) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        self.write(&mut hasher).expect("a hasher takes everything");
        hasher.finalize()
    }

    /// Message counts (spec §12.4). `invocations` is the number of client operations.
    pub fn net_stats(&self, invocations: usize) -> NetStats {
        NetStats::of(self.clients.clone(), self.servers.clone(), invocations)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn journal() -> Journal {
        let mut journal = Journal::default();
        let request = journal.send(0, "c1", "n1", r#"{"a":1.0}"#);
        journal.recv(0, request);
        let gossip = journal.send(5, "n1", "n2", "{}");
        journal.drop(7, gossip, "partition");
        journal.send(8, "n1", "seq-kv", "{}");
        journal
    }

    #[test]
    fn services_count_as_servers_and_drops_are_not_received() {
        let stats = serde_json::to_value(journal().net_stats(2)).unwrap();
        let expected = serde_json::json!({
            "all": {"send-count": 3, "recv-count": 1, "msg-count": 3, "msgs-per-op": 1.5},
            "clients": {"send-count": 1, "recv-count": 1, "msg-count": 1},
            "servers": {"send-count": 2, "recv-count": 0, "msg-count": 2, "msgs-per-op": 1.0},
            "valid?": true,
        });
        assert_eq!(stats, expected);
        assert_eq!(journal().net_stats(0).all.msgs_per_op, None);
    }

    #[test]
    fn every_event_is_one_line_and_bodies_are_unchanged() {
        let mut text = Vec::new();
        journal().write(&mut text).unwrap();
        let text = String::from_utf8(text).unwrap();
        let expected = [
            r#"{"time":0,"type":"send","id":0,"src":"c1","dest":"n1","body":{"a":1.0}}"#,
            r#"{"time":0,"type":"recv","id":0}"#,
            r#"{"time":5,"type":"send","id":1,"src":"n1","dest":"n2","body":{}}"#,
            r#"{"time":7,"type":"drop","id":1,"reason":"partition"}"#,
            r#"{"time":8,"type":"send","id":2,"src":"n1","dest":"seq-kv","body":{}}"#,
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn a_long_journal_is_packed_without_loss() {
        let body =
            |number: u64| format!(r#"{{"type":"a{}","n":[{number}{}]}}"#, number % 2, ",7".repeat(20_000));
        let mut journal = Journal::default();
        for number in 0..3_000 {
            let message = journal.send(number, "n1", "n2", &body(number));
            // Deliver some messages long after they were sent, so that events refer to earlier pages.
            if number % 3 == 0 {
                journal.recv(number, message / 2);
            }
        }
        assert!(journal.firsts.len() > 50, "most pages are packed");
        for number in [0, 1, 40, 1_500, 39, 2_999] {
            assert_eq!(*journal.body(number), body(number.into()));
            assert_eq!(journal.kind(number), format!("a{}", number % 2));
        }
        assert_eq!(journal.moments().count(), journal.happened());
        let mut text = Vec::new();
        journal.write(&mut text).unwrap();
        let lines: Vec<String> = String::from_utf8(text).unwrap().lines().map(str::to_owned).collect();
        assert_eq!(lines.len(), 4_000);
        assert!(journal.lines().eq(lines));
        assert_eq!(journal.net_stats(0).all.recv_count, 1_000);
    }

    #[test]
    fn equal_journals_hash_equally_and_others_do_not() {
        assert_eq!(journal().hash(), journal().hash());
        let mut other = journal();
        other.recv(9, 1);
        assert_ne!(journal().hash(), other.hash());
    }
}

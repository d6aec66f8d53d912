//! One page of the journal, and its packed form: columns of numbers followed by the bodies, all compressed.
//! Messages are repetitive, so pages compress well.

use std::borrow::Cow;

use glomers_checker::history::column::{Column, take};
use glomers_checker::history::pages;
use glomers_protocol::kind;

use super::MessageId;

/// The size at which a page is full. Larger pages would compress slightly better, but looking up one message
/// would take longer.
const FULL_BYTES: usize = 1 << 20;

/// A body of at least this length is stored only once if it equals the previous long body. In a large
/// cluster, every node receives the same long topology.
const LONG_BODY: usize = 1 << 10;

/// A message's sender and destination, and the location of its body.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The sender, as an index into [`Journal::names`](super::Journal::names).
    pub src: u32,
    /// The destination, as an index into [`Journal::names`](super::Journal::names).
    pub dest: u32,
    /// The byte offset of the body in the page's `bodies`.
    start: u32,
    end: u32,
}

/// The kind of a journal event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Happening {
    /// The message was sent.
    Sent,
    /// The message was delivered. A duplicated message is received twice.
    Received,
    /// The message was dropped. The reason is an index into [`Journal::reasons`](super::Journal::reasons).
    Lost(u32),
}

impl Happening {
    /// The numeric code of this kind of event, in packed pages and in the report.
    pub fn code(self) -> u64 {
        match self {
            Happening::Sent => 0,
            Happening::Received => 1,
            Happening::Lost(reason) => 2 + u64::from(reason),
        }
    }
}

/// A journal event: the sending, delivery or loss of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The event's time, in nanoseconds on the run's clock.
    pub time_ns: u64,
    /// Whether the message was sent, received or dropped.
    pub happening: Happening,
    /// The message that the event concerns.
    pub message: MessageId,
}

/// A range of consecutive messages, and the events recorded while this page was the journal's last.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// The ID of the page's first message.
    pub(super) first: MessageId,
    messages: Vec<Message>,
    bodies: String,
    /// The last message with a long body.
    long: Option<Message>,
    /// The page's events, in the order in which they occurred.
    pub moments: Vec<Moment>,
}

impl Page {
    /// Creates the next page, with slightly more capacity than this one used, to avoid reallocations.
    pub(super) fn next(&self) -> Page {
        let room = |used: usize| used + used / 8;
        Page {
            first: self.end(),
            messages: Vec::with_capacity(room(self.messages.len())),
            bodies: String::with_capacity(room(self.bodies.len().min(FULL_BYTES))),
            long: None,
            moments: Vec::with_capacity(room(self.moments.len())),
        }
    }

    /// The ID after that of the page's last message.
    pub(super) fn end(&self) -> MessageId {
        self.first + self.messages.len() as MessageId
    }

    pub(super) fn push(&mut self, src: u32, dest: u32, body: &str) {
        let is_long = body.len() >= LONG_BODY;
        let same = self.long.filter(|long| is_long && self.text(*long) == body);
        let message = same.map(|same| Message { src, dest, ..same }).unwrap_or_else(|| {
            let start = self.bodies.len();
            self.bodies.push_str(body);
            let place = |at| u32::try_from(at).expect("a page is full long before");
            Message { src, dest, start: place(start), end: place(self.bodies.len()) }
        });
        self.long = Some(message).filter(|_| is_long).or(self.long);
        self.messages.push(message);
    }

    pub(super) fn is_full(&self) -> bool {
        pages::Page::bytes(self) >= FULL_BYTES
    }

    /// Looks up a message, which must be on this page.
    pub fn message(&self, message: MessageId) -> Message {
        self.messages[(message - self.first) as usize]
    }

    /// The body of a message on this page, exactly as it was sent.
    pub fn body(&self, message: MessageId) -> &str {
        self.text(self.message(message))
    }

    fn text(&self, message: Message) -> &str {
        &self.bodies[message.start as usize..message.end as usize]
    }

    /// The page's messages, in order, with their bodies.
    pub fn messages(&self) -> impl Iterator<Item = (Message, &str)> {
        (self.first..self.end()).map(|number| (self.message(number), self.body(number)))
    }

    /// The types of the page's messages, in order. A message without a type gives an empty string.
    pub fn kinds(&self) -> impl Iterator<Item = Cow<'_, str>> {
        // Identical long bodies share their storage, so comparing pointers avoids parsing them again.
        let mut last: Option<(&str, Cow<'_, str>)> = None;
        self.messages().map(move |(_, body)| {
            let known = last.take().filter(|(last, _)| std::ptr::eq(*last, body));
            last.insert(known.unwrap_or_else(|| (body, kind(body).unwrap_or_default()))).1.clone()
        })
    }
}

impl pages::Page for Page {
    fn bytes(&self) -> usize {
        self.bodies.len() + size_of_val(&self.messages[..]) + size_of_val(&self.moments[..])
    }

    fn columns(&self) -> Column {
        let mut columns = Column(Vec::with_capacity(self.bytes()));
        let counts = [self.first as usize, self.messages.len(), self.moments.len()];
        counts.iter().for_each(|count| columns.push(*count as u64));
        self.messages.iter().for_each(|message| columns.push(message.src.into()));
        self.messages.iter().for_each(|message| columns.push(message.dest.into()));
        self.messages.iter().for_each(|message| columns.push((message.end - message.start).into()));
        // Store each start as a distance back from the end of the earlier bodies. It is usually zero.
        let mut end = 0;
        for message in &self.messages {
            columns.push((end - message.start).into());
            end = end.max(message.end);
        }
        self.moments.iter().for_each(|moment| columns.push(moment.happening.code()));
        let (mut before_ns, end) = (0u64, u64::from(self.end()));
        for moment in &self.moments {
            // The subtraction wraps, because times from a corrupt file may decrease.
            columns.push(moment.time_ns.wrapping_sub(before_ns));
            before_ns = moment.time_ns;
        }
        self.moments.iter().for_each(|moment| columns.push(end - u64::from(moment.message)));
        columns.0.extend_from_slice(self.bodies.as_bytes());
        columns
    }

    fn read(mut rest: &[u8]) -> Page {
        let [first, messages, moments] = std::array::from_fn(|_| take(&mut rest));
        let mut column = |count: u64| (0..count).map(|_| take(&mut rest)).collect::<Vec<_>>();
        let [src, dest, length, back] = std::array::from_fn(|_| column(messages));
        let [what, gap, since] = std::array::from_fn(|_| column(moments));
        let mut so_far = 0;
        let message = |place: usize| {
            let start = so_far - back[place] as u32;
            let end = start + length[place] as u32;
            so_far = so_far.max(end);
            Message { src: src[place] as u32, dest: dest[place] as u32, start, end }
        };
        let mut time_ns = 0u64;
        let moment = |place: usize| {
            time_ns = time_ns.wrapping_add(gap[place]);
            let happening = match what[place] {
                0 => Happening::Sent,
                1 => Happening::Received,
                reason => Happening::Lost((reason - 2) as u32),
            };
            Moment { time_ns, happening, message: (first + messages - since[place]) as MessageId }
        };
        Page {
            first: first as MessageId,
            messages: (0..messages as usize).map(message).collect(),
            moments: (0..moments as usize).map(moment).collect(),
            bodies: String::from_utf8(rest.to_vec()).expect("it was a string"),
            long: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pages::Page as _;

    #[test]
    fn a_packed_page_is_the_same_page() {
        let mut page = Page { first: 7, ..Page::default() };
        page.push(0, 1, r#"{"a":"ä"}"#);
        page.push(300, 0, "");
        page.push(1, 1, "{}");
        let long = "a".repeat(LONG_BODY);
        [&long[..], "{}", &long].into_iter().for_each(|body| page.push(2, 3, body));
        assert_eq!(page.bodies.len(), 10 + 2 + 2 + long.len());
        let happened = [
            (5, Happening::Sent, 7),
            (5, Happening::Received, 3),
            (u64::MAX, Happening::Lost(3), 0),
            (1, Happening::Sent, 9),
        ];
        page.moments.extend(happened.map(|(time_ns, happening, message)| Moment {
            time_ns,
            happening,
            message,
        }));
        let again = Page::read(&page.columns().0);
        assert_eq!(format!("{again:?}"), format!("{:?}", Page { long: None, ..page }));
        assert_eq!([again.body(7), again.body(8), again.body(9)], [r#"{"a":"ä"}"#, "", "{}"]);
        assert_eq!([again.body(10), again.body(11), again.body(12)], [&long, "{}", &long]);
    }
}

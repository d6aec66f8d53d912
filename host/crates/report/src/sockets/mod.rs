//! Makes the segments of simulated sockets readable.

#[cfg(test)]
mod tests;

use glomers_protocol::excerpt;
use glomers_simulator::journal::{Journal, MessageId};
use glomers_traffic::segment::{Kind, Segment};

/// The maximum number of payload characters quoted in the description of a segment.
const MAX_LINE: usize = 100;

/// The maximum number of payload characters quoted in a diagram label.
const MAX_LABEL: usize = 32;

/// The maximum number of bytes of a payload in the HTML report.
const MAX_REPORTED: usize = 512;

/// The first line of a binary payload is shown as text only if it has at least this many bytes. Binary data
/// often has a few printable bytes before a line feed by chance.
const MIN_LINE_BEFORE_BINARY: usize = 4;

/// A socket segment with the names of its sender and receiver.
pub struct Addressed<'j> {
    src: &'j str,
    dest: &'j str,
    segment: Segment,
}

impl<'j> Addressed<'j> {
    /// Parses a journal message as a socket segment. Returns `None` for other messages.
    pub fn of(journal: &'j Journal, message: MessageId) -> Option<Addressed<'j>> {
        let segment = Segment::parse(&journal.body(message))?;
        Some(Addressed { src: journal.src(message), dest: journal.dest(message), segment })
    }

    /// The sender's name, followed by its port if the sender is the server.
    pub fn sender(&self) -> String {
        if is_from_server(&self.segment) {
            format!("{}:{}", self.src, self.segment.from)
        } else {
            self.src.into()
        }
    }

    /// The receiver's name, followed by its port if the receiver is the server.
    pub fn receiver(&self) -> String {
        if is_from_server(&self.segment) {
            self.dest.into()
        } else {
            format!("{}:{}", self.dest, self.segment.to)
        }
    }

    /// A short label for the segment: the start of a text payload, the size of a binary payload, or the type
    /// of a control segment.
    pub fn label(&self) -> String {
        let kind = match self.segment.kind {
            Kind::Data | Kind::Datagram => {
                return quoted_line(&self.segment, MAX_LABEL).unwrap_or_else(|| size(&self.segment));
            }
            kind => serde_json::to_value(kind).unwrap_or_default(),
        };
        kind.as_str().unwrap_or_default().to_owned()
    }

    /// Describes the segment, as in `n0 → n1:6222 "PING"` or `n0 connects to n1:7000`. The text is safe to
    /// print on a terminal.
    pub fn sentence(&self) -> String {
        let Addressed { src, dest, segment } = self;
        let (sender, receiver, to) = (self.sender(), self.receiver(), segment.to);
        let connection = match is_from_server(segment) {
            true => format!("the connection from {dest}:{to}"),
            false => format!("its connection to {dest}:{to}"),
        };
        match segment.kind {
            Kind::Connect => format!("{src} connects to {dest}:{to}"),
            Kind::Accept => format!("{sender} accepts {connection}"),
            Kind::Refuse => format!("{sender} refuses {connection}"),
            Kind::Window => format!("{src} has read {} bytes of {connection}", segment.offset),
            Kind::Shutdown => format!("{src} stops writing to {connection}"),
            Kind::Close => format!("{src} closes {connection}"),
            Kind::Reset => format!("{src} resets {connection}"),
            Kind::Data | Kind::Datagram => match quoted_line(segment, MAX_LINE) {
                Some(line) => format!("{sender} → {receiver} {line}"),
                None => format!("{sender} → {receiver}, {}", size(segment)),
            },
        }
    }

    /// Describes the segment and what happened to it. `predicate` ends the sentence, as in `is lost`.
    pub(super) fn with_outcome(&self, predicate: &str) -> String {
        let noun = if self.segment.kind == Kind::Datagram { "datagram" } else { "segment" };
        format!("{}: the {noun} {predicate}", self.sentence())
    }
}

/// What the HTML report shows as a segment's body: its ports and size on one line, and then the start of its
/// text.
pub(super) fn summary(segment: &Segment) -> String {
    let text = leading_text(segment);
    let start = &text[..text.floor_char_boundary(MAX_REPORTED)];
    format!("{} from port {} to {}\n{start}", size(segment), segment.from, segment.to)
}

/// Returns the whole payload if it is text. Otherwise returns the payload's first line if that line is text,
/// and an empty string if it is not.
fn leading_text(segment: &Segment) -> &str {
    let is_binary = |letter: char| letter.is_ascii_control() && !letter.is_ascii_whitespace();
    let whole = str::from_utf8(&segment.bytes).ok().filter(|text| !text.contains(is_binary));
    whole
        .or_else(|| segment.first_line().filter(|line| line.len() >= MIN_LINE_BEFORE_BINARY))
        .unwrap_or_default()
}

fn is_from_server(segment: &Segment) -> bool {
    match segment.kind {
        Kind::Connect => false,
        Kind::Accept | Kind::Refuse => true,
        _ => segment.to != segment.server_port(),
    }
}

fn quoted_line(segment: &Segment, max_chars: usize) -> Option<String> {
    let line = leading_text(segment).trim().lines().next()?;
    Some(format!("\"{}\"", excerpt(line, max_chars)))
}

fn size(segment: &Segment) -> String {
    match segment.bytes.len() {
        1 => "1 byte".to_owned(),
        count => format!("{count} bytes"),
    }
}

//! Encodes TCP segments and UDP datagrams as columns of numbers for the HTML report's script
//! `connections.js`. The report shows the text in a segment's payload as the message body.

use glomers_simulator::journal::MessageId;
use glomers_traffic::segment::Segment;

use super::connections::Connections;
use super::leading_text;
use crate::packing::{Packed, Packing};

/// The total number of bytes of payload text in the HTML report. Each socket segment gets an equal share.
const TEXT_BUDGET: usize = 4 << 20;

/// The lower and upper limits on the payload text kept for one socket segment, in bytes. The lower limit is
/// enough to label the segment in a diagram.
const MIN_TEXT: usize = 64;
const MAX_TEXT: usize = 1 << 10;

pub struct SegmentColumns<'c> {
    connections: &'c Connections,
    /// For each message, the 1-based number of its connection, or 0 if it is not a socket segment.
    connection: Packing,
    /// For each segment, the size of its payload.
    size: Packing,
}

impl SegmentColumns<'_> {
    pub fn new(connections: &Connections) -> SegmentColumns<'_> {
        SegmentColumns { connections, connection: Packing::default(), size: Packing::default() }
    }

    /// Appends `message` to the columns. If it is a TCP segment or UDP datagram, returns the start of its
    /// payload text, which the HTML report shows as the message body.
    pub fn push(&mut self, message: MessageId, body: &str) -> Option<String> {
        if self.connections.all.is_empty() {
            return None;
        }
        let index = self.connections.of_message(message);
        self.connection.push(index.map_or(0, |index| index as u64 + 1));
        let segment = Segment::parse(body)?;
        self.size.push(segment.bytes.len() as u64);
        let share = (TEXT_BUDGET / self.connections.segment_count()).clamp(MIN_TEXT, MAX_TEXT);
        let text = leading_text(&segment);
        Some(text[..text.floor_char_boundary(share)].to_owned())
    }

    pub fn end(self) -> Packed {
        vec![("message-connection", self.connection.end()), ("segment-size", self.size.end())]
    }
}

//! The page's data about segments, which `connections.js` reads. A segment's body in the page is the text of its payload.

use glomers_protocol::segment::Segment;
use glomers_simulator::journal::MessageId;

use super::connections::Connections;
use super::leading_text;
use crate::packing::{Packed, Packing};

/// The bytes of text that all segments share.
const ALL_TEXT: usize = 4 << 20;

/// The limits of one segment's share. The smaller one is enough for a label.
const MIN_TEXT: usize = 64;
const MAX_TEXT: usize = 1 << 10;

pub struct SegmentColumns<'c> {
    connections: &'c Connections,
    /// For each message, 0 or the number of its connection, from 1.
    connection: Packing,
    /// For each segment, the size of its payload.
    size: Packing,
}

impl SegmentColumns<'_> {
    pub fn new(connections: &Connections) -> SegmentColumns<'_> {
        SegmentColumns { connections, connection: Packing::default(), size: Packing::default() }
    }

    /// Adds the journal's next message. If it is a segment, returns the text that replaces its body.
    pub fn push(&mut self, message: MessageId, body: &str) -> Option<String> {
        if self.connections.all.is_empty() {
            return None;
        }
        let index = self.connections.of_message(message);
        self.connection.push(index.map_or(0, |index| index as u64 + 1));
        let segment = Segment::parse(body)?;
        self.size.push(segment.bytes.len() as u64);
        let share = (ALL_TEXT / self.connections.segment_count()).clamp(MIN_TEXT, MAX_TEXT);
        let text = leading_text(&segment);
        Some(text[..text.floor_char_boundary(share)].to_owned())
    }

    pub fn end(self) -> Packed {
        vec![("message-connection", self.connection.end()), ("segment-size", self.size.end())]
    }
}

//! Groups the socket segments of a journal by connection, and tracks each connection's stalls,
//! retransmissions and end. The datagrams between two ports count as one connection.

use glomers_simulator::journal::{Happening, Journal, Message, MessageId, Moment};
use glomers_traffic::segment::{Kind, Segment};
use rustc_hash::FxHashMap;
use serde::Serialize;

/// An endpoint of a connection: a machine, as an index into the message journal's table of names, and a port.
pub type End = (u32, u16);

/// A segment's message ID and send time. Only the ID is serialized for the report.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(transparent)]
pub struct Sent {
    pub message: MessageId,
    #[serde(skip)]
    pub time_ns: u64,
}

/// A period in which a connection waited for a lost segment.
#[derive(Debug, PartialEq, Serialize)]
pub struct Stall {
    /// The first lost segment.
    pub lost: MessageId,
    /// The retransmission whose arrival ended the stall, if one did.
    pub resumed: Option<MessageId>,
    #[serde(skip)]
    pub from_ns: u64,
    #[serde(skip)]
    pub to_ns: Option<u64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Connection {
    /// The client endpoint, followed by the server endpoint.
    pub ends: [End; 2],
    pub is_udp: bool,
    pub accepted: Option<Sent>,
    /// The kind, ID and send time of the first segment that refused, reset or closed the connection.
    pub ended: Option<(Kind, Sent)>,
    /// The number of payload bytes that each endpoint sent, excluding retransmissions.
    pub bytes: [u64; 2],
    pub retransmissions: usize,
    pub stalls: Vec<Stall>,
    /// For each endpoint, a bitmask of the segment kinds that it has sent.
    #[serde(skip)]
    kinds_sent: [u16; 2],
    /// For each endpoint, the lost segment that it still has to retransmit successfully, if any. The segment
    /// is identified by its kind and stream offset.
    #[serde(skip)]
    missing: [Option<(Kind, u64)>; 2],
}

/// Identifies a segment within its connection.
#[derive(Clone, Copy)]
struct Position {
    connection: usize,
    /// The endpoint that sent the segment, as an index into `Connection::ends`.
    side: usize,
    kind: Kind,
    offset: u64,
}

/// The connections of a run, in the order of their first segments.
#[derive(Default)]
pub struct Connections {
    pub all: Vec<Connection>,
    numbers: FxHashMap<([End; 2], u32), usize>,
    positions: FxHashMap<MessageId, Position>,
}

impl Connections {
    pub fn of(journal: &Journal) -> Connections {
        let mut connections = Connections::default();
        for page in journal.pages() {
            for moment in &page.moments {
                if moment.happening != Happening::Sent {
                    connections.add_delivery_or_loss(moment);
                } else if let Some(segment) = Segment::parse(page.body(moment.message)) {
                    connections.add_segment(moment, page.message(moment.message), &segment);
                }
            }
        }
        connections
    }

    /// Returns the index in `all` of the connection that carried `message`, or `None` if the message is not a
    /// socket segment.
    pub fn of_message(&self, message: MessageId) -> Option<usize> {
        self.positions.get(&message).map(|position| position.connection)
    }

    pub fn segment_count(&self) -> usize {
        self.positions.len()
    }

    fn add_segment(&mut self, moment: &Moment, Message { src, dest, .. }: Message, segment: &Segment) {
        let (from, to) = ((src, segment.from), (dest, segment.to));
        let key = ([from.min(to), from.max(to)], segment.connection);
        let index = *self.numbers.entry(key).or_insert_with(|| {
            self.all.push(Connection::new([from, to], segment.kind == Kind::Datagram));
            self.all.len() - 1
        });
        let connection = &mut self.all[index];
        let side = usize::from(connection.ends[0] != from);
        connection.send(side, segment, Sent { message: moment.message, time_ns: moment.time_ns });
        let position = Position { connection: index, side, kind: segment.kind, offset: segment.offset };
        self.positions.insert(moment.message, position);
    }

    fn add_delivery_or_loss(&mut self, moment: &Moment) {
        let Some(&position) = self.positions.get(&moment.message) else { return };
        let connection = &mut self.all[position.connection];
        match moment.happening {
            Happening::Lost(_) => connection.lose(position, moment),
            _ => connection.receive(position, moment),
        }
    }
}

impl Connection {
    fn new(ends: [End; 2], is_udp: bool) -> Connection {
        let (bytes, stalls, kinds_sent, missing) = Default::default();
        Connection {
            ends,
            is_udp,
            accepted: None,
            ended: None,
            bytes,
            retransmissions: 0,
            stalls,
            kinds_sent,
            missing,
        }
    }

    fn send(&mut self, side: usize, segment: &Segment, sent: Sent) {
        let (length, bit) = (segment.bytes.len() as u64, 1 << segment.kind as u16);
        let is_repeated = match segment.kind {
            Kind::Data => segment.offset < self.bytes[side],
            // A repeated datagram, window update or reset is not a retransmission. For example, every
            // unexpected segment triggers a new reset.
            Kind::Datagram | Kind::Window | Kind::Reset => false,
            _ => self.kinds_sent[side] & bit != 0,
        };
        self.kinds_sent[side] |= bit;
        self.retransmissions += usize::from(is_repeated);
        match segment.kind {
            Kind::Data => self.bytes[side] = self.bytes[side].max(segment.offset.saturating_add(length)),
            Kind::Datagram => self.bytes[side] = self.bytes[side].saturating_add(length),
            Kind::Accept => _ = self.accepted.get_or_insert(sent),
            Kind::Refuse | Kind::Reset | Kind::Close => _ = self.ended.get_or_insert((segment.kind, sent)),
            Kind::Connect | Kind::Window | Kind::Shutdown => {}
        }
    }

    fn lose(&mut self, Position { side, kind, offset, .. }: Position, moment: &Moment) {
        if self.is_udp || self.ended.is_some() {
            return;
        }
        if self.missing == [None, None] {
            self.stalls.push(Stall {
                lost: moment.message,
                resumed: None,
                from_ns: moment.time_ns,
                to_ns: None,
            });
        }
        self.missing[side].get_or_insert((kind, offset));
    }

    fn receive(&mut self, Position { side, kind, offset, .. }: Position, moment: &Moment) {
        let was_missing = self.missing[side].take_if(|missing| *missing == (kind, offset)).is_some();
        if let Some(stall) = self.stalls.last_mut().filter(|_| was_missing && self.missing == [None, None]) {
            (stall.resumed, stall.to_ns) = (Some(moment.message), Some(moment.time_ns));
        }
    }
}

//! Extracts sightings from a run's message journal. A sighting is the first time that a place sent or
//! received a broadcast value in a given message field. A place is a node, or one key of a key-value service.
//!
//! Later repetitions are dropped, so the list of sightings stays small even if every message contains all
//! values.

use glomers_protocol::{Names, is_client, json, kind};
use glomers_simulator::journal::{Happening, Journal, MessageId, Moment, Page};
use rustc_hash::FxHashMap;

use super::Untraced;
use super::fields::{self, Field, Fields, READ, REQUEST, ROOT};
use super::routes::Envelope;
use super::value_set::ValueSet;
use crate::participants::is_service;

/// The maximum number of `Sighting` records (first sends and receipts of broadcast values), which take 16
/// bytes each. A run of 25 nodes and 20,000 operations has about a million.
const MAX_SIGHTINGS: usize = 8 << 20;

/// Every reply to a client read is scanned for broadcast values until the scanned replies total this many
/// bytes. After that, about one reply in `READ_SAMPLING` is scanned. A sample is enough, because these large
/// replies are only used to verify which nodes received each value.
const ALL_READS_BYTES: usize = 16 << 20;
const READ_SAMPLING: usize = 16;

/// The index of something that can hold broadcast values: a node, or one key of a key-value service. The
/// nodes come first, in cluster order.
pub(super) type Place = u32;

/// The first time that a node, or one key of a key-value service, sent or received a broadcast value in a
/// given message field.
#[derive(Clone, Copy)]
pub(super) struct Sighting {
    pub field: Field,
    pub place: Place,
    /// The broadcast value that was sent or received, as an index into [`Log::values`].
    pub value: u32,
    /// The index in `Log::deliveries` of the delivery that brought the value, or `SENT` if the value was sent
    /// rather than received.
    pub delivery: u32,
}

const SENT: u32 = u32::MAX;

impl Sighting {
    pub fn is_sent(self) -> bool {
        self.delivery == SENT
    }
}

/// The delivery of a message to a node, or to one key of a key-value service.
#[derive(Clone, Copy)]
pub(super) struct Delivery {
    pub message: MessageId,
    /// The sender, or `None` if it is a client.
    pub from: Option<Place>,
    pub sent_ns: u64,
    pub arrived_ns: u64,
}

/// A summary of the client reads that one node answered.
#[derive(Clone, Default)]
struct Reads {
    /// The time at which the node received each read request. Only reads whose replies were scanned for
    /// broadcast values are listed.
    requested_ns: Vec<u64>,
    /// Maps each broadcast value to the number of scanned reads that the node answered before it first
    /// returned that value.
    misses: FxHashMap<u32, u32>,
    /// The ID of the node's latest reply to a read, and the time at which the read request arrived. Large
    /// runs scan only a sample of the replies for broadcast values. This is `None` if the latest reply was
    /// scanned.
    skipped: Option<(MessageId, u64)>,
    /// The number of `init` messages that the node received. More than one means that it restarted.
    inits: u32,
}

/// Records when each node, and each key of a key-value service, first sent and received each broadcast value
/// in a run.
#[derive(Default)]
pub(super) struct Log {
    /// The broadcast values, in the order in which clients sent them.
    pub values: Vec<i64>,
    /// The first sends and first receipts of the broadcast values, in chronological order.
    pub sightings: Vec<Sighting>,
    /// For each message field, whether it is known not to carry broadcast values. A field is ruled out once
    /// it holds a non-negative number that no client has broadcast.
    pub is_refuted: Vec<bool>,
    pub places: Names,
    /// When each lost message was sent.
    pub lost: FxHashMap<MessageId, u64>,
    deliveries: Vec<Delivery>,
    reads: Vec<Reads>,
}

impl Log {
    pub fn node_count(&self) -> usize {
        self.reads.len()
    }

    /// Returns the message delivery that `sighting` records. `sighting` must record the receipt of a value,
    /// not a send.
    pub fn delivery(&self, sighting: Sighting) -> Delivery {
        self.deliveries[sighting.delivery as usize]
    }

    /// Whether `place`, which is a node or a service's key, is a node that has restarted. Such a node may
    /// have lost the broadcast values that it had received.
    pub fn has_restarted(&self, place: Place) -> bool {
        self.reads.get(place as usize).is_some_and(|reads| reads.inits > 1)
    }

    /// Returns the arrival time of the last read request that a node answered without a broadcast value that
    /// it had already received, if there was such a read. `arrival` identifies the node and the value.
    pub fn late_read_ns(&self, arrival: Sighting) -> Option<u64> {
        let reads = self.reads.get(arrival.place as usize)?;
        let misses =
            reads.misses.get(&arrival.value).map_or(reads.requested_ns.len(), |misses| *misses as usize);
        let requested_ns = *reads.requested_ns[..misses].last()?;
        (requested_ns > self.delivery(arrival).arrived_ns).then_some(requested_ns)
    }
}

/// A message in flight.
struct InFlight {
    from: Option<Place>,
    to: Place,
    sent_ns: u64,
    /// The broadcast values in the message, as pairs of a message field and an index into `Log::values`. A
    /// pair is left out if an earlier message had already delivered the same pair to the receiver.
    payload: Vec<(Field, u32)>,
    /// The data needed to match this message with its reply. Set only for a request to a key-value service
    /// such as `lin-kv`.
    call: Option<Call>,
}

struct Call {
    msg_id: i64,
    /// The key that the request accesses in the key-value service, with its digits removed. For example,
    /// `entry-1` and `entry-2` have the same pattern, but `counter` has a different one.
    key_pattern: String,
}

/// Builds a [`Log`] from the events of a journal.
pub(super) struct Sightings<'j> {
    journal: &'j Journal,
    /// The format of a client's request to broadcast a value: the message type, and the JSON key that holds
    /// the value.
    add_request: (&'j str, &'j str),
    /// For each participant name in the message journal, the index of the node with that name, or `None` if
    /// the name belongs to a client or a service.
    nodes: Vec<Option<Place>>,
    log: Log,
    numbers: FxHashMap<i64, u32>,
    fields: Fields,
    sent: FxHashMap<(Field, Place), ValueSet>,
    received: FxHashMap<(Field, Place), ValueSet>,
    flights: FxHashMap<MessageId, InFlight>,
    /// Requests that a service has received and not yet answered, by caller, service and `msg_id`.
    calls: FxHashMap<(u32, u32, i64), (InFlight, Delivery)>,
    /// When each client's latest read was received.
    requested_ns: FxHashMap<u32, u64>,
    /// The total size in bytes of all replies to client reads, and the size of the replies that were scanned
    /// for broadcast values.
    read_bytes: (usize, usize),
    found: Vec<(Field, i64)>,
    failure: Option<Untraced>,
}

impl<'j> Sightings<'j> {
    pub fn new(journal: &'j Journal, nodes: &[String], kind: &'j str, key: &'j str) -> Sightings<'j> {
        let mut log = Log::default();
        for node in nodes {
            log.places.number(node);
        }
        log.reads = vec![Reads::default(); log.places.all().len()];
        Sightings {
            journal,
            add_request: (kind, key),
            nodes: journal.names().iter().map(|name| log.places.known(name)).collect(),
            log,
            numbers: FxHashMap::default(),
            fields: Fields::default(),
            sent: FxHashMap::default(),
            received: FxHashMap::default(),
            flights: FxHashMap::default(),
            calls: FxHashMap::default(),
            requested_ns: FxHashMap::default(),
            read_bytes: (0, 0),
            found: Vec::new(),
            failure: None,
        }
    }

    /// Records one event of the message journal: a message was sent, received or lost. `page` is the chunk of
    /// the journal that contains the event.
    pub fn observe(&mut self, moment: &Moment, page: &Page, envelope: Envelope<'_>) {
        if self.log.sightings.len() > MAX_SIGHTINGS {
            self.failure = Some(Untraced::TooLarge);
        }
        let Moment { time_ns, happening, message } = *moment;
        match happening {
            _ if self.failure.is_some() => {}
            Happening::Sent if self.is_client(envelope.dest) => {
                self.reply(message, envelope, page.body(message))
            }
            Happening::Sent => {
                let flight = self.record_send(envelope, page.body(message), time_ns);
                self.flights.extend(flight.map(|flight| (message, flight)));
            }
            Happening::Received => self.receive(message, envelope, time_ns),
            Happening::Lost(_) => {
                self.log.lost.extend(self.flights.remove(&message).map(|flight| (message, flight.sent_ns)));
            }
        }
    }

    pub fn finish(mut self) -> Result<Log, Untraced> {
        self.failure.map_or(Ok(()), Err)?;
        for node in 0..self.log.node_count() {
            if let Some((message, requested_ns)) = self.log.reads[node].skipped {
                self.scan_read(node as Place, &self.journal.body(message), requested_ns);
            }
        }
        if self.log.reads.iter().all(|reads| reads.requested_ns.is_empty()) {
            return Err(Untraced::NoReads);
        }
        self.log.is_refuted.resize(self.fields.count(), false);
        Ok(self.log)
    }

    fn name(&self, number: u32) -> &'j str {
        &self.journal.names()[number as usize]
    }

    fn is_client(&self, number: u32) -> bool {
        is_client(self.name(number))
    }

    /// Records the broadcast values in a sent message, and returns the state to keep until the message
    /// arrives. Returns `None` unless the message travels between servers or is a client's request to
    /// broadcast a value.
    fn record_send(&mut self, envelope: Envelope<'_>, body: &str, sent_ns: u64) -> Option<InFlight> {
        let Envelope { src, dest, kind } = envelope;
        let (mut call, mut root) = (None, self.fields.child(ROOT, kind));
        let (from, to) = match (self.nodes[src as usize], self.nodes[dest as usize]) {
            (Some(from), Some(to)) => (from, to),
            (None, Some(to)) if self.is_client(src) && kind == self.add_request.0 => {
                let payload = vec![(REQUEST, self.register(body)?)];
                return Some(InFlight { from: None, to, sent_ns, payload, call });
            }
            (Some(from), None) if is_service(self.name(dest)) => {
                let key = json::field(body, "key").unwrap_or_default();
                let key_pattern = key.replace(|letter: char| letter.is_ascii_digit(), "");
                root = self.fields.child(root, &key_pattern);
                call = integer_at(body, "msg_id").map(|msg_id| Call { msg_id, key_pattern });
                let place = format!("{}[{}]", self.name(dest), key.trim_matches('"'));
                (from, self.log.places.number(&place))
            }
            (None, Some(to)) if is_service(self.name(src)) => {
                let (request, delivery) =
                    self.calls.remove(&(dest, src, integer_at(body, "in_reply_to")?))?;
                // A refused request, such as a failed compare-and-set, stores nothing.
                if kind == "error" {
                    return Some(InFlight { from: Some(request.to), to, sent_ns, payload: Vec::new(), call });
                }
                self.record_received_values(&request, delivery);
                root = self.fields.child(root, &request.call?.key_pattern);
                (request.to, to)
            }
            _ => return None,
        };
        Some(InFlight {
            from: Some(from),
            to,
            sent_ns,
            payload: self.record_sent_values(body, root, from, to),
            call,
        })
    }

    /// Registers the value that a client's request asks to broadcast, and returns its index in
    /// [`Log::values`].
    fn register(&mut self, body: &str) -> Option<u32> {
        let Some(value) = integer_at(body, self.add_request.1) else {
            self.failure = Some(Untraced::NotIntegers);
            return None;
        };
        Some(*self.numbers.entry(value).or_insert_with(|| {
            self.log.values.push(value);
            self.log.values.len() as u32 - 1
        }))
    }

    /// Records that `from` sent the broadcast values in `body`. Returns each value paired with its message
    /// field, except for the pairs that `to` has already received.
    fn record_sent_values(&mut self, body: &str, root: Field, from: Place, to: Place) -> Vec<(Field, u32)> {
        self.found.clear();
        self.fields.scan(body, root, &mut self.found);
        self.log.is_refuted.resize(self.fields.count(), false);
        let mut payload = Vec::new();
        for numbers in self.found.chunk_by(|a, b| a.0 == b.0) {
            let field = numbers[0].0;
            if self.log.is_refuted[field as usize] {
                continue;
            }
            let sent = self.sent.entry((field, from)).or_default();
            let received = self.received.entry((field, to)).or_default();
            for (_, number) in numbers {
                let Some(&value) = self.numbers.get(number) else {
                    // This number was never broadcast, so the field does not carry broadcast values. Negative
                    // numbers are exempt, because they often mean "no value".
                    self.log.is_refuted[field as usize] |= *number >= 0;
                    continue;
                };
                if sent.insert(value) {
                    self.log.sightings.push(Sighting { field, place: from, value, delivery: SENT });
                }
                if !received.contains(value) {
                    payload.push((field, value));
                }
            }
        }
        payload
    }

    fn receive(&mut self, message: MessageId, envelope: Envelope<'_>, arrived_ns: u64) {
        let Envelope { src, dest, kind } = envelope;
        if self.is_client(dest) {
            return;
        }
        if let Some(node) = self.nodes[dest as usize].filter(|_| self.is_client(src)) {
            self.log.reads[node as usize].inits += u32::from(kind == "init");
            match kind {
                "read" => self.requested_ns.insert(src, arrived_ns),
                _ => self.requested_ns.remove(&src),
            };
        }
        let flight = self.flights.remove(&message).or_else(|| {
            // The message was already delivered or lost, so this is a duplicate. Process it only if the
            // original was lost, or if the receiver is a service such as `lin-kv`, which replies to
            // duplicates too.
            let again = is_service(self.name(dest)).then_some(arrived_ns);
            let sent_ns = self.log.lost.remove(&message).or(again)?;
            self.record_send(envelope, &self.journal.body(message), sent_ns)
        });
        let Some(flight) = flight else { return };
        let delivery = Delivery { message, from: flight.from, sent_ns: flight.sent_ns, arrived_ns };
        match &flight.call {
            Some(call) => drop(self.calls.insert((src, dest, call.msg_id), (flight, delivery))),
            None => self.record_received_values(&flight, delivery),
        }
    }

    /// Records that the receiver of `flight` has received the broadcast values in that message.
    fn record_received_values(&mut self, flight: &InFlight, delivery: Delivery) {
        let (before, index) = (self.log.sightings.len(), self.log.deliveries.len() as u32);
        for &(field, value) in &flight.payload {
            if self.received.entry((field, flight.to)).or_default().insert(value) {
                self.log.sightings.push(Sighting { field, place: flight.to, value, delivery: index });
            }
        }
        if self.log.sightings.len() > before {
            self.log.deliveries.push(delivery);
        }
    }

    /// Processes a reply to a client. If the reply answers a read, records the broadcast values that it
    /// returned. Once `ALL_READS_BYTES` have been scanned, only a sample of the replies is examined.
    fn reply(&mut self, message: MessageId, Envelope { src, dest, .. }: Envelope<'_>, body: &str) {
        let (Some(node), Some(&requested_ns)) = (self.nodes[src as usize], self.requested_ns.get(&dest))
        else {
            return;
        };
        let (all, scanned) = &mut self.read_bytes;
        *all += body.len();
        if *scanned > ALL_READS_BYTES + *all / READ_SAMPLING {
            self.log.reads[node as usize].skipped = Some((message, requested_ns));
            return;
        }
        *scanned += body.len();
        self.scan_read(node, body, requested_ns);
    }

    fn scan_read(&mut self, node: Place, body: &str, requested_ns: u64) {
        if kind(body).as_deref() != Some("read_ok") {
            return;
        }
        self.found.clear();
        self.fields.scan(body, READ, &mut self.found);
        let (reads, returned) =
            (&mut self.log.reads[node as usize], self.sent.entry((READ, node)).or_default());
        for &value in self.found.iter().filter_map(|(_, number)| self.numbers.get(number)) {
            if returned.insert(value) {
                reads.misses.insert(value, reads.requested_ns.len() as u32);
                self.log.sightings.push(Sighting { field: READ, place: node, value, delivery: SENT });
            }
        }
        reads.requested_ns.push(requested_ns);
        reads.skipped = None;
    }
}

fn integer_at(body: &str, key: &str) -> Option<i64> {
    fields::integer(json::field(body, key)?)
}

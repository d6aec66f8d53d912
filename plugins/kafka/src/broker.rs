//! One node's logs, as a state machine. It handles client requests and peers' changes, and produces replies
//! and changes to replicate.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use anti_entropy::mesh::{Audience, Exchange};
use guest_sdk::disk::Disk;
use guest_sdk::size::{Budget, MAX_BATCH_BYTES, json_bytes};
use guest_sdk::{Context, DiskError, Error, ErrorCode, Json, JsonKey, Result, assert};
use serde::{Deserialize, Serialize};
use thresholds::piece_size;

use crate::usage::{self, Usage};

/// The most messages that a poll returns from one log; the next poll returns more.
const MAX_POLL_MESSAGES: usize = 1000;

thresholds::define! {
    /// The size limits of a poll's reply. Lowered settings are raised to half of the available messages and
    /// three quarters of their bytes, so that consumers still catch up in a few polls.
    pub struct Limits {
        /// The maximum number of messages that a poll returns from one log.
        poll_messages: "poll-messages" = MAX_POLL_MESSAGES, hunt [DEFAULT, DEFAULT, 1];
        /// The maximum number of bytes that a poll returns from all logs together.
        poll_bytes: "poll-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, DEFAULT, 16];
    }
}

/// The disk keys, or key prefixes, of messages, committed offsets, tickets and conflicts.
const LOGS: &str = "log/";
const COMMITTED: &str = "committed/";
const TICKETS: &str = "tickets";
const CONFLICTS: &str = "conflict/";

/// The maximum number of logs that inspection lists.
const MAX_SHOWN_LOGS: usize = 20;
/// Logs with longer keys are only counted, since inspection is limited to 1 MiB.
const MAX_SHOWN_KEY_BYTES: usize = 1024;

/// The sequence number of a message that is forwarded to its log's owner. Each node's tickets increase.
pub type Ticket = u64;

/// The result of a client's `send`.
#[derive(Debug, PartialEq, Eq)]
pub enum Placement {
    /// This node owns the log, and has appended the message.
    Here { offset: u64 },
    /// The message is being forwarded to the owner of the log.
    Forwarded { owner: usize, ticket: Ticket },
}

/// An update that is queued for replication.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    /// A message in a log that this node owns, or that it returns to an owner that has lost data.
    Message { key: Arc<str>, offset: usize },
    /// A log's committed offset has increased.
    Committed { key: Arc<str> },
    /// A message for a log that a peer owns.
    Send { ticket: Ticket, key: Arc<str>, message: JsonKey },
    /// The offset that a peer's forwarded message received.
    Placed { peer: usize, ticket: Ticket, offset: u64 },
}

/// The wire format of an [`Item`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Message { key: String, offset: usize, message: Json },
    Committed { key: String, offset: u64 },
    Send { ticket: Ticket, key: String, message: Json },
    Placed { ticket: Ticket, offset: u64 },
}

/// The state of one node.
#[derive(Serialize, Deserialize)]
pub struct Broker {
    me: usize,
    /// The number of nodes that own logs. They are the first ones in the node list.
    owners: NonZeroU32,
    /// A message's offset is its index. For a log that another node owns, this is a prefix of the owner's
    /// copy.
    logs: BTreeMap<Arc<str>, Vec<Json>>,
    committed: BTreeMap<Arc<str>, u64>,
    next_ticket: Ticket,
    /// The next ticket expected from each node. A lower one marks a duplicate message.
    unused_tickets: Vec<Ticket>,
    /// Forwarded messages that wait until this node has caught up with its peers, by sender and ticket. A
    /// crash may drop them, because their clients have no reply yet.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    held: BTreeMap<usize, BTreeMap<Ticket, (String, Json)>>,
    /// For each key, the peers whose copy of the log differs from this node's at some offset.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    conflicts: BTreeMap<String, BTreeSet<usize>>,
    pub exchange: Exchange<Item>,
    #[serde(skip)]
    pub usage: Usage,
    #[serde(skip)]
    pub limits: Limits,
}

/// A summary of a node's logs, for inspection and invariants.
#[derive(Serialize)]
pub struct Status<'b> {
    keys: usize,
    /// The status of up to `MAX_SHOWN_LOGS` logs, in key order.
    logs: BTreeMap<&'b str, LogStatus>,
}

#[derive(Serialize)]
struct LogStatus {
    length: usize,
    committed: Option<u64>,
}

impl Broker {
    /// An empty broker. The first `owners` nodes own logs, or all nodes if there are fewer.
    pub fn new(context: &Context, owners: NonZeroU32, interval: Duration) -> Self {
        Broker {
            me: context.index(),
            owners,
            logs: BTreeMap::new(),
            committed: BTreeMap::new(),
            next_ticket: 0,
            unused_tickets: vec![0; context.node_ids.len()],
            exchange: Exchange::new(context, interval),
            held: BTreeMap::new(),
            conflicts: BTreeMap::new(),
            usage: Usage::default(),
            limits: Limits::default(),
        }
    }

    /// Summarizes the logs for inspection.
    pub fn status(&self) -> Status<'_> {
        let log = |(key, log): (&'_ Arc<str>, &Vec<Json>)| LogStatus {
            length: log.len(),
            committed: self.committed.get(key).copied(),
        };
        let logs = self
            .logs
            .iter()
            .filter(|(key, _)| key.len() <= MAX_SHOWN_KEY_BYTES)
            .take(MAX_SHOWN_LOGS)
            .map(|entry| (&**entry.0, log(entry)));
        Status { keys: self.logs.len(), logs: logs.collect() }
    }

    /// Counts the memory of a state that was restored or migrated.
    pub fn measure(&mut self) {
        let held = self.held.values().flat_map(BTreeMap::values).map(|(key, message)| (&**key, message));
        let messages = self.logs.iter().flat_map(|(key, log)| log.iter().map(|message| (&**key, message)));
        let messages = messages.chain(held).map(|(key, message)| usage::message_bytes(key, message));
        self.usage.stored = messages.chain(self.committed.keys().map(|key| usage::entry_bytes(key))).sum();
        self.exchange.peers().for_each(|peer| self.measure_forwarded(peer));
    }

    /// Counts the forwarded messages that a peer has not confirmed.
    pub fn measure_forwarded(&mut self, peer: usize) {
        let sizes = self.exchange.backlog(peer).map(|item| match item {
            Item::Send { key, message, .. } => usage::forwarded_bytes(key, message),
            _ => 0,
        });
        self.usage.forwarded.insert(peer, sizes.sum());
    }

    /// Whether this node assigns the offsets of a key.
    pub fn owns(&self, key: &str) -> bool {
        self.owner(key) == self.me
    }

    /// Returns a peer that this node must catch up with before it appends. That peer may have messages that
    /// this node has lost, so an append could assign an offset twice.
    pub fn awaited_peer(&self) -> Option<usize> {
        let exchange = &self.exchange;
        if exchange.is_starting() || exchange.has_lost_data() {
            exchange.missing_peer()
        } else {
            exchange.loading_peer()
        }
    }

    /// Refuses a message if its log has conflicting copies, or the node is full.
    pub fn check_send(&self, key: &str, message: &Json) -> Result<()> {
        if self.conflicts.contains_key(key) {
            let text = "the log of this key differs from another node's copy, because its owner lost data and \
                reused an offset; poll each node to save its copy, and then restart the nodes whose copy you \
                discard with empty disks";
            return Err(Error::new(ErrorCode::TemporarilyUnavailable, text));
        }
        self.usage.check(usage::message_bytes(key, message))
    }

    /// Refuses offsets for unknown keys if the node is full. Consumers of existing logs can always commit.
    pub fn check_commit(&self, offsets: &BTreeMap<String, u64>) -> Result<()> {
        let is_unknown = |key: &&str| !self.committed.contains_key(*key) && !self.logs.contains_key(*key);
        self.usage.check(offsets.keys().map(String::as_str).filter(is_unknown).map(usage::entry_bytes).sum())
    }

    /// Appends a client's message, or forwards it to the owner of its log.
    pub fn send(&mut self, key: &str, message: JsonKey) -> Placement {
        let owner = self.owner(key);
        if owner == self.me {
            return Placement::Here { offset: self.append(key, message.value().clone()) };
        }
        *self.usage.forwarded.entry(owner).or_default() += usage::forwarded_bytes(key, &message);
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.save_tickets();
        self.exchange.push(Item::Send { ticket, key: key.into(), message }, Audience::Only(owner));
        Placement::Forwarded { owner, ticket }
    }

    /// The ticket that the next forwarded message will get.
    pub fn next_ticket(&self) -> Ticket {
        self.next_ticket
    }

    /// Returns this node's messages for each key, starting at the requested offset. Keys without messages are
    /// omitted. The reply holds at most one batch; the next poll returns more.
    pub fn poll(&self, offsets: BTreeMap<String, u64>) -> BTreeMap<String, Vec<(u64, Json)>> {
        let mut budget = Budget::new(piece_size(self.limits.poll_bytes, MAX_BATCH_BYTES, || {
            let entries = offsets.iter().flat_map(|(key, from)| self.pollable(key, *from));
            entries.map(|entry| json_bytes(&entry)).sum::<usize>() / 4 * 3
        }));
        let mut fits = |entry: &(u64, &Json)| {
            let fits = budget.admit(json_bytes(entry));
            assert::sometimes!(!fits, "a poll leaves messages out for their bytes");
            fits
        };
        let polled = offsets.into_iter().map(|(key, from)| {
            let entries = self.pollable(&key, from).take_while(&mut fits);
            let messages: Vec<_> = entries.map(|(offset, message)| (offset, message.clone())).collect();
            (key, messages)
        });
        polled.filter(|(_, messages)| !messages.is_empty()).collect()
    }

    /// The messages of a log from an offset on, as many as one poll may return.
    fn pollable(&self, key: &str, from: u64) -> impl Iterator<Item = (u64, &Json)> + use<'_> {
        let log = self.logs.get(key).map_or(&[][..], Vec::as_slice);
        let skipped = usize::try_from(from).unwrap_or(usize::MAX);
        let remaining = log.len().saturating_sub(skipped);
        let most = piece_size(self.limits.poll_messages, MAX_POLL_MESSAGES, || remaining.div_ceil(2));
        assert::sometimes!(remaining > most, "a poll leaves messages out for their number");
        (0..).zip(log).skip(skipped).take(most)
    }

    /// Records the offsets that a client commits.
    pub fn commit(&mut self, offsets: &BTreeMap<String, u64>) {
        for (key, offset) in offsets {
            if self.raise(key, *offset) {
                self.exchange.push(Item::Committed { key: key.as_str().into() }, Audience::All);
            }
        }
    }

    /// The committed offsets of these keys, if they have any.
    pub fn committed(&self, keys: Vec<String>) -> BTreeMap<String, u64> {
        let offsets = keys.into_iter().filter_map(|key| Some((self.committed.get(&*key).copied()?, key)));
        offsets.map(|(offset, key)| (key, offset)).collect()
    }

    /// Where a batch to a peer must end to stay within the byte limit.
    pub fn cut(&self, peer: usize) -> Option<u64> {
        self.exchange.cut(peer, |item| json_bytes(&self.change(item)))
    }

    /// The changes that a batch to a peer must contain.
    pub fn changes(&self, peer: usize) -> Vec<Change> {
        self.exchange.content(peer).map(|item| self.change(item)).collect()
    }

    /// Applies a peer's change, if it is new. If it reports the offset of a message that this node forwarded,
    /// returns the ticket and the offset.
    pub fn apply(&mut self, peer: usize, change: Change) -> Option<(Ticket, u64)> {
        match change {
            Change::Message { key, offset, message } => self.copy(peer, &key, offset, message),
            Change::Committed { key, offset } => drop(self.raise(&key, offset)),
            Change::Send { ticket, key, message } => self.accept(peer, ticket, key, message),
            Change::Placed { ticket, offset } => return Some((ticket, offset)),
        }
        None
    }

    /// Appends the forwarded messages that were held, if this node has caught up.
    pub fn place_held(&mut self) {
        if self.held.is_empty() || self.awaited_peer().is_some() {
            return;
        }
        for (peer, messages) in std::mem::take(&mut self.held) {
            for (ticket, (key, message)) in messages {
                self.usage.stored -= usage::message_bytes(&key, &message);
                self.place(peer, ticket, &key, message);
            }
        }
    }

    /// Handles a peer that may have lost data: sends it the logs that it owns and all committed offsets, and
    /// resets its tickets.
    pub fn forget(&mut self, peer: usize) {
        let owners = self.owners();
        for (key, log) in self.logs.iter().filter(|(key, _)| owner(key, owners) == peer) {
            let messages = (0..log.len()).map(|offset| Item::Message { key: key.clone(), offset });
            self.exchange.extend(messages, Audience::Only(peer));
        }
        let committed = self.committed.keys().map(|key| Item::Committed { key: key.clone() });
        self.exchange.extend(committed, Audience::All);
        for (key, message) in self.held.remove(&peer).unwrap_or_default().values() {
            self.usage.stored -= usage::message_bytes(key, message);
        }
        // Clear the conflicts with this peer. Replication restarts from the beginning, so it detects any that
        // remain.
        for key in self.conflicts.keys().cloned().collect::<Vec<_>>() {
            self.set_conflict(&key, peer, false);
        }
        self.usage.forwarded.remove(&peer);
        self.unused_tickets[peer] = 0;
        self.save_tickets();
    }

    /// Restores the state from the disk.
    pub fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        for (_, (key, offset, message)) in disk.scan::<(Arc<str>, usize, Json)>(LOGS)? {
            let log = self.logs.entry(key.clone()).or_default();
            if log.len() != offset {
                return Err(DiskError::Unexpected(format!("the log of {key} has a gap at {}", log.len())));
            }
            log.push(message);
        }
        self.committed = disk.scan(COMMITTED)?.into_iter().map(|(_, committed)| committed).collect();
        self.conflicts = disk.scan(CONFLICTS)?.into_iter().map(|(_, conflict)| conflict).collect();
        if let Some(tickets) = disk.read(TICKETS)? {
            (self.next_ticket, self.unused_tickets) = tickets;
        }
        Ok(())
    }

    fn save_tickets(&mut self) {
        self.exchange.storage.write(TICKETS.to_owned(), &(self.next_ticket, &self.unused_tickets));
    }

    fn owners(&self) -> usize {
        let nodes = self.unused_tickets.len();
        usize::try_from(self.owners.get()).map_or(nodes, |owners| owners.min(nodes))
    }

    fn owner(&self, key: &str) -> usize {
        owner(key, self.owners())
    }

    /// Appends to a log that this node owns. Returns the offset.
    fn append(&mut self, key: &str, message: Json) -> u64 {
        let key: Arc<str> = key.into();
        let log = self.logs.entry(key.clone()).or_default();
        let offset = log.len();
        self.usage.stored += usage::message_bytes(&key, &message);
        log.push(message.clone());
        self.exchange.storage.write(message_key(&key, offset), &(&key, offset, message));
        self.exchange.push(Item::Message { key, offset }, Audience::All);
        offset as u64
    }

    /// Copies a message of a peer's log, or recovers one of this node's own, unless its offset shows that it
    /// is already here.
    fn copy(&mut self, peer: usize, key: &str, offset: usize, message: Json) {
        let owner = self.owner(key);
        let is_conflicting = self.conflicts.get(key).is_some_and(|peers| peers.contains(&peer));
        if is_conflicting || (owner != peer && owner != self.me) {
            return;
        }
        let log = self.logs.entry(key.into()).or_default();
        assert::always!(offset <= log.len(), "a log has no gaps", {"key": key, "offset": offset, "length": log.len()});
        if log.get(offset).is_some_and(|known| *known != message) {
            self.set_conflict(key, peer, true);
        } else if log.len() == offset && owner == self.me {
            self.exchange.note_lost_data();
            self.append(key, message);
        } else if log.len() == offset {
            self.usage.stored += usage::message_bytes(key, &message);
            log.push(message.clone());
            self.exchange.storage.write(message_key(key, offset), &(key, offset, message));
        }
    }

    fn set_conflict(&mut self, key: &str, peer: usize, is_conflicting: bool) {
        let mut peers = self.conflicts.remove(key).unwrap_or_default();
        if is_conflicting {
            peers.insert(peer);
        } else {
            peers.remove(&peer);
        }
        if peers.is_empty() {
            self.exchange.storage.remove(format!("{CONFLICTS}{key}"));
        } else {
            self.exchange.storage.write(format!("{CONFLICTS}{key}"), &(key, &peers));
            self.conflicts.insert(key.to_owned(), peers);
        }
    }

    /// Appends a forwarded message, or holds it until this node has caught up with its peers.
    fn accept(&mut self, peer: usize, ticket: Ticket, key: String, message: Json) {
        if self.held.is_empty() && self.awaited_peer().is_none() {
            return self.place(peer, ticket, &key, message);
        }
        let bytes = usage::message_bytes(&key, &message);
        // A held message counts towards this node's capacity. If the node is full, drop the message, and its
        // client times out.
        if self.usage.check(bytes).is_ok()
            && self.held.entry(peer).or_default().insert(ticket, (key, message)).is_none()
        {
            self.usage.stored += bytes;
        }
    }

    /// Appends a message that a peer has forwarded, unless its ticket shows that it is a duplicate.
    fn place(&mut self, peer: usize, ticket: Ticket, key: &str, message: Json) {
        assert::sometimes!(ticket < self.unused_tickets[peer], "a message that comes twice is appended once");
        if ticket < self.unused_tickets[peer] || !self.owns(key) || self.conflicts.contains_key(key) {
            return;
        }
        self.unused_tickets[peer] = ticket + 1;
        self.save_tickets();
        let offset = self.append(key, message);
        self.exchange.push(Item::Placed { peer, ticket, offset }, Audience::Only(peer));
    }

    /// Commits an offset if it is higher than the committed one. Returns whether it was.
    fn raise(&mut self, key: &str, offset: u64) -> bool {
        if self.committed.get(key).is_some_and(|committed| *committed >= offset) {
            return false;
        }
        if self.committed.insert(key.into(), offset).is_none() {
            self.usage.stored += usage::entry_bytes(key);
        }
        self.exchange.storage.write(format!("{COMMITTED}{key}"), &(key, offset));
        true
    }

    fn change(&self, item: &Item) -> Change {
        match item {
            Item::Message { key, offset } => Change::Message {
                key: key.to_string(),
                offset: *offset,
                message: self.logs[key][*offset].clone(),
            },
            Item::Committed { key } => {
                Change::Committed { key: key.to_string(), offset: self.committed[key] }
            }
            Item::Send { ticket, key, message } => {
                Change::Send { ticket: *ticket, key: key.to_string(), message: message.value().clone() }
            }
            Item::Placed { ticket, offset, .. } => Change::Placed { ticket: *ticket, offset: *offset },
        }
    }
}

/// The disk key of a message. The keys of one log sort by offset.
fn message_key(key: &str, offset: usize) -> String {
    format!("{LOGS}{key}/{offset:016x}")
}

/// The index of the node that owns a key's log. The hash is FNV-1a followed by MurmurHash3's finalizer,
/// because FNV-1a alone gives similar hashes for short, similar keys.
pub fn owner(key: &str, owners: usize) -> usize {
    let hash = key.bytes().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    usize::try_from((hash ^ (hash >> 33)) % owners as u64).unwrap_or(0)
}

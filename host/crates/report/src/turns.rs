//! Encodes turns as compressed data columns for the HTML report. A turn is a node's handling of one event
//! (such as a message or a timer), including the messages that it sent and the change to its state.
//!
//! To save space, a turn that handles a message omits its time, its node and the ID of the first message that
//! it sent. The report derives these three values from the delivery of the handled message.

use glomers_simulator::inspection::difference;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, Journal};
use serde_json::Value;

use super::packing::{Packed, Packing};
use super::recording::Recording;

/// The size limit in bytes for all node state data (changes and snapshots) in the HTML report. After the
/// limit is reached, the report omits all later events that nodes handled.
const MAX_STATES: usize = 64 << 20;

/// A new full snapshot of a node's state is written only after at least this many bytes of state changes.
/// Snapshots let the report show any state without applying every change since the start of the run.
const MIN_CHANGES: usize = 2 << 10;

/// Limits how often a node's full state is written. The next snapshot is written only after the state changes
/// since the last snapshot total at least `CHANGES_PER_STATE` times that snapshot's size.
const CHANGES_PER_STATE: usize = 4;

/// Codes for the report's data column `turn-what`, which records the cause of each event on a node.
///
/// `RECEIPT`: the node received and handled a message.
///
/// `RECEIPT_WITHOUT_TURN`: the node received a message, but the run has no record that it handled it.
///
/// Any other cause, such as a timer, is encoded as `OTHERS + CAUSES * node_index + cause_code(cause)`.
const RECEIPT: u64 = 0;
const RECEIPT_WITHOUT_TURN: u64 = 1;
const OTHERS: u64 = 2;
const CAUSES: u64 = 5;

/// Encodes the events that nodes handled, with their state changes, as compressed columns. Also returns the
/// number of events omitted because the state data exceeded `MAX_STATES` bytes.
pub(super) fn add(recording: &Recording) -> (Packed, usize) {
    let mut receipts = Receipts::default();
    if !recording.turns.is_empty() {
        receipts = Receipts::of(&recording.messages, &recording.about.nodes);
    }
    let mut states = States::new(recording.about.nodes.len());
    let [mut kinds, mut gap, mut first, mut sent, mut synced] = std::array::from_fn(|_| Packing::default());
    let (mut now_ns, mut end) = (0, 0);
    let mut omitted = 0;
    for turn in &recording.turns {
        if states.len() > MAX_STATES {
            omitted += 1;
            continue;
        }
        if let Cause::Message(message) = turn.cause {
            // The message log has a delivery for every message that a node handled. This lookup fails only if
            // someone edited the run's stored files.
            let Some((skipped, receipt)) = receipts.find(message) else { continue };
            (0..skipped).for_each(|_| kinds.push(RECEIPT_WITHOUT_TURN));
            kinds.push(RECEIPT);
            (now_ns, end) = (receipt.time_ns, receipt.sent);
        } else {
            kinds.push(OTHERS + CAUSES * turn.node as u64 + cause_code(turn.cause));
            gap.push(turn.time_ns.saturating_sub(now_ns));
            first.push(u64::from(turn.sent[0].saturating_sub(end)));
            if let Cause::Sync(message) = turn.cause {
                synced.push(message.map_or(0, |message| u64::from(message) + 1));
            }
            (now_ns, end) = (now_ns.max(turn.time_ns), end.max(turn.sent[0]));
        }
        let count = turn.messages().len() as u32;
        end += count;
        sent.push(2 * u64::from(count) + u64::from(turn.change.is_some()));
        states.record(turn);
    }
    let columns = vec![
        ("turn-what", kinds.end()),
        ("turn-gap", gap.end()),
        ("turn-first", first.end()),
        ("turn-sent", sent.end()),
        ("turn-synced", synced.end()),
        ("change-length", states.lengths.end()),
        ("changes", states.changes.end()),
        ("state-step", states.steps.end()),
        ("state-length", states.snapshot_lengths.end()),
        ("states", states.snapshots.end()),
    ];
    (columns, omitted)
}

fn cause_code(cause: Cause) -> u64 {
    match cause {
        Cause::Start | Cause::Message(_) => 0,
        Cause::Timer => 1,
        Cause::Swap => 2,
        Cause::End => 3,
        Cause::Sync(_) => 4,
    }
}

/// A message that reached a node.
struct Receipt {
    message: u32,
    time_ns: u64,
    /// The total number of messages that had been sent in the run when this message was delivered.
    sent: u32,
}

/// Every delivery of a message to a node, in chronological order. `find` has already returned or skipped the
/// entries before index `next`.
#[derive(Default)]
struct Receipts {
    all: Vec<Receipt>,
    next: usize,
}

impl Receipts {
    fn of(messages: &Journal, nodes: &[String]) -> Receipts {
        let is_node: Vec<bool> = messages.names().iter().map(|name| nodes.contains(name)).collect();
        let (mut all, mut sent) = (Vec::new(), 0);
        for moment in messages.moments() {
            match moment.happening {
                Happening::Sent => sent += 1,
                Happening::Received if is_node[messages.message(moment.message).dest as usize] => {
                    all.push(Receipt { message: moment.message, time_ns: moment.time_ns, sent });
                }
                _ => {}
            }
        }
        Receipts { all, next: 0 }
    }

    /// Advances to the next delivery of `message`. Returns the number of other deliveries that were skipped,
    /// and the matching delivery.
    fn find(&mut self, message: u32) -> Option<(usize, &Receipt)> {
        let from = self.next;
        let skipped = self.all[from..].iter().position(|receipt| receipt.message == message)?;
        self.next = from + skipped + 1;
        Some((skipped, &self.all[from + skipped]))
    }
}

/// Encodes node states as a sequence of changes with occasional full snapshots.
struct States {
    lengths: Packing,
    changes: Packing,
    /// The position of each snapshot in the combined sequence of all nodes' state changes. Each position is
    /// stored as the difference from the previous one.
    steps: Packing,
    snapshot_lengths: Packing,
    snapshots: Packing,
    nodes: Vec<NodeState>,
    count: u64,
    last: u64,
}

/// The current state of one node, and the byte counts that decide when to write the next full snapshot of
/// that state.
#[derive(Clone, Default)]
struct NodeState {
    state: Option<Value>,
    /// The size in bytes of the node's state changes since its last full snapshot.
    changed_bytes: usize,
    /// The size in bytes of the node's last snapshot.
    length: usize,
}

impl States {
    fn new(nodes: usize) -> States {
        States {
            lengths: Packing::default(),
            changes: Packing::default(),
            steps: Packing::default(),
            snapshot_lengths: Packing::default(),
            snapshots: Packing::default(),
            nodes: vec![NodeState::default(); nodes],
            count: 0,
            last: 0,
        }
    }

    fn len(&self) -> usize {
        self.changes.len() + self.snapshots.len()
    }

    fn record(&mut self, turn: &Turn) {
        let Some(change) = &turn.change else { return };
        let start = self.changes.len();
        serde_json::to_writer(&mut self.changes, change).expect("writing to memory cannot fail");
        let length = self.changes.len() - start;
        self.lengths.push(length as u64);
        self.count += 1;
        let node = &mut self.nodes[turn.node];
        difference::apply(&mut node.state, change);
        if change.as_array().is_some_and(|parts| parts.len() < 2) {
            // This change replaces the whole state, so it serves as a snapshot.
            (node.changed_bytes, node.length) = (0, length);
            return;
        }
        node.changed_bytes += length;
        let Some(state) = &node.state else { return };
        if node.changed_bytes < MIN_CHANGES.max(CHANGES_PER_STATE * node.length) {
            return;
        }
        let start = self.snapshots.len();
        serde_json::to_writer(&mut self.snapshots, state).expect("writing to memory cannot fail");
        (node.changed_bytes, node.length) = (0, self.snapshots.len() - start);
        self.snapshot_lengths.push(node.length as u64);
        self.steps.push(self.count - self.last);
        self.last = self.count;
    }
}

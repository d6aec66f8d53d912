//! What nodes did and held, as columns of the page's data. A turn that a message caused is told by the message's receipt,
//! which is there already: its time, its node, and which message its first one is.

use glomers_simulator::inspection::difference;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, Journal};
use serde_json::Value;

use super::packing::{Packed, Packing};
use super::recording::Recording;

/// Bytes of all changes and states together; what came later is left out.
const MAX_STATES: usize = 64 << 20;

/// A node's whole state is written again after so many bytes of changes, so that any state is found without a replay...
const MIN_CHANGES: usize = 2 << 10;

/// ...and not before its changes are so many times as long as the state was.
const CHANGES_PER_STATE: usize = 4;

/// The kinds of turns in the column `turn-what`; those of other causes follow, for each node.
const RECEIPT: u64 = 0;
const RECEIPT_WITHOUT_TURN: u64 = 1;
const OTHERS: u64 = 2;
const CAUSES: u64 = 5;

/// The turns, and how many of them are left out.
pub(super) fn add(recording: &Recording) -> (Packed, usize) {
    let mut receipts = Receipts::default();
    if !recording.turns.is_empty() {
        receipts = Receipts::of(&recording.messages, &recording.about.nodes);
    }
    let mut states = States::new(recording.about.nodes.len());
    let [mut what, mut gap, mut first, mut sent, mut synced] = std::array::from_fn(|_| Packing::default());
    let (mut now_ns, mut end) = (0, 0);
    let mut omitted = 0;
    for turn in &recording.turns {
        if states.len() > MAX_STATES {
            omitted += 1;
            continue;
        }
        if let Cause::Message(message) = turn.cause {
            // Only files that somebody has changed tell of messages that no node received.
            let Some((skipped, receipt)) = receipts.find(message) else { continue };
            (0..skipped).for_each(|_| what.push(RECEIPT_WITHOUT_TURN));
            what.push(RECEIPT);
            (now_ns, end) = (receipt.time_ns, receipt.sent);
        } else {
            what.push(OTHERS + CAUSES * turn.node as u64 + number(turn.cause));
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
        states.note(turn);
    }
    let columns = vec![
        ("turn-what", what.end()),
        ("turn-gap", gap.end()),
        ("turn-first", first.end()),
        ("turn-sent", sent.end()),
        ("turn-synced", synced.end()),
        ("change-length", states.lengths.end()),
        ("changes", states.changes.end()),
        ("state-step", states.steps.end()),
        ("state-length", states.whole_lengths.end()),
        ("states", states.wholes.end()),
    ];
    (columns, omitted)
}

fn number(cause: Cause) -> u64 {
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
    /// How many messages there were by then.
    sent: u32,
}

/// All of them in order; those before `next` are done with.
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

    /// The next receipt of a message, and how many lie before it.
    fn find(&mut self, message: u32) -> Option<(usize, &Receipt)> {
        let from = self.next;
        let skipped = self.all[from..].iter().position(|receipt| receipt.message == message)?;
        self.next = from + skipped + 1;
        Some((skipped, &self.all[from + skipped]))
    }
}

/// How states changed, and now and then the whole of one.
struct States {
    lengths: Packing,
    changes: Packing,
    /// The changes after which there is a whole state, each as the step from the one before.
    steps: Packing,
    whole_lengths: Packing,
    wholes: Packing,
    nodes: Vec<Shown>,
    count: u64,
    last: u64,
}

/// What a node shows.
#[derive(Clone, Default)]
struct Shown {
    state: Option<Value>,
    /// Bytes of changes since its state was last written whole.
    since: usize,
    /// How long it was then.
    length: usize,
}

impl States {
    fn new(nodes: usize) -> States {
        States {
            lengths: Packing::default(),
            changes: Packing::default(),
            steps: Packing::default(),
            whole_lengths: Packing::default(),
            wholes: Packing::default(),
            nodes: vec![Shown::default(); nodes],
            count: 0,
            last: 0,
        }
    }

    fn len(&self) -> usize {
        self.changes.len() + self.wholes.len()
    }

    fn note(&mut self, turn: &Turn) {
        let Some(change) = &turn.change else { return };
        let start = self.changes.len();
        serde_json::to_writer(&mut self.changes, change).expect("memory takes everything");
        let length = self.changes.len() - start;
        self.lengths.push(length as u64);
        self.count += 1;
        let node = &mut self.nodes[turn.node];
        difference::apply(&mut node.state, change);
        if change.as_array().is_some_and(|parts| parts.len() < 2) {
            // Such a change is a whole state.
            (node.since, node.length) = (0, length);
            return;
        }
        node.since += length;
        let Some(state) = &node.state else { return };
        if node.since < MIN_CHANGES.max(CHANGES_PER_STATE * node.length) {
            return;
        }
        let start = self.wholes.len();
        serde_json::to_writer(&mut self.wholes, state).expect("memory takes everything");
        (node.since, node.length) = (0, self.wholes.len() - start);
        self.whole_lengths.push(node.length as u64);
        self.steps.push(self.count - self.last);
        self.last = self.count;
    }
}

//! Rebuilds from the journal which message caused which.
//!
//! A message is caused by one that its sender received just before, unless a timer was due. A program can
//! read several messages at once, so its output is spread evenly over them. That keeps the number of chains
//! right, even where it confuses two of them. A program with a backlog makes chains look longer than they
//! are, so no rule relies on their length alone.

use std::collections::VecDeque;
use std::iter;

use glomers_protocol::is_client;
use glomers_services as services;
use rustc_hash::FxHashMap;

use super::content::Content;
use crate::journal::{Happening, Journal, MessageId};

/// A message counts as caused by a delivery if it is sent within this time. The slack is needed because
/// programs read their input late, and their threads are delayed.
pub(super) const SLACK_NS: u64 = 1_000_000;

/// A request, its reply and a few forwards make a chain of at most this length.
const SHORT_CHAIN: u32 = 3;

/// A node's step that came shortly after a delivery, but in which a timer was also due.
#[derive(Clone, Copy)]
pub(super) struct TimedTurn {
    pub node: usize,
    pub time_ns: u64,
    /// The ID that the next message would get when the node's step began.
    pub first: MessageId,
}

/// A link and the hash of a body. Messages with the same key are copies of each other.
pub(super) type Key = (u32, u32, u64);

/// A message between nodes, or between a node and a service.
#[derive(Clone, Copy, Default)]
pub(super) struct Hop {
    pub id: MessageId,
    pub time_ns: u64,
    pub src: u32,
    pub dest: u32,
    pub content: Content,
    pub bytes: usize,
    /// The index of the message that caused this one. It is `None` for the effect of a timer or of a client's
    /// request.
    pub cause: Option<usize>,
    /// The index of the first message in this causal chain. `depth` is the distance from that message.
    pub root: usize,
    pub depth: u32,
    /// Whether the message is in flight, or may still be unread.
    pub is_pending: bool,
    pub is_with_service: bool,
    /// How many messages of the trace had been sent when this one arrived or was lost.
    pub ended_at: usize,
    /// Whether the sender received a client's request just before it sent this message.
    pub follows_request: bool,
    /// Whether the message seems to carry a [counter](super::counters).
    pub has_counter: bool,
}

impl Hop {
    pub fn key(&self) -> Key {
        (self.src, self.dest, self.content.whole)
    }

    pub fn is_reply(&self) -> bool {
        self.content.in_reply_to.is_some()
    }
}

/// The run's latest messages in send order, with their inferred causes.
pub(super) struct Trace {
    pub hops: Vec<Hop>,
    /// The last message of the journal, which may be a client's.
    pub last: MessageId,
}

/// The messages that a node or service received without sending anything in between.
#[derive(Default)]
struct Batch {
    /// The hop indices, latest first. `None` stands for a message outside the trace, such as a client's.
    hops: VecDeque<Option<usize>>,
    /// The hop indices grouped by content hash. Built on demand if the batch has several messages.
    alike: FxHashMap<u64, VecDeque<usize>>,
    time_ns: u64,
    is_read: bool,
}

impl Batch {
    fn add(&mut self, hop: Option<usize>, time_ns: u64) {
        if self.is_read || time_ns - self.time_ns > SLACK_NS {
            *self = Batch { hops: std::mem::take(&mut self.hops), ..Batch::default() };
            self.hops.clear();
        }
        self.hops.push_front(hop);
        self.time_ns = time_ns;
    }

    /// Chooses the cause of `hop` round-robin among the batch's most similar messages, starting with the
    /// latest.
    fn next_cause(&mut self, hop: &Hop, hops: &[Hop]) -> Option<usize> {
        let content = &hop.content;
        if self.hops.len() > 1 && self.alike.is_empty() {
            for &at in self.hops.iter().flatten() {
                for hash in [hops[at].content.whole, !hops[at].content.outline] {
                    self.alike.entry(hash).or_default().push_back(at);
                }
            }
        }
        let hash = [content.whole, !content.outline].into_iter().find(|hash| self.alike.contains_key(hash));
        match hash.and_then(|hash| self.alike.get_mut(&hash)) {
            // Prefer a cause that did not come from this message's destination, because most floods do not
            // send a message back to its source.
            Some(alike) => iter::from_fn(|| rotate(alike))
                .take(4)
                .find(|at| hops[*at].src != hop.dest)
                .or_else(|| rotate(alike)),
            None => rotate(&mut self.hops).flatten(),
        }
    }
}

fn rotate<T: Copy>(queue: &mut VecDeque<T>) -> Option<T> {
    let next = queue.pop_front()?;
    queue.push_back(next);
    Some(next)
}

/// A trace under construction.
struct Builder {
    hops: Vec<Hop>,
    /// The hop index of each message since the start of the trace. `None` for messages from or to clients.
    indices: Vec<Option<usize>>,
    /// Each receiver's current batch, indexed like `Journal::names`.
    batches: Vec<Batch>,
    /// When each receiver last received a message from outside the trace.
    asked_ns: Vec<Option<u64>>,
    /// The hop index and the delivery time of each delivered request, keyed by its link and `msg_id`.
    requests: FxHashMap<Key, (usize, u64)>,
}

impl Builder {
    fn send(&mut self, mut hop: Hop) {
        let batch = &mut self.batches[hop.src as usize];
        let request = hop.content.in_reply_to.and_then(|id| self.requests.remove(&(hop.dest, hop.src, id)));
        let is_recent = |time_ns: u64| hop.time_ns - time_ns <= SLACK_NS;
        hop.follows_request = self.asked_ns[hop.src as usize].is_some_and(is_recent);
        hop.cause = match request {
            Some((request, time_ns)) => is_recent(time_ns).then_some(request),
            None if is_recent(batch.time_ns) => batch.next_cause(&hop, &self.hops),
            None => None,
        };
        if let Some(cause) = hop.cause.map(|at| &self.hops[at]) {
            (hop.root, hop.depth) = (cause.root, cause.depth + 1);
        }
        self.hops.push(hop);
    }

    fn receive(&mut self, at: Option<usize>, dest: u32, time_ns: u64) {
        self.batches[dest as usize].add(at, time_ns);
        let Some((at, hop)) = at.map(|at| (at, &self.hops[at])) else {
            self.asked_ns[dest as usize] = Some(time_ns);
            return;
        };
        if let Some(id) = hop.content.msg_id {
            self.requests.insert((hop.src, hop.dest, id), (at, time_ns));
        }
    }

    /// Marks the message at index `at` as no longer in flight, because it has arrived or was lost.
    fn end(&mut self, at: usize) {
        (self.hops[at].is_pending, self.hops[at].ended_at) = (false, self.hops.len());
    }

    /// Returns the hops, after marking as pending those that were just delivered and have had no effect yet.
    fn finish(mut self, now_ns: u64) -> Vec<Hop> {
        let unread = self.batches.iter().filter(|batch| !batch.is_read && now_ns - batch.time_ns <= SLACK_NS);
        for &at in unread.flat_map(|batch| batch.hops.iter().flatten()) {
            self.hops[at].is_pending = true;
        }
        self.hops
    }
}

impl Trace {
    /// The trace of the messages since `first`.
    pub fn of(
        journal: &Journal,
        first: MessageId,
        turns: &VecDeque<TimedTurn>,
        nodes: &[String],
        now_ns: u64,
    ) -> Trace {
        let names = journal.names();
        let numbers: FxHashMap<&String, usize> = names.iter().zip(0..).collect();
        let (clients, services): (Vec<_>, Vec<_>) =
            names.iter().map(|name| (is_client(name), services::NAMES.contains(&name.as_str()))).unzip();
        let batches = names.iter().map(|_| Batch::default()).collect();
        let mut builder = Builder {
            hops: Vec::new(),
            indices: Vec::new(),
            batches,
            asked_ns: vec![None; names.len()],
            requests: FxHashMap::default(),
        };
        let mut turns = turns.iter().peekable();
        for page in journal.pages_since(first) {
            for moment in page.moments.iter().filter(|moment| moment.message >= first) {
                let (id, time_ns) = (moment.message, moment.time_ns);
                if moment.happening != Happening::Sent {
                    let at = builder.indices[(id - first) as usize];
                    at.into_iter().for_each(|at| builder.end(at));
                    if moment.happening == Happening::Received {
                        let dest = at.map_or_else(|| journal.message(id).dest, |at| builder.hops[at].dest);
                        builder.receive(at, dest, time_ns);
                    }
                    continue;
                }
                while let Some(turn) = turns.next_if(|turn| turn.first <= id) {
                    let batch = numbers.get(&nodes[turn.node]).map(|number| &mut builder.batches[*number]);
                    if let Some(batch) = batch.filter(|batch| batch.time_ns <= turn.time_ns) {
                        *batch = Batch::default();
                    }
                }
                let (message, body, root) = (page.message(id), page.body(id), builder.hops.len());
                let (src, dest) = (message.src, message.dest);
                let is_hop = !clients[src as usize] && !clients[dest as usize];
                builder.indices.push(is_hop.then_some(root));
                builder.batches[src as usize].is_read = true;
                if is_hop {
                    builder.send(Hop {
                        id,
                        time_ns,
                        src,
                        dest,
                        root,
                        content: Content::of(body),
                        bytes: body.len(),
                        is_pending: true,
                        is_with_service: services[src as usize] || services[dest as usize],
                        ended_at: usize::MAX,
                        ..Hop::default()
                    });
                }
            }
        }
        Trace { hops: builder.finish(now_ns), last: journal.messages().end - 1 }
    }

    /// Yields a message's index, followed by those of its causal ancestors.
    pub fn ancestry(&self, at: usize) -> impl Iterator<Item = usize> {
        iter::successors(Some(at), |at| self.hops[*at].cause)
    }

    /// The indices of the messages that are in flight or may be unread.
    pub fn pending(&self) -> impl Iterator<Item = usize> {
        (0..self.hops.len()).filter(|at| self.hops[*at].is_pending)
    }

    /// Whether most pending messages end a causal chain that is longer than a request, its reply and a few
    /// forwards.
    pub fn has_long_chains(&self) -> bool {
        2 * self.pending().filter(|at| self.hops[*at].depth >= SHORT_CHAIN).count() > self.pending().count()
    }
}

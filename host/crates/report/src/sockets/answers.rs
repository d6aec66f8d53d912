//! Infers which server answered each operation of a workload. A client program performs the operation over
//! sockets, and may follow redirects or choose another node without reporting it. This module therefore picks
//! the server that last sent data to the client program before the program reported its result. Ambiguous
//! operations are not attributed to any server.

use std::collections::BTreeMap;

use glomers_simulator::journal::{Happening, Journal, MessageId, Moment};
use glomers_traffic::segment::{Segment, node_of_client};
use rustc_hash::FxHashMap;

use crate::recording::Recording;

/// The longest assumed delay between a client program receiving a server's response and reporting the
/// operation's result.
const MAX_DELAY_NS: u64 = 50_000_000;

/// The servers that answered the operations of a run.
#[derive(Default)]
pub struct Answers(FxHashMap<usize, u32>);

/// The state of one client program, which performs operations over sockets: its pending requests, and when it
/// last received data from each server. The map keys are indices into the journal's list of participant
/// names.
#[derive(Default)]
struct Client {
    /// The requests that the client program has not yet answered, keyed by the sender of the request.
    open: BTreeMap<u32, Request>,
    /// For each server, when the client program last received data from it: the index of that event in the
    /// message journal, and its time in nanoseconds.
    last_received: BTreeMap<u32, (usize, u64)>,
}

struct Request {
    position: usize,
    /// Whether this request has been the client program's only pending request for its whole duration.
    is_alone: bool,
}

impl Answers {
    pub fn of(recording: &Recording) -> Answers {
        let Recording { messages, exchanges, history, about, .. } = recording;
        if !messages.names().iter().any(|name| node_of_client(name).is_some()) {
            return Answers::default();
        }
        let replies = replies(messages, &about.nodes);
        let answer = |(message, operation): (MessageId, usize)| {
            let (server, sent_ns) = *replies.get(&message)?;
            // Ignore a reply that was sent after the operation timed out.
            let end = history.outline(history.partner(operation)?)?;
            (sent_ns <= about.load_began_ns.saturating_add(end.time_ns)).then_some((operation, server))
        };
        Answers(exchanges.iter().filter_map(answer).collect())
    }

    /// Returns the server that answered an operation, as an index into the message journal's table of names.
    /// `invocation` is the index of the operation's invocation in the history.
    pub fn server(&self, invocation: usize) -> Option<u32> {
        self.0.get(&invocation).copied()
    }
}

/// Finds the replies in which client programs report the results of operations. Maps each reply to the server
/// that supplied the result and to the reply's send time. Omits a reply if its server is ambiguous.
pub(super) fn replies(journal: &Journal, nodes: &[String]) -> FxHashMap<MessageId, (u32, u64)> {
    let node_named = |name: &str| nodes.iter().position(|node| node == name);
    let as_node: Vec<_> = journal.names().iter().map(|name| node_named(name)).collect();
    let as_client: Vec<_> = journal.names().iter().map(|name| node_named(node_of_client(name)?)).collect();
    let mut clients: Vec<Client> = nodes.iter().map(|_| Client::default()).collect();
    let mut replies = FxHashMap::default();
    let has_payload = |id| Segment::parse(&journal.body(id)).is_some_and(|segment| !segment.bytes.is_empty());
    for (position, Moment { time_ns, happening, message }) in journal.moments().enumerate() {
        let ends = journal.message(message);
        let (src, dest) = (ends.src as usize, ends.dest as usize);
        // The workload sends each request to a client program, which then contacts the servers over sockets.
        // There is one such program per node, and the journal records the workload's requests and the
        // program's replies under that node's name.
        match (happening, as_node[src], as_node[dest], as_client[dest]) {
            (Happening::Received, Some(_), _, Some(client)) if has_payload(message) => {
                clients[client].last_received.insert(ends.src, (position, time_ns));
            }
            (Happening::Received, None, Some(node), _) if as_client[src].is_none() => {
                clients[node].begin(ends.src, position);
            }
            (Happening::Sent, Some(node), None, None) => {
                replies
                    .extend(clients[node].end(ends.dest, time_ns).map(|server| (message, (server, time_ns))));
            }
            _ => {}
        }
    }
    replies
}

impl Client {
    fn begin(&mut self, sender: u32, position: usize) {
        self.open.remove(&sender);
        self.open.values_mut().for_each(|other| other.is_alone = false);
        self.open.insert(sender, Request { position, is_alone: self.open.is_empty() });
    }

    /// Removes the pending request from `sender`. Returns the server that answered the request, or `None` if
    /// that server cannot be identified.
    fn end(&mut self, sender: u32, now_ns: u64) -> Option<u32> {
        let request = self.open.remove(&sender)?;
        let is_recent = |(position, time_ns): (usize, u64)| {
            position > request.position && now_ns.saturating_sub(time_ns) <= MAX_DELAY_NS
        };
        let recent = || self.last_received.iter().filter(|(_, last_received)| is_recent(**last_received));
        let (server, (_, time_ns)) = recent().max_by_key(|(_, last_received)| **last_received)?;
        (request.is_alone || *time_ns == now_ns || recent().count() == 1).then_some(*server)
    }
}

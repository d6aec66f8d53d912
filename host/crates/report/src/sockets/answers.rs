//! Infers which server answered each operation. A client program may follow redirects or choose another node
//! without reporting it, so this module uses the sender of the last data that the client received before it
//! replied. Ambiguous operations are not attributed to any server.

use std::collections::BTreeMap;

use glomers_protocol::segment::{Segment, node_of_client};
use glomers_simulator::journal::{Happening, Journal, MessageId, Moment};
use rustc_hash::FxHashMap;

use crate::recording::Recording;

/// The longest time that a client program is assumed to take from a server's answer to its own reply.
const MAX_DELAY_NS: u64 = 50_000_000;

/// The servers that answered the operations of a run.
#[derive(Default)]
pub struct Answers(FxHashMap<usize, u32>);

/// The state of one client program. Machines are indices into the journal's names.
#[derive(Default)]
struct Client {
    /// The open requests, by their sender.
    open: BTreeMap<u32, Request>,
    /// For each server, the journal position and the time of the latest data received from it.
    last_received: BTreeMap<u32, (usize, u64)>,
}

struct Request {
    position: usize,
    /// Whether no other request has been open at the same time.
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

    /// The server that answered the operation with this invocation, as an index into the journal's names.
    pub fn server(&self, invocation: usize) -> Option<u32> {
        self.0.get(&invocation).copied()
    }
}

/// Maps each reply of a client program to the server that supplied the answer and the time of the reply.
/// Ambiguous replies are omitted.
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
        // The journal lists a node as the receiver of a workload request, although the client program
        // attached to that node handles it.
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

    /// Closes the request of `sender`, and returns the server that answered it.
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

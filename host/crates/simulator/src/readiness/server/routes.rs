//! Summarizes a journal's socket segments by route: the connection attempts, their results and the payloads.

use std::collections::BTreeMap;

use glomers_traffic::segment::{Kind, Segment, node_of_client};

use crate::journal::Journal;

/// The most bytes that are kept of a request or a reply.
const MAX_KEPT: usize = 4 << 10;

/// The connections, or the datagrams, from one machine to one port of another.
#[derive(Default)]
pub(super) struct Route {
    pub from: String,
    pub to: String,
    pub port: u16,
    pub is_udp: bool,
    /// The connections that were requested. The datagrams from one port count as one.
    pub attempts: usize,
    pub accepted: usize,
    pub refused: usize,
    /// The requests and their replies, in the order in which they began.
    pub exchanges: Vec<Exchange>,
}

/// The bytes that the dialling end sent, and those it received before sending more. Either may be empty.
#[derive(Default)]
pub(super) struct Exchange {
    pub request: Vec<u8>,
    pub reply: Vec<u8>,
}

struct Connection {
    route: usize,
    /// The connection's latest exchange, as an index into `Route::exchanges`.
    exchange: Option<usize>,
    is_answered: bool,
    /// For the dialling and the listening end, the offset of the next new byte.
    offsets: [u64; 2],
}

impl Route {
    pub fn is_from_client(&self) -> bool {
        node_of_client(&self.from).is_some()
    }

    pub fn has_replies(&self) -> bool {
        self.exchanges.iter().any(|exchange| !exchange.reply.is_empty())
    }

    /// Whether the port never accepted a connection or, for UDP, never replied.
    pub fn is_unreached(&self) -> bool {
        if self.is_udp { !self.has_replies() } else { self.accepted == 0 }
    }

    /// The destination, such as `n0:7000`.
    pub fn target(&self) -> String {
        format!("{}:{}", self.to, self.port)
    }

    fn add(&mut self, connection: &mut Connection, segment: &Segment, is_reply: bool) {
        match segment.kind {
            Kind::Accept | Kind::Refuse if !std::mem::replace(&mut connection.is_answered, true) => {
                *(if segment.kind == Kind::Accept { &mut self.accepted } else { &mut self.refused }) += 1;
            }
            // A keepalive probe has no payload.
            Kind::Data if segment.bytes.is_empty() => {}
            Kind::Data if segment.offset >= connection.offsets[usize::from(is_reply)] => {
                connection.offsets[usize::from(is_reply)] = segment.offset + segment.bytes.len() as u64;
                self.add_payload(connection, &segment.bytes, is_reply);
            }
            Kind::Datagram => self.add_payload(connection, &segment.bytes, is_reply),
            _ => {}
        }
    }

    /// Appends bytes to the connection's current exchange, or starts a new one. Between servers, no exchange
    /// is added after the first reply, because there may be very many.
    fn add_payload(&mut self, connection: &mut Connection, bytes: &[u8], is_reply: bool) {
        let current = connection.exchange.filter(|at| is_reply || self.exchanges[*at].reply.is_empty());
        if current.is_none() && !self.is_from_client() && self.has_replies() {
            return;
        }
        let at = *connection.exchange.insert(current.unwrap_or(self.exchanges.len()));
        self.exchanges.extend(current.is_none().then(Exchange::default));
        let Exchange { request, reply } = &mut self.exchanges[at];
        let kept = if is_reply { reply } else { request };
        kept.extend(bytes.iter().take(MAX_KEPT - kept.len()));
    }
}

/// The routes of a run, those of client programs first.
pub(super) fn of(journal: &Journal) -> Vec<Route> {
    let (mut routes, mut indices) = (Vec::<Route>::new(), BTreeMap::new());
    let mut connections = BTreeMap::new();
    for page in journal.pages() {
        for (message, body) in page.messages() {
            let Some(segment) = Segment::parse(body) else { continue };
            let (from, to) = ((message.src, segment.from), (message.dest, segment.to));
            let (forth, back) = ((from, to, segment.connection), (to, from, segment.connection));
            let is_reply = connections.contains_key(&back);
            let is_udp = segment.kind == Kind::Datagram;
            if !is_reply && (is_udp || segment.kind == Kind::Connect) && !connections.contains_key(&forth) {
                let route = *indices.entry((message.src, to, is_udp)).or_insert(routes.len());
                if route == routes.len() {
                    let [from, to] =
                        [message.src, message.dest].map(|at| journal.names()[at as usize].clone());
                    routes.push(Route { from, to, port: segment.to, is_udp, ..Route::default() });
                }
                routes[route].attempts += 1;
                let new = Connection { route, exchange: None, is_answered: false, offsets: [0; 2] };
                connections.insert(forth, new);
            }
            if let Some(connection) = connections.get_mut(if is_reply { &back } else { &forth }) {
                routes[connection.route].add(connection, &segment, is_reply);
            }
        }
    }
    routes.sort_by_key(|route| (!route.is_from_client(), route.from.clone(), route.to.clone(), route.port));
    routes
}

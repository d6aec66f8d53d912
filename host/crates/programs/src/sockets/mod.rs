//! The TCP and UDP sockets of one simulated machine. Nothing here reaches the operating system.
//!
//! This file has the driver's side: it carries [`Segment`]s between machines, and applies faults. [`calls`] has the program's.

mod boundaries;
mod calls;
mod connection;
mod hosts;
mod outbox;
mod ports;
#[cfg(test)]
mod tests;
mod timers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use self::boundaries::Boundaries;
pub(super) use self::calls::{Protocol, SocketError};
use self::connection::{Connection, Flow, Reader, State};
pub use self::hosts::Hosts;
use glomers_traffic::segment::{Kind, Segment};

use self::outbox::Outbox;
use self::timers::Options;

/// The time that a segment takes over loopback.
const LOOPBACK_NS: u64 = 20_000;

/// A window update leaves this late, which limits a connection to about 1 Gbit/s. Otherwise a stream would carry gigabytes before
/// the next timer fires.
const WINDOW_UPDATE_NS: u64 = 32_000_000;

/// The most connections that wait to be accepted, which is Linux's default.
const BACKLOG: usize = 4096;

/// The space for unread datagrams, and what each takes besides its payload.
const DATAGRAM_BUFFER_BYTES: usize = 1 << 20;
const DATAGRAM_OVERHEAD_BYTES: usize = 512;

/// The number of a socket on its machine.
pub(super) type SocketId = u32;

#[derive(Debug)]
enum Socket {
    /// A TCP socket that neither listens nor is connected.
    Idle(Option<SocketAddrV4>),
    Listener {
        local: SocketAddrV4,
        queue: VecDeque<SocketId>,
    },
    Stream(Box<Connection>),
    Datagram(Datagrams),
}

#[derive(Debug, Default)]
struct Datagrams {
    local: Option<SocketAddrV4>,
    peer: Option<SocketAddrV4>,
    unread: VecDeque<(SocketAddrV4, Vec<u8>)>,
    unread_bytes: usize,
}

/// The network stack of a machine. It outlives the processes that use it.
#[derive(Debug)]
pub struct Stack {
    hosts: Arc<Hosts>,
    address: Ipv4Addr,
    sockets: BTreeMap<SocketId, Socket>,
    /// The options of sockets that are no connections. A connection inherits those of its socket or its listener.
    options: BTreeMap<SocketId, Options>,
    /// The sockets of the connections that have not been aborted.
    flows: BTreeMap<Flow, SocketId>,
    outbox: Outbox,
    /// Segments on their way over loopback, each with its time on the process's clock.
    loopback: VecDeque<(u64, Flow, Segment)>,
    /// Window updates for other machines, each with the time at which it leaves.
    updates: VecDeque<(u64, Flow, Segment)>,
    /// The connections that a power failure has ended.
    severed: BTreeSet<Flow>,
    /// The connections that were ever requested, by their machine and number, so that a duplicate opens no second one.
    requested: BTreeSet<(Ipv4Addr, u32)>,
    /// When a connection needs the process to run, on its clock.
    due_ns: Option<u64>,
    /// These counters survive a restart, so that an old segment never fits a new connection.
    last_socket: SocketId,
    assigned_ports: u32,
    /// For each loopback port that was dialled or listened on, whether anything has ever listened.
    local_services: BTreeMap<u16, bool>,
}

/// A stack that a driver shares with a process.
#[derive(Clone, Debug)]
pub struct SharedStack(Arc<Mutex<Stack>>);

impl SharedStack {
    /// The stack of the machine with this address.
    pub fn new(hosts: Arc<Hosts>, address: Ipv4Addr) -> SharedStack {
        SharedStack(Arc::new(Mutex::new(Stack {
            hosts,
            address,
            sockets: BTreeMap::new(),
            options: BTreeMap::new(),
            flows: BTreeMap::new(),
            outbox: Outbox::default(),
            loopback: VecDeque::new(),
            updates: VecDeque::new(),
            severed: BTreeSet::new(),
            requested: BTreeSet::new(),
            due_ns: None,
            last_socket: 0,
            assigned_ports: 0,
            local_services: BTreeMap::new(),
        })))
    }

    /// The driver and the process take turns, so the lock is never contended.
    pub fn lock(&self) -> MutexGuard<'_, Stack> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a socket that is bound to `local` receives what is sent to `target`.
fn covers(local: SocketAddrV4, target: SocketAddrV4) -> bool {
    local.port() == target.port() && (local.ip().is_unspecified() || local.ip() == target.ip())
}

fn is_loopback(flow: &Flow) -> bool {
    flow.peer.ip().is_loopback() || flow.peer.ip() == flow.local.ip()
}

/// Whether a segment is a keepalive probe.
fn is_probe(segment: &Segment) -> bool {
    segment.kind == Kind::Data && segment.bytes.is_empty()
}

impl Stack {
    /// Prepares for a new process. The seed decides where its reads, and those of its peers, end.
    pub(super) fn configure(&mut self, seed: u64) {
        self.outbox.boundaries = Boundaries { seed };
    }

    /// Handles a segment from another machine.
    pub fn receive(&mut self, sender: Ipv4Addr, segment: Segment) {
        let (local, peer) =
            (SocketAddrV4::new(self.address, segment.to), SocketAddrV4::new(sender, segment.from));
        self.deliver(Flow { local, peer, number: segment.connection }, segment);
    }

    /// Learns that a segment for another machine was lost.
    pub fn note_loss(&mut self, receiver: Ipv4Addr, segment: Segment, now_ns: u64) {
        let (local, peer) =
            (SocketAddrV4::new(self.address, segment.from), SocketAddrV4::new(receiver, segment.to));
        let flow = Flow { local, peer, number: segment.connection };
        if !is_probe(&segment) {
            self.outbox.resend(flow, segment, now_ns);
        } else if let Some(Socket::Stream(connection)) =
            self.flows.get(&flow).and_then(|id| self.sockets.get_mut(id))
        {
            connection.timers.note_lost_probe();
        }
    }

    /// When [`Stack::take_segments`] will have a window update, or a lost segment to send again.
    pub fn next_segment_ns(&self) -> Option<u64> {
        self.outbox.next_due_ns().into_iter().chain(self.updates.front().map(|(due_ns, ..)| *due_ns)).min()
    }

    /// The segments that leave for other machines now, each with its receiver.
    pub fn take_segments(&mut self, now_ns: u64) -> impl Iterator<Item = (Ipv4Addr, Segment)> + use<> {
        self.outbox.advance(now_ns);
        let mut leaving = self.outbox.take(|flow| !is_loopback(flow));
        let updates = leaving.extract_if(.., |(_, segment)| segment.kind == Kind::Window);
        self.updates.extend(updates.map(|(flow, segment)| (now_ns + WINDOW_UPDATE_NS, flow, segment)));
        while let Some((_, flow, segment)) = self.updates.pop_front_if(|(due_ns, ..)| *due_ns <= now_ns) {
            leaving.push((flow, segment));
        }
        leaving.into_iter().map(|(flow, segment)| (*flow.peer.ip(), segment))
    }

    /// Aborts every connection with another machine, at both ends.
    pub fn reset_connections(&mut self) {
        for (flow, id) in self.flows.extract_if(.., |flow, _| !is_loopback(flow)) {
            if let Some(Socket::Stream(connection)) = self.sockets.get_mut(&id) {
                connection.abort();
            }
            self.outbox.reset(flow);
        }
    }

    /// Closes all sockets, as the operating system does when their process ends.
    pub fn close_all(&mut self) {
        while let Some(id) = self.sockets.keys().next().copied() {
            self.close(id);
        }
        self.loopback.clear();
        self.outbox.take(is_loopback);
    }

    /// Forgets all sockets without a word to their peers, which find out with their next segment or probe after the restart.
    pub fn power_off(&mut self) {
        self.severed.extend(self.outbox.clear().into_iter().filter(|flow| !is_loopback(flow)));
        (self.sockets, self.options, self.flows, self.loopback, self.updates) = Default::default();
    }

    /// A loopback port that was dialled, and on which nothing has ever listened. On a real machine, another program may.
    pub fn missing_service(&self) -> Option<u16> {
        self.missing_services().first().copied()
    }

    /// Does what is due at this time on the process's clock. Returns whether a socket may have become ready.
    pub(super) fn advance(&mut self, now_ns: u64) -> bool {
        self.advance_loopback(now_ns) | self.advance_connections(now_ns)
    }

    /// When [`Stack::advance`] has something to do.
    pub(super) fn next_alarm_ns(&self) -> Option<u64> {
        self.loopback.front().map(|(due_ns, ..)| *due_ns).into_iter().chain(self.due_ns).min()
    }

    /// Starts the segments that a process has sent over loopback, and delivers those that are due. Returns whether any was.
    fn advance_loopback(&mut self, now_ns: u64) -> bool {
        let count = self.loopback.iter().take_while(|(due_ns, ..)| *due_ns <= now_ns).count();
        for (_, Flow { local, peer, number }, segment) in self.loopback.drain(..count).collect::<Vec<_>>() {
            self.deliver(Flow { local: peer, peer: local, number }, segment);
        }
        for (flow, segment) in self.outbox.take(is_loopback) {
            let due_ns = now_ns + if segment.kind == Kind::Window { WINDOW_UPDATE_NS } else { LOOPBACK_NS };
            let place = self.loopback.partition_point(|(other_ns, ..)| *other_ns <= due_ns);
            self.loopback.insert(place, (due_ns, flow, segment));
        }
        count > 0
    }

    /// Runs the timers of the connections with other machines. Returns whether one has timed out, or its reader has woken up.
    fn advance_connections(&mut self, now_ns: u64) -> bool {
        let mut has_changed = false;
        self.due_ns = None;
        for socket in self.sockets.values_mut() {
            let Socket::Stream(connection) = socket else { continue };
            has_changed |= connection.advance_reader(now_ns);
            if !is_loopback(&connection.flow) && connection.advance_timers(now_ns, &mut self.outbox) {
                self.flows.remove(&connection.flow);
                has_changed = true;
            }
            self.due_ns = self.due_ns.into_iter().chain(connection.due_ns()).min();
        }
        has_changed
    }

    fn add(&mut self, socket: Socket) -> SocketId {
        self.last_socket += 1;
        self.sockets.insert(self.last_socket, socket);
        self.last_socket
    }

    fn deliver(&mut self, flow: Flow, segment: Segment) {
        let (kind, socket) = (segment.kind, self.flows.get(&flow).and_then(|id| self.sockets.get_mut(id)));
        match (kind, socket) {
            _ if is_probe(&segment) => self.reset_if_unknown(flow),
            (Kind::Datagram, _) => self.deliver_datagram(flow, segment.bytes),
            (Kind::Connect, _) => self.answer_request(flow),
            (_, Some(Socket::Stream(connection))) => {
                if kind == Kind::Data && connection.reader == Reader::Awake && !connection.is_readable() {
                    let delay_ns = self.outbox.boundaries.reader_delay_ns(&flow, &segment.bytes);
                    connection.reader = delay_ns.map_or(Reader::Awake, Reader::BusyFor);
                }
                connection.receive(segment);
            }
            (Kind::Data | Kind::Accept, _) => self.outbox.reset(flow),
            (Kind::Shutdown | Kind::Window, _) => self.reset_if_unknown(flow),
            (Kind::Close, _) => self.outbox.forget(flow),
            _ => {}
        }
        if matches!(kind, Kind::Reset | Kind::Refuse) {
            self.flows.remove(&flow);
            self.outbox.forget(flow);
        }
    }

    fn reset_if_unknown(&mut self, flow: Flow) {
        if !self.outbox.is_live(flow) {
            self.outbox.reset(flow);
        }
    }

    fn answer_request(&mut self, flow: Flow) {
        // The answer to the first request may have been lost with the power.
        if self.severed.remove(&flow) {
            return self.outbox.send(flow, Kind::Refuse, 0, &[]);
        }
        if !self.requested.insert((*flow.peer.ip(), flow.number)) {
            return;
        }
        let id = self.last_socket + 1;
        let listener = self.sockets.iter_mut().find_map(|(listener, socket)| match socket {
            Socket::Listener { local, queue } if covers(*local, flow.local) => Some((listener, queue)),
            _ => None,
        });
        let Some((listener, queue)) = listener.filter(|(_, queue)| queue.len() < BACKLOG) else {
            if flow.local.ip().is_loopback() {
                self.local_services.entry(flow.local.port()).or_default();
            }
            return self.outbox.send(flow, Kind::Refuse, 0, &[]);
        };
        queue.push_back(id);
        let options = self.options.get(listener).copied().unwrap_or_default();
        self.add(Socket::Stream(Box::new(Connection::new(flow, State::Open, options))));
        self.flows.insert(flow, id);
        self.outbox.open(flow, Kind::Accept);
    }

    fn deliver_datagram(&mut self, flow: Flow, bytes: Vec<u8>) {
        let size = bytes.len() + DATAGRAM_OVERHEAD_BYTES;
        for socket in self.sockets.values_mut() {
            if let Socket::Datagram(socket) = socket
                && socket.local.is_some_and(|local| covers(local, flow.local))
                && socket.peer.is_none_or(|peer| peer == flow.peer)
                && socket.unread_bytes + size <= DATAGRAM_BUFFER_BYTES
            {
                socket.unread_bytes += size;
                return socket.unread.push_back((flow.peer, bytes));
            }
        }
    }
}

//! One end of a TCP connection: it numbers the bytes that it sends, puts those that it receives in order, and limits how many
//! may be unread.

use std::collections::{BTreeMap, VecDeque};
use std::io::Read;
use std::net::SocketAddrV4;

use glomers_traffic::segment::{Kind, Segment};

use super::SocketError;
use super::outbox::Outbox;
use super::timers::{Action, Options, Timers, Waiting};

/// The most bytes in one direction that are written but not read. Linux's buffers grow to about this size.
pub(super) const WINDOW_BYTES: u64 = 4 << 20;

/// Identifies a connection at one of its ends, or the path of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub local: SocketAddrV4,
    pub peer: SocketAddrV4,
    pub number: u32,
}

impl Flow {
    pub fn segment(self, kind: Kind, offset: u64, bytes: &[u8]) -> Segment {
        let (from, to) = (self.local.port(), self.peer.port());
        Segment { kind, from, to, connection: self.number, offset, bytes: bytes.into() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Connecting,
    Open,
    /// The next call fails with this error, unless one has already.
    Aborted(Option<SocketError>),
}

/// When a reader that waits for data notices it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reader {
    Awake,
    /// This long after the process next runs.
    BusyFor(u64),
    BusyUntil(u64),
}

#[derive(Debug)]
pub(super) struct Connection {
    pub flow: Flow,
    pub state: State,
    /// Whether closing it resets the peer, as with `SO_LINGER` set to 0.
    pub resets_on_close: bool,
    pub is_peer_closed: bool,
    pub timers: Timers,
    pub reader: Reader,
    written: u64,
    /// How many of those bytes the peer is known to have read.
    read_by_peer: u64,
    can_write: bool,
    can_read: bool,
    unread: VecDeque<u8>,
    received: u64,
    /// Data that has overtaken earlier data, by its offset.
    early: BTreeMap<u64, Vec<u8>>,
    /// The length of the peer's stream, once that has ended.
    end: Option<u64>,
    /// How many bytes the peer has been told were read.
    reported: u64,
}

impl Connection {
    pub fn new(flow: Flow, state: State, options: Options) -> Connection {
        Connection {
            flow,
            state,
            resets_on_close: false,
            is_peer_closed: false,
            timers: Timers::new(options),
            reader: Reader::Awake,
            written: 0,
            read_by_peer: 0,
            can_write: true,
            can_read: true,
            unread: VecDeque::new(),
            received: 0,
            early: BTreeMap::new(),
            end: None,
            reported: 0,
        }
    }

    /// Handles a segment of the peer. Segments may arrive in any order, and more than once.
    pub fn receive(&mut self, Segment { kind, offset, bytes, .. }: Segment) {
        if matches!(kind, Kind::Reset | Kind::Refuse) {
            return self.abort();
        }
        // Whatever the peer sends shows that it has accepted.
        (self.state, self.timers.has_received) = (State::Open, true);
        match kind {
            Kind::Data => self.add_data(offset, bytes),
            Kind::Window => self.read_by_peer = self.read_by_peer.max(offset.min(self.written)),
            Kind::Shutdown | Kind::Close => self.end = Some(offset),
            _ => {}
        }
        self.is_peer_closed |= kind == Kind::Close;
    }

    fn add_data(&mut self, offset: u64, bytes: Vec<u8>) {
        let known = self.early.entry(offset).or_default();
        if bytes.len() > known.len() {
            *known = bytes;
        }
        while let Some(first) = self.early.first_entry().filter(|first| *first.key() <= self.received) {
            let (offset, bytes) = first.remove_entry();
            let new = bytes.get((self.received - offset) as usize..).unwrap_or_default();
            self.unread.extend(new);
            self.received += new.len() as u64;
        }
    }

    /// Ends the connection as a reset does. As on Linux, data that has arrived can still be read.
    pub fn abort(&mut self) {
        self.state = State::Aborted(match self.state {
            State::Connecting => Some(SocketError::Refused),
            State::Open => (self.end != Some(self.received)).then_some(SocketError::Reset),
            State::Aborted(error) => error,
        });
    }

    /// Lets a busy reader wake up, if its time has come. Returns whether it has.
    pub fn advance_reader(&mut self, now_ns: u64) -> bool {
        match self.reader {
            Reader::BusyFor(delay_ns) => self.reader = Reader::BusyUntil(now_ns + delay_ns),
            Reader::BusyUntil(until_ns) if until_ns <= now_ns => {
                self.reader = Reader::Awake;
                return true;
            }
            _ => {}
        }
        false
    }

    /// Runs the timers. Returns whether the connection has timed out.
    pub fn advance_timers(&mut self, now_ns: u64, outbox: &mut Outbox) -> bool {
        let lost = outbox.first_lost(self.flow);
        let waiting = match (self.state, lost) {
            (State::Aborted(_), _) => return false,
            (State::Connecting, _) => Waiting::Accept,
            (State::Open, Some(offset)) => Waiting::Retransmission(offset),
            (State::Open, None) if self.is_peer_closed => Waiting::Nothing,
            (State::Open, None) if self.room() == 0 => Waiting::Window,
            (State::Open, None) => Waiting::Data,
        };
        match self.timers.advance(now_ns, waiting) {
            // The request has arrived, but the peer may have lost power before its answer left.
            Some(Action::RepeatRequest) if lost.is_none() => outbox.send(self.flow, Kind::Connect, 0, &[]),
            Some(Action::Probe) => outbox.probe(self.flow),
            Some(Action::TimeOut) => {
                self.state =
                    State::Aborted((self.end != Some(self.received)).then_some(SocketError::TimedOut));
                outbox.time_out(self.flow);
                return true;
            }
            Some(Action::RepeatRequest) | None => {}
        }
        false
    }

    /// When its reader or its timers need the process to run.
    pub fn due_ns(&self) -> Option<u64> {
        let reader_ns = if let Reader::BusyUntil(until_ns) = self.reader { Some(until_ns) } else { None };
        let timers_ns = self.timers.due_ns.filter(|_| !matches!(self.state, State::Aborted(_)));
        reader_ns.into_iter().chain(timers_ns).min()
    }

    pub fn take_error(&mut self) -> Option<SocketError> {
        if let State::Aborted(error) = &mut self.state { error.take() } else { None }
    }

    fn has_ended(&self) -> bool {
        !self.can_read || self.end == Some(self.received) || matches!(self.state, State::Aborted(_))
    }

    pub fn is_readable(&self) -> bool {
        self.reader == Reader::Awake && (!self.unread.is_empty() || self.has_ended())
    }

    fn room(&self) -> usize {
        (WINDOW_BYTES - (self.written - self.read_by_peer)) as usize
    }

    pub fn is_writable(&self) -> bool {
        match self.state {
            State::Connecting => false,
            State::Open => self.room() > 0 || !self.can_write,
            State::Aborted(_) => true,
        }
    }

    pub fn read(&mut self, buffer: &mut [u8], outbox: &mut Outbox) -> Result<usize, SocketError> {
        if self.unread.is_empty() {
            let error = self.take_error().or((!self.has_ended()).then_some(SocketError::WouldBlock));
            return error.map_or(Ok(0), Err);
        }
        let length = buffer.len().min(self.unread.len());
        self.unread.read_exact(&mut buffer[..length]).expect("that many bytes are there");
        let read = self.received - self.unread.len() as u64;
        if read - self.reported >= WINDOW_BYTES / 4 && self.state == State::Open {
            self.reported = read;
            outbox.send(self.flow, Kind::Window, read, &[]);
        }
        Ok(length)
    }

    pub fn write(&mut self, bytes: &[u8], outbox: &mut Outbox) -> Result<usize, SocketError> {
        if !self.is_writable() {
            return Err(SocketError::WouldBlock);
        }
        if self.state != State::Open || !self.can_write {
            return Err(self.take_error().unwrap_or(SocketError::BrokenPipe));
        }
        let length = bytes.len().min(self.room());
        outbox.send_data(self.flow, self.written, &bytes[..length]);
        self.written += length as u64;
        self.timers.has_sent |= length > 0;
        Ok(length)
    }

    pub fn shut_down(
        &mut self,
        reading: bool,
        writing: bool,
        outbox: &mut Outbox,
    ) -> Result<(), SocketError> {
        if self.state != State::Open {
            return Err(SocketError::NotConnected);
        }
        self.can_read &= !reading;
        if writing && std::mem::take(&mut self.can_write) {
            outbox.send(self.flow, Kind::Shutdown, self.written, &[]);
            self.timers.has_sent = true;
        }
        Ok(())
    }

    /// Tells the peer that the socket is closed. Unread data makes that a reset, as on Linux.
    pub fn close(self, outbox: &mut Outbox) {
        match self.state {
            State::Open if self.resets_on_close || !self.unread.is_empty() => outbox.reset(self.flow),
            State::Open => {
                outbox.send(self.flow, Kind::Close, self.written, &[]);
                if self.is_peer_closed {
                    outbox.forget(self.flow);
                }
            }
            State::Connecting | State::Aborted(_) => outbox.forget(self.flow),
        }
    }
}

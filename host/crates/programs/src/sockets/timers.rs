//! The timers of one connection, with the defaults of tcp(7): connection attempts, unacknowledged data and keepalive. They run
//! on the clock of the process, so they stop while its machine is paused.

use std::mem;

use super::SocketError;

const SECOND_NS: u64 = 1_000_000_000;

/// How long a connection attempt lasts with `tcp_syn_retries` at 6.
const CONNECT_NS: u64 = 127 * SECOND_NS;

/// How long data may remain unacknowledged with `tcp_retries2` at 15.
const UNACKNOWLEDGED_NS: u64 = 924_600_000_000;

/// A writer whose window is full probes its peer even without keepalive.
const WINDOW_PROBES: Probes = Probes {
    idle_ns: 2 * SECOND_NS,
    interval_ns: 2 * SECOND_NS,
    count: (UNACKNOWLEDGED_NS / (2 * SECOND_NS)) as u32,
};

/// Linux's numbers for the levels and the names of socket options.
const SOL_SOCKET: i32 = 1;
const SO_KEEPALIVE: i32 = 9;
const IPPROTO_TCP: i32 = 6;
const TCP_KEEPIDLE: i32 = 4;
const TCP_KEEPINTVL: i32 = 5;
const TCP_KEEPCNT: i32 = 6;
const TCP_USER_TIMEOUT: i32 = 18;

/// When a silent peer is probed, and how many probes it may leave unanswered.
#[derive(Clone, Copy, Debug)]
struct Probes {
    idle_ns: u64,
    interval_ns: u64,
    count: u32,
}

/// The socket options that set the timers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    has_keepalive: bool,
    keepalive: Probes,
    user_timeout_ns: Option<u64>,
}

impl Default for Options {
    fn default() -> Options {
        let keepalive = Probes { idle_ns: 7200 * SECOND_NS, interval_ns: 75 * SECOND_NS, count: 9 };
        Options { has_keepalive: false, keepalive, user_timeout_ns: None }
    }
}

impl Options {
    /// Sets an option as `setsockopt` does on Linux. Those that concern no timer are ignored.
    pub fn set(&mut self, level: i32, name: i32, value: i32) -> Result<(), SocketError> {
        let within = |least, most| match (least..=most).contains(&value) {
            true => Ok(value as u64),
            false => Err(SocketError::Invalid),
        };
        match (level, name) {
            (SOL_SOCKET, SO_KEEPALIVE) => self.has_keepalive = value != 0,
            (IPPROTO_TCP, TCP_KEEPIDLE) => self.keepalive.idle_ns = within(1, 32_767)? * SECOND_NS,
            (IPPROTO_TCP, TCP_KEEPINTVL) => self.keepalive.interval_ns = within(1, 32_767)? * SECOND_NS,
            (IPPROTO_TCP, TCP_KEEPCNT) => self.keepalive.count = within(1, 127)? as u32,
            (IPPROTO_TCP, TCP_USER_TIMEOUT) => {
                self.user_timeout_ns = Some(within(0, i32::MAX)? * 1_000_000).filter(|limit_ns| *limit_ns > 0)
            }
            _ => {}
        }
        Ok(())
    }
}

/// What a connection is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waiting {
    /// The answer to its request.
    Accept,
    /// The arrival of a lost segment with this offset.
    Retransmission(u64),
    /// Room in its window.
    Window,
    /// Whatever the peer sends next.
    Data,
    /// Nothing, because the peer has closed its socket.
    Nothing,
}

/// What a connection has to do when a timer fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    RepeatRequest,
    Probe,
    TimeOut,
}

#[derive(Clone, Copy, Debug)]
struct Probe {
    sent_ns: u64,
    is_lost: bool,
}

#[derive(Debug, Default)]
pub(super) struct Timers {
    pub options: Options,
    /// Whether the connection has sent or received anything since the last [`Timers::advance`].
    pub has_sent: bool,
    pub has_received: bool,
    /// When [`Timers::advance`] must be called again.
    pub due_ns: Option<u64>,
    /// When the peer last showed that it is there, or was sent data that it would acknowledge.
    active_ns: u64,
    /// The probes or repeated requests since then.
    attempts: u32,
    last_probe: Option<Probe>,
    /// Since when data may be unacknowledged, and its offset once it is known to be lost.
    sent_ns: Option<u64>,
    lost_offset: Option<u64>,
}

impl Timers {
    /// The timers of a new connection.
    pub fn new(options: Options) -> Timers {
        Timers { options, has_sent: true, ..Timers::default() }
    }

    /// Learns that the last probe gets no answer. The simulator reports that at once, and never reports an answer.
    pub fn note_lost_probe(&mut self) {
        self.last_probe.iter_mut().for_each(|probe| probe.is_lost = true);
    }

    /// Moves the timers to this time, and returns what has become due. A second call with the same time returns nothing.
    pub fn advance(&mut self, now_ns: u64, waiting: Waiting) -> Option<Action> {
        self.observe(now_ns, waiting);
        let is_due = |due_ns: Option<u64>| due_ns.is_some_and(|due_ns| due_ns <= now_ns);
        let mut action = None;
        if is_due(self.due_ns) && is_due(self.deadline_ns(waiting)) {
            if matches!(waiting, Waiting::Accept | Waiting::Retransmission(_)) {
                return Some(Action::TimeOut);
            }
            self.sent_ns = None;
        }
        if is_due(self.due_ns) && is_due(self.attempt_ns(waiting)) {
            action = self.attempt(now_ns, waiting);
        }
        let due_ns = self.deadline_ns(waiting).into_iter().chain(self.attempt_ns(waiting)).min();
        self.due_ns = due_ns.map(|due_ns| due_ns.max(now_ns + 1));
        action
    }

    /// Takes in what has happened since the last call.
    fn observe(&mut self, now_ns: u64, waiting: Waiting) {
        let (has_sent, has_received) = (mem::take(&mut self.has_sent), mem::take(&mut self.has_received));
        let lost_offset = if let Waiting::Retransmission(offset) = waiting { Some(offset) } else { None };
        let has_progressed = match (mem::replace(&mut self.lost_offset, lost_offset), lost_offset) {
            (_, None) => has_sent,
            (None, Some(_)) => self.sent_ns.is_none(),
            (before, now) => before != now,
        };
        if has_progressed {
            self.sent_ns = Some(now_ns);
        }
        let answered = self.last_probe.filter(|probe| !probe.is_lost && probe.sent_ns < now_ns);
        if has_sent || has_received {
            self.restart(now_ns);
        } else if let Some(probe) = answered {
            self.restart(probe.sent_ns);
        }
    }

    fn restart(&mut self, active_ns: u64) {
        (self.active_ns, self.attempts, self.last_probe) = (active_ns, 0, None);
    }

    /// When the connection times out if what it has sent is still unacknowledged.
    fn deadline_ns(&self, waiting: Waiting) -> Option<u64> {
        let limit_ns = self.options.user_timeout_ns.unwrap_or(UNACKNOWLEDGED_NS);
        Some(self.sent_ns? + if waiting == Waiting::Accept { limit_ns.min(CONNECT_NS) } else { limit_ns })
    }

    fn probes(&self, waiting: Waiting) -> Option<Probes> {
        match waiting {
            Waiting::Window => Some(WINDOW_PROBES),
            Waiting::Data | Waiting::Retransmission(_) if self.options.has_keepalive => {
                Some(self.options.keepalive)
            }
            _ => None,
        }
    }

    /// When the next probe or repeated request is due.
    fn attempt_ns(&self, waiting: Waiting) -> Option<u64> {
        if waiting == Waiting::Accept {
            return Some(self.active_ns + ((2 << self.attempts) - 1) * SECOND_NS);
        }
        let Probes { idle_ns, interval_ns, .. } = self.probes(waiting)?;
        Some(match self.last_probe {
            None => self.active_ns + idle_ns,
            Some(Probe { sent_ns, is_lost: true }) => sent_ns + interval_ns,
            Some(Probe { sent_ns, is_lost: false }) => sent_ns + interval_ns.min(idle_ns),
        })
    }

    fn attempt(&mut self, now_ns: u64, waiting: Waiting) -> Option<Action> {
        match waiting {
            Waiting::Accept => {
                self.attempts += 1;
                return Some(Action::RepeatRequest);
            }
            // Linux sends no probe while data is unacknowledged.
            Waiting::Retransmission(_) => {
                self.restart(now_ns);
                return None;
            }
            _ => {}
        }
        let has_failed = match self.options.user_timeout_ns {
            Some(limit_ns) => self.attempts > 0 && now_ns - self.active_ns >= limit_ns,
            None => self.attempts >= self.probes(waiting)?.count,
        };
        self.attempts += 1;
        self.last_probe = Some(Probe { sent_ns: now_ns, is_lost: false });
        Some(if has_failed { Action::TimeOut } else { Action::Probe })
    }
}

//! The part of a node that the guest's [`imports`] can access: the outbox, and pending calls, timers and
//! requests.

pub(super) mod disk_format;
mod gate;
mod imports;
mod isolation;
mod staging;
mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use glomers_protocol::json::SyntaxError;
use glomers_protocol::{ErrorCode, MsgId, Stamp, is_client};
use smol_str::SmolStr;

pub(super) use self::gate::{Barrier, Gate, Withholding};
pub(super) use self::isolation::{ScratchDisk, Values, VirtualWorld};
use self::staging::Staged;
use super::calls::{self, Calls, Replies};
use super::environment::Environment;
use super::outbox::{Mark, Outbox};
use super::requests::{Request, Requests};
use super::{DropCause, DroppedReply};
use crate::guest::{Level, Origin};

/// The limit on pending requests. Beyond it the oldest is dropped, because its sender has long since timed
/// out.
const MAX_REQUESTS: usize = 1 << 20;

/// How many IDs of expired requests are kept, and how many of abandoned ones.
const MAX_REMEMBERED_IDS: usize = 1 << 12;

/// The state that the guest's imports can access.
pub(super) struct Core<E> {
    pub(super) environment: E,
    /// The node's ID. It is empty before `init`.
    pub(super) id: SmolStr,
    /// The time of the current event, on the driver's clock. While the node waits for the cluster, the time at
    /// which that wait began.
    pub(super) now_ns: u64,
    pub(super) outbox: Outbox,
    pub(super) calls: Calls,
    pub(super) requests: Requests,
    last_request_id: u64,
    /// How long a client's request stays pending before it expires. `None` means no limit.
    request_timeout_ns: Option<u64>,
    /// The IDs of expired client requests that the guest has not replied to since.
    expired: BTreeSet<u64>,
    /// The highest ID that was dropped from `expired`. Any request up to it may still be unanswered.
    last_forgotten: u64,
    /// The number of dropped replies for each cause.
    pub dropped: BTreeMap<DropCause, u64>,
    /// How many of the replies that came too late were not errors.
    pub late_successes: u64,
    pub(super) last_dropped: Option<DroppedReply>,
    event: Mark,
    /// The requests that the current event has replied to. If the event traps, they are reopened.
    answered: Vec<(u64, Request)>,
    event_log_bytes: usize,
    event_assertion_bytes: [usize; 2],
    /// Whether `inspect.state` is running. It must have no side effects.
    pub(super) is_inspecting: bool,
    /// Whether the guest attempted a side effect during inspection, which traps.
    pub has_acted_in_inspect: bool,
    /// The last random number that the guest drew during inspection.
    inspection_random: u64,
    /// A reusable buffer for the bodies that the host builds.
    scratch: String,
    pub(super) gate: Gate,
    /// The size of the last state with which a copy ran. The timeout of a copy's events grows with it.
    pub(super) state_bytes: usize,
    /// The time of the last call with a timeout of 0, and the number of events that made one at that time.
    instant_calls: (u64, u32),
    /// Whether that number includes the current event.
    has_instant_call: bool,
    /// The guest's memory limit in bytes, which also limits the result of a scan.
    pub(super) memory_limit: usize,
    /// If set, the guest's disk writes wait here.
    pub(super) staged: Option<Staged>,
    /// If set, disk writes go to this overlay and are never committed. It lies above `staged`.
    pub(super) scratch_disk: Option<ScratchDisk>,
    /// Replaces the real clocks and random numbers while a temporary instance runs.
    pub(super) world: Option<VirtualWorld>,
    /// The recent replies, which are kept only for a plugin with protected jobs.
    pub(super) replies: Replies,
    /// Whether those replace the timeouts of a temporary instance that runs ahead.
    pub(super) uses_replies: bool,
    /// If set, it collects the keys that the guest writes to the disk.
    pub(super) written_keys: Option<BTreeSet<Vec<u8>>>,
    /// The requests that the host has failed because their handlers crashed.
    pub(super) abandoned: BTreeSet<u64>,
}

/// The guest's outstanding calls and timers, and the requests that it has yet to reply to.
pub(super) struct Outstanding {
    pub(super) calls: Calls,
    pub(super) requests: Requests,
}

impl<E: Environment> Core<E> {
    /// A `request_timeout` of zero disables the timeout.
    pub(super) fn new(environment: E, request_timeout: Duration) -> Core<E> {
        let outbox = Outbox::default();
        Core {
            environment,
            id: SmolStr::default(),
            now_ns: 0,
            event: outbox.mark(),
            answered: Vec::new(),
            outbox,
            calls: Calls::default(),
            requests: Requests::default(),
            last_request_id: 0,
            request_timeout_ns: Some(nanos(request_timeout)).filter(|&timeout_ns| timeout_ns > 0),
            expired: BTreeSet::new(),
            last_forgotten: 0,
            dropped: BTreeMap::new(),
            late_successes: 0,
            last_dropped: None,
            event_log_bytes: 0,
            event_assertion_bytes: [0; 2],
            is_inspecting: false,
            has_acted_in_inspect: false,
            inspection_random: 0,
            scratch: String::new(),
            gate: Gate::default(),
            state_bytes: 0,
            instant_calls: (0, 0),
            has_instant_call: false,
            memory_limit: usize::MAX,
            staged: None,
            scratch_disk: None,
            world: None,
            replies: Replies::default(),
            uses_replies: false,
            written_keys: None,
            abandoned: BTreeSet::new(),
        }
    }

    pub(super) fn post(&mut self, dest: &str, body: &str, stamp: Stamp<'_>) -> Result<(), SyntaxError> {
        self.outbox.post(&self.id, dest, body, stamp)
    }

    pub(super) fn log_line(&mut self, level: Level, origin: Origin, text: &str) {
        self.environment.log(&self.id, level, origin, text);
    }

    /// Registers a message as a pending request if it has a `msg_id`. Returns the request's ID.
    pub(super) fn open_request(&mut self, src: &str, msg_id: Option<MsgId>, arrived_ns: u64) -> Option<u64> {
        let msg_id = msg_id?;
        if self.requests.len() >= MAX_REQUESTS {
            self.requests.pop_oldest();
        }
        self.last_request_id += 1;
        self.requests.push(self.last_request_id, Request { src: src.into(), msg_id, arrived_ns });
        Some(self.last_request_id)
    }

    pub(super) fn close_request(&mut self, request: u64) {
        self.requests.remove(request);
    }

    pub(super) fn set_request_timeout(&mut self, timeout: Duration) {
        self.request_timeout_ns = Some(nanos(timeout)).filter(|&timeout_ns| timeout_ns > 0);
    }

    /// When the next client request expires.
    pub(super) fn next_expiry_ns(&self) -> Option<u64> {
        let timeout_ns = self.request_timeout_ns?;
        self.requests.oldest_client_arrival_ns().map(|oldest_ns| oldest_ns.saturating_add(timeout_ns))
    }

    /// Removes the oldest client request if it has expired, and returns its ID.
    pub(super) fn pop_expired(&mut self) -> Option<u64> {
        let (number, request) = self.requests.pop_client_request_until(self.expired_until_ns()?)?;
        self.expired.insert(number);
        if self.expired.len() > MAX_REMEMBERED_IDS {
            self.last_forgotten = self.last_forgotten.max(self.expired.pop_first().unwrap_or(0));
        }
        let waited = Duration::from_nanos(self.now_ns - request.arrived_ns);
        let text = format!("a request from {} expired after {waited:?} without a reply", request.src);
        self.log_line(Level::Debug, Origin::Host, &text);
        Some(number)
    }

    /// Client requests that arrived at or before this time have expired.
    fn expired_until_ns(&self) -> Option<u64> {
        self.now_ns.checked_sub(self.request_timeout_ns?)
    }

    fn has_expired(&self, request: &Request) -> bool {
        self.expired_until_ns().is_some_and(|until_ns| request.is_from_client_until(until_ns))
    }

    pub(super) fn begin_event(&mut self) -> Mark {
        self.event = self.outbox.mark();
        self.answered.clear();
        (self.event_log_bytes, self.event_assertion_bytes, self.has_instant_call) = (0, [0; 2], false);
        self.event
    }

    /// After a trap, discards the messages of the fatal event and replies with error 13 to every pending
    /// request.
    pub(super) fn fail_pending(&mut self, event: Mark, reason: &str) {
        self.undo_messages(event);
        let requests = std::mem::take(&mut self.requests);
        self.fail_requests(&requests, reason);
    }

    /// Replies with error 13 to each of these requests that has not expired.
    pub(super) fn fail_requests(&mut self, requests: &Requests, reason: &str) {
        let body = calls::error_body(ErrorCode::CRASH.0, reason);
        requests.iter().for_each(|request| self.post_error(request, &body));
    }

    /// Replies to a pending request with an error of the host.
    pub(super) fn fail_request(&mut self, request: u64, code: ErrorCode, text: &str) {
        if let Some(request) = self.requests.remove(request) {
            self.post_error(&request, &calls::error_body(code.0, text));
        }
    }

    /// Sends an error as the reply to a request, unless that has expired.
    fn post_error(&mut self, request: &Request, body: &str) {
        if self.has_expired(request) {
            return;
        }
        let mark = self.outbox.mark();
        let posted = self.post(&request.src, body, Stamp::Reply(&request.msg_id));
        debug_assert!(posted.is_ok(), "an error body is an object");
        self.outbox.date_reply(mark, request.arrived_ns);
    }

    /// Returns a virtual world whose clocks are frozen at the node's current time.
    pub(super) fn present(&mut self) -> VirtualWorld {
        let now_ns = self.environment.now_ns();
        VirtualWorld { now_ns, wall_clock_ns: self.environment.wall_clock_ns(), seed: now_ns }
    }

    /// Fails an open request whose handler has crashed. A later reply to it is dropped without a warning.
    pub(super) fn abandon_request(&mut self, request: u64) {
        self.abandoned.extend(self.is_unanswered(request).then_some(request));
        if self.abandoned.len() > MAX_REMEMBERED_IDS {
            self.abandoned.pop_first();
        }
        self.interrupt_request(request, "the plugin crashed before it finished this request");
    }

    /// Replies with an indefinite error. A peer gets error 0, because many plugins retry only after a
    /// timeout.
    pub(super) fn interrupt_request(&mut self, request: u64, text: &str) {
        let is_of_client = self.requests.get(request).is_some_and(|it| is_client(&it.src));
        self.fail_request(request, if is_of_client { ErrorCode::CRASH } else { ErrorCode::TIMEOUT }, text);
    }

    /// Whether the guest still owes a reply to a request. That includes one that has expired, or that the
    /// host has failed after a crash.
    pub(super) fn is_unanswered(&self, request: u64) -> bool {
        self.requests.get(request).is_some()
            || self.expired.contains(&request)
            || (1..=self.last_forgotten).contains(&request)
            || self.abandoned.contains(&request)
    }

    /// A copy of the pending calls, timers and requests.
    pub(super) fn outstanding(&self) -> Outstanding {
        Outstanding { calls: self.calls.clone(), requests: self.requests.clone() }
    }

    /// Removes and returns the pending calls, timers and requests. Their IDs are not reused.
    pub(super) fn take_outstanding(&mut self) -> Outstanding {
        Outstanding { calls: self.calls.take(), requests: std::mem::take(&mut self.requests) }
    }

    /// After a new guest has failed to take over, restores the earlier calls, timers and requests, and
    /// rewinds the outbox.
    pub(super) fn restore(&mut self, event: Mark, outstanding: Outstanding) {
        self.outbox.rewind(event);
        self.answered.clear();
        self.calls.restore(outstanding.calls);
        self.requests = outstanding.requests;
    }

    /// Prepares for a call of `inspect.state`.
    pub(super) fn begin_inspection(&mut self) {
        (self.is_inspecting, self.inspection_random) = (true, 0);
    }
}

/// Converts a duration to nanoseconds, saturating at `u64::MAX`.
pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

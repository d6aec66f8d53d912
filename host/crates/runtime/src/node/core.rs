//! The part of a node that the guest's [`imports`] can reach: what was sent, and what waits for an outcome.

mod imports;
mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use smol_str::SmolStr;

use crate::guest::{Level, Origin};
use crate::protocol::json::SyntaxError;
use crate::protocol::{ErrorCode, MsgId, Stamp};

use super::calls::{self, Calls};
use super::environment::Environment;
use super::outbox::{Mark, Outbox};
use super::requests::{Request, Requests};
use super::{DropCause, DroppedReply};

/// Requests that may wait for an answer. Beyond it the oldest is forgotten: its sender has given up long ago.
const MAX_REQUESTS: usize = 1 << 20;

/// Requests that are remembered as forgotten, to tell an answer that comes too late from a second one. Only the words of a
/// warning depend on it.
const MAX_FORGOTTEN: usize = 1 << 12;

/// What the guest's imports can reach.
pub(super) struct Core<E> {
    pub(super) environment: E,
    /// Empty before `init`.
    pub(super) id: SmolStr,
    /// When the current event happened, on the driver's clock; while the node holds, when it began to.
    pub(super) now_ns: u64,
    pub(super) outbox: Outbox,
    pub(super) calls: Calls,
    pub(super) requests: Requests,
    requests_given: u64,
    /// For how long clients' requests are remembered, if not for ever.
    request_timeout_ns: Option<u64>,
    /// Clients' requests that were forgotten and have not been answered since.
    forgotten: BTreeSet<u64>,
    /// How many answers were dropped, by the reason.
    dropped: BTreeMap<DropCause, u64>,
    pub(super) last_dropped: Option<DroppedReply>,
    event: Mark,
    /// Requests that were answered in this event. If it is the guest's last, the answers are taken back.
    answered: Vec<(u64, Request)>,
    event_log_bytes: usize,
    event_assertion_bytes: usize,
    /// The guest is showing its state, and must cause nothing.
    pub(super) is_shown: bool,
    /// Whether it then tried to cause an effect, which traps.
    pub has_acted_in_inspect: bool,
    /// The last number that the guest drew meanwhile.
    drawn_while_shown: u64,
    /// Room to write a body of the host's own.
    scratch: String,
}

/// All that waits for an outcome, on either side.
pub(super) struct Outstanding {
    pub(super) calls: Calls,
    requests: Requests,
}

impl<E: Environment> Core<E> {
    /// A `request_timeout` of zero is none.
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
            requests_given: 0,
            request_timeout_ns: Some(nanos(request_timeout)).filter(|&timeout_ns| timeout_ns > 0),
            forgotten: BTreeSet::new(),
            dropped: BTreeMap::new(),
            last_dropped: None,
            event_log_bytes: 0,
            event_assertion_bytes: 0,
            is_shown: false,
            has_acted_in_inspect: false,
            drawn_while_shown: 0,
            scratch: String::new(),
        }
    }

    pub(super) fn post(&mut self, dest: &str, body: &str, stamp: Stamp<'_>) -> Result<(), SyntaxError> {
        self.outbox.post(&self.id, dest, body, stamp)
    }

    pub(super) fn log_line(&mut self, level: Level, origin: Origin, text: &str) {
        self.environment.log(&self.id, level, origin, text);
    }

    /// Notes that a message wants an answer, if it does. It came at `arrived_ns`.
    pub(super) fn open_request(&mut self, src: &str, msg_id: Option<MsgId>, arrived_ns: u64) -> Option<u64> {
        let msg_id = msg_id?;
        if self.requests.len() >= MAX_REQUESTS {
            self.requests.pop_oldest();
        }
        self.requests_given += 1;
        self.requests.push(self.requests_given, Request { src: src.into(), msg_id, arrived_ns });
        Some(self.requests_given)
    }

    pub(super) fn close_request(&mut self, request: u64) {
        self.requests.remove(request);
    }

    /// When the next request is to be forgotten.
    pub(super) fn next_expiry_ns(&self) -> Option<u64> {
        let timeout_ns = self.request_timeout_ns?;
        self.requests.oldest_of_clients_ns().map(|oldest_ns| oldest_ns.saturating_add(timeout_ns))
    }

    /// Forgets the oldest request of a client, if nobody waits for its answer any more.
    pub(super) fn forget_expired(&mut self) -> Option<u64> {
        let (number, request) = self.requests.pop_of_clients_until(self.expired_until_ns()?)?;
        self.forgotten.insert(number);
        if self.forgotten.len() > MAX_FORGOTTEN {
            self.forgotten.pop_first();
        }
        let waited = Duration::from_nanos(self.now_ns - request.arrived_ns);
        let text = format!("a request from {} expired after {waited:?} without a reply", request.src);
        self.log_line(Level::Debug, Origin::Host, &text);
        Some(number)
    }

    /// A client that sent a request then or earlier has given up.
    fn expired_until_ns(&self) -> Option<u64> {
        self.now_ns.checked_sub(self.request_timeout_ns?)
    }

    fn has_expired(&self, request: &Request) -> bool {
        self.expired_until_ns().is_some_and(|until_ns| request.is_from_client_until(until_ns))
    }

    pub(super) fn begin_event(&mut self) -> Mark {
        self.event = self.outbox.mark();
        self.answered.clear();
        (self.event_log_bytes, self.event_assertion_bytes) = (0, 0);
        self.event
    }

    /// The guest is dead: takes back what the fatal event sent, and tells everyone who waits for an answer.
    pub(super) fn last_words(&mut self, event: Mark, reason: &str) {
        self.undo_messages(event);
        let requests = std::mem::take(&mut self.requests);
        self.disappoint(&requests, reason);
    }

    /// Tells those who sent these requests that there will be no answer.
    fn disappoint(&mut self, requests: &Requests, reason: &str) {
        let body = calls::error_body(ErrorCode::CRASH.0, reason);
        for request in requests.iter() {
            if self.has_expired(request) {
                continue;
            }
            let Request { src, msg_id, .. } = request;
            let posted = self.outbox.post(&self.id, src, &body, Stamp::Reply(msg_id));
            debug_assert!(posted.is_ok(), "an error body is an object");
        }
    }

    /// A copy of all that waits for an outcome.
    pub(super) fn outstanding(&self) -> Outstanding {
        Outstanding { calls: self.calls.clone(), requests: self.requests.clone() }
    }

    /// Takes out all that waits for an outcome. Numbers that were given out are not given out again.
    pub(super) fn take_outstanding(&mut self) -> Outstanding {
        Outstanding { calls: self.calls.take(), requests: std::mem::take(&mut self.requests) }
    }

    /// Goes back to what waited for an outcome, and to what was sent, before a guest that could not take over.
    pub(super) fn restore(&mut self, event: Mark, outstanding: Outstanding) {
        self.outbox.rewind(event);
        self.answered.clear();
        self.calls.restore(outstanding.calls);
        self.requests = outstanding.requests;
    }

    /// Gives up what nobody can take over. Returns the number of requests among it.
    pub(super) fn abandon(&mut self, outstanding: &Outstanding, reason: &str) -> usize {
        self.disappoint(&outstanding.requests, reason);
        outstanding.requests.len()
    }

    /// The guest is about to show its state.
    pub(super) fn show(&mut self) {
        (self.is_shown, self.drawn_while_shown) = (true, 0);
    }
}

/// In nanoseconds, or the largest number if they do not fit.
pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

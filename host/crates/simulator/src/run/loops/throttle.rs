//! Slows down long chains of messages, so that a livelock costs a search few events.
//!
//! A chain is a sequence of messages that cause each other without a timer or a client. Its contents cannot
//! tell a livelock from a poller or a long catch-up, so it is delayed and not stopped: timers get as much
//! time as at full speed. The delays depend only on the run's events, so a schedule records the rule and not
//! each delay.

use super::trace::SLACK_NS;
use crate::inspection::turns::Cause;
use crate::journal::MessageId;
use crate::run::NS_PER_MS;

/// The length of a causal chain from which its messages count as deep, and may be delayed.
const DEEP: u8 = 32;

/// How many deep messages pass without delay during the load; the next constant applies during recovery. The
/// loop rules need about this many to detect a loop.
pub(in crate::run) const LOAD_ALLOWANCE: u64 = 30_000;
pub(in crate::run) const RECOVERY_ALLOWANCE: u64 = 50_000;

/// The additional deep messages allowed for each client request. They are granted again during recovery, when
/// a node may catch up on the request.
const ALLOWANCE_PER_REQUEST: u64 = 32;

/// Beyond the allowance, a deep message is delayed by this multiple of the mean latency, clamped to the
/// bounds below.
const DELAY_FACTOR: u64 = 9;
const MIN_DELAY_MS: u64 = 20;
const MAX_DELAY_MS: u64 = 100;

/// The run is stopped once throttling has saved this many events, because delays cannot contain its chains.
const MAX_SAVED_EVENTS: u64 = 2_000_000;

/// Tracks the causal depth of each message, and delays deep messages once their allowance is spent.
#[derive(Default)]
pub(in crate::run) struct Throttle {
    /// The causal depth of each message, by message ID.
    depths: Vec<u8>,
    /// The causal depth that the next messages will get.
    depth: u8,
    /// For each node, the time of its latest input, and the depth of the messages that this input causes.
    inputs: Vec<(u64, u8)>,
    requests: u64,
    /// How many more deep messages may pass without delay. `None` disables throttling.
    allowance: Option<u64>,
    /// About how many more messages the chains would have sent at full speed.
    pub saved_events: u64,
}

impl Throttle {
    pub fn new(nodes: usize) -> Throttle {
        Throttle { inputs: vec![(0, 0); nodes], ..Throttle::default() }
    }

    /// Resets the allowance of undelayed messages for a new phase of the run. `None` disables throttling.
    pub fn begin_phase(&mut self, allowance: Option<u64>) {
        self.allowance = allowance.map(|base| base + ALLOWANCE_PER_REQUEST * self.requests);
    }

    /// Sets the causal depth of the next messages to one more than that of `cause`, or to 0 without a cause.
    pub fn follow(&mut self, cause: Option<MessageId>) {
        self.depth = cause.map_or(0, |message| self.depths[message as usize].saturating_add(1));
    }

    /// Sets the cause of the messages that a node sends in this step. A program may handle its input in a
    /// slightly later step.
    pub fn begin_turn(&mut self, node: usize, now_ns: u64, cause: Cause, has_due_timer: bool) {
        if let Cause::Message(message) | Cause::Sync(Some(message)) = cause {
            self.follow(Some(message));
            self.inputs[node] = (now_ns, self.depth);
            return;
        }
        let (input_ns, depth) = self.inputs[node];
        self.depth = if has_due_timer || now_ns - input_ns > SLACK_NS { 0 } else { depth };
    }

    /// Records the depth of the next message in the journal. `is_request` says that a client sent it.
    pub fn add_message(&mut self, is_request: bool) {
        self.depths.push(if is_request { 0 } else { self.depth });
        if is_request {
            self.requests += 1;
            self.allowance.iter_mut().for_each(|left| *left += ALLOWANCE_PER_REQUEST);
        }
    }

    /// The delay of the most recently added message, on a network with this mean latency.
    pub fn delay_ns(&mut self, latency_ms: u64) -> u64 {
        let Some(left) = self.allowance.as_mut().filter(|_| self.depths.last() >= Some(&DEEP)) else {
            return 0;
        };
        if *left > 0 {
            *left -= 1;
            return 0;
        }
        let delay_ms = latency_ms.saturating_mul(DELAY_FACTOR).clamp(MIN_DELAY_MS, MAX_DELAY_MS);
        self.saved_events += DELAY_FACTOR.min(delay_ms / latency_ms.max(1));
        delay_ms * NS_PER_MS
    }

    pub fn is_exhausted(&self) -> bool {
        self.saved_events >= MAX_SAVED_EVENTS
    }
}

//! Decides which inputs wait while a swap or a rollback waits for the guest to become idle.
//!
//! Clients wait until the end. Peers and timers wait only for a window, which doubles each time: two nodes
//! that swap together need each other's replies, but a node that always serves its peers may never be idle.
//! If the guest stays busy, the node serves again, and retries at idle moments.

const NANOS_PER_MILLI: u64 = 1_000_000;

/// How long clients wait at most. It is less than their timeout of 5 s, so that their requests can still be
/// served.
pub(super) const MAX_WAIT_NS: u64 = 4000 * NANOS_PER_MILLI;

const FIRST_WINDOW_NS: u64 = 50 * NANOS_PER_MILLI;

/// The least time between two retries, each of which calls `save`.
const RETRY_INTERVAL_NS: u64 = 100 * NANOS_PER_MILLI;

pub(super) enum HoldSchedule {
    /// The node queues new requests.
    Holding { deadline_ns: u64, window_ns: u64, window_end_ns: u64 },
    /// The node serves as usual, and retries the swap after an event that leaves no call open.
    Retrying { not_before_ns: u64, is_due: bool },
}

/// Why an attempt to swap is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    Event,
    EndOfWindow,
    Deadline,
}

impl HoldSchedule {
    pub fn holding(now_ns: u64) -> HoldSchedule {
        HoldSchedule::Holding {
            deadline_ns: now_ns.saturating_add(MAX_WAIT_NS),
            window_ns: FIRST_WINDOW_NS,
            window_end_ns: now_ns.saturating_add(FIRST_WINDOW_NS),
        }
    }

    pub fn retrying(now_ns: u64) -> HoldSchedule {
        HoldSchedule::Retrying { not_before_ns: now_ns.saturating_add(RETRY_INTERVAL_NS), is_due: false }
    }

    pub fn is_holding(&self) -> bool {
        matches!(self, HoldSchedule::Holding { .. })
    }

    /// Moves the deadline forward to `at_ns`. If `at_ns` is after the deadline, waiting cannot help, so the
    /// wait ends now.
    pub fn wait_only_until(&mut self, now_ns: u64, at_ns: u64) {
        if let HoldSchedule::Holding { deadline_ns, .. } = self {
            *deadline_ns = if at_ns <= *deadline_ns { at_ns } else { now_ns };
        }
    }

    /// Notes that an event has been handled.
    pub fn note_event(&mut self, is_idle: bool) {
        if let HoldSchedule::Retrying { is_due, .. } = self {
            *is_due = is_idle;
        }
    }

    pub fn next_alarm_ns(&self) -> Option<u64> {
        match *self {
            HoldSchedule::Holding { deadline_ns, window_end_ns, .. } => Some(deadline_ns.min(window_end_ns)),
            HoldSchedule::Retrying { not_before_ns, is_due } => is_due.then_some(not_before_ns),
        }
    }

    /// Whether to make an attempt now. This starts the next window or the next interval, if one has ended.
    pub fn take_occasion(&mut self, now_ns: u64) -> Option<Occasion> {
        match self {
            HoldSchedule::Holding { deadline_ns, .. } if now_ns >= *deadline_ns => Some(Occasion::Deadline),
            HoldSchedule::Holding { window_ns, window_end_ns, .. } if now_ns >= *window_end_ns => {
                *window_ns *= 2;
                *window_end_ns = now_ns.saturating_add(*window_ns);
                Some(Occasion::EndOfWindow)
            }
            HoldSchedule::Holding { .. } => Some(Occasion::Event),
            HoldSchedule::Retrying { not_before_ns, is_due: true } if now_ns >= *not_before_ns => {
                *self = HoldSchedule::retrying(now_ns);
                Some(Occasion::Event)
            }
            HoldSchedule::Retrying { .. } => None,
        }
    }
}

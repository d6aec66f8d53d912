//! The schedule on which a node holds requests, so that its work can end.
//!
//! Clients wait for a whole hold. Peers wait only for a window of it, because neighbours that swap together need each other's replies.
//! The windows differ between nodes, so that one of them wins. If that fails, neighbours take turns by their indexes.
//! Between holds the node serves, and swaps if it happens to be idle.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const MS: u64 = 1_000_000;

/// The time after which the operator gets an outcome. It is less than a client's timeout of 5 s.
pub(super) const PATIENCE_NS: u64 = 4000 * MS;

/// A hold outlasts the second after which a reply counts as lost.
const HOLD_NS: u64 = 1200 * MS;

/// Peers usually give up a call after a second.
const MAX_WINDOW_NS: u64 = 700 * MS;

/// Turns are aligned on the wall clock. The number of groups varies, so that any two neighbours get different turns.
/// One more turn belongs to no group, so that a handler that calls all peers can finish.
const TURN_NS: u64 = 450 * MS;
const GROUPS: [u64; 6] = [3, 3, 4, 5, 7, 11];

const MAX_PAUSE_NS: u64 = 60_000 * MS;

/// The occasion of an attempt to swap. Each includes the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Occasion {
    Event,
    EndOfWindow,
    EndOfHold,
    Deadline,
}

#[derive(Clone)]
pub(super) struct Drain {
    began_ns: u64,
    deadline_ns: Option<u64>,
    hold: Option<Hold>,
    /// The number of holds that have run to their end.
    pub holds: u32,
    next_hold_ns: u64,
    /// Between holds: the time of the next attempt, and whether each event before it causes one too.
    poll_ns: u64,
    is_watching: bool,
    /// The number of open requests after the first window, and whether some but not all of them ended in the last hold.
    requests: usize,
    has_slow_handlers: bool,
    /// Whether a peer's request has waited.
    pub is_contended: bool,
    index: u64,
    random: ChaCha8Rng,
}

#[derive(Clone)]
struct Hold {
    end_ns: u64,
    window: std::ops::Range<u64>,
    windows: u32,
}

impl Drain {
    pub fn new(now_ns: u64, index: u64) -> Drain {
        let hold = Hold { end_ns: now_ns + HOLD_NS, window: now_ns..now_ns + 50 * MS, windows: 0 };
        Drain {
            began_ns: now_ns,
            deadline_ns: Some(now_ns + PATIENCE_NS),
            hold: Some(hold),
            holds: 0,
            next_hold_ns: 0,
            poll_ns: 0,
            is_watching: false,
            requests: 0,
            has_slow_handlers: false,
            is_contended: false,
            index,
            random: ChaCha8Rng::seed_from_u64(index),
        }
    }

    /// A new schedule, in which the requests that are waiting already wait no longer than before.
    pub fn restarted(&self, now_ns: u64) -> Drain {
        let drain = Drain::new(now_ns, self.index);
        Drain { hold: self.hold.clone().or(drain.hold), ..drain }
    }

    pub fn is_holding(&self) -> bool {
        self.hold.is_some()
    }

    /// Whether the current or the next hold is a turn, which has a single window. Some holds stay long, for handlers and batches.
    pub fn is_turn(&self) -> bool {
        self.is_contended && !self.holds.is_multiple_of(4)
    }

    pub fn has_deadline(&self) -> bool {
        self.deadline_ns.is_some()
    }

    /// Brings the deadline forward, unless it has passed.
    pub fn give_up_at(&mut self, at_ns: u64) {
        self.deadline_ns = self.deadline_ns.map(|deadline_ns| deadline_ns.min(at_ns));
    }

    pub fn next_alarm_ns(&self) -> u64 {
        let next_ns = self.hold.as_ref().map_or(self.poll_ns, |hold| hold.window.end.min(hold.end_ns));
        next_ns.min(self.deadline_ns.unwrap_or(u64::MAX))
    }

    pub fn take_occasion(&mut self, now_ns: u64) -> Option<Occasion> {
        if self.deadline_ns.take_if(|deadline_ns| now_ns >= *deadline_ns).is_some() {
            return Some(Occasion::Deadline);
        }
        match &self.hold {
            Some(hold) if now_ns >= hold.end_ns => Some(Occasion::EndOfHold),
            Some(hold) if now_ns >= hold.window.end => Some(Occasion::EndOfWindow),
            hold => (hold.is_some() || self.is_watching || now_ns >= self.poll_ns).then_some(Occasion::Event),
        }
    }

    /// Starts a window that outlasts a round trip. Those of the first hold are as short as possible, so that they cause no election.
    pub fn begin_window(&mut self, now_ns: u64, round_trip_ns: u64, requests: usize) {
        let shortest_ns = (round_trip_ns * 5 / 4)
            .clamp(if self.holds == 0 { 80 * MS } else { 250 * MS }, MAX_WINDOW_NS / 2);
        let length_ns = self.random.random_range(shortest_ns..=MAX_WINDOW_NS.min(shortest_ns * 5 / 2));
        let length_ns = if self.is_turn() { TURN_NS } else { length_ns };
        let Some(hold) = &mut self.hold else { return };
        if hold.windows == 0 {
            self.requests = requests;
        }
        (hold.window, hold.windows) = (now_ns..now_ns + length_ns, hold.windows + 1);
    }

    /// Whether the calls have turned over: even the oldest was opened in the window that is ending.
    pub fn is_turnover(&self, opened_ns: u64) -> bool {
        self.hold.as_ref().is_some_and(|hold| hold.windows > 0 && opened_ns > hold.window.start)
    }

    /// Ends the hold. The pauses grow, unless a hold was given up early and so cost little.
    pub fn pause(&mut self, now_ns: u64, wall_clock_ns: u64, requests: usize) {
        let Some(hold) = self.hold.take() else { return };
        let is_complete = now_ns >= hold.end_ns;
        self.holds += u32::from(is_complete);
        self.has_slow_handlers = is_complete && (1..self.requests).contains(&requests);
        let longest_ns = (300 * MS) << self.holds.saturating_sub(3).clamp(u32::from(!is_complete), 8);
        let mut pause_ns = self.random.random_range(longest_ns / 3..=longest_ns).min(MAX_PAUSE_NS);
        if self.is_turn() {
            let groups = GROUPS[(self.holds as usize - 1) % GROUPS.len()];
            let (period_ns, offset_ns) = ((groups + 1) * TURN_NS, self.index % groups * TURN_NS);
            pause_ns +=
                (period_ns + offset_ns - wall_clock_ns.wrapping_add(pause_ns) % period_ns) % period_ns;
        }
        self.next_hold_ns = now_ns + pause_ns;
        self.poll_later(now_ns, false);
    }

    /// Starts another hold, if one is due. Handlers that outlast a hold would never all end under load, so they get one long hold.
    pub fn begin_hold(&mut self, now_ns: u64, may_be_long: bool) -> bool {
        if now_ns < self.next_hold_ns {
            return false;
        }
        let is_long = may_be_long && self.has_slow_handlers && self.holds == 2 && !self.is_contended;
        let end_ns = now_ns
            + if is_long {
                PATIENCE_NS
            } else if self.is_turn() {
                TURN_NS
            } else {
                HOLD_NS
            };
        self.deadline_ns =
            self.deadline_ns.map(|it| if is_long || self.is_turn() { it.max(end_ns) } else { it });
        self.hold = Some(Hold { end_ns, window: now_ns..now_ns, windows: 0 });
        true
    }

    /// `is_watching` means that the obstacle is cheap to check.
    pub fn poll_later(&mut self, now_ns: u64, is_watching: bool) {
        let interval_ns = (now_ns.saturating_sub(self.began_ns) / 40).clamp(100 * MS, 1000 * MS);
        let hold_ns = if self.next_hold_ns > now_ns { self.next_hold_ns } else { u64::MAX };
        (self.poll_ns, self.is_watching) = (hold_ns.min(now_ns + interval_ns), is_watching);
    }
}

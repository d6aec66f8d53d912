//! Schedules when a pending swap queues requests (a hold) and when it serves them (a gap). The `drain`
//! module applies this schedule to the node.
//!
//! Client requests wait for a whole hold. Peer requests wait only for a part of it, a window, because nodes
//! that swap at the same time need each other's replies. Window lengths differ between nodes, so that one
//! node finishes first. If that fails, the nodes take turns according to their indices.

#[cfg(test)]
mod tests;

use std::ops::Range;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const MS: u64 = 1_000_000;

/// How long a swap waits before it reports an outcome. This is less than a client's timeout of 5 s.
pub const MAX_WAIT_NS: u64 = 4000 * MS;

/// How long requests are queued in one hold. It exceeds the second after which a reply counts as lost.
pub const HOLD_NS: u64 = 1200 * MS;

/// The longest time that a peer's request is queued. Peers usually time out after a second.
const MAX_WINDOW_NS: u64 = 700 * MS;

/// The length of a turn: a time slot on the wall clock in which one group of nodes holds requests. The number
/// of groups cycles through [`GROUPS`], so that two neighbours eventually get different turns. Each cycle has
/// one extra slot in which no group holds, so that a handler that calls all peers can finish.
const TURN_NS: u64 = 450 * MS;
const GROUPS: [u64; 6] = [3, 3, 4, 5, 7, 11];

const MAX_GAP_NS: u64 = 60_000 * MS;

/// Why an attempt is due. The variants are ordered: the end of a hold is also the end of a window, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occasion {
    Event,
    EndOfWindow,
    EndOfHold,
    Deadline,
}

/// Whether the peers that some work depends on reply to calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peers {
    Reachable,
    /// At least one of the peers does not reply.
    Unreachable,
}

/// When attempts are due during a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Polling {
    AtIntervals,
    /// Attempt after each event as well as at intervals, because the obstacle is cheap to check.
    AfterEachEvent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldKind {
    Ordinary,
    Turn,
    /// A single longer hold for slow handlers. Under load, ordinary holds would never let all of them finish.
    Long,
}

/// The schedule of one pending swap or rollback. It starts with a hold, and then alternates between gaps
/// and holds.
pub struct HoldSchedule {
    began_ns: u64,
    /// When the wait must report an outcome. `None` once the attempt at that time has begun.
    deadline_ns: Option<u64>,
    stage: Stage,
    /// The number of holds that have run to their end.
    completed_holds: u32,
    /// The number of requests that were open at the last hold's first call of [`HoldSchedule::begin_window`].
    requests: usize,
    /// Whether a peer's request has been held, so that this node may be delaying that peer's swap.
    is_contended: bool,
    /// The node's position in the cluster.
    index: u64,
    random: ChaCha8Rng,
}

enum Stage {
    Holding(Hold),
    Serving(Gap),
}

struct Hold {
    end_ns: u64,
    window: Range<u64>,
    /// The number of windows that [`HoldSchedule::begin_window`] has started.
    windows: u32,
}

struct Gap {
    end_ns: u64,
    next_attempt_ns: u64,
    polling: Polling,
    next_hold: HoldKind,
}

impl HoldSchedule {
    pub fn new(now_ns: u64, index: u64) -> HoldSchedule {
        let hold = Hold { end_ns: now_ns + HOLD_NS, window: now_ns..now_ns + 50 * MS, windows: 0 };
        HoldSchedule {
            began_ns: now_ns,
            deadline_ns: Some(now_ns + MAX_WAIT_NS),
            stage: Stage::Holding(hold),
            completed_holds: 0,
            requests: 0,
            is_contended: false,
            index,
            random: ChaCha8Rng::seed_from_u64(index),
        }
    }

    /// Restarts the schedule. A hold in progress keeps its end time, so that queued requests are not delayed
    /// further.
    pub fn restart(&mut self, now_ns: u64) {
        let earlier = std::mem::replace(self, HoldSchedule::new(now_ns, self.index));
        if earlier.is_holding() {
            self.stage = earlier.stage;
        }
    }

    pub fn is_holding(&self) -> bool {
        matches!(self.stage, Stage::Holding(_))
    }

    pub fn completed_holds(&self) -> u32 {
        self.completed_holds
    }

    pub fn is_contended(&self) -> bool {
        self.is_contended
    }

    pub fn note_held_peer(&mut self) {
        self.is_contended = true;
    }

    /// Whether the node holds only in its own time slot, because it may be delaying a peer's swap. Every
    /// fourth hold is an ordinary one, because handlers and batches may need more time than a slot.
    fn takes_turns(&self) -> bool {
        self.is_contended && !self.completed_holds.is_multiple_of(4)
    }

    pub fn has_deadline(&self) -> bool {
        self.deadline_ns.is_some()
    }

    /// Brings the deadline forward, unless it has passed.
    pub fn give_up_at(&mut self, at_ns: u64) {
        self.deadline_ns = self.deadline_ns.map(|deadline_ns| deadline_ns.min(at_ns));
    }

    pub fn drop_deadline(&mut self) {
        self.deadline_ns = None;
    }

    pub fn next_alarm_ns(&self) -> u64 {
        let next_ns = match &self.stage {
            Stage::Holding(hold) => hold.window.end.min(hold.end_ns),
            Stage::Serving(gap) => gap.next_attempt_ns,
        };
        next_ns.min(self.deadline_ns.unwrap_or(u64::MAX))
    }

    /// Why an attempt is due, if one is. Returns [`Occasion::Deadline`] only once.
    pub fn take_occasion(&mut self, now_ns: u64) -> Option<Occasion> {
        if self.deadline_ns.take_if(|deadline_ns| now_ns >= *deadline_ns).is_some() {
            return Some(Occasion::Deadline);
        }
        match &self.stage {
            Stage::Holding(hold) if now_ns >= hold.end_ns => Some(Occasion::EndOfHold),
            Stage::Holding(hold) if now_ns >= hold.window.end => Some(Occasion::EndOfWindow),
            Stage::Holding(_) => Some(Occasion::Event),
            Stage::Serving(gap) if gap.polling == Polling::AfterEachEvent => Some(Occasion::Event),
            Stage::Serving(gap) => (now_ns >= gap.next_attempt_ns).then_some(Occasion::Event),
        }
    }

    /// Starts a window that is longer than a round trip. The first hold's windows are as short as possible,
    /// so that delayed heartbeats cause no leader election.
    pub fn begin_window(&mut self, now_ns: u64, round_trip_ns: u64, requests: usize) {
        let floor_ns = if self.completed_holds == 0 { 80 * MS } else { 250 * MS };
        let shortest_ns = (round_trip_ns * 5 / 4).clamp(floor_ns, MAX_WINDOW_NS / 2);
        let length_ns = self.random.random_range(shortest_ns..=MAX_WINDOW_NS.min(shortest_ns * 5 / 2));
        let length_ns = if self.takes_turns() { TURN_NS } else { length_ns };
        let Stage::Holding(hold) = &mut self.stage else { unreachable!("only a hold has windows") };
        if hold.windows == 0 {
            self.requests = requests;
        }
        hold.window = now_ns..now_ns + length_ns;
        hold.windows += 1;
    }

    /// Whether a call was opened during the current window. Always false in the initial window of 50 ms.
    pub fn is_in_window(&self, opened_ns: u64) -> bool {
        matches!(&self.stage, Stage::Holding(hold) if hold.windows > 0 && opened_ns > hold.window.start)
    }

    /// Ends the current hold, if any, and starts a gap. Gaps back off exponentially with the number of
    /// completed holds. A hold that ended early does not count, because it delayed few requests.
    pub fn begin_gap(&mut self, now_ns: u64, wall_clock_ns: u64, requests: usize) {
        let Stage::Holding(hold) = &self.stage else { return };
        let is_complete = now_ns >= hold.end_ns;
        self.completed_holds += u32::from(is_complete);
        let doublings = self.completed_holds.saturating_sub(3).clamp(u32::from(!is_complete), 8);
        let longest_ns = (300 * MS) << doublings;
        let mut gap_ns = self.random.random_range(longest_ns / 3..=longest_ns).min(MAX_GAP_NS);
        // If some requests finished during this hold but not all, a longer hold may let the rest finish.
        let has_slow_handlers = is_complete && (1..self.requests).contains(&requests);
        let next_hold = if self.takes_turns() {
            gap_ns += self.time_until_turn_ns(wall_clock_ns.wrapping_add(gap_ns));
            HoldKind::Turn
        } else if has_slow_handlers && self.completed_holds == 2 {
            HoldKind::Long
        } else {
            HoldKind::Ordinary
        };
        self.stage = Stage::Serving(Gap {
            end_ns: now_ns + gap_ns,
            next_attempt_ns: now_ns + gap_ns.min(self.poll_interval_ns(now_ns)),
            polling: Polling::AtIntervals,
            next_hold,
        });
    }

    /// Lets the next hold begin now.
    pub fn end_gap(&mut self, now_ns: u64) {
        if let Stage::Serving(gap) = &mut self.stage {
            gap.end_ns = now_ns;
        }
    }

    fn time_until_turn_ns(&self, wall_clock_ns: u64) -> u64 {
        let groups = GROUPS[(self.completed_holds as usize - 1) % GROUPS.len()];
        let (period_ns, offset_ns) = ((groups + 1) * TURN_NS, self.index % groups * TURN_NS);
        (period_ns + offset_ns - wall_clock_ns % period_ns) % period_ns
    }

    /// Starts another hold, if the gap is over.
    pub fn begin_hold(&mut self, now_ns: u64, peers: Peers) -> Option<HoldKind> {
        let Stage::Serving(gap) = &self.stage else { unreachable!("a gap precedes each further hold") };
        if now_ns < gap.end_ns {
            return None;
        }
        let (kind, length_ns) = match (gap.next_hold, peers) {
            (HoldKind::Turn, _) => (HoldKind::Turn, TURN_NS),
            (HoldKind::Long, Peers::Reachable) => (HoldKind::Long, MAX_WAIT_NS),
            (HoldKind::Long, Peers::Unreachable) | (HoldKind::Ordinary, _) => (HoldKind::Ordinary, HOLD_NS),
        };
        let end_ns = now_ns + length_ns;
        if kind != HoldKind::Ordinary {
            self.deadline_ns = self.deadline_ns.map(|deadline_ns| deadline_ns.max(end_ns));
        }
        self.stage = Stage::Holding(Hold { end_ns, window: now_ns..now_ns, windows: 0 });
        Some(kind)
    }

    /// Schedules the next attempt of a gap.
    pub fn poll_later(&mut self, now_ns: u64, polling: Polling) {
        let poll_ns = now_ns + self.poll_interval_ns(now_ns);
        let Stage::Serving(gap) = &mut self.stage else { unreachable!("a hold needs no polling") };
        gap.next_attempt_ns = if gap.end_ns > now_ns { poll_ns.min(gap.end_ns) } else { poll_ns };
        gap.polling = polling;
    }

    fn poll_interval_ns(&self, now_ns: u64) -> u64 {
        (now_ns.saturating_sub(self.began_ns) / 40).clamp(100 * MS, 1000 * MS)
    }
}

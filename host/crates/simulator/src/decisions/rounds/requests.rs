//! Sends client requests right after events such as a sync or an acknowledgement. Many bugs need a request
//! inside a window of a few milliseconds, which a sparse load almost never hits. In some runs, a node
//! therefore gets a short burst of requests when such a window opens. It may then crash, which exposes a
//! reply that was not durable.

use rand::RngExt;

use super::triggers::Cue;
use super::{MAX_JITTER_NS, Rounds, one_of};
use crate::decisions::planner::Step;
use crate::random::Stream;

/// The most request bursts per round for each kind of [`Window`]. A write opens further windows, so they need
/// a limit.
const MAX_BURSTS: u32 = 3;

const READ: bool = false;
const WRITE: bool = true;

/// The sequences of reads and writes from which a burst of requests is chosen.
const BURSTS: [&[bool]; 8] =
    [&[READ], &[READ], &[READ], &[WRITE], &[READ, WRITE], &[WRITE, READ], &[WRITE, WRITE], &[READ, READ]];

/// A short period in which a node's memory, its disk and its peers may disagree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Window {
    /// The node has begun a sync.
    Sync,
    /// The node has acknowledged a write, which other nodes may not have yet.
    Acknowledgement,
    /// The node has sent a rare message or reached an assertion, as it does when its role changes.
    Transition,
    /// The node has restarted, or another fault that hit it has ended.
    Recovery,
}

impl From<Cue> for Window {
    fn from(cue: Cue) -> Window {
        match cue {
            Cue::Sync => Window::Sync,
            Cue::Acknowledgement => Window::Acknowledgement,
            Cue::RareMessage | Cue::RareBroadcast | Cue::Assertion => Window::Transition,
        }
    }
}

/// A number for each kind of [`Window`], in the order of its variants.
pub(super) type PerWindow = [u32; 4];

/// When one run sends bursts of requests, relative to the nodes' syncs, acknowledgements and faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    /// For each kind of [`Window`], the percentage of occurrences that get a burst of requests.
    bursts: PerWindow,
    /// The percentage of bursts after which the node restarts.
    restarts: PerWindow,
    /// The percentage of rounds whose victim gets a request just before its fault begins.
    interruptions: u32,
}

impl Timing {
    /// Draws a timing that sends requests mainly as faults begin and end. More load would keep the victims'
    /// clients busy.
    pub fn around_faults(rng: &mut Stream) -> Timing {
        let bursts = [0, one_of(&[0, 0, 70], rng), 0, 100];
        Timing { bursts, restarts: [0; 4], interruptions: one_of(&[30, 100, 100], rng) }
    }

    /// Draws a timing that can send requests in every kind of [`Window`].
    pub fn draw(can_restart: bool, rng: &mut Stream) -> Timing {
        let bursts = [[30, 80, 80], [0, 0, 70], [0, 0, 30], [50, 100, 100]];
        let restarts = [[0, 30, 70], [0, 0, 50], [0, 0, 20], [0, 0, 0]];
        Timing {
            interruptions: one_of(&[0, 0, 90], rng),
            bursts: bursts.map(|choices| one_of(&choices, rng)),
            restarts: restarts.map(|choices| u32::from(can_restart) * one_of(&choices, rng)),
        }
    }
}

impl Rounds {
    /// May send a burst of requests to `node`, which has just entered a [`Window`]. Does nothing unless the
    /// run times its requests.
    pub(super) fn open_window(&mut self, now_ns: u64, window: Window, node: usize) {
        let Some(timing) = self.style.timing else { return };
        if window == Window::Sync && self.round.crashes_in_sync.take_if(|other| *other == node).is_some() {
            self.cursor_ns = self.cursor_ns.max(now_ns);
            return self.restart_between_requests(node);
        }
        // Syncs that follow no write hold only the protocol's own state, and would use up the round's bursts.
        let is_idle_sync = window == Window::Sync && now_ns > self.last_write_ns + 2 * self.style.hop_ns;
        let kind = if is_idle_sync { Window::Transition } else { window } as usize;
        if self.round.bursts[kind] >= MAX_BURSTS || !self.percent(timing.bursts[kind]) {
            return;
        }
        self.round.bursts[kind] += 1;
        self.cursor_ns = self.cursor_ns.max(now_ns);
        let restarts = self.percent(timing.restarts[kind]);
        if restarts && window == Window::Sync && self.percent(50) {
            return self.crash_in_next_sync(node);
        }
        if window == Window::Acknowledgement {
            // Read at every node, because any of them may lack the acknowledged write.
            (0..self.nodes).for_each(|node| self.request(node, READ, 0));
        } else {
            self.plan_burst(node, !restarts);
        }
        if restarts {
            self.restart_between_requests(node);
        }
    }

    /// May extend a round that is due to end, and send a request to the busiest node. The next round's fault
    /// then hits that node while it serves the request. Returns whether the round was extended.
    pub(super) fn plan_interruption(&mut self) -> bool {
        let Some(timing) = self.style.timing else { return false };
        if self.round.last_request_ns.is_some() || !self.percent(timing.interruptions) {
            return false;
        }
        let node = self.round.traffic.busiest();
        (self.round.trigger, self.round.actor) = (None, Some(node));
        // A node that has just been active may hold the request back for its next batch.
        let start_ns = self.delay_ns(&[0, 16, 16, 16]);
        let end_ns = start_ns + MAX_JITTER_NS + self.style.hop_ns * one_of(&[0, 4, 4, 4, 4], &mut self.rng);
        self.round.last_request_ns = Some(self.cursor_ns + start_ns);
        let is_write = self.rng.random();
        self.request(node, is_write, start_ns);
        self.after(end_ns, Step::Timer(self.round.number));
        true
    }

    /// Ends the round as soon as the node that got its last request sends a message, so that the next fault
    /// comes before the reply.
    pub(super) fn interrupt_sender(&mut self, now_ns: u64, node: usize) {
        if self.round.actor == Some(node) && self.round.last_request_ns.is_some_and(|at_ns| at_ns <= now_ns) {
            self.cursor_ns = self.cursor_ns.max(now_ns);
            self.at_once(Step::Timer(self.round.number));
        }
    }

    /// Tests group commit: a write that arrives during one sync is not durable until the next one ends.
    fn crash_in_next_sync(&mut self, node: usize) {
        self.request(node, READ, 0);
        self.request(node, WRITE, 0);
        self.round.crashes_in_sync = Some(node);
    }

    /// Plans a read, a restart and then a write at `node`. The read observes data that the crash may lose,
    /// and the write would take its place.
    fn restart_between_requests(&mut self, node: usize) {
        self.request(node, READ, 0);
        self.restart(vec![node]);
        let after_ns = self.delay_ns(&[0, 4, 16]);
        self.request(node, WRITE, after_ns);
    }

    /// Plans a few requests. If `has_gaps`, some are delayed, because a window's length is unknown.
    fn plan_burst(&mut self, node: usize, has_gaps: bool) {
        let mut after_ns = 0;
        for &is_write in one_of(&BURSTS, &mut self.rng) {
            if has_gaps && self.percent(30) {
                after_ns += self.delay_ns(&[1, 1, 4]);
            }
            self.request(node, is_write, after_ns);
        }
    }

    fn request(&mut self, node: usize, is_write: bool, after_ns: u64) {
        let step = Step::TimedOperation { node, is_write };
        if after_ns == 0 { self.at_once(step) } else { self.after(after_ns, step) }
    }

    /// Draws a delay of at most `n` message hops, where `n` is a random element of `hops`.
    fn delay_ns(&mut self, hops: &[u64]) -> u64 {
        let limit_ns = self.style.hop_ns * one_of(hops, &mut self.rng);
        self.rng.random_range(0..=limit_ns)
    }
}

//! Stops a run whose nodes send messages without end, and names the cycle. The decision depends only on the
//! run's events.
//!
//! An ordinary run pays for a few comparisons per event. Only when its traffic outgrows the load does
//! [`Watch`] rebuild the causal [`trace`] of the latest messages and apply the [`rules`]. Two fixed limits
//! end the loops that no rule recognizes. A search also has a [`throttle`] for such loops.

mod content;
mod counters;
mod finding;
mod rules;
pub(super) mod throttle;
mod timers;
mod trace;

use std::collections::VecDeque;

use self::counters::Counters;
use self::finding::Finding;
use self::rules::Context;
use self::throttle::Throttle;
use self::trace::{SLACK_NS, TimedTurn, Trace};
use super::{Loop, QUIET_NS};
use crate::inspection::turns::Cause;
use crate::journal::{Journal, MessageId};

/// The base limit on events at one instant of virtual time. The next constant adds to it for each link
/// between nodes; an all-to-all broadcast takes four events per link.
const INSTANT_EVENTS: u64 = 300_000;
const INSTANT_EVENTS_PER_LINK: u64 = 100;

/// The traffic between two checkpoints. A unit of traffic is a message, or a KiB of bodies.
const STRETCH: u64 = 1024;

/// How many recent checkpoints are examined for a loop. The message rate is measured over `RATE_WINDOW`.
const WINDOW: usize = 96;
const RATE_WINDOW: usize = 8;

/// Traffic below this many messages per operation, or below `BUSY_PER_SECOND`, does not count as busy.
const BUSY_PER_OPERATION: u64 = 32;
const BUSY_PER_SECOND: f64 = 1_000.0;

/// The longest delay that the simulator itself imposes on a program. A longer wait is the node's own timer.
const MAX_DELAY_NS: u64 = 250_000;

/// Tracks a run's traffic, and decides when to examine it for message loops.
pub(super) struct Watch {
    /// The current virtual time, and the number of events that had been scheduled when the clock reached it.
    instant: (u64, u64),
    max_instant_events: u64,
    pub max_messages: f64,
    checkpoints: VecDeque<Checkpoint>,
    next_checkpoint: u64,
    /// The total traffic at which the run is next examined for a loop, provided that the message rate has
    /// reached `next_rate`. Both rise, so that a run that is merely wasteful is rarely examined.
    next_examination: u64,
    next_rate: f64,
    pause: u64,
    nodes: Vec<Timing>,
    timed_turns: VecDeque<TimedTurn>,
    counters: Counters,
    short_timers: timers::ShortTimers,
    has_stopped: bool,
}

/// A snapshot of the journal's running totals.
#[derive(Clone, Copy, Default)]
struct Checkpoint {
    time_ns: u64,
    messages: MessageId,
    bytes: u64,
    operations: u64,
}

#[derive(Clone, Copy, Default)]
struct Timing {
    /// When the node's earliest timer is due.
    timer_ns: Option<u64>,
    delivered_ns: u64,
}

impl Watch {
    pub fn new(nodes: usize, max_messages: f64) -> Watch {
        Watch {
            instant: (0, 0),
            max_instant_events: INSTANT_EVENTS + INSTANT_EVENTS_PER_LINK * (nodes as u64).pow(2),
            max_messages,
            checkpoints: VecDeque::from([Checkpoint::default()]),
            next_checkpoint: STRETCH,
            next_examination: rules::MIN_MESSAGES as u64,
            next_rate: BUSY_PER_SECOND,
            pause: STRETCH,
            nodes: vec![Timing::default(); nodes],
            timed_turns: VecDeque::new(),
            counters: Counters::default(),
            short_timers: timers::ShortTimers::new(nodes),
            has_stopped: false,
        }
    }

    /// Records a node's next alarm. `requested_ns` is the sleep duration that the node itself asked for.
    #[inline]
    pub fn note_alarm(&mut self, node: usize, now_ns: u64, alarm_ns: u64, requested_ns: Option<u64>) {
        self.short_timers.note_alarm(node, now_ns, alarm_ns, requested_ns);
        if alarm_ns.saturating_sub(now_ns) > MAX_DELAY_NS {
            let timer_ns = &mut self.nodes[node].timer_ns;
            *timer_ns = Some(timer_ns.map_or(alarm_ns, |earlier_ns| earlier_ns.min(alarm_ns)));
        }
    }

    #[inline]
    pub fn has_due_timer(&self, node: usize, now_ns: u64) -> bool {
        self.nodes[node].timer_ns.is_some_and(|timer_ns| timer_ns <= now_ns)
    }

    /// Records that a node is about to run, and whether a timer is due. The journal alone would attribute the
    /// timer's messages to the last delivery.
    #[inline]
    pub fn note_turn(&mut self, node: usize, now_ns: u64, cause: Cause, first: MessageId) {
        self.short_timers.note_turn(node, now_ns);
        let has_due_timer = self.has_due_timer(node, now_ns);
        let timing = &mut self.nodes[node];
        if matches!(cause, Cause::Message(_)) {
            timing.delivered_ns = now_ns;
        }
        if !has_due_timer {
            return;
        }
        if !matches!(cause, Cause::Message(_)) {
            timing.timer_ns = None;
        }
        if now_ns - timing.delivered_ns <= SLACK_NS {
            self.timed_turns.push_back(TimedTurn { node, time_ns: now_ns, first });
        }
    }

    /// Adds a checkpoint, and returns the first and the last checkpoint of the window that measures the rate.
    fn add_checkpoint(&mut self, journal: &Journal, time_ns: u64) -> [Checkpoint; 2] {
        let (messages, operations) = (journal.messages().end, journal.client_messages() as u64 / 2);
        let latest = Checkpoint { time_ns, messages, bytes: journal.bytes(), operations };
        self.checkpoints.push_back(latest);
        if self.checkpoints.len() > WINDOW {
            self.checkpoints.pop_front();
        }
        while self.timed_turns.pop_front_if(|turn| turn.first < self.checkpoints[0].messages).is_some() {}
        self.next_checkpoint = traffic(journal) + STRETCH;
        [self.checkpoints[self.checkpoints.len().saturating_sub(RATE_WINDOW + 1)], latest]
    }
}

fn traffic(journal: &Journal) -> u64 {
    journal.len() as u64 + journal.bytes() / 1024
}

impl Loop<'_> {
    /// Whether the nodes are in a message loop, which ends the run.
    #[inline]
    pub(super) fn is_looping(&mut self) -> bool {
        let (watch, world) = (&mut self.loops, &self.world);
        if watch.instant.0 != world.now_ns {
            watch.instant = (world.now_ns, world.planned());
        }
        let stands_still = world.planned() - watch.instant.1 >= watch.max_instant_events;
        let is_at_limit = stands_still || world.journal.len() as f64 >= watch.max_messages;
        if !watch.has_stopped && (is_at_limit || traffic(&world.journal) >= watch.next_checkpoint) {
            self.look_for_loop(is_at_limit, stands_still);
        }
        self.loops.has_stopped
    }

    /// Records the advice about timer durations that lack a unit, and adds it to the abort reason if a
    /// message loop ended the run.
    pub(super) fn record_short_timers(&mut self) {
        let Some(node) = self.loops.short_timers.suspect() else { return };
        let advice = format!("{} {}", self.nodes.names[node], timers::ADVICE);
        if let Some(aborted) = self.incidents.aborted.as_mut().filter(|_| self.loops.has_stopped) {
            aborted.details.push(advice.clone());
        }
        self.world.observed.timer_advice = Some(advice);
    }

    /// Records the message cycle of a run that has exhausted its events, or in which the throttle has delayed
    /// messages.
    pub(super) fn record_cycle(&mut self) {
        let is_suspect = self.world.observed.delayed > 0 || self.world.planned() >= self.test.max_events;
        if is_suspect && self.world.observed.cycle.is_none() && !self.world.journal.is_empty() {
            self.world.observed.cycle = Finding::at_limit(&self.trace(2)).cycle(&self.world.journal);
        }
    }

    #[cold]
    fn look_for_loop(&mut self, is_at_limit: bool, stands_still: bool) {
        let stretch = self.loops.add_checkpoint(&self.world.journal, self.world.now_ns);
        let is_at_limit = is_at_limit || self.world.throttle.as_ref().is_some_and(Throttle::is_exhausted);
        self.record_cycle();
        let finding =
            if is_at_limit { Some(Finding::at_limit(&self.trace(WINDOW))) } else { self.examine(stretch) };
        let Some(finding) = finding else { return };
        let is_instant = stands_still || finding.is_prompt() && self.test.scheduling_jitter_ns == 0;
        let is_timeless = is_instant && self.test.network.latency.mean_ms == 0;
        let aborted =
            finding.aborted(&self.world.journal, &self.world.observed, self.world.now_ns, is_timeless);
        self.incidents.aborted.get_or_insert(aborted);
        self.loops.has_stopped = true;
    }

    /// Applies the loop rules if the traffic between two checkpoints is heavy enough. Runs with sockets are
    /// skipped, because the rules cannot interpret segments.
    fn examine(&mut self, [from, to]: [Checkpoint; 2]) -> Option<Finding> {
        let traffic = traffic(&self.world.journal);
        // Skip the rules once the throttle has delayed a message, because the run's replay will not apply
        // them.
        let has_rules = self.test.stops_loops() && self.world.observed.delayed == 0;
        if traffic < self.loops.next_examination || !has_rules || self.world.has_segments {
            return None;
        }
        let (context, messages) = (self.context(to.operations), u64::from(to.messages - from.messages));
        let rate = messages as f64 * 1e9 / (to.time_ns - from.time_ns).max(1) as f64;
        let is_busy = messages > BUSY_PER_OPERATION * (to.operations - from.operations)
            && rate >= self.loops.next_rate.min(context.endless_rate);
        // The factor 2 allows for every second message being a short acknowledgement.
        let has_long_bodies = 2 * (to.bytes - from.bytes) > messages * context.explained_bytes();
        if !is_busy && !has_long_bodies {
            return None;
        }
        let mut trace = self.trace(WINDOW);
        let watch = &mut self.loops;
        watch.counters.mark(&mut trace);
        // Long chains are examined a few more times even at the same rate, because their evidence grows with
        // time.
        watch.next_rate = match trace.has_long_chains() {
            true if watch.pause < 4 * STRETCH => watch.next_rate,
            true => watch.next_rate.max(1.1 * rate),
            false => watch.next_rate.max(1.6 * rate),
        };
        watch.next_examination = traffic + watch.pause;
        watch.pause += watch.pause / 3;
        rules::find(&trace, &context)
    }

    /// Builds the causal trace of the messages that were sent during the last `checkpoints` checkpoints.
    fn trace(&self, checkpoints: usize) -> Trace {
        let (watch, world) = (&self.loops, &self.world);
        Trace::of(
            &world.journal,
            watch.checkpoints[watch.checkpoints.len().saturating_sub(checkpoints)].messages,
            &watch.timed_turns,
            self.nodes.names,
            world.now_ns,
        )
    }

    fn context(&self, operations: u64) -> Context {
        let end_ns = self.test.time_limit_ns.saturating_add(QUIET_NS);
        let seconds_left = (end_ns.saturating_sub(self.world.since_load_ns()) as f64 / 1e9).max(1.0);
        Context {
            operations,
            actors: self.nodes.len().max(self.test.options.concurrency),
            endless_rate: self.loops.max_messages / seconds_left,
            has_faults: self.incidents.faults.active() > 0,
            are_nodes_up: self.nodes.all.iter().all(|node| node.is_up()),
        }
    }
}

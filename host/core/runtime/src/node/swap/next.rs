//! Chooses the next step of a swap or a recovery from plain facts. It calls no guest and logs nothing.

use std::mem::take;

use super::schedule::Occasion;
use super::state::{Goal, Input, Pending, Rehearsal, Swap, Trapped};
use crate::node::outbox::Outbox;

/// What the node does next.
pub enum Step {
    /// Take back an event that has trapped, and rebuild the instance.
    Recover(Box<Trapped>),
    Deliver(Input),
    /// Begin to withhold polls, and to defer timers.
    Withhold,
    PollRehearsal,
    /// Fail the requests that may be blocked on a crashed task.
    FailBlocked,
    Attempt(Goal, Occasion),
    /// Serve as usual, because there is nothing to attempt.
    Serve,
}

/// What the last step has achieved.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// The goal, the deadline or the guest's work may have changed.
    Changed,
    /// A crash has been contained.
    Recovered,
    /// Only a further input can change anything.
    Stalled,
}

pub struct Facts<'a> {
    pub now_ns: u64,
    pub last: Progress,
    /// Whether a degraded node needs a refresh.
    pub needs_refresh: bool,
    pub outbox: &'a Outbox,
}

impl Swap {
    /// Returns `None` if there is nothing to do before the next input or alarm.
    pub fn next(&mut self, facts: Facts<'_>) -> Option<Step> {
        if let Some(trapped) = self.trapped.take() {
            return Some(Step::Recover(trapped));
        }
        // The version that has crashed gets no further input if the previous one can take over at once.
        let is_urgent = facts.last == Progress::Recovered && self.is_rolling_back() && self.is_holding();
        if !is_urgent && let Some(input) = self.queue.pop_front() {
            return Some(Step::Deliver(input));
        }
        if take(&mut self.wait.as_mut()?.must_withhold) && self.is_holding() {
            return Some(Step::Withhold);
        }
        if facts.last == Progress::Stalled {
            return None;
        }
        if self.is_rehearsing() {
            return Some(Step::PollRehearsal);
        }
        if self.abandon_at_ns().is_some_and(|at_ns| facts.now_ns >= at_ns) {
            return Some(Step::FailBlocked);
        }
        let Some(goal) = self.active_goal(facts.needs_refresh) else { return Some(Step::Serve) };
        // Besides the scheduled attempts, one is due as soon as the guest sends the message that a swap would
        // have lost, or its calls have become slow.
        let wait = self.wait();
        let has_sent = wait.finding.as_mut().is_some_and(|finding| finding.note_output(facts.outbox));
        let is_slow = wait.slow_calls_ns.is_some_and(|at_ns| facts.now_ns >= at_ns);
        let occasion =
            wait.schedule.take_occasion(facts.now_ns).or((has_sent || is_slow).then_some(Occasion::Event))?;
        Some(Step::Attempt(goal, occasion))
    }

    /// The next time at which a step is due, even if no input arrives.
    pub fn next_alarm_ns(&self, needs_refresh: bool) -> Option<u64> {
        if let Some(Pending { rehearsal: Rehearsal::Running(copy, _), .. }) = self.pending.as_deref() {
            return Some(copy.due_ns);
        }
        let wait = self.wait.as_ref().filter(|_| self.active_goal(needs_refresh).is_some());
        let attempts = wait.into_iter().flat_map(|it| [Some(it.schedule.next_alarm_ns()), it.slow_calls_ns]);
        attempts.chain([self.abandon_at_ns()]).flatten().min()
    }

    fn active_goal(&self, needs_refresh: bool) -> Option<Goal> {
        self.goal().filter(|goal| *goal != Goal::Refresh || needs_refresh)
    }

    fn abandon_at_ns(&self) -> Option<u64> {
        self.recovery.as_ref()?.abandon_at_ns
    }
}

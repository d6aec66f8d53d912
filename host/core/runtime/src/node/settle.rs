//! The one loop that drives a swap or a rollback, and the delivery of events to the guest.
//!
//! After each input, [`Node::settle`] asks the swap for its next step, and performs it. No step delivers an
//! event or sees the node. While nothing is pending, all of this must cost almost nothing.

use glomers_protocol::{Body, Envelope};

use super::calls::Identity;
use super::inbox::QueuedMessage;
use super::outbox::Mark;
use super::swap::drain::hold;
use super::swap::next::{Facts, Progress, Step};
use super::swap::recovery::{crash, degraded, probation, remains, rollback};
use super::swap::request;
use super::swap::state::{Goal, Input, Trapped};
use super::{Environment, Event, Node};
use crate::guest::{Failure, Trap};

impl<E: Environment> Node<E> {
    /// Performs steps until only a further input can change anything. An error means that the node has ended.
    #[inline]
    pub(super) fn settle(&mut self, now_ns: u64) -> Result<(), Trap> {
        let mut last = Progress::Changed;
        while !self.swap.is_calm() {
            let needs_refresh = degraded::needs_refresh(&self.swap, &self.runner);
            let outbox = &self.runner.core().outbox;
            let Some(step) = self.swap.next(Facts { now_ns, last, needs_refresh, outbox }) else { break };
            last = self.perform(now_ns, step, last).map_err(|trap| self.end(trap))?;
        }
        self.check_invariants();
        Ok(())
    }

    fn perform(&mut self, now_ns: u64, step: Step, last: Progress) -> Result<Progress, Trap> {
        // A recovery begins by taking back the messages of its event.
        let before =
            if let Step::Recover(trapped) = &step { trapped.mark } else { self.core().outbox.mark() };
        let Node { swap, runner, .. } = self;
        let progress = match step {
            Step::Deliver(input) => {
                self.deliver_input(input)?;
                Progress::Changed
            }
            Step::Recover(trapped) => {
                crash::recover(swap, runner, now_ns, *trapped)?;
                Progress::Recovered
            }
            Step::Withhold => {
                hold::withhold(swap, runner);
                last
            }
            Step::PollRehearsal if request::poll_rehearsal(swap, runner, now_ns) => Progress::Changed,
            Step::PollRehearsal => Progress::Stalled,
            Step::FailBlocked => {
                remains::fail_blocked(swap, runner)?;
                Progress::Changed
            }
            Step::Attempt(goal, occasion) => {
                hold::prepare(swap, runner, last);
                let obstacle = match goal {
                    Goal::Swap => request::attempt(swap, runner, now_ns, occasion)?,
                    Goal::Rollback => rollback::attempt(swap, runner, now_ns, occasion)?,
                    Goal::Refresh => degraded::attempt_refresh(swap, runner, now_ns, occasion)?,
                };
                obstacle
                    .map_or(Ok(Progress::Changed), |it| hold::wait_for(swap, runner, now_ns, &it, occasion))?
            }
            Step::Serve => {
                runner.core().remove_barrier();
                hold::end(swap, runner.core(), now_ns);
                Progress::Stalled
            }
        };
        if !self.has_trapped() {
            probation::review(&mut self.swap, &mut self.runner, false);
            self.delay_since(before);
        }
        Ok(progress)
    }

    /// Ends the node between two events.
    pub(super) fn end(&mut self, trap: Trap) -> Trap {
        let mark = self.core().begin_event();
        self.die(mark, trap)
    }

    fn deliver_input(&mut self, input: Input) -> Result<(), Trap> {
        let (may_hold, QueuedMessage { src, body, arrived_ns }) = match input {
            Input::Request(message) => (true, message),
            Input::OfPeer(message) => (false, message),
            Input::Event(event) => {
                self.deliver(event);
                return Ok(());
            }
        };
        let fields = Body::scan(&body).map_err(|error| Trap::new(format!("malformed body: {error}")))?;
        if !(may_hold && fields.in_reply_to.is_none() && self.swap.hold(&src, &body, arrived_ns)) {
            self.dispatch(&src, &body, fields, arrived_ns);
        }
        Ok(())
    }

    /// Takes a message that must not reach the guest now. Returns false if the node must deliver it.
    #[inline]
    pub(super) fn intercept(&mut self, message: &Envelope<'_>) -> bool {
        self.swap.wait.is_some() && hold::intercept(&mut self.swap, self.runner.core(), message)
    }

    /// Delivers an event to the guest. If that traps, [`Node::settle`] must run before the next event.
    #[inline]
    pub(super) fn deliver(&mut self, event: Event<'_>) {
        // A trap can be ignored here, because the event then traps too.
        if self.core().gate.defers_own_timers && self.runner.guest.defer_timers().is_ok() {
            self.record(Event::DeferTimers);
        }
        if self.runner.is_recording() || self.swap.recovery.is_some() || self.runner.contains_crashes {
            return self.deliver_recorded(event);
        }
        let mark = self.core().begin_event();
        if let Err(trap) = event.deliver(&mut self.runner.guest) {
            self.note_trap(mark, trap, event);
        }
    }

    #[inline(never)]
    fn deliver_recorded(&mut self, event: Event<'_>) {
        let Node { swap, runner, .. } = self;
        if swap.recovery.iter_mut().flat_map(|it| &mut it.tasks).any(|task| task.keep_outcome(&event)) {
            return;
        }
        let may_survive = swap.probation.is_some() || runner.contains_crashes;
        let began_ns = (may_survive && runner.is_recording()).then(|| runner.core().environment.now_ns());
        let mark = runner.core().begin_event();
        let delivered = if may_survive {
            runner.call_staged(|guest| event.deliver(guest))
        } else {
            event.deliver(&mut runner.guest)
        };
        if let Err(trap) = delivered {
            return self.note_trap(mark, trap, event);
        }
        runner.record(event);
        probation::review(swap, runner, true);
        if let (Some(began_ns), Some(recording)) = (began_ns, &mut runner.recording) {
            recording.work_ns += runner.guest.host().core.environment.now_ns().saturating_sub(began_ns);
            if swap.probation.is_none() {
                runner.release_recording();
            } else if swap.recovery.is_none() {
                // After a crash, the recording is about to end or restart, so a standby would be wasted.
                runner.advance_standby();
            }
        }
    }

    /// Delivers the outcome of a call. If `init` made that call, the outcome is kept for later versions.
    pub(super) fn deliver_outcome(&mut self, call: u64, identity: Identity, outcome: Result<&str, Failure>) {
        let is_kept = self.runner.init_calls.keep(call, identity, &outcome);
        if self.runner.plugin.has_jobs {
            self.core().replies.keep(identity.digest, &outcome);
        }
        let may_poll = self.swap.is_holding() && self.swap.wait().polls.keep_reply(identity.digest, &outcome);
        let (newest, mark) = (self.core().calls.newest_call(), self.core().outbox.mark());
        self.deliver(Event::Reply { call, outcome: outcome.map(Into::into) });
        if self.has_trapped() {
            return;
        }
        if may_poll && self.core().gate.is_withholding() {
            self.swap.wait().polls.withhold(self.runner.core(), identity.digest, newest, mark);
        }
        if is_kept {
            let following = newest + 1..=self.core().calls.newest_call();
            self.runner.init_calls.add(following);
        }
    }

    /// Notes a read-only call that the node has made into the guest, so that a replay repeats it.
    pub(super) fn record(&mut self, event: Event<'_>) {
        self.runner.record(event);
        probation::review(&mut self.swap, &mut self.runner, false);
    }

    /// Keeps a trap in the event that began at `mark`, for the loop.
    #[cold]
    pub(super) fn note_trap(&mut self, mark: Mark, trap: Trap, event: Event<'_>) {
        self.swap.trapped = Some(Box::new(Trapped { mark, trap, event: event.into_owned() }));
    }

    #[inline]
    pub(super) fn has_trapped(&self) -> bool {
        self.swap.trapped.is_some()
    }

    /// Whether the guest's timers are deferred, so that they start no new calls while a swap waits for the open
    /// ones.
    #[inline]
    pub(super) fn defers_timers(&mut self) -> bool {
        self.core().gate.is_withholding()
    }

    /// The next time at which a swap or a check has work to do, even if no input arrives.
    #[inline]
    pub(super) fn next_swap_alarm_ns(&self) -> Option<u64> {
        let poll_ns = self.restart_check.as_ref().map(|(_, check)| check.due_ns);
        if self.swap.is_calm() {
            return poll_ns;
        }
        self.swap
            .next_alarm_ns(degraded::needs_refresh(&self.swap, &self.runner))
            .into_iter()
            .chain(poll_ns)
            .min()
    }
}

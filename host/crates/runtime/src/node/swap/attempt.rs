//! Attempts the swap or the rollback that waits, and decides what happens if something is in the way.

use std::sync::Arc;

use super::super::environment::Environment;
use super::super::{Node, Phase};
use super::crashed::Risk;
use super::drain::{HoldKind, Occasion, Peers, Polling};
use super::finding::{Finding, Prospect};
use super::handover::{Direction, Harm, Installation, Refusal};
use super::lost_work::Comparison;
use super::obstacle::{LostWork, Obstacle, summarize};
use super::outcome::{Otherwise, SwapEvent, Swapped};
use super::saving::{Protection, Readiness};
use super::{Pending, Request};
use crate::guest::{Plugin, Trap};

/// What a node is trying to run.
enum Goal {
    /// The requested version.
    Swap,
    /// The previous version, after a crash.
    Rollback,
    /// A new instance of the version that crashed, which has no crashed tasks and an empty recording.
    Reload,
}

impl<E: Environment> Node<E> {
    fn goal(&self) -> Option<Goal> {
        let pending = self.versions.pending.as_ref()?;
        match &pending.rollback {
            Some(rollback) if rollback.degradation.is_none() => Some(Goal::Rollback),
            _ if pending.request.is_some() => Some(Goal::Swap),
            Some(rollback) if rollback.can_retry => Some(Goal::Rollback),
            _ => self.needs_reload().then_some(Goal::Reload),
        }
    }

    pub(super) fn next_attempt_ns(&self) -> Option<u64> {
        let attempt_ns = self.goal().and(self.versions.pending.as_ref()).map(|it| it.drain.next_alarm_ns());
        attempt_ns.into_iter().chain(self.versions.rollback().and_then(|it| it.abandon_at_ns)).min()
    }

    /// Makes one attempt, if one is due. Returns whether another may follow at once.
    pub(super) fn attempt(&mut self, now_ns: u64) -> Result<bool, Trap> {
        self.abandon_blocked_handlers(now_ns)?;
        let (Some(goal), Some(pending)) = (self.goal(), &mut self.versions.pending) else {
            return self.end_hold(now_ns).map(|()| false);
        };
        let core = self.runner.core();
        core.gate.is_draining = matches!(goal, Goal::Swap) && pending.drain.has_deadline();
        let has_sent = pending.finding.as_mut().is_some_and(|finding| finding.note_output(&core.outbox));
        let Some(occasion) = pending.drain.take_occasion(now_ns).or(has_sent.then_some(Occasion::Event))
        else {
            return Ok(false);
        };
        let obstacle = match goal {
            Goal::Swap => self.attempt_swap(now_ns, occasion)?,
            Goal::Rollback => self.attempt_rollback(now_ns, occasion)?,
            Goal::Reload => self.attempt_reload(now_ns, occasion)?,
        };
        obstacle.map_or(Ok(true), |obstacle| self.wait_for(&obstacle, now_ns, occasion))
    }

    /// Starts, continues or ends a hold. Returns whether that may have changed the outcome of an attempt.
    fn wait_for(&mut self, obstacle: &Obstacle, now_ns: u64, occasion: Occasion) -> Result<bool, Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(false) };
        let (core, drain) = (self.runner.core(), &mut pending.drain);
        if matches!(obstacle, Obstacle::Lost(LostWork::EndlessTasks, _)) && drain.has_deadline() {
            drain.give_up_at(now_ns);
            return Ok(true);
        }
        let (is_calls, has_unreachable) =
            (matches!(obstacle, Obstacle::Calls(_)), core.calls.has_unreachable(core.now_ns));
        let is_futile = match obstacle {
            Obstacle::Handlers(_) | Obstacle::Busy => has_unreachable && occasion == Occasion::EndOfWindow,
            _ => pending.finding.as_ref().is_some_and(|finding| {
                finding.prospect(obstacle, finding.work.peers(core), core.now_ns) == Prospect::Futile
            }),
        };
        if !drain.is_holding() {
            drain.poll_later(now_ns, if is_calls { Polling::AfterEachEvent } else { Polling::AtIntervals });
            let peers = if has_unreachable { Peers::Unreachable } else { Peers::Reachable };
            if !is_futile && let Some(kind) = drain.begin_hold(now_ns, peers) {
                drain.begin_window(now_ns, core.calls.round_trip_ns(), core.requests.len());
                if kind == HoldKind::Turn && is_calls && self.may_withhold()? {
                    self.core().gate.withheld.get_or_insert_default();
                }
            }
            return Ok(false);
        }
        if is_futile || occasion >= Occasion::EndOfHold {
            return self.end_hold(now_ns).map(|()| true);
        }
        if occasion == Occasion::EndOfWindow {
            return self.end_window(now_ns).map(|()| true);
        }
        if !is_calls {
            core.send_withheld();
        }
        Ok(false)
    }

    /// Serves the peers. If loops keep some call open at all times, the next window withholds new calls and defers timers.
    fn end_window(&mut self, now_ns: u64) -> Result<(), Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let core = self.runner.core();
        let oldest = core.calls.oldest_awaited(core.now_ns, false);
        let is_turnover = oldest.is_some_and(|(_, opened_ns)| pending.drain.is_in_window(opened_ns));
        pending.drain.begin_window(now_ns, core.calls.round_trip_ns(), core.requests.len());
        core.send_withheld();
        let withholds = is_turnover && self.may_withhold()?;
        self.release_peers()?;
        if withholds && self.versions.pending.as_ref().is_some_and(|pending| pending.is_holding()) {
            self.core().gate.withheld.get_or_insert_default();
        }
        Ok(())
    }

    /// Handlers need their calls. So does work whose data is not in the state, so after such a finding only every other hold withholds.
    fn may_withhold(&mut self) -> Result<bool, Trap> {
        let work = self.work()?;
        let is_due = |pending: &Pending| {
            pending.finding.is_none() || pending.drain.completed_holds().is_multiple_of(2)
        };
        Ok(self.versions.pending.as_deref().is_some_and(is_due) && self.open_handlers(&work).is_none())
    }

    /// Delivers the requests that have waited.
    pub(super) fn end_hold(&mut self, now_ns: u64) -> Result<(), Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let (core, held) = (self.runner.core(), std::mem::take(&mut pending.held));
        pending.drain.pause(now_ns, core.environment.wall_clock_ns(), core.requests.len());
        core.send_withheld();
        core.gate.is_draining &= pending.request.is_some();
        self.versions.pending.take_if(|pending| pending.request.is_none() && pending.rollback.is_none());
        self.deliver(&held)
    }

    /// Whether `plugin` can take over without losing work.
    pub(super) fn readiness_or_obstacle(
        &mut self,
        plugin: &Plugin,
        occasion: Occasion,
    ) -> Result<Result<Readiness, Obstacle>, Trap> {
        let has_state = self.runner.guest.can_migrate()
            && plugin.can_migrate()
            && !matches!(self.phase, Phase::Waiting(_));
        if !has_state || self.versions.rejected == Some(plugin.digest) {
            return self.readiness(plugin).map(Ok);
        }
        let work = match self.work_or_obstacle(occasion)? {
            Ok(work) => work,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        Ok(match self.save()? {
            Readiness::Busy => {
                let core = self.core();
                core.calls.expire_lost(core.now_ns);
                Err(Obstacle::Busy)
            }
            Readiness::With(saved) => {
                let earlier = self.versions.pending.as_ref().and_then(|it| it.finding.as_ref());
                let Comparison { finding, changes } =
                    self.runner.compare_copies(plugin, &saved, work, self.versions.crashed_tasks(), earlier);
                let pending = self.versions.pending.as_mut().expect("an attempt belongs to a wait");
                (pending.finding, pending.changes) = (finding, changes);
                pending.finding.as_ref().map(Finding::obstacle).map_or(Ok(Readiness::With(saved)), Err)
            }
            other => Ok(other),
        })
    }

    /// Swaps, refuses for good, or returns what is in the way.
    fn attempt_swap(&mut self, now_ns: u64, occasion: Occasion) -> Result<Option<Obstacle>, Trap> {
        let request = self.pending_since(now_ns).request.clone().expect("it is the goal");
        if request.plugin.digest == self.runner.plugin.digest
            && self.crash_risk() > Risk::None
            && !request.options.is_forced
        {
            let refusal =
                Refusal::failure("this file has crashed; fix the plugin, or restore the previous file");
            return self.end_request(now_ns, &request, Err(refusal)).map(|()| None);
        }
        if self.swap_by_replay(now_ns, &request)? {
            return Ok(None);
        }
        let is_last = occasion == Occasion::Deadline;
        let is_half = self.crash_risk() == Risk::HalfUpdate;
        // Force still lets the other work end.
        let outcome = if is_half && !request.options.is_forced
            || is_last && !self.crashed_tasks().is_empty() && self.has_half_update()?
        {
            Err(Obstacle::HalfUpdate)
        } else if !is_last && !self.blocked_requests()?.is_empty() {
            Err(Obstacle::Handlers("a handler".to_owned()))
        } else {
            let outcome = self.readiness_or_obstacle(&request.plugin, occasion)?;
            outcome.and_then(|readiness| if is_half { Err(Obstacle::HalfUpdate) } else { Ok(readiness) })
        };
        let installed = match outcome {
            Ok(readiness) => self.install_request(&request, readiness, None, Vec::new())?,
            Err(obstacle) if is_last || matches!(obstacle, Obstacle::HalfUpdate) => {
                match self.force_or_refuse(&request, &obstacle)? {
                    Some(installed) => installed,
                    None => return Ok(Some(obstacle)),
                }
            }
            // A plugin that cannot save has nothing to wait for.
            Err(obstacle) if request.otherwise == Otherwise::StartCold && occasion > Occasion::Event => {
                match self.save()? {
                    never @ Readiness::Never(_) => self.install_request(&request, never, None, Vec::new())?,
                    _ => return Ok(Some(obstacle)),
                }
            }
            Err(obstacle) => return Ok(Some(obstacle)),
        };
        self.end_request(now_ns, &request, installed).map(|()| None)
    }

    /// Decides about work that has not ended in time. Returns `None` if the swap is refused for now, and stays pending.
    fn force_or_refuse(
        &mut self,
        request: &Request,
        obstacle: &Obstacle,
    ) -> Result<Option<Result<Installation, Refusal>>, Trap> {
        self.core().send_withheld();
        // Calls come and go, so the last comparison says more.
        let finding = self.versions.pending.as_ref().and_then(|pending| pending.finding.as_ref());
        let found = finding.filter(|_| matches!(obstacle, Obstacle::Calls(_))).map(Finding::obstacle);
        let obstacle = found.as_ref().unwrap_or(obstacle);
        let cause = self.explain(obstacle)?;
        let is_cure = request.plugin.digest != self.runner.plugin.digest
            && self.prefers_cure_to(obstacle)
            && (!self.crashed_tasks().is_empty() || !self.has_half_update()?);
        let mut readiness = self.readiness(&request.plugin)?;
        let may_abandon = request.options.is_forced || is_cure && !matches!(readiness, Readiness::Busy);
        let mut omitted = Vec::new();
        // Leaving out the unanswered handlers also removes their locks and their partial updates from the state.
        if (request.options.is_forced || matches!(readiness, Readiness::Busy))
            && let Some((saved, requests)) = self.runner.state_without_handlers(self.versions.crashed_tasks())
        {
            (readiness, omitted) = (Readiness::With(saved), requests);
        }
        if matches!(readiness, Readiness::Busy)
            && let Some(saved) = self.runner.state_without_calls(self.versions.crashed_tasks())
        {
            readiness = Readiness::With(saved);
        }
        let is_retried = !request.options.is_single_attempt && !matches!(obstacle, Obstacle::HalfUpdate);
        let may_end = is_retried
            && self.crashed_tasks().is_empty()
            && !matches!(obstacle, Obstacle::Lost(LostWork::EndlessTasks, _));
        let sequel = if may_end { ". The node swaps when that has ended" } else { "" };
        let reason = format!("the running plugin {cause}{}{sequel}", obstacle.remedy());
        let refusal = match readiness {
            Readiness::Busy => Refusal::failure(reason),
            // One refusal names everything that force would accept, and it advises force only if that would work.
            Readiness::With(saved) if !may_abandon => {
                match self.hand_over(&request.plugin, Some(Arc::new(saved)), Direction::Check, false) {
                    Err(Refusal { reason, .. }) if request.otherwise == Otherwise::StartCold => {
                        return self
                            .install_request(request, Readiness::Never(reason), None, omitted)
                            .map(Some);
                    }
                    Err(failure @ Refusal { harm: None, .. }) => return Ok(Some(Err(failure))),
                    Err(loss) => Refusal { reason: format!("{reason}. Also, {}", loss.reason), ..loss },
                    Ok(_) => Refusal { reason, harm: Some(Harm::AbandonedWork) },
                }
            }
            readiness => return self.install_request(request, readiness, Some(cause), omitted).map(Some),
        };
        if !is_retried {
            return Ok(Some(Err(refusal)));
        }
        self.refuse_request(request, refusal);
        Ok(None)
    }

    /// Installs the requested version. `cause` describes an obstacle that is overruled; the `requests` and those of all handlers then fail.
    fn install_request(
        &mut self,
        request: &Request,
        readiness: Readiness,
        cause: Option<String>,
        mut requests: Vec<u64>,
    ) -> Result<Result<Installation, Refusal>, Trap> {
        let cause = cause
            .or_else(|| (!self.crashed_tasks().is_empty()).then(|| "has a task that crashed".to_owned()));
        let work = if cause.is_some() { self.work()? } else { Vec::new() };
        let before = self.core().outbox.mark();
        let installed = self.upgrade(request, readiness);
        self.hold_since(before);
        Ok(installed.map(|mut installation| {
            let Some(cause) = cause else { return installation };
            requests.extend(work.iter().filter_map(|work| work.request));
            for open in requests.into_iter().filter(|_| !request.options.is_check) {
                self.core().interrupt_request(open, "a swap abandoned this request");
            }
            let names = summarize(work.iter().filter(|work| !work.is_from_start).map(|work| &*work.name));
            let how = if request.options.is_forced { "it was forced, and" } else { "it" };
            let names = names.filter(|names| !cause.contains(names));
            let text =
                format!("{how} abandoned {}: the old plugin {cause}", names.as_deref().unwrap_or("work"));
            installation.warning =
                Some(installation.warning.into_iter().fold(text, |text, more| format!("{text}; {more}")));
            installation
        }))
    }

    /// Reports the outcome of a request, and serves again.
    pub(super) fn end_request(
        &mut self,
        now_ns: u64,
        request: &Request,
        installed: Result<Installation, Refusal>,
    ) -> Result<(), Trap> {
        let pending = self.pending_since(now_ns);
        let (waited_ns, inherited) =
            (now_ns.saturating_sub(pending.began_ns), std::mem::take(&mut pending.inherited));
        (pending.request, pending.finding) = (None, None);
        match installed {
            Ok(Installation { state, warning, remark }) if request.options.is_check => {
                let doubt = warning.or(remark).map(|warning| format!("; but {warning}")).unwrap_or_default();
                let text = format!("it can be swapped {}{doubt}", Swapped { waited_ns, held: 0, state });
                self.versions.report(SwapEvent::Checked { outcome: Ok(text) });
            }
            Ok(installation) => self.report_swap(installation, waited_ns),
            Err(refusal) => self.refuse_request(request, refusal),
        }
        self.runner.pass_on(inherited).into_iter().try_for_each(|event| self.run(event))?;
        self.end_hold(now_ns)
    }

    fn refuse_request(&mut self, request: &Request, Refusal { mut reason, harm }: Refusal) {
        if let Some(harm) = harm {
            self.versions.named_loss =
                (request.accepts_loss || harm == Harm::LostState).then_some(request.plugin.digest);
            // Only a node in its own process has an operator.
            if matches!(self.runner.protection, Protection::Subprocess(_)) {
                let how = if request.options.is_single_attempt {
                    "pass --force"
                } else {
                    "send SIGUSR2 to the node"
                };
                reason += &format!(". To swap anyway, {how}");
            }
        }
        if request.options.is_check {
            self.versions.report(SwapEvent::Checked { outcome: Err(reason) });
        } else {
            self.refuse_swap(reason);
        }
    }
}

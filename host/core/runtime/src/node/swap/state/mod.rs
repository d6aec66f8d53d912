//! The states of a swap, and the transitions between them. The parent module has the diagram.
//!
//! Nothing here calls a guest, reads a clock or logs. `invariants` lists what holds between two events.
//!
//! The **goal** of a wait is a swap, a rollback, or a **refresh**, in which a degraded node swaps its version
//! for itself.

mod progress;
#[cfg(test)]
mod tests;

use std::mem::take;

pub(super) use self::progress::{Recheck, Wait};
use super::handover::OnLoss;
use super::handover::restart::SwapKind;
use super::lost_work::finding::Finding;
use super::outcome::{Otherwise, SwapOptions};
use super::recovery::crashed::CrashedTask;
use super::reports::Reports;
use super::request::rehearsal::Rehearsal;
use crate::guest::{Plugin, Trap};
use crate::node::event::Event;
use crate::node::inbox::Inbox;

/// The limit on the versions that a node can roll back to. It has several if a version is replaced during its
/// probation.
pub(super) const MAX_FALLBACKS: usize = 4;

/// The state machine of a node's swaps and rollbacks.
pub(in crate::node) struct Swapper {
    health: Health,
    request: RequestState,
    /// The progress of the pending swap or recovery. Between events, it is set if and only if there is a
    /// request or a [`Recovery`].
    wait: Option<Box<Wait>>,
    /// The last version that crashed and was replaced. It is never the running one.
    rejected: Option<blake3::Hash>,
    /// The last requested version, if its refusal reported a loss of state. A forced swap to that version
    /// then accepts the loss.
    pub(super) named_loss: Option<blake3::Hash>,
    /// The rehearsal of the request. A crash and the end of the request reset it.
    pub(super) rehearsal: Rehearsal,
    pub(super) reports: Reports,
}

/// How far the node trusts the running version.
#[derive(Default)]
pub(super) enum Health {
    /// There is no version to roll back to, so a crash ends the node.
    #[default]
    Stable,
    /// The version is new, so a crash starts a rollback.
    Probation(Probation),
    /// The version has crashed, and the node waits until the previous one can take its state.
    RollingBack(Box<Recovery>),
    /// The version has crashed, and keeps serving because a rollback is not safe.
    Degraded(Box<Recovery>, Degradation),
}

/// The progress of the swap that the driver has requested.
#[derive(Default)]
pub(super) enum RequestState {
    #[default]
    None,
    /// The swap is pending, and will succeed or be refused by the deadline.
    Waiting(Box<SwapRequest>),
    /// The swap was refused at the deadline, but still succeeds if its obstacle ends.
    Blocked(Box<SwapRequest>),
}

/// The replacement of its guest that a node is trying to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// Install the requested version.
    Swap,
    /// Return to the previous version, after a crash.
    Rollback,
    /// Start a new instance of the version that crashed, to drop its crashed tasks and restart the recording.
    Refresh,
}

#[derive(Clone)]
pub(super) struct SwapRequest {
    pub plugin: Plugin,
    pub otherwise: Otherwise,
    pub options: SwapOptions,
    pub on_loss: OnLoss,
    pub editor: Option<super::shell::StateEditor>,
    /// Whether a degraded node has already tried to replay its recording in this version.
    pub was_replayed: bool,
    /// Whether this is a correction that healthy jobs have blocked. It gets another deadline when they have ended.
    pub awaits_jobs: bool,
}

impl SwapRequest {
    /// The same request as a dry run.
    pub fn as_check(&self) -> SwapRequest {
        SwapRequest { options: self.options.check(true), otherwise: Otherwise::Refuse, ..self.clone() }
    }
}

pub(super) struct Probation {
    /// The versions that the node can roll back to, oldest first. There are 1 to [`MAX_FALLBACKS`], and the
    /// running version is not among them.
    pub fallbacks: Vec<Plugin>,
    /// Whether the running instance loaded its state directly from the version that it would roll back to.
    pub is_direct: bool,
    /// What a rollback does if the previous version cannot load the state.
    pub otherwise: Otherwise,
    pub began_ns: u64,
    /// The number of exceptions of the running version that the previous one raises too.
    pub old_exceptions: usize,
}

/// The crashes of the running version, and the work that they have interrupted.
pub(super) struct Recovery {
    /// The probation in which the version crashed. It is `None` once the recording is full, and the next
    /// crash then ends the node.
    probation: Option<Probation>,
    /// The first crash.
    pub trap: Trap,
    pub crashes: usize,
    /// How many of the crashes happened outside the requests of clients.
    pub background_crashes: usize,
    /// The events on which the guest crashed, to be redelivered after the rollback. A degraded node keeps
    /// none.
    pub deferred: Vec<Event<'static>>,
    pub tasks: Vec<CrashedTask>,
    /// When to fail the requests that may be blocked on the crashed tasks.
    pub abandon_at_ns: Option<u64>,
}

pub(super) struct Degradation {
    /// The crash, and why the node has not rolled back.
    pub reason: String,
    pub retry: Retry,
    pub contact: Contact,
    /// The size of the recording after the last attempt to refresh.
    pub size_at_refresh: u64,
    /// The number of crashed tasks after the last attempt to refresh.
    pub tasks_at_refresh: usize,
}

/// Whether a degraded node keeps trying to roll back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    /// Roll back once the guest is idle, because only unfinished work prevents it.
    WhenIdle,
    Never,
}

/// Whether a degraded node talks to its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Contact {
    Talking,
    Silent,
}

impl Health {
    fn without_crash(probation: Option<Probation>) -> Health {
        probation.filter(|it| !it.fallbacks.is_empty()).map_or(Health::Stable, Health::Probation)
    }

    fn into_parts(self) -> (Option<Probation>, Option<Box<Recovery>>) {
        match self {
            Health::Stable => (None, None),
            Health::Probation(probation) => (Some(probation), None),
            Health::RollingBack(mut recovery) | Health::Degraded(mut recovery, _) => {
                (recovery.probation.take(), Some(recovery))
            }
        }
    }
}

impl Recovery {
    /// Keeps an event on which the guest crashed, to redeliver it after the rollback. Read-only events are
    /// dropped.
    pub fn defer(&mut self, event: Event<'static>) {
        if event.is_input() {
            self.deferred.push(event);
        }
    }

    /// The first crash, with the reason why the node cannot roll back.
    pub fn failure(&self, reason: &str) -> Trap {
        let reason = format!("{}; the node cannot roll back: {reason}", self.trap.reason);
        Trap { reason, ..self.trap.clone() }
    }
}

/// The state transitions.
impl Swapper {
    pub(in crate::node) fn new() -> Swapper {
        Swapper {
            health: Health::Stable,
            request: RequestState::None,
            wait: None,
            rejected: None,
            named_loss: None,
            rehearsal: Rehearsal::default(),
            reports: Reports::default(),
        }
    }

    /// Accepts a request in any state. Returns the one that it replaces.
    fn set_request(&mut self, now_ns: u64, node_index: u64, request: SwapRequest) -> RequestState {
        self.begin_wait(now_ns, node_index);
        std::mem::replace(&mut self.request, RequestState::Waiting(Box::new(request)))
    }

    /// Like [`Swapper::set_request`], but also gives the request a deadline if the wait has none.
    pub(super) fn begin_request(&mut self, now_ns: u64, node_index: u64, request: SwapRequest) {
        let is_repeated = self.request().is_some_and(|earlier| {
            (earlier.plugin.digest, earlier.options) == (request.plugin.digest, request.options)
        });
        if is_repeated && self.rehearsal.is_running() {
            return;
        }
        // The wait stands still during a rehearsal, and may have used up its deadline.
        if !is_repeated && take(&mut self.rehearsal).is_running() {
            self.restart_wait(now_ns);
        }
        // If the same file is requested again without force, keep a finding about retries, because another
        // comparison would only repeat it.
        let is_same = !request.options.is_forced
            && self.request().is_some_and(|earlier| earlier.plugin.digest == request.plugin.digest);
        let earlier = self.set_request(now_ns, node_index, request);
        let finding = self.progress().comparison.finding.take().filter(|it| is_same && it.is_retried());
        match (earlier, &self.health) {
            // Keep the current deadline. Otherwise frequent requests would postpone the outcome forever.
            (RequestState::Waiting(_), _) | (_, Health::RollingBack(_)) => {}
            (RequestState::None | RequestState::Blocked(_), _) => {
                self.reset_waiting_time(now_ns);
                self.restart_wait(now_ns);
            }
        }
        self.progress().comparison.finding = finding;
    }

    /// Keeps a request that has been refused at its deadline.
    pub(super) fn block_request(&mut self) {
        let RequestState::Waiting(request) = take(&mut self.request) else {
            unreachable!("only a waiting request has a deadline");
        };
        self.request = RequestState::Blocked(request);
        self.progress().schedule.drop_deadline();
    }

    /// Forgets a request that has its final outcome. Returns the crashed tasks that the new version inherits.
    pub(super) fn end_request(&mut self) -> Vec<CrashedTask> {
        debug_assert!(self.request().is_some(), "a request ends only once");
        (self.request, self.rehearsal) = (RequestState::None, Rehearsal::default());
        let wait = self.progress();
        wait.comparison.finding = None;
        take(&mut wait.inherited)
    }

    /// Notes that the requested version has replaced `previous`.
    pub(super) fn swap_in(&mut self, now_ns: u64, previous: Plugin) {
        debug_assert_eq!(self.goal(), Some(Goal::Swap));
        let request = self.request().expect("a swap has a request");
        let (running, otherwise) = (request.plugin.digest, request.otherwise);
        let (probation, recovery) = take(&mut self.health).into_parts();
        let is_direct = previous.digest != running && recovery.is_none();
        if previous.digest != running {
            self.rejected = recovery.is_some().then_some(previous.digest);
        }
        let mut fallbacks = probation.map(|earlier| earlier.fallbacks).unwrap_or_default();
        match recovery {
            // The node must not return to a version that has crashed.
            Some(recovery) => self.progress().inherited = recovery.tasks,
            None => fallbacks.push(previous),
        }
        fallbacks.retain(|fallback| fallback.digest != running);
        if fallbacks.len() > MAX_FALLBACKS {
            // Keep the oldest fallback, because it is the last version that was stable.
            fallbacks.remove(1);
        }
        let probation = Probation { fallbacks, is_direct, otherwise, began_ns: now_ns, old_exceptions: 0 };
        self.health = Health::without_crash(Some(probation));
    }

    /// Counts an exception that starts no rollback, and returns the new count.
    pub(super) fn count_old_exception(&mut self) -> usize {
        let Health::Probation(probation) = &mut self.health else { return 0 };
        probation.old_exceptions += 1;
        probation.old_exceptions
    }

    /// Ends the probation, and drops the versions to roll back to. A version that has crashed does not become
    /// `Stable`.
    pub(super) fn end_probation(&mut self) {
        match &mut self.health {
            Health::Stable | Health::Probation(_) => self.health = Health::Stable,
            Health::RollingBack(recovery) | Health::Degraded(recovery, _) => recovery.probation = None,
        }
    }

    /// Counts a crash. The first one starts a rollback.
    pub(super) fn crash(&mut self, now_ns: u64, node_index: u64, trap: Trap) {
        debug_assert!(self.probation().is_some(), "a crash without a fallback ends the node");
        self.rehearsal = Rehearsal::default();
        self.health = match take(&mut self.health) {
            Health::Probation(probation) => {
                self.begin_wait(now_ns, node_index);
                self.reset_waiting_time(now_ns);
                Health::RollingBack(Box::new(Recovery {
                    probation: Some(probation),
                    trap,
                    crashes: 0,
                    background_crashes: 0,
                    deferred: Vec::new(),
                    tasks: Vec::new(),
                    abandon_at_ns: None,
                }))
            }
            crashed => crashed,
        };
        self.recovery_mut().crashes += 1;
    }

    /// Gives up the rollback. A node that is degraded already gets the new reason.
    pub(super) fn degrade(&mut self, reason: String, retry: Retry) {
        self.health = match take(&mut self.health) {
            Health::RollingBack(recovery) => {
                let contact = Contact::Talking;
                let first = Degradation { reason, retry, contact, size_at_refresh: 0, tasks_at_refresh: 0 };
                Health::Degraded(recovery, first)
            }
            Health::Degraded(recovery, earlier) => {
                Health::Degraded(recovery, Degradation { reason, retry, ..earlier })
            }
            Health::Stable | Health::Probation(_) => unreachable!("only a crash degrades a node"),
        };
    }

    /// Records a completed rollback from the version with the hash `failed`, and returns the record of its
    /// crashes.
    pub(super) fn roll_back(&mut self, now_ns: u64, failed: blake3::Hash) -> Recovery {
        let (mut probation, recovery) = take(&mut self.health).into_parts();
        if let Some(probation) = &mut probation {
            probation.fallbacks.pop();
            (probation.is_direct, probation.began_ns, probation.old_exceptions) = (false, now_ns, 0);
        }
        self.health = Health::without_crash(probation);
        self.rejected = Some(failed);
        *recovery.expect("only a crash is rolled back")
    }

    /// Creates the wait, which begins by queueing requests. Does nothing if there already is one.
    fn begin_wait(&mut self, now_ns: u64, node_index: u64) {
        self.wait.get_or_insert_with(|| Box::new(Wait::new(now_ns, node_index)));
    }

    /// Restarts the wait with a new hold and a new deadline. Call it when the goal changes.
    pub(super) fn restart_wait(&mut self, now_ns: u64) {
        if let RequestState::Waiting(request) | RequestState::Blocked(request) = take(&mut self.request) {
            self.request = RequestState::Waiting(request);
        }
        let wait = self.progress();
        wait.schedule.restart(now_ns);
        wait.admission.restart();
        wait.comparison.finding = None;
    }

    /// Queues a message. Returns false if the node is not holding requests, or if the queue is full.
    pub(super) fn hold(&mut self, src: &str, body: &str, arrived_ns: u64) -> bool {
        self.is_holding() && self.progress().held.keep(src, body, arrived_ns)
    }

    /// Returns the held requests, and ends the wait if it has no goal left.
    pub(super) fn release_held(&mut self) -> Inbox {
        let held = take(&mut self.progress().held);
        if self.goal().is_none() {
            self.wait = None;
        }
        held
    }

    /// Drops the request and the recovery, because the node has ended. Returns the held requests.
    pub(super) fn abort(&mut self) -> Inbox {
        let (probation, _) = take(&mut self.health).into_parts();
        self.health = Health::without_crash(probation);
        (self.request, self.rehearsal) = (RequestState::None, Rehearsal::default());
        self.wait.take().map(|wait| wait.held).unwrap_or_default()
    }
}

/// Access to the states. A method that ends in `_mut` panics if the current state lacks its data.
impl Swapper {
    /// Returns what the node should attempt next. A rollback takes priority over a requested swap, unless the
    /// node is degraded.
    pub(super) fn goal(&self) -> Option<Goal> {
        match (&self.health, self.request()) {
            (Health::RollingBack(_), _) => Some(Goal::Rollback),
            (_, Some(_)) => Some(Goal::Swap),
            (Health::Degraded(_, Degradation { retry: Retry::WhenIdle, .. }), None) => Some(Goal::Rollback),
            (Health::Degraded(_, Degradation { retry: Retry::Never, .. }), None) => Some(Goal::Refresh),
            (Health::Stable | Health::Probation(_), None) => None,
        }
    }

    pub(super) fn kind(&self) -> SwapKind {
        match (self.goal(), self.request().map(|request| request.options)) {
            (Some(Goal::Rollback), _) => SwapKind::Rollback,
            (_, Some(SwapOptions { is_upgrade: true, is_forced: false, .. })) => SwapKind::Upgrade,
            _ => SwapKind::Swap,
        }
    }

    pub(super) fn health(&self) -> &Health {
        &self.health
    }

    pub(super) fn request_state(&self) -> &RequestState {
        &self.request
    }

    pub(super) fn request(&self) -> Option<&SwapRequest> {
        match &self.request {
            RequestState::None => None,
            RequestState::Waiting(request) | RequestState::Blocked(request) => Some(request),
        }
    }

    pub(super) fn request_mut(&mut self) -> &mut SwapRequest {
        match &mut self.request {
            RequestState::None => unreachable!("no swap is requested"),
            RequestState::Waiting(request) | RequestState::Blocked(request) => request,
        }
    }

    /// Returns the current probation, which continues while the node rolls back or is degraded.
    #[inline]
    pub(super) fn probation(&self) -> Option<&Probation> {
        match &self.health {
            Health::Stable => None,
            Health::Probation(probation) => Some(probation),
            Health::RollingBack(recovery) | Health::Degraded(recovery, _) => recovery.probation.as_ref(),
        }
    }

    pub(super) fn fallbacks(&self) -> &[Plugin] {
        self.probation().map_or(&[], |probation| &probation.fallbacks)
    }

    /// The version to which the node would roll back.
    pub(super) fn previous_version(&self) -> Option<Plugin> {
        self.fallbacks().last().cloned()
    }

    pub(super) fn rejected(&self) -> Option<blake3::Hash> {
        self.rejected
    }

    #[inline]
    pub(super) fn recovery(&self) -> Option<&Recovery> {
        match &self.health {
            Health::Stable | Health::Probation(_) => None,
            Health::RollingBack(recovery) | Health::Degraded(recovery, _) => Some(recovery),
        }
    }

    pub(super) fn recovery_mut(&mut self) -> &mut Recovery {
        match &mut self.health {
            Health::Stable | Health::Probation(_) => unreachable!("the running version has not crashed"),
            Health::RollingBack(recovery) | Health::Degraded(recovery, _) => recovery,
        }
    }

    pub(super) fn crashed_tasks(&self) -> &[CrashedTask] {
        self.recovery().map_or(&[], |recovery| &recovery.tasks)
    }

    pub(super) fn degradation(&self) -> Option<&Degradation> {
        if let Health::Degraded(_, degradation) = &self.health { Some(degradation) } else { None }
    }

    pub(super) fn degradation_mut(&mut self) -> &mut Degradation {
        let Health::Degraded(_, degradation) = &mut self.health else { unreachable!("it is not degraded") };
        degradation
    }

    #[inline]
    pub(super) fn has_wait(&self) -> bool {
        self.wait.is_some()
    }

    /// Returns the progress of the pending swap or recovery. Panics if there is none.
    pub(super) fn wait(&self) -> &Wait {
        self.wait.as_ref().expect("a swap or a rollback waits")
    }

    /// Only transitions may change the wait.
    fn progress(&mut self) -> &mut Wait {
        self.wait.as_mut().expect("a swap or a rollback waits")
    }

    pub(super) fn finding(&self) -> Option<&Finding> {
        self.wait.as_ref()?.comparison.finding.as_ref()
    }

    #[inline]
    pub(super) fn is_holding(&self) -> bool {
        self.wait.as_ref().is_some_and(|wait| wait.schedule.is_holding())
    }
}

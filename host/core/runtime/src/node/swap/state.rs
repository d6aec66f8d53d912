//! The states of a swap, and the transitions between them. The parent module has the diagram.
//!
//! Nothing here calls a guest, reads a clock or logs. `invariants` lists what holds between two inputs.

use std::collections::VecDeque;
use std::mem::take;

use super::admission::Admission;
use super::crashed::CrashedTask;
use super::disk::DiskChecks;
use super::handover::plan::{Accepts, Baseline, Installation, Plan, StateEditor};
use super::lost_work::Crashed;
use super::lost_work::finding::Finding;
use super::outcome::{Otherwise, SwapEvent, SwapOptions, Swapped};
use super::polls::Polls;
use super::refusal::{Data, Hindrance, Refusal};
use super::schedule::{HoldSchedule, Occasion};
use crate::guest::{Plugin, Trap};
use crate::node::event::Event;
use crate::node::inbox::{Inbox, QueuedMessage};
use crate::node::outbox::Mark;
use crate::node::runner::background::Background;

/// The limit on the versions that a node can roll back to. It has several if a version is replaced during its
/// probation.
pub(super) const MAX_FALLBACKS: usize = 4;

/// The state machine of a node's swaps and rollbacks.
#[derive(Default)]
pub struct Swap {
    /// Set while a crash would start a rollback instead of ending the node.
    pub probation: Option<Probation>,
    /// Set from the first crash of the running version until it is replaced.
    pub recovery: Option<Box<Recovery>>,
    pub pending: Option<Box<Pending>>,
    /// Between two inputs, it is set if and only if there is a request or a recovery.
    pub wait: Option<Box<Wait>>,
    /// A trap that the loop has yet to handle. Between two inputs, there is none.
    pub trapped: Option<Box<Trapped>>,
    /// What the loop must deliver next. Between two inputs, it is empty.
    pub queue: VecDeque<Input>,
    /// The last version that crashed and was replaced. It is never the running one.
    pub rejected: Option<blake3::Hash>,
    /// The last refused version, and the losses that its refusal has named. Force accepts only those.
    pub named: Option<(blake3::Hash, Vec<Data>)>,
    pub disk: DiskChecks,
    /// The outcomes that the driver has not taken.
    pub events: VecDeque<SwapEvent>,
    pub last_swap: Option<Result<Swapped, String>>,
    pub hindrance: Hindrance,
}

pub enum Input {
    /// A hold that has begun meanwhile queues it again.
    Request(QueuedMessage),
    /// A peer's request, at the end of a window.
    OfPeer(QueuedMessage),
    Event(Event<'static>),
}

/// An event that began at `mark`, and in which the guest has trapped.
pub struct Trapped {
    pub mark: Mark,
    pub trap: Trap,
    pub event: Event<'static>,
}

/// The replacement of its guest that a node is trying to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    Swap,
    Rollback,
    Refresh,
}

/// The swap that the driver has requested.
pub struct Pending {
    pub plugin: Plugin,
    pub otherwise: Otherwise,
    pub options: SwapOptions,
    pub editor: Option<StateEditor>,
    pub accepts: Accepts,
    /// Whether it was refused at its deadline. It still succeeds if its obstacle ends.
    pub is_blocked: bool,
    /// Whether it has tried to finish the crashed tasks by a replay.
    pub was_replayed: bool,
    pub rehearsal: Rehearsal,
}

/// The result of a rehearsal, and what its trial starts have shown.
pub(super) type Rehearsed = (Result<Installation, Refusal>, DiskChecks);

pub enum Rehearsal {
    Due,
    /// The copy repeats an attempt that had this occasion.
    Running(Background<Rehearsed>, Occasion),
    Passed,
    /// The node must make all checks itself.
    Inconclusive,
}

pub struct Probation {
    /// The versions that the node can roll back to, oldest first. There are 1 to [`MAX_FALLBACKS`], and the
    /// running version is not among them.
    pub fallbacks: Vec<Plugin>,
    /// See [`Installation::baseline`]. It is set only if the last fallback saved the state that the running
    /// instance has loaded.
    pub baseline: Option<Baseline>,
    /// What a rollback does if the previous version cannot load the state.
    pub otherwise: Otherwise,
    pub began_ns: u64,
    /// The number of crashes of the running version that the previous one has too.
    pub old_crashes: usize,
    /// The reason for such a crash, while the guest gets its event again as if it were not on probation.
    pub retried: Option<String>,
}

/// The crashes of the running version, and the work that they have interrupted.
pub struct Recovery {
    /// The first crash.
    pub trap: Trap,
    pub crashes: usize,
    /// How many of the crashes happened outside the requests of clients.
    pub background_crashes: usize,
    /// The messages on which the guest crashed, for the previous version. A degraded node keeps none.
    pub deferred: Vec<Event<'static>>,
    pub tasks: Vec<CrashedTask>,
    /// Whether the rollback has yet to try to finish those tasks by a replay.
    pub may_replay: bool,
    /// When to fail the requests that may be blocked on the crashed tasks.
    pub abandon_at_ns: Option<u64>,
    /// Set once the version keeps serving, because a rollback is not safe.
    pub degradation: Option<Degradation>,
}

#[derive(Default)]
pub struct Degradation {
    /// The crash, and why the node has not rolled back.
    pub reason: String,
    /// Whether the node keeps trying to roll back, because the cause can pass.
    pub retries: bool,
    /// Whether the node has stopped talking to its peers.
    pub is_silent: bool,
    /// The size of the recording and the number of crashed tasks, after the last attempt to refresh.
    pub size_at_refresh: u64,
    pub tasks_at_refresh: usize,
}

/// The progress of a pending swap, rollback or refresh. They share one wait, so that queued requests keep
/// their order.
pub struct Wait {
    /// The start of the waiting time that the log reports.
    pub began_ns: u64,
    /// The requests that have arrived during the current hold.
    pub held: Inbox,
    pub schedule: HoldSchedule,
    /// When the open calls will have become slow enough to be long polls. An attempt is due then.
    pub slow_calls_ns: Option<u64>,
    pub admission: Admission,
    pub polls: Polls,
    /// Whether withholding must begin as soon as the queue is empty.
    pub must_withhold: bool,
    /// Whether the saved state was found to lack the open requests.
    pub awaits_handlers: bool,
    /// The result of the last search for work that a swap would lose.
    pub finding: Option<Box<Finding>>,
}

impl Recovery {
    /// The first crash, with the reason why the node cannot roll back.
    pub fn failure(&self, reason: &str) -> Trap {
        Trap {
            reason: format!("{}; the node cannot roll back: {reason}", self.trap.reason),
            ..self.trap.clone()
        }
    }
}

/// The transitions.
impl Swap {
    /// Accepts a request in any state. It replaces one that is pending.
    pub fn begin_request(&mut self, now_ns: u64, node_index: u64, mut request: Pending) {
        let digest = request.plugin.digest;
        let named = self.named.take().filter(|(version, _)| *version == digest).unzip().1;
        if let Accepts::Forced(data) = &mut request.accepts {
            *data = named.unwrap_or_default();
        }
        self.hindrance = Hindrance::Other;
        let was_rehearsing = self.is_rehearsing();
        let earlier = self.pending.take();
        let is_same = earlier.as_ref().is_some_and(|it| it.plugin.digest == digest);
        if was_rehearsing && is_same && earlier.as_ref().is_some_and(|it| it.options == request.options) {
            self.pending = earlier;
            return;
        }
        // For the same file, another comparison would only repeat a finding about retries.
        let keeps_finding = is_same && !request.options.is_forced;
        self.pending = Some(Box::new(request));
        let finding = self.begin_wait(now_ns, node_index).finding.take();
        // A deadline stays, because frequent requests would otherwise postpone the outcome forever.
        if was_rehearsing || earlier.is_none_or(|it| it.is_blocked) && !self.is_rolling_back() {
            self.wait().began_ns = now_ns;
            self.restart_wait(now_ns);
        }
        self.wait().finding = finding.filter(|it| keeps_finding && it.is_retried());
    }

    /// Keeps a request that has been refused at its deadline.
    pub(super) fn block_request(&mut self) {
        self.request().is_blocked = true;
        self.wait().schedule.drop_deadline();
    }

    pub fn end_request(&mut self) {
        (self.pending, self.wait().finding) = (None, None);
    }

    /// Notes that the requested version has replaced `previous`. Returns the crashes of that version.
    pub(super) fn swap_in(
        &mut self,
        now_ns: u64,
        previous: Plugin,
        baseline: Option<Baseline>,
    ) -> Option<Recovery> {
        let (running, otherwise) = (self.request().plugin.digest, self.request().otherwise);
        let (is_other, recovery) = (previous.digest != running, self.recovery.take());
        if is_other {
            self.rejected = recovery.is_some().then_some(previous.digest);
        }
        let mut fallbacks = self.probation.take().map(|earlier| earlier.fallbacks).unwrap_or_default();
        // The node must not return to a version that has crashed.
        fallbacks.extend(recovery.is_none().then_some(previous));
        fallbacks.retain(|fallback| fallback.digest != running);
        if fallbacks.len() > MAX_FALLBACKS {
            // Keep the oldest fallback, because it is the last version that was stable.
            fallbacks.remove(1);
        }
        self.begin_probation(
            now_ns,
            fallbacks,
            otherwise,
            baseline.filter(|_| is_other && recovery.is_none()),
        );
        recovery.map(|it| *it)
    }

    /// Counts a crash. The first one starts a rollback.
    pub(super) fn crash(&mut self, now_ns: u64, node_index: u64, trap: Trap) -> &mut Recovery {
        if let Some(pending) = &mut self.pending {
            pending.rehearsal = Rehearsal::Due;
        }
        if self.recovery.is_none() {
            self.begin_wait(now_ns, node_index).began_ns = now_ns;
            self.restart_wait(now_ns);
        }
        let recovery = self.recovery.get_or_insert_with(|| {
            Box::new(Recovery {
                trap,
                crashes: 0,
                background_crashes: 0,
                deferred: Vec::new(),
                tasks: Vec::new(),
                may_replay: false,
                abandon_at_ns: None,
                degradation: None,
            })
        });
        recovery.crashes += 1;
        recovery
    }

    /// Gives up the rollback. A node that is degraded already gets the new reason.
    pub(super) fn degrade(&mut self, reason: String, retries: bool) {
        let degradation = self.recovery().degradation.get_or_insert_default();
        (degradation.reason, degradation.retries) = (reason, retries);
    }

    /// Notes that the last fallback has replaced `failed`. Returns the crashes of that version.
    pub(super) fn roll_back(&mut self, now_ns: u64, failed: &Plugin) -> Recovery {
        if let Some(Probation { mut fallbacks, otherwise, .. }) = self.probation.take() {
            fallbacks.pop();
            self.begin_probation(now_ns, fallbacks, otherwise, None);
        }
        (self.rejected, self.wait().began_ns) = (Some(failed.digest), now_ns);
        self.restart_wait(now_ns);
        *self.recovery.take().expect("only a crash is rolled back")
    }

    fn begin_probation(
        &mut self,
        now_ns: u64,
        fallbacks: Vec<Plugin>,
        otherwise: Otherwise,
        baseline: Option<Baseline>,
    ) {
        let probation =
            Probation { fallbacks, baseline, otherwise, began_ns: now_ns, old_crashes: 0, retried: None };
        self.probation = Some(probation).filter(|it| !it.fallbacks.is_empty());
    }

    /// Creates the wait, which begins with a hold, unless there already is one.
    fn begin_wait(&mut self, now_ns: u64, node_index: u64) -> &mut Wait {
        self.wait.get_or_insert_with(|| {
            Box::new(Wait {
                began_ns: now_ns,
                held: Inbox::default(),
                schedule: HoldSchedule::new(now_ns, node_index),
                slow_calls_ns: None,
                admission: Admission::new(),
                polls: Polls::default(),
                must_withhold: false,
                awaits_handlers: false,
                finding: None,
            })
        })
    }

    /// Restarts the wait with a new hold and a new deadline. Call it when the goal changes.
    pub(super) fn restart_wait(&mut self, now_ns: u64) {
        self.pending.iter_mut().for_each(|pending| pending.is_blocked = false);
        let wait = self.wait();
        wait.schedule.restart(now_ns);
        wait.admission.restart();
        wait.finding = None;
    }

    /// Holds a request. Returns false if the node is not holding requests, or if it holds too many.
    pub fn hold(&mut self, src: &str, body: &str, arrived_ns: u64) -> bool {
        self.is_holding() && self.wait().held.keep(src, body, arrived_ns)
    }

    /// Queues the held requests, and ends the wait if it has no goal left.
    pub(super) fn release_held(&mut self) {
        let held = take(&mut self.wait().held);
        self.deliver_first(held.into_iter().map(Input::Request));
        if self.goal().is_none() {
            self.wait = None;
        }
    }

    /// Queues inputs before those that are queued already, which arrived later.
    pub(super) fn deliver_first(&mut self, inputs: impl DoubleEndedIterator<Item = Input>) {
        inputs.rev().for_each(|input| self.queue.push_front(input));
    }

    /// Drops the request and the recovery, because the node ends. Returns the messages that were not delivered.
    pub fn abort(&mut self) -> Vec<QueuedMessage> {
        (self.pending, self.recovery) = (None, None);
        let queued = self.queue.drain(..).filter_map(|input| match input {
            Input::Request(message) | Input::OfPeer(message) => Some(message),
            Input::Event(_) => None,
        });
        self.wait.take().into_iter().flat_map(|wait| wait.held).chain(queued).collect()
    }
}

/// Access to the states. The first three methods panic if the current state lacks their data.
impl Swap {
    pub fn wait(&mut self) -> &mut Wait {
        self.wait.as_mut().expect("a swap or a rollback waits")
    }

    pub(super) fn request(&mut self) -> &mut Pending {
        self.pending.as_mut().expect("a swap is requested")
    }

    pub(super) fn recovery(&mut self) -> &mut Recovery {
        self.recovery.as_mut().expect("the running version has crashed")
    }

    /// What the node attempts next. A rollback precedes a requested swap, unless the node is degraded.
    pub(super) fn goal(&self) -> Option<Goal> {
        match (self.degradation(), &self.pending) {
            _ if self.is_rolling_back() => Some(Goal::Rollback),
            (_, Some(_)) => Some(Goal::Swap),
            (Some(degradation), None) => {
                Some(if degradation.retries { Goal::Rollback } else { Goal::Refresh })
            }
            (None, None) => None,
        }
    }

    /// Whether nothing is pending, so that the node can deliver its inputs as they come.
    #[inline]
    pub fn is_calm(&self) -> bool {
        self.wait.is_none() && self.trapped.is_none() && self.queue.is_empty()
    }

    #[inline]
    pub fn is_holding(&self) -> bool {
        self.wait.as_ref().is_some_and(|wait| wait.schedule.is_holding())
    }

    pub(super) fn is_rolling_back(&self) -> bool {
        self.recovery.is_some() && self.degradation().is_none()
    }

    pub fn is_rehearsing(&self) -> bool {
        self.pending.as_ref().is_some_and(|it| matches!(it.rehearsal, Rehearsal::Running(..)))
    }

    pub fn degradation(&self) -> Option<&Degradation> {
        self.recovery.as_ref()?.degradation.as_ref()
    }

    pub fn fallbacks(&self) -> &[Plugin] {
        self.probation.as_ref().map_or(&[], |probation| &probation.fallbacks)
    }

    pub(super) fn crashed_tasks(&self) -> &[CrashedTask] {
        self.recovery.as_ref().map_or(&[], |recovery| &recovery.tasks)
    }

    /// A plan for an ordinary handover to `plugin`, with what the wait has learned so far.
    pub(super) fn plan(&mut self, plugin: &Plugin) -> Plan {
        let crashed = match self.crashed_tasks() {
            [] => Crashed::Nothing,
            tasks if tasks.iter().all(|task| task.request.is_some()) => Crashed::OnlyHandlers,
            _ => Crashed::Background,
        };
        let is_return = self.fallbacks().iter().any(|it| it.digest == plugin.digest);
        let Wait { finding, polls, .. } = self.wait();
        Plan { is_return, crashed, finding: finding.clone(), polls: polls.clone(), ..Plan::new(plugin) }
    }
}

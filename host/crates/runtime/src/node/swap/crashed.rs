//! Stops a task that has crashed on the outcome of a call or on a timer, and judges what dropping it would risk.
//!
//! The rebuilt instance still waits for that event, but never gets it, nor a substitute: retry code would repeat what has happened.

use std::collections::{BTreeSet, HashMap};

use glomers_protocol::{ErrorCode, is_client};

use super::super::Node;
use super::super::calls::Wakeup;
use super::super::environment::Environment;
use super::super::event::Event;
use super::super::recorder::{Import, Kind};
use super::copies::snapshot;
use super::forecast::changes;
use super::standby::{Replica, Standby};
use crate::guest::Trap;

/// The timer with which older Go SDKs let the runtime check its own timers. Newer ones use [`Kind::WAKEUP_MARK`].
const POLL_MS: u32 = 10;

/// The number of a task's events around which the state is saved. With more, it is assumed to have changed.
const MAX_EVENTS: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    /// It has done nothing that matters, or only what its failed request may have done.
    None,
    /// It may hold unsent data, or the next version may repeat its call to a peer. The node drops it only for a new file.
    LostWork,
    /// It has changed the state without replying, or has written to a service without noting that. Dropping it needs force.
    HalfUpdate,
}

pub(super) struct CrashedTask {
    pub event: Event<'static>,
    /// Its other timers, such as its own timeout, with their deadlines.
    timers: Vec<(u64, u64)>,
    /// Its other calls, and the outcomes that they have had since.
    calls: Vec<u64>,
    outcomes: Vec<Event<'static>>,
    /// The request that it had not answered.
    pub request: Option<u64>,
    /// Whether a client's message started it.
    pub is_of_client: bool,
    pub risk: Risk,
    has_changed_state: bool,
}

impl CrashedTask {
    /// Its calls whose outcomes the instance has not seen.
    pub fn undelivered_calls(&self) -> impl Iterator<Item = u64> {
        let call_of =
            |event: &Event<'_>| if let Event::Reply { call, .. } = event { Some(*call) } else { None };
        [&self.event].into_iter().chain(&self.outcomes).filter_map(call_of)
    }
}

/// Which recorded event started each call and timer.
struct Causes<'a> {
    events: &'a [Event<'static>],
    of_wakeups: HashMap<Wakeup, (usize, &'a Import)>,
}

impl Causes<'_> {
    fn of(&self, event: &Event<'_>) -> Option<(usize, &Import)> {
        self.of_wakeups.get(&event.wakeup()?).copied()
    }

    /// Nearest first.
    fn ancestors(&self, event: &Event<'_>) -> Vec<usize> {
        let parent = |event: &Event<'_>| self.of(event).map(|(parent, _)| parent);
        std::iter::successors(parent(event), |index| parent(&self.events[*index])).collect()
    }

    fn with_descendants(&self, mut events: BTreeSet<usize>) -> BTreeSet<usize> {
        for index in events.first().copied().unwrap_or(usize::MAX)..self.events.len() {
            if self.of(&self.events[index]).is_some_and(|(parent, _)| events.contains(&parent)) {
                events.insert(index);
            }
        }
        events
    }
}

impl<E: Environment> Node<E> {
    pub(super) fn crashed_tasks(&self) -> &[CrashedTask] {
        self.versions.rollback().map_or(&[], |rollback| &rollback.tasks)
    }

    pub(super) fn crash_risk(&self) -> Risk {
        self.crashed_tasks().iter().map(|task| task.risk).max().unwrap_or(Risk::None)
    }

    fn causes<'a>(versions: &'a super::Versions, imports: &'a [Import]) -> Option<Causes<'a>> {
        let (recording, mut of_wakeups) = (versions.recording.as_ref()?, HashMap::new());
        for (index, range) in recording.imports.iter().enumerate() {
            // A timer for the runtime belongs to no task, whichever event has set it.
            let is_for_runtime = |at: usize| {
                let is_marked = at > range.start && imports[at - 1].kind == Kind::WAKEUP_MARK;
                versions.running.polls_timers() && (is_marked || imports[at].sets_timer_of(POLL_MS))
            };
            let own = range.clone().filter(|at| !is_for_runtime(*at)).map(|at| &imports[at]);
            of_wakeups.extend(own.filter_map(|import| Some((import.wakeup()?, (index, import)))));
        }
        Some(Causes { events: &recording.events, of_wakeups })
    }

    /// Makes sure that nothing wakes the task that waits for `event`, and fails its request.
    pub(super) fn stop_task(&mut self, event: Event<'static>) -> Option<CrashedTask> {
        let has_calling_loop = self.work().ok()?.iter().any(|work| work.is_from_start && work.is_calling);
        let host = self.guest.host();
        let (core, causes) = (&mut host.core, Self::causes(&self.versions, &host.tape.as_ref()?.imports)?);
        let ancestors = causes.ancestors(&event);
        let root = ancestors.last().map(|root| &causes.events[*root]);
        let request = root.and_then(Event::request).filter(|request| core.is_unanswered(*request));
        let is_of_client = matches!(root, Some(Event::Message { src, .. }) if is_client(src));
        // A loop has finished an update when it sleeps, so only its events since then count.
        let chain = || [&event].into_iter().chain(ancestors.iter().map(|index| &causes.events[*index]));
        let outcomes: Vec<_> =
            chain().take_while(|it| matches!(it, Event::Reply { .. } | Event::Synced(_))).collect();
        let own = if request.is_some() {
            &ancestors[..]
        } else {
            &ancestors[..outcomes.len().min(ancestors.len())]
        };
        let related = causes.with_descendants(own.iter().copied().collect());
        let is_related = |timer: &u64| {
            causes.of_wakeups.get(&Wakeup::Timer(*timer)).is_some_and(|(by, _)| related.contains(by))
        };
        let timers = core.calls.timer_ids().into_iter().filter(is_related);
        let timers: Vec<_> =
            timers.filter_map(|timer| Some((timer, core.calls.timer_deadline_ns(timer)?))).collect();
        timers.iter().for_each(|(timer, _)| core.calls.cancel_timer(*timer));
        let mut others = core.calls.open_calls();
        others.retain(|(call, _)| {
            causes
                .of_wakeups
                .get(&Wakeup::Call(*call))
                .is_some_and(|(by, _)| related.contains(by) || ancestors.first() == Some(by))
        });
        // A loop that a handler wakes makes its calls in the handler's event.
        let stops_loop = !others.is_empty() && (request.is_none() || has_calling_loop);

        let effect = |event: &Event<'_>| {
            causes.of(event).map(|(_, import)| import).filter(|it| it.kind != Kind::Query)
        };
        let calls: Vec<_> =
            outcomes.iter().filter_map(|event| effect(event)).map(|it| it.arguments).collect();
        let is_write = |it: &&Event<'_>| {
            effect(it).is_some() && matches!(it, Event::Reply { outcome: Ok(body), .. } if body == "null")
        };
        let has_written = outcomes.iter().any(is_write);
        let is_failure = |it: &Event<'_>| matches!(it, Event::Reply { outcome: Err(error), .. } if error.code != ErrorCode::KEY_DOES_NOT_EXIST.0);
        let may_retry = chain().take(2).any(is_failure)
            || ancestors.is_empty() && core.calls.has_unreachable(core.now_ns);
        core.gate.crashed_calls.extend(&calls);
        core.gate.drops_writes |= has_written && request.is_none();

        let own = if request.is_some() { related } else { own.iter().copied().collect() };
        let has_changed_state = self.may_change_state(&own);
        let risk = match request {
            Some(_) if has_changed_state => Risk::HalfUpdate,
            None if has_written => Risk::HalfUpdate,
            None if has_changed_state || may_retry || !calls.is_empty() => Risk::LostWork,
            _ if stops_loop => Risk::LostWork,
            _ => Risk::None,
        };
        request.into_iter().for_each(|request| self.core().abandon_request(request));
        let calls = others.into_iter().map(|(call, _)| call).collect();
        Some(CrashedTask {
            event,
            timers,
            calls,
            outcomes: Vec::new(),
            request,
            is_of_client,
            risk,
            has_changed_state,
        })
    }

    /// Keeps the outcome of a call, if it would wake a crashed task.
    pub(super) fn keep_for_crashed_task(&mut self, event: &Event<'_>) -> bool {
        let (Some(rollback), Some(Wakeup::Call(call))) = (self.rollback(), event.wakeup()) else {
            return false;
        };
        let task = rollback.tasks.iter_mut().find(|task| task.calls.contains(&call));
        task.map(|task| task.outcomes.push(event.clone().into_owned())).is_some()
    }

    /// After a crash, the requests whose handlers have neither replied nor crashed, as far as the host can tell.
    pub(super) fn blocked_requests(&mut self) -> Result<BTreeSet<u64>, Trap> {
        let work = if self.versions.rollback().is_some() { self.work()? } else { Vec::new() };
        let mut requests: BTreeSet<_> = work.iter().filter_map(|work| work.request).collect();
        requests.retain(|it| {
            self.core().is_unanswered(*it)
                && self.crashed_tasks().iter().all(|task| task.request != Some(*it))
        });
        Ok(requests)
    }

    /// Whether dropping the crashed tasks, and the handlers that still wait, could expose half of an update.
    pub(super) fn has_half_update(&mut self) -> Result<bool, Trap> {
        let requests = self.blocked_requests()?;
        if requests.is_empty() || self.crash_risk() == Risk::HalfUpdate {
            return Ok(self.crash_risk() == Risk::HalfUpdate);
        }
        let imports = self.guest.host().tape.as_ref().map_or(&[][..], |tape| &tape.imports);
        let Some(causes) = Self::causes(&self.versions, imports) else { return Ok(true) };
        let is_request =
            |event: &Event<'_>| event.request().is_some_and(|request| requests.contains(&request));
        let is_poll = |event: &Event<'_>| matches!(event, Event::Timer(_)) && causes.of(event).is_none();
        let events = causes.events.iter().enumerate().skip_while(|(_, event)| !is_request(event));
        let events = events.filter(|(_, event)| is_request(event) || is_poll(event)).map(|(index, _)| index);
        let events = causes.with_descendants(events.collect());
        // A handler that has waited for a lock continues in the event of another task.
        Ok(self.crashed_tasks().iter().any(|task| task.has_changed_state) || self.may_change_state(&events))
    }

    /// Replays the recording, and compares the state before and after each run of these events.
    fn may_change_state(&mut self, events: &BTreeSet<usize>) -> bool {
        let Some(recording) = &self.versions.recording else { return true };
        let (events, world) = (Vec::from_iter(events.iter().copied()), self.guest.host().core.present());
        let is_run =
            |one: &usize, next: &usize| !recording.events[one + 1..*next].iter().any(Event::is_input);
        let runs: Vec<_> = events.chunk_by(is_run).map(|run| [run[0], run[run.len() - 1] + 1]).collect();
        let mut state_before = |end| {
            let replica = self.replay_until(end).ok()?;
            let guest = replica.guest.lend_host(&mut self.guest);
            let (state, guest) = self.with_replica(guest, world, snapshot);
            self.standby.replica = Some(Box::new(Replica { guest, ..replica }));
            state
        };
        let is_same = |run: &[usize; 2]| matches!(run.map(&mut state_before), [Some(before), Some(after)] if changes(&before, &after).is_empty());
        let may_change = runs.len() > MAX_EVENTS || !runs.iter().all(is_same);
        self.standby = Standby::default();
        may_change
    }

    /// Sets the timers of crashed tasks again, and returns their events, for another version. It ignores the IDs that it does not know.
    pub(super) fn pass_on(&mut self, tasks: Vec<CrashedTask>) -> Vec<Event<'static>> {
        for (timer, deadline_ns) in tasks.iter().flat_map(|task| &task.timers) {
            self.core().calls.put_timer(*timer, *deadline_ns);
        }
        tasks.into_iter().flat_map(|task| [task.event].into_iter().chain(task.outcomes)).collect()
    }
}

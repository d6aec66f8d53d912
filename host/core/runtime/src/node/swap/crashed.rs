//! Stops a task that has crashed on a call's outcome or on a timer, and assesses the risk of dropping it.
//!
//! In the rebuilt instance, the task still waits for that event. The node never delivers it, nor a timeout in
//! its place, because retry code would then repeat a call that has taken effect.

use std::collections::{BTreeSet, HashMap};

use glomers_protocol::{ErrorCode, is_client};

use crate::guest::{Plugin, Work};
use crate::node::calls::Wakeup;
use crate::node::recorder::{Import, Kind, Recorder};
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::runner::recording::Recording;
use crate::node::runner::standby::{Replica, Standby};
use crate::node::swap::lost_work::forecast::{self, changes};
use crate::node::{Environment, Event};

/// The duration of the timer that older Go SDKs set to let the Go runtime check its own timers. Newer SDKs
/// use [`Kind::WAKEUP_MARK`].
const POLL_MS: u32 = 10;

/// The limit on the groups of a task's events that are checked for a change of state. Each check saves the
/// state twice, so a task with more is assumed to have changed it.
const MAX_EVENTS: usize = 32;

/// What dropping a crashed task would risk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// The task has had no effects, or only effects that the indefinite error of its request allows for.
    None,
    /// The task may hold unsent data, or the next version may repeat its call to a peer. The node drops it
    /// only in a swap to a new file.
    LostWork,
    /// The task has changed the state without replying, or has written to a service without recording that.
    /// Only a forced swap drops it.
    HalfUpdate,
}

impl Risk {
    /// The greatest risk among these tasks.
    pub fn of(tasks: &[CrashedTask]) -> Risk {
        tasks.iter().map(|task| task.risk).max().unwrap_or(Risk::None)
    }
}

pub struct CrashedTask {
    /// The event on which the task crashed.
    pub event: Event<'static>,
    /// The ID and the deadline of each other timer of the task, such as its own timeout.
    timers: Vec<(u64, u64)>,
    /// The task's other open calls. `outcomes` collects their outcomes instead of delivering them.
    calls: Vec<u64>,
    outcomes: Vec<Event<'static>>,
    /// The request that the task had not replied to, if any.
    pub request: Option<u64>,
    /// Whether a client's message started the task.
    pub is_of_client: bool,
    pub risk: Risk,
    has_changed: bool,
}

impl CrashedTask {
    /// Keeps an event for a later version, if it would wake this task. Returns whether it was kept.
    pub fn keep_outcome(&mut self, event: &Event<'_>) -> bool {
        let is_own = matches!(event.wakeup(), Some(Wakeup::Call(call)) if self.calls.contains(&call));
        if is_own {
            self.outcomes.push(event.clone().into_owned());
        }
        is_own
    }
}

/// Which recorded event started each call and timer.
struct Causes<'a> {
    events: &'a [Event<'static>],
    /// The imports that precede the first event.
    of_start: &'a [Import],
    of_wakeups: HashMap<Wakeup, (usize, &'a Import)>,
}

impl<'a> Causes<'a> {
    fn new(plugin: &Plugin, recording: &'a Recording, imports: &'a [Import]) -> Causes<'a> {
        let mut of_wakeups = HashMap::new();
        for (index, range) in recording.imports.iter().enumerate() {
            // A timer that only wakes Go's runtime belongs to no task, whichever event set it.
            let is_for_runtime = |at: usize| {
                let is_marked = at > range.start && imports[at - 1].kind == Kind::WAKEUP_MARK;
                plugin.polls_timers() && (is_marked || imports[at].sets_timer_of(POLL_MS))
            };
            let own = range.clone().filter(|at| !is_for_runtime(*at)).map(|at| &imports[at]);
            of_wakeups.extend(own.filter_map(|import| Some((import.wakeup()?, (index, import)))));
        }
        let started = recording.imports.first().map_or(imports.len(), |first| first.start);
        Causes { events: &recording.events, of_start: &imports[..started], of_wakeups }
    }

    /// Returns the hash of the call that `outcome` completes, unless that call is a read or a sync.
    fn effect(&self, outcome: &Event<'_>) -> Option<u64> {
        let import = self.import(outcome)?;
        (import.kind != Kind::Query).then_some(import.arguments)
    }

    /// The import that started the call or the timer of this event.
    fn import(&self, event: &Event<'_>) -> Option<&Import> {
        let wakeup = Some(event.wakeup()?);
        let in_start = || self.of_start.iter().find(|import| import.wakeup() == wakeup);
        self.of(event).map(|(_, import)| import).or_else(in_start)
    }

    fn confirms_write(&self, outcome: &Event<'_>) -> bool {
        let is_outside = self.import(outcome).is_some_and(|import| import.kind == Kind::OutsideCall);
        self.effect(outcome).is_some()
            && matches!(outcome, Event::Reply { outcome: Ok(body), .. } if is_outside || body == "null")
    }

    fn of(&self, event: &Event<'_>) -> Option<(usize, &Import)> {
        self.of_wakeups.get(&event.wakeup()?).copied()
    }

    /// Returns the indices of the chain of events that led to `event`, starting with its direct cause.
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

fn causes<E: Environment>(runner: &mut Runner<E>) -> Option<Causes<'_>> {
    let imports = &runner.guest.host().tape.as_ref()?.imports;
    Some(Causes::new(&runner.plugin, runner.recording.as_ref()?, imports))
}

/// Makes sure that nothing wakes the task that waits for `event`.
pub fn stop_task<E: Environment>(
    runner: &mut Runner<E>,
    event: Event<'static>,
    work: &[Work],
) -> Option<CrashedTask> {
    let Recorder { core, tape } = runner.guest.host();
    let (recording, imports) = (runner.recording.as_ref()?, &tape.as_ref()?.imports);
    let imports_of = |index: &usize| &imports[recording.imports[*index].clone()];
    let causes = Causes::new(&runner.plugin, recording, imports);
    let ancestors = causes.ancestors(&event);
    let root = ancestors.last().map(|root| &causes.events[*root]);
    let request = root.and_then(Event::request).filter(|request| core.is_unanswered(*request));
    let is_of_client = matches!(root, Some(Event::Message { src, .. }) if is_client(src));
    let chain = || [&event].into_iter().chain(ancestors.iter().map(|index| &causes.events[*index]));
    let outcomes: Vec<_> =
        chain().take_while(|it| matches!(it, Event::Reply { .. } | Event::Synced(_))).collect();
    // A loop is assumed to finish each update before it sleeps, so only the events since its last sleep count.
    let depth = if request.is_some() { ancestors.len() } else { outcomes.len() };
    let own: BTreeSet<_> = ancestors.iter().copied().take(depth).collect();
    let related = causes.with_descendants(own.clone());
    let origin = |wakeup| causes.of_wakeups.get(&wakeup).map(|(index, _)| *index);
    let timers =
        core.calls.take_timers(|it| origin(Wakeup::Timer(it)).is_some_and(|it| related.contains(&it)));
    let is_related = |origin| related.contains(&origin) || ancestors.first() == Some(&origin);
    let mut calls: Vec<_> = core.calls.open_calls().into_iter().map(|(call, _)| call).collect();
    calls.retain(|call| origin(Wakeup::Call(*call)).is_some_and(is_related));

    let effects: Vec<_> = outcomes.iter().filter_map(|outcome| causes.effect(outcome)).collect();
    let has_written = outcomes.iter().any(|outcome| causes.confirms_write(outcome));
    // If the task has not slept since the start hook spawned it, the hook's effects count as the task's.
    let is_first_job = outcomes.len() > ancestors.len();
    let mut own_imports =
        own.iter().flat_map(imports_of).chain(causes.of_start.iter().filter(|_| is_first_job));
    let has_output = own_imports.any(|it| it.kind == Kind::Output);
    core.gate.suppress(&effects, has_written && request.is_none());

    // If a handler wakes a background loop, the loop's calls appear in the handler's event. Calls that
    // seem to be the handler's may therefore be the loop's.
    let may_be_loop = request.is_none() || work.iter().any(|work| work.is_from_start && work.is_calling);
    let blocks_loop = may_be_loop && !calls.is_empty();
    // After a failed call, the task may hold its data for a retry.
    let may_retry =
        chain().take(2).any(is_failure) || ancestors.is_empty() && core.calls.has_unreachable(core.now_ns);
    let has_changed = may_change_state(runner, if request.is_some() { &related } else { &own })
        || is_first_job && has_start_changed_state(runner);
    let risk = match request {
        Some(_) if has_changed => Risk::HalfUpdate,
        None if has_written => Risk::HalfUpdate,
        None if has_changed || has_output || !effects.is_empty() || may_retry => Risk::LostWork,
        _ if blocks_loop => Risk::LostWork,
        _ => Risk::None,
    };
    Some(CrashedTask { event, timers, calls, outcomes: Vec::new(), request, is_of_client, risk, has_changed })
}

/// The request whose handler waits for `event`, and the indices of the recorded events that it has caused.
pub fn handler_of<E: Environment>(
    runner: &mut Runner<E>,
    event: &Event<'_>,
) -> Option<(u64, BTreeSet<usize>)> {
    let causes = causes(runner)?;
    let root = *causes.ancestors(event).last()?;
    Some((causes.events[root].request()?, causes.with_descendants([root].into())))
}

/// Whether dropping these tasks, and the handlers of these requests, could leave a half-finished update
/// in the state.
pub fn may_show_half_update<E: Environment>(
    runner: &mut Runner<E>,
    tasks: &[CrashedTask],
    requests: &BTreeSet<u64>,
) -> bool {
    if Risk::of(tasks) == Risk::HalfUpdate {
        return true;
    }
    if requests.is_empty() {
        return false;
    }
    let Some(causes) = causes(runner) else { return true };
    let is_request = |event: &Event<'_>| event.request().is_some_and(|request| requests.contains(&request));
    let is_poll = |event: &Event<'_>| matches!(event, Event::Timer(_)) && causes.of(event).is_none();
    let events = causes.events.iter().enumerate().skip_while(|(_, event)| !is_request(event));
    let events = events.filter(|(_, event)| is_request(event) || is_poll(event)).map(|(index, _)| index);
    let events = causes.with_descendants(events.collect());
    // A handler that waited for a lock resumes in another task's event, so a change by a crashed task may
    // be that handler's.
    tasks.iter().any(|task| task.has_changed) || may_change_state(runner, &events)
}

fn has_start_changed_state<E: Environment>(runner: &mut Runner<E>) -> bool {
    let Some(loaded) = runner.recording.as_ref().and_then(|it| it.start.clone()) else { return false };
    let started = forecast::started_state(runner, &runner.plugin.clone(), &loaded);
    started.is_some_and(|it| changes(&loaded, &it).values().any(|change| !change.description.is_empty()))
}

/// Whether these events may have changed the state. Replays the recording, and compares the state before
/// and after each consecutive group of them.
fn may_change_state<E: Environment>(runner: &mut Runner<E>, events: &BTreeSet<usize>) -> bool {
    let Some(recording) = &runner.recording else { return true };
    let (events, world) = (Vec::from_iter(events.iter().copied()), runner.guest.host().core.present());
    let is_run = |one: &usize, next: &usize| !recording.events[one + 1..*next].iter().any(Event::is_input);
    let runs: Vec<_> = events.chunk_by(is_run).map(|run| [run[0], run[run.len() - 1] + 1]).collect();
    let mut state_before = |end| {
        let replica = runner.replay_until(end).ok()?;
        let guest = replica.guest.lend_host(&mut runner.guest);
        let (state, guest) = runner.with_replica(guest, world, snapshot);
        runner.standby.replica = Some(Box::new(Replica { guest, ..replica }));
        state
    };
    let is_same = |run: &[usize; 2]| matches!(run.map(&mut state_before), [Some(before), Some(after)] if changes(&before, &after).is_empty());
    let may_change = runs.len() > MAX_EVENTS || !runs.iter().all(is_same);
    runner.standby = Standby::default();
    may_change
}

/// Restores the timers of crashed tasks, and returns their undelivered events for the next version. That
/// version ignores any IDs that it does not know.
pub fn pass_on<E: Environment>(runner: &mut Runner<E>, tasks: Vec<CrashedTask>) -> Vec<Event<'static>> {
    for (timer, deadline_ns) in tasks.iter().flat_map(|task| &task.timers) {
        runner.core().calls.put_timer(*timer, *deadline_ns);
    }
    // One of those timers may have waited for a job's admission.
    runner.core().remove_barrier();
    tasks.into_iter().flat_map(|task| [task.event].into_iter().chain(task.outcomes)).collect()
}

fn is_failure(event: &Event<'_>) -> bool {
    let Event::Reply { outcome: Err(failure), .. } = event else { return false };
    failure.code != ErrorCode::KEY_DOES_NOT_EXIST.0
}

//! Simulates a restart in a temporary instance, and notes what it loads from the disk.

use std::collections::{BTreeMap, BTreeSet};

use crate::guest::{Plugin, Saved, Trap};
use crate::node::core::{Core, ScratchDisk, Values, VirtualWorld};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::runner::recorded_outcomes::RecordedOutcomes;
use crate::node::{Environment, Event, Recorder, with_context};

/// A copy with a periodic timer never becomes idle, so a trial has limits. It always delivers this many
/// events.
const MIN_EVENTS: usize = 64;

/// After [`MIN_EVENTS`], a trial that has loaded its data ends when it has paused the node for this long, or
/// has reached [`HORIZON_NS`].
const MAX_PAUSE_NS: u64 = 100_000_000;

/// The virtual time after which a copy counts as started.
const HORIZON_NS: u64 = 30_000_000_000;

/// A copy has loaded its data when it has read nothing for this many events, or for this virtual time. Its
/// state is taken then, so that it does not depend on how far the trial gets.
const QUIET_EVENTS: usize = MIN_EVENTS / 2;
const QUIET_NS: u64 = 1_000_000_000;

/// A plugin has this much virtual time, and this many events, to write a change of its state to the disk.
const FLUSH_NS: u64 = 2_000_000_000;
const FLUSH_EVENTS: usize = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Start,
    Recover,
    /// Repeat a failure that came after this many events, on the node's disk or on an empty one.
    Repeat(usize),
    RepeatEmpty(usize),
}

#[derive(Default)]
pub struct Trial {
    pub failure: Option<FailedStart>,
    /// If the purpose needs them, the number of events that have read each key, and the state afterwards.
    pub keys: BTreeMap<Vec<u8>, usize>,
    pub state: Option<Saved>,
    /// Whether the copy has read keys since it saved that state.
    pub is_loading: bool,
}

pub struct FailedStart {
    pub reason: String,
    /// Whether a real restart would certainly fail too. It is false after a timer or a recorded reply,
    /// because a real node might have received other messages by then.
    pub is_certain: bool,
    /// The number of events that the copy received after `init`.
    pub events: usize,
}

pub(super) fn trial<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
) -> Trial {
    trial_on(runner, plugin, world, purpose, None)
}

/// Like [`trial`], on a disk that has only these values, if any are given.
pub(super) fn trial_on<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    world: VirtualWorld,
    purpose: Purpose,
    disk: Option<&Values>,
) -> Trial {
    let staged = runner.core().staged.take();
    let mut run = |end| {
        // Staged writes meet the real disk's limits. The copy adds its own to those of the successor.
        runner.core().staged = Some(staged.clone().unwrap_or_default());
        runner
            .with_instance(plugin, world, |it, copy| run_trial(it, copy, purpose, disk, end))
            .unwrap_or_default()
    };
    let mut trial = run(usize::MAX);
    // A copy that has crashed cannot save its state, so stop another one before that event.
    if let (Some(FailedStart { events: end @ 2.., .. }), true) = (&trial.failure, trial.is_loading) {
        let earlier = run(*end);
        trial = Trial { failure: trial.failure, ..earlier };
    }
    runner.core().staged = staged;
    trial
}

/// The state that `plugin` would recover if the disk had these values.
pub(super) fn recover_with<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    values: Values,
) -> Option<Saved> {
    let world = runner.core().present();
    let staged = runner.core().staged_with(values)?;
    let earlier = runner.core().staged.replace(staged);
    let trial = trial(runner, plugin, world, Purpose::Recover);
    runner.core().staged = earlier;
    trial.state.filter(|_| !trial.is_loading)
}

/// The values that the running plugin would write within [`FLUSH_NS`] if no message arrived.
pub(super) fn delayed_writes<E: Environment>(runner: &mut Runner<E>) -> Option<Values> {
    let (world, end_ns) = (runner.core().present(), runner.core().now_ns + FLUSH_NS);
    // The result leaves a forked copy as JSON, whose maps cannot have these keys.
    let entries = runner.with_running_copy(world, |copy| {
        for _ in 0..FLUSH_EVENTS {
            let core = &mut copy.host().core;
            core.outbox.clear();
            core.begin_event();
            let next = next_reply(core, &mut RecordedOutcomes::default()).or_else(|| next_timer(core));
            let Some(event) = next.filter(|_| core.now_ns <= end_ns) else { break };
            event.deliver(copy).ok()?;
        }
        Some(Vec::from_iter(copy.host().core.scratch_disk.take()?.values))
    });
    entries.ok()?.map(Values::from_iter)
}

fn run_trial<E: Environment>(
    runner: &Runner<E>,
    copy: &mut Instance<E>,
    purpose: Purpose,
    disk: Option<&Values>,
    end: usize,
) -> Option<Trial> {
    let (host, ids) = (copy.host(), serde_json::from_str(&runner.node_ids).ok()?);
    let (tape, id) = (host.tape.as_mut()?, host.core.id.clone());
    let is_loading = matches!(purpose, Purpose::Recover | Purpose::RepeatEmpty(0));
    let mut trial = Trial { is_loading, ..Trial::default() };
    let extra = if let Purpose::Repeat(it) | Purpose::RepeatEmpty(it) = purpose { it } else { 0 };
    tape.hides_disk = matches!(purpose, Purpose::RepeatEmpty(_));
    tape.keys_read = trial.is_loading.then(BTreeSet::new);
    let only = |values: &Values| ScratchDisk { values: values.clone(), is_whole: true, log: Vec::new() };
    if !tape.hides_disk {
        host.core.scratch_disk = disk.map(only);
    }
    host.core.take_outstanding();
    let started = with_context(&id, &ids, &runner.settings, |context| copy.init(context));
    if let Err(reason) = started.unwrap_or_else(|trap| Err(trap.reason)) {
        trial.failure = Some(FailedStart { reason, is_certain: true, events: 0 });
        return Some(trial);
    }
    let core = &mut copy.host().core;
    let (horizon_ns, deadline_ns) = (core.now_ns + HORIZON_NS, core.environment.now_ns() + MAX_PAUSE_NS);
    let (mut replies, mut is_certain) = (runner.init_calls.outcomes.clone(), true);
    // Put the instance on probation, so that an uncaught exception traps.
    let (mut next, mut events, mut last_read) = (Some(Event::Probation(true)), 1, (1, core.now_ns));
    while let Some(event) = next {
        if let Err(Trap { reason, .. }) = event.deliver(copy) {
            return Some(Trial { failure: Some(FailedStart { reason, is_certain, events }), ..trial });
        }
        let Recorder { core, tape } = copy.host();
        for key in tape.as_mut()?.keys_read.iter_mut().flat_map(std::mem::take) {
            // A plugin may load a key after it has converted it, but further reads are a periodic check.
            if *trial.keys.entry(key).and_modify(|count| *count += 1).or_insert(1) <= 3 {
                (trial.is_loading, last_read) = (true, (events, core.now_ns));
            }
        }
        let is_late = core.now_ns >= horizon_ns || core.environment.now_ns() >= deadline_ns;
        core.outbox.clear();
        core.begin_event();
        events += 1;
        next = next_event(core, &mut replies).filter(|_| events < end);
        is_certain &= matches!(next, Some(Event::Synced(_)));
        let is_quiet = events > last_read.0 + QUIET_EVENTS || core.now_ns > last_read.1 + QUIET_NS;
        if trial.is_loading && (is_quiet || next.is_none()) {
            let Ok(state) = copy.snapshot() else { break };
            (trial.state, trial.is_loading) = (state.ok().flatten(), false);
        }
        next.take_if(|_| is_late && !trial.is_loading && events > MIN_EVENTS + extra);
    }
    Some(trial)
}

/// Chooses the next event of a trial restart: a completed sync or a recorded reply, or else the earliest
/// timer. Returns `None` if the instance is idle, or waits for a reply that was not recorded.
fn next_event<E>(core: &mut Core<E>, replies: &mut RecordedOutcomes) -> Option<Event<'static>> {
    if core.calls.open_calls().is_empty() { next_timer(core) } else { next_reply(core, replies) }
}

fn next_reply<E>(core: &mut Core<E>, replies: &mut RecordedOutcomes) -> Option<Event<'static>> {
    core.calls.open_calls().into_iter().find_map(|(call, _)| replies.answer_or_sync(&mut core.calls, call))
}

/// Advances the virtual time to the earliest timer.
fn next_timer<E>(core: &mut Core<E>) -> Option<Event<'static>> {
    let timer = *core.calls.timer_ids().first()?;
    let due_ns = core.calls.timer_deadline_ns(timer)?;
    core.calls.cancel_timer(timer);
    core.world = core.world.map(|world| world.after(due_ns.saturating_sub(core.now_ns)));
    core.now_ns = due_ns;
    Some(Event::Timer(timer))
}

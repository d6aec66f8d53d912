//! Finds out what a version would do with the work around its state: open calls, timers, and the effects of
//! `init`.
//!
//! Each probe runs a temporary instance whose effects are taken back, so it works for any guest, with or
//! without an SDK.

use super::handover;
use crate::guest::{Guest, Plugin, Saved};
use crate::node::calls::Identity;
use crate::node::calls::{CallKind, Due};
use crate::node::recorder::{Kind, Recorder};
use crate::node::runner::Runner;
use crate::node::swap::handover::{REPEATED_WRITE, hash};
use crate::node::swap::model::Rules;
use crate::node::{Environment, Event};

/// The limit on the events of one probe. It is low because a probe saves the state after each event.
const MAX_EVENTS: usize = 256;

/// The minimum time that passes per event in [`run_ahead`]. Go polls its sleeps with a much shorter timer,
/// which would otherwise use up the events.
const MIN_STEP_NS: u64 = 50_000_000;

/// A call or timer ID that is never assigned. It is small enough for JavaScript's numbers.
const UNKNOWN_ID: u64 = 1 << 52;

/// The imports that an instance called in `load`, and the timers that it inherited.
pub(super) struct Start {
    timers: Vec<u64>,
    pub has_sent: bool,
    /// Whether the instance set a timer or opened a call, as a background loop does.
    has_background_work: bool,
    /// The hashes of the instance's writes to key-value services.
    writes: Vec<u64>,
}

impl Start {
    pub fn of<E: Environment>(instance: &mut Guest<Recorder<E>>, timers: Vec<u64>) -> Start {
        let imports = instance.host().tape.as_ref().map_or(&[][..], |tape| &tape.imports);
        let writes = imports.iter().filter(|import| import.kind == Kind::ServiceWrite);
        Start {
            timers,
            has_sent: imports.iter().any(|import| import.kind.is_effect()),
            has_background_work: imports.iter().any(|import| import.wakeup().is_some()),
            writes: writes.map(|import| import.arguments).collect(),
        }
    }
}

/// Tests whether an instance reacts to events. `state` is the last result of [`Probe::save`], or `None` if
/// the state changes by itself and so proves nothing.
struct Probe<'a, E: Environment> {
    instance: &'a mut Guest<Recorder<E>>,
    state: Option<Option<blake3::Hash>>,
}

impl<'a, E: Environment> Probe<'a, E> {
    /// Creates a probe. `unknown` is an event for an unassigned ID. Delivering it twice lets the instance
    /// finish its start, and shows whether its state is stable.
    fn new(instance: &'a mut Guest<Recorder<E>>, unknown: &Event<'_>) -> Option<Self> {
        let mut probe = Probe { instance, state: None };
        let mut states = [None; 2];
        for state in &mut states {
            unknown.deliver(probe.instance).ok()?;
            *state = probe.save()?;
        }
        probe.state = (states[0] == states[1]).then_some(states[1]);
        Some(probe)
    }

    /// Returns the hash of the state, `Some(None)` if the instance is busy, or `None` if `save` fails.
    fn save(&mut self) -> Option<Option<blake3::Hash>> {
        Some(self.instance.save_with_headroom().ok()?.ok()?.as_ref().map(hash))
    }

    /// Whether the event changes the state, or causes an import for which `counts` is true.
    fn reacts(&mut self, event: &Event<'_>, counts: impl Fn(Kind) -> bool) -> Option<bool> {
        let before = self.instance.host().tape.as_ref()?.imports.len();
        event.deliver(self.instance).ok()?;
        let has_acted =
            self.instance.host().tape.as_ref()?.imports[before..].iter().any(|it| counts(it.kind));
        let Some(earlier) = self.state else { return Some(has_acted) };
        self.state = Some(self.save()?);
        Some(has_acted || self.state != Some(earlier))
    }
}

/// Lets time pass for a temporary instance until `is_done`: its timers fire, its syncs complete, and its
/// calls time out.
pub(super) fn run_ahead<E: Environment>(
    instance: &mut Guest<Recorder<E>>,
    mut is_done: impl FnMut(&mut Guest<Recorder<E>>) -> bool,
) {
    let now_ns = instance.host().core.now_ns;
    for _ in 0..MAX_EVENTS {
        let Recorder { core, tape: Some(tape) } = instance.host() else { break };
        core.calls.open_calls().into_iter().for_each(|(call, _)| core.calls.synced(core.now_ns, call));
        let Some(due_ns) = core.calls.next_alarm_ns(true) else { break };
        core.now_ns = due_ns.max(core.now_ns.saturating_add(MIN_STEP_NS));
        tape.ahead_ns = core.now_ns - now_ns;
        let event = match core.calls.pop_due(due_ns, true) {
            Some(Due::Timer(timer)) => Event::Timer(timer),
            Some(Due::Synced(call)) => Event::Synced(call),
            Some(Due::TimedOut(call, _)) => Event::timeout(call),
            None => continue,
        };
        if event.deliver(instance).is_err() || is_done(instance) {
            break;
        }
    }
    instance.host().core.now_ns = now_ns;
}

/// The first of these calls that an instance of `plugin` with this state does not make by itself.
pub(super) fn first_unrepeated<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
    mut calls: Vec<Identity>,
) -> Option<Identity> {
    let mut seen = 0;
    let mut has_made_all = |instance: &mut Guest<Recorder<E>>| {
        let imports = instance.host().tape.as_ref().map_or(&[][..], |tape| &tape.imports);
        calls.retain(|call| imports[seen..].iter().all(|import| import.arguments != call.digest));
        seen = imports.len();
        calls.is_empty()
    };
    handover::with_temporary(runner, rules, plugin, Some(saved), |instance| {
        if !has_made_all(instance) {
            run_ahead(instance, has_made_all);
        }
        Some(())
    })?;
    calls.first().copied()
}

/// Whether an instance of `plugin` with this state reacts to the outcome of each open call.
pub(super) fn takes_over_calls<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
) -> bool {
    let outcome =
        |(call, kind)| if kind == CallKind::Sync { Event::Synced(call) } else { Event::timeout(call) };
    let outcomes: Vec<_> = runner.core().calls.open_calls().into_iter().map(outcome).collect();
    let reacts_to_all = |instance: &mut Guest<Recorder<E>>| {
        let mut probe = Probe::new(instance, &Event::timeout(UNKNOWN_ID))?;
        Some(outcomes.iter().all(|event| probe.reacts(event, Kind::leaves_the_node) == Some(true)))
    };
    outcomes.len() <= MAX_EVENTS
        && handover::with_temporary(runner, rules, plugin, Some(saved), reacts_to_all) == Some(true)
}

/// Whether an instance of `plugin` with this state starts no background work, and ignores all of these
/// timers.
fn drops_timers<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
    timers: &[u64],
) -> bool {
    let ignores_all = |instance: &mut Guest<Recorder<E>>| {
        if Start::of(instance, Vec::new()).has_background_work {
            return Some(false);
        }
        let mut probe = Probe::new(instance, &Event::Timer(UNKNOWN_ID))?;
        let counts = |kind: Kind| kind.leaves_the_node() || kind == Kind::SetTimer;
        let mut events = timers.iter().take(MAX_EVENTS).map(|timer| Event::Timer(*timer));
        Some(events.all(|event| probe.reacts(&event, counts) == Some(false)))
    };
    handover::with_temporary(runner, rules, plugin, Some(saved), ignores_all) == Some(true)
}

/// Refuses a swap that would end the background work of the running version. If that version does resume
/// it after `load`, the new one has dropped it on purpose.
pub(super) fn check_timers<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    saved: &Saved,
    start: &Start,
) -> Result<(), String> {
    let timers = &start.timers;
    let outgoing = runner.plugin.clone();
    let is_lost = !timers.is_empty()
        && !start.has_background_work
        && drops_timers(runner, rules, &outgoing, saved, timers)
        && drops_timers(runner, rules, plugin, saved, timers);
    if is_lost { Err("the background work of the old plugin ends".to_owned()) } else { Ok(()) }
}

/// Refuses a `load` that repeats a write of `init` to a key-value service, which would undo later writes.
pub(super) fn check_init<E: Environment>(
    runner: &mut Runner<E>,
    rules: Rules,
    plugin: &Plugin,
    start: &Start,
) -> Result<(), String> {
    if start.writes.is_empty() {
        return Ok(());
    }
    let of_init = handover::with_temporary(runner, rules, plugin, None, |instance| {
        Some(Start::of(instance, Vec::new()).writes)
    });
    if !of_init.unwrap_or_default().iter().any(|write| start.writes.contains(write)) {
        return Ok(());
    }
    Err(REPEATED_WRITE.to_owned())
}

//! Finds out whether a crash during probation is the new version's fault. If the previous version fails in
//! the same way, a rollback would undo an edit and repair nothing.

use std::collections::BTreeMap;

use super::{crashed, probation};
use crate::guest::{Plugin, Saved, Trap};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::runner::recorded_outcomes::RecordedOutcomes;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::reports;
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::Health;
use crate::node::{Environment, Event, Node};

/// The limit on exceptions that the previous version raises too, each of which costs a replay. After this
/// many, the guest handles exceptions as it does outside a probation.
pub(in crate::node::swap) const MAX_OLD_EXCEPTIONS: usize = 8;

/// Reproducing a crash after an `await` replays the whole recording, so the node tries it only if a replay
/// takes less than this.
const MAX_REPLAY_NS: u64 = 250_000_000;

/// How many events the node follows back from a crash to find the task's message. A longer chain is treated
/// as a background loop.
const MAX_EVENTS: usize = 32;

/// Which version is to blame for a crash. For every result but `Unknown`, the crashed instance has already
/// been rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node::swap) enum Attribution {
    Unknown,
    /// An earlier version does not crash in this way.
    NewCrash,
    /// All earlier versions crash too, so a rollback would end the node.
    OldCrash,
    /// The previous version raises the exception too, and the guest has now handled the event and survived.
    OldException,
}

/// The state and the inputs with which another version can try to reproduce a crash.
struct Reproduction<'a> {
    /// The state before the task began, or before it last woke from a sleep.
    state: Saved,
    message: Option<Event<'static>>,
    /// The outcomes of the calls that completed between that state and the crash.
    outcomes: RecordedOutcomes,
    /// The original trap, if it followed an `await`. Other tasks also run during such a reproduction, so only
    /// a similar trap counts.
    later_trap: Option<&'a Trap>,
}

/// Tests whether the earlier versions also fail on the event that crashed the new one. The event's effects
/// must have been undone.
pub fn attribute<E: Environment>(
    node: &mut Node<E>,
    trap: &Trap,
    event: &Event<'_>,
) -> Result<Attribution, Trap> {
    let is_short = node.runner.recording.as_ref().is_some_and(|it| it.work_ns < MAX_REPLAY_NS);
    let is_affordable = matches!(event, Event::Message { .. }) || is_short && event.wakeup().is_some();
    let is_first = matches!(node.swapper.health(), Health::Probation(_));
    if !(is_first && is_affordable && node.runner.guest.can_migrate()) || node.runner.replay().is_err() {
        return Ok(Attribution::Unknown);
    }
    let Some(reproduction) = reproduction(node, trap, event)? else { return Ok(Attribution::NewCrash) };
    let mut fallbacks = node.swapper.fallbacks().to_vec();
    if !fallbacks.pop().is_some_and(|previous| crashes_too(&mut node.runner, &previous, &reproduction)) {
        return Ok(Attribution::NewCrash);
    }
    probation::set_guest_flag(node, false);
    let mark = node.core().begin_event();
    let attribution = if node.runner.call_staged(|guest| event.deliver(guest)).is_ok() {
        probation::record(node, event.clone());
        let count = node.swapper.count_old_exception();
        reports::old_exception(node, trap, count == MAX_OLD_EXCEPTIONS);
        Attribution::OldException
    } else if node.runner.restore_instance(mark).is_err() {
        return Ok(Attribution::Unknown);
    } else if fallbacks.iter().all(|earlier| crashes_too(&mut node.runner, earlier, &reproduction)) {
        Attribution::OldCrash
    } else {
        Attribution::NewCrash
    };
    probation::update_guest_flag(node);
    Ok(attribution)
}

/// Collects the inputs that reproduce a crash. Returns `None` if the state before the crash is not available.
fn reproduction<'a, E: Environment>(
    node: &mut Node<E>,
    trap: &'a Trap,
    event: &Event<'_>,
) -> Result<Option<Reproduction<'a>>, Trap> {
    if event.wakeup().is_some() {
        return Ok(reproduction_of_task(&mut node.runner, trap, &event.clone().into_owned()));
    }
    let SaveOutcome::Saved(state) = saving::save(node)? else { return Ok(None) };
    let message = Some(event.clone().into_owned());
    Ok(Some(Reproduction { state, message, outcomes: RecordedOutcomes::default(), later_trap: None }))
}

fn reproduction_of_task<'a, E: Environment>(
    runner: &mut Runner<E>,
    trap: &'a Trap,
    last: &Event<'static>,
) -> Option<Reproduction<'a>> {
    let causes = crashed::causes(runner)?;
    let mut chain = BTreeMap::from([(causes.events.len(), last)]);
    chain.extend(causes.ancestors(last).into_iter().take(MAX_EVENTS).map(|it| (it, &causes.events[it])));
    let (&oldest, &root) = chain.first_key_value()?;
    let message = matches!(root, Event::Message { .. }).then(|| root.clone());
    let woken = chain.iter().rfind(|(_, event)| message.is_none() && matches!(event, Event::Timer(_)));
    let first = woken.map_or(oldest, |(index, _)| *index);
    let mut outcomes = RecordedOutcomes::default();
    for event in causes.events[first..].iter().chain([last]) {
        if let Event::Reply { outcome, .. } = event
            && let Some(import) = causes.import(event)
        {
            outcomes.push(import.arguments, outcome.as_deref());
        }
    }
    let replica = runner.replay_until(first).ok()?.guest.lend_host(&mut runner.guest);
    Some(Reproduction { state: runner.state_of(replica).0?, message, outcomes, later_trap: Some(trap) })
}

fn crashes_too<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    reproduction: &Reproduction<'_>,
) -> bool {
    let world = runner.core().present();
    let run = |copy: &mut Instance<E>| reproduction.run(plugin, copy).err();
    let trap = runner.with_reloaded(plugin, &reproduction.state, world, run).flatten();
    trap.is_some_and(|trap| reproduction.later_trap.is_none_or(|original| is_alike(&trap, original)))
}

impl Reproduction<'_> {
    fn run<E: Environment>(&self, plugin: &Plugin, copy: &mut Instance<E>) -> Result<(), Trap> {
        copy.set_probation(true)?;
        self.message.iter().try_for_each(|message| message.deliver(copy))?;
        if self.later_trap.is_none() {
            return Ok(());
        }
        let (mut outcomes, mut forecast) = (self.outcomes.clone(), Forecast::new(plugin));
        for _ in 0..STEPS {
            while let Some(reply) = take_reply(copy, &mut outcomes) {
                reply.deliver(copy)?;
            }
            forecast.advance(copy)?;
        }
        Ok(())
    }
}

/// Answers the copy's newest call that has a recorded outcome. The newest comes first, because the copy may
/// have inherited older calls from the running guest.
fn take_reply<E: Environment>(
    copy: &mut Instance<E>,
    outcomes: &mut RecordedOutcomes,
) -> Option<Event<'static>> {
    let calls = &mut copy.host().core.calls;
    calls.open_calls().into_iter().rev().find_map(|(call, _)| outcomes.answer(calls, call))
}

/// Whether two traps have the same reason. Digits are ignored, because an edit changes line numbers.
fn is_alike(one: &Trap, other: &Trap) -> bool {
    let [one, other] = [one, other].map(|trap| trap.reason.chars().filter(|it| !it.is_ascii_digit()));
    one.eq(other)
}

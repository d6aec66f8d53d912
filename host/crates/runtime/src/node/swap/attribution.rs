//! Finds out whether a crash during probation is the new version's fault. If the previous version fails in
//! the same way, a rollback would undo an edit and repair nothing.

use std::collections::BTreeMap;

use super::super::Node;
use super::super::environment::Environment;
use super::super::event::Event;
use super::copies::Instance;
use super::forecast::{Forecast, STEPS};
use super::recorded_outcomes::RecordedOutcomes;
use super::runner::Runner;
use super::saving::Readiness;
use super::state::Health;
use super::{dispatch, probation, reports};
use crate::guest::{Plugin, Saved, Trap};

/// Each old exception costs a replay. After this many, a guest handles its exceptions as it does outside a
/// probation.
pub(super) const MAX_OLD_EXCEPTIONS: usize = 8;

/// A crash after an `await` needs whole replays, so it is examined only if they take less than this.
const MAX_REPLAY_NS: u64 = 250_000_000;

/// A task with more events since its message is taken for a loop.
const MAX_EVENTS: usize = 32;

/// Whose fault a crash is. Unless that is `Unknown`, the instance has been rebuilt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Attribution {
    Unknown,
    /// An earlier version does not crash in this way.
    NewCrash,
    /// All earlier versions crash too, so a rollback would end the node.
    OldCrash,
    /// The previous version raises the exception too, and the guest has now handled the event and survived.
    OldException,
}

/// What another version needs to reach the place of a crash.
struct Reproduction<'a> {
    /// The state before the task began, or before it last woke from a sleep.
    state: Saved,
    message: Option<Event<'static>>,
    /// The outcomes of calls since then, each with the hash of its call.
    outcomes: RecordedOutcomes,
    /// The crash, if it followed an `await`. Other tasks run meanwhile, and their crashes must not count.
    later_trap: Option<&'a Trap>,
}

/// Examines the first crash of a version, after its effects were taken back.
pub(super) fn attribute<E: Environment>(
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
    if !fallbacks.pop().is_some_and(|previous| node.runner.crashes_too(&previous, &reproduction)) {
        return Ok(Attribution::NewCrash);
    }
    probation::tell_guest(node, false);
    let mark = node.core().begin_event();
    let attribution = if event.deliver(&mut node.runner.guest).is_ok() {
        probation::record(node, event.clone());
        let count = node.swapper.count_old_exception();
        reports::old_exception(node, trap, count == MAX_OLD_EXCEPTIONS);
        Attribution::OldException
    } else if node.runner.restore_instance(mark).is_err() {
        return Ok(Attribution::Unknown);
    } else if fallbacks.iter().all(|earlier| node.runner.crashes_too(earlier, &reproduction)) {
        Attribution::OldCrash
    } else {
        Attribution::NewCrash
    };
    probation::announce(node);
    Ok(attribution)
}

/// There is none if the guest does not save its state.
fn reproduction<'a, E: Environment>(
    node: &mut Node<E>,
    trap: &'a Trap,
    event: &Event<'_>,
) -> Result<Option<Reproduction<'a>>, Trap> {
    if event.wakeup().is_some() {
        return Ok(node.runner.reproduction_of_task(trap, &event.clone().into_owned()));
    }
    let Readiness::With(state) = dispatch::save(node)? else { return Ok(None) };
    let message = Some(event.clone().into_owned());
    Ok(Some(Reproduction { state, message, outcomes: RecordedOutcomes::default(), later_trap: None }))
}

impl<E: Environment> Runner<E> {
    fn reproduction_of_task<'a>(
        &mut self,
        trap: &'a Trap,
        last: &Event<'static>,
    ) -> Option<Reproduction<'a>> {
        let causes = self.causes()?;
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
        let replica = self.replay_until(first).ok()?.guest.lend_host(&mut self.guest);
        Some(Reproduction { state: self.state_of(replica).0?, message, outcomes, later_trap: Some(trap) })
    }

    fn crashes_too(&mut self, plugin: &Plugin, reproduction: &Reproduction<'_>) -> bool {
        let world = self.core().present();
        let run = |copy: &mut Instance<E>| reproduction.run(plugin, copy).err();
        let trap = self.with_reloaded(plugin, &reproduction.state, world, run).flatten();
        trap.is_some_and(|trap| reproduction.later_trap.is_none_or(|original| is_alike(&trap, original)))
    }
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

/// Closes the newest call of a copy that has a recorded outcome. Older ones may be those of the running guest.
fn take_reply<E: Environment>(
    copy: &mut Instance<E>,
    outcomes: &mut RecordedOutcomes,
) -> Option<Event<'static>> {
    let calls = &mut copy.host().core.calls;
    calls.open_calls().into_iter().rev().find_map(|(call, _)| outcomes.answer(calls, call))
}

/// An edit moves lines, so numbers do not count.
fn is_alike(one: &Trap, other: &Trap) -> bool {
    let [one, other] = [one, other].map(|trap| trap.reason.chars().filter(|it| !it.is_ascii_digit()));
    one.eq(other)
}

//! Contains a crash: takes back its event, rebuilds the instance, and stops the task that waited for the event.

use glomers_protocol::is_client;

use super::remains::WAIT_AFTER_CRASH_NS;
use super::{contained, degraded, probation, rollback};
use crate::guest::{Level, Plugin, Trap};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::swap::state::{Input, Swap, Trapped};
use crate::node::swap::{crashed, saving};
use crate::node::{Environment, Event};

/// Handles a trap. An error means that the node must end, as it does without a probation, unless it
/// contains crashes.
pub fn recover<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    Trapped { mark, trap, event }: Trapped,
) -> Result<(), Trap> {
    let undone = runner.undo_event(mark);
    if runner.contains_crashes && undone.is_ok() && swap.probation.is_none() && swap.recovery.is_none() {
        let Some(request) = contained::forget(runner, &event) else { return Err(trap) };
        return contained::undo(runner, request, trap);
    }
    let (Some(probation), Ok(())) = (&mut swap.probation, undone) else { return Err(trap) };
    let was_retried = probation.retried.take().is_some();
    runner.begin_pause();
    let rebuilt = runner.replay();
    // If the previous version fails too, a rollback would undo an edit and repair nothing. Reaching a limit
    // again would be just as slow, so such a crash is not tested.
    let mut is_old = swap.recovery.is_none() && rebuilt.is_ok() && trap.cause.is_none() && event.is_input();
    // The first crash tests the previous version, and the crash of the retry tests the earlier ones.
    let (earlier, previous) = probation.fallbacks.split_at(probation.fallbacks.len() - 1);
    for version in if was_retried { earlier } else { previous } {
        is_old = is_old && crashes_too(runner, version, &event)?;
    }
    if is_old
        && runner.contains_crashes
        && (was_retried || earlier.is_empty())
        && let Some(request) = contained::forget(runner, &event)
    {
        return contained::undo(runner, request, trap);
    }
    if is_old && !was_retried {
        // A guest that does not know of its probation survives an exception, if its SDK can.
        probation.retried = Some(trap.reason);
        probation::update_guest_flag(swap, runner);
        swap.queue.push_front(Input::Event(event));
        return Ok(());
    }
    if was_retried && rebuilt.is_ok() {
        probation::update_guest_flag(swap, runner);
    }
    if let Some(count) = swap.degradation().and(swap.recovery.as_ref()).map(|it| it.crashes + 1)
        && count.is_power_of_two()
    {
        runner.log(Level::Error, &format!("the degraded plugin has crashed {count} times: {}", trap.reason));
    }
    let recovery = swap.crash(now_ns, runner.node_index(), trap);
    if let Err(reason) = rebuilt {
        recovery.deferred.extend(Some(event).filter(Event::is_input));
        return rollback::without_instance(swap, runner, now_ns, &reason);
    }
    // A new message wakes no task.
    let work = event.wakeup().map(|_| saving::list_work(runner)).transpose()?;
    let task = work.and_then(|work| crashed::stop_task(runner, event.clone(), &work));
    recovery.background_crashes += usize::from(match (&task, &event) {
        (Some(task), _) => !task.is_of_client || task.request.is_none(),
        (None, event) => matches!(event, Event::Message { src, .. } if !is_client(src)),
    });
    if let Some(task) = task {
        recovery.abandon_at_ns.get_or_insert(now_ns + WAIT_AFTER_CRASH_NS);
        recovery.tasks.push(task);
        recovery.may_replay = true;
    } else {
        recovery.deferred.extend(Some(event).filter(Event::is_input));
    }
    if is_old {
        return degraded::begin(swap, runner, now_ns, "the previous version crashes there too", false);
    }
    if swap.degradation().is_some() {
        return degraded::limit_damage(swap, runner);
    }
    if !swap.crashed_tasks().is_empty() {
        swap.wait().schedule.give_up_at(now_ns + WAIT_AFTER_CRASH_NS);
    }
    Ok(())
}

/// Whether a copy of `previous` traps on the event too. To have the task that an event wakes, the copy must
/// repeat the recorded events.
fn crashes_too<E: Environment>(
    runner: &mut Runner<E>,
    previous: &Plugin,
    event: &Event<'_>,
) -> Result<bool, Trap> {
    let world = runner.core().present();
    let traps = |copy: &mut Instance<E>| copy.set_probation(true).is_ok() && event.deliver(copy).is_err();
    if event.wakeup().is_some() {
        let replica = rollback::is_replay_short(runner).then(|| runner.replica_in(previous).ok()).flatten();
        return Ok(replica.is_some_and(|replica| runner.with_replica(replica, world, traps).0));
    }
    match saving::snapshot(runner) {
        Ok(saved) => {
            Ok(saved.and_then(|saved| runner.with_reloaded(previous, &saved, world, traps)) == Some(true))
        }
        Err(stop) => stop.refusal().map(|_| false),
    }
}

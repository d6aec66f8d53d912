//! Contains a crash: takes back its event, rebuilds the instance, and stops the task that waited for the event.

use glomers_protocol::is_client;

use super::remains::WAIT_AFTER_CRASH_NS;
use super::{degraded, probation, rollback};
use crate::guest::{Level, Plugin, Trap};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::swap::state::{Input, Swap, Trapped};
use crate::node::swap::{crashed, saving};
use crate::node::{Environment, Event};

/// Handles a trap. An error means that the node must end, as it does without a probation.
pub fn recover<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    Trapped { mark, trap, event }: Trapped,
) -> Result<(), Trap> {
    let undone = runner.undo_event(mark);
    let (Some(probation), Ok(())) = (&mut swap.probation, undone) else { return Err(trap) };
    let is_old = std::mem::take(&mut probation.is_retrying);
    runner.begin_pause();
    let rebuilt = runner.replay();
    // If the previous version fails too, a rollback would undo an edit and repair nothing. Reaching a limit
    // again would be just as slow, so such a crash is not tested.
    let may_be_old = !is_old && swap.recovery.is_none() && rebuilt.is_ok() && trap.cause.is_none();
    if let Some(previous) = swap.fallbacks().last().filter(|_| may_be_old && event.is_input())
        && crashes_too(runner, previous, &event)?
    {
        retry(swap, runner, &trap, event);
        return Ok(());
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
        probation::update_guest_flag(swap, runner);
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

/// Queues the event again, for a guest that does not know that it is on probation. It survives an exception
/// then, if its SDK can. If it traps again, the node is degraded.
fn retry<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, trap: &Trap, event: Event<'static>) {
    let Some(probation) = &mut swap.probation else { return };
    (probation.is_retrying, probation.old_crashes) = (true, probation.old_crashes + 1);
    let is_last = probation.old_crashes == probation::MAX_OLD_CRASHES;
    let suffix = if is_last { ", and no further exception rolls it back" } else { "" };
    let text =
        format!("the previous version fails there too, so the new plugin stays{suffix}: {}", trap.reason);
    runner.log(Level::Warn, &text);
    probation::update_guest_flag(swap, runner);
    swap.queue.push_front(Input::Event(event));
}

//! Serves with a version that has crashed and cannot be rolled back, until the node gets a corrected file.
//! The swap to that file is a **correction**. It may abandon some work, but no healthy job.

use std::sync::Arc;

use super::crashed::Risk;
use super::{probation, rollback};
use crate::guest::{Level, Plugin, Saved, Trap};
use crate::node::swap::attempt::Attempt;
use crate::node::swap::handover::{self, Direction, InitialState, OnLoss};
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::{Contact, Health, Retry};
use crate::node::swap::wait::obstacle::Obstacle;
use crate::node::swap::wait::readiness::Assessment;
use crate::node::swap::wait::schedule::Occasion;
use crate::node::swap::wait::{hold, readiness};
use crate::node::swap::{recovery, reports};
use crate::node::{Environment, Node};

const KEEP_THE_FILE: &str = ". Do not restore the old file, because it may not recover the data on the disk";

/// What the crashes have done to the guest's background loops.
#[derive(Clone, Copy, Debug)]
enum Loops {
    Running,
    /// A loop has stopped, and a refresh will restart it.
    Restartable,
    Lost,
}

/// Decides whether a degraded node keeps communicating with its peers. If its background work is broken, its
/// heartbeats would only prevent a failover.
fn choose_contact(background_crashes: usize, loops: Loops) -> Contact {
    match (background_crashes, loops) {
        (0 | 1, Loops::Running | Loops::Restartable) => Contact::Talking,
        (2.., _) | (_, Loops::Lost) => Contact::Silent,
    }
}

/// Gives up the rollback, marks the node as degraded and resumes serving. If a swap has been requested, the
/// node attempts that next.
pub fn begin<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    reason: &str,
    retry: Retry,
) -> Result<(), Trap> {
    let previous = node.swapper.previous_version();
    let is_stranded = previous.is_some_and(|it| !rollback::can_have_disk(node, &it));
    declare(node, &format!("{reason}{}", if is_stranded { KEEP_THE_FILE } else { "" }), retry);
    limit_damage(node)?;
    hold::end(node, now_ns)?;
    if node.swapper.request().is_some() {
        node.swapper.restart_wait(now_ns);
    }
    Ok(())
}

/// Marks the node as degraded, and reports that unless it was degraded already.
pub fn declare<E: Environment>(node: &mut Node<E>, reason: &str, retry: Retry) {
    let trap = node.swapper.recovery_mut().failure(reason);
    if let Health::RollingBack(_) = node.swapper.health() {
        reports::degradation(node, trap.clone());
    }
    node.swapper.degrade(trap.reason, retry);
}

/// Fails the requests that crashed, and stops talking to the peers if the background work is broken.
pub fn limit_damage<E: Environment>(node: &mut Node<E>) -> Result<(), Trap> {
    let loops = loops(node)?;
    let recovery = node.swapper.recovery_mut();
    for request in recovery.deferred.drain(..).filter_map(|event| event.request()) {
        node.runner.core().interrupt_request(request, "the plugin crashed on this request");
    }
    let contact = choose_contact(recovery.background_crashes, loops);
    let degradation = node.swapper.degradation_mut();
    if (degradation.contact, contact) == (Contact::Talking, Contact::Silent) {
        degradation.contact = Contact::Silent;
        node.log(
            Level::Error,
            "the plugin crashes outside clients' requests, so the node stops talking to its peers until it \
             gets a corrected file",
        );
        let peers = serde_json::from_str(&node.runner.node_ids).unwrap_or_default();
        node.core().gate.silence(peers);
    }
    Ok(())
}

fn loops<E: Environment>(node: &mut Node<E>) -> Result<Loops, Trap> {
    if node.swapper.crashed_tasks().iter().all(|task| task.request.is_some()) {
        return Ok(Loops::Running);
    }
    // A task that a client's message started is assumed not to be a loop, unless all tasks that the guest
    // lists come from the start hook.
    let has_other_work = saving::list_work(node)?.iter().any(|work| !work.is_from_start);
    let mut in_background = node.swapper.crashed_tasks().iter().filter(|task| task.request.is_none());
    if has_other_work && in_background.all(|task| task.is_of_client) {
        return Ok(Loops::Running);
    }
    Ok(if needs_refresh(node) { Loops::Restartable } else { Loops::Lost })
}

/// Whether a degraded node should replace its guest with a new instance of the same version.
///
/// A refresh drops harmless crashed tasks, which releases their locks. It also restarts the recording.
/// Otherwise each further crash would replay more events, and a crash after the recording is full would end
/// the node.
pub fn needs_refresh<E: Environment>(node: &Node<E>) -> bool {
    let (Some(degradation), Some(size)) = (node.swapper.degradation(), node.runner.recording_size()) else {
        return false;
    };
    let tasks = node.swapper.crashed_tasks();
    if degradation.retry == Retry::WhenIdle || Risk::of(tasks) > Risk::None {
        return false;
    }
    // A guest without an SDK may keep its tasks in its state, so the next version must get their events.
    if !tasks.is_empty() && !node.runner.guest.has_handover() {
        return false;
    }
    let has_new_task = tasks.len() > degradation.tasks_at_refresh && degradation.contact == Contact::Talking;
    has_new_task || size > degradation.size_at_refresh
}

/// Attempts a refresh. If an obstacle outlasts one hold, gives up until [`needs_refresh`] is true again.
pub fn attempt_refresh<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Attempt, Trap> {
    let running = node.runner.plugin.clone();
    match readiness::assess(node, &running, occasion)? {
        Assessment::Clear(SaveOutcome::Saved(saved)) => refresh(node, &running, saved)?,
        Assessment::Clear(_) | Assessment::Obstructed(Obstacle::Lost(..)) => {}
        Assessment::Obstructed(_) if occasion >= Occasion::EndOfHold => {}
        Assessment::Obstructed(obstacle) => return Ok(Attempt::Obstructed(obstacle)),
    }
    node.swapper.degradation_mut().size_at_refresh = node.runner.recording_size().unwrap_or(0);
    node.swapper.degradation_mut().tasks_at_refresh = node.swapper.crashed_tasks().len();
    limit_damage(node)?;
    hold::end(node, now_ns)?;
    Ok(Attempt::Ended)
}

/// Replaces the guest with a new instance of the same version, if that is safe. Silenced peers stay silenced.
fn refresh<E: Environment>(node: &mut Node<E>, running: &Plugin, saved: Saved) -> Result<(), Trap> {
    let (silenced, before) = (node.core().gate.silenced().clone(), node.core().outbox.mark());
    if recovery::has_half_update(node)? {
        return Ok(());
    }
    let initial = InitialState::Saved(Arc::new(saved));
    if handover::hand_over(node, running, initial, Direction::Forward, OnLoss::Refuse).is_err() {
        return Ok(());
    }
    let core = node.core();
    let sent = core.outbox.split_off(before);
    core.outbox.append(&sent, |dest| !silenced.contains(dest));
    core.gate.silence(silenced);
    // The new recording starts from a state that this version saved, so a rollback cannot treat it as the
    // previous version's own.
    node.history.baseline = None;
    node.runner.log_pause(node.history.paused_ns, "to reload the plugin that crashed");
    probation::update_guest_flag(node);
    node.swapper.recovery_mut().tasks.clear();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_loop_or_a_second_background_crash_silences_a_node() {
        for row @ (background_crashes, loops, expected) in [
            (0, Loops::Running, Contact::Talking),
            (1, Loops::Running, Contact::Talking),
            (1, Loops::Restartable, Contact::Talking),
            (1, Loops::Lost, Contact::Silent),
            (2, Loops::Running, Contact::Silent),
            (2, Loops::Restartable, Contact::Silent),
        ] {
            assert_eq!(choose_contact(background_crashes, loops), expected, "{row:?}");
        }
    }
}

//! Finds the unfinished work that a swap would end although `save` is ready: open calls, retries and tasks.
//!
//! Each is harmless if the next instance takes it over. Finding that out costs a `load`, so the node
//! remembers a negative result and then only watches for that work to end.

use std::fmt;

use glomers_protocol::quote;

use super::schedule::{MAX_WAIT_NS, Occasion};
use super::{handover, probes, recovery};
use crate::guest::{Guest, Plugin, Saved, Task, Trap};
use crate::node::calls::Identity;
use crate::node::swap::saving;
use crate::node::task_names::summarize;
use crate::node::{Core, Environment, Event, Node};

const START_HOOK: &str = "start that work in the start hook, which also runs after a swap";

/// Why the guest cannot be replaced yet.
pub(super) enum Obstacle {
    /// The guest's `save` reports that it is busy.
    Busy,
    /// Calls are open that the next version would ignore. The text names their destinations.
    Calls(String),
    /// A call to this destination has failed, and the next version would not repeat it.
    Retry(String),
    /// The next version would not start these tasks again.
    Tasks(String),
    /// Timers are pending that the next version would neither take over nor replace.
    Timers,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Busy => write!(f, "was still busy after {} s", MAX_WAIT_NS / 1_000_000_000),
            Obstacle::Calls(destinations) => write!(f, "is still waiting for {destinations}"),
            Obstacle::Retry(dest) => {
                write!(f, "may be about to retry a failed call to {dest}, which is not in its saved state")
            }
            Obstacle::Tasks(names) => {
                write!(f, "has background work that would not come back: {names}; {START_HOOK}")
            }
            Obstacle::Timers => {
                write!(f, "has background work that waits for a timer and would not come back; {START_HOOK}")
            }
        }
    }
}

/// What the probes of one swap have found out about the next version.
#[derive(Default)]
pub(super) struct Findings {
    /// Whether the next version may ignore open calls. Once this is set, they are not probed again before the
    /// deadline.
    ignores_calls: bool,
    /// Whether the next version drops the pending timers.
    pub drops_timers: bool,
    /// The hash of a failed call that a new instance would not retry.
    unrepeated: Option<u64>,
    /// The number of tasks that a new instance starts, if that is fewer than are running.
    restarted_tasks: Option<usize>,
}

/// Returns an obstacle that is known without calling `save`. Open calls are let through to a probe at the end
/// of the first window, and again at the deadline.
pub(super) fn obstacle_before_save<E: Environment>(
    node: &mut Node<E>,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let Findings { ignores_calls, drops_timers, unrepeated, restarted_tasks } =
        node.swapper.old_mut().findings;
    if drops_timers && node.core().calls.has_timers() {
        return Ok(Some(Obstacle::Timers));
    }
    if let Some(restarted) = restarted_tasks {
        let tasks = tasks(node)?;
        if let Some(names) = names_of(&tasks).filter(|_| tasks.len() > restarted) {
            return Ok(Some(Obstacle::Tasks(names)));
        }
    }
    let may_probe = occasion == Occasion::Deadline || occasion == Occasion::EndOfWindow && !ignores_calls;
    let retry = expected_retries(node).into_iter().find(|call| Some(call.digest) == unrepeated);
    Ok(calls_obstacle(node).or(retry.map(|call| retry_obstacle(node, call))).filter(|_| !may_probe))
}

/// The work that `plugin` would not take over with this state.
pub(super) fn obstacle_after_save<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    saved: &Saved,
) -> Result<Option<Obstacle>, Trap> {
    if let Some(obstacle) = calls_obstacle(node) {
        node.swapper.old_mut().findings.ignores_calls = true;
        if !probes::takes_over_calls(&mut node.runner, node.history.rules, plugin, saved) {
            return Ok(Some(obstacle));
        }
    }
    if let Some(obstacle) = lost_tasks(node, plugin, saved)? {
        return Ok(Some(obstacle));
    }
    // Probe the running version, because a new one may change its messages. If the running version repeats
    // the calls after `load`, their data is in the state.
    let (retries, running) = (expected_retries(node), node.runner.plugin.clone());
    let unrepeated = if retries.is_empty() {
        None
    } else {
        probes::first_unrepeated(&mut node.runner, node.history.rules, &running, saved, retries)
    };
    node.swapper.old_mut().findings.unrepeated = unrepeated.map(|call| call.digest);
    Ok(unrepeated.map(|call| retry_obstacle(node, call)))
}

/// Returns an obstacle if both versions start fewer tasks after `load` than are running. If only the new
/// version does, it drops them on purpose.
fn lost_tasks<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    saved: &Saved,
) -> Result<Option<Obstacle>, Trap> {
    let tasks = tasks(node)?;
    let Some(names) = names_of(&tasks) else { return Ok(None) };
    let mut restarted = 0;
    for version in [&node.runner.plugin.clone(), plugin] {
        // A failed `load` is not an obstacle here, because the handover will report it.
        let count = handover::with_temporary(
            &mut node.runner,
            node.history.rules,
            version,
            Some(saved),
            |instance| Some(instance.tasks().ok()?.len()),
        );
        restarted = restarted.max(count.unwrap_or(usize::MAX));
        if restarted >= tasks.len() {
            return Ok(None);
        }
    }
    node.swapper.old_mut().findings.restarted_tasks = Some(restarted);
    wait_only_for_timers(node);
    Ok(Some(Obstacle::Tasks(names)))
}

/// Background work may never end, so clients wait only until each pending timer has fired once.
pub(super) fn wait_only_for_timers<E: Environment>(node: &mut Node<E>) {
    let now_ns = node.core().now_ns;
    let last_timer_ns = node.core().calls.last_timer_ns().unwrap_or(now_ns);
    node.swapper.old_mut().schedule.wait_only_until(now_ns, last_timer_ns);
}

/// Describes an obstacle, with the tasks that keep `save` busy.
pub(super) fn describe<E: Environment>(node: &mut Node<E>, obstacle: &Obstacle) -> Result<String, Trap> {
    let names =
        if matches!(obstacle, Obstacle::Busy | Obstacle::Calls(_)) { names_of(&tasks(node)?) } else { None };
    Ok(match (names, obstacle) {
        (Some(names), Obstacle::Busy) => {
            format!("{obstacle} with {names}; if that never ends, {START_HOOK}")
        }
        (Some(names), _) => format!("{obstacle}, in {names}"),
        (None, _) => obstacle.to_string(),
    })
}

pub(super) fn calls_obstacle<E: Environment>(node: &mut Node<E>) -> Option<Obstacle> {
    node.core().calls.describe(|_| true).map(Obstacle::Calls)
}

fn expected_retries<E: Environment>(node: &mut Node<E>) -> Vec<Identity> {
    let has_crashed_timer = recovery::waits_for_deferred_timer(node);
    let Core { calls, now_ns, .. } = node.runner.core();
    // While a timer is overdue, use its deadline as the current time, because the guest has had no chance to
    // retry since.
    let guest_ns = calls.first_timer_ns().or(has_crashed_timer.then_some(*now_ns)).map(|it| it.min(*now_ns));
    guest_ns.map_or(Vec::new(), |guest_ns| node.swapper.old_mut().backoffs.expected(guest_ns).collect())
}

fn retry_obstacle<E: Environment>(node: &mut Node<E>, call: Identity) -> Obstacle {
    Obstacle::Retry(quote(node.core().calls.destination(call)))
}

fn tasks<E: Environment>(node: &mut Node<E>) -> Result<Vec<Task>, Trap> {
    saving::list(node, Event::ListTasks, Guest::tasks)
}

/// Names the tasks that are not from the start hook, if there are any.
fn names_of(tasks: &[Task]) -> Option<String> {
    summarize(tasks.iter().filter(|task| !task.is_from_start).map(|task| &*task.name))
}

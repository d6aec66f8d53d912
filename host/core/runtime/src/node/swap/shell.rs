//! What `host shell` needs from a simulated node: swaps that edit the state, and the reasons for failures.

use std::sync::Arc;

use super::handover::comparison::losses;
use super::saving;
use crate::guest::{Guest, Plugin, Saved, Trap};
use crate::node::runner::Runner;
use crate::node::runner::copies::snapshot;
use crate::node::runner::startup::Step;
use crate::node::task_names::summarize;
use crate::node::{Environment, Node};

/// Returns what the new version saves after it has loaded a state, or after `init`. It returns `None` if that
/// version fails, or reports a loss.
pub type Reload<'a> = dyn FnMut(Option<&Saved>) -> Option<Saved> + 'a;

/// Replaces the state that a swap hands over, or refuses the swap.
pub type StateEditor = Arc<dyn Fn(Saved, &mut Reload<'_>) -> Result<Saved, String> + Send + Sync>;

pub(super) fn reload<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    saved: Option<&Saved>,
) -> Option<Saved> {
    let world = runner.core().present();
    let Some(saved) = saved else {
        return runner.with_instance(plugin, world, |runner, instance| {
            runner.run_step(instance, &Step::Init, None).ok().and_then(|()| snapshot(instance))
        });
    };
    runner.with_reloaded(plugin, saved, world, |_| ())?;
    runner.restored_state(plugin, saved, true).or_else(|| runner.restored_state(plugin, saved, false))
}

/// Whether one JSON text has all the data of an earlier one, by the rules of a swap.
pub fn keeps_data(before: &str, after: &str) -> bool {
    losses(before.as_bytes(), after.as_bytes()).is_some_and(|losses| losses.is_empty())
}

/// Whether the last requested version has failed to take the state over.
pub fn has_rejected_state<E: Environment>(node: &Node<E>) -> bool {
    node.swapper.reports.has_rejected_state
}

/// Names the handlers that have not ended, if there are any.
pub fn open_handlers<E: Environment>(node: &mut Node<E>) -> Result<Option<String>, Trap> {
    let work = node.runner.observe(Guest::work).map_or_else(|| saving::list_work(node), Ok)?;
    Ok(summarize(work.iter().filter(|work| work.request.is_some()).map(|work| &*work.name)))
}

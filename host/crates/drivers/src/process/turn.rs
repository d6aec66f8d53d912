//! A node's work between messages: it completes disk syncs, fires timers, and swaps its plugin.

use glomers_runtime::guest::Trap;
use glomers_runtime::node::{Environment, Node, refuse_swap};

use super::disk::Stored;
use super::environment::Process;
use super::reload::Reload;

/// A description of what the node was doing, and the trap that ended its plugin.
pub(crate) type Fatal = (String, Trap);

/// Switches to a new version of the plugin, or logs why it cannot.
pub(crate) fn swap(node: &mut Node<Process>, reload: &Reload) -> Result<(), Fatal> {
    let plugin = match reload.take() {
        None => return Ok(()),
        Some(Ok(plugin)) => plugin,
        Some(Err(error)) => {
            refuse_swap(node, format!("{error:#}"));
            return Ok(());
        }
    };
    let now_ns = node.environment().now_ns();
    node.swap(now_ns, &plugin, reload.otherwise).map_err(|trap| ("during a hot swap".to_owned(), trap))
}

/// Reports completed disk syncs to the node. A disk failure ends the node.
pub(crate) fn finish_syncs(node: &mut Node<Process>) -> Result<(), Fatal> {
    let while_syncing = |trap| ("after a disk sync".to_owned(), trap);
    while let Some(done) = node.environment().stored().and_then(Stored::take_done) {
        let call = done
            .map_err(|error| {
                Trap::new(format!(
                    "disk failure: {error}; free some space or repair the disk, then restart the node"
                ))
            })
            .map_err(while_syncing)?;
        let now_ns = node.environment().now_ns();
        node.synced(now_ns, call).map_err(while_syncing)?;
    }
    Ok(())
}

/// Fires the timers and timeouts that are due.
pub(crate) fn fire(node: &mut Node<Process>) -> Result<(), Fatal> {
    if node.next_alarm_ns().is_none() {
        return Ok(());
    }
    let now_ns = node.environment().now_ns();
    node.fire(now_ns).map_err(|trap| ("on a timer".to_owned(), trap))
}

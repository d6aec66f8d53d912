//! A node's work between messages: it completes disk syncs, fires timers, and swaps its plugin.

use glomers_runtime::guest::{Level, Origin, Trap};
use glomers_runtime::node::{Environment, Node, is_start_refused};

use super::disk::FileDisk;
use super::environment::{Process, file_disk};
use super::fallback;
use super::reload::{Reload, Version};

/// A description of what the node was doing, and the trap that ended its plugin.
pub type Fatal = (String, Trap);

/// Switches to a new version of the plugin, or logs why it cannot.
pub fn swap(
    node: &mut Node<Process>,
    reload: &Reload,
    Version { plugin, options }: Version,
) -> Result<(), Fatal> {
    match plugin {
        Ok((plugin, contents)) => {
            if let Some(files) = reload.files().as_mut().filter(|_| !options.is_check) {
                files.add(node, contents);
            }
            let now_ns = node.environment().now_ns();
            let swapped = node.swap_with(now_ns, &plugin, reload.otherwise, options);
            swapped.map_err(|trap| ("during a hot swap".to_owned(), trap))?;
            fallback::record(node, reload);
        }
        Err(error) => node.refuse_swap(format!("{error:#}")),
    }
    Ok(())
}

/// Reports completed disk syncs to the node. A disk failure ends the node.
pub fn finish_syncs(node: &mut Node<Process>) -> Result<(), Fatal> {
    let while_syncing = |trap| ("after a disk sync".to_owned(), trap);
    while let Some(done) = file_disk(node.environment()).and_then(FileDisk::take_done) {
        let call = done.map_err(|error| while_syncing(Trap::new(format!("disk failure: {error}"))))?;
        let now_ns = node.environment().now_ns();
        node.synced(now_ns, call).map_err(while_syncing)?;
    }
    Ok(())
}

/// Fires the timers and timeouts that are due.
pub fn fire(node: &mut Node<Process>) -> Result<(), Fatal> {
    if node.next_alarm_ns().is_none() {
        return Ok(());
    }
    let now_ns = node.environment().now_ns();
    node.fire(now_ns).map_err(|trap| ("on a timer".to_owned(), trap))
}

/// Logs why the node with this name has ended.
pub fn report_fatal(node: &mut Node<Process>, name: &str, (occasion, trap): &Fatal) {
    if is_start_refused(node) {
        node.environment().log(name, Level::Error, Origin::Host, &format!("the start was refused: {trap}"));
    } else {
        node.environment().report(name, occasion, trap);
    }
}

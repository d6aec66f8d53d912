//! Finds out at startup whether a plugin can be swapped with its state.
//!
//! Most SDKs export `migrate` in every plugin, and fail in `save` if the plugin has no support, so the
//! exports are not enough to decide. This module starts an isolated temporary node, and swaps it to the same
//! plugin.

use std::time::Duration;

use glomers_protocol::Envelope;
use glomers_runtime::guest::{Level, Origin, Plugin};
use glomers_runtime::node::disk::{Disk, Memory};
use glomers_runtime::node::{Environment, Node, Otherwise, SwapEvent, Timeouts};
use glomers_stdio::process::Options;

const INIT: &str = r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}"#;

/// Returns a function for any thread, which logs a warning if a swap would fail or lose the state.
pub(super) fn trial_swap(plugin: &Plugin, options: &Options) -> impl FnOnce() + Send + use<> {
    let (&Options { limits, timeouts, log, .. }, otherwise) = (options, options.reload.otherwise);
    let (plugin, settings, disk) = (plugin.clone(), options.settings.clone(), options.data.limits);
    let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..timeouts };
    move || {
        let environment = Isolated { disk: Memory::new(disk), random: 0 };
        let node = Node::new(&plugin, environment, limits, timeouts, settings);
        let Some(reason) = node.ok().and_then(|node| obstacle(&plugin, node)) else { return };
        let text = match otherwise {
            Otherwise::Refuse => &format!("--watch cannot swap this plugin with its state: {reason}"),
            Otherwise::StartCold => {
                "this plugin cannot be swapped with its state, so each swap will start with empty state"
            }
        };
        log.write("", Level::Warn, Origin::Host, text);
    }
}

/// Returns the reason why a swap would fail. Returns `None` if the trial swap succeeds, or is inconclusive
/// because the plugin does not start or is still busy.
fn obstacle(plugin: &Plugin, mut node: Node<Isolated>) -> Option<String> {
    if !plugin.can_migrate() {
        return Some(
            "it does not export `migrate`; pass --swap-fresh to swap anyway, but that discards the state"
                .to_owned(),
        );
    }
    node.receive(0, &Envelope::new("c0", "n1", INIT).ok()?).ok()?;
    match node.swap(0, plugin, Otherwise::Refuse) {
        Ok(()) => match node.take_swap_event()? {
            SwapEvent::Refused(reason) => Some(reason),
            _ => None,
        },
        Err(trap) => Some(format!("it crashed while saving its state: {trap}")),
    }
}

struct Isolated {
    disk: Memory,
    random: u64,
}

impl Environment for Isolated {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        // Go's runtime takes zero for a broken clock.
        1_000_000_000
    }

    fn random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.random
    }

    fn log(&mut self, _node: &str, _level: Level, _origin: Origin, _text: &str) {}

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }
}

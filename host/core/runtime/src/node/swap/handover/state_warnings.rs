//! Asks a guest which values of its state a swap cannot keep. It names them in an error of
//! `handover.snapshot`, or in the `warning` entries of `variables.report`.

use glomers_protocol::excerpt;
use serde::Deserialize;

use crate::node::{Environment, Node, Phase};

const MAX_WARNINGS: usize = 16;
const MAX_WARNING_CHARS: usize = 2000;

/// The errors of the Go, JavaScript and Python SDKs if a plugin declares no state. These SDKs export
/// `migrate` regardless, and the interface has no other way to report that.
const NO_STATE: [&str; 3] = [
    "the plugin does not call Node.Migrate",
    "the plugin does not call node.migrate",
    "the plugin has no node.on_save",
];

/// Saves the node's state, and describes what a swap would lose. The node must not run afterwards, because
/// these calls are not recorded, and may trap.
pub fn final_state_warnings<E: Environment>(node: &mut Node<E>) -> Vec<String> {
    if matches!(node.phase, Phase::Waiting(_)) || !node.runner.guest.can_migrate() {
        return Vec::new();
    }
    let unsavable =
        |reason: &str| vec![format!("a hot swap would fail: {}", excerpt(reason, MAX_WARNING_CHARS))];
    let world = node.core().present();
    node.runner.isolated(world, |runner| match runner.guest.snapshot() {
        Ok(Ok(_)) => in_report(&runner.guest.variables().ok().flatten().unwrap_or_default()),
        Ok(Err(reason)) if NO_STATE.iter().any(|text| reason.contains(text)) => Vec::new(),
        Ok(Err(reason)) => unsavable(&reason),
        Err(trap) => unsavable(&format!("`save` crashed: {}", trap.reason)),
    })
}

/// The warnings in a result of `variables.report`.
pub(super) fn in_report(report: &str) -> Vec<String> {
    #[derive(Deserialize)]
    struct Entry {
        warning: Option<String>,
    }
    let entries: Vec<Entry> = serde_json::from_str(report).unwrap_or_default();
    let warnings = entries.into_iter().filter_map(|entry| entry.warning).take(MAX_WARNINGS);
    warnings.map(|text| excerpt(&text, MAX_WARNING_CHARS)).collect()
}

//! What has happened to each node's process and plugin. A [fault](crate::nemesis::Span) is only a request: a
//! node that is down does not crash again, and a swap can wait, be refused or never happen.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::inspection::turns::Cause;

/// A change in the life of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The time of the change, in nanoseconds on the run's clock.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// The node's index in the cluster.
    pub node: usize,
    /// What happened.
    pub kind: Kind,
    /// The event that the node was handling, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// The name of the plugin that the node runs afterwards, or that it has refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plugin: Option<String>,
    /// The description of a swap, or the reason for a refusal or a crash.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
}

/// The kinds of [`Change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A fault stopped the node, or a server gave up joining its cluster.
    Kill,
    /// The node crashed by itself.
    Death,
    /// The node started again.
    Restart,
    /// Another plugin took over.
    Swap,
    /// A swap was refused.
    Refusal,
    /// A new plugin crashed, and the previous one took over again.
    Rollback,
    /// A new plugin crashed, and the node did not roll back.
    Degradation,
}

impl Change {
    /// A change without a cause, a plugin or a text.
    pub fn new(time_ns: u64, node: usize, kind: Kind) -> Change {
        Change { time_ns, node, kind, cause: None, plugin: None, text: String::new() }
    }
}

/// A plugin's name without its directory and extension.
pub(crate) fn short_name(plugin: &str) -> String {
    let name = Path::new(plugin).file_name().and_then(|name| name.to_str());
    name.unwrap_or(plugin).trim_end_matches(".wasm").to_owned()
}

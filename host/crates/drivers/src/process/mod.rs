//! What every node in a process of its own has, whichever way its messages come: the operating system's clock, a disk in a
//! file, a log, new versions of its plugin, an end by signal. The drivers `stdio` and `cluster` bring the messages.

mod disk;
mod environment;
mod rehearsal;
mod reload;
mod stop;
mod subprocess;
mod turn;
mod wake;
mod watch;

use crate::guest::{Limits, Plugin};
use crate::node::{Node, Protection, Timeouts, new_node};

pub use self::disk::has_disk;
pub use self::environment::{Data, Log, LogFormat, Process};
pub use self::rehearsal::warn_unless_swappable;
pub use self::reload::{Load, Reload};
pub(crate) use self::stop::Stop;
pub(crate) use self::turn::{Fatal, finish_syncs, fire, swap};
pub(crate) use self::watch::anchored;

/// How a node is run.
pub struct Options {
    /// Bounds on the guest.
    pub limits: Limits,
    /// How long to wait for what.
    pub timeouts: Timeouts,
    /// Settings for the plugin.
    pub settings: Vec<(String, String)>,
    /// Where the node's disk is.
    pub data: Data,
    /// What is logged.
    pub log: Log,
    /// New versions of the plugin, for the node to switch to while it runs.
    pub reload: Reload,
}

/// How a node ended.
#[derive(Debug)]
pub enum End {
    /// End of input, a signal, or nobody reads its output any more.
    Finished,
    /// The plugin died. It has been reported on standard error.
    Trapped,
}

/// A node that waits for `init`; none if its plugin died, which has been reported.
pub(crate) fn start(plugin: &Plugin, options: Options) -> Option<(Node<Process>, Reload)> {
    let process = Process::new(options.log, options.data);
    let protection = Protection::Subprocess(subprocess::run);
    match new_node(plugin, process, options.limits, options.timeouts, options.settings, protection) {
        Ok(node) => Some((node, options.reload)),
        Err(trap) => {
            Process::new(options.log, Data::default()).report("", "during startup", &trap);
            None
        }
    }
}

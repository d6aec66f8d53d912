//! What any driver needs to run a node in its own process: the system clock, a file-backed disk, the log,
//! plugin reloading and signal handling. This crate's event loop and the NATS driver each add a transport.

mod copy;
mod disk;
mod environment;
pub mod fallback;
mod reload;
mod stop;
mod subprocess;
mod turn;
mod wake;
mod watch;

use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{CopyMethod, Node, Timeouts, new_node, require_restartable, running_plugin};

pub use self::disk::{FileDisk, TrackedDisk, create_disk, has_disk};
pub use self::environment::{Data, Formats, Log, LogFormat, Process, file_disk};
pub use self::reload::{
    Load, Reload, Version, hold_reload_signals, request_reload, take_version, version_ready,
};
pub(crate) use self::stop::READER_CLOSED;
pub use self::stop::Stop;
pub use self::turn::{Fatal, finish_syncs, fire, report_fatal, swap};
pub use self::watch::anchored;

/// How a node is run.
pub struct Options {
    /// The guest's resource limits.
    pub limits: Limits,
    /// The timeouts for cluster startup and for client requests.
    pub timeouts: Timeouts,
    /// Settings for the plugin.
    pub settings: Vec<(String, String)>,
    /// The location and the size limits of the node's disk.
    pub data: Data,
    /// The logging options.
    pub log: Log,
    /// New versions of the plugin, for the node to switch to while it runs.
    pub reload: Reload,
}

/// How a node ended.
#[derive(Debug)]
pub enum End {
    /// The input ended, a signal arrived, or the reader closed the output.
    Finished,
    /// The plugin trapped. The reason has been logged to standard error.
    Trapped,
}

/// Makes a write beyond the process's file size limit fail, instead of killing the process.
pub fn survive_file_size_limit() -> std::io::Result<()> {
    signal_hook::flag::register(signal_hook::consts::SIGXFSZ, std::sync::Arc::default()).map(drop)
}

/// Replaces a node that has crashed with one that waits for `init`, and has the same version and disk. Returns
/// false if the disk or the plugin has failed.
pub fn restart(node: &mut Node<Process>, options: &Options) -> bool {
    // After a real restart, all that the plugin can read is durable.
    if file_disk(node.environment()).is_some_and(|disk| !disk.flush()) {
        return false;
    }
    let process = std::mem::replace(node.environment(), Process::new(options.log, Data::default()));
    start(&running_plugin(node), options, process).map(|new| *node = new).is_some()
}

/// Creates a node that waits for `init`. If the plugin traps during startup, reports the trap and returns
/// `None`.
pub fn start(plugin: &Plugin, options: &Options, process: Process) -> Option<Node<Process>> {
    let has_directory = options.data.directory.is_some();
    options.reload.files().take_if(|_| !has_directory);
    options.reload.log_changes(options.log);

    let copy_method = CopyMethod::Subprocess(subprocess::SUBPROCESS);
    match new_node(plugin, process, options.limits, options.timeouts, options.settings.clone(), copy_method) {
        Ok(mut node) => {
            if has_directory {
                require_restartable(&mut node);
            }
            Some(node)
        }
        Err(trap) => {
            Process::new(options.log, Data::default()).report("", "during startup", &trap);
            None
        }
    }
}

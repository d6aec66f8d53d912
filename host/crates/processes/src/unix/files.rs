//! The limit on open file descriptors, which bounds the number of nodes.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The file descriptors reserved for each node.
const FILES_PER_NODE: u64 = 8;

/// The file descriptors reserved for the rest of the host.
const RESERVED_FILES: u64 = 128;

/// Raises the soft limit on open files, often 1024 by default, to suffice for `nodes` nodes. It raises the
/// limit no further, because nodes inherit it, and some programs iterate over every possible descriptor.
pub(super) fn allow(nodes: u64) {
    let needed = RESERVED_FILES + FILES_PER_NODE * nodes;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < needed) {
        let current = maximum.map_or(needed, |maximum| maximum.min(needed));
        // If this fails, the error surfaces when a node cannot be started.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(current), maximum });
    }
}

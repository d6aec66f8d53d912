//! How many files the bench may open. Each node takes some.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// What a node takes.
const OF_A_NODE: u64 = 8;

/// What everything else takes.
const OTHERS: u64 = 128;

/// How many nodes the system allows at once; none if it does not mind.
pub fn most_nodes() -> Option<u64> {
    getrlimit(Resource::Nofile).maximum.map(|files| files.saturating_sub(OTHERS) / OF_A_NODE)
}

/// Has the system let this process open what so many nodes take. Most systems allow 1024 files at first, and more when asked.
/// No more than that is asked for: nodes inherit it, and there are programs that look at every file they might have.
pub(super) fn allow(nodes: u64) {
    let needed = OTHERS + OF_A_NODE * nodes;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < needed) {
        let current = maximum.map_or(needed, |maximum| maximum.min(needed));
        // If that is refused, starting a node says so.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(current), maximum });
    }
}

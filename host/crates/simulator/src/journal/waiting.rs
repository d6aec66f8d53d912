//! What a node was waiting for when its run ended, which its messages do not show.

/// The state of a live node at the end of a run in which a request timed out.
#[derive(Debug)]
pub(crate) struct Waiting {
    /// Whether it is known to have no timer, so that only a message could make it continue.
    pub is_idle: bool,
    /// Whether its plugin made a reply that the host dropped, because the request had timed out.
    pub has_replied_late: bool,
    /// How long it may have waited for a processor before it handled a message.
    pub max_delay_ns: u64,
    /// As [`Cluster::blocked_tasks`](crate::cluster::Cluster::blocked_tasks) returns them.
    pub tasks: Vec<(String, Vec<String>)>,
}

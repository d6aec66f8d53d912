//! What a driver supplies to a node: clocks, random numbers, a log, a disk and timeouts.

use std::collections::BTreeSet;
use std::time::Duration;

use super::core::disk_format::DiskFormat;
use super::disk::Disk;
use crate::guest::{Assertion, Level, Origin};

/// The clocks, random numbers, log and disk that a driver provides to a node.
pub trait Environment: 'static {
    /// The node's monotonic clock, in nanoseconds from an arbitrary origin.
    fn now_ns(&mut self) -> u64;
    /// The node's wall clock, in nanoseconds since 1970-01-01 UTC.
    fn wall_clock_ns(&mut self) -> u64;
    /// 64 random bits.
    fn random(&mut self) -> u64;
    /// Writes a log line. `node` is empty before `init`.
    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str);
    /// The disk of the node with this name. Returns a one-line error if it cannot be opened. By default there
    /// is no disk.
    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Err("its environment does not provide one".to_owned())
    }
    /// Whether the node's disk can hold data. If not, the node opens it only when its plugin uses it.
    fn may_have_data(&mut self, _node: &str) -> bool {
        true
    }
    /// The formats that the key-value services hold as far as this process knows, including those of the writes
    /// that it has taken from the outbox. It must do no I/O, because forked copies call it too.
    fn service_formats(&mut self) -> BTreeSet<u32> {
        BTreeSet::new()
    }
    /// The format of a [version](crate::guest::Plugin::version), if the driver records formats in the services.
    /// It must do no I/O either.
    fn format_of(&mut self, _version: [u8; 32]) -> Option<DiskFormat> {
        None
    }
    /// Whether the operator has given this name to a service outside the cluster. A call to it counts as a write.
    fn is_outside_service(&mut self, _name: &str) -> bool {
        false
    }
    /// Whether a crash should fail only its request. The node then records its first events, to undo a crash. It
    /// still ends if it cannot.
    fn contains_crashes(&mut self) -> bool {
        false
    }
    /// Receives an assertion that the guest declared or checked. The default only logs a failed assertion as
    /// an error.
    fn assert(&mut self, node: &str, assertion: &Assertion<'_>) {
        if assertion.is_broken() {
            self.log(node, Level::Error, Origin::Plugin, &format!("assertion failed: {assertion}"));
        }
    }
    /// Receives the body of a `declare` message to [`OPERATOR`](super::OPERATOR). Only the simulator uses it.
    fn declare(&mut self, _body: &str) {}
}

/// How long a node waits for the cluster to start, and how long clients wait for the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The longest time after `init` that a node delays its messages to other nodes and services. The first
    /// message other than `init` ends the wait, because it shows that the cluster is up. Zero disables
    /// the wait.
    pub cluster_wait: Duration,
    /// How long a client waits for a reply. After that, its request expires. Zero means no limit.
    pub request_timeout: Duration,
}

impl Default for Timeouts {
    /// Maelstrom gives nodes 10 s to reply to `init` (spec §4.1); by then all nodes are up or the test is
    /// aborted. Its clients wait 5 s for a reply (spec §6.3), and a later reply is fatal to the node that
    /// sends it (spec §19.2). The request timeout is 100 ms shorter, to allow for the time in transit.
    fn default() -> Timeouts {
        Timeouts { cluster_wait: Duration::from_secs(10), request_timeout: Duration::from_millis(4900) }
    }
}

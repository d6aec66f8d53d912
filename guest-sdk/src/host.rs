//! The imports of `wit/node.wit` as a trait, except for `assert`, which works without a node. `wasm`
//! implements the trait with the real imports, and `testing` implements it in memory. The rest of this crate
//! depends only on the trait.

use std::fmt;

use crate::error::{Error, Result};
use crate::settings::Settings;

/// Identifies one outstanding call. Unique for the life of a node.
pub type CallId = u64;

/// Identifies one timer. Unique for the life of a node.
pub type TimerId = u64;

/// Identifies one request that expects a reply. Unique for the life of a node.
pub type RequestId = u64;

/// The outcome of a call: the reply's JSON (a body, a value or a timestamp), or an error.
pub type Outcome = Result<String>;

/// The severity of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// A detailed record of each step.
    Trace,
    /// Details for debugging.
    Debug,
    /// A notable event in normal operation.
    Info,
    /// An unexpected event that the node can tolerate.
    Warn,
    /// A failure.
    Error,
}

/// A key-value service, by the consistency it gives (spec §8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Store {
    /// `lin-kv`: every operation sees all that completed before it began.
    Linearizable,
    /// `seq-kv`: a read may be stale, but never goes backwards for one node. Writing a value that is new to
    /// the store brings the writer up to date.
    Sequential,
    /// `lww-kv`: last write wins; updates can be lost.
    LastWriteWins,
}

/// An asynchronous operation: a request to a node, or an operation on a service. Bodies, keys and values are
/// JSON.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// A request to a node, a client or a service. Outcome: the body of the reply.
    Request {
        /// The destination.
        dest: String,
        /// The body, an object.
        body: String,
    },
    /// Reads a key. Outcome: its value.
    Read {
        /// The service to read from.
        store: Store,
        /// The key to read.
        key: String,
    },
    /// Sets a key. Outcome: `null`.
    Write {
        /// The service to write to.
        store: Store,
        /// The key to set.
        key: String,
        /// The key's new value.
        value: String,
    },
    /// Sets a key if it has the expected value. Outcome: `null`.
    Cas {
        /// The service that holds the key.
        store: Store,
        /// The key to compare and set.
        key: String,
        /// The expected value.
        from: String,
        /// The key's new value.
        to: String,
        /// Whether a missing key is created with the new value.
        create: bool,
    },
    /// Asks `lin-tso` for the next timestamp. Outcome: an integer.
    Timestamp,
}

/// The configuration that a node receives when it starts.
#[derive(Clone, Debug)]
pub struct Context {
    /// This node's name.
    pub node_id: String,
    /// All nodes of the cluster, this one included, in the same order on every node.
    pub node_ids: Vec<String>,
    /// The plugin's settings (`--set key=value`).
    pub settings: Settings,
}

impl Context {
    /// This node's index in [`node_ids`](Self::node_ids), counted from 0.
    pub fn index(&self) -> usize {
        self.node_ids.iter().take_while(|name| **name != self.node_id).count()
    }
}

/// A received message, before its body is parsed.
#[derive(Clone, Debug)]
pub struct Incoming {
    /// The sender's name.
    pub src: String,
    /// The request's ID, if the sender expects a reply.
    pub request: Option<RequestId>,
    /// The body, an object, as the sender wrote it.
    pub body: String,
}

/// Why a disk operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// The write would exceed the disk's capacity. Nothing was written.
    Full,
    /// A key or a value is longer than the host allows. Nothing was written.
    TooLarge,
    /// The stored value is unreadable. Writing the key again repairs it.
    Unreadable,
    /// The stored value does not have the expected format. Another version of the plugin may have written it.
    Unexpected(String),
}

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskError::Full => f.write_str("the disk is full"),
            DiskError::TooLarge => f.write_str("the value is too large for the disk"),
            DiskError::Unreadable => f.write_str("the stored value is unreadable"),
            DiskError::Unexpected(reason) => write!(f, "unexpected data on the disk: {reason}"),
        }
    }
}

impl std::error::Error for DiskError {}

/// A key on a disk, with its value.
pub type Entry = (Vec<u8>, Vec<u8>);

/// A change of one key: its new value, or none to remove it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);

/// The effects a node can cause. Nothing blocks; an outcome arrives later, through
/// [`Instance::on_reply`](crate::Instance::on_reply) or [`Instance::on_timer`](crate::Instance::on_timer).
pub trait Host: Send + Sync + 'static {
    /// Sends a message that expects no reply. `body` must be a JSON object.
    fn send(&self, dest: &str, body: &str);

    /// Replies to a request. `body` must be a JSON object.
    fn reply(&self, to: RequestId, body: &str);

    /// Replies to a request with an error.
    fn fail(&self, to: RequestId, error: &Error);

    /// Starts an operation, which gets exactly one outcome. Without a reply in `timeout_ms` milliseconds,
    /// that is error 0.
    fn call(&self, operation: &Operation, timeout_ms: u32) -> CallId;

    /// Sets a timer that fires once, after `after_ms` milliseconds.
    fn set_timer(&self, after_ms: u32) -> TimerId;

    /// Cancels a timer. Does nothing if it has fired.
    fn cancel_timer(&self, timer: TimerId);

    /// The value of a key on the disk.
    fn disk_read(&self, key: &[u8]) -> std::result::Result<Option<Vec<u8>>, DiskError>;

    /// Reads up to `limit` entries from the disk, with keys from `start` (inclusive) to `end` (exclusive).
    fn disk_scan(
        &self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: u32,
    ) -> std::result::Result<Vec<Entry>, DiskError>;

    /// Applies changes to the disk. If `is_whole` is set, they are atomic: a crash keeps all of them or none.
    fn disk_write(&self, changes: Vec<Change>, is_whole: bool) -> std::result::Result<(), DiskError>;

    /// Makes all earlier writes durable. Completion arrives like the outcome of a call, but there is no
    /// timeout.
    fn disk_sync(&self) -> CallId;

    /// The node's monotonic clock, in nanoseconds from an arbitrary origin.
    fn now(&self) -> u64;

    /// Returns 64 uniformly distributed random bits.
    fn random(&self) -> u64;

    /// Writes a line to the node's log.
    fn log(&self, level: Level, text: &str);
}

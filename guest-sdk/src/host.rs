//! The imports of `wit/node.wit` as a trait, except for `assert`, which works without a node. `wasm` implements the
//! trait with the real imports, and `testing` implements it in memory. The rest of this crate depends only on the
//! trait.

use std::fmt;

use crate::error::{Error, Result};
use crate::settings::Settings;

/// Identifies one outstanding call. Unique for the life of a node.
pub type CallId = u64;

/// Identifies one timer. Unique for the life of a node.
pub type TimerId = u64;

/// Identifies one request that wants an answer. Unique for the life of a node.
pub type RequestId = u64;

/// The outcome of a call: the JSON that the answer carries (a body, a value, a timestamp), or the error.
pub type Outcome = Result<String>;

/// How much a log line matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Every step.
    Trace,
    /// Details for debugging.
    Debug,
    /// What a reader of the log wants to know.
    Info,
    /// Something odd that the node can live with.
    Warn,
    /// Something that should never happen.
    Error,
}

/// A key-value service, by the consistency it gives (spec §8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Store {
    /// `lin-kv`: every operation sees all that completed before it began.
    Linearizable,
    /// `seq-kv`: a read may be stale, but never goes backwards for one node. Writing a value that is new to the store
    /// brings the writer up to date.
    Sequential,
    /// `lww-kv`: last write wins; updates can be lost.
    LastWriteWins,
}

/// An asynchronous operation: a request to a node, or an operation on a service. Bodies, keys and values are JSON.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// A request to a node, a client or a service. Outcome: the body of the answer.
    Request {
        /// The destination.
        dest: String,
        /// The body, an object.
        body: String,
    },
    /// Reads a key. Outcome: its value.
    Read {
        /// Which service.
        store: Store,
        /// Which key.
        key: String,
    },
    /// Sets a key. Outcome: `null`.
    Write {
        /// Which service.
        store: Store,
        /// Which key.
        key: String,
        /// Its new value.
        value: String,
    },
    /// Sets a key if it holds the value expected. Outcome: `null`.
    Cas {
        /// Which service.
        store: Store,
        /// Which key.
        key: String,
        /// The value it must hold.
        from: String,
        /// Its new value.
        to: String,
        /// Whether a missing key is created with the new value.
        create: bool,
    },
    /// Asks `lin-tso` for the next timestamp. Outcome: an integer.
    Timestamp,
}

/// What a node learns when it starts.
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

/// A message as it came in.
#[derive(Clone, Debug)]
pub struct Incoming {
    /// Who sent it.
    pub src: String,
    /// Present when the sender wants an answer.
    pub request: Option<RequestId>,
    /// The body, an object, as the sender wrote it.
    pub body: String,
}

/// Why a disk operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// There is no room for it. Nothing was written.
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
    /// Sends a body, an object, that expects no answer.
    fn send(&self, dest: &str, body: &str);

    /// Answers a request with a body, an object.
    fn reply(&self, to: RequestId, body: &str);

    /// Answers a request with an error.
    fn fail(&self, to: RequestId, error: &Error);

    /// Starts an operation. Its outcome comes exactly once, error 0 after `timeout_ms` milliseconds at the latest.
    fn call(&self, operation: &Operation, timeout_ms: u32) -> CallId;

    /// Asks for one event after `after_ms` milliseconds.
    fn set_timer(&self, after_ms: u32) -> TimerId;

    /// Cancels a timer. Does nothing if it has fired.
    fn cancel_timer(&self, timer: TimerId);

    /// The value of a key on the disk.
    fn disk_read(&self, key: &[u8]) -> std::result::Result<Option<Vec<u8>>, DiskError>;

    /// Up to `limit` keys on the disk from `start` on, and before `end`, with their values.
    fn disk_scan(
        &self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: u32,
    ) -> std::result::Result<Vec<Entry>, DiskError>;

    /// Applies changes to the disk. If `is_whole` is set, they are atomic: a crash keeps all of them or none.
    fn disk_write(&self, changes: Vec<Change>, is_whole: bool) -> std::result::Result<(), DiskError>;

    /// Makes all earlier writes durable. Completion arrives like the outcome of a call, but there is no timeout.
    fn disk_sync(&self) -> CallId;

    /// The node's monotonic clock, in nanoseconds from an arbitrary origin.
    fn now(&self) -> u64;

    /// 64 uniformly distributed bits.
    fn random(&self) -> u64;

    /// Writes a line to the node's log.
    fn log(&self, level: Level, text: &str);
}

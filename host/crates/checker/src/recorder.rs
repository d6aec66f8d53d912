//! Builds a history from the operations of concurrent clients.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::error::Error;
use crate::history::{History, Kind, Op, Process, Value};

/// Records operations in the order in which they start and finish. Clones share one history, so each thread or task
/// can have its own.
///
/// ```
/// use glomers_checker::{Checker, Recorder};
///
/// let recorder = Recorder::new();
/// let write = recorder.invoke(0, "write", 7);
/// recorder.invoke(1, "read", ()).ok(7); // Concurrent with the write.
/// write.unknown(); // It timed out.
/// Checker::named("register")?.check(&recorder.history()?)?.assert_valid();
/// # Ok::<(), glomers_checker::Error>(())
/// ```
#[derive(Clone)]
pub struct Recorder {
    /// Each record, or the reason why its value could not be serialized.
    records: Arc<Mutex<Vec<Result<Op, String>>>>,
    clock: Arc<dyn Fn() -> Duration + Send + Sync>,
}

impl Default for Recorder {
    fn default() -> Recorder {
        Recorder::new()
    }
}

impl Recorder {
    /// Creates a recorder that timestamps operations with the real time since its creation.
    pub fn new() -> Recorder {
        let start = Instant::now();
        Recorder::with_clock(move || start.elapsed())
    }

    /// Creates a recorder with another clock, such as a simulator's, so that findings are reproducible. Operations are
    /// ordered by the calls to the recorder, not by their timestamps.
    pub fn with_clock(elapsed: impl Fn() -> Duration + Send + Sync + 'static) -> Recorder {
        Recorder { records: Arc::default(), clock: Arc::new(elapsed) }
    }

    /// Records the start of an operation. Call it before sending the request. Each client may have only one operation
    /// in flight. After an unknown outcome, the caller should switch to a new `client` number, as Jepsen does.
    pub fn invoke(&self, client: u64, name: &str, argument: impl Serialize) -> Invocation {
        let record = Value::from_serializable(&argument).map(|value| Op {
            index: 0,
            time_ns: 0,
            kind: Kind::Invoke,
            process: Process::Client(client),
            f: name.to_owned().into(),
            value,
            error: None,
            exception: None,
            is_final: false,
            seek_to_beginning: false,
        });
        self.append(record.clone(), (self.clock)());
        Invocation { recorder: self.clone(), record: record.ok() }
    }

    /// Returns the history so far. Fails if a client had two operations in flight or a value could not be serialized.
    pub fn history(&self) -> Result<History, Error> {
        let records = self.records.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let ops = records
            .into_iter()
            .enumerate()
            .map(|(index, record)| record.map_err(|reason| Error::Value { index, reason }));
        History::new(ops.collect::<Result<_, _>>()?).map_err(Error::History)
    }

    /// Appends a record. Threads may append in a different order than they read the clock, so a timestamp is raised to
    /// that of the previous record if necessary.
    fn append(&self, record: Result<Op, String>, time: Duration) {
        let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
        let previous_ns = records.last().and_then(|last| last.as_ref().ok()).map_or(0, |op| op.time_ns);
        let time_ns = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX).max(previous_ns);
        let index = records.len();
        records.push(record.map(|op| Op { index, time_ns, ..op }));
    }
}

/// An operation in flight. Dropping it, for example when its task is cancelled, records an unknown outcome.
#[must_use = "dropping an invocation records an unknown outcome"]
pub struct Invocation {
    recorder: Recorder,
    /// The invocation's record. `None` once the completion has been recorded.
    record: Option<Op>,
}

impl Invocation {
    /// Records that the operation succeeded. For an operation that only writes, pass its argument as `result`. The
    /// built-in checkers expect this convention, which comes from Jepsen.
    pub fn ok(mut self, result: impl Serialize) {
        if let Some(op) = self.record.take() {
            let record = Value::from_serializable(&result).map(|value| Op { kind: Kind::Ok, value, ..op });
            self.recorder.append(record, (self.recorder.clock)());
        }
    }

    /// Records that the operation definitely had no effect.
    pub fn fail(mut self) {
        self.complete(Kind::Fail, (self.recorder.clock)());
    }

    /// Records that the operation may have taken effect or may do so later, as after a timeout.
    pub fn unknown(mut self) {
        self.complete(Kind::Info, (self.recorder.clock)());
    }

    fn complete(&mut self, kind: Kind, time: Duration) {
        if let Some(op) = self.record.take() {
            self.recorder.append(Ok(Op { kind, ..op }), time);
        }
    }
}

impl Drop for Invocation {
    fn drop(&mut self) {
        // A simulator's clock may be unavailable while the simulator drops tasks. Pass zero, which `append` raises to
        // the latest timestamp.
        self.complete(Kind::Info, Duration::ZERO);
    }
}

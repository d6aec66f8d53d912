//! What a node's handles and futures share: its host, its tasks, and the outcomes that they wait for.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{self, Poll};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::dropped::Dropped;
use crate::error::{Error, ErrorCode, Result};
use crate::executor::{Executor, Lifetime, Source, lock};
use crate::host::{CallId, Context, Host, Incoming, Level, Operation, Outcome, RequestId, TimerId};
use crate::mailbox::{Mailbox, Waiter};
use crate::message::to_body;

/// After this many bytes of output, `Node::writable` waits for another event.
const OUTPUT_BUDGET_BYTES: u64 = 8 << 20;
/// The host's limit on the output of one event, minus an allowance for the envelope.
const MAX_REPLY_BYTES: usize = (64 << 20) - 1024;
/// The serialization buffer is freed after use if it has grown beyond this size.
const MAX_IDLE_BUFFER_BYTES: usize = 4 << 20;

/// The target of a reply: an open request, or no one if the message was one-way.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ReplyTo {
    Request(RequestId),
    Nobody { src: String },
}

impl ReplyTo {
    pub(crate) fn sender_of(message: &Incoming) -> Self {
        match message.request {
            Some(request) => ReplyTo::Request(request),
            None => ReplyTo::Nobody { src: message.src.clone() },
        }
    }
}

/// The SDK's state for one node, apart from the plugin's own state.
pub(crate) struct Runtime {
    pub(crate) host: Box<dyn Host>,
    pub(crate) context: Context,
    pub(crate) executor: Executor,
    pub(crate) calls: Mailbox<Outcome>,
    pub(crate) timers: Mailbox<()>,
    pub(crate) dropped: Mutex<Dropped>,
    pub(crate) open_jobs: AtomicU64,
    /// The lifetime that `spawn` gives new tasks. It is `Transient` except during startup.
    lifetime: Mutex<Lifetime>,
    /// Unanswered client requests up to this ID have expired. One ID suffices, because requests expire in
    /// arrival order.
    expired_until: AtomicU64,
    /// A reusable buffer in which each body is serialized before it is passed to the host.
    buffer: Mutex<Vec<u8>>,
    /// Bytes written since the last timer or call outcome. Messages do not reset it: several can arrive in
    /// one event.
    output_bytes: AtomicU64,
    /// The lowest level of library output to log. Unset while that output is discarded.
    #[cfg(any(feature = "log", feature = "tracing"))]
    pub(crate) library_log_level: std::sync::OnceLock<Level>,
}

impl Runtime {
    pub(crate) fn new(host: impl Host, context: Context) -> Arc<Self> {
        Arc::new(Runtime {
            host: Box::new(host),
            context,
            executor: Executor::default(),
            calls: Mailbox::default(),
            timers: Mailbox::default(),
            dropped: Mutex::default(),
            open_jobs: AtomicU64::new(0),
            lifetime: Mutex::new(Lifetime::Transient),
            expired_until: AtomicU64::new(0),
            buffer: Mutex::default(),
            output_bytes: AtomicU64::new(0),
            #[cfg(any(feature = "log", feature = "tracing"))]
            library_log_level: std::sync::OnceLock::new(),
        })
    }

    /// Runs the node's startup code: first the part that runs only once, and then the start hook. The tasks
    /// of both are resident.
    pub(crate) fn start(&self, once: impl FnOnce() -> Result<()>, hook: impl FnOnce()) -> Result<()> {
        *lock(&self.lifetime) = Lifetime::Resident;
        once()?;
        *lock(&self.lifetime) = Lifetime::FromStart;
        hook();
        *lock(&self.lifetime) = Lifetime::Transient;
        self.executor.run();
        Ok(())
    }

    /// Adds a task, which is resident if the node is starting.
    #[track_caller]
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let lifetime = *lock(&self.lifetime);
        self.executor.spawn(task, lifetime);
    }

    /// Adds a resident task, which a hot swap may drop at any `await`.
    #[track_caller]
    pub(crate) fn spawn_resident(&self, task: impl Future<Output = ()> + Send + 'static) {
        let is_from_start = *lock(&self.lifetime) == Lifetime::FromStart;
        self.executor.spawn(task, if is_from_start { Lifetime::FromStart } else { Lifetime::Resident });
    }

    /// Whether all handlers, jobs and non-resident tasks have finished.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.executor.is_at_rest() && self.open_jobs.load(Ordering::Relaxed) == 0
    }

    /// Records that a client's request has expired.
    pub(crate) fn expire(&self, request: RequestId) {
        self.expired_until.fetch_max(request, Ordering::Relaxed);
    }

    /// Whether an unanswered client request has expired.
    pub(crate) fn has_expired(&self, request: RequestId) -> bool {
        request <= self.expired_until.load(Ordering::Relaxed)
    }

    /// Serializes a body into the shared buffer, and passes the text to the callback. For `None` and `()`, it
    /// returns `Ok(None)` without calling it.
    pub(crate) fn with_body<T: Serialize + ?Sized, R>(
        &self,
        body: &T,
        consume: impl FnOnce(&str) -> R,
    ) -> Result<Option<R>> {
        let mut buffer = lock(&self.buffer);
        buffer.clear();
        if !to_body(body, &mut buffer)? {
            return Ok(None);
        }
        // SAFETY: since `clear`, only `to_body` has written to the buffer. It writes ASCII and the output of
        // serde_json, which is always UTF-8.
        let text = unsafe { std::str::from_utf8_unchecked(&buffer) };
        let result = consume(text);
        self.output_bytes.fetch_add(text.len() as u64, Ordering::Relaxed);
        if buffer.capacity() > MAX_IDLE_BUFFER_BYTES {
            *buffer = Vec::new();
        }
        Ok(Some(result))
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.output_bytes.load(Ordering::Relaxed) < OUTPUT_BUDGET_BYTES
    }

    pub(crate) fn reset_output(&self) {
        self.output_bytes.store(0, Ordering::Relaxed);
    }

    /// Replies to a message with its handler's response or error.
    pub(crate) fn answer<T: Serialize>(&self, to: &ReplyTo, outcome: Result<T>) {
        match outcome {
            Ok(response) => self.reply(to, &response),
            Err(error) => self.refuse(to, &error),
        }
    }

    /// Sends a response, unless the message was one-way or the response is `None` or `()`.
    fn reply<T: Serialize>(&self, to: &ReplyTo, response: &T) {
        let ReplyTo::Request(request) = to else { return };
        let send = |body: &str| match body.len() {
            ..=MAX_REPLY_BYTES => self.host.reply(*request, body),
            _ => self.host.fail(*request, &Error::new(ErrorCode::Crash, "the reply is larger than 64 MiB")),
        };
        if let Err(error) = self.with_body(response, send) {
            self.host.fail(*request, &error);
        }
    }

    /// Replies with an error, or logs the error if the message was one-way.
    pub(crate) fn refuse(&self, to: &ReplyTo, error: &Error) {
        match to {
            ReplyTo::Request(request) => self.host.fail(*request, error),
            ReplyTo::Nobody { src } => {
                self.host.log(Level::Warn, &format!("message from {src} dropped: {error}"))
            }
        }
    }

    /// Starts an operation, and waits for its outcome.
    pub(crate) async fn call(
        self: &Arc<Self>,
        operation: &Operation,
        timeout: Duration,
        source: Source,
    ) -> Outcome {
        let call = self.host.call(operation, millis(timeout));
        self.calls.expect(call);
        PendingCall { runtime: self.clone(), call, source: Some(source) }.await
    }

    /// Waits until all earlier disk writes are durable.
    pub(crate) async fn sync(self: &Arc<Self>) -> Outcome {
        let call = self.host.disk_sync();
        self.calls.expect(call);
        PendingCall { runtime: self.clone(), call, source: None }.await
    }

    /// Sets a timer, and returns a future that completes when it fires.
    pub(crate) fn sleep(self: &Arc<Self>, duration: Duration, source: Option<Source>) -> Sleep {
        self.await_timer(self.host.set_timer(millis(duration)), source)
    }

    pub(crate) fn await_timer(self: &Arc<Self>, timer: TimerId, source: Option<Source>) -> Sleep {
        self.timers.expect(timer);
        Sleep { runtime: self.clone(), timer, source }
    }

    fn waiter(&self, source: Option<Source>) -> Waiter {
        Waiter { task: self.executor.current(), source }
    }
}

/// Converts to milliseconds, rounded up and capped at the 49 days that the WIT interface's `u32` can hold.
fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_nanos().div_ceil(1_000_000)).unwrap_or(u32::MAX)
}

/// The future of a call. If it is dropped, the call's outcome is discarded.
struct PendingCall {
    runtime: Arc<Runtime>,
    call: CallId,
    source: Option<Source>,
}

impl Future for PendingCall {
    type Output = Outcome;

    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Outcome> {
        self.runtime.calls.poll(self.call, cx, self.runtime.waiter(self.source))
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        self.runtime.calls.forget(self.call);
    }
}

/// The future of [`Node::sleep`](crate::Node::sleep). Dropping it cancels the timer.
#[must_use = "a sleep does nothing unless you await it"]
pub struct Sleep {
    runtime: Arc<Runtime>,
    timer: TimerId,
    source: Option<Source>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<()> {
        self.runtime.timers.poll(self.timer, cx, self.runtime.waiter(self.source))
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if self.runtime.timers.forget(self.timer) {
            self.runtime.host.cancel_timer(self.timer);
        }
    }
}

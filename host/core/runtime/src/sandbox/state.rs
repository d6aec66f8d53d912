//! The host-side data in a component's wasmtime store, which is all that an import can access. Instances and
//! linkers depend on this module, and it depends on neither.

use std::mem;
use std::time::Duration;

use wasmtime::ResourceLimiter;

use super::deadline::Deadline;
use super::limits::{Limits, Meter};
use super::streams::Streams;
use super::trap::STUBBED_WASI;
use super::{LastWords, Level, Origin, Surroundings, Toolchain, TrapCause};

/// The host-side state of one instance. `H` may be unsized, for components that are type-checked but never
/// run.
pub struct State<H: ?Sized> {
    /// The host interface. It is `None` only while an import has taken it with `take_host`.
    host: Option<Box<H>>,
    pub(super) meter: Meter,
    pub(super) deadline: Deadline,
    streams: Streams,
    /// Whether the warning about a blocking sleep has been logged.
    has_warned_of_sleep: bool,
    pub(super) toolchain: Toolchain,
    /// The last value of WASI's monotonic clock. `sleep_until` uses it instead of reading the clock again,
    /// because an extra reading would change the recording that a swap replays.
    pub(super) last_monotonic_ns: u64,
}

/// Sleeps up to this length cause no warning. Language runtimes use them to yield, and Go also sleeps before
/// it prints a panic.
const MAX_RUNTIME_SLEEP: Duration = Duration::from_millis(1);

impl<H: Surroundings + ?Sized> State<H> {
    pub(super) fn new(host: Box<H>, limits: &Limits, deadline: Deadline) -> State<H> {
        State {
            host: Some(host),
            meter: Meter::new(limits),
            deadline,
            streams: Streams::default(),
            has_warned_of_sleep: false,
            toolchain: Toolchain::Other,
            last_monotonic_ns: 0,
        }
    }

    /// Records what built the component, for the explanation of a crash.
    pub(crate) fn set_toolchain(&mut self, toolchain: Toolchain) {
        self.toolchain = toolchain;
        if toolchain == Toolchain::StubbedWasi {
            self.host().log(Level::Warn, Origin::Host, STUBBED_WASI);
        }
    }

    /// Keeps a line of the component's log, which may explain a later crash.
    pub(crate) fn remember(&mut self, level: Level, text: &str) {
        if level == Level::Error { self.words().add(text) } else { self.words().remark(text) }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.meter.memory_used()
    }

    pub(super) fn exceeded_limit(&self) -> Option<TrapCause> {
        let timeout = self.deadline.has_expired.then_some(TrapCause::EventTimeout);
        self.meter.is_exceeded.then_some(TrapCause::MemoryLimit).or(timeout)
    }

    /// Lets the instance exceed its memory limit by this many bytes. Returns the memory that it uses now.
    pub(crate) fn begin_headroom(&mut self, bytes: usize) -> usize {
        self.meter.headroom = bytes;
        self.memory_bytes()
    }

    /// Applies the limit again. A memory never shrinks, so the growth beyond `exempt_from` bytes no longer counts
    /// against the limit. The total of such growth stays within the headroom.
    pub(crate) fn end_headroom(&mut self, exempt_from: usize) {
        let growth = self.memory_bytes().saturating_sub(exempt_from);
        self.meter.exempt = (self.meter.exempt + growth).min(std::mem::take(&mut self.meter.headroom));
    }

    pub(super) fn meter(&mut self) -> &mut dyn ResourceLimiter {
        &mut self.meter
    }

    /// The host interface that serves this instance's imports.
    pub fn host(&mut self) -> &mut H {
        self.host.as_mut().expect("the host is lent out only within one import")
    }

    /// Moves the host out of the store. Return it with [`State::put_host`] before the guest continues.
    pub fn take_host(&mut self) -> Box<H> {
        self.host.take().expect("imports do not nest")
    }

    /// Puts back the host that [`State::take_host`] removed.
    pub fn put_host(&mut self, host: Box<H>) {
        self.host = Some(host);
    }

    /// Ignores a blocking sleep, because no time passes within an event. The first long one logs a warning.
    pub(super) fn sleep(&mut self, duration: Duration) {
        if duration <= MAX_RUNTIME_SLEEP || mem::replace(&mut self.has_warned_of_sleep, true) {
            return;
        }
        let text = format!(
            "ignored the plugin's blocking sleep of {duration:?}, because a blocked node cannot receive \
             messages; use the SDK's sleep or a timer instead"
        );
        self.host().log(Level::Warn, Origin::Host, &text);
    }

    /// Ignores a blocking sleep until `instant` on WASI's monotonic clock, like [`State::sleep`].
    pub(super) fn sleep_until(&mut self, instant: u64) {
        self.sleep(Duration::from_nanos(instant.saturating_sub(self.last_monotonic_ns)));
    }

    pub(super) fn host_and_streams(&mut self) -> (&mut H, &mut Streams) {
        (self.host.as_mut().expect("the host is lent out only within one import"), &mut self.streams)
    }

    /// The guest's output during the current event, which is kept to explain a crash.
    pub fn words(&mut self) -> &mut LastWords {
        &mut self.streams.words
    }

    /// Logs what the guest printed without a line break at its end.
    pub(super) fn flush_streams(&mut self) {
        let (host, streams) = self.host_and_streams();
        streams.flush(host);
    }
}

//! What a Go program's goroutines wait for, which explains a failed run. Observing this never runs the program
//! and needs no patch of Go's runtime, so stored schedules are not affected.

mod stacks;
mod symbols;

use wasmtime::Caller;

pub use self::stacks::GoroutineStack;
use super::memory::{Guest, enter};
use super::scheduler::Wait;

/// Go reads the clock a few times before it starts the timer for a delay.
const DELAY_SLACK_NS: u64 = 1_000;

/// What the kernel knows about the goroutines of a process.
#[derive(Default)]
pub(super) struct Goroutines {
    /// Whether the program has called an import of the patched Go runtime.
    pub is_go: bool,
    /// The end of the last delay that the simulator imposed on a goroutine.
    delayed_until_ns: u64,
    /// The timeout of the latest poll, unless it may come from such a delay.
    pub own_sleep_ns: Option<u64>,
    pub probe: Probe,
}

/// The state of a request for the stacks. Only the fiber of the main thread can reach the memory.
#[derive(Default)]
pub(super) enum Probe {
    #[default]
    Unavailable,
    /// The main thread is suspended in [`block`].
    Available,
    Requested,
    Answered(Vec<GoroutineStack>),
}

impl Goroutines {
    pub fn note_delay(&mut self, until_ns: u64) {
        self.delayed_until_ns = self.delayed_until_ns.max(until_ns.saturating_add(DELAY_SLACK_NS));
    }

    pub fn note_sleep(&mut self, now_ns: u64, duration_ns: u64) {
        self.own_sleep_ns = (self.is_go && now_ns > self.delayed_until_ns).then_some(duration_ns);
    }
}

/// Suspends the thread until the wait is over, and meanwhile answers requests for the stacks.
pub(super) async fn block(caller: &mut Caller<'_, Guest>, wait: Wait) {
    let thread = caller.data().thread();
    thread.kernel().goroutines.probe = Probe::Available;
    thread.block(wait).await;
    while answer_probe(caller) {
        let thread = caller.data().thread();
        thread.yield_now().await;
    }
}

/// Returns whether the thread was resumed only for a probe.
fn answer_probe(caller: &mut Caller<'_, Guest>) -> bool {
    enter(caller, |kernel, memory| {
        let is_requested = matches!(std::mem::take(&mut kernel.goroutines.probe), Probe::Requested);
        if is_requested {
            kernel.goroutines.probe = Probe::Answered(stacks::parked(memory.all()));
        }
        is_requested
    })
}

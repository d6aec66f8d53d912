//! Side channels for the cause of a failure, where a type that cannot change has no field for it. Only this
//! module compares the host's own error texts.
//!
//! - wasmtime accepts only a string as the error of a memory creator, so that error is a known text.
//! - The released [`Trap`] cannot gain a field, so the latest refusal of a resource is kept in a thread-local
//!   variable.

use std::cell::{Cell, RefCell};

use super::Trap;

/// The error text that the host's memory creators return when an allocation fails.
pub(super) const NO_MEMORY: &str = "cannot allocate a linear memory";

/// Whether [`NO_MEMORY`] is the cause of this error.
pub(super) fn is_no_memory(error: &wasmtime::Error) -> bool {
    error.root_cause().to_string() == NO_MEMORY
}

thread_local! {
    static REFUSALS: Cell<u64> = const { Cell::new(0) };
    static REASON: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Detects whether the operating system refuses the current thread a resource, such as memory.
#[derive(Clone, Copy, Debug)]
pub struct Watch(u64);

impl Watch {
    /// Starts watching. Earlier resource failures are ignored.
    #[inline]
    pub fn start() -> Watch {
        Watch(REFUSALS.get())
    }

    /// The reason for the latest resource failure since the watch started, if any.
    #[inline]
    pub fn refusal(self) -> Option<String> {
        (REFUSALS.get() != self.0).then(|| REASON.with_borrow(String::clone))
    }
}

/// Records that the operating system refused this thread a resource. The reason of any resulting trap must
/// start with `reason`.
pub(super) fn record_refusal(reason: &str) {
    REFUSALS.set(REFUSALS.get() + 1);
    REASON.set(reason.to_owned());
}

/// Whether the latest resource failure on the current thread caused this trap.
pub fn has_caused(trap: &Trap) -> bool {
    REASON.with_borrow(|reason| !reason.is_empty() && trap.reason.starts_with(reason))
}

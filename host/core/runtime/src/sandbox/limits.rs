//! Resource limits for a guest. Exceeding one traps with a message that names the limit.

use std::fmt;
use std::time::Duration;

use wasmtime::{ResourceLimiter, bail, format_err};

use super::{heap, shortage};

/// The memory and CPU limits of one guest.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Bytes of all linear memories and the garbage-collected heap together.
    pub memory_bytes: usize,
    /// How long one event may take, in CPU time; checked every 20 ms.
    pub event_timeout: Duration,
}

impl Default for Limits {
    /// 256 MiB is ample for the state of any challenge, and 5 s matches Maelstrom's request timeout.
    fn default() -> Limits {
        Limits { memory_bytes: 256 << 20, event_timeout: Duration::from_secs(5) }
    }
}

/// The maximum size of a guest's table. A large program has tens of thousands of function pointers.
pub const MAX_TABLE_ELEMENTS: usize = 1 << 20;

/// Tracks a guest's memory use, and refuses growth beyond the limits.
pub(super) struct Meter {
    memory_limit: usize,
    memory_used: usize,
    /// Bytes that the current call may use beyond the limit.
    pub(super) headroom: usize,
    /// Bytes that the host's own calls have allocated, and that do not count against the limit.
    pub(super) exempt: usize,
    pub(super) is_exceeded: bool,
    /// The size in bytes of the latest memory growth that the limit allowed.
    last_growth: usize,
    /// Why the latest attempt to grow a memory failed, if it did. A guest survives this if garbage collection
    /// frees enough of its heap.
    refusal: Option<Refusal>,
}

enum Refusal {
    Limit,
    System,
}

/// The error for a linear memory that would exceed the limit. It holds the limit in bytes.
#[derive(Debug)]
pub(crate) struct OverLimit(pub usize);

impl fmt::Display for OverLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let limit = match self.0 >> 20 {
            0 => format!("{} bytes", self.0),
            mib => format!("{mib} MiB"),
        };
        write!(f, "the plugin needs more than its memory limit of {limit} (--max-memory)")
    }
}

impl std::error::Error for OverLimit {}

impl Meter {
    pub(super) fn new(limits: &Limits) -> Meter {
        Meter {
            memory_limit: limits.memory_bytes,
            memory_used: 0,
            headroom: 0,
            exempt: 0,
            is_exceeded: false,
            last_growth: 0,
            refusal: None,
        }
    }

    /// Bytes of linear memory and garbage-collected heap.
    pub(super) fn memory_used(&self) -> usize {
        self.memory_used
    }

    /// Records whether the memory limit caused the guest's trap. If the garbage-collected heap is exhausted,
    /// returns why it could not grow, since wasmtime discards that error.
    pub(super) fn note_failure(&mut self, error: &wasmtime::Error) -> Option<wasmtime::Error> {
        if !heap::is_exhausted(error) {
            self.is_exceeded |= error.is::<OverLimit>();
            return None;
        }
        if matches!(self.refusal, Some(Refusal::System)) {
            return Some(format_err!("{}", shortage::NO_MEMORY));
        }
        self.is_exceeded = true;
        Some(format_err!("{}; {}", OverLimit(self.memory_limit), heap::OVERHEAD))
    }

    /// Whether the memory limit refused the latest growth. A guest with a garbage-collected heap can survive
    /// that.
    pub(super) fn is_heap_at_limit(&self) -> bool {
        matches!(self.refusal, Some(Refusal::Limit))
    }
}

impl ResourceLimiter for Meter {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let used = self.memory_used - current + desired.min(maximum.unwrap_or(usize::MAX));
        if used > self.memory_limit.saturating_add(self.headroom.max(self.exempt)) && desired > current {
            self.refusal = Some(Refusal::Limit);
            return Err(OverLimit(self.memory_limit).into());
        }
        // `memory_grow_failed` cannot refund this growth, because wasmtime also calls it for growths that it
        // has not announced here.
        if maximum.is_some_and(|maximum| desired > maximum) {
            self.refusal = None;
            return Ok(false);
        }
        (self.memory_used, self.last_growth, self.refusal) = (used, desired - current, None);
        Ok(true)
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        shortage::fail_on_refusal(error).inspect_err(|_| {
            self.memory_used -= std::mem::take(&mut self.last_growth);
            self.refusal = Some(Refusal::System);
        })
    }

    fn table_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        shortage::fail_on_refusal(error)
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        if desired > MAX_TABLE_ELEMENTS {
            bail!("the plugin needs more than {MAX_TABLE_ELEMENTS} table elements");
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use wasmtime::{Memory, MemoryType, Store};

    use super::*;
    use crate::sandbox::Sandbox;

    #[test]
    fn only_a_growth_that_succeeds_is_charged() {
        let sandbox = Sandbox::new().unwrap();
        let mut store = Store::new(sandbox.engine(), Meter::new(&Limits::default()));
        store.limiter(|meter| meter);
        let memory = Memory::new(&mut store, MemoryType::new(1, Some(3))).unwrap();
        memory.grow(&mut store, 1).unwrap();
        for _ in 0..10 {
            assert!(!memory.grow(&mut store, 1_000).unwrap_err().is::<OverLimit>());
        }
        assert!(!memory.grow(&mut store, 8_000).unwrap_err().is::<OverLimit>());
        memory.grow(&mut store, 1 << 20).unwrap_err();
        assert_eq!(store.data().memory_used(), 2 << 16);
    }
}

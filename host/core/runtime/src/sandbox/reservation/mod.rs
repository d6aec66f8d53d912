//! How much address space guests reserve.
//!
//! By default, wasmtime reserves 4 GiB for each linear memory, so that compiled code needs no bounds checks.
//! Under `ulimit -v`, a memory takes only its current size, and the code checks its accesses. A guest cannot
//! observe the difference. Only Linux enforces these limits.

#[cfg(target_os = "linux")]
mod compact;

use std::sync::LazyLock;

use wasmtime::Config;

/// A limit of at least this size counts as unlimited, because it fits the default reservations of the largest
/// cluster.
#[cfg(target_os = "linux")]
const AMPLE_BYTES: u64 = 1 << 46;

/// A shared memory cannot move, so it reserves room to grow: the address-space limit divided by this number.
const SHARED_GROWTH_DIVISOR: u64 = 32;

/// The process's limits in bytes. `None` is unlimited.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessLimits {
    /// The limit on virtual address space (`ulimit -v`).
    pub address_space: Option<u64>,
    /// The limit on writable private memory (`ulimit -d`).
    pub data: Option<u64>,
}

impl ProcessLimits {
    /// Returns the process's limits. They are read once, so that all engines use the same values.
    pub fn get() -> ProcessLimits {
        static LIMITS: LazyLock<ProcessLimits> = LazyLock::new(ProcessLimits::read);
        *LIMITS
    }

    #[cfg(target_os = "linux")]
    fn read() -> ProcessLimits {
        use rustix::process::{Resource, getrlimit};
        let limit = |resource| getrlimit(resource).current.filter(|bytes| *bytes < AMPLE_BYTES);
        ProcessLimits { address_space: limit(Resource::As), data: limit(Resource::Data) }
    }

    #[cfg(not(target_os = "linux"))]
    fn read() -> ProcessLimits {
        ProcessLimits::default()
    }
}

/// Under an address-space limit, configures memories to reserve only their current size.
pub(super) fn configure(config: &mut Config) {
    let Some(growth) = shared_growth() else { return };
    config.memory_reservation(0).memory_guard_size(0).memory_reservation_for_growth(growth);
    #[cfg(target_os = "linux")]
    config.memory_init_cow(false).with_host_memory(std::sync::Arc::new(compact::Creator));
}

/// How much a shared memory can grow under an address-space limit. The value affects the cache key of
/// compiled code, so it is rounded.
fn shared_growth() -> Option<u64> {
    let limit = ProcessLimits::get().address_space?;
    Some((limit / SHARED_GROWTH_DIVISOR).next_power_of_two().min(1 << 32))
}

/// Fails if a shared memory cannot grow by `more` bytes. wasmtime would not report that, but only return -1
/// to the guest.
pub fn ensure_shared_growth(memory: &wasmtime::SharedMemory, more: usize) -> wasmtime::Result<()> {
    let initial = memory.ty().minimum().saturating_mul(memory.page_size());
    let grown = (memory.data_size() as u64).saturating_add(more as u64).saturating_sub(initial);
    if shared_growth().is_some_and(|growth| grown > growth) || !has_room(0, more) {
        return Err(wasmtime::OutOfMemory::new(more).into());
    }
    Ok(())
}

/// Whether guests or a compiler may take more address space and writable memory. A part of each limit is kept
/// for the host, whose own allocations abort the process when they fail.
pub(crate) fn has_room(address_space: usize, data: usize) -> bool {
    const HOST_BYTES: u64 = 64 << 20;
    let limits = ProcessLimits::get();
    if limits.address_space.is_none() && limits.data.is_none() {
        return true;
    }
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let fits = |limit: Option<u64>, label: &str, more: usize| {
        let used = status.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next());
        let used = used.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) << 10;
        limit.is_none_or(|limit| used.saturating_add(more as u64) <= limit - HOST_BYTES.min(limit / 8))
    };
    fits(limits.address_space, "VmSize:", address_space) && fits(limits.data, "VmData:", data)
}

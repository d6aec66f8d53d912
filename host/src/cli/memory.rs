//! Fits the process into a memory limit, and names the limit if one of the host's own allocations fails. This
//! changes process-wide settings, so only the executable does it, and not the libraries.

use std::io;

use glomers_protocol::HOST;
use glomers_runtime::sandbox::reservation::ProcessLimits;
use glomers_runtime::sandbox::shortage;
use signal_hook::consts::SIGABRT;

/// Address space for each worker thread: its stack, its malloc arena and the nodes of its run.
const BYTES_PER_WORKER: u64 = 512 << 20;

/// Fits the thread pool and malloc to the address-space limit, and installs the handler for failed
/// allocations. Call this before any thread starts.
pub(super) fn prepare() {
    if let Some(limit) = ProcessLimits::get().address_space {
        let workers = usize::try_from(limit / BYTES_PER_WORKER).unwrap_or(usize::MAX).max(1);
        limit_arenas(workers);
        let is_chosen = std::env::var_os("RAYON_NUM_THREADS").is_some();
        if !is_chosen && std::thread::available_parallelism().is_ok_and(|cores| cores.get() > workers) {
            let _ = rayon::ThreadPoolBuilder::new().num_threads(workers).build_global();
        }
    }
    explain_aborts();
}

/// Limits the number of malloc arenas. glibc reserves 64 MiB for each, and creates up to eight per core.
fn limit_arenas(_count: usize) {
    #[cfg(target_env = "gnu")]
    // SAFETY: `mallopt` takes no pointer, and no other thread exists yet.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, _count.min(64) as libc::c_int);
    }
}

/// Rust aborts when an allocation fails. `errno` then still holds the reason, which tells this apart from
/// other aborts.
fn explain_aborts() {
    let message = format!("{HOST}: {}\n", shortage::out_of_space());
    let handler = move || {
        if io::Error::last_os_error().raw_os_error() == Some(libc::ENOMEM) {
            // SAFETY: the pointer and the length are those of a live string.
            unsafe { libc::write(libc::STDERR_FILENO, message.as_ptr().cast(), message.len()) };
            signal_hook::low_level::exit(shortage::EXIT_STATUS.into());
        }
        let _ = signal_hook::low_level::emulate_default_handler(SIGABRT);
    };
    // SAFETY: the handler neither allocates nor locks, and calls only async-signal-safe functions.
    let _ = unsafe { signal_hook::low_level::register(SIGABRT, handler) };
}

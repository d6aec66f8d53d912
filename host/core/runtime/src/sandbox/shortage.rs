//! Recognizes that the operating system has refused the host a resource, and names the limit. Such a failure
//! says nothing about the guest, so its run has no verdict.

use std::cell::{Cell, RefCell};
use std::fs;
use std::io::{self, BufRead};

use super::reservation::ProcessLimits;

/// The exit status when the operating system refuses a resource. It is the same as for a test that could not
/// run.
pub const EXIT_STATUS: u8 = 255;

/// A process within this many mappings of the system's maximum is considered to have reached it.
const MAPPINGS_TOLERANCE: usize = 1000;

/// The error text that the host's memory creators return when an allocation fails. wasmtime accepts only a string.
pub(super) const NO_MEMORY: &str = "cannot allocate a linear memory";

/// Whether [`NO_MEMORY`] is the cause of this error.
fn is_no_memory(error: &wasmtime::Error) -> bool {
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

/// Whether the operating system caused this error of wasmtime by refusing memory or a file descriptor.
fn is_refusal(error: &wasmtime::Error) -> bool {
    error.is::<wasmtime::OutOfMemory>()
        || is_no_memory(error)
        || os_error(error).is_some_and(|error| is_out_of_memory(&error) || is_out_of_files(&error))
}

/// Handles a failed `memory.grow` or `table.grow`. Exceeding the guest's declared maximum returns -1. A
/// failure of the operating system traps instead, so that it is not blamed on the guest.
pub fn fail_on_refusal(error: wasmtime::Error) -> wasmtime::Result<()> {
    if is_refusal(&error) { Err(error) } else { Ok(()) }
}

/// If the operating system refused a resource, records that for [`Watch`] and returns a message that names
/// the limit.
pub fn explain(error: &wasmtime::Error) -> Option<String> {
    if !is_refusal(error) {
        return None;
    }
    let reason = match os_error(error).filter(is_out_of_files) {
        Some(_) => "the host has too many open files; raise the limit with `ulimit -n`".to_owned(),
        None => out_of_memory(),
    };
    REFUSALS.set(REFUSALS.get() + 1);
    REASON.set(reason.clone());
    Some(reason)
}

/// The message for a failed allocation, naming the limit that probably caused it.
fn out_of_memory() -> String {
    match exhausted_mappings() {
        Some(most) => format!(
            "the host cannot allocate memory, because it has reached the limit of {most} memory mappings; raise \
             it with `sysctl vm.max_map_count`, or use fewer nodes"
        ),
        None => out_of_space(),
    }
}

/// The message for a failed allocation. It names only the process's fixed limits, so it can be prepared
/// before memory runs out.
pub fn out_of_space() -> String {
    let ProcessLimits { address_space, data } = ProcessLimits::get();
    let limits = [(address_space, "address-space", 'v'), (data, "data", 'd')].into_iter();
    let limits = limits.filter_map(|(bytes, name, flag)| {
        Some(format!("the {name} limit of {} MiB (ulimit -{flag})", bytes? >> 20))
    });
    match limits.collect::<Vec<_>>().join(" and ").as_str() {
        "" => "the host cannot allocate memory, because the system's memory, address space or memory mappings are \
               used up; free some memory, or use fewer nodes"
            .to_owned(),
        limits => format!("the host cannot allocate memory within {limits}; raise the limit, or use fewer nodes"),
    }
}

/// Linux's limit on the number of mappings, if the process has reached it.
fn exhausted_mappings() -> Option<usize> {
    let most: usize = fs::read_to_string("/proc/sys/vm/max_map_count").ok()?.trim().parse().ok()?;
    // Read line by line, because a buffer for the whole file would itself need a new mapping.
    let used = io::BufReader::new(fs::File::open("/proc/self/maps").ok()?).split(b'\n').map_while(Result::ok);
    (used.count() + MAPPINGS_TOLERANCE >= most).then_some(most)
}

fn os_error(error: &wasmtime::Error) -> Option<io::Error> {
    error.chain().find_map(|cause| {
        #[cfg(unix)]
        if let Some(errno) = cause.downcast_ref::<rustix::io::Errno>() {
            return Some((*errno).into());
        }
        cause.downcast_ref::<io::Error>()?.raw_os_error().map(io::Error::from_raw_os_error)
    })
}

fn is_out_of_memory(error: &io::Error) -> bool {
    const WINDOWS_COMMITMENT_LIMIT: i32 = 1455;
    error.kind() == io::ErrorKind::OutOfMemory
        || cfg!(windows) && error.raw_os_error() == Some(WINDOWS_COMMITMENT_LIMIT)
}

fn is_out_of_files(error: &io::Error) -> bool {
    const UNIX_EMFILE: i32 = 24;
    cfg!(unix) && error.raw_os_error() == Some(UNIX_EMFILE)
}

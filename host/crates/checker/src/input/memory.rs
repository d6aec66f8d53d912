//! The memory limit for reading input. A small compressed file can expand without bound, and a failed allocation aborts
//! the process. Readers therefore check this limit, and stop with an error before memory runs out.
//!
//! The limit is a share of the memory that the process may use: the minimum of `ulimit -d`, `ulimit -v`, the cgroup's
//! limit and the machine's memory. Only Linux reports these values through files, so other systems have no limit.

use std::fs;
use std::io::{self, Read};
use std::path::Path;
use std::sync::LazyLock;

/// The share of memory that input may fill. The rest is reserved for the checker, and for one more doubling of the
/// largest vector's capacity.
const SHARE_PERCENT: u64 = 40;

/// A stream checks the memory limit each time it has read this many bytes. Parsed values take up to 40 times as much
/// memory as their text.
const CHECK_INTERVAL_BYTES: usize = 1 << 19;

/// Fails if allocating `more_bytes` would take the process over the memory limit.
pub fn ensure_room(more_bytes: usize) -> io::Result<()> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let usage = |name: &str| number_after(&status, name).unwrap_or(0) << 10;
    let (data, resident) = (usage("VmData:"), usage("VmRSS:"));
    // Subtract code and reserved ranges from the address-space limit. They count towards that limit, but do not grow
    // with the input.
    let address_space =
        CAPS.address_space.map(|cap| cap.saturating_sub(usage("VmSize:").saturating_sub(data)));
    let budgets = [(CAPS.data, data), (address_space, data), (CAPS.resident, resident)];
    let exceeded = budgets.into_iter().find_map(|(cap, used)| {
        cap.filter(|cap| used.saturating_add(more_bytes as u64) > cap / 100 * SHARE_PERCENT)
    });
    let Some(cap) = exceeded else { return Ok(()) };
    let reason = format!(
        "the input is too large: it exceeds the memory limit, {SHARE_PERCENT}% of the {} MiB that \
         this process may use; split the input or provide more memory",
        cap >> 20
    );
    Err(io::Error::new(io::ErrorKind::OutOfMemory, reason))
}

/// Wraps a stream so that reading fails once the process has reached the limit.
pub(super) fn guarded<'r>(input: impl Read + 'r) -> Box<dyn Read + 'r> {
    Box::new(Guard { input, unchecked_bytes: 0 })
}

struct Guard<R> {
    input: R,
    unchecked_bytes: usize,
}

impl<R: Read> Read for Guard<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unchecked_bytes >= CHECK_INTERVAL_BYTES {
            ensure_room(0)?;
            self.unchecked_bytes = 0;
        }
        let most = buffer.len().min(CHECK_INTERVAL_BYTES);
        let length = self.input.read(&mut buffer[..most])?;
        self.unchecked_bytes += length;
        Ok(length)
    }
}

/// The system's memory limits for this process, in bytes.
struct Caps {
    data: Option<u64>,
    address_space: Option<u64>,
    resident: Option<u64>,
}

static CAPS: LazyLock<Caps> = LazyLock::new(|| {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let limits = read("/proc/self/limits");
    let machine = number_after(&read("/proc/meminfo"), "MemTotal:").map(|kib| kib << 10);
    Caps {
        data: number_after(&limits, "Max data size"),
        address_space: number_after(&limits, "Max address space"),
        resident: machine.into_iter().chain(cgroup_cap(&read("/proc/self/cgroup"))).min(),
    }
});

/// The lowest memory limit of this process's cgroup (version 2) and its ancestors.
fn cgroup_cap(membership: &str) -> Option<u64> {
    let group = membership.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let cap = |group: &Path| {
        let file = Path::new("/sys/fs/cgroup").join(group).join("memory.max");
        fs::read_to_string(file).ok()?.trim().parse().ok()
    };
    Path::new(group).ancestors().filter_map(cap).min()
}

/// Parses the number that follows `label` at the start of a line. Returns `None` for `unlimited`.
fn number_after(table: &str, label: &str) -> Option<u64> {
    table.lines().find_map(|line| line.strip_prefix(label))?.split_whitespace().next()?.parse().ok()
}

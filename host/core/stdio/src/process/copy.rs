//! Prepares a forked copy of the node, so that it never outlives or obstructs the node. Only that copy calls
//! these functions.

use std::fs::{self, File};
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::sync::OnceLock;
use std::time::Duration;
use std::{io, ptr};

use glomers_runtime::node::Tick;
use rustix::fs::{FileType, OFlags, fcntl_getfl, fstat};
use rustix::process::{Pid, getppid};

/// A timer and its signal.
type Timer = (libc::c_int, libc::c_int);
pub(super) const TASK_TIMER: Timer = (libc::ITIMER_PROF, libc::SIGPROF);
pub(super) const EVENT_TIMER: Timer = (libc::ITIMER_VIRTUAL, libc::SIGVTALRM);
const TICK_TIMER: Timer = (libc::ITIMER_REAL, libc::SIGALRM);

const TICK_INTERVAL: Duration = Duration::from_millis(20);

/// The descriptors to examine on a system that cannot list them.
const USUAL_DESCRIPTORS: RawFd = 1024;

/// Set in every copy.
static IS_COPY: OnceLock<()> = OnceLock::new();

/// In a background copy, its parent and the tick of its guests.
static BACKGROUND: OnceLock<(Pid, Tick)> = OnceLock::new();

/// Gives up the node's signals and descriptors, such as the lock on its disk. `own` and standard error stay.
pub(super) fn detach(parent: Pid, own: &impl AsRawFd) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
        // If memory runs out, the kernel should end the copy instead of the node.
        let _ = fs::write("/proc/self/oom_score_adj", "1000");
    }
    exit_if_orphaned(parent);
    IS_COPY.get_or_init(|| ());
    for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGTERM, libc::SIGUSR2] {
        // SAFETY: these signals can be ignored.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
    let null = File::options().read(true).write(true).open("/dev/null")?;
    let listed = fs::read_dir("/dev/fd")
        .into_iter()
        .flatten()
        .filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok());
    let listed: Vec<RawFd> = listed.collect();
    let all = if listed.contains(&own.as_raw_fd()) { listed } else { (0..USUAL_DESCRIPTORS).collect() };
    for fd in
        all.into_iter().filter(|fd| ![libc::STDERR_FILENO, own.as_raw_fd()].contains(fd) && is_foreign(*fd))
    {
        // SAFETY: the number stays open, so its owner cannot reach a file that is opened later.
        unsafe { libc::dup2(null.as_raw_fd(), fd) };
    }
    Ok(())
}

/// Whether a descriptor is open, and is not a file that wasmtime may map into a new instance. Such a file is
/// read-only, or has no name.
fn is_foreign(fd: RawFd) -> bool {
    // SAFETY: this process has one thread, and both calls only fail if the descriptor is closed.
    let fd = unsafe { BorrowedFd::borrow_raw(fd) };
    let (Ok(status), Ok(flags)) = (fstat(fd), fcntl_getfl(fd)) else { return false };
    let is_file = FileType::from_raw_mode(status.st_mode) == FileType::RegularFile;
    !is_file || status.st_nlink > 0 && flags.intersects(OFlags::WRONLY | OFlags::RDWR)
}

/// Sends the log to `log`, and starts a timer that replaces the thread which interrupts slow guests.
pub(super) fn run_in_background(parent: Pid, log: Option<&File>, tick: Tick) -> io::Result<()> {
    extern "C" fn on_tick(_: libc::c_int) {
        if let Some((parent, tick)) = BACKGROUND.get() {
            exit_if_orphaned(*parent);
            tick();
        }
    }
    rustix::stdio::dup2_stderr(log.map_or_else(|| File::create("/dev/null"), File::try_clone)?)?;
    BACKGROUND.get_or_init(|| (parent, tick));
    set_timer(
        TICK_TIMER,
        on_tick as extern "C" fn(libc::c_int) as libc::sighandler_t,
        TICK_INTERVAL,
        TICK_INTERVAL,
    );
    Ok(())
}

/// Whether this process is a copy, and so must not create the node's disk.
pub(super) fn is_copy() -> bool {
    IS_COPY.get().is_some()
}

/// Whether this process runs beside its node, and so must not open the node's disk.
pub(super) fn is_in_background() -> bool {
    BACKGROUND.get().is_some()
}

fn exit_if_orphaned(parent: Pid) {
    if getppid() != Some(parent) {
        signal_hook::low_level::exit(1);
    }
}

/// Makes a timer end the process after this much CPU time. Zero removes the limit.
pub(super) fn limit_cpu_time(timer: Timer, limit: Duration) {
    set_timer(timer, libc::SIG_DFL, limit, Duration::ZERO);
}

fn set_timer((which, signal): Timer, action: libc::sighandler_t, first: Duration, interval: Duration) {
    // macOS rejects longer times.
    let [it_value, it_interval] = [first, interval].map(|time| libc::timeval {
        tv_sec: time.as_secs().min(100_000_000) as _,
        tv_usec: time.subsec_micros() as _,
    });
    // SAFETY: the action is the default one or an async-signal-safe handler, the new value outlives the call,
    // and the old one is not requested.
    unsafe {
        libc::signal(signal, action);
        libc::setitimer(which, &libc::itimerval { it_interval, it_value }, ptr::null_mut());
    }
}

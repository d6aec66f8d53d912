//! Runs a task in a forked copy of the process, so that its failure cannot damage the node.
//!
//! The copy shares the guest's memory until one of them writes to it, and has only the calling thread. If it
//! needs a lock that another thread held at the fork, it blocks, and the parent kills it.

use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitStatus;
use std::ptr;
use std::time::{Duration, Instant};

/// A child is presumed deadlocked after this many times its CPU limit, or after [`MIN_WAIT`] if that is
/// longer.
const WAIT_FACTOR: u32 = 4;
const MIN_WAIT: Duration = Duration::from_secs(20);

const RETRY: &str = "To keep the state, try again when the machine is less busy";

type Task<'a> = &'a mut dyn FnMut(fn(Duration)) -> Vec<u8>;

/// A CPU timer and its signal.
type Timer = (libc::c_int, libc::c_int);
const TASK_TIMER: Timer = (libc::ITIMER_PROF, libc::SIGPROF);
const EVENT_TIMER: Timer = (libc::ITIMER_VIRTUAL, libc::SIGVTALRM);

/// Runs a guest's `save` in a forked child. This implements
/// [`Subprocess`](glomers_runtime::node::Subprocess).
pub(super) fn run(task: Task<'_>, cpu_limit: Duration) -> Result<Vec<u8>, String> {
    let cannot_start = |error: io::Error| format!("the host cannot fork a process for `save`: {error}");
    let (reader, writer) = io::pipe().map_err(cannot_start)?;
    // SAFETY: the child runs only `task` and exits without returning or running destructors. It uses no data
    // that another thread changes without a lock, and the C library makes its allocator usable after a fork.
    let child = match unsafe { libc::fork() } {
        -1 => return Err(cannot_start(io::Error::last_os_error())),
        0 => {
            drop(reader);
            run_child(task, cpu_limit, writer)
        }
        child => child,
    };
    drop(writer);
    let output = read_all(reader, cpu_limit.saturating_mul(WAIT_FACTOR).max(MIN_WAIT));
    if output.is_err() {
        // SAFETY: the child has not been waited for, so its ID cannot belong to another process.
        unsafe { libc::kill(child, libc::SIGKILL) };
    }
    match (output, wait(child)) {
        (Err(error), _) => Err(format!("the process that runs `save` did not finish: {error}. {RETRY}")),
        (_, Some(status)) if status.signal() == Some(libc::SIGPROF) => {
            Err(format!("`save` did not return within {cpu_limit:?} (--event-timeout). {RETRY}"))
        }
        (Ok(output), status) => complete(output).ok_or_else(|| {
            let status = status.map(|status| format!(" ({status})")).unwrap_or_default();
            format!("the process that runs `save` failed{status}")
        }),
    }
}

/// Checks and removes the length at the end of the child's output. The length proves that the child finished,
/// even if the parent ignores SIGCHLD and so gets no exit status.
fn complete(mut output: Vec<u8>) -> Option<Vec<u8>> {
    let (payload, length) = output.split_last_chunk()?;
    let length = Some(usize::from_le_bytes(*length)).filter(|length| *length == payload.len())?;
    output.truncate(length);
    Some(output)
}

fn run_child(task: Task<'_>, cpu_limit: Duration, mut writer: PipeWriter) -> ! {
    // Use a CPU timer, because the thread that interrupts slow guests does not survive the fork.
    limit_cpu_time(TASK_TIMER, cpu_limit.max(Duration::from_millis(1)));
    let task = || task(|limit| limit_cpu_time(EVENT_TIMER, limit));
    let is_done = catch_unwind(AssertUnwindSafe(task)).is_ok_and(|output| {
        limit_cpu_time(TASK_TIMER, Duration::ZERO);
        writer.write_all(&output).and_then(|()| writer.write_all(&output.len().to_le_bytes())).is_ok()
    });
    // SAFETY: `_exit` has no preconditions.
    unsafe { libc::_exit(i32::from(!is_done)) }
}

/// Makes a timer end the process after this much CPU time. Zero removes the limit.
fn limit_cpu_time((which, signal): Timer, limit: Duration) {
    // macOS rejects longer times.
    let seconds = limit.as_secs().min(100_000_000);
    let it_value = libc::timeval { tv_sec: seconds as _, tv_usec: limit.subsec_micros() as _ };
    let timer = libc::itimerval { it_interval: libc::timeval { tv_sec: 0, tv_usec: 0 }, it_value };
    // SAFETY: the default action is valid for any signal, `timer` outlives the call, and the old value is not
    // requested.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::setitimer(which, &timer, ptr::null_mut());
    }
}

fn read_all(mut reader: PipeReader, timeout: Duration) -> io::Result<Vec<u8>> {
    use rustix::event::{PollFd, PollFlags, poll};
    let (began, mut output, mut chunk) = (Instant::now(), Vec::new(), vec![0; 1 << 16]);
    loop {
        let left = timeout.saturating_sub(began.elapsed()).try_into().ok();
        let read = match poll(&mut [PollFd::new(&reader, PollFlags::IN)], left.as_ref()) {
            Ok(0) => return Err(io::ErrorKind::TimedOut.into()),
            Ok(_) => reader.read(&mut chunk),
            Err(error) => Err(error.into()),
        };
        match read {
            Ok(0) => return Ok(output),
            Ok(count) => {
                output.try_reserve(count)?;
                output.extend_from_slice(&chunk[..count]);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

fn wait(child: libc::pid_t) -> Option<ExitStatus> {
    let mut status = 0;
    // SAFETY: `status` outlives the call.
    while unsafe { libc::waitpid(child, &mut status, 0) } == -1 {
        if io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
            return None;
        }
    }
    Some(ExitStatus::from_raw(status))
}

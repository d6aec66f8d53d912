//! Runs a task in a forked copy of the process, so that it can neither damage nor stop the node. This is the
//! node's side; `copy` prepares the other.
//!
//! The copy shares the guest's memory until one of them writes to it, and has only the calling thread. If it
//! needs a lock that another thread held at the fork, it blocks, and the parent kills it.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitStatus;
use std::task::Poll;
use std::thread;
use std::time::{Duration, Instant};

use glomers_runtime::node::{BackgroundTask, Child, CopyError, Subprocess, Task, TaskOutput, Tick};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::getpid;

use super::copy::{self, EVENT_TIMER, TASK_TIMER, limit_cpu_time};

pub(super) const SUBPROCESS: Subprocess = Subprocess { start, spawn, thread };

/// A child is presumed deadlocked after this many times its CPU limit, or after [`MIN_WAIT`] if that is
/// longer.
const WAIT_FACTOR: u32 = 4;
const MIN_WAIT: Duration = Duration::from_secs(20);

/// The stack of a thread that runs a guest. It equals that of a main thread.
const STACK_BYTES: usize = 8 << 20;

fn start(task: Task<'_>, cpu_limit: Duration) -> TaskOutput {
    let timeout = cpu_limit.saturating_mul(WAIT_FACTOR).max(MIN_WAIT);
    let child = Forked::start(timeout, |_| {
        // Use a CPU timer, because the thread that interrupts slow guests does not survive the fork.
        limit_cpu_time(TASK_TIMER, cpu_limit.max(Duration::from_millis(1)));
        let output = task(|limit| limit_cpu_time(EVENT_TIMER, limit));
        limit_cpu_time(TASK_TIMER, Duration::ZERO);
        Ok(output)
    });
    Box::new(move || {
        let mut child = child.map_err(|error| CopyError::System(not_forked(&error)))?;
        child.read(timeout).map_err(|error| CopyError::System(not_finished(&error)))?;
        child.finish().map_err(|status| match status.and_then(|status| status.signal()) {
            Some(signal) if [TASK_TIMER.1, EVENT_TIMER.1].contains(&signal) => CopyError::TimeLimit,
            _ => CopyError::System(ended_early(status)),
        })
    })
}

fn spawn(task: BackgroundTask<'_>, tick: Tick, timeout: Duration) -> Result<Box<dyn Child>, String> {
    let (log, parent) = (tempfile::tempfile().ok(), getpid());
    let mut child = Forked::start(timeout, |mut socket| {
        copy::run_in_background(parent, log.as_ref(), tick)?;
        socket.read_exact(&mut [0])?;
        Ok(task())
    })
    .map_err(|error| not_forked(&error))?;
    child.log = log;
    Ok(Box::new(child))
}

fn thread(task: Box<dyn FnOnce() + Send>) {
    // The node notices that the task has been dropped.
    let _ = thread::Builder::new().name("standby".into()).stack_size(STACK_BYTES).spawn(task);
}

/// A copy of the process. Dropping it kills the copy.
struct Forked {
    /// `None` once the child has been waited for.
    id: Option<libc::pid_t>,
    socket: UnixStream,
    output: Vec<u8>,
    /// The standard error of a copy that runs in the background.
    log: Option<File>,
    /// When the node first waited for the output, and for how long it may.
    began: Option<Instant>,
    timeout: Duration,
}

impl Forked {
    fn start(timeout: Duration, task: impl FnOnce(&UnixStream) -> io::Result<Vec<u8>>) -> io::Result<Forked> {
        let ((socket, mut own), parent) = (UnixStream::pair()?, getpid());
        // SAFETY: the child runs only `task` and exits without returning or running destructors. It uses no data
        // that another thread changes without a lock, and the C library makes its allocator usable after a fork.
        match unsafe { libc::fork() } {
            -1 => Err(io::Error::last_os_error()),
            0 => {
                let result = catch_unwind(AssertUnwindSafe(|| {
                    copy::detach(parent, &own)?;
                    let output = task(&own)?;
                    own.write_all(&output)?;
                    own.write_all(&output.len().to_le_bytes())
                }));
                signal_hook::low_level::exit(i32::from(!matches!(result, Ok(Ok(())))))
            }
            id => Ok(Forked { id: Some(id), socket, output: Vec::new(), log: None, began: None, timeout }),
        }
    }

    /// Reads the output for at most `patience`. Returns whether it has ended.
    fn read(&mut self, patience: Duration) -> io::Result<bool> {
        let (now, began, mut chunk) =
            (Instant::now(), *self.began.get_or_insert_with(Instant::now), [0; 1 << 16]);
        loop {
            let left =
                self.timeout.saturating_sub(began.elapsed()).min(patience.saturating_sub(now.elapsed()));
            let read =
                match poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], left.try_into().ok().as_ref()) {
                    Ok(0) if patience < self.timeout && began.elapsed() < self.timeout => return Ok(false),
                    Ok(0) => return Err(io::ErrorKind::TimedOut.into()),
                    Ok(_) => self.socket.read(&mut chunk),
                    Err(error) => Err(error.into()),
                };
            match read {
                Ok(0) => return Ok(true),
                Ok(count) => {
                    self.output.try_reserve(count)?;
                    self.output.extend_from_slice(&chunk[..count]);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits for a child whose output has ended. Returns that output, or the exit status if it is incomplete.
    fn finish(&mut self) -> Result<Vec<u8>, Option<ExitStatus>> {
        let status = self.id.take().and_then(wait);
        complete(std::mem::take(&mut self.output)).ok_or(status)
    }
}

impl Child for Forked {
    fn poll(&mut self, patience: Duration) -> Poll<Result<Vec<u8>, String>> {
        if self.began.is_none() {
            // This fails only if the child has ended, which the read then shows.
            let _ = self.socket.write_all(&[0]);
        }
        Poll::Ready(match self.read(patience) {
            Ok(false) => return Poll::Pending,
            Ok(true) => self.finish().map_err(ended_early),
            Err(error) => Err(not_finished(&error)),
        })
    }

    fn forward_log(&mut self) {
        // A closed log must not stop a node.
        let _ = self
            .log
            .take()
            .map(|mut log| log.rewind().and_then(|()| io::copy(&mut log, &mut io::stderr().lock())));
    }
}

impl Drop for Forked {
    fn drop(&mut self) {
        let Some(id) = self.id else { return };
        // SAFETY: the child has not been waited for, so its ID cannot belong to another process.
        unsafe { libc::kill(id, libc::SIGKILL) };
        wait(id);
    }
}

fn not_forked(error: &io::Error) -> String {
    format!("the node cannot fork a copy of itself: {error}")
}

fn not_finished(error: &io::Error) -> String {
    format!("a copy of the node did not finish: {error}")
}

fn ended_early(status: Option<ExitStatus>) -> String {
    format!("a copy of the node ended early{}", status.map(|it| format!(" ({it})")).unwrap_or_default())
}

/// Checks and removes the length at the end of the child's output. The length proves that the child finished,
/// even if the parent ignores SIGCHLD and so gets no exit status.
fn complete(mut output: Vec<u8>) -> Option<Vec<u8>> {
    let (payload, length) = output.split_last_chunk()?;
    let length = Some(usize::from_le_bytes(*length)).filter(|length| *length == payload.len())?;
    output.truncate(length);
    Some(output)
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

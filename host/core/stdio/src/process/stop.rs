//! Stops a node on SIGTERM or SIGINT, or when the reader closes its standard output.
//!
//! A node that waits only for input blocks in `read`, which none of these events interrupts. Such a node is
//! idle, so the signal handler or the watcher thread exits the process directly.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::Errno;
use signal_hook::consts::{SIGINT, SIGTERM};

/// The stack size of the thread that watches standard output. It is small, because the thread only calls
/// `poll`.
const WATCHER_STACK: usize = 64 << 10;

/// The event that `poll` reports for the write end of a pipe whose reader has closed it.
pub(crate) const READER_CLOSED: PollFlags =
    if cfg!(target_os = "macos") { PollFlags::HUP } else { PollFlags::ERR };

/// Tracks whether a shutdown was requested, and whether the node is idle so that the process can exit at
/// once.
pub struct Stop {
    /// Becomes readable on SIGTERM or SIGINT.
    signals: UnixStream,
    signalled: Arc<AtomicBool>,
    output_closed: Arc<AtomicBool>,
    idle: Arc<AtomicBool>,
    is_watching_reader: bool,
    /// The events to request when polling standard output.
    output_events: PollFlags,
}

impl Stop {
    /// Installs the handlers for SIGTERM and SIGINT. The first signal requests a shutdown. A second one exits
    /// at once, so that a user need not wait for a slow event.
    pub fn on_signals() -> io::Result<Stop> {
        let (signals, sender) = UnixStream::pair()?;
        let (signalled, idle) = (Arc::<AtomicBool>::default(), Arc::<AtomicBool>::default());
        for signal in [SIGTERM, SIGINT] {
            signal_hook::flag::register_conditional_shutdown(signal, 1, signalled.clone())?;
            signal_hook::flag::register(signal, signalled.clone())?;
            signal_hook::flag::register_conditional_shutdown(signal, 0, idle.clone())?;
            signal_hook::low_level::pipe::register(signal, sender.try_clone()?)?;
        }
        // Linux reports a closed pipe unasked, but macOS ignores a descriptor without requested events. Only
        // a pipe gets the request, because macOS rejects it for devices such as `/dev/null`.
        let kind = fstat(rustix::stdio::stdout()).map(|output| FileType::from_raw_mode(output.st_mode));
        let output_events = if kind == Ok(FileType::Fifo) { READER_CLOSED } else { PollFlags::empty() };
        Ok(Stop {
            signals,
            signalled,
            output_closed: Arc::default(),
            idle,
            is_watching_reader: false,
            output_events,
        })
    }

    /// A descriptor that becomes readable on SIGTERM or SIGINT.
    pub fn signals(&self) -> BorrowedFd<'_> {
        self.signals.as_fd()
    }

    /// An entry for `poll` that reports an event when the reader closes standard output.
    pub fn output(&self) -> PollFd<'static> {
        PollFd::from_borrowed_fd(rustix::stdio::stdout(), self.output_events)
    }

    /// Marks the node as idle while it runs the blocking call `wait`. Returns `None` instead if a shutdown
    /// was requested.
    ///
    /// Each side sets its own flag before it reads the other's. So either the node sees the request, or the
    /// requester sees an idle node and exits the process.
    pub fn while_idle<R>(&mut self, wait: impl FnOnce() -> io::Result<R>) -> io::Result<Option<R>> {
        if !self.is_watching_reader {
            self.watch_reader()?;
        }
        self.idle.store(true, SeqCst);
        if self.signalled.load(SeqCst) || self.output_closed.load(SeqCst) {
            return Ok(None);
        }
        let result = wait();
        self.idle.store(false, SeqCst);
        result.map(Some)
    }

    /// Starts a thread that waits for the reader to close standard output.
    fn watch_reader(&mut self) -> io::Result<()> {
        let (output_closed, idle) = (self.output_closed.clone(), self.idle.clone());
        let mut stdout = [self.output()];
        thread::Builder::new().name("reader".into()).stack_size(WATCHER_STACK).spawn(move || {
            while poll(&mut stdout, None) == Err(Errno::INTR) {}
            if stdout[0].revents().contains(READER_CLOSED) {
                output_closed.store(true, SeqCst);
                if idle.load(SeqCst) {
                    signal_hook::low_level::exit(0);
                }
            }
        })?;
        self.is_watching_reader = true;
        Ok(())
    }
}

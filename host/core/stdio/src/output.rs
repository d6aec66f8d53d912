//! Writes a node's outbox to standard output, without the replies whose clients have timed out.

use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::time::Duration;

use glomers_protocol::{HOST, is_client};
use glomers_runtime::guest::Level;
use glomers_runtime::node::{Environment, Node, drop_late_replies};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{Errno, retry_on_intr};

use super::ages::Ages;
use super::arrivals::FULL_PIPE_BYTES;
use super::has_piped_input;
use super::input::Input;
use super::observer::{Observer, waiting_bytes};
use crate::process::{Process, Reload, fallback};

/// The replies of a batch wait for about this long, so that they can share a write.
const MAX_BUFFERING_NS: u64 = 5_000_000;

/// Standard output, with what is known of the requests' ages.
pub(super) struct Output {
    /// `None` if no client can time out: requests do not age, or the input is a file or a terminal.
    timing: Option<(Arc<Observer>, Ages)>,
    /// When the latest read or write ended.
    active_ns: u64,
    /// Whether a user is typing requests, and has not yet seen the hint about peers and services.
    owes_hint: bool,
}

impl Output {
    pub fn new(process: &Process, request_timeout: Duration) -> io::Result<Output> {
        let ages = Ages::new(u64::try_from(request_timeout.as_nanos()).unwrap_or(u64::MAX));
        let is_timed = !request_timeout.is_zero() && has_piped_input();
        let observer = is_timed.then(|| Observer::start(process.origin())).transpose()?;
        Ok(Output {
            timing: observer.map(|observer| (observer, ages)),
            active_ns: 0,
            owes_hint: io::stdin().is_terminal(),
        })
    }

    /// Reads requests that arrived together, and dates them. Returns false if a non-blocking input was empty,
    /// or if a signal interrupted the read.
    pub fn read(&mut self, node: &mut Node<Process>, input: &mut Input) -> io::Result<bool> {
        let limit = self.timing.as_ref().map_or(usize::MAX, |(observer, _)| observer.arrivals().same_date());
        let Some(bytes) = input.read(rustix::stdio::stdin(), limit)? else { return Ok(false) };
        self.active_ns = node.environment().now_ns();
        if let Some((observer, ages)) = &mut self.timing {
            // A short read has emptied the pipe.
            let waiting = if bytes < limit.min(FULL_PIPE_BYTES as usize / 2) { 0 } else { waiting_bytes() };
            ages.begin_batch(
                self.active_ns,
                observer.arrivals().consume(self.active_ns, bytes as u64, waiting),
            );
        }
        Ok(true)
    }

    /// Whether to write before a batch and its timers have ended. A caller without a timeout may read slowly,
    /// and an open request would expire while the write blocks.
    pub fn may_write_early(&self, node: &mut Node<Process>) -> bool {
        !node.outbox().is_empty() && (self.timing.is_some() || !node.is_awaited())
    }

    /// Call this before each wait for input.
    pub fn before_wait(&mut self) {
        if let Some((observer, ages)) = &mut self.timing {
            ages.end_batch(observer.now_ns());
        }
    }

    /// Whether a batch has run for so long that its replies should not wait for the rest of it.
    pub fn is_due(&self, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.active_ns) > MAX_BUFFERING_NS
    }

    /// Writes and clears the outbox.
    pub fn flush(&mut self, node: &mut Node<Process>, reload: &Reload) -> io::Result<()> {
        fallback::record(node, reload);
        if node.outbox().is_empty() {
            return Ok(());
        }
        if self.owes_hint && node.outbox().messages().any(|(dest, _)| !is_client(dest)) {
            self.owes_hint = false;
            node.log(
                Level::Warn,
                &format!("this node has no peers or services; `{HOST} shell` runs it with both"),
            );
        }
        self.active_ns = node.environment().now_ns();
        let dropped = self.timing.as_ref().map_or(0, |(observer, ages)| {
            // Maelstrom never closes the input. A script that has done so waits for all replies.
            let closed_ns = observer.closed_ns();
            let is_late = |received_ns| received_ns < closed_ns && ages.is_late(received_ns, self.active_ns);
            drop_late_replies(node.outbox(), is_late)
        });
        write_all(node.outbox().bytes())?;
        node.outbox().clear();
        if dropped > 0 {
            let replies = if dropped == 1 { "1 reply".to_owned() } else { format!("{dropped} replies") };
            let text = format!(
                "dropped {replies} that a pause, a slow handler or a swap delayed past --request-timeout"
            );
            node.log(Level::Warn, &text);
        }
        Ok(())
    }
}

pub(super) fn write_all(mut bytes: &[u8]) -> io::Result<()> {
    let stdout = rustix::stdio::stdout();
    while !bytes.is_empty() {
        match rustix::io::write(stdout, bytes) {
            Ok(written) => bytes = &bytes[written..],
            Err(Errno::INTR) => {}
            Err(Errno::AGAIN) => {
                retry_on_intr(|| poll(&mut [PollFd::from_borrowed_fd(stdout, PollFlags::OUT)], None))?;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

//! Writes a node's outbox to standard output, without the replies whose clients have timed out.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use glomers_runtime::guest::Level;
use glomers_runtime::node::{Environment, Node, drop_late_replies};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{Errno, retry_on_intr};

use super::ages::Ages;
use super::has_piped_input;
use super::observer::Observer;
use crate::process::{Process, Reload, fallback};

/// The replies of a batch wait for about this long, so that they can share a write.
const MAX_BUFFERING_NS: u64 = 5_000_000;

/// Standard output, with what is known of the requests' ages.
pub(super) struct Output {
    /// `None` if no client can time out: requests do not expire, or the input is a file or a terminal.
    timing: Option<(Arc<Observer>, Ages)>,
    /// When the latest read or write ended.
    active_ns: u64,
}

impl Output {
    pub fn new(process: &Process, request_timeout: Duration) -> io::Result<Output> {
        let ages = Ages::new(u64::try_from(request_timeout.as_nanos()).unwrap_or(u64::MAX));
        let is_timed = !request_timeout.is_zero() && has_piped_input();
        let observer = is_timed.then(|| Observer::start(process.origin())).transpose()?;
        observer.iter().for_each(|observer| observer.record_empty(observer.now_ns()));
        Ok(Output { timing: observer.map(|observer| (observer, ages)), active_ns: 0 })
    }

    /// Dates the requests of a read that has just returned `bytes`.
    pub fn after_read(&mut self, now_ns: u64, bytes: usize) {
        self.active_ns = now_ns;
        if let Some((observer, ages)) = &mut self.timing {
            ages.begin_batch(now_ns, observer.empty_ns(), bytes);
            observer.record_empty(now_ns);
        }
    }

    /// Call this before each wait for input.
    pub fn before_wait(&mut self) {
        if let Some((observer, ages)) = &mut self.timing {
            let now_ns = observer.now_ns();
            ages.end_batch(now_ns);
            observer.end_gap(now_ns);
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

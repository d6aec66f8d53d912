//! Counts a pause of the process against the timeout of the requests that waited in the pipe during it. The
//! node dates a request from the moment it is read, so it would reply to clients that have gone (spec §19.2).
//!
//! Input has no timestamps, so every request that is waiting after a pause is assumed to be as old as the
//! pause. Without a pause, this module reads the clock once per batch and looks at no message.

use std::collections::HashMap;
use std::io;
use std::time::{Duration, Instant};

use glomers_protocol::{Envelope, is_client, json};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::retry_on_intr;

use super::heartbeat::Heartbeat;

/// A backlog of this size may have filled the pipe, so that more old messages wait in the sender.
const FULL_PIPE_BYTES: usize = 8 << 10;

/// How long to wait for a sender that was blocked on a full pipe to write more.
const REFILL: Duration = Duration::from_millis(100);

/// A saturated node never finds its input empty, so a backlog also ends after this long.
const MAX_BACKLOG: Duration = Duration::from_secs(2);

/// The requests that pauses have delayed.
pub(super) struct Pauses {
    heartbeat: Heartbeat,
    request_timeout: Duration,
    backlog: Option<Backlog>,
    /// For each client and `msg_id`: when the request was read, and the pause that preceded that.
    delayed: HashMap<(String, String), (Instant, Duration)>,
}

/// The input that accumulated during a pause, while it is being read.
struct Backlog {
    pause: Duration,
    resumed: Instant,
    bytes: usize,
}

/// A batch of output without its late replies.
pub(super) struct Filtered {
    pub output: Vec<u8>,
    pub dropped: usize,
}

impl Pauses {
    /// Starts to detect pauses. Returns `None` if no client can time out: requests do not expire, or the
    /// input is a file or a terminal.
    pub fn watch(request_timeout: Duration) -> io::Result<Option<Pauses>> {
        let input = FileType::from_raw_mode(fstat(rustix::stdio::stdin())?.st_mode);
        if request_timeout.is_zero() || !matches!(input, FileType::Fifo | FileType::Socket) {
            return Ok(None);
        }
        let heartbeat = Heartbeat::start()?;
        Ok(Some(Pauses { heartbeat, request_timeout, backlog: None, delayed: HashMap::new() }))
    }

    /// Whether [`Pauses::filter`] must run before the loop waits again, so that later input does not count as
    /// delayed.
    pub fn is_pending(&self) -> bool {
        self.heartbeat.has_pause()
    }

    /// Removes the late replies from `output`. `input` has the lines that the node has just handled. Returns
    /// `None` if no pause affects this batch.
    pub fn filter(&mut self, input: &[u8], output: &[u8]) -> Option<Filtered> {
        if let Some(pause) = self.heartbeat.take_pause() {
            let (earlier, bytes) = self.backlog.as_ref().map(|it| (it.pause, it.bytes)).unwrap_or_default();
            self.backlog = Some(Backlog { pause: pause.max(earlier), resumed: Instant::now(), bytes });
        }
        if self.backlog.is_none() && self.delayed.is_empty() {
            return None;
        }
        let pause = self.backlog.as_ref().map(|backlog| backlog.pause);
        self.date_requests(input, pause);
        self.backlog.take_if(|backlog| backlog.ends_after(input.len()));
        let (late, timely): (Vec<_>, Vec<_>) = lines(output).partition(|line| self.is_late(line, pause));
        // Forget a request once the node's own timeout has expired, because the node then drops its reply.
        self.delayed.retain(|_, (read, _)| read.elapsed() < self.request_timeout);
        Some(Filtered { output: timely.concat(), dropped: late.len() })
    }

    fn date_requests(&mut self, input: &[u8], pause: Option<Duration>) {
        for message in lines(input).filter_map(|line| Envelope::parse(line).ok()) {
            let Some(request) = request_key(&message.src, message.body, "msg_id") else { continue };
            match pause {
                Some(pause) => self.delayed.insert(request, (Instant::now(), pause)),
                None => self.delayed.remove(&request),
            };
        }
    }

    /// Whether `line` is a reply whose client has timed out. `pause` also applies to requests that were read
    /// before it, because the process may have paused after it produced the reply.
    fn is_late(&mut self, line: &[u8], pause: Option<Duration>) -> bool {
        let Ok(message) = Envelope::parse(line) else { return false };
        let Some(request) = request_key(&message.dest, message.body, "in_reply_to") else { return false };
        let age = self.delayed.remove(&request).map(|(read, pause)| read.elapsed() + pause).or(pause);
        // Maelstrom waits longer for `init_ok`, and aborts the test without it.
        age.is_some_and(|age| age >= self.request_timeout) && !message.fields.is("init_ok")
    }
}

impl Backlog {
    /// Counts `bytes` as read, and returns whether they were the last.
    fn ends_after(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        let wait = if self.bytes >= FULL_PIPE_BYTES { REFILL } else { Duration::ZERO };
        let mut input = [PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN)];
        self.resumed.elapsed() >= MAX_BACKLOG
            || retry_on_intr(|| poll(&mut input, wait.try_into().ok().as_ref())) != Ok(1)
    }
}

fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split_inclusive(|byte| *byte == b'\n')
}

fn request_key(client: &str, body: &str, id_field: &str) -> Option<(String, String)> {
    json::field(body, id_field).filter(|_| is_client(client)).map(|id| (client.to_owned(), id.to_owned()))
}

//! The threads that serve a process's pipes, and the output that they capture. Each pipe has one thread,
//! which exits when the pipe closes.

use std::io::{ErrorKind, Read, Write};
use std::sync::mpsc::Receiver;
use std::sync::{Mutex, MutexGuard, PoisonError};

use glomers_runtime::guest::{Level, Origin};
use glomers_runtime::node::log_prefix;
use glomers_simulator::cluster::Written;
use glomers_simulator::stdio::{Capture, LineBuffer};

/// The size of the read buffer, in bytes.
const CHUNK: usize = 64 << 10;

/// The limit on each node's retained stderr, in bytes.
const MAX_LOG: usize = 64 << 20;

/// The captured output of a process.
#[derive(Default)]
pub(super) struct Log(Mutex<LogState>);

#[derive(Default)]
struct LogState {
    /// The node's stderr, across all restarts.
    stderr: String,
    capture: Capture,
    has_output_ended: bool,
}

impl Log {
    /// Creates the log for a restarted process, and moves only the accumulated stderr into it.
    pub fn for_restart(&self) -> Log {
        Log(Mutex::new(LogState { stderr: std::mem::take(&mut self.kept().stderr), ..LogState::default() }))
    }

    /// Locks the log. Poisoning is ignored, because a panicking thread leaves the contents usable.
    fn kept(&self) -> MutexGuard<'_, LogState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a copy of the node's stderr, across all restarts.
    pub fn stderr(&self) -> String {
        self.kept().stderr.clone()
    }

    /// Records a line of stdout that is not a valid message.
    pub fn add_junk(&self, line: &[u8], reason: &str) {
        self.kept().capture.add_junk(line, reason);
    }

    pub fn has_output_ended(&self) -> bool {
        self.kept().has_output_ended
    }

    /// Extracts the cause of a crash, such as a panic message, from the process's last output.
    pub fn last_words(&self, node: &str) -> Option<String> {
        self.kept().capture.last_words(&log_prefix(node, Level::Error, Origin::Host)).tell().reason
    }

    pub fn written(&self) -> Written {
        self.kept().capture.written()
    }
}

/// Writes queued lines to a process's stdin, until the pipe or the channel closes.
pub(super) fn feed(mut stdin: impl Write, lines: &Receiver<Vec<u8>>) {
    while let Ok(line) = lines.recv() {
        if stdin.write_all(&line).is_err() {
            return;
        }
    }
}

/// Passes each line of a process's stdout to the callback, until EOF or until the callback returns false.
pub(super) fn listen(stdout: impl Read, log: &Log, mut tell: impl FnMut(Vec<u8>) -> bool) {
    read_lines(stdout, |read| {
        match read {
            Piece::Bytes(count) => log.kept().capture.count_stdout(count),
            Piece::Rest(rest) => log.kept().capture.set_partial(Origin::Stdout, rest),
            Piece::Line(line) => {
                log.kept().capture.add_line(Origin::Stdout, &line);
                return tell(line);
            }
        }
        true
    });
    log.kept().has_output_ended = true;
}

/// Records a process's stderr. If `echo_as` is set, it also prints each line with that prefix.
pub(super) fn capture_stderr(stderr: impl Read, log: &Log, echo_as: Option<&String>) {
    read_lines(stderr, |read| {
        match read {
            Piece::Bytes(_) => {}
            Piece::Rest(rest) => log.kept().capture.set_partial(Origin::Stderr, rest),
            Piece::Line(line) => {
                let mut kept = log.kept();
                kept.capture.add_line(Origin::Stderr, &line);
                let line = String::from_utf8_lossy(&line);
                if kept.stderr.len() < MAX_LOG {
                    kept.stderr.push_str(&line);
                    kept.stderr.push('\n');
                }
                drop(kept);
                if let Some(name) = echo_as {
                    glomers_protocol::diagnostics::output(format_args!("{name}: {line}"));
                }
            }
        }
        true
    });
}

/// An event that [`read_lines`] reports.
enum Piece<'a> {
    /// The number of bytes that one read returned.
    Bytes(usize),
    /// A line without its newline. An overlong line is split into several.
    Line(Vec<u8>),
    /// The unterminated bytes after the last newline.
    Rest(&'a [u8]),
}

/// Reads a stream until EOF, or until `take` returns false for a line.
fn read_lines(mut stream: impl Read, mut take: impl FnMut(Piece<'_>) -> bool) {
    let mut chunk = vec![0; CHUNK];
    let mut buffer = LineBuffer::default();
    let mut is_wanted = true;
    while is_wanted {
        let count = match stream.read(&mut chunk) {
            Ok(0) => break,
            Ok(count) => count,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(_) => break,
        };
        take(Piece::Bytes(count));
        buffer.add(&chunk[..count], |line| is_wanted = is_wanted && take(Piece::Line(line.to_vec())));
        take(Piece::Rest(buffer.rest()));
    }
    if is_wanted {
        buffer.finish(|line| is_wanted = take(Piece::Line(line.to_vec())));
        take(Piece::Rest(&[]));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use glomers_simulator::cluster::{Partial, Pipe};

    use super::*;

    /// A stream that returns one of these chunks for each read.
    struct Pieces(VecDeque<&'static [u8]>);

    impl Read for Pieces {
        fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
            let Some(piece) = self.0.pop_front() else { return Ok(0) };
            buffer[..piece.len()].copy_from_slice(piece);
            Ok(piece.len())
        }
    }

    #[test]
    fn lines_are_the_same_however_they_are_cut() {
        let log = Log::default();
        let mut lines = Vec::new();
        listen(Pieces([b"on".as_slice(), b"e\n\ntw", b"o", b"\nthr", b"ee"].into()), &log, |line| {
            lines.push(String::from_utf8(line).unwrap());
            true
        });
        assert_eq!(lines, ["one", "", "two", "three"]);
        let written = log.written();
        assert_eq!(written.tail, ["stdout: one", "stdout: ", "stdout: two", "stdout: three"]);
        assert_eq!(written.pipe, Some(Pipe { bytes: 14, ..Pipe::default() }));
    }

    /// A stream that records the log's unterminated line before each read.
    struct ObservingStream<'l>(Pieces, &'l Log, Vec<Option<Partial>>);

    impl Read for &mut ObservingStream<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
            self.2.push(self.1.written().pipe.unwrap_or_default().partial);
            self.0.read(buffer)
        }
    }

    #[test]
    fn a_line_that_is_not_ended_is_known_while_it_grows() {
        let log = Log::default();
        let mut stream =
            ObservingStream(Pieces([&b"first\n{\"a"[..], b"\":", b"1}\n"].into()), &log, Vec::new());
        listen(&mut stream, &log, |_| true);
        let partial = |begin: &str| Some(Partial { bytes: begin.len(), begin: begin.to_owned() });
        assert_eq!(stream.2, [None, partial(r#"{"a"#), partial(r#"{"a":"#), None]);
    }

    #[test]
    fn the_end_of_a_line_that_is_not_ended_is_marked() {
        let log = Log::default();
        log.kept().capture.set_partial(Origin::Stdout, b"{\"src\":");
        log.kept().capture.set_partial(Origin::Stderr, b"Traceback");
        let tail = [r#"stdout: {"src": (no line break yet)"#, "stderr: Traceback (no line break yet)"];
        assert_eq!(log.written().tail, tail);
    }
}

//! Lines from a file descriptor, numbered, with a bound on their length.

use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;

use rustix::io::Errno;

/// A line of this length or more is dropped, which bounds the buffer's memory.
pub(super) const MAX_LINE: usize = 64 << 20;

/// The initial buffer size. It bounds a read, and so the batch of lines whose replies share one write.
const CHUNK: usize = 64 << 10;

/// A read buffer that splits its contents into lines.
#[derive(Default)]
pub(super) struct Input {
    buffer: Vec<u8>,
    /// The part of `buffer` that has been read but not yet returned as a line.
    filled: Range<usize>,
    /// `filled` has no line break before this offset.
    searched: usize,
    /// Whether the rest of an overlong line is being discarded.
    skipping: bool,
    lines: u64,
    ended: bool,
}

/// A line of input.
pub(super) struct Line<'a> {
    /// The line number, starting at 1.
    pub number: u64,
    /// The line without its newline, or `None` if it was too long.
    pub text: Option<&'a [u8]>,
}

impl Input {
    /// Reads up to `limit` bytes, and blocks if no input is available. Call it when no complete line is left.
    /// Returns the number of bytes, or `None` if a non-blocking descriptor has no input or a signal
    /// interrupted the read.
    pub fn read(&mut self, fd: BorrowedFd<'_>, limit: usize) -> io::Result<Option<usize>> {
        self.make_room();
        let end = self.buffer.len().min(self.filled.end.saturating_add(limit));
        let count = match rustix::io::read(fd, &mut self.buffer[self.filled.end..end]) {
            Err(Errno::INTR | Errno::AGAIN) => return Ok(None),
            read => read?,
        };
        self.filled.end += count;
        self.ended |= count == 0;
        Ok(Some(count))
    }

    /// Whether all input has been read and returned.
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    /// The next complete line. At the end of input the rest counts as a line.
    pub fn next_line(&mut self) -> Option<Line<'_>> {
        loop {
            let start = self.filled.start;
            let line_break = memchr::memchr(b'\n', &self.buffer[self.searched..self.filled.end]);
            let (end, next) = match line_break {
                Some(at) => (self.searched + at, self.searched + at + 1),
                None if self.ended && !self.filled.is_empty() => (self.filled.end, self.filled.end),
                None => {
                    self.searched = self.filled.end;
                    return self.give_up_long_line();
                }
            };
            self.filled.start = next;
            self.searched = next;
            if std::mem::take(&mut self.skipping) {
                continue;
            }
            self.lines += 1;
            let text = Some(&self.buffer[start..end]).filter(|text| text.len() < MAX_LINE);
            return Some(Line { number: self.lines, text });
        }
    }

    /// Discards the buffered part of an overlong line, and reports the line once.
    fn give_up_long_line(&mut self) -> Option<Line<'_>> {
        if self.skipping {
            self.filled.start = self.filled.end;
            return None;
        }
        if self.filled.len() < MAX_LINE {
            return None;
        }
        self.filled.start = self.filled.end;
        self.skipping = true;
        self.lines += 1;
        Some(Line { number: self.lines, text: None })
    }

    /// Moves the unfinished line to the front and makes room for a read behind it.
    fn make_room(&mut self) {
        self.buffer.copy_within(self.filled.clone(), 0);
        self.searched -= self.filled.start;
        self.filled = 0..self.filled.len();
        if self.filled.is_empty() && self.buffer.len() > CHUNK {
            self.buffer = Vec::new();
        }
        if self.buffer.len() - self.filled.end < CHUNK / 2 {
            let size = (self.buffer.len() * 2).clamp(CHUNK, MAX_LINE + CHUNK);
            self.buffer.resize(size, 0);
        }
    }
}

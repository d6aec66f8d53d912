//! The end of a program's output, kept to explain why it died or did not reply.

use std::collections::VecDeque;

use glomers_protocol::Envelope;
use glomers_protocol::interface::{LastWords, Origin};

use crate::cluster::{Partial, Pipe, Written};

/// The number of trailing lines kept from stdout and stderr combined (spec §3.4).
const TAIL: usize = 32;

/// The number of trailing stderr lines kept. A stack trace may be long, and each thread may print one.
const ERROR_TAIL: usize = 512;

/// The number of characters kept from each line.
const MAX_EXCERPT: usize = 400;

/// The captured output of one incarnation of a program.
#[derive(Debug, Default)]
pub struct Capture {
    tail: VecDeque<(Origin, Vec<u8>)>,
    error_tail: VecDeque<(Origin, Vec<u8>)>,
    pipe: Pipe,
    partial_stderr: Option<Partial>,
}

impl Capture {
    /// Counts bytes of standard output.
    pub fn count_stdout(&mut self, bytes: usize) {
        self.pipe.bytes += bytes as u64;
    }

    /// Records a complete line of a stream.
    pub fn add_line(&mut self, stream: Origin, line: &[u8]) {
        self.set_partial(stream, &[]);
        push(&mut self.tail, TAIL, stream, line);
        if stream == Origin::Stderr {
            push(&mut self.error_tail, ERROR_TAIL, stream, line);
        }
    }

    /// Records the bytes after the last line break of a stream.
    pub fn set_partial(&mut self, stream: Origin, rest: &[u8]) {
        let partial =
            if stream == Origin::Stderr { &mut self.partial_stderr } else { &mut self.pipe.partial };
        // A lone NUL is the second byte of a UTF-16 newline, not the start of a line.
        *partial = (!matches!(rest, [] | [0])).then(|| Partial { bytes: rest.len(), begin: excerpt(rest) });
    }

    /// Records a line of standard output that is not a message. Only the first is kept.
    pub fn add_junk(&mut self, line: &[u8], reason: &str) {
        self.pipe.junk.get_or_insert_with(|| {
            // An envelope with a stray key is kept whole, so that the diagnosis can parse it.
            let text = String::from_utf8_lossy(line);
            let line = match Envelope::parse_output(&text) {
                Ok(_) => text.trim_end_matches('\r').to_owned(),
                Err(_) => excerpt(line),
            };
            (line, reason.to_owned())
        });
    }

    /// The end of standard error, with `prefix` removed from the lines that have it.
    pub fn last_words(&self, prefix: &str) -> LastWords {
        let mut words = LastWords::default();
        for (_, line) in &self.error_tail {
            let line = String::from_utf8_lossy(line);
            words.add(line.strip_prefix(prefix).unwrap_or(&line));
        }
        words
    }

    /// Summarizes the captured output for failure diagnosis.
    pub fn written(&self) -> Written {
        let lines = self.tail.iter().map(|(stream, line)| format!("{}: {}", stream.name(), excerpt(line)));
        let streams = [("stdout", &self.pipe.partial), ("stderr", &self.partial_stderr)];
        let partial = streams.into_iter().filter_map(|(stream, partial)| {
            Some(format!("{stream}: {} (no line break yet)", partial.as_ref()?.begin))
        });
        Written { tail: lines.chain(partial).collect(), pipe: Some(self.pipe.clone()) }
    }
}

/// Appends the start of a line. If there are `most` lines, it reuses the oldest one's memory.
fn push(lines: &mut VecDeque<(Origin, Vec<u8>)>, most: usize, stream: Origin, line: &[u8]) {
    let oldest = if lines.len() == most { lines.pop_front() } else { None };
    let mut kept = oldest.map(|(_, bytes)| bytes).unwrap_or_default();
    kept.clear();
    kept.extend_from_slice(start(line));
    lines.push_back((stream, kept));
}

/// Truncates a line to enough bytes for an excerpt, at up to four bytes per character.
fn start(line: &[u8]) -> &[u8] {
    &line[..line.len().min(4 * MAX_EXCERPT)]
}

fn excerpt(line: &[u8]) -> String {
    glomers_protocol::excerpt(String::from_utf8_lossy(start(line)).trim_end_matches('\r'), MAX_EXCERPT)
}

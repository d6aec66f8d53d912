//! Splits a guest's standard output and error into log lines, and keeps them to explain a crash. They never
//! mix with the node's protocol messages.

use super::{LastWords, Level, Origin, Surroundings};

/// Longest line of guest output logged in one piece, in bytes.
const MAX_LINE: usize = 8 << 10;

/// The WASI resource representations of standard output and standard error.
pub(super) const STDOUT: u32 = 1;
pub(super) const STDERR: u32 = 2;

/// Line buffers for a guest's standard output and standard error.
#[derive(Default)]
pub(super) struct Streams {
    stdout: Vec<u8>,
    stderr: Vec<u8>,
    /// The guest's output and log lines during the current event, which are kept to explain a crash.
    pub words: LastWords,
}

impl Streams {
    pub fn write(&mut self, host: &mut (impl Surroundings + ?Sized), stream: u32, bytes: &[u8]) {
        let pending = if stream == STDERR { &mut self.stderr } else { &mut self.stdout };
        for piece in bytes.split_inclusive(|&byte| byte == b'\n') {
            for piece in piece.chunks(MAX_LINE) {
                pending.extend_from_slice(piece);
                if pending.ends_with(b"\n") || pending.len() >= MAX_LINE {
                    log_line(host, stream, pending, &mut self.words);
                }
            }
        }
    }

    /// Logs unfinished lines.
    pub fn flush(&mut self, host: &mut (impl Surroundings + ?Sized)) {
        for (stream, pending) in [(STDOUT, &mut self.stdout), (STDERR, &mut self.stderr)] {
            if !pending.is_empty() {
                log_line(host, stream, pending, &mut self.words);
            }
        }
    }
}

fn log_line(host: &mut (impl Surroundings + ?Sized), stream: u32, line: &mut Vec<u8>, words: &mut LastWords) {
    let (level, origin) =
        if stream == STDERR { (Level::Warn, Origin::Stderr) } else { (Level::Info, Origin::Stdout) };
    let text = String::from_utf8_lossy(line);
    let text = text.trim_end_matches(['\n', '\r']);
    if origin == Origin::Stderr {
        words.add(text)
    } else {
        words.remark(text)
    }
    if !words.is_said_again() {
        host.log(level, origin, text);
    }
    line.clear();
}

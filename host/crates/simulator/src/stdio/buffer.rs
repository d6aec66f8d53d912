//! Splits a stream into lines.

/// The longest line that is kept in one piece.
const MAX_LINE: usize = 64 << 20;

/// The unfinished line of a stream.
#[derive(Debug, Default)]
pub struct LineBuffer(Vec<u8>);

impl LineBuffer {
    /// Adds bytes, and passes each complete line to `take` without its line break. A line that is too long
    /// comes in pieces.
    pub fn add(&mut self, mut bytes: &[u8], mut take: impl FnMut(&[u8])) {
        while let Some(end) = memchr::memchr(b'\n', bytes) {
            if self.0.is_empty() {
                take(&bytes[..end]);
            } else {
                self.0.extend_from_slice(&bytes[..end]);
                self.finish(&mut take);
            }
            bytes = &bytes[end + 1..];
        }
        self.0.extend_from_slice(bytes);
        if self.0.len() >= MAX_LINE {
            self.finish(take);
        }
    }

    /// The bytes after the last line break.
    pub fn rest(&self) -> &[u8] {
        &self.0
    }

    /// Passes any unterminated line to `take`, as Maelstrom does at the end of a stream.
    pub fn finish(&mut self, take: impl FnOnce(&[u8])) {
        if !self.0.is_empty() {
            take(&std::mem::take(&mut self.0));
        }
    }
}

//! Byte limits for requests and batches, and serialization of values too large to handle in one piece.

use std::io::{self, Write};

use serde::Serialize;

use crate::error::{Error, ErrorCode, Result};

/// The maximum payload of one batch. With its envelope, it fits NATS's default `max_payload` of 1 MiB.
pub const MAX_BATCH_BYTES: usize = 512 << 10;

/// The most data that one request may store. Replication holds several copies of it in a guest's 256 MiB.
pub const MAX_REQUEST_BYTES: usize = 16 << 20;

/// The length of a value as JSON, computed without allocating. Counting stops at a part that cannot be
/// serialized.
pub fn json_bytes<T: Serialize + ?Sized>(value: &T) -> usize {
    let mut count = 0;
    // Ignore errors, because the caller gets the same error when it serializes the value.
    let _ = serde_json::to_writer(Sink(|bytes: &[u8]| count += bytes.len()), value);
    count
}

/// Refuses data larger than [`MAX_REQUEST_BYTES`] with error 12. Call it before the request has any effect.
pub fn check_request<T: Serialize + ?Sized>(data: &T) -> Result<()> {
    let bytes = json_bytes(data);
    if bytes <= MAX_REQUEST_BYTES {
        return Ok(());
    }
    let text = format!("the request holds {bytes} bytes of data; the limit is {MAX_REQUEST_BYTES}");
    Err(Error::new(ErrorCode::MalformedRequest, text))
}

/// Fills a batch up to [`MAX_BATCH_BYTES`]. The first item always fits, so a large one cannot block a queue.
#[derive(Debug)]
pub struct Budget {
    used_bytes: usize,
    limit_bytes: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Budget::new(MAX_BATCH_BYTES)
    }
}

impl Budget {
    /// Creates the budget of an empty batch with a custom limit.
    pub fn new(limit_bytes: usize) -> Self {
        Budget { used_bytes: 0, limit_bytes }
    }

    /// Counts an item and returns whether it fits. Once one does not fit, no later one does.
    pub fn admit(&mut self, bytes: usize) -> bool {
        let is_first = self.used_bytes == 0;
        self.used_bytes = self.used_bytes.saturating_add(bytes).saturating_add(",".len());
        is_first || self.used_bytes <= self.limit_bytes
    }
}

/// A value's JSON in pieces of `chunk_bytes`, plus up to three bytes to complete a character. Unlike one
/// growing buffer, this needs no more memory than the text itself.
///
/// # Panics
/// If the value cannot be written as JSON, or `chunk_bytes` is zero.
pub fn json_chunks<T: Serialize + ?Sized>(value: &T, chunk_bytes: usize) -> Vec<String> {
    assert!(chunk_bytes > 0, "a chunk holds at least one byte");
    let (mut chunks, mut current) = (Vec::new(), Vec::new());
    let append = |mut bytes: &[u8]| {
        let starts_character = |byte: u8| byte & 0xc0 != 0x80;
        while let Some(end) =
            (chunk_bytes.saturating_sub(current.len())..bytes.len()).find(|&at| starts_character(bytes[at]))
        {
            chunks.push([&current, &bytes[..end]].concat());
            current.clear();
            bytes = &bytes[end..];
        }
        current.extend_from_slice(bytes);
    };
    serde_json::to_writer(Sink(append), value)
        .unwrap_or_else(|error| panic!("a value cannot be written as JSON: {error}"));
    chunks.push(current);
    chunks.into_iter().map(|chunk| String::from_utf8(chunk).expect("chunks end between characters")).collect()
}

struct Sink<F>(F);

impl<F: FnMut(&[u8])> Write for Sink<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

//! Reads input files: compressed or plain, UTF-8 or UTF-16, with any kind of line ending.
//!
//! Use [`read_text`] for a file that a person may have written or edited. For a stream, combine [`decompressed`] with
//! [`decoded`]. Reading fails with an error before the input exhausts the [memory].

mod encoding;
pub mod memory;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use lz4_flex::frame::FrameDecoder;
use zstd::Decoder;

pub use encoding::decoded;

const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
const LZ4_MAGIC: &[u8] = &[0x04, 0x22, 0x4d, 0x18];
const ZSTD_MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// Reads a text file as UTF-8 with `\n` line endings and no byte-order mark. Use it instead of `fs::read_to_string`.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    text_of(decompressed(File::open(path)?))
}

/// Like [`read_text`], for a stream such as standard input.
pub fn text_of(input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    decoded(input).read_to_end(&mut bytes)?;
    let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    // No text has a NUL, but UTF-16 without a byte-order mark has many.
    let text = valid.split('\0').next().unwrap_or_default();
    if text.len() == bytes.len() {
        return String::from_utf8(bytes).map_err(io::Error::other);
    }
    let reason = format!("line {} is not UTF-8; save the file as UTF-8", 1 + text.matches('\n').count());
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Wraps a stream so that it is decompressed if it uses gzip, LZ4 or Zstandard. Other input passes through unchanged.
///
/// Reading fails with [`io::ErrorKind::OutOfMemory`] once the process has reached the [memory] limit.
pub fn decompressed<'r>(input: impl Read + 'r) -> Box<dyn Read + 'r> {
    let mut input = BufReader::new(input);
    let beginning = input.fill_buf().unwrap_or_default();
    if beginning.starts_with(GZIP_MAGIC) {
        memory::guarded(MultiGzDecoder::new(input))
    } else if beginning.starts_with(LZ4_MAGIC) {
        memory::guarded(FrameDecoder::new(input))
    } else if beginning.starts_with(ZSTD_MAGIC) {
        memory::guarded(Decoder::with_buffer(input).expect("there is memory for a window"))
    } else {
        memory::guarded(input)
    }
}

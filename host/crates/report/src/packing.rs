//! Compresses the data columns that the HTML report embeds. A column holds one field of many records. It is
//! compressed while it is written, so it is never held uncompressed in memory.

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::ZlibEncoder;
use glomers_checker::history::Value;
use glomers_checker::history::column::Column;

/// The maximum number of bytes that the HTML report shows of one string, such as a message body. The run's
/// stored files have the full text.
const MAX_TEXT: usize = 2 << 10;

/// The zlib compression level. Level 3 takes twice as long as level 1, and makes report data only 10%
/// smaller.
pub(super) const LEVEL: Compression = Compression::new(1);

/// The number of bytes to buffer before compressing them.
const BLOCK_BYTES: usize = 1 << 16;

/// A column of report data that is compressed as it is written.
pub(super) struct Packing {
    encoder: ZlibEncoder<Vec<u8>>,
    block: Column,
    /// The number of bytes already passed to the encoder.
    encoded_bytes: usize,
}

impl Default for Packing {
    fn default() -> Packing {
        Packing { encoder: ZlibEncoder::new(Vec::new(), LEVEL), block: Column::default(), encoded_bytes: 0 }
    }
}

impl Packing {
    /// The uncompressed size of the column in bytes.
    pub fn len(&self) -> usize {
        self.encoded_bytes + self.block.0.len()
    }

    /// Appends a number to the column.
    pub fn push(&mut self, number: u64) {
        self.block.push(number);
        self.compress_if_full();
    }

    fn extend(&mut self, bytes: &[u8]) {
        self.block.0.extend_from_slice(bytes);
        self.compress_if_full();
    }

    fn compress_if_full(&mut self) {
        if self.block.0.len() >= BLOCK_BYTES {
            self.compress_block();
        }
    }

    fn compress_block(&mut self) {
        self.encoder.write_all(&self.block.0).expect("writing to memory cannot fail");
        self.encoded_bytes += self.block.0.len();
        self.block.0.clear();
    }

    /// Finishes the column and returns its compressed bytes.
    pub fn end(mut self) -> Vec<u8> {
        self.compress_block();
        self.encoder.finish().expect("writing to memory cannot fail")
    }
}

impl Write for Packing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.extend(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A list of compressed columns, each with its name.
pub(super) type Packed = Vec<(&'static str, Vec<u8>)>;

/// A list of strings, stored as two compressed columns: the concatenated bytes, and the length of each
/// string.
#[derive(Default)]
pub(super) struct Texts {
    /// The concatenated strings.
    pub texts: Packing,
    /// The length of each string in bytes.
    pub lengths: Packing,
    max_bytes: usize,
    /// The number of strings that were left out to keep the list's total size within `max_bytes`.
    pub omitted: usize,
    /// A reusable buffer in which `push_value` serializes its argument as JSON.
    value: Vec<u8>,
}

impl Texts {
    /// Creates an empty list whose total size is limited to about `max_bytes`.
    pub fn within(max_bytes: usize) -> Texts {
        Texts { max_bytes, ..Texts::default() }
    }

    /// Appends `value` as JSON text, truncated to `MAX_TEXT` bytes.
    pub fn push_value(&mut self, value: &Value) {
        let mut text = std::mem::take(&mut self.value);
        text.clear();
        value.write(&mut text);
        self.push(str::from_utf8(&text).expect("JSON is a text"));
        self.value = text;
    }

    /// Appends `text`, truncated to `MAX_TEXT` bytes. Appends an empty string instead if the list would
    /// exceed its total size limit.
    pub fn push(&mut self, text: &str) {
        let start = self.texts.len();
        if start + text.len().min(MAX_TEXT) > self.max_bytes {
            self.omitted += 1;
        } else {
            self.texts.extend(&text.as_bytes()[..text.floor_char_boundary(MAX_TEXT)]);
            if text.len() > MAX_TEXT {
                self.texts.extend(format!(" … ({} bytes in total)", text.len()).as_bytes());
            }
        }
        self.lengths.push((self.texts.len() - start) as u64);
    }
}

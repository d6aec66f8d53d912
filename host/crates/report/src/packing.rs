//! Columns of the page's data, compressed as they come: no long run is held.

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::ZlibEncoder;
use glomers_checker::history::Value;
use glomers_checker::history::column::Column;

/// Bytes of a body or value that are shown; the files of the store have all of it.
const MAX_TEXT: usize = 2 << 10;

/// Fast: the third level takes twice as long as the first and makes data like ours a tenth smaller.
pub(super) const LEVEL: Compression = Compression::new(1);

/// How much is compressed at a time.
const BLOCK_BYTES: usize = 1 << 16;

/// A column, compressed as it comes: none of a long run is held.
pub(super) struct Packing {
    packer: ZlibEncoder<Vec<u8>>,
    block: Column,
    /// Bytes of it before the block.
    packed: usize,
}

impl Default for Packing {
    fn default() -> Packing {
        Packing { packer: ZlibEncoder::new(Vec::new(), LEVEL), block: Column::default(), packed: 0 }
    }
}

impl Packing {
    /// How many bytes it has.
    pub fn len(&self) -> usize {
        self.packed + self.block.0.len()
    }

    /// Adds a number.
    pub fn push(&mut self, number: u64) {
        self.block.push(number);
        self.pack_full();
    }

    fn extend(&mut self, bytes: &[u8]) {
        self.block.0.extend_from_slice(bytes);
        self.pack_full();
    }

    fn pack_full(&mut self) {
        if self.block.0.len() >= BLOCK_BYTES {
            self.pack();
        }
    }

    fn pack(&mut self) {
        self.packer.write_all(&self.block.0).expect("memory takes everything");
        self.packed += self.block.0.len();
        self.block.0.clear();
    }

    /// What is left of it.
    pub fn end(mut self) -> Vec<u8> {
        self.pack();
        self.packer.finish().expect("memory takes everything")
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

/// Some columns with their names.
pub(super) type Packed = Vec<(&'static str, Vec<u8>)>;

/// Texts one behind the other, and their lengths.
#[derive(Default)]
pub(super) struct Texts {
    /// All of them.
    pub texts: Packing,
    /// How long each is.
    pub lengths: Packing,
    bound: usize,
    /// How many did not fit.
    pub omitted: usize,
    /// Room to write a value.
    value: Vec<u8>,
}

impl Texts {
    /// None yet. Together they will have at most so many bytes.
    pub fn within(bound: usize) -> Texts {
        Texts { bound, ..Texts::default() }
    }

    /// Adds what is shown of a value.
    pub fn push_value(&mut self, value: &Value) {
        let mut text = std::mem::take(&mut self.value);
        text.clear();
        value.write(&mut text);
        self.push(str::from_utf8(&text).expect("JSON is a text"));
        self.value = text;
    }

    /// Adds what is shown of a text.
    pub fn push(&mut self, text: &str) {
        let start = self.texts.len();
        if start + text.len().min(MAX_TEXT) > self.bound {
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

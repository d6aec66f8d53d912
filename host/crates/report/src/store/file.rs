//! Reads and writes the files of a stored run. Small files are plain text. Large files are compressed with
//! Zstandard and get the suffix `.zst`. The read functions accept both forms.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use glomers_checker::history::decompressed;
use glomers_checker::input;
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

/// Files larger than this many bytes are compressed.
const SHORT_BYTES: usize = 1 << 20;

/// The base-2 logarithm of Zstandard's window size in bytes. Replies to reads often repeat a node's whole
/// data set, and the window is large enough to span many such replies.
const WINDOW_BITS: u32 = 22;

/// The size of an independently compressed block. Larger blocks compress better, because Zstandard only finds
/// repeated data within a block.
const BLOCK_BYTES: usize = 8 << 20;

/// Writes one file of a run, and compresses it if it becomes large.
pub struct Writer {
    path: PathBuf,
    /// The buffered bytes that have not been written yet.
    block: Vec<u8>,
    output: Option<(File, Compressor<'static>)>,
}

impl Writer {
    /// Creates a writer for the file `name` in `folder`.
    pub fn create(folder: &Path, name: &str) -> Writer {
        Writer { path: folder.join(name), block: Vec::new(), output: None }
    }

    /// Writes the remaining buffered bytes. The file is incomplete until this is called.
    pub fn finish(mut self) -> io::Result<()> {
        if self.output.is_none() && self.block.len() <= SHORT_BYTES {
            return fs::write(self.path, self.block);
        }
        self.write_frame()
    }

    /// Compresses the buffer as one Zstandard frame and writes it. This is much faster than streaming
    /// compression.
    fn write_frame(&mut self) -> io::Result<()> {
        if self.output.is_none() {
            let mut compressor = Compressor::new(1)?;
            compressor.set_parameter(CParameter::WindowLog(WINDOW_BITS))?;
            self.output = Some((File::create(compressed(&self.path))?, compressor));
        }
        let Some((file, compressor)) = &mut self.output else { return Ok(()) };
        file.write_all(&compressor.compress(&self.block)?)?;
        self.block.clear();
        Ok(())
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.block.extend_from_slice(bytes);
        if self.block.len() >= BLOCK_BYTES {
            self.write_frame()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns the path under which a file is stored: `path` itself, `path` with the suffix `.zst`, or `path`
/// with the suffix `.lz4`, which older versions of this program wrote.
pub fn find(path: &Path) -> PathBuf {
    let names = [path.to_owned(), compressed(path), with_suffix(path, ".lz4")];
    names.into_iter().find(|name| name.exists()).unwrap_or_else(|| path.to_owned())
}

/// Opens a stored file, and decompresses it if necessary.
pub fn open(path: &Path) -> io::Result<BufReader<impl Read + use<>>> {
    Ok(BufReader::with_capacity(1 << 18, decompressed(File::open(find(path))?)))
}

/// Reads a whole stored file, and decompresses it if necessary.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a JSON file as [text](input::read_text). Fails if parsing it would exceed the [memory
/// limit](input::memory).
pub fn read_json(path: &Path) -> io::Result<String> {
    let text = input::read_text(find(path))?;
    ensure_parsable(&text)?;
    Ok(text)
}

/// Fails if parsing this JSON would exceed the memory limit.
pub(crate) fn ensure_parsable(json: &str) -> io::Result<()> {
    if json.len() <= SHORT_BYTES {
        return Ok(());
    }
    // Estimate the memory from the number of commas and opening brackets, because a JSON parser allocates for
    // each element and each collection, however short its text is.
    let cost = |byte: u8| usize::from(byte == b',') * 40 + usize::from(matches!(byte, b'[' | b'{')) * 128;
    input::memory::ensure_room(json.bytes().map(cost).sum())
}

pub(crate) fn compressed(path: &Path) -> PathBuf {
    with_suffix(path, ".zst")
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_round_trip_and_only_large_ones_are_compressed() {
        let folder = tempfile::tempdir().unwrap();
        for (lines, is_compressed) in [(0, false), (1_000, false), (200_000, true)] {
            let mut file = Writer::create(folder.path(), "a.jsonl");
            let text: String = (0..lines).map(|line| format!("{{\"line\":{line}}}\n")).collect();
            text.lines().for_each(|line| writeln!(file, "{line}").unwrap());
            file.finish().unwrap();
            let path = folder.path().join("a.jsonl");
            assert_eq!(path.exists(), !is_compressed);
            assert_eq!(read(&path).unwrap(), text.into_bytes());
            let size = fs::metadata(find(&path)).unwrap().len();
            assert!(size < 1_000_000, "{lines} lines in {size} bytes");
            fs::remove_file(find(&path)).unwrap();
        }
    }

    #[test]
    fn lz4_files_of_older_versions_are_readable() {
        let folder = tempfile::tempdir().unwrap();
        let mut old = lz4_flex::frame::FrameEncoder::new(Vec::new());
        old.write_all(b"{}\n").unwrap();
        fs::write(folder.path().join("a.jsonl.lz4"), old.finish().unwrap()).unwrap();
        assert_eq!(read(&folder.path().join("a.jsonl")).unwrap(), b"{}\n");
    }
}

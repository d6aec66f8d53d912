//! Files of the store. A short one is text, to be read with anything; a long one is compressed with Zstandard and has that in its
//! name: `zstdcat journal.jsonl.zst`. Whoever reads here need not know which it is.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use glomers_checker::history::decompressed;
use glomers_checker::input;
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

/// What is longer than this is compressed.
const SHORT_BYTES: usize = 1 << 20;

/// How far back something may be to be found when it is said again, as a power of two: many reads of everything.
const WINDOW_BITS: u32 = 22;

/// So much is compressed at a time. In the next block everything has to be said again once.
const BLOCK_BYTES: usize = 8 << 20;

/// A file that is written.
pub struct Writer {
    path: PathBuf,
    /// What is not in the file yet.
    block: Vec<u8>,
    rest: Option<(File, Compressor<'static>)>,
}

impl Writer {
    /// A new file in a folder.
    pub fn create(folder: &Path, name: &str) -> Writer {
        Writer { path: folder.join(name), block: Vec::new(), rest: None }
    }

    /// Writes what is not written yet.
    pub fn finish(mut self) -> io::Result<()> {
        if self.rest.is_none() && self.block.len() <= SHORT_BYTES {
            return fs::write(self.path, self.block);
        }
        self.pack()
    }

    /// Writes the block as a frame of its own: in one piece it is compressed much faster than as a stream.
    fn pack(&mut self) -> io::Result<()> {
        if self.rest.is_none() {
            let mut packer = Compressor::new(1)?;
            packer.set_parameter(CParameter::WindowLog(WINDOW_BITS))?;
            self.rest = Some((File::create(compressed(&self.path))?, packer));
        }
        let Some((file, packer)) = &mut self.rest else { return Ok(()) };
        file.write_all(&packer.compress(&self.block)?)?;
        self.block.clear();
        Ok(())
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.block.extend_from_slice(bytes);
        if self.block.len() >= BLOCK_BYTES {
            self.pack()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The file that was written under this name: itself, or what it was compressed to, by older versions
/// with LZ4.
pub fn find(path: &Path) -> PathBuf {
    let names = [path.to_owned(), compressed(path), ending(path, ".lz4")];
    names.into_iter().find(|name| name.exists()).unwrap_or_else(|| path.to_owned())
}

/// Opens the file that was written under this name.
pub fn open(path: &Path) -> io::Result<BufReader<impl Read + use<>>> {
    Ok(BufReader::with_capacity(1 << 18, decompressed(File::open(find(path))?)))
}

/// All of the file that was written under this name.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a JSON file as [text](input::read_text). Fails if parsing it would pass the [memory limit](input::memory).
pub fn read_json(path: &Path) -> io::Result<String> {
    let text = input::read_text(find(path))?;
    ensure_parsable(&text)?;
    Ok(text)
}

/// Fails if parsing this JSON would pass the memory limit.
pub(crate) fn ensure_parsable(json: &str) -> io::Result<()> {
    if json.len() <= SHORT_BYTES {
        return Ok(());
    }
    // A parser allocates for each element and each collection, however short their text is.
    let cost = |byte: u8| usize::from(byte == b',') * 40 + usize::from(matches!(byte, b'[' | b'{')) * 128;
    input::memory::ensure_room(json.bytes().map(cost).sum())
}

pub(crate) fn compressed(path: &Path) -> PathBuf {
    ending(path, ".zst")
}

fn ending(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_long_files_are_read_alike_and_long_ones_take_little_room() {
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
    fn what_older_versions_have_compressed_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let mut old = lz4_flex::frame::FrameEncoder::new(Vec::new());
        old.write_all(b"{}\n").unwrap();
        fs::write(folder.path().join("a.jsonl.lz4"), old.finish().unwrap()).unwrap();
        assert_eq!(read(&folder.path().join("a.jsonl")).unwrap(), b"{}\n");
    }
}

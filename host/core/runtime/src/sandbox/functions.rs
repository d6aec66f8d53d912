//! Caches the machine code of single functions. Most of a Python, JavaScript or Go plugin is its language's
//! runtime, whose functions are the same after an edit, and in other plugins.
//!
//! The cache is one file of records, to which every process appends what it had to compile. A record has the
//! compiler's key for a function, and a checksum. Opening the file reads only the records' headers. A process
//! removes an incomplete last record before it appends.

use std::borrow::Cow;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use rustc_hash::FxHashMap;
use wasmtime::CacheStore;

use super::file_lock::FileLock;

/// The path of the function cache. Like every cache entry, it has its own directory.
pub(super) const FILE: &str = "glomers-functions/code";

/// The length in bytes of a key or a checksum.
const HASH: usize = 32;

type Hash = [u8; HASH];

/// The functions that were compiled before, and those that this process has compiled.
pub(super) struct Functions {
    path: PathBuf,
    file: Option<Mutex<File>>,
    /// The position of each key's checksum and code. A later record replaces an earlier one.
    index: FxHashMap<Hash, Range<u64>>,
    added: Mutex<FxHashMap<Hash, Vec<u8>>>,
}

impl Functions {
    /// Indexes the functions in the cache of this directory.
    pub(super) fn open(cache: &Path) -> Functions {
        let path = cache.join(FILE);
        let file = File::open(&path).ok();
        let index = file.iter().flat_map(Records::of).collect();
        Functions { path, file: file.map(Mutex::new), index, added: Mutex::default() }
    }

    /// Appends the new functions. A file that would exceed `max_bytes` is emptied first.
    pub(super) fn save(self, max_bytes: u64) -> io::Result<()> {
        let mut added = self.added.into_inner().unwrap_or_else(PoisonError::into_inner);
        fs::create_dir_all(self.path.parent().expect("it is in a directory"))?;
        let file = File::options().write(true).create(true).truncate(false).open(&self.path)?;
        // Mark the file as recently used, because eviction goes by modification time.
        file.set_modified(SystemTime::now())?;
        if added.is_empty() {
            return Ok(());
        }
        let lock = FileLock::acquire(&self.path, "to update the cache")?;
        let mut file = lock.file();
        // Another process may have appended to the file, or emptied it, since it was indexed.
        let mut records = Records::of(file);
        for (key, _) in &mut records {
            // If an indexed function had to be compiled again, its stored record is damaged. Append a new one
            // to replace it.
            if !self.index.contains_key(&key) {
                added.remove(&key);
            }
        }
        let new: Vec<u8> = added.iter().flat_map(|(key, code)| record(key, code)).collect();
        let end = if records.at + new.len() as u64 > max_bytes { 0 } else { records.at };
        file.set_len(end)?;
        file.seek(SeekFrom::Start(end))?;
        file.write_all(&new)
    }
}

impl CacheStore for Functions {
    fn get(&self, key: &[u8]) -> Option<Cow<'_, [u8]>> {
        let range = self.index.get(key)?;
        let mut record = vec![0; usize::try_from(range.end - range.start).ok()?];
        read_at(
            &self.file.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner),
            range.start,
            &mut record,
        )?;
        let code = record.split_off(HASH);
        let is_intact = checksum_of(key.try_into().ok()?, &code).as_bytes()[..] == record;
        is_intact.then_some(Cow::Owned(code))
    }

    fn insert(&self, key: &[u8], code: Vec<u8>) -> bool {
        let Ok(key) = key.try_into() else { return false };
        self.added.lock().unwrap_or_else(PoisonError::into_inner).insert(key, code);
        true
    }
}

impl fmt::Debug for Functions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} functions of {}", self.index.len(), self.path.display())
    }
}

/// Encodes a record as the code's length, the key, the checksum and the code.
fn record(key: &Hash, code: &[u8]) -> Vec<u8> {
    [&(code.len() as u32).to_le_bytes()[..], key, checksum_of(key, code).as_bytes(), code].concat()
}

/// A record's checksum. It also covers the key, because another process may overwrite the record after this
/// one has indexed it.
fn checksum_of(key: &Hash, code: &[u8]) -> blake3::Hash {
    blake3::keyed_hash(key, code)
}

fn read_at(mut file: &File, offset: u64, buffer: &mut [u8]) -> Option<()> {
    file.seek(SeekFrom::Start(offset)).and_then(|_| file.read_exact(buffer)).ok()
}

/// The complete records of a file: their keys, and the positions of their checksums and code.
struct Records<'a> {
    file: &'a File,
    file_bytes: u64,
    at: u64,
}

impl Records<'_> {
    fn of(file: &File) -> Records<'_> {
        Records { file, file_bytes: file.metadata().map_or(0, |metadata| metadata.len()), at: 0 }
    }
}

impl Iterator for Records<'_> {
    type Item = (Hash, Range<u64>);

    fn next(&mut self) -> Option<Self::Item> {
        let mut header = [0; size_of::<u32>() + HASH];
        read_at(self.file, self.at, &mut header)?;
        let (length, key) = header.split_first_chunk()?;
        let start = self.at + header.len() as u64;
        let end = start + HASH as u64 + u64::from(u32::from_le_bytes(*length));
        if end > self.file_bytes {
            return None;
        }
        self.at = end;
        Some((key.try_into().ok()?, start..end))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::engine::{Sandbox, compiler};
    use super::*;

    const SUM: &[u8] = br#"(component (core module
        (func (export "sum") (param i32 i32) (result i32) local.get 0 local.get 1 i32.add)
        (func (export "twice") (param i32) (result i32) local.get 0 i32.const 2 i32.mul)))"#;

    const KEYS: [Hash; 3] = [[1; HASH], [2; HASH], [3; HASH]];

    fn keep(cache: &Path, keys: &[Hash]) {
        let functions = Functions::open(cache);
        let unknown = keys.iter().filter(|key| functions.get(&key[..]).is_none());
        unknown.for_each(|key| assert!(functions.insert(key, vec![key[0]; 100])));
        functions.save(u64::MAX).unwrap();
    }

    fn known(cache: &Path) -> [Option<Vec<u8>>; 3] {
        let functions = Functions::open(cache);
        KEYS.map(|key| functions.get(&key).map(Cow::into_owned))
    }

    #[test]
    fn cached_functions_give_the_same_artefact() {
        let (cache, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let wasm = wat::parse_bytes(SUM).unwrap();
        let plain = sandbox.engine().precompile_component(&wasm).unwrap();
        // Use one thread. Cache keys can depend on what a thread compiled earlier, so parallel compilation
        // causes misses.
        let single_thread = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
        for is_known in [false, true] {
            let functions = Arc::new(Functions::open(cache.path()));
            assert_eq!(functions.index.is_empty(), !is_known);
            let compiled = || {
                compiler(sandbox.engine(), functions.clone()).unwrap().precompile_component(&wasm).unwrap()
            };
            assert!(single_thread.install(compiled) == plain);
            let functions = Arc::into_inner(functions).expect("the engine is gone");
            assert_eq!(functions.added.lock().unwrap().is_empty(), is_known);
            functions.save(u64::MAX).unwrap();
        }
    }

    #[test]
    fn what_is_damaged_or_half_written_is_compiled_again() {
        let cache = tempfile::tempdir().unwrap();
        keep(cache.path(), &KEYS[..2]);
        let code = KEYS.map(|key| Some(vec![key[0]; 100]));
        assert_eq!(known(cache.path()), [code[0].clone(), code[1].clone(), None]);

        let path = cache.path().join(FILE);
        let whole = fs::read(&path).unwrap();
        fs::write(&path, &whole[..whole.len() - 1]).unwrap();
        assert_eq!(known(cache.path()).iter().flatten().count(), 1);
        keep(cache.path(), &KEYS);
        assert_eq!(known(cache.path()), code, "the half record is gone, and nothing is there twice");
        assert_eq!(fs::metadata(&path).unwrap().len(), whole.len() as u64 / 2 * 3);

        let mut damaged = fs::read(&path).unwrap();
        *damaged.last_mut().unwrap() ^= 1;
        fs::write(&path, damaged).unwrap();
        assert_eq!(known(cache.path()).iter().flatten().count(), 2);
        keep(cache.path(), &KEYS);
        assert_eq!(known(cache.path()), code, "a good record takes the place of a damaged one");
    }

    #[test]
    fn a_record_that_was_overwritten_after_indexing_is_not_used() {
        let cache = tempfile::tempdir().unwrap();
        keep(cache.path(), &KEYS[..1]);
        let (reader, writer) = (Functions::open(cache.path()), Functions::open(cache.path()));
        writer.insert(&KEYS[1], vec![2; 100]);
        writer.save(200).unwrap();
        assert_eq!(reader.get(&KEYS[0]), None);
    }

    #[test]
    fn a_file_that_exceeds_its_limit_is_emptied() {
        let cache = tempfile::tempdir().unwrap();
        keep(cache.path(), &KEYS[..2]);
        let functions = Functions::open(cache.path());
        functions.insert(&KEYS[2], vec![3; 100]);
        functions.save(400).unwrap();
        assert_eq!(known(cache.path()), [None, None, Some(vec![3; 100])]);
    }
}

//! Values larger than the host allows for one key. Such a key holds `#` and the number of chunks, which is
//! not JSON, and the chunks are under `KEY#0`, `KEY#1` and so on. A value that fits one chunk is stored as
//! usual.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Batch, Disk, from_bytes};
use crate::host::DiskError;
use crate::size::json_chunks;

/// Just under 1 MiB, because stores allocate pages in powers of two.
const CHUNK_BYTES: usize = 1_040_000;

impl Disk {
    /// Reads a value written by [`Batch::write_chunked`] or by an ordinary write.
    pub fn read_chunked<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, DiskError> {
        let Some(head) = self.read_bytes(key)? else { return Ok(None) };
        let Some(count) = chunk_count(&head) else { return from_bytes(&head).map(Some) };
        let mut bytes = Vec::with_capacity(count * (CHUNK_BYTES + 3));
        for key in (0..count).map(|number| chunk_key(key, number)) {
            bytes.extend(
                self.read_bytes(&key)?.ok_or_else(|| DiskError::Unexpected(format!("{key} is missing")))?,
            );
        }
        from_bytes(&bytes).map(Some)
    }
}

impl Batch {
    /// Sets a key to a value that may exceed `--max-value`, using further keys that start with `KEY#`. Read
    /// it with [`Disk::read_chunked`].
    ///
    /// # Panics
    /// If the value cannot be written as JSON.
    pub fn write_chunked<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) {
        let old_head = self.runtime.host.disk_read(key.as_bytes()).ok().flatten();
        let old_count = old_head.and_then(|head| chunk_count(&head)).unwrap_or(0);
        let mut chunks = json_chunks(value, CHUNK_BYTES);
        let head = if chunks.len() == 1 { chunks.remove(0) } else { format!("#{}", chunks.len()) };
        self.changes.push((key.into(), Some(head.into())));
        (chunks.len()..old_count).for_each(|number| self.remove(chunk_key(key, number)));
        for (number, chunk) in chunks.into_iter().enumerate() {
            self.changes.push((chunk_key(key, number).into(), Some(chunk.into())));
        }
    }
}

fn chunk_count(head: &[u8]) -> Option<usize> {
    str::from_utf8(head.strip_prefix(b"#")?).ok()?.parse().ok()
}

fn chunk_key(key: &str, number: usize) -> String {
    format!("{key}#{number}")
}

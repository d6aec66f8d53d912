//! Changes that a guest can read back, but that have not reached its disk.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::{Change, Contents, DiskError, FORMAT_KEY, stored_bytes};

/// Uncommitted changes to a disk. Every operation has the result that it would have on that disk, which must
/// not change meanwhile.
#[derive(Clone, Default)]
pub struct Overlay {
    /// `None` marks a deleted key.
    values: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The size that the disk would have, or `None` before the first write.
    bytes: Option<usize>,
}

impl Overlay {
    /// See [`Contents::read`].
    pub fn read(&self, disk: &Contents, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.values.get(key).map_or_else(|| disk.read(key), |value| Ok(value.clone()))
    }

    /// Like [`Contents::scan`], but borrows the entries, so that the caller can check their size first.
    pub fn scan<'d>(
        &'d self,
        disk: &'d Contents,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<[&'d [u8]; 2]>, DiskError> {
        if end.is_some_and(|end| end <= start) {
            return Ok(Vec::new());
        }
        let range = (Bound::Included(start), end.map_or(Bound::Unbounded, Bound::Excluded));
        let stored = disk.entries.range::<[u8], _>(range);
        let kept = stored.filter(|(key, _)| *key != FORMAT_KEY && !self.values.contains_key(*key));
        let written = self.values.range::<[u8], _>(range).filter(|(_, value)| value.is_some());
        let mut entries: Vec<_> = kept.take(limit).chain(written.take(limit)).collect();
        entries.sort_by_key(|(key, _)| *key);
        let entries = entries.into_iter().take(limit);
        entries
            .map(|(key, value)| Ok([key.as_slice(), value.as_deref().ok_or(DiskError::Unreadable)?]))
            .collect()
    }

    /// See [`Contents::write`].
    pub fn write(&mut self, disk: &Contents, changes: Vec<Change>) -> Result<(), DiskError> {
        let mut bytes = self.bytes.unwrap_or(disk.bytes);
        disk.limits.check(&changes, bytes, |key| self.entry_bytes(disk, key))?;
        for Change { key, value } in changes {
            bytes = bytes + stored_bytes(&key, &value) - self.entry_bytes(disk, &key);
            // Deletions of missing keys take no space, so no limit would bound them.
            if value.is_none() && !disk.entries.contains_key(&key) {
                self.values.remove(&key);
            } else {
                self.values.insert(key, value);
            }
        }
        self.bytes = Some(bytes);
        Ok(())
    }

    /// The last change of each key.
    pub fn into_changes(self) -> Vec<Change> {
        self.values.into_iter().map(|(key, value)| Change { key, value }).collect()
    }

    fn entry_bytes(&self, disk: &Contents, key: &[u8]) -> usize {
        self.values.get(key).map_or_else(|| disk.entry_bytes(key), |value| stored_bytes(key, value))
    }
}

#[cfg(test)]
mod tests {
    use super::super::DiskLimits;
    use super::*;

    #[test]
    fn every_short_series_of_writes_has_the_results_of_the_disk_itself() {
        let change =
            |key, length: Option<usize>| Change { key: vec![key], value: length.map(|it| vec![key; it]) };
        let mut disk = Contents::new(DiskLimits { bytes: 9, value_bytes: 4 });
        disk.write(&[change(0, Some(2)), change(2, Some(1))]).unwrap();
        disk.spoil(&[2]);
        let choices: Vec<_> =
            (0..3).flat_map(|key| [None, Some(0), Some(4), Some(5)].map(|it| change(key, it))).collect();
        let count = choices.len();
        for series in 0..count.pow(4) {
            let changes = [0, 1, 2, 3].map(|place| choices[series / count.pow(place) % count].clone());
            let (mut overlay, mut expected, mut committed) = (Overlay::default(), disk.clone(), disk.clone());
            for batch in [&changes[..1], &changes[1..3], &changes[3..]] {
                assert_eq!(overlay.write(&disk, batch.to_vec()), expected.write(batch), "{changes:?}");
            }
            for (key, end, limit) in [(0, None, 2), (0, Some(&[2][..]), 9), (1, None, 1), (2, Some(&[1]), 9)]
            {
                assert_eq!(overlay.read(&disk, &[key]), expected.read(&[key]));
                let found = overlay.scan(&disk, &[key], end, limit);
                let found =
                    found.map(|it| it.iter().map(|[key, value]| (key.to_vec(), value.to_vec())).collect());
                assert_eq!(found, expected.scan(&[key], end, limit));
            }
            overlay.into_changes().iter().for_each(|change| committed.apply(change));
            assert_eq!(committed.entries, expected.entries);
        }
    }
}

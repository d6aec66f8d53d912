//! The disk format that a plugin declares, and the list of formats that the host stores with the disk.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::super::Environment;
use super::super::disk::{Change, FORMAT_KEY};
use super::Core;

/// The key `disk` of a `declare` message. It covers the plugin's data on its disk and in the key-value services.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskFormat {
    /// The format that the plugin writes.
    pub writes: u32,
    /// The other formats that the plugin reads.
    #[serde(default)]
    reads: Vec<u32>,
}

impl DiskFormat {
    /// The format of a plugin that declares none.
    pub const FIRST: DiskFormat = DiskFormat { writes: 1, reads: Vec::new() };

    /// Whether the plugin reads data in this format.
    pub fn reads(&self, format: u32) -> bool {
        format == self.writes || self.reads.contains(&format)
    }

    /// All formats that the plugin reads, including the one that it writes.
    pub fn readable(&self) -> impl Iterator<Item = u32> {
        self.reads.iter().copied().chain([self.writes])
    }

    /// Explains that the plugin does not read `format` of the data in `place`. The text lacks its subject.
    pub fn describe_unread(&self, format: u32, place: &str) -> String {
        format!(
            "does not read format {format} of {place}. Run a version that does. If this one can read it, declare \
             that at the beginning of its `init`: send `operator` the message {{\"type\": \"declare\", \
             \"disk\": {{\"writes\": {}, \"reads\": [{format}]}}}}",
            self.writes
        )
    }
}

impl<E: Environment> Core<E> {
    /// The formats that the disk's data may have. It is empty if no plugin with a declaration has written.
    pub(in crate::node) fn stored_formats(&mut self) -> BTreeSet<u32> {
        let disk = self.environment.may_have_data(&self.id).then(|| self.environment.disk(&self.id).ok());
        let list = disk.flatten().and_then(|disk| disk.contents().read(FORMAT_KEY).ok().flatten());
        list.and_then(|list| serde_json::from_slice(&list).ok()).unwrap_or_default()
    }

    /// Whether these changes convert the disk: they delete a key, and the guest has declared a later format that
    /// the disk does not have yet.
    pub(in crate::node) fn is_conversion(&mut self, changes: &[Change]) -> bool {
        let writes = self.gate.disk_format.as_ref().unwrap_or(&DiskFormat::FIRST).writes;
        writes > DiskFormat::FIRST.writes
            && changes.iter().any(|it| it.value.is_none())
            && !self.stored_formats().contains(&writes)
    }

    /// Stores the guest's format before a write reaches the disk. The guest is responsible for the data in
    /// lower formats, so only the higher ones stay in the list.
    pub(super) fn store_format(&mut self) {
        if std::mem::replace(&mut self.gate.has_stored_format, true) {
            return;
        }
        let stored = self.stored_formats();
        let undeclared = (!stored.is_empty()).then_some(DiskFormat::FIRST);
        let Some(DiskFormat { writes, .. }) = self.gate.disk_format.clone().or(undeclared) else { return };
        let formats: BTreeSet<u32> = stored.range(writes..).copied().chain([writes]).collect();
        let (true, Ok(disk)) = (formats != stored, self.environment.disk(&self.id)) else { return };
        let change = Change { key: FORMAT_KEY.to_vec(), value: serde_json::to_vec(&formats).ok() };
        disk.contents().apply(&change);
        disk.write(vec![change], true);
    }
}

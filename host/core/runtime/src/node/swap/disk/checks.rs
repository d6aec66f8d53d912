//! What a node remembers from the checks of its disk.

use serde::{Deserialize, Serialize};

type Version = [u8; 32];

/// Whether a node makes trial starts, and what the earlier ones have shown.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct DiskChecks {
    pub are_required: bool,
    /// The versions that have run since the last disk write before the recording began.
    pub(super) readers: Vec<Version>,
    /// The last version whose failure was attributed to the copy's isolation.
    pub(super) excused: Option<Version>,
    /// The last version that could not read its own writes. Its failure excuses no other.
    pub(super) unstartable: Option<Version>,
    /// The last outgoing version whose trial read every stored key, and those keys.
    pub(super) loader: Option<(Version, Vec<Vec<u8>>)>,
    /// The parts of the state that a restart recovered when the last two versions were checked.
    pub(super) durable: Vec<(Version, Vec<String>)>,
}

impl DiskChecks {
    /// Notes that a version has been replaced, and whether it has written to the disk.
    pub fn note_reader(&mut self, outgoing: blake3::Hash, has_written: bool) {
        self.readers.retain(|it| !has_written && outgoing != *it);
        self.readers.push(outgoing.into());
    }
}

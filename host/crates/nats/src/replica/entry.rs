//! The entries of a replicated disk's log, and their replay. An entry is a line of JSON, its [`Head`], and then
//! a part of a commit. A commit is a list of changes.

use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::{Contents, DiskLimits};
use serde::{Deserialize, Serialize};

/// The format of the entries that this release reads and writes.
pub(super) const FORMAT: u32 = 1;

/// The bytes that a change takes in addition to its key and value.
pub(super) const CHANGE_OVERHEAD: usize = 8;

/// In place of a value's length, this marks a deletion.
const DELETED: u32 = u32::MAX;

/// An entry's sequence number, and the random ID that its writer drew for its claim. Both are 0 for no entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub number: u64,
    pub writer: u64,
}

/// The versions of the plugin, as the status names them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lineage {
    /// Empty until a version has started.
    pub running: String,
    /// Those that were rolled back, and have not run since.
    pub rejected: Vec<String>,
}

/// The first line of an entry.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Head {
    pub format: u32,
    /// The writer of the preceding entry.
    pub previous: u64,
    /// The entry's place in its commit, from 0.
    pub part: usize,
    /// Whether the commit has another part.
    pub more: bool,
    /// Whether the writer has stopped, so that a standby need not wait.
    pub resigns: bool,
    /// A replay from this entry gives the whole disk. It is 0 during an import.
    pub base: u64,
    /// The `--nodes` with which the data was written.
    pub nodes: String,
    pub plugin: Lineage,
}

impl Head {
    /// The payload of the entry with this head.
    pub fn with(&self, part: &[u8]) -> Vec<u8> {
        [&serde_json::to_vec(self).expect("it is JSON"), &b"\n"[..], part].concat()
    }
}

/// Adds a change to a commit.
pub(super) fn encode(commit: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    let length = |bytes: &[u8]| u32::try_from(bytes.len()).expect("it was in a guest's memory");
    commit.extend(length(key).to_le_bytes());
    commit.extend(value.map_or(DELETED, length).to_le_bytes());
    commit.extend_from_slice(key);
    commit.extend_from_slice(value.unwrap_or_default());
}

fn decode(mut commit: &[u8]) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    while !commit.is_empty() {
        let mut length = || Some(u32::from_le_bytes(commit.split_off(..4)?.try_into().ok()?));
        let (key_length, value_length) = (length()?, length()?);
        let key = commit.split_off(..key_length as usize)?.to_vec();
        let value = match value_length {
            DELETED => None,
            length => Some(commit.split_off(..length as usize)?.to_vec()),
        };
        changes.push(Change { key, value });
    }
    Some(changes)
}

/// The disk as of the last finished commit among consecutive entries.
pub(super) struct Replay {
    pub contents: Contents,
    /// The last entry, and its head.
    pub position: Position,
    pub head: Head,
    /// The parts of the unfinished commit, if the replay has its first one.
    parts: Option<Vec<u8>>,
}

impl Replay {
    pub fn new(limits: DiskLimits) -> Replay {
        Replay {
            contents: Contents::new(limits),
            position: Position::default(),
            head: Head::default(),
            parts: None,
        }
    }

    /// Applies the next entry. After an error, which lacks its subject, the replay must start again.
    pub fn take(&mut self, position: Position, payload: &[u8]) -> Result<(), String> {
        let damaged = || format!("has a damaged or foreign entry {}", position.number);
        let end = payload.iter().position(|byte| *byte == b'\n').ok_or_else(damaged)?;
        let head: Head = serde_json::from_slice(&payload[..end]).map_err(|_| damaged())?;
        if head.format > FORMAT {
            return Err(format!("has format {}, which needs a newer release of `host`", head.format));
        }
        if head.format != FORMAT || self.position.number != 0 && head.previous != self.position.writer {
            return Err(damaged());
        }
        // This discards the commit of a writer that was deposed before its last part.
        if head.part == 0 {
            self.parts = Some(Vec::new());
        }
        self.parts.iter_mut().for_each(|parts| parts.extend_from_slice(&payload[end + 1..]));
        if let Some(commit) = self.parts.take_if(|_| !head.more) {
            decode(&commit).ok_or_else(damaged)?.iter().for_each(|change| self.contents.apply(change));
        }
        (self.position, self.head) = (position, head);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replays entries of which each has its writer, the writer before it, its part, `more`, and its bytes.
    fn keys(entries: &[(u64, u64, usize, bool, &[u8])]) -> Result<String, String> {
        let mut replay = Replay::new(DiskLimits::default());
        for (&(writer, previous, part, more, bytes), number) in entries.iter().zip(1..) {
            let head = Head { format: FORMAT, previous, part, more, ..Head::default() };
            replay.take(Position { number, writer }, &head.with(bytes))?;
        }
        Ok(String::from_utf8(replay.contents.keys().collect::<Vec<_>>().concat()).unwrap())
    }

    fn commit(changes: &[(&str, Option<&str>)]) -> Vec<u8> {
        let mut commit = Vec::new();
        changes.iter().for_each(|(key, value)| encode(&mut commit, key.as_bytes(), value.map(str::as_bytes)));
        commit
    }

    #[test]
    fn only_whole_commits_count() {
        let (ab, c) =
            (commit(&[("a", Some("")), ("b", Some("\n"))]), commit(&[("a", None), ("c", Some("3"))]));
        for cut in 0..ab.len() {
            let (first, second) = ((1, 0, 0, true, &ab[..cut]), (1, 1, 1, false, &ab[cut..]));
            assert_eq!(keys(&[first]).unwrap(), "");
            assert_eq!(keys(&[first, second]).unwrap(), "ab");
            assert_eq!(keys(&[first, second, (2, 1, 0, false, &c)]).unwrap(), "bc");
            assert_eq!(keys(&[first, (2, 1, 0, false, &c)]).unwrap(), "c");
            assert_eq!(keys(&[second, (2, 1, 0, false, &c)]).unwrap(), "c");
        }
    }

    #[test]
    fn a_broken_chain_a_short_commit_and_another_format_are_refused() {
        let a = commit(&[("a", Some("1"))]);
        assert!(keys(&[(1, 0, 0, false, &a), (3, 2, 0, false, &a)]).unwrap_err().contains("entry 2"));
        assert!(keys(&[(1, 0, 0, false, &a[..a.len() - 1])]).unwrap_err().contains("entry 1"));
        let take =
            |payload: &str| Replay::new(DiskLimits::default()).take(Position::default(), payload.as_bytes());
        assert!(take("{\"format\":2}\n").unwrap_err().contains("newer release"));
        assert!(take("{}\n").is_err() && take("hello").is_err() && take("{\"format\":1}\n").is_ok());
    }
}

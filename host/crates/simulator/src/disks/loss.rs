//! What a crash took from a disk, in the words that people read.

use std::fmt;

use glomers_checker::checker::verdict::is_zero;
use serde::{Deserialize, Serialize};

/// Keys of lost writes that are named.
const MAX_KEYS: usize = 5;

/// What is gone from a node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Loss {
    /// How many writes are gone that had not been synced.
    #[serde(skip_serializing_if = "is_zero")]
    pub writes: usize,
    /// The keys that they were about, each once; of many the first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
    /// The key whose value was cut off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub torn: Option<String>,
    /// The key whose value cannot be read any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreadable: Option<String>,
}

impl Loss {
    /// A write is gone that was about these keys.
    pub(super) fn add_write<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        self.writes += 1;
        for key in keys {
            // One more than is told, to know that there are more.
            if self.keys.len() > MAX_KEYS {
                return;
            }
            let key = name(key);
            if !self.keys.contains(&key) {
                self.keys.push(key);
            }
        }
    }
}

/// A key as people read it.
pub fn name(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) => text.escape_debug().to_string(),
        Err(_) => key.escape_ascii().to_string(),
    }
}

/// Words to follow "the disk has lost"; none if nothing is gone.
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = self.keys[..self.keys.len().min(MAX_KEYS)].join(", ");
        let more = if self.keys.len() > MAX_KEYS { " and others" } else { "" };
        let writes = match self.writes {
            0 => None,
            1 => Some(format!("one unsynced write ({named}{more})")),
            count => Some(format!("{count} unsynced writes ({named}{more})")),
        };
        let torn = self.torn.as_ref().map(|key| format!("the unsynced end of {key}"));
        let unreadable = self.unreadable.as_ref().map(|key| format!("{key}, which is now unreadable"));
        let parts: Vec<String> = [writes, torn, unreadable].into_iter().flatten().collect();
        f.write_str(&parts.join(", and "))
    }
}

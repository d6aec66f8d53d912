//! Describes the data that a disk lost in a crash.

use std::fmt;

use glomers_checker::checker::verdict::is_zero;
use serde::{Deserialize, Serialize};

/// The maximum number of lost keys that a description lists.
const MAX_KEYS: usize = 5;

/// The data that a node's disk lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Loss {
    /// The number of unsynced writes that were lost.
    #[serde(skip_serializing_if = "is_zero")]
    pub writes: usize,
    /// The first few distinct keys of the lost writes.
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
    /// Records a lost write to the given keys.
    pub(super) fn add_write<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        self.writes += 1;
        for key in keys {
            // Keep one key more than is printed, to know when to add "and others".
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

/// Escapes a key for display.
pub fn name(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) => text.escape_debug().to_string(),
        Err(_) => key.escape_ascii().to_string(),
    }
}

/// Completes the phrase "the disk has lost". Prints nothing if no data was lost.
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

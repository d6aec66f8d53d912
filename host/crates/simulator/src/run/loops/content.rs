//! Hashes of a message body, used to detect messages with the same content.
//!
//! They ignore message IDs and the text of an error, which change in every iteration of a loop. They also
//! ignore the order of members and elements, because many programs serialize sets from hash maps.

use std::hash::BuildHasher;

use glomers_protocol::json;
use rustc_hash::FxBuildHasher;
use smallvec::SmallVec;

/// The length above which a string counts as a payload instead of a counter or a name.
const MAX_NAME_BYTES: usize = 64;

/// The hashes of a message body that the loop rules compare.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Content {
    /// The hash of all values.
    pub whole: u64,
    /// A hash that omits long strings and the scalars in top-level lists, so that it changes with a counter
    /// but not with a growing set.
    pub outline: u64,
    /// Like `outline`, for the top level only.
    pub head: u64,
    /// The hash of the message's type. `numbers` hashes the numbers that `outline` covers.
    pub kind: u64,
    pub numbers: u64,
    /// The hash of `msg_id`. The next field hashes `in_reply_to`.
    pub msg_id: Option<u64>,
    pub in_reply_to: Option<u64>,
}

/// An object or an array that is being read.
struct Container {
    /// The hash of the key path to this container.
    path: u64,
    is_array: bool,
}

impl Content {
    /// Hashes `body`, which must be valid JSON.
    pub fn of(body: &str) -> Content {
        let (bytes, mut at) = (body.as_bytes(), 0);
        let (mut content, mut open) = (Content::default(), SmallVec::<[Container; 8]>::new());
        let mut key: Option<&[u8]> = None;
        while let Some(&byte) = bytes.get(at) {
            let start = at;
            at = end_of_token(bytes, start);
            let path = || mix(open.last().map_or(0, |outer| outer.path), key.unwrap_or_default());
            match byte {
                b'{' | b'[' => {
                    let container = Container { path: path(), is_array: byte == b'[' };
                    open.push(container);
                    key = None;
                }
                b'}' | b']' => _ = open.pop(),
                b',' | b':' | b' ' | b'\t' | b'\r' | b'\n' => {}
                _ if key.is_none() && open.last().is_some_and(|outer| !outer.is_array) => {
                    key = Some(&bytes[start..at]);
                }
                _ => {
                    content.add(path(), key, &bytes[start..at], open.len());
                    key = None;
                }
            }
        }
        content
    }

    fn add(&mut self, path: u64, key: Option<&[u8]>, value: &[u8], level: usize) {
        match (key, level) {
            (Some(br#""msg_id""#), 1) => self.msg_id = Some(mix(0, value)),
            (Some(br#""in_reply_to""#), 1) => self.in_reply_to = Some(mix(0, value)),
            (Some(br#""msg_id""# | br#""in_reply_to""#), _) | (Some(br#""text""#), 1) => {}
            _ => {
                let (hash, is_short) = (mix(path, value), value.len() <= MAX_NAME_BYTES);
                self.whole = self.whole.wrapping_add(hash);
                if is_short && (key.is_some() || level > 2) {
                    self.outline = self.outline.wrapping_add(hash);
                    self.numbers =
                        self.numbers.wrapping_add(if value[0].is_ascii_digit() { hash } else { 0 });
                }
                if is_short && level == 1 {
                    self.head = self.head.wrapping_add(hash);
                }
                if level == 1 && key == Some(br#""type""#) {
                    self.kind = hash;
                }
            }
        }
    }
}

fn end_of_token(bytes: &[u8], start: usize) -> usize {
    let is_literal = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
    match bytes[start] {
        b'"' => json::closing_quote(bytes, start + 1).map_or(bytes.len(), |quote| quote + 1),
        _ => start + bytes[start..].iter().take_while(is_literal).count().max(1),
    }
}

/// Hashes a token with its path. The results are summed, so they must not be linear in their input.
fn mix(path: u64, token: &[u8]) -> u64 {
    let hash = FxBuildHasher.hash_one((path, token));
    let hash = (hash ^ hash >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    hash ^ hash >> 29
}

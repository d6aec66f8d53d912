//! Classifies message bodies by their structure, or *shape*. For example, all vote requests have one shape,
//! but a granted and a refused vote have different ones. This works for any plugin, because it knows no
//! message types.

use std::hash::{Hash, Hasher};

use glomers_protocol::json::{RawStr, Scanner, SyntaxError, decoded_bytes};
use rustc_hash::FxHasher;

use super::segment::Segment;

/// A longer string counts as data, so its content does not affect the shape.
const MAX_NAME: usize = 32;

/// The key of a binary payload, whose Base64 text is data however short it is.
const PAYLOAD_KEY: &[u8] = b"bytes";

/// The contents of deeper objects are ignored.
const MAX_DEPTH: usize = 128;

/// The shapes of a string that counts as data, and of an empty object.
const DATA: u64 = 5;
const OBJECT: u64 = 8;

/// Hashes a body's shape: its keys, short strings, booleans, value types, and whether each array is empty.
/// Returns 0 for invalid JSON.
pub fn shape(body: &str) -> u64 {
    if let Some(segment) = Segment::parse(body) {
        return segment.shape();
    }
    value(&mut Scanner::new(body.trim_ascii_start()), 0).unwrap_or_default()
}

/// Hashes a string without its digits, so that `n1` and `n2` have the same shape.
fn hash_without_digits(text: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    text.iter().filter(|byte| !byte.is_ascii_digit()).for_each(|byte| hasher.write_u8(*byte));
    hasher.finish()
}

fn hash_of(parts: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    parts.hash(&mut hasher);
    hasher.finish()
}

/// The shape of the next value, inside `depth` objects.
fn value(scanner: &mut Scanner<'_>, depth: usize) -> Result<u64, SyntaxError> {
    if scanner.is_at_object() && depth < MAX_DEPTH {
        let mut shape = OBJECT;
        scanner.object(|scanner, _, key| member(scanner, key, depth + 1, &mut shape))?;
        return Ok(shape);
    }
    let start = scanner.position();
    if let Some(text) = scanner.value()? {
        return Ok(string(text));
    }
    Ok(match scanner.since(start).as_bytes() {
        b"null" => 1,
        b"false" => 2,
        b"true" => 3,
        [b'[', rest @ ..] => 6 + u64::from(!rest.trim_ascii_start().starts_with(b"]")),
        _ => 4,
    })
}

/// Adds a member's hash to the shape of its object. Addition makes the result independent of the key order.
fn member(
    scanner: &mut Scanner<'_>,
    key: RawStr<'_>,
    depth: usize,
    shape: &mut u64,
) -> Result<(), SyntaxError> {
    let key = string(key);
    let value = if key == hash_without_digits(PAYLOAD_KEY) {
        scanner.value().map(|_| DATA)?
    } else {
        value(scanner, depth)?
    };
    *shape = shape.wrapping_add(hash_of((key, value)));
    Ok(())
}

fn string(text: RawStr<'_>) -> u64 {
    let text = decoded_bytes(text);
    if text.len() > MAX_NAME { DATA } else { hash_without_digits(&text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_make_no_difference_and_names_do() {
        let vote = r#"{"type":"raft","term":3,"payload":{"vote":{"granted":true,"by":"n1"}}}"#;
        let same = r#"{"type":"raft","payload":{"vote":{"by":"n12","granted":true}},"term":40}"#;
        assert_eq!(shape(vote), shape(same));
        for other in [
            r#"{"type":"raft","term":3,"payload":{"vote":{"granted":false,"by":"n1"}}}"#,
            r#"{"type":"raft","term":null,"payload":{"vote":{"granted":true,"by":"n1"}}}"#,
            r#"{"type":"paxos","term":3,"payload":{"vote":{"granted":true,"by":"n1"}}}"#,
        ] {
            assert_ne!(shape(vote), shape(other), "{other}");
        }
    }

    #[test]
    fn a_payload_is_identified_by_its_label() {
        assert_eq!(shape(r#"{"type":"A","bytes":"CAM="}"#), shape(r#"{"type":"A","bytes":"xyz="}"#));
        assert_ne!(shape(r#"{"type":"A","bytes":"CAM="}"#), shape(r#"{"type":"B","bytes":"CAM="}"#));
    }

    #[test]
    fn only_the_emptiness_of_a_list_affects_its_shape() {
        assert_eq!(shape(r#"{"entries":[1]}"#), shape(r#"{"entries":[{"a":2},3]}"#));
        assert_ne!(shape(r#"{"entries":[1]}"#), shape(r#"{"entries":[]}"#));
        assert_eq!(shape("no JSON"), 0);
    }
}

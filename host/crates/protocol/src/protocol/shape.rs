//! What kind of message a body is, without its values: two requests for votes are alike, an answer that grants one and an
//! answer that refuses it are not. It works for any plugin, since it knows no type by name.

use std::fmt;
use std::hash::{Hash, Hasher};

use rustc_hash::FxHasher;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// Longer strings are data, and not names.
const MAX_NAME: usize = 32;

/// The key of a binary payload, whose Base64 text is data however short it is.
const PAYLOAD_KEY: &str = "bytes";

/// The number of a body's shape: its keys and names, which values are there at all, and whether lists are empty. 0 for what
/// is no JSON.
pub fn shape(body: &str) -> u64 {
    Shape.deserialize(&mut serde_json::Deserializer::from_str(body)).unwrap_or_default()
}

/// A text without its digits, so that `n1` and `n2` are alike.
fn name(text: &str) -> u64 {
    let mut hasher = FxHasher::default();
    text.bytes().filter(|byte| !byte.is_ascii_digit()).for_each(|byte| hasher.write_u8(byte));
    hasher.finish()
}

fn of(parts: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    parts.hash(&mut hasher);
    hasher.finish()
}

#[derive(Clone, Copy)]
struct Shape;

impl<'de> DeserializeSeed<'de> for Shape {
    type Value = u64;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<u64, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Shape {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<u64, E> {
        Ok(1)
    }

    fn visit_bool<E>(self, is_so: bool) -> Result<u64, E> {
        Ok(2 + u64::from(is_so))
    }

    fn visit_i64<E>(self, _: i64) -> Result<u64, E> {
        Ok(4)
    }

    fn visit_u64<E>(self, _: u64) -> Result<u64, E> {
        Ok(4)
    }

    fn visit_f64<E>(self, _: f64) -> Result<u64, E> {
        Ok(4)
    }

    fn visit_str<E>(self, text: &str) -> Result<u64, E> {
        Ok(if text.len() > MAX_NAME { 5 } else { name(text) })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<u64, A::Error> {
        let mut shape = 6;
        while seq.next_element::<IgnoredAny>()?.is_some() {
            shape = 7;
        }
        Ok(shape)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<u64, A::Error> {
        // A sum, for maps have no order.
        let mut shape = 8_u64;
        while let Some(key) = map.next_key_seed(Shape)? {
            let value = if key == name(PAYLOAD_KEY) {
                map.next_value::<IgnoredAny>().map(|_| 5)?
            } else {
                map.next_value_seed(Shape)?
            };
            let entry = of((key, value));
            shape = shape.wrapping_add(entry);
        }
        Ok(shape)
    }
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
    fn of_a_list_it_matters_whether_it_is_empty() {
        assert_eq!(shape(r#"{"entries":[1]}"#), shape(r#"{"entries":[{"a":2},3]}"#));
        assert_ne!(shape(r#"{"entries":[1]}"#), shape(r#"{"entries":[]}"#));
        assert_eq!(shape("no JSON"), 0);
    }
}

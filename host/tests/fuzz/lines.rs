//! What comes in on the wire and what goes out, against serde_json.

use std::fmt;

use bolero::check;
use glomers_protocol::{Envelope, Malformed, MsgId, Stamp, write_message};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::damage::{Input, damaged};

/// The members of an object, in order. A key is bytes, for it may hold half a surrogate pair.
struct Members<'a>(Vec<(Vec<u8>, &'a str)>);

impl<'a> Members<'a> {
    /// `None` if the text is not an object.
    fn of(text: &'a str) -> Option<Members<'a>> {
        // The first reader checks what the second one lets pass in keys.
        serde_json::from_str::<&RawValue>(text).and_then(|_| serde_json::from_str(text)).ok()
    }

    /// The last value of a key.
    fn get(&self, key: &str) -> Option<&'a str> {
        self.0.iter().rev().find(|(name, _)| name == key.as_bytes()).map(|(_, value)| *value)
    }

    /// Without those that the host writes, and without line breaks.
    fn of_author(&self) -> Vec<(&[u8], String)> {
        let members = self.0.iter().filter(|(name, _)| name != b"msg_id" && name != b"in_reply_to");
        members.map(|(name, value)| (&name[..], value.replace(['\n', '\r'], " "))).collect()
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Members<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Members<'a>, D::Error> {
        struct Collect;
        impl<'de> Visitor<'de> for Collect {
            type Value = Vec<(Vec<u8>, &'de str)>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut members = Vec::new();
                while let Some(Key(key)) = map.next_key()? {
                    members.push((key, map.next_value::<&RawValue>()?.get()));
                }
                Ok(members)
            }
        }
        deserializer.deserialize_map(Collect).map(Members)
    }
}

struct Key(Vec<u8>);

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Key, D::Error> {
        struct Bytes;
        impl Visitor<'_> for Bytes {
            type Value = Key;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a key")
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Key, E> {
                Ok(Key(bytes.to_vec()))
            }
        }
        deserializer.deserialize_bytes(Bytes)
    }
}

fn string(text: &str) -> Option<String> {
    serde_json::from_str(text).ok()
}

/// All that the host reads of a line.
#[derive(Debug, PartialEq)]
struct Read<'a> {
    src: String,
    dest: String,
    body: &'a str,
    kind: Option<String>,
    msg_id: Option<String>,
    in_reply_to: Option<u64>,
}

/// The same by serde_json; or why it is no message, without the place.
fn reference(line: &[u8]) -> Result<Read<'_>, String> {
    let line = std::str::from_utf8(line).map_err(|_| "not UTF-8")?;
    if line.trim().is_empty() {
        return Err("the line is empty".to_owned());
    }
    let is_json = serde_json::from_str::<&RawValue>(line).is_ok();
    let members = Members::of(line).ok_or(if is_json { "not a JSON object" } else { "not JSON" })?;
    let name = |field: &str| {
        let text = members.get(field).ok_or(format!("`{field}` is missing"))?;
        string(text).ok_or(format!("`{field}` must be a string"))
    };
    let (src, dest) = (name("src")?, name("dest")?);
    let body = members.get("body").ok_or("`body` is missing")?;
    let fields = Members::of(body).ok_or("`body` must be an object")?;
    Ok(Read {
        src,
        dest,
        body,
        kind: fields.get("type").and_then(string),
        msg_id: fields.get("msg_id").filter(|text| *text != "null").map(str::to_owned),
        in_reply_to: fields.get("in_reply_to").and_then(|text| serde_json::from_str(text).ok()),
    })
}

fn ours(line: &[u8]) -> Result<Read<'_>, String> {
    let envelope = Envelope::parse(line).map_err(|error| match error {
        Malformed::Encoding(_) => "not UTF-8".to_owned(),
        // These say what was meant.
        Malformed::Followed(_) | Malformed::ByteOrderMark | Malformed::Utf16 => "not JSON".to_owned(),
        Malformed::OtherCase(field, _) => format!("`{field}` is missing"),
        error => error.to_string().split(": ").next().unwrap_or_default().to_owned(),
    })?;
    let Envelope { src, dest, body, fields } = envelope;
    Ok(Read {
        src: src.into_owned(),
        dest: dest.into_owned(),
        body,
        kind: fields.kind.and_then(|kind| kind.decode()).map(|kind| kind.into_owned()),
        msg_id: fields.msg_id.map(|msg_id| match msg_id {
            MsgId::Int(number) => number.to_string(),
            MsgId::Other(text) => text.into(),
        }),
        in_reply_to: fields.in_reply_to,
    })
}

#[test]
fn a_line_means_what_serde_json_reads() {
    check!().with_generator(damaged("lines")).with_iterations(30_000).for_each(|Input(line)| {
        assert_eq!(ours(line), reference(line));
    });
}

#[test]
fn a_body_goes_out_as_its_author_wrote_it_or_not_at_all() {
    check!().with_generator(damaged("lines")).with_iterations(30_000).for_each(|Input(text)| {
        let Ok(body) = std::str::from_utf8(text) else { return };
        let number = MsgId::Other("\"7\"".into());
        for (stamp, stamped) in [
            (Stamp::None, None),
            (Stamp::Request(7), Some(("msg_id", "7"))),
            (Stamp::Reply(&number), Some(("in_reply_to", "\"7\""))),
        ] {
            let mut out = Vec::new();
            let written = write_message(&mut out, "n\"1", "c1", body, stamp);
            let Some(members) = Members::of(body) else {
                assert!(written.is_err() && out.is_empty());
                continue;
            };
            written.expect("serde_json takes it for an object");
            let line = out.strip_suffix(b"\n").expect("a message ends its line");
            assert!(!line.contains(&b'\n') && !line.contains(&b'\r'));
            let read = reference(line).expect("a message can be read");
            assert_eq!((&*read.src, &*read.dest), ("n\"1", "c1"));
            let sent = Members::of(read.body).expect("a body is an object");
            assert_eq!(sent.of_author(), members.of_author());
            let reserved = ["msg_id", "in_reply_to"].map(|key| sent.get(key).map(|value| (key, value)));
            assert_eq!(reserved.into_iter().flatten().next(), stamped);
        }
    });
}

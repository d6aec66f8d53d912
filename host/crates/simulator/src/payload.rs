//! Binary payloads in a readable form. A binary payload is a message body
//! `{"type":LABEL,"bytes":BASE64,"decoded":JSON}`, in which `decoded` is optional.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::value::RawValue;

/// The body with the size of a binary payload in place of its base64 text. Any other body is returned
/// unchanged.
pub fn readable(body: &str) -> Cow<'_, str> {
    let Some(Payload { bytes, size, .. }) = Payload::parse(body) else { return body.into() };
    // `bytes` is a slice of `body`, so everything else keeps its order and spelling.
    let start = bytes.as_ptr().addr() - body.as_ptr().addr();
    format!("{}\"({size} bytes)\"{}", &body[..start], &body[start + bytes.len()..]).into()
}

/// The decoded form of a binary payload, or its size if it has none. `None` for any other body.
pub fn content(body: &str) -> Option<String> {
    let Payload { decoded, size, .. } = Payload::parse(body)?;
    Some(decoded.map_or_else(|| format!("{size} bytes"), str::to_owned))
}

struct Payload<'b> {
    /// The JSON text of the field `bytes`.
    bytes: &'b str,
    size: usize,
    /// The JSON text of the field `decoded`.
    decoded: Option<&'b str>,
}

impl<'b> Payload<'b> {
    fn parse(body: &'b str) -> Option<Payload<'b>> {
        memchr::memmem::find(body.as_bytes(), b"\"bytes\"")?;
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(body).ok()?;
        let is_known =
            |key: &String| matches!(&**key, "type" | "bytes" | "decoded" | "msg_id" | "in_reply_to");
        let bytes = fields.get("bytes").filter(|_| fields.keys().all(is_known))?.get();
        let text: String = serde_json::from_str(bytes).ok()?;
        let size = STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()?.len();
        Some(Payload { bytes, size, decoded: fields.get("decoded").map(|decoded| decoded.get()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_payload_shows_its_label_and_decoded_form_without_base64() {
        let body = r#"{"type":"MsgAppend","bytes":"AAEC/w==","decoded":{"term":2,"bytes":"AAEC/w=="}}"#;
        assert_eq!(
            readable(body),
            r#"{"type":"MsgAppend","bytes":"(4 bytes)","decoded":{"term":2,"bytes":"AAEC/w=="}}"#
        );
        assert_eq!(content(body).unwrap(), r#"{"term":2,"bytes":"AAEC/w=="}"#);
        assert_eq!(content(r#"{"bytes": "AAEC\/w", "type": "Vote"}"#).unwrap(), "4 bytes");
    }

    #[test]
    fn other_bodies_stay_as_they_are() {
        for body in [
            r#"{"type":"stats","bytes":12}"#,
            r#"{"type":"note","bytes":"not base64!"}"#,
            r#"{"type":"chunk","bytes":"1024","file":"a"}"#,
            r#"["bytes""#,
        ] {
            assert_eq!((&*readable(body), content(body)), (body, None));
        }
    }
}

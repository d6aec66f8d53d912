//! Binary messages as JSON bodies: `{"type": label, "bytes": base64, "decoded": …}`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::{RawValue, to_raw_value};

/// A message in a library's own encoding. It can be sent, used in a call, or returned as a response.
///
/// ```
/// use guest_sdk::adapter::Payload;
///
/// let payload = Payload::new("MsgAppend", vec![8, 3]).with_decoded(&serde_json::json!({"term": 3}));
/// let body = serde_json::to_string(&payload)?;
/// assert_eq!(body, r#"{"type":"MsgAppend","decoded":{"term":3},"bytes":"CAM="}"#);
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Payload {
    /// The message type that traces, the hunt and the shrinker see. Use the library's name for the message.
    #[serde(rename = "type")]
    pub label: String,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    decoded: Option<Box<RawValue>>,
    /// The encoded message.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub bytes: Vec<u8>,
}

impl Payload {
    /// A payload without a decoded form.
    pub fn new(label: impl Into<String>, bytes: Vec<u8>) -> Payload {
        Payload { label: label.into(), decoded: None, bytes }
    }

    /// Adds the form that traces and reports show. The receiver ignores it, so a short summary is enough.
    #[must_use]
    pub fn with_decoded<T: Serialize + ?Sized>(self, decoded: &T) -> Payload {
        let decoded = to_raw_value(decoded).or_else(|error| to_raw_value(&format!("not JSON: {error}")));
        Payload { decoded: decoded.ok(), ..self }
    }
}

fn to_base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&STANDARD.encode(bytes))
}

fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let decoded = STANDARD.decode(String::deserialize(deserializer)?);
    decoded.map_err(|error| de::Error::custom(format_args!("`bytes` is not base64: {error}")))
}

//! A workload's clients: their configuration, the steps of an operation, and the replies that they receive.

use std::collections::HashMap;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

/// The configuration of a workload's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clients {
    /// How long a client waits for each reply.
    pub timeout: Duration,
    /// Whether a client keeps its name after an operation whose outcome is unknown.
    pub are_reusable: bool,
    /// Whether a definite error marks an operation as failed. If false, every error leaves the outcome
    /// unknown.
    pub map_errors: bool,
}

/// A 5 s timeout, clients that are not reusable, and errors classified by Maelstrom's codes.
impl Default for Clients {
    fn default() -> Clients {
        Clients { timeout: Duration::from_secs(5), are_reusable: false, map_errors: true }
    }
}

/// What a client does next for its current operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Sends this body, a JSON object with a `type`, to the worker's node, and waits for the reply.
    Request(String),
    /// The operation took effect, with this JSON result.
    Ok(String),
    /// The operation definitely had no effect, for this reason.
    Fail(String),
    /// The outcome is unknown, for this reason.
    Info(String),
    /// The client crashes on purpose.
    Crash,
}

impl Step {
    /// Creates a step that sends `body` to the worker's node.
    pub fn request(body: &impl Serialize) -> Step {
        Step::Request(to_json(body))
    }

    /// Creates a step that completes the operation with `result`.
    pub fn ok(result: &impl Serialize) -> Step {
        Step::Ok(to_json(result))
    }
}

pub(super) fn to_json(value: &(impl Serialize + ?Sized)) -> String {
    serde_json::to_string(value)
        .expect("a value that JSON cannot write: a map with keys that are no strings?")
}

/// The body of a successful reply.
#[derive(Clone, Debug)]
pub struct Reply(String);

impl Reply {
    /// A reply with this body.
    pub fn new(body: impl Into<String>) -> Reply {
        Reply(body.into())
    }

    /// Deserializes the whole body.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, String> {
        serde_json::from_str(&self.0).map_err(|error| format!("{error}: {}", self.0))
    }

    /// Checks only that the reply has this type.
    pub fn acknowledges(&self, kind: &str) -> Result<(), String> {
        self.fields(kind).map(drop)
    }

    /// Checks that the reply has the type `kind`, and deserializes one of its fields.
    pub fn field<T: DeserializeOwned>(&self, kind: &str, field: &str) -> Result<T, String> {
        let value = self.raw(kind, field)?;
        serde_json::from_str(value.get()).map_err(|error| format!("`{field}`: {error}, got {value}"))
    }

    /// A field as raw JSON, for a large value that goes into the history unchanged.
    pub fn raw(&self, kind: &str, field: &str) -> Result<&RawValue, String> {
        self.fields(kind)?.remove(field).ok_or_else(|| format!("`{field}` is missing"))
    }

    /// Checks that the reply has the type `kind`, and returns its fields as raw JSON.
    fn fields(&self, kind: &str) -> Result<HashMap<String, &RawValue>, String> {
        let fields: HashMap<String, &RawValue> =
            serde_json::from_str(&self.0).map_err(|error| format!("{error}: {}", self.0))?;
        let got = fields.get("type").and_then(|text| serde_json::from_str::<String>(text.get()).ok());
        match got {
            Some(got) if got == kind => Ok(fields),
            got => Err(format!("expected type {kind}, got {}", got.as_deref().unwrap_or("none"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn a_reply_of_another_type_is_an_error() {
        let reply = Reply::new(r#"{"type":"read_ok","value":[1,2],"in_reply_to":3}"#);
        assert_eq!(reply.field("read_ok", "value"), Ok(vec![1, 2]));
        assert_eq!(reply.acknowledges("add_ok"), Err("expected type add_ok, got read_ok".to_owned()));
        assert_eq!(reply.field::<Value>("read_ok", "values"), Err("`values` is missing".to_owned()));
        let error = reply.field::<String>("read_ok", "value").unwrap_err();
        assert!(
            error.starts_with("`value`: invalid type: sequence") && error.ends_with("got [1,2]"),
            "{error}"
        );
    }
}

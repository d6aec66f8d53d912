//! Operator actions, such as adding a node or transferring leadership. They are ordinary messages from
//! [`OPERATOR`], and a plugin lists the ones that it supports in a [`Declaration`].

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::nemesis::{Fault, Faults};
pub use glomers_protocol::interface::OPERATOR;

/// The action that makes a node a member of the cluster.
pub const ADD_NODE: &str = "add-node";

/// The action that takes a node out of the cluster. The node keeps running.
pub const REMOVE_NODE: &str = "remove-node";

/// The word that selects no action on the command line.
pub const NO_ACTIONS: &str = "none";

/// The longest name of an action, in bytes.
const MAX_NAME: usize = 64;

/// The actions, settings, faults and invariants that a plugin declares for `host hunt`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Declaration {
    /// The operator actions that the plugin handles.
    pub actions: Vec<String>,
    /// The settings that a hunt may vary, each with its values.
    pub settings: BTreeMap<String, Vec<String>>,
    /// The faults that the plugin claims to tolerate, in addition to a hunt's default faults.
    pub faults: Faults,
    /// The invariants that a hunt checks, as expressions by name.
    pub invariants: BTreeMap<String, String>,
    /// Whether a node has sent its state in a `declare` message, as programs do because they have no
    /// `inspect`.
    pub has_state: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DeclareBody<'b> {
    #[serde(rename = "type")]
    _kind: String,
    /// Only the health check of a real node uses this.
    #[serde(default, rename = "problem")]
    _problem: Option<String>,
    /// The node itself handles the disk format.
    #[serde(default, rename = "disk")]
    _disk: Option<Value>,
    #[serde(default)]
    actions: Vec<String>,
    #[serde(default)]
    settings: BTreeMap<String, Vec<Value>>,
    #[serde(default)]
    faults: Vec<String>,
    #[serde(default)]
    invariants: BTreeMap<String, String>,
    #[serde(default, borrow)]
    state: Option<&'b RawValue>,
}

impl Declaration {
    /// Adds the contents of a `declare` message, and returns the state in it. An invalid message adds
    /// nothing.
    pub(crate) fn add<'b>(&mut self, body: &'b str) -> Result<Option<&'b str>, String> {
        let body: DeclareBody =
            serde_json::from_str(body).map_err(|error| super::schedule::complaint(&error))?;
        let mut actions = self.actions.clone();
        for action in body.actions {
            if !actions.contains(&action) {
                actions.push(action);
            }
        }
        check_actions(&actions)?;
        let faults = body.faults.iter().map(|name| name.parse::<Fault>()).collect::<Result<Faults, _>>()?;
        let settings =
            body.settings.into_iter().map(|(key, values)| Ok((key.clone(), choices(&key, values)?)));
        self.settings.extend(settings.collect::<Result<Vec<_>, String>>()?);
        (self.actions, self.faults) = (actions, self.faults.and(&faults));
        self.invariants.extend(body.invariants);
        self.has_state |= body.state.is_some();
        Ok(body.state.map(RawValue::get))
    }
}

/// The values of a declared setting, as `--set` would pass them.
fn choices(key: &str, values: Vec<Value>) -> Result<Vec<String>, String> {
    let text = |value: Value| match value {
        Value::String(text) => Some(text).filter(|text| !text.is_empty() && !text.contains(',')),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    };
    let texts: Option<Vec<String>> = values.into_iter().map(text).collect();
    if key.is_empty() || key.contains('=') {
        return Err(format!("the name of the setting `{key}` must not be empty or contain `=`"));
    }
    texts.filter(|texts| !texts.is_empty()).ok_or_else(|| {
        format!("the setting `{key}` needs a list of numbers, booleans, or non-empty strings without commas")
    })
}

/// Checks the name of an action.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    match (1..=MAX_NAME).contains(&name.len()) && name.chars().all(is_allowed) && name != NO_ACTIONS {
        true => Ok(()),
        false => Err(format!(
            "`{name}` is not a valid action name; use 1 to {MAX_NAME} letters, digits, `-` or `_`, such as {ADD_NODE}"
        )),
    }
}

/// Checks a list of actions to generate.
pub fn check_actions(actions: &[String]) -> Result<(), String> {
    actions.iter().try_for_each(|name| check_name(name))?;
    let has = |name: &str| actions.iter().any(|action| action == name);
    match has(REMOVE_NODE) && !has(ADD_NODE) {
        true => Err(format!(
            "`{REMOVE_NODE}` also needs `{ADD_NODE}`, which restores the cluster at the end of a run"
        )),
        false => Ok(()),
    }
}

/// The body of the message that announces an action.
pub(crate) fn body(action: &str, node: &str) -> String {
    json!({"type": "operator", "action": action, "node": node}).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declarations_of_all_nodes_add_up() {
        let mut declaration = Declaration::default();
        declaration.add(r#"{"type":"declare","actions":["compact"],"settings":{"batch":[1,"64"]}}"#).unwrap();
        declaration.add(r#"{"type":"declare","actions":["compact","rotate"]}"#).unwrap();
        assert_eq!(declaration.actions, ["compact", "rotate"]);
        assert_eq!(declaration.settings["batch"], ["1", "64"]);
    }

    #[test]
    fn an_invalid_declaration_is_explained_and_ignored() {
        for (fields, explanation) in [
            (r#""action":["compact"]"#, "unknown field `action`"),
            (r#""actions":["two words"]"#, "not a valid action name"),
            (r#""faults":["crash"]"#, "unknown fault `crash`"),
            (r#""actions":["remove-node"]"#, "also needs `add-node`"),
            (r#""actions":["compact"],"settings":{"batch":[]}"#, "the setting `batch` needs a list"),
            (r#""settings":{"peers":["a,b"]}"#, "without commas"),
        ] {
            let mut declaration = Declaration::default();
            let error = declaration.add(&format!(r#"{{"type":"declare",{fields}}}"#)).unwrap_err();
            assert!(error.contains(explanation), "{error}");
            assert_eq!(declaration, Declaration::default());
        }
    }
}

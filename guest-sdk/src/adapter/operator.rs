//! Messages to and from the simulated operator: a plugin declares its actions and settings, and receives
//! actions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::declarations::OPERATOR;
use crate::node::Node;

/// An operator action. Every running node receives it and decides whether it is concerned: usually the leader
/// proposes a membership change, and the named node compacts.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Action {
    /// The requested action.
    #[serde(rename = "action")]
    pub kind: ActionKind,
    /// The node that the action is about.
    pub node: String,
}

/// What an operator asks for.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
#[non_exhaustive]
pub enum ActionKind {
    /// `add-node`: make the node a member. It may be one already.
    AddNode,
    /// `remove-node`: remove the node from the membership. Its process keeps running.
    RemoveNode,
    /// `transfer-leadership`: make the node the leader.
    TransferLeadership,
    /// `compact`: the node takes a snapshot and truncates its log.
    Compact,
    /// An action that the plugin declared itself.
    Custom(String),
}

impl From<String> for ActionKind {
    fn from(name: String) -> ActionKind {
        match name.as_str() {
            "add-node" => ActionKind::AddNode,
            "remove-node" => ActionKind::RemoveNode,
            "transfer-leadership" => ActionKind::TransferLeadership,
            "compact" => ActionKind::Compact,
            _ => ActionKind::Custom(name),
        }
    }
}

/// Declares the actions that a hunt should generate, and the values that it should try for each setting. Call
/// it while the node starts: in [`Adapter::open`](super::Adapter::open) or
/// [`Handler::start`](crate::Handler::start).
pub fn declare<S>(node: &Node<S>, actions: &[&str], settings: &[(&str, &[&str])]) {
    #[derive(Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Body<'a> {
        Declare { actions: &'a [&'a str], settings: BTreeMap<&'a str, &'a [&'a str]> },
    }
    node.send(OPERATOR, &Body::Declare { actions, settings: settings.iter().copied().collect() });
}

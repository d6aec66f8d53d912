//! Sorts incoming messages by sender: clients, peers, the operator and the network.

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::operator::Action;
use super::payload::Payload;
use crate::declarations::OPERATOR;
use crate::error::Result;
use crate::message::{from_body, from_peer_body};
use crate::node::Node;
use crate::origin::Origin;

/// The sender of link events.
const NETWORK: &str = "network";

/// A connection to a peer broke or was restored. Nodes receive these events only under `--links connections`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LinkEvent {
    /// The connection broke. The last messages sent over it may be lost.
    Disconnected {
        /// The node at the other end.
        peer: String,
    },
    /// The connection was restored.
    Reconnected {
        /// The node at the other end.
        peer: String,
    },
}

/// Any message that a node with a library receives. A [`Handler`](crate::Handler) uses it with
/// `type Request = serde::de::IgnoredAny`; an [`Adapter`](super::Adapter) has a method for each variant
/// instead.
#[derive(Clone, Debug)]
pub enum Input<R> {
    /// A client's request, or a peer's message that has no `bytes` field.
    Request(R),
    /// A peer's binary message, with any label.
    Payload(Payload),
    /// An operator action.
    Action(Action),
    /// A connection to a peer broke or was restored.
    Link(LinkEvent),
}

impl<R: DeserializeOwned> Input<R> {
    /// Parses the message that is being handled. An unknown request type is error 10, and a malformed body
    /// error 12.
    pub fn parse<S>(node: &Node<S>, origin: &Origin) -> Result<Input<R>> {
        #[derive(Deserialize)]
        struct Fields {
            bytes: Option<IgnoredAny>,
        }
        let body = origin.body();
        match origin.src() {
            peer if node.index_of(peer).is_some() => match from_peer_body(body) {
                Ok(payload) => Ok(Input::Payload(payload)),
                Err(error) if from_peer_body::<Fields>(body)?.bytes.is_some() => Err(error),
                Err(_) => from_peer_body(body).map(Input::Request),
            },
            OPERATOR => from_body(body).map(Input::Action),
            NETWORK => from_body(body).map(Input::Link),
            _ => from_body(body).map(Input::Request),
        }
    }
}

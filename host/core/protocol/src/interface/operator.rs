//! The messages between a node and its operator.

use crate::Body;

/// The sender of operator actions, and the receiver of a plugin's `declare` messages, which never reach a
/// network.
pub const OPERATOR: &str = "operator";

/// Whether a message is a plugin's declaration of its operator actions and settings.
pub fn is_declaration(dest: &str, body: &str) -> bool {
    dest == OPERATOR && Body::scan(body).is_ok_and(|fields| fields.is("declare"))
}

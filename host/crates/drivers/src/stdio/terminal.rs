//! Lets a person at a terminal type only the body of a request. A node on a pipe does not use this.

use serde_json::{Value, json};

pub(super) const HINT: &str = r#"type the body of a request, such as {"type":"echo","echo":1}; the first one also starts this node as n1"#;

/// Completes typed lines.
#[derive(Default)]
pub(super) struct Terminal {
    requests: u64,
}

impl Terminal {
    /// The messages for a line that is only a body. `node` is the node's name, which is empty before `init`.
    pub fn messages(&mut self, line: &[u8], node: &str) -> Option<Vec<String>> {
        let mut body: Value = serde_json::from_slice(line).ok()?;
        let is_init = body.get("type")? == "init";
        self.requests += 1;
        body.as_object_mut()?.entry("msg_id").or_insert(self.requests.into());
        // Without a `msg_id`, the reply to this `init` is recognizably not one to a typed request.
        let init = json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]});
        let bodies = (node.is_empty() && !is_init).then_some(init).into_iter().chain([body]);
        let dest = if node.is_empty() { "n1" } else { node };
        Some(bodies.map(|body| json!({"src": "c1", "dest": dest, "body": body}).to_string()).collect())
    }
}

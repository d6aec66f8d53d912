//! Lets a person at a terminal type only the body of a request. A node on a pipe does not use this.

use std::io::{self, IsTerminal};

use serde_json::{Value, json};

/// The instructions that a node prints when its input is a terminal.
pub const HINT: &str = r#"type the body of a request, such as {"type":"echo","echo":1}
the first request starts this node as n1, and Ctrl-D stops it"#;

/// Wraps the request bodies that a user types in envelopes.
pub struct Keyboard {
    requests: u64,
}

impl Keyboard {
    /// Returns `None` unless standard input is a terminal.
    pub fn detect() -> Option<Keyboard> {
        io::stdin().is_terminal().then_some(Keyboard { requests: 0 })
    }

    /// Turns a typed body into messages, or returns a hint for the user. `reason` is why the line did not
    /// parse as an envelope. `node` is the node's name; if it is empty, an `init` is sent first.
    pub fn messages(&mut self, line: &[u8], reason: &str, node: &str) -> Result<Vec<String>, String> {
        let mut body: Value = match line.trim_ascii() {
            [] => return Ok(Vec::new()),
            [b'{', ..] => {
                serde_json::from_slice(line).map_err(|error| format!("this is not JSON: {error}"))?
            }
            _ => return Err(r#"type a request, such as {"type":"read"}, or Ctrl-D to stop"#.to_owned()),
        };
        let is_init = match (body.get("type"), body.get("body")) {
            (Some(kind), _) => kind == "init",
            (None, Some(_)) => return Err(format!("dropped the message: {reason}")),
            (None, None) => return Err(r#"a request needs the key "type", in lower case"#.to_owned()),
        };
        self.requests += 1;
        if body.get("msg_id").is_none() {
            body["msg_id"] = self.requests.into();
        }
        // This `init` has ID 0, so that its reply cannot be confused with those to typed requests, which
        // start at 1.
        let init = json!({"type": "init", "msg_id": 0, "node_id": "n1", "node_ids": ["n1"]});
        let bodies = (node.is_empty() && !is_init).then_some(init).into_iter().chain([body]);
        let dest = if node.is_empty() { "n1" } else { node };
        Ok(bodies.map(|body| json!({"src": "c1", "dest": dest, "body": body}).to_string()).collect())
    }
}

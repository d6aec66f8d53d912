//! A client for Maelstrom's key-value services. You do not need to change this file.

#![allow(dead_code)]

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::Serialize;
use serde_json::json;

use crate::node::{Node, Result};

const TIMEOUT: Duration = Duration::from_secs(1);

/// One key-value service.
pub struct Kv {
    node: &'static Node,
    service: &'static str,
}

impl Kv {
    /// seq-kv, whose reads can be stale.
    pub fn seq(node: &'static Node) -> Kv {
        Kv { node, service: "seq-kv" }
    }

    /// lin-kv, which is linearizable.
    pub fn lin(node: &'static Node) -> Kv {
        Kv { node, service: "lin-kv" }
    }

    /// Returns a key's value. A missing key is `KEY_DOES_NOT_EXIST`.
    pub fn read<T: DeserializeOwned>(&self, key: &str) -> Result<T> {
        self.node.call(self.service, json!({"type": "read", "key": key}), TIMEOUT)?.field("value")
    }

    /// Sets a key.
    pub fn write<T: Serialize>(&self, key: &str, value: &T) -> Result<()> {
        let request = json!({"type": "write", "key": key, "value": value});
        self.node.call(self.service, request, TIMEOUT).map(drop)
    }

    /// Sets a key to `to` if its value is `from`. Any other value is `PRECONDITION_FAILED`.
    /// A missing key is created if `create` is true, and is `KEY_DOES_NOT_EXIST` otherwise.
    pub fn cas<T: Serialize>(&self, key: &str, from: &T, to: &T, create: bool) -> Result<()> {
        let request = json!({"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": create});
        self.node.call(self.service, request, TIMEOUT).map(drop)
    }
}

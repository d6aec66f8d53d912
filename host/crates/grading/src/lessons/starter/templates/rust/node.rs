//! Maelstrom's protocol: one JSON message per line on standard input and output.
//! You do not need to change this file.

#![allow(dead_code)]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{channel, Sender};
use std::sync::Mutex;
use std::time::Duration;
use std::{io, thread};

use serde::de::DeserializeOwned;
use serde_json::{json, Value};

// Maelstrom's error codes. After TIMEOUT or CRASH, the request may or may not have taken effect.
pub const TIMEOUT: i64 = 0;
pub const NOT_SUPPORTED: i64 = 10;
pub const TEMPORARILY_UNAVAILABLE: i64 = 11;
pub const MALFORMED_REQUEST: i64 = 12;
pub const CRASH: i64 = 13;
pub const KEY_DOES_NOT_EXIST: i64 = 20;
pub const PRECONDITION_FAILED: i64 = 22;
pub const TXN_CONFLICT: i64 = 30;

/// An error reply.
#[derive(Debug)]
pub struct Error {
    pub code: i64,
    pub text: String,
}

impl Error {
    pub fn not_supported(kind: &str) -> Error {
        Error { code: NOT_SUPPORTED, text: format!("no handler for {kind}") }
    }
}

pub type Result<T> = std::result::Result<T, Error>;

/// A request or a reply.
pub struct Message {
    pub src: String,
    /// The `type` of the body.
    pub kind: String,
    pub body: Value,
}

impl Message {
    /// Converts a field of the body.
    pub fn field<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        T::deserialize(&self.body[name]).map_err(|_| Error {
            code: MALFORMED_REQUEST,
            text: format!("`{name}` is missing or has the wrong type in {}", self.body),
        })
    }

    /// The next message on standard input, or `None` at its end.
    fn read() -> Option<Message> {
        let line = io::stdin().lines().next()?.expect("standard input is readable");
        let message = line.parse().ok().and_then(|mut envelope: Value| {
            let (src, body) = (envelope["src"].as_str()?.to_owned(), envelope["body"].take());
            Some(Message { src, kind: body["type"].as_str()?.to_owned(), body })
        });
        Some(message.unwrap_or_else(|| panic!("not a message with a type: {line}")))
    }
}

/// This process's member of the cluster.
pub struct Node {
    pub id: String,
    /// All nodes, in the same order on every node.
    pub nodes: Vec<String>,
    /// All other nodes.
    pub peers: Vec<String>,
    next_id: AtomicI64,
    pending: Mutex<BTreeMap<i64, Sender<Message>>>,
}

impl Node {
    /// Waits for the `init` message and replies to it.
    pub fn init() -> &'static Node {
        let init = Message::read().expect("the first message is init");
        let id: String = init.field("node_id").expect("the first message is init");
        let nodes: Vec<String> = init.field("node_ids").expect("the first message is init");
        let peers = nodes.iter().filter(|name| **name != id).cloned().collect();
        let node = Node { id, nodes, peers, next_id: AtomicI64::new(1), pending: Mutex::default() };
        node.reply(&init, json!({"type": "init_ok"}));
        Box::leak(Box::new(node))
    }

    /// Sends a message that gets no reply. It may be lost.
    pub fn send(&self, dest: &str, body: Value) {
        let line = json!({"src": self.id, "dest": dest, "body": body}).to_string();
        println!("{line}");
    }

    /// Sends a request and waits for its reply. An error reply or a timeout is an `Err`.
    /// Replies arrive only while [`Node::run`] is running.
    pub fn call(&self, dest: &str, mut body: Value, timeout: Duration) -> Result<Message> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = channel();
        self.pending.lock().unwrap().insert(id, sender);
        body["msg_id"] = id.into();
        self.send(dest, body);
        let reply = receiver.recv_timeout(timeout);
        self.pending.lock().unwrap().remove(&id);
        match reply {
            Err(_) => Err(Error { code: TIMEOUT, text: format!("no reply from {dest}") }),
            Ok(reply) if reply.kind == "error" => {
                Err(Error { code: reply.field("code")?, text: reply.field("text").unwrap_or_default() })
            }
            Ok(reply) => Ok(reply),
        }
    }

    /// Handles messages, each in its own thread, until standard input ends. The handler's result is
    /// the reply, unless the sender used [`Node::send`].
    pub fn run(&self, handler: impl Fn(&Message) -> Result<Value> + Sync) {
        let handler = &handler;
        thread::scope(|scope| {
            while let Some(message) = Message::read() {
                match message.body["in_reply_to"].as_i64() {
                    Some(id) => self.complete(id, message),
                    None => drop(scope.spawn(move || self.respond(&message, handler(&message)))),
                }
            }
        });
    }

    /// A reply that comes after its timeout is dropped.
    fn complete(&self, id: i64, reply: Message) {
        let caller = self.pending.lock().unwrap().remove(&id);
        if let Some(caller) = caller {
            let _ = caller.send(reply);
        }
    }

    fn respond(&self, request: &Message, result: Result<Value>) {
        let reply = result.unwrap_or_else(|Error { code, text }| {
            eprintln!("{} from {} failed: error {code}: {text}", request.kind, request.src);
            json!({"type": "error", "code": code, "text": text})
        });
        self.reply(request, reply);
    }

    fn reply(&self, request: &Message, mut body: Value) {
        if let Some(id) = request.body["msg_id"].as_i64() {
            body["in_reply_to"] = id.into();
            self.send(&request.src, body);
        }
    }
}

//! The messages of the challenges' workloads. `--explain` prints them, and a starter gets one handler for
//! each request.

/// A request from a client, with its reply. The reply's type is the request's, followed by `_ok`.
pub(super) struct Request {
    pub kind: &'static str,
    /// A description of the request, for the learner.
    pub meaning: &'static str,
    /// The TODO in a starter's handler. It must not give away a solution.
    pub todo: &'static str,
    pub fields: &'static [Field],
    /// The only field of the reply, if it has one.
    pub result: Option<Field>,
}

/// A field of a message body.
pub(super) struct Field {
    pub name: &'static str,
    pub shape: Shape,
    /// An example value, as JSON.
    pub example: &'static str,
}

/// The JSON type of a field.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    Integer,
    Text,
    Integers,
    Texts,
    /// Micro-operations: `[[function, key, value or null]]`.
    Transaction,
    /// The neighbours of each node: `{node: [node]}`.
    Topology,
    /// An offset for each log: `{key: offset}`.
    Offsets,
    /// The messages of each log: `{key: [[offset, message]]}`.
    Logs,
}

/// Example bodies of a request and its reply, as JSON.
pub(super) struct Example {
    pub request: String,
    pub reply: String,
}

impl Request {
    pub fn example(&self) -> Example {
        Example {
            request: body(self.kind, self.fields),
            reply: body(&format!("{}_ok", self.kind), self.result.as_slice()),
        }
    }
}

fn body(kind: &str, fields: &[Field]) -> String {
    let fields: String =
        fields.iter().map(|field| format!(r#", "{}": {}"#, field.name, field.example)).collect();
    format!(r#"{{"type": "{kind}"{fields}}}"#)
}

const fn field(name: &'static str, shape: Shape, example: &'static str) -> Field {
    Field { name, shape, example }
}

pub(super) const ECHO: &[Request] = &[Request {
    kind: "echo",
    meaning: "Asks the node to send a text back.",
    todo: "Reply with the text of the request.",
    fields: &[field("echo", Shape::Text, r#""Please echo 35""#)],
    result: Some(field("echo", Shape::Text, r#""Please echo 35""#)),
}];

pub(super) const UNIQUE_IDS: &[Request] = &[Request {
    kind: "generate",
    meaning: "Asks for a new ID. Use strings or numbers, but not both.",
    todo: "Reply with an ID that no node has returned before.",
    fields: &[],
    result: Some(field("id", Shape::Text, r#""k7q2""#)),
}];

pub(super) const BROADCAST: &[Request] = &[
    Request {
        kind: "topology",
        meaning: "Suggests neighbours for every node. It arrives once, before the load. You must reply, but you may \
                  ignore the suggestion.",
        todo: "Keep this node's neighbours if you want to use them.",
        fields: &[field("topology", Shape::Topology, r#"{"n0": ["n1", "n2"], "n1": ["n0"], "n2": ["n0"]}"#)],
        result: None,
    },
    Request {
        kind: "broadcast",
        meaning: "Gives one node a value that every node must learn. Each value is a different integer.",
        todo: "Make sure that later reads return this value, on every node.",
        fields: &[field("message", Shape::Integer, "17")],
        result: None,
    },
    Request {
        kind: "read",
        meaning: "Asks for all the values that this node knows, in any order.",
        todo: "Reply with the values that this node knows.",
        fields: &[],
        result: Some(field("messages", Shape::Integers, "[0, 17, 1]")),
    },
];

pub(super) const COUNTER: &[Request] = &[
    Request {
        kind: "add",
        meaning: "Increases the counter. The delta can be 0, but is never negative.",
        todo: "Add the delta to the counter that all nodes share.",
        fields: &[field("delta", Shape::Integer, "3")],
        result: None,
    },
    Request {
        kind: "read",
        meaning: "Asks for the value of the counter.",
        todo: "Reply with the sum of the deltas that all nodes have received.",
        fields: &[],
        result: Some(field("value", Shape::Integer, "12")),
    },
];

pub(super) const KAFKA: &[Request] = &[
    Request {
        kind: "send",
        meaning: "Appends a message to the log of a key. The offsets of a log must increase, and may have gaps.",
        todo: "Append the message, and reply with its offset.",
        fields: &[field("key", Shape::Text, r#""9""#), field("msg", Shape::Integer, "3")],
        result: Some(field("offset", Shape::Integer, "40")),
    },
    Request {
        kind: "poll",
        meaning: "Asks for [offset, message] pairs from several logs, each starting at the given offset. You may \
                  stop early, but not skip a message. Leave out keys that have no messages.",
        todo: "Reply with the messages at and after each offset.",
        fields: &[field("offsets", Shape::Offsets, r#"{"9": 40}"#)],
        result: Some(field("msgs", Shape::Logs, r#"{"9": [[40, 3], [41, 5]]}"#)),
    },
    Request {
        kind: "commit_offsets",
        meaning: "Records that each log has been processed up to and including the given offset.",
        todo: "Store the offsets.",
        fields: &[field("offsets", Shape::Offsets, r#"{"9": 41}"#)],
        result: None,
    },
    Request {
        kind: "list_committed_offsets",
        meaning: "Asks for the committed offsets of some keys. Leave out keys that have none.",
        todo: "Reply with the committed offset of each key.",
        fields: &[field("keys", Shape::Texts, r#"["9", "10"]"#)],
        result: Some(field("offsets", Shape::Offsets, r#"{"9": 41}"#)),
    },
];

pub(super) const TRANSACTIONS: &[Request] = &[Request {
    kind: "txn",
    meaning: r#"Runs reads ["r", key, null] and writes ["w", key, value] in order. The reply repeats them, with the result of each read filled in. A key that was never written reads as null."#,
    todo: "Run the operations, and reply with their results.",
    fields: &[field("txn", Shape::Transaction, r#"[["r", 1, null], ["w", 1, 6], ["r", 2, null]]"#)],
    result: Some(field("txn", Shape::Transaction, r#"[["r", 1, 3], ["w", 1, 6], ["r", 2, null]]"#)),
}];

/// A key-value service that nodes can call.
#[derive(Clone, Copy)]
pub(super) enum Service {
    SeqKv,
    LinKv,
}

impl Service {
    /// The service's name, which requests use as their `dest`.
    pub fn name(self) -> &'static str {
        match self {
            Service::SeqKv => "seq-kv",
            Service::LinKv => "lin-kv",
        }
    }

    pub fn guarantee(self) -> &'static str {
        match self {
            Service::SeqKv => {
                "It is sequentially consistent: all nodes see the writes in the same order, but a read may return \
                 an old value."
            }
            Service::LinKv => {
                "It is linearizable: a read reflects every write that completed before it began."
            }
        }
    }
}

/// A request from a node to a key-value service.
pub(super) struct ServiceRequest {
    pub meaning: &'static str,
    pub request: &'static str,
    pub reply: &'static str,
}

/// Example calls to a key-value service. Each reply is correct if the calls are made in this order.
pub(super) const SERVICE_REQUESTS: &[ServiceRequest] = &[
    ServiceRequest {
        meaning: "Sets a key.",
        request: r#"{"type": "write", "key": "a", "value": 3}"#,
        reply: r#"{"type": "write_ok"}"#,
    },
    ServiceRequest {
        meaning: "Returns the value of a key. A missing key is error 20.",
        request: r#"{"type": "read", "key": "a"}"#,
        reply: r#"{"type": "read_ok", "value": 3}"#,
    },
    ServiceRequest {
        meaning: "Compare-and-set: sets a key to `to` if its value is `from`. Any other value is error 22. A missing \
                  key is error 20, unless `create_if_not_exists` is true.",
        request: r#"{"type": "cas", "key": "a", "from": 3, "to": 4, "create_if_not_exists": false}"#,
        reply: r#"{"type": "cas_ok"}"#,
    },
];

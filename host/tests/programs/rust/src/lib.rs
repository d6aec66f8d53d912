//! What the test nodes share.

use serde_json::{Value, json};

/// Prints the reply to a request. `fields` holds the fields of its body other than `type` and `in_reply_to`.
pub fn reply(request: &Value, mut fields: Value) {
    let body = &request["body"];
    fields["type"] = format!("{}_ok", body["type"].as_str().unwrap_or_default()).into();
    fields["in_reply_to"] = body["msg_id"].clone();
    println!("{}", json!({"src": request["dest"], "dest": request["src"], "body": fields}));
}

/// The messages on standard input.
pub fn requests() -> impl Iterator<Item = Value> {
    std::io::stdin().lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap())
}

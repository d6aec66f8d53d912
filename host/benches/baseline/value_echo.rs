//! A baseline of the benches: the first one with `serde_json::Value` in place of types that fit; all else is equal.

mod lines;

use std::io;

use serde_json::{Value, json};

fn main() -> io::Result<()> {
    lines::answer_lines(answer)
}

fn answer(line: &[u8], output: &mut Vec<u8>) -> io::Result<()> {
    let message: Value = serde_json::from_slice(line)?;
    let mut body = message["body"].clone();
    body["type"] = json!(if body["type"] == "init" { "init_ok" } else { "echo_ok" });
    body["in_reply_to"] = body["msg_id"].clone();
    let reply = json!({ "src": message["dest"], "dest": message["src"], "body": body });
    serde_json::to_writer(&mut *output, &reply)?;
    output.push(b'\n');
    Ok(())
}

//! The current plugins recover their state from `--data` directories that the release wrote.

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::Process;
use serde_json::{Value, json};

use super::fixtures::Fixtures;

/// Sends a request and returns the body of the reply, without message IDs.
fn call(node: &mut Process, id: u64, mut body: Value) -> Value {
    body["msg_id"] = id.into();
    node.say(&json!({"src": "c1", "dest": "n1", "body": body}).to_string());
    let mut reply = serde_json::from_str::<Value>(&node.hear()).unwrap()["body"].take();
    reply.as_object_mut().unwrap().retain(|key, _| key != "msg_id" && key != "in_reply_to");
    reply
}

#[test]
fn stateful_plugins_read_their_released_disks() {
    for fixtures in Fixtures::all() {
        for line in fixtures.read("reads.jsonl").lines() {
            let case: Value = serde_json::from_str(line).unwrap();
            let name = case["plugin"].as_str().unwrap();
            let mut node =
                Process::start(fixtures.command(&format!("--data data/{name} --plugin")).arg(plugin(name)));
            call(&mut node, 0, json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
            // A Raft node's request can time out while it is still electing itself.
            let mut replies = (1..100).map(|id| call(&mut node, id, case["request"].clone()));
            let reply = replies.find(|reply| reply["type"] != "error");
            assert_eq!(reply.as_ref(), Some(&case["reply"]), "{name}: {}", node.logged());
        }
    }
}

#[test]
fn a_node_does_not_restart_with_a_file_that_it_has_rejected() {
    for fixtures in Fixtures::since("c4e64b01") {
        for (data, reply) in [("rejected", "broadcast_ok"), ("empty", "error")] {
            let arguments = format!("--plugin plugins/designs-B.wasm --set crash=request --data {data}");
            let mut node = Process::start(&mut fixtures.command(&arguments));
            call(&mut node, 0, json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
            assert_eq!(
                call(&mut node, 1, json!({"type": "broadcast", "message": 7}))["type"],
                reply,
                "{data}"
            );
        }
    }
}

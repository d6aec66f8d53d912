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
    for fixtures in Fixtures::with("data") {
        let cases: Vec<Value> =
            fixtures.read("reads.jsonl").lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        for directory in fixtures.list("data") {
            let name = directory.trim_start_matches("data/");
            let case = cases.iter().find(|case| case["plugin"] == name).expect(name);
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
    for fixtures in Fixtures::with("rejected") {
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

#[test]
fn a_disk_keeps_its_declared_format_and_the_state_of_a_failed_audit() {
    for fixtures in Fixtures::with("audited") {
        let file =
            fixtures.list("audited/n1").into_iter().find(|file| file.contains("state-of-n1-")).unwrap();
        let init = json!({"type": "init", "node_id": "n1", "node_ids": ["n1"], "msg_id": 0});

        // This plugin reads only format 1.
        let mut other = Process::start(&mut fixtures.command("--plugin plugins/flood.wasm --data audited"));
        other.say(&json!({"src": "c1", "dest": "n1", "body": init}).to_string());
        other.expect_logged("format 2");
        other.finish();

        let mut node = Process::start(&mut fixtures.command("--plugin plugins/keeper-A.wasm --data audited"));
        call(&mut node, 0, init);
        assert_eq!(call(&mut node, 1, json!({"type": "get", "place": "disk", "key": "k"}))["value"], 7);
        node.finish();
        assert_eq!(fixtures.json(&file)["notes"], json!([77]));
    }
}

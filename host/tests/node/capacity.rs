//! A bundled plugin that is full refuses writes, serves reads, and restarts.

use std::path::Path;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::conversation::{Conversation, Node};

/// Sends the requests at once, and returns the bodies of the replies.
fn call(node: &mut Node, requests: impl IntoIterator<Item = (u64, Value)>) -> Vec<Value> {
    let mut count = 0;
    for (id, body) in requests {
        node.request(id, &body.to_string());
        count += 1;
    }
    (0..count).map(|_| serde_json::from_str::<Value>(&node.hear()).unwrap()["body"].take()).collect()
}

/// Repeats a request while a Raft node is electing itself, or misses its deadline.
fn insist(node: &mut Node, body: &Value) -> Value {
    let mut replies = (0..100).flat_map(|_| call(node, [(1, body.clone())]));
    replies.find(|reply| reply["code"] != 0 && reply["code"] != 11).expect("a definite reply")
}

fn start(plugin: &str, data: &Path, mib: u32) -> Node {
    let flags = format!("--set max-store-mib={mib} --max-memory 16MiB --request-timeout 0s --data");
    let flags: Vec<_> = flags.split(' ').chain(data.to_str()).collect();
    let mut node = Node::with(plugin, &flags);
    call(&mut node, [(1, json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}))]);
    node
}

/// Fills a node of 1 MiB with large entries, and another with small ones. `write` gets a number and a distinct text.
fn assert_fills(plugin: &str, write: fn(u64, String) -> Value, read: &Value) {
    // The small entries have far less than 1 MiB of text, so only their overhead can fill the node.
    for width in [50_000, 1] {
        let data = tempfile::tempdir().unwrap();
        let write = |number: u64| write(number, format!("{number:width$}"));
        let mut node = start(plugin, data.path(), 1);
        assert_ne!(insist(&mut node, &write(0))["type"], "error");
        let size = if write(0).to_string().len() > 1000 { 4 } else { 500 };
        let is_full = (1..60).any(|round| {
            let replies = call(&mut node, (round * size..(round + 1) * size).map(|id| (id, write(id))));
            // A read waits for the writes in flight, which also count towards the limit.
            insist(&mut node, read);
            replies.iter().all(|reply| reply["code"] == 14)
        });
        assert!(is_full, "{plugin}, {width}");
        let stored = insist(&mut node, read);
        assert_ne!(stored["type"], "error", "{plugin}");
        for (mib, code) in [(1, json!(14)), (2, Value::Null)] {
            node.signal(Signal::KILL);
            node.wait();
            node = start(plugin, data.path(), mib);
            // A restart can change the order of a set.
            assert_eq!(insist(&mut node, read).to_string().len(), stored.to_string().len(), "{plugin}");
            assert_eq!(insist(&mut node, &write(999_999))["code"], code, "{plugin}, {width}");
        }
    }
}

#[test]
fn a_full_log_refuses_messages() {
    let poll = json!({"type": "poll", "offsets": {"k": 0}});
    assert_fills("kafka", |_, text| json!({"type": "send", "key": "k", "msg": text}), &poll);
}

#[test]
fn full_stores_refuse_writes() {
    let read = json!({"type": "read", "key": 0});
    assert_fills("lin-kv", |key, text| json!({"type": "write", "key": key, "value": text}), &read);
    let read = json!({"type": "txn", "txn": [["r", 0, null]]});
    assert_fills("txn-rw-register", |key, text| json!({"type": "txn", "txn": [["w", key, text]]}), &read);
    assert_fills(
        "txn-list-append",
        |key, text| json!({"type": "txn", "txn": [["append", key, text]]}),
        &read,
    );
}

#[test]
fn full_objects_refuse_values_and_accounts() {
    let read = json!({"type": "read"});
    assert_fills("objects", |_, text| json!({"type": "enqueue", "value": text}), &read);
    assert_fills("objects", |_, text| json!({"type": "open", "accounts": {text: 1}}), &read);
}

#[test]
#[ignore = "suite: bundled-loads"]
fn full_sets_refuse_elements() {
    let read = json!({"type": "read"});
    for plugin in ["broadcast", "broadcast-flood"] {
        assert_fills(plugin, |_, text| json!({"type": "broadcast", "message": text}), &read);
    }
    assert_fills("g-set", |_, text| json!({"type": "add", "element": text}), &read);
    assert_fills("or-set", |number, _| json!({"type": "add", "element": number}), &read);
}

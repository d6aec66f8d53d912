//! The plugins themselves, over the wire.

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::output;

use super::conversation::{Conversation, Node, host};

#[test]
fn echo_answers_any_json_byte_for_byte() {
    let mut node = Node::initialised("echo", &[]);
    for value in
        ["\"Please echo 35\"", "null", "1.0", "12345678901234567890123", r#"{"b":[1e2],"a":"\u00e9","b":2}"#]
    {
        node.request(2, &format!(r#"{{"type":"echo","echo":{value}}}"#));
        node.expect_reply(&format!(r#"{{"type":"echo_ok","echo":{value},"in_reply_to":2}}"#));
    }
}

#[test]
fn what_a_plugin_does_not_understand_is_refused() {
    let mut node = Node::initialised("echo", &[]);
    for (body, code) in [(r#"{"type":"shout"}"#, 10), (r#"{"type":"echo"}"#, 12)] {
        node.request(3, body);
        let reply: serde_json::Value = serde_json::from_str(&node.hear()).unwrap();
        assert_eq!(reply["body"]["code"], code);
    }
}

#[test]
fn unique_ids_differ_between_nodes_and_restarts() {
    let mut seen = std::collections::HashSet::new();
    for _restart in 0..3 {
        let mut node = Node::initialised("unique-ids", &[]);
        for number in 0..100 {
            node.request(number, r#"{"type":"generate"}"#);
            let reply: serde_json::Value = serde_json::from_str(&node.hear()).unwrap();
            assert_eq!(reply["body"]["type"], "generate_ok");
            assert!(seen.insert(reply["body"]["id"].to_string()), "{reply}");
        }
    }
}

#[test]
fn broadcast_keeps_and_returns_values_without_asking_anybody() {
    let mut node = Node::initialised("broadcast", &[]);
    node.request(2, r#"{"type":"broadcast","message":17}"#);
    let replies = node.hear();
    assert!(replies.contains(r#""type":"broadcast_ok""#), "acknowledged at once: {replies}");
}

/// How a conversation begins: n1 of two nodes starts.
pub const INIT: &str = r#"> {"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"],"msg_id":1}}
< {"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}
"#;

/// Holds a conversation with a plugin, in virtual time, by `host converse`. The error says where it departed from the text.
pub fn hold(name: &str, cluster_wait: &str, text: &str) -> Result<(), String> {
    let place = tempfile::tempdir().unwrap();
    std::fs::write(place.path().join("talk.txt"), text).unwrap();
    let mut host = host();
    host.current_dir(place.path()).args(["converse", "talk.txt", "--plugin"]).arg(plugin(name));
    let output = output(host.args(["--cluster-wait", cluster_wait]));
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

/// Those that send something of their own accord from their start on.
const BUSY: [&str; 9] = [
    "broadcast",
    "g-set",
    "pn-counter",
    "g-counter",
    "g-counter-crdt",
    "txn-rw-register",
    "kafka",
    "lin-kv",
    "txn-list-append",
];

#[test]
fn no_plugin_says_anything_but_init_ok_before_the_first_request() {
    for name in BUSY {
        // The first node is the hub of some, and is silent until it has leaves.
        let init = INIT.replace(r#""src":"n1""#, r#""src":"n2""#).replace(r#""dest":"n1""#, r#""dest":"n2""#);
        let init = init.replace(r#""node_id":"n1""#, r#""node_id":"n2""#);
        let quiet = format!("{init}+ 9999ms\n");
        hold(name, "10s", &quiet).unwrap_or_else(|departure| panic!("{name}: {departure}"));
        let departure = hold(name, "0s", &quiet).expect_err(name);
        assert!(departure.contains("the node sent an unexpected message"), "{name}: {departure}");
    }
}

#[test]
fn servers_of_raft_go_through_no_elections_while_they_wait() {
    // However long they have waited, they ask for votes once, as soon as they may, and not again for a while.
    for wait in ["0s", "1s", "10s", "1h"] {
        let vote = r#"< {"src":"n1","dest":"n2","body":"*"}"#;
        let talk = format!("{INIT}+ {wait}\n+ 10ms\n{vote}\n+ 290ms\n");
        hold("lin-kv", wait, &talk).unwrap_or_else(|departure| panic!("{wait}: {departure}"));
    }
}

//! Requests, replies and state that exceed the NATS server's `max_payload`.

use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use serde_json::json;

use super::cluster::Hosts;

#[test]
#[ignore = "suite: nats"]
fn host_call_carries_a_large_body_unchanged_and_refuses_one_past_the_limit() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _node = server.node("n1", &plugin("echo"), &[]);
        let call = |value: &str| {
            let mut call = Process::start(&mut server.host(&["call", "n1", "-", "--timeout", "60s"]));
            call.say(&format!("\u{feff}{{\"type\":\"echo\",\r\n\"echo\":{value}}}"));
            call.finish()
        };
        let value = format!(r#"[18446744073709551617,7.660278587973122e-10,"{}"]"#, "漢".repeat(1 << 20));
        let echoed = call(&value);
        assert!(
            echoed.stdout == [format!(r#"{{"type":"echo_ok","echo":{value},"in_reply_to":1}}"#)],
            "{}",
            echoed.stderr
        );
        let refused = call(&"1".repeat(64 << 20));
        assert!(
            !refused.status.success() && refused.stderr.contains("limit of 64 MiB"),
            "{}",
            refused.stderr
        );
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_late_node_catches_up_and_a_plain_client_gets_an_error_for_a_large_reply() {
    tools::with_nats(|program| {
        let value = "x".repeat(50_000);
        for (name, write, read) in [
            ("lin-kv", json!({"type": "write", "key": 1, "value": value}), json!({"type": "read", "key": 1})),
            ("g-set", json!({"type": "add", "element": value}), json!({"type": "read"})),
            ("broadcast", json!({"type": "broadcast", "message": value}), json!({"type": "read"})),
        ] {
            let server = Servers::with_config(program.clone(), 1, "max_payload: 4096");
            let _nodes = ["n1", "n2"].map(|node| server.node(node, &plugin(name), &[]));
            eventually(name, || server.call("n1", &write.to_string()).1);
            let _late = server.node("n3", &plugin(name), &[]);
            eventually(name, || server.call("n3", &read.to_string()).0.contains(&value));
            let client = Client::connect(&server);
            eventually("an error", || {
                let reply = client.call("n3", read.clone());
                reply["code"] == 13 && reply["text"].as_str().unwrap().contains("max_payload is 4096")
            });
        }
    });
}

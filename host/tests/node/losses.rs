//! `host serve` stops at a missing disk, a lost bucket or another list of nodes, until the operator accepts it.

use std::fs;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use serde_json::json;

use super::buckets::delete_bucket;
use super::cluster::Hosts;
use super::health::{expect_failing_status, expect_health, free_address, start};

const READ: &str = r#"{"type":"read"}"#;
const ADD: &str = r#"{"type":"add","delta":5}"#;

#[track_caller]
fn expect_reply(server: &Servers, request: &str, text: &str) {
    eventually(text, || server.call("n1", request).0.contains(text));
}

#[test]
#[ignore = "suite: nats"]
fn only_a_plugin_that_uses_its_disk_needs_a_directory() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let at_start = start(&server, "lin-kv", "n1", "n1", &[]).wait();
        let mut node = start(&server, "puppet", "n1", "n1", &[]);
        node.expect_logged("serving");
        let reply = json!({"do": "reply", "body": r#"{"type":"done"}"#});
        expect_reply(&server, &json!({"script": [reply]}).to_string(), "done");
        let write = json!({"script": [{"do": "disk_write", "key": "k", "value": "v"}, reply]});
        let (reply, has_succeeded) = server.call("n1", &write.to_string());
        assert!(!has_succeeded && reply.contains("--data DIR"), "{reply}");
        assert!(!at_start.status.success() && at_start.stderr.contains("--data DIR"), "{}", at_start.stderr);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_directory_refuses_another_list_until_the_change_is_accepted() {
    tools::with_nats(|program| {
        let (server, data) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
        let restart = |node, nodes, more: &[&str]| {
            start(&server, "echo", node, nodes, &[&["--data", data.path().to_str().unwrap()], more].concat())
        };
        restart("n1", "n1,n2", &[]).expect_logged("serving");
        for (node, nodes) in [("n1", "n2,n1"), ("n1", "n1"), ("n1", "n1,n2,n3"), ("n3", "n1,n2,n3")] {
            let refused = restart(node, nodes, &["--previous-nodes", "n9"]).wait();
            assert!(refused.stderr.contains("with --previous-nodes n1,n2"), "{}", refused.stderr);
        }
        restart("n2", "n1,n2", &[]).expect_logged("serving");
        restart("n1", "n1", &["--previous-nodes", "n1,n2"]).expect_logged("serving");
        restart("n1", "n1", &[]).expect_logged("serving");
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_bucket_refuses_another_list_until_the_change_is_accepted() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        for (nodes, flags, request, expected) in [
            ("n1,n2", &[][..], ADD, "add_ok"),
            ("n1", &[], READ, "error"),
            ("n1", &["--previous-nodes", "n1,n2"], READ, "read_ok"),
            ("n1", &[], READ, "read_ok"),
        ] {
            let mut node = start(&server, "g-counter", "n1", nodes, flags);
            node.expect_logged("serving");
            expect_reply(&server, request, expected);
            if !expected.ends_with("ok") {
                expect_failing_status(&server, "--previous-nodes n1,n2");
            }
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_lost_bucket_fails_a_node_across_restarts_until_the_loss_is_accepted() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let (client, data) = (super::recovery::reconnecting_client(&server), server.data());
        let restart = || start(&server, "g-counter", "n1", "n1", &["--data", data.to_str().unwrap()]);
        let mut node = restart();
        expect_reply(&server, ADD, "add_ok");
        delete_bucket(&client, "seq-kv");
        let file = data.join("glomers/n1/seq-kv.position");
        for _ in 0..2 {
            expect_failing_status(&server, &format!("delete {}", file.display()));
            assert!(!server.call("n1", ADD).1);
            drop(node);
            node = restart();
        }
        drop(node);
        fs::remove_file(file).unwrap();
        let _node = restart();
        expect_reply(&server, READ, r#""value":0"#);
        assert!(output(&mut server.host(&["cluster", "status"])).status.success());
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_without_its_disk_file_refuses_clients_and_upgrades() {
    tools::with_nats(|program| {
        let (server, http) = (Servers::start(program, 1), free_address());
        let (data, file) = (server.data(), server.data().with_file_name("plugin.wasm"));
        fs::copy(plugin("broadcast"), &file).unwrap();
        let _node = server.node("n1", &file, &["--data", data.to_str().unwrap(), "--http", &http]);
        let broadcast = r#"{"type":"broadcast","message":7}"#;
        assert!(server.call("n1", broadcast).1);
        fs::remove_dir_all(&data).unwrap();
        expect_health(&http, "503", "disk.redb was removed or replaced");
        expect_failing_status(&server, "disk.redb was removed or replaced");
        assert!(server.call("n1", broadcast).0.contains(r#""code":11"#));
        for next in ["broadcast", "broadcast-flood"] {
            fs::copy(plugin(next), &file).unwrap();
            let upgrade = output(&mut server.host(&["cluster", "upgrade", "n1", "--watch-for", "0s"]));
            let text = String::from_utf8_lossy(&upgrade.stderr);
            assert!(!upgrade.status.success() && text.contains("was removed"), "{text}");
        }
    });
}

//! `/healthz` and `host cluster status` fail while a node cannot do its job, and recover with it.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};

use glomers_test_support::http::get;
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use rustix::process::Signal;
use serde_json::json;

use super::buckets::{create_bucket, delete_bucket};
use super::cluster::Hosts;
use super::conversation::with_ulimit;

const ECHO: &str = r#"{"type":"echo","echo":1}"#;

pub fn free_address() -> String {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

#[track_caller]
pub fn expect_health(address: &str, status: &str, text: &str) {
    eventually("the HTTP port", || TcpStream::connect(address).is_ok());
    eventually(text, || {
        let response = get(&format!("http://{address}/healthz"));
        response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(text)
    });
}

#[track_caller]
pub fn expect_failing_status(server: &Servers, text: &str) {
    eventually(text, || {
        let status = output(&mut server.host(&["cluster", "status"]));
        status.status.code() == Some(1) && String::from_utf8_lossy(&status.stderr).contains(text)
    });
}

pub fn start(server: &Servers, name: &str, node: &str, nodes: &str, more: &[&str]) -> Process {
    Process::start(
        server.host(&["serve", "--node", node, "--nodes", nodes, "--plugin"]).arg(plugin(name)).args(more),
    )
}

struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
#[ignore = "suite: nats"]
fn an_unread_log_makes_a_node_unhealthy_but_does_not_count_against_its_event_timeout() {
    tools::with_nats(|program| {
        let (server, file, http) = (Servers::start(program, 1), plugin("puppet"), free_address());
        let mut command = server.host(&[
            "serve",
            "--node",
            "n1",
            "--nodes",
            "n1",
            "--event-timeout",
            "2s",
            "--http",
            &http,
        ]);
        let mut node = KillOnDrop(command.arg("--plugin").arg(file).stderr(Stdio::piped()).spawn().unwrap());
        expect_health(&http, "200", "ok");
        let line = json!({"do": "log", "level": "info", "text": "x".repeat(1000)});
        let client = Client::connect(&server);
        client.publish("glomers.n1", &json!({"script": [{"do": "show", "state": "{}"}]}));
        client.publish("glomers.n1", &json!({"script": vec![line; 500]}));
        expect_health(&http, "503", "the event loop has been stuck");
        expect_failing_status(&server, "respond");
        let mut log = node.0.stderr.take().unwrap();
        std::thread::spawn(move || std::io::copy(&mut log, &mut std::io::sink()));
        expect_health(&http, "200", "ok");
        assert_eq!(
            client.call("n1", json!({"script": [{"do": "fail", "code": 14, "text": ""}]}))["code"],
            14
        );
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_that_may_not_publish_or_subscribe_is_unhealthy() {
    tools::with_nats(|program| {
        for (denial, problem) in [
            (r#"publish: {deny: "glomers.n2"}"#, "sending keeps failing: Permissions Violation"),
            (r#"subscribe: {deny: "glomers.n1"}"#, "the node cannot receive: Permissions Violation"),
        ] {
            let config = format!(
                "authorization {{users: [{{user: glomers, password: secret, permissions: {{{denial}}}}}]}}"
            );
            let (server, file, http) =
                (Servers::with_config(program.clone(), 1, &config), plugin("lin-kv"), free_address());
            let _node = server.node("n1", &file, &["--http", &http]);
            expect_health(&http, "503", problem);
            expect_failing_status(&server, problem);
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn nodes_with_different_lists_do_not_serve_together() {
    tools::with_nats(|program| {
        let (server, file, http) = (Servers::start(program, 1), plugin("echo"), free_address());
        let first = server.node("n1", &file, &["--http", &http]);
        for nodes in ["n2,n1,n3", "n1,n2"] {
            let refused = start(&server, "echo", "n2", nodes, &[]).wait();
            let reason = format!("n2 has --nodes {nodes}, but n1 has --nodes n1,n2,n3");
            assert!(!refused.status.success() && refused.stderr.contains(&reason), "{}", refused.stderr);
            assert!(server.call("n1", ECHO).1);
        }

        first.signal(Signal::STOP);
        let mut second = start(&server, "echo", "n2", "n2,n1,n3", &[]);
        second.expect_logged("serving");
        first.signal(Signal::CONT);
        second.expect_logged("refusing client requests");
        expect_health(&http, "503", "n2 has --nodes n2,n1,n3");
        expect_failing_status(&server, "in the same order");
        assert!(["n1", "n2"].iter().all(|node| server.call(node, ECHO).0.contains(r#""code":11"#)));
        drop(second);
        expect_health(&http, "200", "ok");
        assert!(server.call("n1", ECHO).1);
    });
}

#[test]
#[ignore = "suite: nats"]
fn the_http_port_survives_a_shortage_of_file_descriptors() {
    tools::with_nats(|program| {
        let (server, file, http) = (Servers::start(program, 1), plugin("echo"), free_address());
        let mut command = with_ulimit("-n 48");
        server.introduce(
            command.args(["serve", "--node", "n1", "--nodes", "n1", "--http", &http, "--plugin"]).arg(file),
        );
        let mut node = Process::start(&mut command);
        node.expect_logged("serving");
        let _idle: Vec<_> = (0..48).map(|_| TcpStream::connect(&http).unwrap()).collect();
        expect_health(&http, "200", "ok");
    });
}

fn fail(client: &Client, code: u32) {
    // The puppet needs a state to show in the next status.
    let request = json!({"script": [{"do": "show", "state": "{}"}, {"do": "fail", "code": code, "text": "the reason"}]});
    assert_eq!(client.call("n1", request)["code"], code);
}

fn fail_until_unhealthy(client: &Client, http: &str) {
    eventually("lasting failure", || {
        fail(client, 11);
        get(&format!("http://{http}/healthz")).contains("client requests keep failing")
    });
}

#[test]
#[ignore = "suite: nats"]
fn error_replies_are_counted_and_only_lasting_failure_is_unhealthy() {
    tools::with_nats(|program| {
        let (server, http) = (Servers::start(program, 1), free_address());
        let (_node, client) =
            (server.node("n1", &plugin("puppet"), &["--http", &http]), Client::connect(&server));
        eventually("the node", || {
            client.call("n1", json!({"script": [{"do": "reply", "body": "{}"}]})).is_object()
        });
        let is_healthy = || get(&format!("http://{http}/healthz")).starts_with("HTTP/1.1 200");
        [22, 22, 22, 12, 13].into_iter().for_each(|code| fail(&client, code));
        assert!(is_healthy());
        assert!(
            get(&format!("http://{http}/metrics")).contains(r#"glomers_error_replies_total{code="22"} 3"#)
        );
        let status = String::from_utf8(output(&mut server.host(&["cluster", "status"])).stdout).unwrap();
        assert!(
            status.contains("n1: error replies: 1 with code 12, 1 with code 13, 3 with code 22"),
            "{status}"
        );
        fail_until_unhealthy(&client, &http);
        expect_failing_status(&server, "with error 11: the reason");
        client.call("n1", json!({"script": [{"do": "reply", "body": "{}"}]}));
        assert!(is_healthy());
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_whose_service_calls_fail_is_unhealthy_until_they_succeed() {
    tools::with_nats(|program| {
        let (server, http) = (Servers::start(program, 1), free_address());
        let client = Client::connect(&server);
        create_bucket(&client, "seq-kv", &json!({"no_ack": true}));
        let _node = start(&server, "g-counter", "n1", "n1", &["--http", &http]);
        eventually("the node", || client.call("n1", json!({"type": "add", "delta": 1}))["type"] == "error");
        expect_health(&http, "503", "seq-kv keep failing");
        expect_failing_status(&server, "because it has no_ack");
        let metrics = get(&format!("http://{http}/metrics"));
        assert!(metrics.contains(r#"glomers_service_errors_total{service="seq-kv",code="11"}"#), "{metrics}");
        let status = client.request("glomers.host.status.n1", &json!({}));
        assert!(status["errors"]["services"]["seq-kv"]["11"].as_u64() >= Some(3), "{status}");
        delete_bucket(&client, "seq-kv");
        eventually("the sum", || client.call("n1", json!({"type": "read"}))["value"] == 1);
        expect_health(&http, "200", "ok");
    });
}

#[test]
#[ignore = "suite: nats"]
fn new_failures_stop_an_upgrade_but_earlier_ones_do_not() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        // Without its peers, the node refuses every request.
        let (_node, client) = (server.node("n1", &plugin("lin-kv"), &[]), Client::connect(&server));
        for (period, is_stopped) in [("1h", true), ("12s", false)] {
            let mut upgrade =
                Process::start(&mut server.host(&["cluster", "upgrade", "n1", "--watch-for", period]));
            assert!(upgrade.hear().contains("n1 already runs "));
            let waiter = std::thread::spawn(|| upgrade.wait());
            eventually("the end of the upgrade", || {
                client.call("n1", json!({"type": "read", "key": 1}));
                waiter.is_finished()
            });
            let ending = waiter.join().unwrap();
            assert_eq!(ending.status.success(), !is_stopped, "{}", ending.stderr);
            assert!(ending.stderr.contains("client requests keep failing"), "{}", ending.stderr);
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_raft_node_that_has_diverged_is_unhealthy_without_any_request() {
    tools::with_nats(|program| {
        let (server, http) = (Servers::start(program, 1), free_address());
        let [intact, empty] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let start = |node, data: &tempfile::TempDir| {
            let flags = ["--data", data.path().to_str().unwrap(), "--http", &http];
            server.node(node, &plugin("lin-kv"), if node == "n3" { &flags } else { &flags[..2] })
        };
        let write =
            |node| eventually("a write", || server.call(node, r#"{"type":"write","key":1,"value":1}"#).1);
        let nodes = ["n1", "n2", "n3"].map(|node| start(node, &intact));
        write("n3");
        expect_health(&http, "200", "");
        super::recovery::stop(nodes);

        let _founders = ["n1", "n2"].map(|node| start(node, &empty));
        write("n1");
        let _survivor = start("n3", &intact);
        expect_health(&http, "503", "conflicts with the leader's");
        expect_failing_status(&server, "n3: the plugin reports: this node's log conflicts");
    });
}

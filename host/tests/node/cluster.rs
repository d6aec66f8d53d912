//! `host serve` and those who talk to it, over a real NATS server.

use std::fs;
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use glomers_test_support::http::get;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{PATIENCE, Process, eventually, output};
use glomers_test_support::servers::{self, Servers};
use glomers_test_support::{tools, unstable};
use rustix::process::Signal;
use serde_json::Value;

use super::conversation::{after_load, host};

/// Hosts that connect to the servers.
pub trait Hosts {
    /// A `host` that finds them.
    fn host(&self, words: &[&str]) -> Command;

    /// A node that serves. A bundled plugin gets a directory, unless `more` names one.
    fn node(&self, name: &str, file: &Path, more: &[&str]) -> Process;

    /// The answer to a request, and whether it is one.
    fn call(&self, node: &str, body: &str) -> (String, bool);
}

impl Hosts for Servers {
    fn host(&self, words: &[&str]) -> Command {
        let mut command = host();
        self.introduce(command.args(words));
        command
    }

    fn node(&self, name: &str, file: &Path, more: &[&str]) -> Process {
        let words = ["serve", "--node", name, "--nodes", "n1,n2,n3", "--plugin", file.to_str().unwrap()];
        let mut command = self.host(&[&words, more].concat());
        if file.parent() == plugin("broadcast").parent() {
            command.env("GLOMERS_DATA", self.data());
        }
        let mut node = Process::start(&mut command);
        node.expect_logged("serving");
        node
    }

    fn call(&self, node: &str, body: &str) -> (String, bool) {
        let output = output(&mut self.host(&["call", node, body]));
        let said = [output.stdout, output.stderr].concat();
        (String::from_utf8(said).unwrap().trim().to_owned(), output.status.success())
    }
}

#[test]
#[ignore = "suite: nats"]
fn a_cluster_answers_is_seen_and_ends_in_good_order() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let file = plugin("broadcast");
        let nodes = ["n1", "n2", "n3"].map(|name| server.node(name, &file, &[]));
        assert_eq!(
            server.call("n1", r#"{"type":"broadcast","message":7}"#).0,
            r#"{"type":"broadcast_ok","in_reply_to":1}"#
        );
        let began = Instant::now();
        while !server.call("n3", r#"{"type":"read"}"#).0.contains("[7]") {
            assert!(began.elapsed() < PATIENCE, "n3 does not hear of it");
        }
        let status = output(&mut server.host(&["cluster", "status", "--json"]));
        let status = String::from_utf8(status.stdout).unwrap();
        assert_eq!(status.lines().count(), 3, "{status}");
        assert!(status.contains(r#""plugin":"broadcast""#), "{status}");

        let namesake = output(&mut server.host(&[
            "serve",
            "--node",
            "n1",
            "--nodes",
            "n1,n2,n3",
            "--plugin",
            file.to_str().unwrap(),
        ]));
        assert!(
            String::from_utf8_lossy(&namesake.stderr).contains(
                "node n1 of the cluster glomers is already running in another process; stop process "
            )
        );

        let [first, ..] = nodes;
        first.signal(Signal::TERM);
        assert!(first.wait().status.success());
        let (said, is_answer) = server.call("n1", r#"{"type":"read"}"#);
        assert!(
            !is_answer && said.contains("n1 of the cluster glomers is not running; running nodes: n2, n3"),
            "{said}"
        );
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_outlives_its_server_and_a_service_keeps_its_values() {
    tools::with_nats(|program| {
        let mut server = Servers::start(program, 1);
        let http = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let mut node = server.node("n1", &plugin("g-counter"), &["--http", &http]);
        assert!(server.call("n1", r#"{"type":"add","delta":5}"#).1);
        let metrics = get(&format!("http://{http}/metrics"));
        assert!(metrics.contains(r#"glomers_messages_received_total{from="client"} 1"#), "{metrics}");
        assert!(get(&format!("http://{http}/healthz")).contains(" 200 "));

        server.take(0).signal(Signal::KILL);
        node.expect_logged("lost the connection to the NATS server");
        assert!(get(&format!("http://{http}/healthz")).contains(" 503 "));
        server.run(0);
        node.expect_logged("reconnected");
        let began = Instant::now();
        while server.call("n1", r#"{"type":"read"}"#).0 != r#"{"type":"read_ok","value":5,"in_reply_to":1}"# {
            assert!(began.elapsed() < PATIENCE, "{}", node.logged());
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn nobody_speaks_to_a_node_from_outside_its_account() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _node = server.node("n1", &plugin("echo"), &[]);
        let echo = r#"{"type":"echo","echo":1}"#;
        assert!(server.call("n1", echo).1);
        let stranger = output(server.host(&["call", "n1", echo]).env("NATS_PASSWORD", "guessed"));
        let said = String::from_utf8_lossy(&stranger.stderr);
        assert!(!stranger.status.success() && said.contains("authorization violation"), "{said}");
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_takes_up_a_new_version_of_its_plugin_while_it_serves() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let folder = tempfile::tempdir().unwrap();
        let (file, new) = (folder.path().join("plugin.wasm"), folder.path().join("new"));
        fs::copy(plugin("broadcast-flood"), &file).unwrap();
        let mut node = server.node("n1", &file, &["--watch", "--data", folder.path().to_str().unwrap()]);
        assert!(server.call("n1", r#"{"type":"broadcast","message":7}"#).1);
        fs::copy(plugin("broadcast"), &new).unwrap();
        fs::rename(&new, &file).unwrap();
        node.expect_logged("swapped the plugin");
        assert!(server.call("n1", r#"{"type":"read"}"#).0.contains("[7]"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn status_and_metrics_show_the_running_version_after_a_rollback() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let folder = tempfile::tempdir().unwrap();
        let (file, new) = (folder.path().join("plugin.wasm"), folder.path().join("new"));
        let http = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        fs::write(&file, unstable::version('A')).unwrap();
        let mut node = server.node("n1", &file, &["--watch", "--http", &http]);
        fs::write(&new, unstable::version('B')).unwrap();
        fs::rename(&new, &file).unwrap();
        node.expect_logged("swapped the plugin");
        for number in 1..=13 {
            assert!(server.call("n1", r#"{"type":"generate"}"#).0.contains(&format!(r#""n1-{number}""#)));
        }
        let version = &blake3::hash(&unstable::version('A')).to_hex()[..12];
        let status = String::from_utf8(output(&mut server.host(&["cluster", "status"])).stdout).unwrap();
        assert!(
            status.contains(version) && status.contains("n1: last swap rolled-back: panicked"),
            "{status}"
        );
        let metrics = get(&format!("http://{http}/metrics"));
        let gauge = format!(r#"glomers_plugin{{version="{version}",last_swap="rolled-back"}} 1"#);
        assert!(
            metrics.contains(&gauge) && metrics.contains(r#"swaps_total{outcome="swapped"} 1"#),
            "{metrics}"
        );
    });
}

#[test]
#[ignore = "suite: nats"]
fn two_processes_with_one_name_refuse_their_clients_until_one_is_gone() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let file = plugin("echo");
        let mut stopped = server.node("n1", &file, &[]);
        stopped.signal(Signal::STOP);
        let mut replacement = server.node("n1", &file, &[]);
        stopped.signal(Signal::CONT);
        for node in [&mut stopped, &mut replacement] {
            node.expect_logged("node n1 of the cluster glomers is also running in another process");
        }
        let status = output(&mut server.host(&["cluster", "status"]));
        let rows = String::from_utf8(status.stdout).unwrap();
        assert_eq!(rows.lines().filter(|row| row.trim().starts_with("n1")).count(), 2, "{rows}");
        assert!(!status.status.success());
        let echo = r#"{"type":"echo","echo":1}"#;
        assert!(server.call("n1", echo).0.contains(r#""code":11"#));
        drop(stopped);
        eventually("the recovery", || server.call("n1", echo).1);
    });
}

#[test]
#[ignore = "suite: nats"]
fn every_message_of_a_flood_is_handled_or_counted_as_lost() {
    const MESSAGES: u64 = 200_000;
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let _node = server.node("n1", &plugin("echo"), &[]);
        let url = server.urls().remove(0);
        let mut wire = TcpStream::connect(url.trim_start_matches("nats://")).unwrap();
        let (user, password) = (servers::USER, servers::PASSWORD);
        write!(wire, "CONNECT {{\"verbose\":false,\"user\":\"{user}\",\"pass\":\"{password}\"}}\r\n")
            .unwrap();
        let flood = "PUB glomers.n1 24\r\n{\"type\":\"echo\",\"echo\":1}\r\n".repeat(1000);
        (0..MESSAGES / 1000).for_each(|_| wire.write_all(flood.as_bytes()).unwrap());
        let began = Instant::now();
        loop {
            let status = output(&mut server.host(&["cluster", "status", "--json"]));
            let status = serde_json::from_slice::<Value>(&status.stdout).unwrap_or_default();
            let [received, lost] = [0, 2].map(|place| status["messages"][place].as_u64().unwrap_or_default());
            if received + lost == MESSAGES {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "{received} handled, {lost} lost");
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn clusters_that_share_a_directory_share_no_disk() {
    tools::with_nats(|program| {
        let server = Servers::start(program, 1);
        let (folder, file) = (tempfile::tempdir().unwrap(), plugin("broadcast"));
        let data = folder.path().to_str().unwrap();
        let node = |cluster| server.node("n1", &file, &["--cluster", cluster, "--data", data]);
        let say = |cluster, body| {
            let output = output(&mut server.host(&["call", "n1", body, "--cluster", cluster]));
            String::from_utf8(output.stdout).unwrap()
        };
        let (one, other) = (node("one"), node("other"));
        assert!(say("one", r#"{"type":"broadcast","message":7}"#).contains("broadcast_ok"));
        assert!(say("other", r#"{"type":"read"}"#).contains("[]"));
        for node in [one, other] {
            node.signal(Signal::TERM);
            assert!(node.wait().status.success());
        }

        // As earlier versions had it.
        fs::rename(folder.path().join("one/n1"), folder.path().join("n1")).unwrap();
        let words =
            ["serve", "--node", "n1", "--nodes", "n1", "--cluster", "one", "--data", data, "--plugin"];
        let refused = output(server.host(&words).arg(&file));
        let said = String::from_utf8(refused.stderr).unwrap();
        let error: Vec<_> = after_load(&said).lines().collect();
        assert!(matches!(error[..], [line] if line.contains("from an unknown cluster")), "{said}");
    });
}

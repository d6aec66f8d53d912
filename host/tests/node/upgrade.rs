//! `host cluster upgrade` on three real nodes.

use std::fs;
use std::path::PathBuf;

use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::{PASSWORD, Servers};
use glomers_test_support::{tools, unstable};
use glomers_toolchains::Found;
use serde_json::Value;
use tempfile::TempDir;

use super::cluster::Hosts;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Nodes that each run their own file.
struct Cluster {
    servers: Servers,
    directory: TempDir,
    _nodes: Vec<Process>,
}

impl Cluster {
    fn start(servers: Servers, wasm: &[u8], flags: &[&str]) -> Cluster {
        let mut cluster = Cluster { servers, directory: tempfile::tempdir().unwrap(), _nodes: Vec::new() };
        cluster.distribute(wasm);
        cluster._nodes =
            NODES.iter().map(|node| cluster.servers.node(node, &cluster.file(node), flags)).collect();
        cluster
    }

    fn file(&self, node: &str) -> PathBuf {
        self.directory.path().join(format!("{node}.wasm"))
    }

    fn distribute(&self, wasm: &[u8]) {
        NODES.iter().for_each(|node| fs::write(self.file(node), wasm).unwrap());
    }

    /// Runs the command, checks its exit status, and returns all its output.
    #[track_caller]
    fn upgrade(&self, flags: &str, status: i32) -> String {
        let words: Vec<_> = ["cluster", "upgrade"].into_iter().chain(flags.split_whitespace()).collect();
        let output = output(&mut self.servers.host(&words));
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{text}");
        text
    }

    fn statuses(&self) -> Vec<Value> {
        let output = output(&mut self.servers.host(&["cluster", "status", "--json"]));
        output
            .stdout
            .split(|byte| *byte == b'\n')
            .filter_map(|line| serde_json::from_slice(line).ok())
            .collect()
    }

    /// For each node, whether it runs this file.
    fn runs(&self, wasm: &[u8]) -> Vec<bool> {
        let hash = blake3::hash(wasm).to_hex();
        self.statuses().iter().map(|status| hash.starts_with(status["version"].as_str().unwrap())).collect()
    }
}

fn idioms(letter: char) -> Vec<u8> {
    unstable::version_of("idioms", letter)
}

fn idioms_cluster(program: Found) -> Cluster {
    Cluster::start(
        Servers::start(program, 1),
        &idioms('A'),
        &["--set", "start=no-flush", "--set", "crash=add"],
    )
}

#[test]
#[ignore = "suite: nats"]
fn a_check_changes_nothing_and_a_refusal_stops_the_upgrade_until_it_is_forced() {
    let Some(program) = tools::nats() else { return };
    let cluster = idioms_cluster(program);
    let (old, new) = (idioms('A'), idioms('C'));
    assert!(cluster.servers.call("n2", r#"{"type":"add"}"#).1);
    cluster.distribute(&new);
    assert_eq!(cluster.upgrade("--check", 0).matches(": checked: ").count(), 3);
    assert_eq!(cluster.runs(&old), [true; 3]);
    assert!(cluster.statuses().iter().all(|status| status["on_probation"] == false));

    cluster.upgrade("--watch-for 0s", 0);
    assert_eq!(cluster.runs(&new), [true; 3]);
    assert!(cluster.statuses().iter().all(|status| status["on_probation"] == true));
    assert!(cluster.servers.call("n2", r#"{"type":"read"}"#).0.contains(r#""count":1"#));

    cluster.distribute(&old);
    assert!(cluster.upgrade("--check", 1).contains("1 of the nodes would refuse it"));
    let refusal = cluster.upgrade("--watch-for 0s", 1);
    assert!(refusal.contains("n2 runs") && refusal.contains("`reads` is dropped"), "{refusal}");
    assert_eq!(cluster.runs(&old), [true, false, false]);
    cluster.upgrade("--watch-for 0s --force n2 n3", 0);
    assert_eq!(cluster.runs(&old), [true; 3]);

    cluster.distribute(b"half a file");
    assert!(cluster.upgrade("", 1).contains("cannot use"));
    assert!(cluster.upgrade("n1 n4", 1).contains(r#"0 processes respond as "n4""#));
}

#[test]
#[ignore = "suite: nats"]
fn a_crash_stops_the_upgrade_before_the_next_node() {
    let Some(program) = tools::nats() else { return };
    let cluster = idioms_cluster(program);
    for (letter, outcome) in [('B', "n1: rolled-back"), ('D', "n1: the plugin is degraded")] {
        cluster.distribute(&idioms(letter));
        let mut upgrade =
            Process::start(&mut cluster.servers.host(&["cluster", "upgrade", "--watch-for", "1h"]));
        assert!(upgrade.hear().contains(": swapped: "));
        for request in [r#"{"type":"read"}"#, r#"{"type":"add"}"#] {
            cluster.servers.call("n1", request);
        }
        let ending = upgrade.wait();
        assert!(ending.status.code() == Some(1) && ending.stderr.contains(outcome), "{}", ending.stderr);
        assert_eq!(cluster.runs(&idioms('A'))[1..], [true; 2]);
    }
    assert!(!output(&mut cluster.servers.host(&["cluster", "status"])).status.success());
    cluster.distribute(&idioms('C'));
    cluster.upgrade("--watch-for 0s", 0);
    assert!(output(&mut cluster.servers.host(&["cluster", "status"])).status.success());
}

#[test]
#[ignore = "suite: nats"]
fn in_a_shared_account_only_the_operator_can_upgrade() {
    let Some(program) = tools::nats() else { return };
    let config = include_str!("../../docs/cluster/shared-account.conf");
    let config =
        config.replace("# { user: operator", "{ user: operator").replace("$NATS_OPERATOR_PASSWORD", PASSWORD);
    let cluster = Cluster::start(Servers::with_config(program, 1, &config), &unstable::version('A'), &[]);
    let new = [unstable::version('A'), vec![0, 2, 1, b'v']].concat();
    cluster.distribute(&new);
    assert!(
        cluster.upgrade("", 1).contains("check that this NATS user may publish to glomers.host.upgrade.n1")
    );
    assert_eq!(cluster.runs(&new), [false; 3]);
    cluster.upgrade("--watch-for 0s --user operator", 0);
    eventually("the new version", || cluster.runs(&new) == [true; 3]);
}

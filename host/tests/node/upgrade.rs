//! `host cluster upgrade` on three real nodes.

mod formats;
#[cfg(target_os = "linux")]
mod rehearsals;
mod results;
mod whole_cluster;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use futures_util::StreamExt;
use glomers_nats::names::Names;
use glomers_nats::upgrade::{self, Action};
use glomers_test_support::nats_client::Client;
use glomers_test_support::plugins::component;
use glomers_test_support::process::{PATIENCE, Process, eventually, output};
use glomers_test_support::servers::{PASSWORD, Servers};
use glomers_test_support::{tools, unstable};
use glomers_toolchains::Found;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::cluster::Hosts;
use super::manual;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Runs `step` once, and then repeats it on another thread while `action` runs. Each step returns the pause
/// before the next one.
fn repeat_during(mut step: impl FnMut() -> Duration + Send, action: impl FnOnce()) {
    let mut pause = step();
    thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                pause = step();
            }
        });
        action();
    });
}

/// Nodes that each run their own file.
struct Cluster {
    servers: Servers,
    directory: TempDir,
    nodes: Vec<Process>,
}

impl Cluster {
    fn start(servers: Servers, wasm: &[u8], flags: &[&str]) -> Cluster {
        let mut cluster = Cluster { servers, directory: tempfile::tempdir().unwrap(), nodes: Vec::new() };
        cluster.distribute(wasm);
        cluster.nodes =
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

    /// Starts an upgrade that swaps n1, and then watches until there is a problem.
    fn watch_after_n1(&self) -> Process {
        let mut upgrade =
            Process::start(&mut self.servers.host(&["cluster", "upgrade", "--watch-for", "1h"]));
        assert!(upgrade.hear().contains(": swapped: "));
        upgrade
    }

    fn send(&self, node: &str, kinds: &[&str]) {
        for kind in kinds {
            self.servers.call(node, &json!({"type": kind}).to_string());
        }
    }

    /// Asserts that all nodes run this file, are healthy, and have kept one addition.
    #[track_caller]
    fn assert_recovered(&self, wasm: &[u8]) {
        assert_eq!(self.runs(wasm), [true; 3]);
        assert!(output(&mut self.servers.host(&["cluster", "status"])).status.success());
        for node in NODES {
            let (reply, _) = self.servers.call(node, r#"{"type":"read"}"#);
            assert!(reply.contains(r#""count":1"#), "{node}: {reply}");
        }
    }

    /// Runs `action` while each node gets these requests in a loop.
    fn under_load(&self, requests: &[Value], action: impl FnOnce()) {
        let client = Client::connect(&self.servers);
        let round = || {
            for node in NODES {
                requests.iter().for_each(|request| drop(client.call(node, request.clone())));
            }
            Duration::from_millis(50)
        };
        repeat_during(round, action);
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

/// A cluster whose nodes have each counted one addition, and then swapped to this version.
fn upgraded_cluster(program: Found, letter: char) -> Cluster {
    let cluster = idioms_cluster(program);
    NODES.iter().for_each(|node| cluster.send(node, &["add"]));
    cluster.distribute(&idioms(letter));
    cluster.upgrade("--watch-for 0s", 0);
    cluster
}

#[track_caller]
fn assert_fails(upgrade: Process, problem: &str) {
    let ending = upgrade.wait();
    assert!(ending.status.code() == Some(1) && ending.stderr.contains(problem), "{}", ending.stderr);
}

#[test]
#[ignore = "suite: nats"]
fn a_check_changes_nothing_and_a_refusal_stops_the_upgrade_until_it_is_forced() {
    tools::with_nats(|program| {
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
        let forced = cluster.upgrade("--watch-for 0s --force n2 n3", 0);
        assert!(forced.matches(": forced: ").count() == 1 && forced.contains(": swapped: "), "{forced}");
        assert_eq!(cluster.statuses()[1]["last_swap"]["outcome"], "forced");
        assert_eq!(cluster.runs(&old), [true; 3]);

        cluster.distribute(b"half a file");
        assert!(cluster.upgrade("", 1).contains("cannot use"));
        assert!(cluster.upgrade("n1 n4", 1).contains(r#"0 processes respond as "n4""#));
    });
}

#[test]
#[ignore = "suite: nats"]
fn an_idle_node_records_its_rollback_as_soon_as_it_can() {
    tools::with_nats(|program| {
        let data = tempfile::tempdir().unwrap();
        let [old, new] = ['B', 'C'].map(|letter| unstable::version_of("orders", letter));
        let mut cluster =
            Cluster::start(Servers::start(program, 1), &old, &["--data", data.path().to_str().unwrap()]);
        cluster.distribute(&new);
        cluster.upgrade("--watch-for 0s n1", 0);
        // A directory in the place of the record makes its write fail, even for root.
        let record = data.path().join(format!("glomers/n1/instead-of-{}.wasm", blake3::hash(&new)));
        fs::create_dir(&record).unwrap();
        cluster.send("n1", &["crash"]);
        cluster.nodes[0].expect_logged("cannot record the running version");
        fs::remove_dir(&record).unwrap();
        cluster.nodes[0].expect_logged("recorded the running version");
        assert!(fs::read(record).unwrap() == old);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_request_stays_pending_until_the_job_ends_or_the_command_withdraws_it() {
    tools::with_nats(|program| {
        let [old, new] = ['A', 'B'].map(|letter| unstable::version_of("workers", letter));
        let settings = ["workers=1", "driver=woken", "steps=ping", "timeout=600000"].map(|it| ["--set", it]);
        let mut cluster = Cluster::start(Servers::start(program, 1), &old, settings.as_flattened());
        // The job of n1 waits for n2.
        cluster.nodes[1].signal(Signal::STOP);
        assert!(cluster.servers.call("n1", r#"{"type":"echo","echo":"job"}"#).1);
        cluster.distribute(&new);
        let pending = |servers: &Servers| {
            let mut upgrade =
                Process::start(&mut servers.host(&["cluster", "upgrade", "--watch-for", "0s", "n1"]));
            upgrade.expect_logged("waiting up to 2m for n1");
            upgrade
        };
        let interrupted = pending(&cluster.servers);
        interrupted.signal(Signal::INT);
        let ending = interrupted.wait();
        assert!(!ending.status.success() && ending.stderr.contains(": refused: "), "{}", ending.stderr);
        cluster.nodes[0].expect_logged("stops trying to swap");
        assert!(cluster.upgrade("--wait-for 1s n1", 1).contains(": refused: "));

        let mut patient = pending(&cluster.servers);
        cluster.nodes[1].signal(Signal::CONT);
        assert!(patient.hear().contains(": swapped: ") && patient.wait().status.success());
        assert_eq!(cluster.runs(&new), [true, false, false]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_crash_stops_the_upgrade_before_the_next_node() {
    tools::with_nats(|program| {
        let cluster = idioms_cluster(program);
        for (letter, outcome) in [('B', "n1: rolled-back"), ('D', "n1: the plugin is degraded")] {
            cluster.distribute(&idioms(letter));
            let upgrade = cluster.watch_after_n1();
            cluster.send("n1", &["read", "add"]);
            assert_fails(upgrade, outcome);
            assert_eq!(cluster.runs(&idioms('A'))[1..], [true; 2]);
        }
        assert!(!output(&mut cluster.servers.host(&["cluster", "status"])).status.success());
        cluster.distribute(&idioms('C'));
        cluster.upgrade("--watch-for 0s", 0);
        assert!(output(&mut cluster.servers.host(&["cluster", "status"])).status.success());
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_rollback_on_a_request_that_waited_for_the_swap_fails_the_upgrade() {
    tools::with_nats(|program| {
        let flags = ["--set", "start=no-flush", "--set", "crash=request"];
        let cluster = Cluster::start(Servers::start(program, 1), &idioms('A'), &flags);
        cluster.distribute(&idioms('B'));
        // Two clients keep the node busy, so that one's request waits while the other's ends.
        let clients = [(); 2].map(|()| Client::connect(&cluster.servers));
        let upgrade = Process::start(&mut cluster.servers.host(&["cluster", "upgrade", "--watch-for", "1h"]));
        let check = thread::spawn(|| assert_fails(upgrade, ": rolled-back: "));
        thread::scope(|scope| {
            for client in &clients {
                scope.spawn(|| {
                    while !check.is_finished() {
                        client.call("n1", json!({"type": "transfer", "through": "sleep"}));
                    }
                });
            }
        });
        check.join().unwrap();
        assert_eq!(cluster.runs(&idioms('A')), [true; 3]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_new_failure_of_a_node_that_is_not_upgraded_stops_the_upgrade() {
    tools::with_nats(|program| {
        let mut cluster = upgraded_cluster(program, 'B');
        cluster.distribute(&idioms('C'));
        let upgrade = cluster.watch_after_n1();
        cluster.send("n2", &["add"]);
        assert_fails(upgrade, "n2 (not upgraded): rolled-back");

        let next = edition(&idioms('C'), 1);
        cluster.distribute(&next);
        let upgrade = cluster.watch_after_n1();
        drop(cluster.nodes.pop());
        assert_fails(upgrade, "failed: n3 (not upgraded): it has stopped responding");
        assert_eq!(cluster.runs(&next), [true, false]);

        cluster.upgrade("--watch-for 0s n1 n2", 0);
        assert_eq!(cluster.runs(&next), [true; 2]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn degraded_nodes_go_back_with_two_commands() {
    tools::with_nats(|program| {
        let cluster = upgraded_cluster(program, 'D');
        NODES.iter().for_each(|node| cluster.send(node, &["read", "add"]));
        assert!(cluster.statuses().iter().all(|status| status["crashed_version"] == status["version"]));
        cluster.distribute(&idioms('A'));
        let refusal = cluster.upgrade("--watch-for 0s", 1);
        assert_eq!(
            refusal.lines().filter(|line| line.contains("`reads` is dropped")).count(),
            3,
            "{refusal}"
        );
        assert_eq!(cluster.runs(&idioms('D')), [true; 3]);
        cluster.upgrade("--watch-for 0s --force", 0);
        cluster.assert_recovered(&idioms('A'));
    });
}

#[test]
#[ignore = "suite: nats"]
fn force_accepts_only_a_named_loss_but_on_every_later_node() {
    tools::with_nats(|program| {
        let cluster = upgraded_cluster(program, 'C');
        cluster.send("n1", &["read"]);
        cluster.distribute(&idioms('A'));
        let refusal = cluster.upgrade("--watch-for 0s --force", 1);
        assert_eq!(refusal.matches(": checked: ").count(), 2, "{refusal}");
        assert_eq!(cluster.runs(&idioms('C')), [true; 3]);
        cluster.send("n3", &["read"]);
        cluster.upgrade("--watch-for 0s --force", 0);
        cluster.assert_recovered(&idioms('A'));
    });
}

#[test]
#[ignore = "suite: nats"]
fn further_crashes_of_a_faulty_version_do_not_stop_its_fix() {
    tools::with_nats(|program| {
        let mut cluster = upgraded_cluster(program, 'D');
        cluster.send("n1", &["read", "add"]);
        cluster.distribute(&idioms('C'));
        let upgrade = cluster.watch_after_n1();
        cluster.send("n2", &["read", "add"]);
        assert_eq!(cluster.statuses()[1]["last_swap"]["outcome"], "degraded");
        // The command lists the problems in the order of the nodes, so it would name n2 first.
        drop(cluster.nodes.pop());
        assert_fails(upgrade, "failed: n3 (not upgraded)");
        cluster.upgrade("--watch-for 0s n1 n2", 0);
        assert_eq!(cluster.runs(&idioms('C')), [true; 2]);
    });
}

#[test]
#[ignore = "suite: nats"]
fn in_a_shared_account_only_the_operator_can_upgrade() {
    tools::with_nats(|program| {
        let config = include_str!("../../docs/cluster/shared-account.conf");
        let config = config
            .replace("# { user: operator", "{ user: operator")
            .replace("$NATS_OPERATOR_PASSWORD", PASSWORD);
        let cluster = Cluster::start(Servers::with_config(program, 1, &config), &unstable::version('A'), &[]);
        let new = edition(&unstable::version('A'), 0);
        cluster.distribute(&new);
        assert!(
            cluster
                .upgrade("", 1)
                .contains("check that this NATS user may publish to glomers.host.upgrade.n1")
        );
        assert_eq!(cluster.runs(&new), [false; 3]);
        cluster.upgrade("--watch-for 0s --user operator", 0);
        eventually("the new version", || cluster.runs(&new) == [true; 3]);
    });
}

/// The same code with another hash.
fn edition(wasm: &[u8], number: u8) -> Vec<u8> {
    [wasm, &[0, 3, 1, b'v', number]].concat()
}

fn version(wasm: &[u8]) -> String {
    blake3::hash(wasm).to_hex()[..12].to_owned()
}

#[test]
#[ignore = "suite: nats"]
fn twenty_good_upgrades_pass_despite_failing_comparisons_and_malformed_requests() {
    tools::with_nats(|program| {
        let (wasm, data) = (component("lin-kv"), tempfile::tempdir().unwrap());
        let flags = ["--data", data.path().to_str().unwrap(), "--set", "deadline-ms=4400"];
        let cluster = Cluster::start(Servers::start(program, 1), &wasm, &flags);
        for node in NODES {
            eventually("a write", || cluster.servers.call(node, r#"{"type":"write","key":1,"value":1}"#).1);
            eventually("a cas", || cluster.servers.call(node, r#"{"type":"cas","key":1,"from":1,"to":1}"#).1);
        }
        let requests = [
            json!({"type": "write", "key": 2, "value": 2}),
            json!({"type": "read", "key": 1}),
            json!({"type": "cas", "key": 1, "from": 7, "to": 8}),
            json!({"type": "cas"}),
            json!({"type": "unknown"}),
        ];
        cluster.under_load(&requests, || {
            for number in 0..20 {
                let new = edition(&wasm, number % 2);
                cluster.distribute(&new);
                for command in manual::commands("Upgrading") {
                    let flags =
                        command.strip_prefix("host cluster upgrade").unwrap().split('#').next().unwrap();
                    let text = cluster.upgrade(&flags.replace("1m", "200ms"), 0);
                    assert!(!text.contains("a restart would"), "{text}");
                }
                assert_eq!(cluster.runs(&new), [true; 3]);
            }
        });
        assert!(cluster.statuses().iter().all(|status| status["errors"]["replies"]["22"].as_u64() > Some(0)));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_type_of_request_that_stops_working_stops_the_upgrade() {
    tools::with_nats(|program| {
        let (good, bad) = (unstable::version('A'), unstable::version('I'));
        for code in ["code=13", "code=10"] {
            let cluster = Cluster::start(Servers::start(program.clone(), 1), &good, &["--set", code]);
            cluster.under_load(&[json!({"type": "read"}), json!({"type": "generate"})], || {
                cluster.distribute(&bad);
                assert_fails(cluster.watch_after_n1(), r#"n1: requests of type "generate""#);
                assert_eq!(cluster.runs(&bad), [true, false, false]);
                cluster.distribute(&good);
                cluster.upgrade("--watch-for 0s", 0);
            });
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_machine_without_the_new_file_stops_the_upgrade_unless_it_is_left_out() {
    tools::with_nats(|program| {
        let (cluster, old, new) = (idioms_cluster(program), idioms('A'), idioms('C'));
        cluster.distribute(&new);
        fs::write(cluster.file("n2"), &old).unwrap();
        for flags in ["--check", ""] {
            let text = cluster.upgrade(flags, 1);
            assert!(text.contains(&format!("{} on n2", version(&old))), "{text}");
            assert!(text.contains(&format!("a restart would run {} on n1, n3.", version(&new))), "{text}");
        }
        assert_eq!(cluster.runs(&old), [true; 3]);
        cluster.upgrade("--watch-for 0s n1 n3", 0);
    });
}

#[test]
#[ignore = "suite: nats"]
fn after_a_rollback_the_command_names_the_nodes_that_would_restart_with_the_bad_file() {
    tools::with_nats(|program| {
        let data = tempfile::tempdir().unwrap();
        let flags =
            ["--set", "start=no-flush", "--set", "crash=add", "--data", data.path().to_str().unwrap()];
        let cluster = Cluster::start(Servers::start(program, 1), &idioms('A'), &flags);
        cluster.distribute(&idioms('B'));
        let upgrade = cluster.watch_after_n1();
        cluster.send("n1", &["add"]);
        assert_fails(upgrade, &format!("a restart would run {} on n2, n3.", version(&idioms('B'))));
    });
}

#[test]
#[ignore = "suite: nats"]
fn an_upgrade_of_an_unpacked_plugin_says_that_a_restart_would_revert_it() {
    tools::with_nats(|program| {
        let (servers, directory) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
        let old = unstable::version('A');
        let file = directory.path().join(format!("plugin-{}/unstable.wasm", blake3::hash(&old)));
        fs::create_dir(file.parent().unwrap()).and_then(|()| fs::write(&file, &old)).unwrap();
        let cluster = Cluster { nodes: vec![servers.node("n1", &file, &[])], servers, directory };
        fs::write(&file, edition(&old, 0)).unwrap();
        let text = cluster.upgrade("--watch-for 0s n1", 0);
        assert!(
            text.contains(&format!("would revert this upgrade, and run {} on n1", version(&old))),
            "{text}"
        );
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_that_dies_or_freezes_during_its_swap_stops_the_upgrade() {
    tools::with_nats(|program| {
        let (servers, directory) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
        let client = Client::connect(&servers);
        for (name, signal) in [("n1", Signal::KILL), ("n2", Signal::STOP)] {
            let file = directory.path().join(format!("{name}.wasm"));
            fs::write(&file, unstable::version('A')).unwrap();
            let node = servers.node(name, &file, &[]);
            // The node cannot finish reading a pipe, so its order stays open.
            fs::remove_file(&file).unwrap();
            assert!(output(Command::new("mkfifo").arg(&file)).status.success());
            client.runtime.block_on(async {
                let mut heartbeats = client.nats.subscribe("_INBOX.*.alive").await.unwrap();
                let names = Names::new("glomers");
                let (outcome, ()) =
                    tokio::join!(upgrade::request(&client.nats, &names, name, Action::Swap), async {
                        tokio::time::timeout(PATIENCE, heartbeats.next()).await.unwrap();
                        node.signal(signal);
                    });
                assert!(outcome.unwrap_err().to_string().contains("it has stopped responding"));
            });
        }
    });
}

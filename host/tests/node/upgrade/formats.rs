//! Declared formats protect the data in the key-value services. `tests/plugins/orders` lists the versions.

use std::fs;

use glomers_nats::services::{Consistency, Service};
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::{tools, unstable};
use glomers_toolchains::Found;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Cluster, NODES};
use crate::cluster::Hosts;

const UNREAD_BY_N2: &str = "writes format 2, which n2 does not read";
const UNCHECKED: &str = "--nemesis swap=";

fn orders(letter: char) -> Vec<u8> {
    unstable::version_of("orders", letter)
}

/// Three nodes that have not used a service.
fn idle_cluster(program: Found, letter: char) -> Cluster {
    Cluster::start(Servers::start(program, 1), &orders(letter), &[])
}

/// Three nodes, of which n2 has sold the order 0.
fn selling_cluster(program: Found, letter: char) -> Cluster {
    let cluster = idle_cluster(program, letter);
    cluster.sell("n2", 0);
    cluster
}

/// A cluster of only n1.
fn single_node(program: Found, letter: char) -> Cluster {
    let (servers, directory) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
    let mut cluster = Cluster { servers, directory, nodes: Vec::new() };
    cluster.nodes.push(cluster.launch("n1", "n1", letter));
    cluster.nodes[0].expect_logged("serving");
    cluster
}

impl Cluster {
    fn ask(&self, node: &str, kind: &str, order: u64) -> Value {
        Client::connect(&self.servers).call(node, json!({"type": kind, "order": order}))
    }

    #[track_caller]
    fn sell(&self, node: &str, order: u64) {
        let reply = self.ask(node, "sell", order);
        assert_eq!(reply["type"], "done", "{reply}");
    }

    #[track_caller]
    fn install(&self, letter: char, flags: &str, status: i32) -> String {
        self.distribute(&orders(letter));
        self.upgrade(&format!("--watch-for 0s {flags}"), status)
    }

    #[track_caller]
    fn assert_refused(&self, letter: char, flags: &str, reason: &str) {
        let text = self.install(letter, flags, 1);
        assert!(text.contains(reason), "{text}");
    }

    fn launch(&self, node: &str, nodes: &str, letter: char) -> Process {
        let file = self.file(node);
        fs::write(&file, orders(letter)).unwrap();
        let words = ["serve", "--node", node, "--nodes", nodes, "--plugin", file.to_str().unwrap()];
        Process::start(&mut self.servers.host(&words))
    }

    /// Stops the last node that runs.
    fn stop_last(&mut self) {
        let node = self.nodes.pop().unwrap();
        node.signal(Signal::TERM);
        node.wait();
    }

    #[track_caller]
    fn assert_start_refused(&self, node: &str, letter: char, reason: &str) {
        let ending = self.launch(node, &NODES.join(","), letter).wait();
        let is_explained = ending.stderr.contains("the start was refused") && ending.stderr.contains(reason);
        assert!(!ending.status.success() && is_explained, "{}", ending.stderr);
    }

    #[track_caller]
    fn restart(&mut self, node: &str, letter: char) {
        let mut process = self.launch(node, &NODES.join(","), letter);
        process.expect_logged("serving");
        self.nodes.push(process);
    }
}

#[test]
#[ignore = "suite: nats"]
fn a_format_changes_in_two_steps_and_nothing_forces_one() {
    tools::with_nats(|program| {
        let mut cluster = selling_cluster(program, 'A');
        cluster.assert_refused('C', "--check", UNREAD_BY_N2);
        assert!(cluster.statuses().iter().all(|status| status["last_swap"].is_null()));
        for flags in ["", "--force", "--finish"] {
            cluster.assert_refused('C', flags, UNREAD_BY_N2);
        }
        for (index, signal) in [(1, Signal::HUP), (2, Signal::USR2)] {
            cluster.nodes[index].signal(signal);
            cluster.nodes[index].expect_logged("old plugin keeps running: the new plugin writes format 2");
        }
        assert_eq!(cluster.runs(&orders('A')), [true; 3]);

        cluster.install('B', "n1 n2", 0);
        cluster.assert_refused('C', "n1", "writes format 2, which n3 does not read");
        assert!(!cluster.install('B', "", 0).contains(UNCHECKED));
        cluster.install('C', "n1", 0);
        cluster.assert_refused('A', "n2", "does not read format 2 of n1's writes");
        cluster.sell("n1", 1);
        assert_eq!(cluster.ask("n2", "find", 1)["format"], 2);
        cluster.install('C', "", 0);
        assert_eq!(cluster.ask("n3", "find", 0)["format"], 1);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_version_must_read_each_format_that_the_bucket_lists() {
    tools::with_nats(|program| {
        let cluster = single_node(program, 'A');
        cluster.sell("n1", 0);
        cluster.assert_refused('D', "", "does not read format 1 of the bucket glomers_lin-kv");
        cluster.install('C', "", 0);
        // The new version has not written yet.
        cluster.install('A', "", 0);
        cluster.install('C', "", 0);
        cluster.sell("n1", 0);
        for letter in ['A', 'U'] {
            cluster.assert_refused(letter, "--force", "does not read format 2 of the bucket glomers_lin-kv");
        }
        cluster.assert_refused('D', "", "does not read format 1");
        // The operator knows that every value has been converted.
        Client::connect(&cluster.servers).request("$KV.glomers_lin-kv._formats", &json!([2]));
        cluster.install('D', "", 0);
        cluster.sell("n1", 1);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_start_is_checked_against_the_bucket_and_the_running_nodes() {
    tools::with_nats(|program| {
        let mut cluster = selling_cluster(program, 'A');
        cluster.stop_last();
        cluster.assert_start_refused("n3", 'C', "writes format 2, which n1 does not read");
        cluster.restart("n3", 'B');
        (0..3).for_each(|_| cluster.stop_last());
        cluster.restart("n1", 'C');
        cluster.assert_start_refused("n2", 'A', "does not read format 2 of n1's writes");
        cluster.sell("n1", 1);
        cluster.stop_last();
        cluster.assert_start_refused("n2", 'U', "does not read format 2 of the bucket glomers_lin-kv");
        cluster.restart("n2", 'B');
        assert_eq!(cluster.ask("n2", "find", 1)["format"], 2);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_change_of_format_needs_every_node_and_the_bucket_and_other_swaps_need_neither() {
    tools::with_nats(|program| {
        let mut cluster = selling_cluster(program, 'B');
        cluster.nodes[2].signal(Signal::STOP);
        cluster.assert_refused('C', "--force n1", "could not be checked, because n3 does not respond");
        cluster.nodes[2].signal(Signal::CONT);
        cluster.stop_last();
        cluster.assert_refused('C', "n1", "could not be checked, because n3 does not respond");
        cluster.restart("n3", 'B');
        cluster.install('C', "--check", 0);

        let server = cluster.servers.take(0);
        server.signal(Signal::TERM);
        server.wait();
        cluster.nodes[1].signal(Signal::HUP);
        cluster.nodes[1].expect_logged("because the bucket glomers_lin-kv cannot be read");
        cluster.distribute(&[orders('B'), vec![0, 3, 1, b'v', 1]].concat());
        cluster.nodes[1].signal(Signal::HUP);
        cluster.nodes[1].expect_logged("swapped the plugin");
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_plugin_that_uses_no_service_changes_its_format_in_one_step_even_without_jetstream() {
    tools::with_nats(|program| {
        for config in ["jetstream {}", ""] {
            let mut cluster =
                Cluster::start(Servers::with_config(program.clone(), 1, config), &orders('A'), &[]);
            cluster.stop_last();
            cluster.install('D', "n1 n2", 0);
            assert!(!cluster.install('U', "n1 n2", 0).contains(UNCHECKED));
            assert_eq!(cluster.servers.buckets(0), 0);
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_gets_no_value_in_a_format_that_appeared_after_its_admission() {
    tools::with_nats(|program| {
        let cluster = idle_cluster(program, 'A');
        cluster.install('C', "n1", 0);
        assert_eq!(cluster.ask("n2", "find", 1)["code"], 20);
        cluster.sell("n1", 1);
        for (node, kind) in [("n2", "find"), ("n2", "sell"), ("n3", "sell")] {
            let reply = cluster.ask(node, kind, 1);
            assert!(reply["code"] == 11 && reply.to_string().contains("does not read format 2"), "{reply}");
            assert!(!output(&mut cluster.servers.host(&["cluster", "status"])).status.success(), "{node}");
        }
        cluster.install('C', "--finish", 0);
        eventually("n2 finds the order", || cluster.ask("n2", "find", 1)["format"] == 2);
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_degrades_instead_of_rolling_back_to_a_version_that_cannot_read_its_writes() {
    tools::with_nats(|program| {
        for (previous, sells, outcome) in
            [('A', true, "degraded"), ('A', false, "rolled-back"), ('B', true, "rolled-back")]
        {
            let cluster = single_node(program.clone(), previous);
            cluster.sell("n1", 0);
            cluster.install('C', "", 0);
            // The node finds both requests when it resumes, so the write is usually still in its outbox at the crash.
            let client = Client::connect(&cluster.servers);
            cluster.nodes[0].signal(Signal::STOP);
            for kind in sells.then_some("sell").into_iter().chain(["crash"]) {
                client.publish("glomers.n1", &json!({"type": kind, "order": 1}));
            }
            client.runtime.block_on(client.nats.flush()).unwrap();
            cluster.nodes[0].signal(Signal::CONT);
            eventually(outcome, || cluster.statuses().iter().any(|it| it["last_swap"]["outcome"] == outcome));
            assert_eq!(cluster.runs(&orders(previous)), [outcome == "rolled-back"]);
            if sells {
                eventually("the order is found", || cluster.ask("n1", "find", 1)["format"] == 2);
                cluster.assert_refused('U', "", "does not read format 2 of the");
            }
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_bucket_without_a_list_of_formats_opens_with_any_version_and_keeps_its_values() {
    tools::with_nats(|program| {
        let mut cluster = single_node(program, 'A');
        cluster.stop_last();
        // Like an earlier release, a service without a node stores no formats.
        let client = Client::connect(&cluster.servers);
        let warn = tokio::sync::mpsc::channel(1).0;
        let service = Service::new(client.nats.clone(), "glomers", "lin-kv", Consistency::Linearizable, warn);
        client.runtime.block_on(service.handle(r#"{"type":"write","key":0,"value":7}"#)).unwrap();
        for letter in ['D', 'U', 'C'] {
            cluster.nodes.push(cluster.launch("n1", "n1", letter));
            cluster.nodes[0].expect_logged("serving");
            assert_eq!(cluster.ask("n1", "find", 0)["format"], 7);
            if letter == 'C' {
                cluster.assert_refused('D', "", "does not read format 1");
                cluster.sell("n1", 1);
                cluster.assert_refused('D', "", "does not read format 1");
            }
            cluster.stop_last();
        }
    });
}

#[test]
#[ignore = "suite: nats"]
fn an_upgrade_says_that_it_has_not_checked_undeclared_formats() {
    tools::with_nats(|program| {
        let cluster = selling_cluster(program, 'U');
        for flags in ["--check", "n1"] {
            let text = cluster.install('V', flags, 0);
            assert!(text.contains("has not checked") && text.contains(UNCHECKED), "{text}");
        }
        assert!(!cluster.install('B', "", 0).contains(UNCHECKED));
    });
}

//! Go designs that are hard to start or to swap, in virtual time. The node's peer never replies, and `lin-kv` always does.

use std::fs;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_protocol::Envelope;
use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{Node, Otherwise, SwapOptions, Timeouts};
use glomers_test_support::tools::with_language;
use glomers_test_support::{once, scratch};
use serde_json::{Value, json};

use super::handover::Desk;
use super::support::build_source;

const SOURCE: &str = include_str!("go_designs/plugin.go");

const MS: u64 = 1_000_000;

fn with_designs(check: impl FnOnce(&Plugin)) {
    with_language("go", |language| {
        let file = once::per_run("go-designs", || {
            let (place, kept) = (tempfile::tempdir().unwrap(), scratch().join("go-designs.wasm"));
            fs::copy(build_source(place.path(), "designs", language, SOURCE), &kept).unwrap();
            kept.display().to_string()
        });
        check(&load::plugin(file.as_ref(), &fs::read(&file).unwrap(), 1).unwrap());
    });
}

/// The place of the source line with this mark.
fn place_of(mark: &str) -> String {
    let index = SOURCE.lines().position(|line| line.ends_with(&format!("// [{mark}]"))).unwrap();
    format!("plugin.go:{}", index + 1)
}

/// The node `n1`, with one design.
struct Driven<'p> {
    plugin: &'p Plugin,
    node: Node<Desk>,
    now_ns: u64,
    /// Each message with its destination.
    sent: Vec<(String, Value)>,
    service_calls: Vec<Value>,
}

impl<'p> Driven<'p> {
    fn new(plugin: &'p Plugin, design: &str, node_ids: [&str; 2], timeouts: Timeouts) -> Driven<'p> {
        let settings = vec![("design".to_owned(), design.to_owned())];
        let node = Node::new(plugin, Desk::default(), Limits::default(), timeouts, settings).unwrap();
        let mut driven = Driven { plugin, node, now_ns: 0, sent: Vec::new(), service_calls: Vec::new() };
        driven.receive("c1", &json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": node_ids}));
        driven
    }

    /// A node that has started, and has handled twelve requests.
    fn used(plugin: &'p Plugin, design: &str) -> Driven<'p> {
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let mut driven = Driven::new(plugin, design, ["n1", "n2"], timeouts);
        driven.pass_ms(200);
        for _ in 0..12 {
            driven.ask("add");
        }
        driven.pass_ms(50);
        driven
    }

    fn receive(&mut self, src: &str, body: &Value) {
        let line = json!({"src": src, "dest": "n1", "body": body}).to_string();
        self.node.receive(self.now_ns, &Envelope::parse(line.as_bytes()).unwrap()).unwrap();
        self.collect();
    }

    fn collect(&mut self) {
        for (dest, body) in self.node.outbox().messages() {
            let body: Value = serde_json::from_str(body).unwrap();
            self.service_calls.extend((dest == "lin-kv").then(|| body.clone()));
            self.sent.push((dest.to_owned(), body));
        }
        self.node.outbox().clear();
    }

    fn ask(&mut self, kind: &str) -> Value {
        self.receive("c1", &json!({"type": kind, "msg_id": 2}));
        self.sent_to("c1").pop().unwrap()
    }

    fn sent_to(&self, receiver: &str) -> Vec<Value> {
        self.sent.iter().filter(|(dest, _)| dest == receiver).map(|(_, body)| body.clone()).collect()
    }

    fn destinations(&self) -> Vec<&str> {
        self.sent.iter().map(|(dest, _)| dest.as_str()).collect()
    }

    fn pass_ms(&mut self, time_ms: u64) {
        for _ in 0..time_ms / 10 {
            self.now_ns += 10 * MS;
            self.node.environment().now_ns = self.now_ns;
            for call in std::mem::take(&mut self.service_calls) {
                let kind = format!("{}_ok", call["type"].as_str().unwrap());
                self.receive("lin-kv", &json!({"type": kind, "value": 100, "in_reply_to": call["msg_id"]}));
            }
            if self.node.next_alarm_ns().is_some_and(|at_ns| at_ns <= self.now_ns) {
                self.node.fire(self.now_ns).unwrap();
                self.collect();
            }
        }
    }

    fn swap(&mut self, is_forced: bool) -> Result<(), String> {
        let options = SwapOptions::default().forced(is_forced).single_attempt(true);
        self.node.swap_with(self.now_ns, self.plugin, Otherwise::Refuse, options).unwrap();
        self.collect();
        for _ in 0..1000 {
            if let Some(outcome) = self.node.take_swap() {
                return outcome.map(drop);
            }
            self.pass_ms(10);
        }
        panic!("the swap has no outcome");
    }

    fn has_swapped(&mut self) -> bool {
        self.node.take_swap().is_some_and(|outcome| outcome.is_ok())
    }

    /// Acknowledges the next call that carries `value`. The node must not swap before that.
    fn acknowledge(&mut self, value: u64) {
        self.sent.clear();
        let call = (0..1000).find_map(|_| {
            self.pass_ms(10);
            assert!(!self.has_swapped(), "{value} is not delivered");
            self.sent_to("n2").into_iter().find(|call| call["values"][0] == value)
        });
        self.receive("n2", &json!({"type": "gossip_ok", "in_reply_to": call.unwrap()["msg_id"]}));
    }

    #[track_caller]
    fn expect_refusal(&mut self, mark: &str) {
        let outcome = self.swap(false);
        assert!(
            outcome.as_ref().is_err_and(|reason| reason.contains(&place_of(mark))),
            "{mark}: {outcome:?}"
        );
    }
}

#[test]
#[ignore = "suite: go"]
fn work_that_comes_back_does_not_block_a_swap() {
    with_designs(|plugin| {
        for design in ["retry", "lost-rpc", "polling", "election", "map-order", "sample", "signals"] {
            let mut node = Driven::used(plugin, design);
            for _ in 0..2 {
                let before = node.ask("read");
                assert_eq!((node.swap(false), node.ask("read")), (Ok(()), before), "{design}");
                node.sent.clear();
                node.pass_ms(1500);
                assert!(!node.sent.is_empty(), "{design} has stopped");
                node.ask("add");
            }
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_leak_does_not_block_a_swap_but_an_idle_worker_does() {
    with_designs(|plugin| {
        for design in ["leaks", "leaks-and-clock"] {
            assert_eq!(Driven::used(plugin, design).swap(false), Ok(()), "{design}");
        }
        for (design, mark) in [("worker", "worker"), ("unsaved-retry", "deliver")] {
            let mut node = Driven::used(plugin, design);
            node.expect_refusal(mark);
            assert_eq!([node.swap(true), node.swap(false)], [Ok(()), Ok(())], "{design}");
        }
    });
}

/// The host postpones its comparisons while retries come and go. That must neither delay the swap nor lose a value.
#[test]
#[ignore = "suite: go"]
fn a_swap_that_is_requested_repeatedly_completes_when_the_last_retry_ends() {
    with_designs(|plugin| {
        let mut node = Driven::used(plugin, "unsaved-retry");
        for value in 1..=12 {
            node.node.swap(node.now_ns, plugin, Otherwise::Refuse).unwrap();
            node.acknowledge(value);
        }
        node.pass_ms(1200);
        assert!(node.has_swapped());
    });
}

/// The last task outlives its retries, so only a new comparison can show that its work has ended.
#[test]
#[ignore = "suite: go"]
fn a_swap_that_was_blocked_for_minutes_completes_soon_after_the_work_ends() {
    with_designs(|plugin| {
        let mut node = Driven::used(plugin, "lasting-retry");
        node.node.swap(node.now_ns, plugin, Otherwise::Refuse).unwrap();
        for value in 1..=12 {
            // The peer stays reachable, but refuses the values.
            for _ in 0..250 {
                node.pass_ms(100);
                for (_, call) in std::mem::take(&mut node.sent) {
                    node.receive("n2", &json!({"type": "error", "code": 11, "in_reply_to": call["msg_id"]}));
                }
            }
            node.acknowledge(value);
        }
        node.pass_ms(33_000);
        assert!(node.has_swapped());
    });
}

#[test]
#[ignore = "suite: go"]
fn a_swap_waits_for_a_local_batch_and_for_a_lease() {
    with_designs(|plugin| {
        let mut node = Driven::used(plugin, "batch");
        node.expect_refusal("batch");
        node.pass_ms(8000);
        assert_eq!(node.sent_to("n2")[0]["values"], json!(Vec::from_iter(1..=12)));
        assert_eq!(node.swap(false), Ok(()));

        for design in ["lease", "node-lease"] {
            let mut node = Driven::used(plugin, design);
            node.expect_refusal("lease");
            node.pass_ms(8000);
            assert_eq!(node.swap(false), Ok(()), "{design}");
            assert_eq!(node.ask("read")["state"]["Leased"], false, "{design}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_waiting_handler_is_named_and_force_fails_its_request() {
    with_designs(|plugin| {
        let mut node = Driven::used(plugin, "none");
        node.receive("n2", &json!({"type": "wait", "msg_id": 7}));
        node.expect_refusal("handler");
        assert_eq!(node.swap(true), Ok(()));
        let reply = &node.sent_to("n2")[0];
        assert!(reply["code"] == 0 && reply["in_reply_to"] == 7, "{reply}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_repeated_init_sets_variables_and_leaves_the_state_alone() {
    with_designs(|plugin| {
        for (design, owner) in [("init-fills", "n1"), ("init-calls", "n1"), ("init-sleeps", "")] {
            let mut node = Driven::used(plugin, design);
            let before = node.ask("read");
            node.sent.clear();
            assert_eq!(node.swap(false), Ok(()), "{design}");
            node.pass_ms(500);
            let after = node.ask("read");
            assert_eq!((&after["state"], &after["owner"]), (&before["state"], &json!(owner)), "{design}");
            assert_eq!(node.destinations(), ["c1"], "{design}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_goroutine_from_main_never_writes_the_initial_state() {
    with_designs(|plugin| {
        let mut node = Driven::used(plugin, "init-wakes");
        node.sent.clear();
        assert_eq!(node.swap(false), Ok(()));
        node.pass_ms(2500);
        let writes = node.sent_to("lin-kv");
        assert!(writes.len() > 2 && writes.iter().all(|write| write["value"] == 12), "{writes:?}");
    });
}

#[test]
#[ignore = "suite: go"]
fn init_reaches_a_service_before_init_ok_but_no_peer_before_a_request() {
    with_designs(|plugin| {
        for (node_ids, wait_ms) in [(["n1", "n2"], 0), (["n2", "n1"], 1000)] {
            let mut node = Driven::new(plugin, "init-calls", node_ids, Timeouts::default());
            while node.sent.is_empty() {
                node.pass_ms(10);
            }
            assert_eq!((node.now_ns / MS, node.destinations()), (wait_ms, vec!["lin-kv"]));
            node.pass_ms(10);
            assert_eq!(node.sent_to("c1")[0]["type"], "init_ok");
            node.pass_ms(5000);
            assert_eq!(node.destinations(), ["lin-kv", "c1"]);
            assert_eq!(node.ask("read")["state"]["Total"], 100);
            assert_eq!(node.sent_to("n2").len(), 1);
        }

        // A service that does not reply cannot keep the node from starting.
        let mut node = Driven::new(plugin, "init-calls", ["n1", "n2"], Timeouts::default());
        let late = std::mem::take(&mut node.service_calls);
        node.pass_ms(3000);
        assert_eq!(node.destinations(), ["lin-kv", "c1"]);
        node.service_calls = late;
        node.pass_ms(10);
        assert_eq!(node.destinations(), ["lin-kv", "c1"]);

        // The calls of a start hook wait for the cluster.
        let mut node = Driven::new(plugin, "polling", ["n1", "n2"], Timeouts::default());
        node.pass_ms(5000);
        assert_eq!(node.destinations(), ["c1"]);
    });
}

/// Reduced from a public solution, whose `topology` handler created a record with a lock for each neighbour.
#[test]
#[ignore = "suite: go"]
fn locks_in_the_state_come_back_and_a_channel_that_would_not_is_named() {
    with_designs(|plugin| {
        for design in ["peer-locks", "hooked-channel", "init-channel"] {
            let mut node = Driven::used(plugin, design);
            assert_eq!(node.swap(false), Ok(()), "{design}");
            assert_eq!(node.ask("add")["type"], "add_ok", "{design}");
        }
        let mut node = Driven::used(plugin, "lost-channel");
        let refusal = node.swap(false).unwrap_err();
        assert!(refusal.contains("state.Peers[*].wake") && refusal.contains("start hook"), "{refusal}");
        assert_eq!(node.swap(true), Ok(()));
    });
}

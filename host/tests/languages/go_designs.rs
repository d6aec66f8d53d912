//! Go designs that are hard to start or to swap, in virtual time. The node's peer never replies, and `lin-kv` always does.

use std::fs;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_test_support::driver::{Driver, Message, Network};
use glomers_test_support::tools::with_language;
use glomers_test_support::{once, scratch};
use serde_json::{Value, json};

use super::support::build_source;

const SOURCE: &str = include_str!("go_designs/plugin.go");

fn with_designs(check: impl FnOnce(&Plugin)) {
    with_language("go", |language| {
        let file = once::per_run("go-designs", || {
            let (place, kept) = (tempfile::tempdir().unwrap(), scratch().join("go-designs.wasm"));
            fs::copy(build_source(place.path(), "designs", language, SOURCE), &kept).unwrap();
            kept.display().to_string()
        });
        check(&load::plugin(file.as_ref(), &fs::read(&file).unwrap()).unwrap());
    });
}

/// The place of the source line with this mark.
fn place_of(mark: &str) -> String {
    let index = SOURCE.lines().position(|line| line.ends_with(&format!("// [{mark}]"))).unwrap();
    format!("plugin.go:{}", index + 1)
}

/// A `lin-kv` in which every key has the value 100.
#[derive(Default)]
struct Service;

impl Network for Service {
    const ROUND_TRIP_MS: u64 = 10;

    fn serve(&mut self, Message { dest, body, .. }: &Message) -> Option<Value> {
        (dest == "lin-kv")
            .then(|| json!({"type": format!("{}_ok", body["type"].as_str().unwrap()), "value": 100}))
    }
}

/// A node that has received `init`, and waits for its cluster.
fn starting(plugin: &Plugin, design: &str, node_ids: [&str; 2]) -> Driver<Service> {
    let mut node = Driver::new(plugin, Timeouts::default(), &[("design", design)]);
    node.init(&node_ids);
    node
}

/// A node that has started, and has handled twelve requests.
fn used(plugin: &Plugin, design: &str) -> Driver<Service> {
    let mut node = Driver::started(plugin, &[("design", design)]);
    node.pass_ms(200);
    for _ in 0..12 {
        node.ask("add");
    }
    node.pass_ms(50);
    node
}

/// The reply to `read`. The request's ID is constant, so equal states give equal replies.
fn read(node: &mut Driver<Service>) -> Value {
    node.sent.clear();
    node.receive("c1", &json!({"type": "read", "msg_id": 2}));
    node.reply_to(2)
}

fn destinations(node: &Driver<Service>) -> Vec<&str> {
    node.sent.iter().map(|message| message.dest.as_str()).collect()
}

fn has_swapped(node: &mut Driver<Service>) -> bool {
    node.node.take_swap().is_some_and(|outcome| outcome.is_ok())
}

/// Acknowledges the next call that carries `value`. The node must not swap before that.
fn acknowledge(node: &mut Driver<Service>, value: u64) {
    node.sent.clear();
    let call = node.wait_for(10_000, |node| {
        assert!(!has_swapped(node), "{value} is not delivered");
        node.sent_to("n2").into_iter().find(|call| call["values"][0] == value)
    });
    node.receive("n2", &json!({"type": "gossip_ok", "in_reply_to": call.unwrap()["msg_id"]}));
}

#[test]
#[ignore = "suite: go"]
fn work_that_comes_back_does_not_block_a_swap() {
    with_designs(|plugin| {
        for design in ["retry", "lost-rpc", "polling", "election", "map-order", "sample", "signals"] {
            let mut node = used(plugin, design);
            for _ in 0..2 {
                let before = read(&mut node);
                assert_eq!((node.try_swap(plugin, false), read(&mut node)), (Ok(()), before), "{design}");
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
            assert_eq!(used(plugin, design).try_swap(plugin, false), Ok(()), "{design}");
        }
        for (design, mark) in [("worker", "worker"), ("unsaved-retry", "deliver")] {
            let mut node = used(plugin, design);
            node.expect_refusal(plugin, &place_of(mark));
            assert_eq!(
                [node.try_swap(plugin, true), node.try_swap(plugin, false)],
                [Ok(()), Ok(())],
                "{design}"
            );
        }
    });
}

/// The host postpones its comparisons while retries come and go. That must neither delay the swap nor lose a value.
#[test]
#[ignore = "suite: go"]
fn a_swap_that_is_requested_repeatedly_completes_when_the_last_retry_ends() {
    with_designs(|plugin| {
        let mut node = used(plugin, "unsaved-retry");
        for value in 1..=12 {
            node.swap(plugin, Otherwise::Refuse);
            acknowledge(&mut node, value);
        }
        node.pass_ms(1200);
        assert!(has_swapped(&mut node));
    });
}

/// The last task outlives its retries, so only a new comparison can show that its work has ended.
#[test]
#[ignore = "suite: go"]
fn a_swap_that_was_blocked_for_minutes_completes_soon_after_the_work_ends() {
    with_designs(|plugin| {
        let mut node = used(plugin, "lasting-retry");
        node.swap(plugin, Otherwise::Refuse);
        for value in 1..=12 {
            // The peer stays reachable, but refuses the values.
            for _ in 0..250 {
                node.pass_ms(100);
                for Message { body: call, .. } in std::mem::take(&mut node.sent) {
                    node.receive("n2", &json!({"type": "error", "code": 11, "in_reply_to": call["msg_id"]}));
                }
            }
            acknowledge(&mut node, value);
        }
        node.pass_ms(33_000);
        assert!(has_swapped(&mut node));
    });
}

#[test]
#[ignore = "suite: go"]
fn a_swap_waits_for_a_local_batch_and_for_a_lease() {
    with_designs(|plugin| {
        let mut node = used(plugin, "batch");
        node.expect_refusal(plugin, &place_of("batch"));
        node.pass_ms(8000);
        assert_eq!(node.sent_to("n2")[0]["values"], json!(Vec::from_iter(1..=12)));
        assert_eq!(node.try_swap(plugin, false), Ok(()));

        for design in ["lease", "node-lease"] {
            let mut node = used(plugin, design);
            node.expect_refusal(plugin, &place_of("lease"));
            node.pass_ms(8000);
            assert_eq!(node.try_swap(plugin, false), Ok(()), "{design}");
            assert_eq!(node.ask("read")["state"]["Leased"], false, "{design}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_waiting_handler_is_named_and_force_fails_its_request() {
    with_designs(|plugin| {
        let mut node = used(plugin, "none");
        node.receive("n2", &json!({"type": "wait", "msg_id": 7}));
        node.expect_refusal(plugin, &place_of("handler"));
        assert_eq!(node.try_swap(plugin, true), Ok(()));
        let reply = &node.sent_to("n2")[0];
        assert!(reply["code"] == 0 && reply["in_reply_to"] == 7, "{reply}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_repeated_init_sets_variables_and_leaves_the_state_alone() {
    with_designs(|plugin| {
        for (design, owner) in [("init-fills", "n1"), ("init-calls", "n1"), ("init-sleeps", "")] {
            let mut node = used(plugin, design);
            let before = node.ask("read");
            node.sent.clear();
            assert_eq!(node.try_swap(plugin, false), Ok(()), "{design}");
            node.pass_ms(500);
            let after = node.ask("read");
            assert_eq!((&after["state"], &after["owner"]), (&before["state"], &json!(owner)), "{design}");
            assert_eq!(destinations(&node), ["c1"], "{design}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_goroutine_from_main_never_writes_the_initial_state() {
    with_designs(|plugin| {
        let mut node = used(plugin, "init-wakes");
        node.sent.clear();
        assert_eq!(node.try_swap(plugin, false), Ok(()));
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
            let mut node = starting(plugin, "init-calls", node_ids);
            while node.sent.is_empty() {
                node.pass_ms(10);
            }
            assert_eq!((node.now_ms(), destinations(&node)), (wait_ms, vec!["lin-kv"]));
            node.pass_ms(10);
            assert_eq!(node.sent_to("c1")[0]["type"], "init_ok");
            node.pass_ms(5000);
            assert_eq!(destinations(&node), ["lin-kv", "c1"]);
            assert_eq!(node.ask("read")["state"]["Total"], 100);
            assert_eq!(node.sent_to("n2").len(), 1);
        }

        // A service that does not reply cannot keep the node from starting.
        let mut node = starting(plugin, "init-calls", ["n1", "n2"]);
        let late = std::mem::take(&mut node.arrivals);
        node.pass_ms(3000);
        assert_eq!(destinations(&node), ["lin-kv", "c1"]);
        node.arrivals = late;
        node.pass_ms(10);
        assert_eq!(destinations(&node), ["lin-kv", "c1"]);

        // The calls of a start hook wait for the cluster.
        let mut node = starting(plugin, "polling", ["n1", "n2"]);
        node.pass_ms(5000);
        assert_eq!(destinations(&node), ["c1"]);
    });
}

/// Reduced from a public solution, whose `topology` handler created a record with a lock for each neighbour.
#[test]
#[ignore = "suite: go"]
fn locks_in_the_state_come_back_and_a_channel_that_would_not_is_named() {
    with_designs(|plugin| {
        for design in ["peer-locks", "hooked-channel", "init-channel"] {
            let mut node = used(plugin, design);
            assert_eq!(node.try_swap(plugin, false), Ok(()), "{design}");
            assert_eq!(node.ask("add")["type"], "add_ok", "{design}");
        }
        let mut node = used(plugin, "lost-channel");
        let refusal = node.try_swap(plugin, false).unwrap_err();
        assert!(refusal.contains("state.Peers[*].wake") && refusal.contains("start hook"), "{refusal}");
        assert_eq!(node.try_swap(plugin, true), Ok(()));
    });
}

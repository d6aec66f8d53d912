//! Runs small models of nodes that hang in different ways, and of nodes that only seem to.

use glomers_checker::checker::availability::Availability;
use serde_json::json;

use crate::Test;
use crate::random::Probability;
use crate::results::tests::ring::{self, Handler, Message, Node, SECOND_NS};

/// The causes of a failed `echo` test on three nodes.
fn explain_with(change: impl FnOnce(&mut Test), handler: Handler) -> String {
    let plain = crate::run::tests::test("echo", 3);
    let mut test = Test { time_limit_ns: 20 * SECOND_NS, strict: Some(crate::Strict::Answers), ..plain };
    change(&mut test);
    let (run, results) = ring::run(&test, handler);
    assert!(!results.violations.is_empty(), "only a failed run is examined");
    run.aborted.map_or_else(|| results.explanation().join("\n"), |aborted| aborted.details.join("\n"))
}

#[track_caller]
fn assert_explained(present: &[&str], absent: &[&str], handler: Handler) {
    for latency_ms in [0, 30] {
        let text = explain_with(|test| test.network.latency.mean_ms = latency_ms, handler);
        assert!(present.iter().all(|part| text.contains(part)), "{latency_ms} ms: {text}");
        assert!(!absent.iter().any(|part| text.contains(part)), "{latency_ms} ms: {text}");
    }
}

#[test]
fn a_lock_that_is_held_across_a_call_is_a_deadlock() {
    assert_explained(
        &["never replied to the `echo`", "n0 → n1", "n1 → n2", "n2 → n0", "deadlock"],
        &[],
        |node, message| {
            if node.lock(message) {
                node.ask_next();
            }
        },
    );
}

#[test]
fn a_deadlock_of_background_tasks_is_found_behind_a_later_request() {
    assert_explained(&["deadlock", "at 2."], &[], |node, message| match message.kind() {
        "tick" if node.lock(message) => node.ask_next(),
        "echo" if node.open.is_empty() => {
            node.alarm_ns = Some(5 * SECOND_NS / 2);
            node.reply(message);
        }
        _ => {}
    });
}

#[test]
fn a_flood_without_replies_is_no_deadlock() {
    assert_explained(&["replies on every path"], &["deadlock"], |node, message| {
        let hops = message.body["hops"].as_u64().unwrap_or(0);
        if hops < 3 {
            node.call(&node.next.clone(), json!({"type": "ask", "hops": hops + 1}));
        }
    });
}

#[test]
fn the_chain_ends_at_the_handler_that_does_not_reply() {
    assert_explained(
        &["n0 never replied", "the `ask` got no further than n1"],
        &["deadlock"],
        |node, message| match message.kind() {
            "echo" if node.name == "n0" => node.ask_next(),
            "echo" => node.reply(message),
            _ => {}
        },
    );
}

#[test]
fn gossip_that_needs_no_reply_is_not_part_of_the_chain() {
    assert_explained(&["the `echo` got no further"], &["`ask`"], |node, message| {
        node.tick_in(SECOND_NS / 10);
        match message.kind() {
            "tick" => node.ask_next(),
            "echo" if node.now_ns < 2 * SECOND_NS => node.reply(message),
            _ => {}
        }
    });
}

#[test]
fn a_wrong_address_and_a_reply_without_its_id_are_named() {
    assert_explained(&["no node or service had the name lin_kv"], &[], |node, _| {
        node.call("lin_kv", json!({"type": "read", "key": 1}))
    });
    assert_explained(&["`ask_ok` without `in_reply_to`"], &[], |node, message| match message.kind() {
        "echo" if node.name == "n0" => node.ask_next(),
        "echo" => node.reply(message),
        "ask" => node.call(&message.src, json!({"type": "ask_ok"})),
        _ => {}
    });
}

#[test]
fn a_slow_node_does_not_hang() {
    for seconds in [1, 20, 60] {
        let text = explain_with(
            |test| test.time_limit_ns = seconds * SECOND_NS,
            |node, message| {
                if message.kind() == "echo" {
                    node.open.insert(0, message.clone());
                } else if let Some(oldest) = node.open.pop() {
                    node.reply(&oldest);
                }
                node.tick_in(8 * SECOND_NS);
            },
        );
        assert!(!text.contains("never replied"), "{seconds} s: {text}");
    }
}

#[test]
fn a_dropped_call_is_named_only_if_its_node_does_not_recover() {
    fn waits(node: &mut Node, message: &Message) {
        match message.kind() {
            "echo" if node.lock(message) => node.ask_next(),
            "ask" => node.reply(message),
            "ask_ok" => std::mem::take(&mut node.open).iter().for_each(|request| node.reply(request)),
            _ => {}
        }
    }
    let retries: Handler = |node, message| {
        waits(node, message);
        node.tick_in(SECOND_NS);
        if message.kind() == "tick" && !node.open.is_empty() {
            node.ask_next();
        }
    };
    let has_no_lock: Handler = |node, message| {
        if message.kind() == "echo" {
            node.open.clear();
        }
        waits(node, message);
    };
    for seed in 1..=10 {
        let partitioned = |test: &mut Test| {
            (test.seed.0, test.faults) = (seed, "partition".parse().unwrap());
            (test.nemesis_interval_ns, test.time_limit_ns) = (10 * SECOND_NS, 200 * SECOND_NS);
            test.availability = Some(Availability::Total);
        };
        let text = explain_with(partitioned, waits);
        assert!(
            text.contains("the network dropped that `ask`") && !text.contains("deadlock"),
            "{seed}: {text}"
        );
        let lossy = |test: &mut Test| {
            (test.seed.0, test.network.loss) = (seed, Probability::percent(30));
            test.availability = Some(Availability::Total);
        };
        let others = [retries, has_no_lock].map(|handler| explain_with(partitioned, handler));
        for text in others.into_iter().chain([explain_with(lossy, has_no_lock)]) {
            assert!(!text.contains("never replied"), "seed {seed}: {text}");
        }
        // The sender retries, but the receiver stops answering once it has missed a call.
        let text = explain_with(partitioned, |node, message| {
            node.tick_in(SECOND_NS);
            match (message.kind(), message.body["msg_id"].as_u64()) {
                ("tick", _) if !node.open.is_empty() => node.ask_next(),
                ("ask", Some(id)) if id != node.state.as_u64().unwrap_or(0) + 1 => {}
                ("ask", id) => {
                    node.state = id.into();
                    node.reply(message);
                }
                _ => waits(node, message),
            }
        });
        assert!(!text.contains("did not recover"), "seed {seed}: {text}");
    }
}

#[test]
fn a_loop_of_failing_calls_quotes_the_error_with_or_without_pauses() {
    fn cas(node: &mut Node) {
        node.call("lin-kv", json!({"type": "cas", "key": "sum", "from": 0, "to": 1, "create": true}));
    }
    let expected = ["`cas` of n", "for key \"sum\" with error 20", "ignores `create`"];
    assert_explained(&expected, &[], |node, _| cas(node));
    assert_explained(&expected, &["for a lock"], |node, message| {
        if message.kind() == "error" { node.tick_in(SECOND_NS / 10) } else { cas(node) }
    });
}

#[test]
fn polling_for_a_missing_key_is_not_blamed_for_a_wrong_reply() {
    assert_explained(&[], &["error 20"], |node, message| {
        if message.kind() == "echo" {
            node.call("lin-kv", json!({"type": "read", "key": 1}));
            node.reply(&Message {
                body: json!({"type": "echo", "msg_id": message.body["msg_id"], "echo": ""}),
                ..message.clone()
            });
        }
    });
}

#[test]
fn partitions_hide_a_hang_only_if_the_request_may_depend_on_the_network() {
    let never_replies: Handler = |node, message| {
        node.tick_in(SECOND_NS / 10);
        if message.kind() == "tick" {
            node.output.push((node.next.clone(), json!({"type": "gossip"})));
        }
    };
    let never_retries: Handler = |node, message| match message.kind() {
        "echo" if node.lock(message) => node.output.push((node.next.clone(), json!({"type": "ping"}))),
        "ping" => node.output.push((message.src.clone(), json!({"type": "pong"}))),
        "pong" => std::mem::take(&mut node.open).iter().for_each(|request| node.reply(request)),
        _ => {}
    };
    for seed in 1..=8 {
        let partitioned = |test: &mut Test| {
            (test.seed.0, test.faults) = (seed, "partition".parse().unwrap());
            (test.nemesis_interval_ns, test.time_limit_ns) = (6 * SECOND_NS, 200 * SECOND_NS);
            test.availability = Some(Availability::Total);
        };
        assert!(explain_with(partitioned, never_replies).contains("never replied"), "seed {seed}");
        assert!(!explain_with(partitioned, never_retries).contains("never replied"), "seed {seed}");
    }
}

#[test]
fn handlers_that_retry_under_their_locks_are_a_deadlock() {
    let concurrent = |test: &mut Test| (test.rate, test.network.latency.mean_ms) = (1000.0, 50);
    let text = explain_with(concurrent, |node, message| {
        if message.kind() == "tick" || node.lock(message) {
            node.ask_next();
            node.tick_in(SECOND_NS * 7 / 10);
        }
    });
    assert!(text.contains("a deadlock"), "{text}");
}

#[test]
fn a_forgotten_reply_beside_one_way_gossip_names_the_first_handler() {
    assert_explained(&["its `echo` handler forgot to reply"], &["deadlock"], |node, message| {
        if message.kind() == "echo" {
            node.ask_next();
        }
    });
}

#[test]
fn a_leaked_lock_beside_polls_is_no_cycle() {
    /// A handler that needs a lock for every request, and leaks it in the first `echo` after two seconds.
    fn leaks(node: &mut Node, message: &Message) {
        if matches!(message.kind(), "echo" | "ask") && node.open.is_empty() {
            node.reply(message);
            if message.kind() == "echo" && node.now_ns > 2 * SECOND_NS {
                node.lock(message);
            }
        }
    }
    assert_explained(&["the `echo` got no further"], &["deadlock", "`ask`"], |node, message| {
        leaks(node, message);
        node.tick_in(SECOND_NS / 50);
        if message.kind() == "tick" {
            node.ask_next();
        }
    });
    // This poller waits for each reply, without the lock.
    assert_explained(&["never replied"], &["form a cycle"], |node, message| {
        leaks(node, message);
        match message.kind() {
            "tick" => node.ask_next(),
            kind if kind == "ask_ok" || node.last_id == 0 => node.tick_in(3 * SECOND_NS),
            _ => {}
        }
    });
}

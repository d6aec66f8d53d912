//! Tests that the causes of a counter's wrong sum agree with the journal.

use super::*;

fn explanation(nodes: usize, handler: Handler) -> String {
    results(nodes, handler).explanation().join("\n")
}

fn blames_cas(nodes: usize, handler: Handler) -> bool {
    results(nodes, handler).has_cause(CauseKind::FailedCas)
}

fn results(nodes: usize, handler: Handler) -> Results {
    let mut test = Test { rate: 100.0, ..test_of("g-counter", nodes, 2) };
    test.network.latency.mean_ms = 5;
    let results = ring::run(&test, handler).1;
    assert_eq!(results.valid, Valid::False);
    results
}

/// Reads the sum and then sends the request that `update` builds from it and the delta. It ignores a failed
/// `cas`, and its reads always return 0.
fn stores(node: &mut Node, message: &Message, update: fn(i64, i64) -> serde_json::Value) {
    match message.kind() {
        "read" => node.reply_with(message, json!({"value": 0})),
        "add" => {
            node.open.push(message.clone());
            node.state = message.body["delta"].clone();
            node.call("seq-kv", json!({"type": "read", "key": "sum"}));
        }
        _ if let Some(delta) = node.state.take().as_i64() => {
            node.call("seq-kv", update(message.body["value"].as_i64().unwrap_or(0), delta));
        }
        _ => std::mem::take(&mut node.open).iter().for_each(|add| node.reply_with(add, json!({}))),
    }
}

fn write(key: &str, value: i64) -> serde_json::Value {
    json!({"type": "write", "key": key, "value": value})
}

#[test]
fn a_write_is_blamed_only_if_it_lost_a_count() {
    let replaces: Handler = |node, message| stores(node, message, |_, delta| write("sum", delta + 1));
    assert!(results(1, replaces).has_cause(CauseKind::LoweredCount));
    let adds: Handler = |node, message| stores(node, message, |sum, delta| write("sum", sum + delta));
    assert!(explanation(3, adds).contains("its `write`"));
    let repeats: Handler = |node, message| stores(node, message, |_, _| write("sum", 6));
    let has_barrier: Handler = |node, message| stores(node, message, |_, delta| write("barrier", delta + 1));
    for (nodes, handler) in [(1, adds), (5, repeats), (3, has_barrier)] {
        assert!(!explanation(nodes, handler).contains("`write`"), "{nodes} nodes");
    }
}

#[test]
fn a_lowered_count_is_not_blamed_if_a_later_write_repaired_it() {
    /// Writes its sum after each addition. A timer writes 1 during the load, and 2 after it.
    fn relapses(node: &mut Node, message: &Message) {
        match message.kind() {
            "read" => {
                node.call("seq-kv", json!({"type": "read", "key": "sum"}));
                node.reply_with(message, json!({"value": 2}));
            }
            "add" => {
                let sum = node.state.as_i64().unwrap_or(0) + message.body["delta"].as_i64().unwrap();
                node.state = sum.into();
                node.call("seq-kv", write("sum", sum));
                node.tick_in(SECOND_NS * 6 / 5);
                node.reply_with(message, json!({}));
            }
            "tick" => node.call("seq-kv", write("sum", if node.now_ns < 2 * SECOND_NS { 1 } else { 2 })),
            _ => {}
        }
    }
    let text = explanation(1, relapses);
    assert!(text.contains("its `write` stored 2;"), "{text}");
}

#[test]
fn a_lowered_count_that_grew_again_is_blamed_only_if_an_update_could_build_on_it() {
    /// Stores its sum, but never more than 5. Once, it first writes 1.
    fn dips(node: &mut Node, message: &Message) {
        let sum = node.state.as_i64().unwrap_or(0);
        match message.kind() {
            "read" => {
                node.call("seq-kv", json!({"type": "read", "key": "sum"}));
                node.reply_with(message, json!({"value": 5}));
            }
            "add" => {
                if sum > 5 && node.open.is_empty() {
                    node.open.push(message.clone());
                    node.call("seq-kv", write("sum", 1));
                }
                node.state = (sum + message.body["delta"].as_i64().unwrap()).into();
                node.call("seq-kv", write("sum", 5));
                node.reply_with(message, json!({}));
            }
            _ => {}
        }
    }
    /// Adds to the stored sum, but replaces it when it first exceeds 5.
    fn restarts(node: &mut Node, message: &Message) {
        match (message.kind(), message.body["value"].as_i64().unwrap_or(0)) {
            ("read", _) => node.reply_with(message, json!({"value": 0})),
            ("add", _) => {
                node.call("seq-kv", json!({"type": "read", "key": "sum"}));
                node.reply_with(message, json!({}));
            }
            ("read_ok", 6..) if !node.state.is_boolean() => {
                node.state = true.into();
                node.call("seq-kv", write("sum", 1));
            }
            ("read_ok" | "error", sum) => node.call("seq-kv", write("sum", sum + 1)),
            _ => {}
        }
    }
    let is_blamed = |handler| explanation(1, handler).contains("its `write` stored 1;");
    assert_eq!([dips, restarts].map(is_blamed), [false, true]);
}

#[test]
fn an_acknowledgement_after_a_failed_cas_is_named() {
    let tries_once: Handler = |node, message| {
        stores(
            node,
            message,
            |sum, delta| json!({"type": "cas", "key": "sum", "from": sum, "to": sum + delta, "create_if_not_exists": true}),
        )
    };
    assert!(blames_cas(3, tries_once));
    assert!(!blames_cas(1, tries_once), "one node has no conflicts");
    let is_too_high: Handler = |node, message| match message.kind() {
        "read" => node.reply_with(message, json!({"value": 1_000_000})),
        _ => stores(
            node,
            message,
            |sum, delta| json!({"type": "cas", "key": "sum", "from": -1, "to": sum + delta}),
        ),
    };
    assert!(!blames_cas(3, is_too_high), "a failed `cas` cannot add anything");
}

#[test]
fn a_failed_cas_is_not_blamed_if_the_node_stores_the_addition_later() {
    /// Keeps its sum in memory, and makes a `cas` that fails. If it `FLUSHES`, a timer stores the sum under
    /// the node's name.
    fn lags<const FLUSHES: bool>(node: &mut Node, message: &Message) {
        let sum = node.state.as_i64().unwrap_or(0) + message.body["delta"].as_i64().unwrap_or(0);
        node.state = sum.into();
        match message.kind() {
            "read" => node.reply_with(message, json!({"value": 0})),
            "add" => {
                node.open.push(message.clone());
                node.call("seq-kv", json!({"type": "cas", "key": node.name, "from": -1, "to": sum}));
                node.tick_in(SECOND_NS);
            }
            "tick" if FLUSHES => node.call("seq-kv", write(&node.name, sum)),
            _ => std::mem::take(&mut node.open).iter().for_each(|add| node.reply_with(add, json!({}))),
        }
    }
    for nodes in [1, 3] {
        let is_blamed = |handler| blames_cas(nodes, handler);
        assert_eq!([lags::<false>, lags::<true>].map(is_blamed), [true, false], "{nodes} nodes");
    }
}

#[test]
fn only_the_keys_that_hold_counts_show_whether_an_addition_was_stored() {
    /// Keeps its sum in memory, and makes a `cas` that fails. A timer then sends the requests of `flush`.
    fn lags(node: &mut Node, message: &Message, flush: fn(i64) -> Vec<serde_json::Value>) {
        let sum = node.state.as_i64().unwrap_or(0) + message.body["delta"].as_i64().unwrap_or(0);
        node.state = sum.into();
        match message.kind() {
            "read" => node.reply_with(message, json!({"value": 0})),
            "add" => {
                node.open.push(message.clone());
                node.call("seq-kv", json!({"type": "cas", "key": "sum", "from": -1, "to": sum}));
                node.tick_in(SECOND_NS);
            }
            "tick" => flush(sum).into_iter().for_each(|request| node.call("seq-kv", request)),
            _ => std::mem::take(&mut node.open).iter().for_each(|add| node.reply_with(add, json!({}))),
        }
    }
    fn keep(key: &str, value: i64) -> serde_json::Value {
        json!({"type": "cas", "key": key, "from": value, "to": value, "create_if_not_exists": true})
    }
    let is_blamed = |handler| blames_cas(1, handler);
    assert!(is_blamed(|node, message| lags(node, message, |sum| vec![write("barrier", sum)])));
    assert!(is_blamed(|node, message| lags(node, message, |_| vec![keep("sum", 1)])));
    assert!(!is_blamed(|node, message| lags(node, message, |sum| vec![
        write("sum", sum),
        keep("epoch", 900)
    ])));
}

/// Keeps its sum in memory, and its reads always return 0. Each addition makes a `cas` of the key `sum`, which
/// fails. After the load, a timer reads that key, lowers it from 2 to 1, and sends the requests of `flush`.
fn loses_twice(node: &mut Node, message: &Message, flush: fn(i64) -> Vec<serde_json::Value>) {
    let sum = node.state.as_i64().unwrap_or(0) + message.body["delta"].as_i64().unwrap_or(0);
    node.state = sum.into();
    match message.kind() {
        "read" => node.reply_with(message, json!({"value": 0})),
        "add" => {
            node.open.push(message.clone());
            node.call("seq-kv", cas("sum", -1, sum, false));
            node.tick_in(3 * SECOND_NS);
        }
        "tick" => {
            let lowering = [read("sum"), write("sum", 2), write("sum", 1)];
            lowering.into_iter().chain(flush(sum)).for_each(|request| node.call("seq-kv", request));
        }
        _ => std::mem::take(&mut node.open).iter().for_each(|add| node.reply_with(add, json!({}))),
    }
}

fn read(key: &str) -> serde_json::Value {
    json!({"type": "read", "key": key})
}

fn cas(key: &str, from: i64, to: i64, creates: bool) -> serde_json::Value {
    json!({"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": creates})
}

/// Whether the lowering `write` and the failed `cas` of [`loses_twice`] are blamed.
macro_rules! blamed {
    ($flush:expr) => {{
        let text = explanation(1, |node, message| loses_twice(node, message, $flush));
        ["its `write` stored 1;", "its `cas` had failed"].map(|cause| text.contains(cause))
    }};
}

#[test]
fn a_barrier_does_not_make_up_for_missing_additions() {
    assert_eq!(blamed!(|_| vec![]), [true, true]);
    assert_eq!(blamed!(|sum| vec![write("barrier", sum)]), [true, true]);
    assert_eq!(blamed!(|_| vec![write("barrier", 900_000), read("barrier")]), [true, true]);
}

#[test]
fn a_cas_that_changes_nothing_counts_only_if_it_creates_its_key() {
    assert_eq!(blamed!(|sum| vec![cas("copy", sum, sum, true), read("copy")]), [false, false]);
    assert_eq!(blamed!(|sum| vec![cas("copy", sum, sum, false), read("copy")]), [true, true]);
    assert_eq!(blamed!(|sum| vec![cas("sum", sum, sum, true)]), [true, true]);
}

#[test]
fn one_key_of_several_can_hold_the_whole_sum() {
    assert_eq!(blamed!(|sum| vec![write("sum", sum), cas("epoch", 900, 900, true)]), [false, false]);
    assert_eq!(blamed!(|_| vec![cas("epoch", 900, 900, true)]), [true, true]);
}

#[test]
fn a_cas_between_peers_is_not_blamed() {
    /// Acknowledges an addition after the next node has rejected its `cas`.
    fn asks(node: &mut Node, message: &Message) {
        match message.kind() {
            "read" => {
                node.call("seq-kv", json!({"type": "read", "key": "sum"}));
                node.reply_with(message, json!({"value": 0}));
            }
            "add" => {
                node.open.push(message.clone());
                node.call(&node.next.clone(), json!({"type": "cas", "key": "sum", "from": 0, "to": 1}));
            }
            "cas" => node.reply_with(message, json!({"code": 22})),
            _ if message.src == "seq-kv" => {}
            _ => std::mem::take(&mut node.open).iter().for_each(|add| node.reply_with(add, json!({}))),
        }
    }
    assert!(!blames_cas(2, asks));
}

#[test]
fn the_message_that_overflows_a_scanner_is_named() {
    fn sends<const LENGTH: usize>(node: &mut Node, message: &Message) {
        match message.kind() {
            "gossip" => {
                node.death = Some(Death { reason: "bufio.Scanner: token too long".into(), ..death() })
            }
            _ => node.call(&node.next.clone(), json!({"type": "gossip", "text": "x".repeat(LENGTH)})),
        }
    }
    assert!(explanation(2, sends::<70_000>).contains("the `gossip` from n"));
    assert!(!explanation(2, sends::<60_000>).contains("64 KiB"));
}

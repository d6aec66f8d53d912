//! Tests that calls are said to wait for each other only if they do.

use super::*;

fn answer(node: &mut Node, request: &Message) {
    node.reply_with(request, if request.kind() == "read" { json!({"value": []}) } else { json!({}) });
}

/// A set that asks the next node before it acknowledges an addition, gives up after a second, and stores nothing.
/// If it `LOCKS`, it handles no message meanwhile.
fn asks<const LOCKS: bool>(node: &mut Node, message: &Message) {
    match message.kind() {
        "ask_ok" => {}
        "tick" => {
            for open in std::mem::take(&mut node.open) {
                answer(node, &open);
            }
        }
        _ if LOCKS && !node.open.is_empty() => node.open.push(message.clone()),
        "add" => {
            node.open.push(message.clone());
            node.ask_next();
            node.tick_in(SECOND_NS);
        }
        _ => answer(node, message),
    }
}

/// Passes each addition around the ring without a lock. Every node replies at its next tick.
fn relays(node: &mut Node, message: &Message) {
    let hops = message.body["hops"].as_u64().unwrap_or(0);
    match message.kind() {
        "add" | "ask" if hops < 4 => {
            node.open.push(message.clone());
            node.call(&node.next.clone(), json!({"type": "ask", "hops": hops + 1}));
            node.tick_in(SECOND_NS);
        }
        _ => asks::<false>(node, message),
    }
}

#[test]
fn a_cycle_needs_calls_that_block_each_other() {
    let mut test = test_of("g-set", 2, 10);
    test.network.latency.mean_ms = 30;
    let has_cycle = |handler: Handler| {
        let results = ring::run(&test, handler).1;
        assert_eq!(results.valid, Valid::False);
        results.has_cause(CauseKind::Cycle)
    };
    assert_eq!([asks::<true>, asks::<false>, relays].map(has_cycle), [true, false, false]);
}

#[test]
fn the_deepest_cause_supplies_the_remedy_and_the_broken_rule_applies_only_without_one() {
    let results = ring::run(&test_of("g-set", 2, 10), asks::<false>).1;
    assert_eq!(Vec::from_iter(results.causes.iter().map(|it| it.kind)), [CauseKind::EmptyReads]);
    assert_eq!(results.remedy(), results.causes[0].remedy());
    let results = ring::run(&test_of("echo", 1, 1), |node, it| node.reply_with(it, json!({"echo": 1}))).1;
    assert!(results.causes.is_empty() && results.remedy().unwrap().contains("`echo` field"));
}

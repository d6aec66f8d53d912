//! A node's peak memory stays within the table in `SECURITY.md`.

use std::time::{Duration, Instant};
use std::{fs, thread};

use glomers_test_support::process::{PATIENCE, peak_memory};
use glomers_test_support::unstable;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::conversation::{Conversation, Node, host};

const MIB: u64 = 1 << 20;

/// Evaluates the formula in a row of the table, such as `32 MiB + 2 D`.
fn bound(row: &str, variables: &[(&str, u64)]) -> u64 {
    let (_, rest) = include_str!("../../SECURITY.md").split_once(&format!("\n| {row} | `")).expect(row);
    let value = |word: &str| match variables.iter().find(|(name, _)| *name == word) {
        Some((_, value)) => *value,
        None if word == "MiB" => MIB,
        None => word.parse().expect(word),
    };
    let terms = rest.split('`').next().unwrap().split(" + ");
    terms.map(|term| term.split(' ').map(value).product::<u64>()).sum()
}

fn ask(node: &mut Node, request: &Value) {
    node.request(1, &request.to_string());
    let reply = node.hear();
    assert!(reply.contains(r#"_ok""#), "{reply}");
}

/// Fills a third of the memory, and overwrites the disk in a loop, before and after a swap.
fn stays_within_the_bound(memory_mib: u64, keys: u64, bytes: u64, rounds: u64) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plugin.wasm");
    let start = || {
        let limits =
            ["--max-memory", &format!("{memory_mib}MiB"), "--event-timeout=5m", "--request-timeout=0s"];
        let mut node =
            Node::start(host().arg("--plugin").arg(&file).arg("--data").arg(directory.path()).args(limits));
        ask(&mut node, &json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
        node
    };
    // The table leaves out the compiler, so other processes fill the cache.
    for letter in ['I', 'A'] {
        fs::write(&file, unstable::version(letter)).unwrap();
        start().finish();
    }
    let mut node = start();
    let variables = [("M", memory_mib * MIB), ("D", keys * (bytes + 6)), ("K", keys), ("W", bytes)];
    let mut limit = 0;
    let mut check = |node: &Node, row: &str| {
        limit += bound(row, &variables);
        println!("{row}: {} of {} MiB", node.peak_memory() / MIB, limit / MIB);
        assert!(node.peak_memory() <= limit, "{row}");
    };
    ask(&mut node, &json!({"type": "grow", "megabytes": memory_mib / 3}));
    check(&node, "a node");

    let store = json!({"type": "store", "keys": keys, "bytes": bytes, "rounds": rounds});
    ask(&mut node, &store);
    check(&node, "its disk");

    fs::write(&file, unstable::version('I')).unwrap();
    node.signal(Signal::HUP);
    // A copy's resident memory includes the pages that it shares with the node.
    let rows = ["a node", "its disk", "its rehearsal"];
    let (began, copy_limit) = (Instant::now(), rows.iter().map(|row| bound(row, &variables)).sum());
    while !node.logged().contains("swapped the plugin") || !node.children().is_empty() {
        assert!(began.elapsed() < PATIENCE, "{}", node.logged());
        assert!(node.children().into_iter().filter_map(peak_memory).all(|peak| peak <= copy_limit));
        thread::sleep(Duration::from_millis(10));
    }
    // Almost fill the recording, and then exceed it in one event.
    let padded = json!({"type": "topology", "padding": "x".repeat(500_000)});
    (0..120).for_each(|_| ask(&mut node, &padded));
    ask(&mut node, &store);
    check(&node, "a swap and its probation");
}

#[test]
#[ignore = "suite: memory"]
fn the_bound_holds_at_a_small_limit() {
    stays_within_the_bound(16, 8, 1_000_000, 50);
}

#[test]
#[ignore = "suite: memory"]
fn the_bound_holds_for_short_keys() {
    stays_within_the_bound(16, 300_000, 1, 1);
}

#[test]
#[ignore = "suite: memory"]
fn the_bound_holds_at_the_default_limit() {
    stays_within_the_bound(256, 8, 8_000_000, 4);
}

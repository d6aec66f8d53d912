//! Released plugins that lose nothing swap under today's defaults while a peer is down. A data directory can hold such a plugin.

use std::fs;

use serde_json::{Value, json};

use super::fixtures::Fixtures;

/// When n2 comes back, in seconds of virtual time.
const RESTART: u64 = 10;

/// Swaps n0 and n1 under load while n2 is down. The run must be valid. Returns the outcomes before n2 is back.
fn swaps_in_outage(fixtures: &Fixtures, from: &str, to: &str, flags: &str) -> Vec<Value> {
    let mut schedule = vec![
        json!({"at": 0.5, "until": RESTART, "fault": "kill", "nodes": ["n2"]}),
        json!({"at": 3, "fault": "swap", "nodes": ["n0"]}),
        json!({"at": 3.1, "fault": "swap", "nodes": ["n1"]}),
    ];
    schedule.extend((2..12).map(
        |value| json!({"at": f64::from(value) * 0.45, "worker": value % 2, "f": "broadcast", "value": value}),
    ));
    let test = format!(
        "-w broadcast --plugin {from} --nemesis swap={to} --node-count 3 --topology total --latency 50 --time-limit 12 {flags}"
    );
    fs::write(fixtures.path("outage.json"), json!({"test": test, "schedule": schedule}).to_string()).unwrap();
    let output = fixtures.run("test --no-report --schedule outage.json", 0);
    // The test harness shows this if the test fails.
    println!("{test}\n{output}");
    let results = fixtures.json("store/latest/results.json");
    assert_eq!(results["stats"]["by-f"]["broadcast"]["ok-count"], 10);
    let swaps = results["nodes"]["swaps"].as_array().unwrap().iter();
    swaps.filter(|swap| swap["time"].as_u64().unwrap() < RESTART * 1_000_000_000).cloned().collect()
}

pub fn assert_swaps_in_outage(fixtures: &Fixtures, from: &str, to: &str, flags: &str) {
    let swaps = swaps_in_outage(fixtures, from, to, flags);
    assert!(swaps.len() == 2 && swaps.iter().all(|swap| swap["done"] == true), "{swaps:?}");
}

/// Asserts that each node that swapped in the latest run wrote its key `member/NODE` only once.
pub fn assert_registered_once(fixtures: &Fixtures) {
    let journal = fixtures.read("store/latest/journal.jsonl");
    for key in ["member/n0", "member/n1"] {
        let writes: Vec<_> = journal.lines().filter(|line| line.contains(key)).collect();
        assert_eq!(writes.len(), 1, "{writes:?}");
    }
}

/// Calls `check` with the fixtures of a release whose SDK has only `migrate`, and of one that has `handover`.
fn for_each_release(check: impl Fn(&Fixtures)) {
    ["c4e64b01", "e0fd5571"].into_iter().for_each(|release| check(&Fixtures::of(release)));
}

/// Calls `check` with `sources/designs.rs`, as built on each of those SDKs.
fn for_each_build(check: impl Fn(&Fixtures, &str)) {
    for_each_release(|fixtures| check(fixtures, "designs-A"));
}

#[test]
fn a_flooding_plugin_swaps() {
    for_each_release(|fixtures| assert_swaps_in_outage(fixtures, "flood", "flood", ""));
}

#[test]
fn a_gossip_loop_swaps() {
    for_each_release(|fixtures| assert_swaps_in_outage(fixtures, "unstable-A", "unstable-A", ""));
}

#[test]
fn a_poller_swaps() {
    for_each_build(|fixtures, plugin| {
        assert_swaps_in_outage(fixtures, plugin, plugin, "--set design=poller")
    });
}

#[test]
fn a_plugin_that_writes_a_constant_key_swaps_without_repeating_the_write() {
    for_each_build(|fixtures, plugin| {
        assert_swaps_in_outage(fixtures, plugin, plugin, "--set design=member");
        assert_registered_once(fixtures);
    });
}

#[test]
fn undelivered_values_outside_the_state_delay_the_swap_until_the_peer_is_back() {
    for_each_build(|fixtures, plugin| {
        for flags in ["--set design=retry", "--set design=batch"] {
            let swaps = swaps_in_outage(fixtures, plugin, plugin, flags);
            assert!(!swaps.is_empty() && swaps.iter().all(|swap| swap["done"] == false), "{swaps:?}");
        }
    });
}

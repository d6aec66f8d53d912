//! Swaps of clusters whose nodes are never idle by themselves, in the simulator.

use std::fs;
use std::path::Path;

use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use super::support::{build_source, host_ok};

/// Runs a schedule, which must be valid, and in which the plugin is swapped for itself. Returns the output.
fn simulate(place: &Path, plugin: &Path, flags: &str, schedule: &[Value]) -> String {
    let test = format!("{flags} --plugin {0} --nemesis swap={0}", plugin.display());
    fs::write(place.join("swaps.json"), json!({"test": test, "schedule": schedule}).to_string()).unwrap();
    host_ok(place, &["test", "--schedule", "swaps.json", "--no-report"])
}

#[test]
#[ignore = "suite: js"]
fn neighbours_that_relay_under_load_all_swap_and_fail_no_request() {
    with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        let plugin = build_source(place.path(), "relay", language, include_str!("busy_swaps/relay.js"));
        let node = |index: u32| format!("n{}", index % 25);
        let load = (0..160).map(
            |it| json!({"at": f64::from(it) / 20.0, "node": node(it * 7), "f": "broadcast", "value": it}),
        );
        let swaps = (0..25).map(|it| json!({"at": 2, "fault": "swap", "nodes": [node(it)]}));
        let schedule: Vec<_> = load.chain(swaps).collect();
        // The first design retries as soon as a neighbour holds its request. Some nodes of the second are idle only after the load.
        for (settings, swapped) in [("timeout=250", "25 of 25"), ("timeout=500 --set chain=yes", "25 of")] {
            let flags = format!(
                "-w broadcast --node-count 25 --concurrency 6n --latency 100 --time-limit 9 --set {settings}"
            );
            let output = simulate(place.path(), &plugin, &flags, &schedule);
            assert!(
                output.contains(&format!("plugins swapped: {swapped}"))
                    && output.contains("availability 1.0"),
                "{output}"
            );
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_swap_names_a_handler_that_waits_for_a_lost_reply() {
    with_language("go", |language| {
        let place = tempfile::tempdir().unwrap();
        let plugin = build_source(place.path(), "fan", language, include_str!("busy_swaps/fan_in.go"));
        let schedule = [
            json!({"at": 0.1, "node": "n0", "f": "add", "value": 7}),
            json!({"at": 0.5, "until": 2, "fault": "partition", "isolated": ["n1"]}),
            json!({"at": 1, "node": "n0", "f": "read"}),
            json!({"at": 7, "fault": "swap", "nodes": ["n0"]}),
        ];
        let output = simulate(place.path(), &plugin, "-w g-counter --node-count 3 --time-limit 9", &schedule);
        // The simulator swaps the other nodes when the load ends.
        let is_named = output.contains(r#"has not finished the handler of "read" at plugin.go:19"#);
        assert!(is_named && output.contains("plugins swapped: 2 of 3"), "{output}");
    });
}

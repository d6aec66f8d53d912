//! `broadcast` and `broadcast-flood` replace each other without losing values or flooding the network.

use std::fs::File;

use flate2::read::GzDecoder;
use glomers_test_support::root;
use glomers_test_support::runs::{Finished, test_with};
use serde_json::{Value, json};

const NODES: u32 = 5;
const VALUES: u32 = 200;

/// Broadcasts the values during the first four seconds, on nodes in a line. The run must be valid, and each swap must complete.
fn run(plugin: &str, successor: &str, faults: &[Value]) -> Finished {
    let broadcast = |value: u32| json!({"at": f64::from(value) / 50.0, "node": format!("n{}", value % NODES), "f": "broadcast", "value": value});
    let schedule: Vec<_> = (0..VALUES).map(broadcast).chain(faults.iter().cloned()).collect();
    let test = format!("-w broadcast --node-count {NODES} --topology line --latency 20 --time-limit 12");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({"test": test, "schedule": schedule}).to_string()).unwrap();
    let (file, nemesis) = (file.path().to_str().unwrap(), format!("swap={successor}"));
    let run = test_with(&["--schedule", file, "--plugin", plugin, "--nemesis", &nemesis, "--no-report"]);
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    let swaps = run.results()["nodes"]["swaps"].take();
    assert!(swaps.as_array().unwrap().iter().all(|swap| swap["done"] == true), "{swaps}");
    run
}

/// Swaps one node every 300 ms.
fn rolling(fault: &str, from: f64) -> Vec<Value> {
    (0..NODES)
        .map(
            |node| json!({"at": from + 0.3 * f64::from(node), "fault": fault, "nodes": [format!("n{node}")]}),
        )
        .collect()
}

fn messages(run: &Finished) -> u64 {
    run.results()["net"]["servers"]["send-count"].as_u64().unwrap()
}

fn partition() -> Vec<Value> {
    vec![json!({"at": 0.5, "until": 10, "fault": "partition", "isolated": ["n2"]})]
}

#[test]
fn values_that_all_nodes_have_are_not_sent_again() {
    let run = run("broadcast", "broadcast-flood", &rolling("swap", 6.0));
    assert!(messages(&run) < u64::from(2 * VALUES), "{}", messages(&run));
}

#[test]
fn flooding_uses_the_topology_that_broadcast_received() {
    let run = run("broadcast", "broadcast-flood", &rolling("swap", 0.1));
    // A value and its acknowledgement cross each of the four links once. Without the topology, there would be 32 messages.
    assert!(messages(&run) < u64::from(10 * VALUES), "{}", messages(&run));
}

#[test]
fn swaps_there_and_back_in_a_partition_lose_nothing_and_warn_only_of_the_calls_that_it_cut() {
    for (plugin, successor) in [("broadcast", "broadcast-flood"), ("broadcast-flood", "broadcast")] {
        let run =
            run(plugin, successor, &[partition(), rolling("swap", 2.0), rolling("swap-back", 6.0)].concat());
        for node in 0..NODES {
            let log = run.file(&format!("node-logs/n{node}.log"));
            // The simulator swaps once more when the load ends.
            assert_eq!(log.matches("swapped the plugin").count(), 3, "{log}");
            let cut = format!("gave up an overdue call to {}", if node == 2 { "" } else { "n2" });
            for line in log.lines().filter(|line| line.to_lowercase().contains("warn")) {
                assert!(
                    line.contains(&cut) && !line.contains("forced") && !line.contains("was skipped"),
                    "{log}"
                );
            }
        }
    }
}

#[test]
fn a_node_that_restarts_still_brings_its_neighbours_up_to_date() {
    let kill = vec![json!({"at": 8, "until": 9, "fault": "kill", "nodes": ["n2"]})];
    run("broadcast", "broadcast-flood", &[partition(), rolling("swap", 5.0), kill].concat());
}

#[test]
fn a_released_flood_converts_both_ways() {
    let packed = File::open(root().join("host/tests/compatibility/c4e64b01/plugins/flood.wasm.gz")).unwrap();
    let mut released = tempfile::NamedTempFile::with_suffix(".wasm").unwrap();
    std::io::copy(&mut GzDecoder::new(packed), &mut released).unwrap();
    run(
        released.path().to_str().unwrap(),
        "broadcast",
        &[rolling("swap", 2.0), rolling("swap-back", 6.0)].concat(),
    );
}

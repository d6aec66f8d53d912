//! The bundled plugins under restored disks and failing services.

use glomers_test_support::runs::test;
use serde_json::{Value, json};

use super::service_failures::{completions, replay};

const NODES: [&str; 3] = ["n1", "n2", "n3"];

fn restore(at: f64, nodes: &[&str], age_ms: u64) -> Value {
    json!({"at": at, "until": at + 0.5, "fault": "restore", "nodes": nodes, "age-ms": age_ms})
}

fn operation(at: f64, node: &str, f: &str, value: Value) -> Value {
    json!({"at": at, "node": node, "f": f, "value": value})
}

/// Restores a node to before a restart and some replicated writes, and writes again as soon as it is up. Returns the last
/// operation, which is a `read` on that node.
fn survives_restore(
    plugin: &str,
    workload: &str,
    victim: &str,
    write: impl Fn(u32) -> (&'static str, Value),
    (read, argument): (&str, Value),
) -> Value {
    let mut schedule = vec![json!({"at": 2, "until": 2.1, "fault": "kill", "nodes": [victim]})];
    // A node sends nothing until its first request shows that the cluster is up.
    schedule.extend(NODES.map(|node| operation(0.1, node, read, argument.clone())));
    for (number, at) in (1..).zip([1.0, 4.0, 4.5, 5.0, 10.501, 16.0]) {
        let (f, value) = write(number);
        schedule.push(operation(at, victim, f, value));
    }
    schedule.extend([restore(10.0, &[victim], 8200), operation(19.0, victim, read, argument)]);
    let flags = format!("-w {workload} --nodes n1,n2,n3 --concurrency 2n --latency 10 --time-limit 20");
    let run = replay(plugin, &flags, &schedule, &[]);
    assert_eq!(run.status(), 0, "{plugin}, {victim}: {}{}", run.stdout(), run.stderr());
    let mut operations = completions(&run);
    assert!(operations[8..10].iter().all(|op| op["type"] == "ok"), "{plugin}, {victim}: {operations:?}");
    operations[9]["value"].take()
}

#[test]
fn a_restored_set_or_counter_catches_up() {
    for (plugin, workload, f) in [
        ("broadcast", "broadcast", "broadcast"),
        ("broadcast-flood", "broadcast", "broadcast"),
        ("g-set", "g-set", "add"),
        ("or-set", "g-set", "add"),
        ("g-counter-crdt", "g-counter", "add"),
        ("pn-counter", "pn-counter", "add"),
    ] {
        for victim in ["n1", "n2"] {
            let read = survives_restore(plugin, workload, victim, |n| (f, json!(n)), ("read", Value::Null));
            let sum = read.as_array().map_or(read.as_u64(), |set| set.iter().map(Value::as_u64).sum());
            assert_eq!(sum, Some(21), "{plugin}, {victim}");
        }
    }
}

#[test]
fn a_restored_store_catches_up_and_keeps_its_new_writes() {
    for victim in NODES {
        let write = |n| ("write", json!([0, n]));
        assert_eq!(survives_restore("lin-kv", "lin-kv", victim, write, ("read", json!([0, null])))[1], 6);
        for (plugin, f) in [("txn-list-append", "append"), ("txn-rw-register", "w")] {
            let write = |n| ("txn", json!([[f, 0, n]]));
            let read = survives_restore(plugin, plugin, victim, write, ("txn", json!([["r", 0, null]])));
            let value = &read[0][2];
            assert_eq!(value.as_array().map_or(Some(value), |list| list.last()), Some(&json!(6)), "{plugin}");
        }
        let send = |n| ("send", json!([["send", "9", n]]));
        survives_restore("kafka", "kafka", victim, send, ("poll", json!([["poll"]])));
    }
}

/// n1 and n2 return to the first term and elect a leader without n3, which has a later write.
#[test]
fn a_raft_node_whose_history_conflicts_refuses_to_serve() {
    let kill = |at, until, nodes: &[&str]| json!({"at": at, "until": until, "fault": "kill", "nodes": nodes});
    let lost_commit = vec![json!({"at": 6, "until": 10, "fault": "partition", "isolated": ["n3"]})];
    let reused_term = vec![kill(2.0, 2.1, &NODES), kill(6.0, 10.0, &["n3"])];
    for mut schedule in [lost_commit, reused_term] {
        schedule.push(restore(6.0, &["n1", "n2"], 4500));
        schedule
            .extend([(5.0, 1), (9.0, 2)].map(|(at, value)| operation(at, "n1", "write", json!([0, value]))));
        schedule.extend(
            [(12.0, "n2"), (13.0, "n3")].map(|(at, node)| operation(at, node, "read", json!([0, null]))),
        );
        let run =
            replay("lin-kv", "-w lin-kv --nodes n1,n2,n3 --concurrency 2n --time-limit 15", &schedule, &[]);
        let operations = completions(&run);
        assert_eq!(operations[2]["value"], json!([0, 2]));
        assert_eq!(operations[3]["type"], "fail");
        assert!(operations[3].to_string().contains("keep a copy of its data directory"), "{}", operations[3]);
    }
}

#[test]
fn plugins_without_a_disk_survive_failing_services_and_restores() {
    for flags in [
        "-w g-counter --plugin g-counter --nemesis service,restore",
        "-w kafka --plugin kafka-lin-kv --nemesis service,restore",
        "-w unique-ids --plugin unique-ids --nemesis restore",
    ] {
        let run =
            test(&format!("{flags} --nemesis-interval 2 --rate 20 --time-limit 10 --seeds 5 --no-report"));
        assert_eq!(run.status(), 0, "{flags}: {}{}", run.stdout(), run.stderr());
    }
}

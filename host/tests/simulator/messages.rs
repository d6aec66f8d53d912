//! `host/docs/messages.md` lists exactly the messages that clients and nodes exchange.

use std::collections::BTreeSet;

use glomers_test_support::runs::test;
use serde_json::Value;

#[test]
fn every_message_between_clients_and_nodes_is_explained() {
    let page = include_str!("../../docs/messages.md");
    let explained: BTreeSet<&str> =
        page.split(r#""type": ""#).skip(1).filter_map(|rest| rest.split('"').next()).collect();
    let mut said = BTreeSet::from(["error".to_owned(), "ts".to_owned(), "ts_ok".to_owned()]);
    for (workload, plugin) in [
        ("echo", "echo"),
        ("unique-ids", "unique-ids"),
        ("broadcast", "broadcast"),
        ("g-set", "g-set"),
        ("pn-counter", "pn-counter"),
        ("lin-kv", "lin-kv"),
        ("kafka", "kafka"),
        ("txn-list-append", "txn-list-append"),
        ("txn-rw-register", "txn-rw-register"),
    ] {
        let words = "--node-count 1 --concurrency 2n --rate 50 --time-limit 10 --seed 1 --no-report";
        let run = test(&format!("-w {workload} --plugin {plugin} {words}"));
        assert_eq!(run.status(), 0, "{workload}: {}{}", run.stdout(), run.stderr());
        let of_clients = |message: &Value| {
            ["src", "dest"].iter().any(|end| message[end].as_str().is_some_and(|name| name.starts_with('c')))
        };
        for line in run.file("journal.jsonl").lines() {
            let message: Value = serde_json::from_str(line).expect("the journal is JSON");
            if let Some(kind) = message["body"]["type"].as_str().filter(|_| of_clients(&message)) {
                said.insert(kind.to_owned());
            }
        }
    }
    said.retain(|kind| !matches!(kind.as_str(), "init" | "init_ok"));
    assert_eq!(said, explained.into_iter().map(str::to_owned).collect());
}

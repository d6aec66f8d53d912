//! Tests of hub replication's guarantees, which each plugin runs with its own requests.

use std::time::Duration;

use guest_sdk::testing::{Cluster, Config, QUIESCENCE};
use serde_json::{Value, json};

use super::Replicated;

const SECOND: Duration = Duration::from_secs(1);

/// Starts a cluster of five nodes with 50 ms of latency.
pub fn five_nodes<S: Replicated>(seed: u64) -> Cluster<S> {
    let latency = Duration::from_millis(50);
    Cluster::start(Config { nodes: 5, latency, seed, ..Config::default() }).expect("the nodes start")
}

/// Returns a node's reply to `read`, with its lists sorted for comparison.
pub fn read<S: Replicated>(cluster: &mut Cluster<S>, node: &str) -> Value {
    let mut answer = cluster.request(node, json!({"type": "read"})).expect("an answer");
    let fields = answer.as_object_mut().expect("a body is an object").values_mut();
    fields.filter_map(Value::as_array_mut).for_each(|list| list.sort_by_key(Value::as_i64));
    answer
}

/// Checks that acknowledged writes survive message faults, partitions, crashes and the loss of all disks but
/// one. Every node must converge to the state of a single node that received all writes. `request` builds a
/// distinct write for each number.
pub fn keeps_its_promises<S: Replicated>(request: impl Fn(i64) -> Value) {
    both_sides_of_a_partition_go_on_and_agree_when_it_ends::<S>(&request);
    loss_duplication_and_reordering_do_no_harm::<S>(&request);
    crashes_lose_no_acknowledged_write::<S>(&request);
    one_survivor_is_enough::<S>(&request);
}

fn both_sides_of_a_partition_go_on_and_agree_when_it_ends<S: Replicated>(request: &impl Fn(i64) -> Value) {
    let mut cluster = five_nodes::<S>(1);
    cluster.partition(&[&["n1", "n2"], &["n3", "n4", "n5"]]);
    for number in 0..20 {
        submit(&mut cluster, if number < 10 { "n2" } else { "n5" }, request(number));
        cluster.advance(SECOND);
    }
    assert_eq!(read(&mut cluster, "n1"), single_node_result::<S>((0..10).map(request)));
    assert_eq!(read(&mut cluster, "n3"), single_node_result::<S>((10..20).map(request)));
    cluster.heal();
    assert_agreement(&mut cluster, &single_node_result::<S>((0..20).map(request)));
}

fn loss_duplication_and_reordering_do_no_harm<S: Replicated>(request: &impl Fn(i64) -> Value) {
    let expected = single_node_result::<S>((0..100).map(request));
    for seed in 0..20 {
        let mut cluster = five_nodes::<S>(seed);
        cluster.set_loss(0.3);
        cluster.set_duplication(0.2);
        cluster.set_jitter(Duration::from_millis(200));
        for number in 0..100 {
            submit(&mut cluster, &format!("n{}", number % 5 + 1), request(number));
            cluster.advance(SECOND / 20);
        }
        assert_agreement(&mut cluster, &expected);
    }
}

/// Kills all nodes at once during a partition, immediately after a write is acknowledged.
fn crashes_lose_no_acknowledged_write<S: Replicated>(request: &impl Fn(i64) -> Value) {
    for seed in 0..20 {
        let mut cluster = five_nodes::<S>(seed);
        cluster.set_sync_latency(SECOND / 200);
        cluster.partition(&[&["n1", "n2"], &["n3", "n4"], &["n5"]]);
        for number in 0..30 {
            submit(&mut cluster, &format!("n{}", number % 5 + 1), request(number));
            if number % 3 == 0 {
                let names = cluster.names().to_vec();
                names.iter().for_each(|name| cluster.kill(name));
                names.iter().for_each(|name| cluster.restart(name));
            }
        }
        cluster.heal();
        assert_agreement(&mut cluster, &single_node_result::<S>((0..30).map(request)));
    }
}

fn one_survivor_is_enough<S: Replicated>(request: &impl Fn(i64) -> Value) {
    let mut cluster = five_nodes::<S>(1);
    for number in 0..20 {
        submit(&mut cluster, &format!("n{}", number % 5 + 1), request(number));
    }
    cluster.advance(QUIESCENCE);
    for node in ["n1", "n2", "n4", "n5"] {
        cluster.wipe(node);
    }
    cluster.kill("n3");
    for node in cluster.names().to_vec() {
        cluster.restart(&node);
    }
    assert_agreement(&mut cluster, &single_node_result::<S>((0..20).map(request)));
}

fn submit<S: Replicated>(cluster: &mut Cluster<S>, node: &str, request: Value) {
    cluster.request(node, request).expect("an acknowledgement");
}

/// The expected result: the reply to `read` from a single node that has received all `requests`.
fn single_node_result<S: Replicated>(requests: impl Iterator<Item = Value>) -> Value {
    let mut cluster = Cluster::<S>::new(1);
    requests.for_each(|request| submit(&mut cluster, "n1", request));
    read(&mut cluster, "n1")
}

fn assert_agreement<S: Replicated>(cluster: &mut Cluster<S>, expected: &Value) {
    cluster.advance(QUIESCENCE);
    for node in cluster.names().to_vec() {
        assert_eq!(read(cluster, &node), *expected, "{node}");
    }
}

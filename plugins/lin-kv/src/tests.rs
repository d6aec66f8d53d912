//! Tests the plugin on the SDK's in-memory cluster. The `raft` crate has its own tests, and `host test`
//! checks linearizability.

use std::time::Duration;

use guest_sdk::testing::{Cluster, Config};
use guest_sdk::{ErrorCode, Result};
use raft::testing::cluster;
use serde_json::{Value, json};

use super::LinKv;

const SECOND: Duration = Duration::from_secs(1);

fn read(cluster: &mut Cluster<LinKv>, node: &str, key: Value) -> Result<Value> {
    cluster.request(node, json!({"type": "read", "key": key})).map(|mut answer| answer["value"].take())
}

fn write(cluster: &mut Cluster<LinKv>, node: &str, key: Value, value: Value) -> Result<Value> {
    cluster.request(node, json!({"type": "write", "key": key, "value": value}))
}

fn cas(cluster: &mut Cluster<LinKv>, node: &str, from: i64, to: i64) -> Result<Value> {
    cluster.request(node, json!({"type": "cas", "key": 0, "from": from, "to": to}))
}

fn code(outcome: Result<Value>) -> ErrorCode {
    outcome.expect_err("refused").code
}

#[test]
fn every_node_reads_what_any_node_wrote() {
    for nodes in [1, 2, 3, 5, 7] {
        let mut cluster = cluster::<LinKv>(nodes, 10, 7);
        for (value, node) in cluster.names().to_vec().iter().enumerate() {
            assert_eq!(write(&mut cluster, node, json!(0), json!(value)), Ok(json!({"type": "write_ok"})));
            for other in cluster.names().to_vec() {
                assert_eq!(read(&mut cluster, &other, json!(0)), Ok(json!(value)));
            }
        }
    }
}

#[test]
fn a_missing_key_is_error_20_and_another_value_error_22() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    assert_eq!(code(read(&mut cluster, "n2", json!(0))), ErrorCode::KeyDoesNotExist);
    assert_eq!(code(cas(&mut cluster, "n2", 1, 2)), ErrorCode::KeyDoesNotExist);
    write(&mut cluster, "n1", json!(0), json!(1)).expect("write_ok");
    let refusal = cas(&mut cluster, "n2", 2, 3).expect_err("refused");
    assert_eq!(refusal.to_string(), "precondition-failed (22): current value 1 is not 2");
    assert_eq!(cas(&mut cluster, "n3", 1, 2), Ok(json!({"type": "cas_ok"})));
    assert_eq!(read(&mut cluster, "n2", json!(0)), Ok(json!(2)));
}

#[test]
fn keys_and_values_are_any_json() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    let values = [json!(null), json!("0"), json!(0), json!([1, {"a": "é\u{0}"}]), json!({"": -1.5})];
    for value in &values {
        write(&mut cluster, "n2", value.clone(), value.clone()).expect("write_ok");
    }
    for value in values {
        assert_eq!(read(&mut cluster, "n3", value.clone()), Ok(value));
    }
}

#[test]
fn a_node_without_a_majority_says_that_it_cannot_serve() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    write(&mut cluster, "n1", json!(0), json!(1)).expect("write_ok");
    cluster.partition(&[&["n1"], &["n2", "n3"]]);
    cluster.advance(3 * SECOND);
    assert_eq!(code(write(&mut cluster, "n1", json!(0), json!(2))), ErrorCode::TemporarilyUnavailable);
    assert_eq!(code(read(&mut cluster, "n1", json!(0))), ErrorCode::TemporarilyUnavailable);
    assert_eq!(read(&mut cluster, "n2", json!(0)), Ok(json!(1)));
    write(&mut cluster, "n3", json!(0), json!(3)).expect("write_ok");
    cluster.heal();
    cluster.advance(SECOND);
    assert_eq!(read(&mut cluster, "n1", json!(0)), Ok(json!(3)));
}

#[test]
fn a_partitioned_leader_serves_no_stale_read() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    write(&mut cluster, "n1", json!(0), json!(1)).expect("write_ok");
    let leads = |name: &&String| cluster.node(name).state().server.raft().is_leader();
    let leader = cluster.names().iter().find(leads).expect("a leader").clone();
    for other in cluster.names().to_vec() {
        cluster.cut(&leader, &other);
        cluster.cut(&other, &leader);
    }
    let ticket = cluster.submit(&leader, r#"{"type":"read","key":0}"#);
    cluster.advance(3 * SECOND);
    let refusal = cluster.answer(ticket).expect("an answer").expect_err("refused");
    assert_eq!(refusal.code, ErrorCode::TemporarilyUnavailable);
}

#[test]
fn a_compare_and_set_happens_once_however_often_it_is_sent() {
    for seed in 0..20 {
        let settings = vec![("deadline-ms".to_owned(), "4400".to_owned())];
        let config = Config { nodes: 3, latency: Duration::from_millis(5), seed, settings };
        let mut cluster = Cluster::<LinKv>::start(config).expect("it starts");
        cluster.advance(2 * SECOND);
        cluster.set_loss(0.2);
        cluster.set_duplication(0.3);
        cluster.set_jitter(Duration::from_millis(20));
        write(&mut cluster, "n1", json!(0), json!(0)).expect("write_ok");
        for value in 0..50 {
            let node = format!("n{}", value % 3 + 1);
            let answer = cas(&mut cluster, &node, value, value + 1);
            assert_eq!(answer, Ok(json!({"type": "cas_ok"})), "seed {seed}");
        }
    }
}

#[test]
fn a_wiped_node_rejoins_as_a_new_incarnation() {
    let mut cluster = cluster::<LinKv>(3, 10, 7);
    for (value, node) in ["n1", "n2", "n3", "n1"].iter().enumerate() {
        write(&mut cluster, "n2", json!(value), json!(value)).expect("write_ok");
        cluster.wipe(node);
        cluster.restart(node);
        cluster.advance(10 * SECOND);
    }
    for value in 0..4 {
        assert_eq!(read(&mut cluster, "n1", json!(value)), Ok(json!(value)));
    }
}

/// Kills all nodes, in the middle of whatever they do, and starts them again.
fn kill_all(cluster: &mut Cluster<LinKv>) {
    let names = cluster.names().to_vec();
    names.iter().for_each(|name| cluster.kill(name));
    names.iter().for_each(|name| cluster.restart(name));
}

#[test]
fn whatever_was_acknowledged_is_there_after_all_nodes_were_killed_at_once() {
    for seed in 0..30 {
        let mut cluster = cluster::<LinKv>(3, 5, seed);
        cluster.set_sync_latency(Duration::from_millis(7));
        for value in 0..5 {
            write(&mut cluster, "n1", json!(0), json!(value)).expect("write_ok");
            for key in 1..10 {
                cluster.submit("n2", &json!({"type": "write", "key": key, "value": value}).to_string());
            }
            cluster.advance(Duration::from_millis(3 * seed));
            kill_all(&mut cluster);
            cluster.advance(3 * SECOND);
            assert_eq!(read(&mut cluster, "n3", json!(0)), Ok(json!(value)), "seed {seed}");
        }
    }
}

#[test]
fn a_compare_and_set_happens_once_although_nodes_are_killed() {
    let mut cluster = cluster::<LinKv>(3, 5, 7);
    cluster.set_sync_latency(Duration::from_millis(2));
    write(&mut cluster, "n1", json!(0), json!(0)).expect("write_ok");
    for value in 0..20 {
        assert_eq!(cas(&mut cluster, "n2", value, value + 1), Ok(json!({"type": "cas_ok"})));
        cluster.restart(&format!("n{}", value % 3 + 1));
        cluster.advance(3 * SECOND);
    }
    assert_eq!(read(&mut cluster, "n1", json!(0)), Ok(json!(20)));
}

#[test]
fn a_cluster_in_memory_forgets_when_all_nodes_are_killed() {
    let settings = vec![("storage".to_owned(), "memory".to_owned())];
    let mut cluster =
        Cluster::<LinKv>::start(Config { nodes: 3, settings, ..Config::default() }).expect("it starts");
    cluster.advance(2 * SECOND);
    write(&mut cluster, "n1", json!(0), json!(1)).expect("write_ok");
    kill_all(&mut cluster);
    cluster.advance(3 * SECOND);
    assert_eq!(code(read(&mut cluster, "n1", json!(0))), ErrorCode::KeyDoesNotExist);
}

#[test]
fn a_misspelt_storage_is_an_error_that_says_what_there_is() {
    let settings = vec![("storage".to_owned(), "disc".to_owned())];
    let error = Cluster::<LinKv>::start(Config { settings, ..Config::default() }).err().expect("an error");
    assert_eq!(error.text, "setting storage=disc: it is `disk` or `memory`");
}

#[test]
fn a_long_run_does_not_fill_the_memory() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    for value in 0..3000 {
        write(&mut cluster, "n2", json!(0), json!(value)).expect("write_ok");
    }
    for node in cluster.names() {
        let kept = cluster.node(node).state().server.raft().kept_entries();
        assert!((1..1000).contains(&kept), "{kept}");
    }
}

#[test]
fn a_raft_message_from_an_unknown_sender_is_refused() {
    let mut cluster = cluster::<LinKv>(3, 0, 7);
    let forged = json!({"type": "raft", "incarnation": 1, "term": 99,
        "payload": {"vote": {"pre": false, "granted": true, "at": 0}}});
    assert_eq!(code(cluster.request("n1", forged)), ErrorCode::MalformedRequest);
    write(&mut cluster, "n1", json!(0), json!(1)).expect("write_ok");
}

#[test]
fn every_node_shows_who_leads_and_how_far_the_log_is_committed() {
    let mut cluster = cluster::<LinKv>(3, 10, 7);
    write(&mut cluster, "n2", json!("a"), json!(1)).expect("write_ok");
    cluster.advance(SECOND);
    let shown = cluster.names().to_vec().iter().map(|name| cluster.inspect(name)).collect::<Vec<_>>();
    let leader = shown.iter().position(|state| state["role"] == "leader").expect("a leader");
    for state in &shown {
        assert_eq!(state["leader"], cluster.names()[leader]);
        assert_eq!((&state["term"], &state["keys"]), (&shown[leader]["term"], &json!(1)));
        assert_eq!(state["commit"], state["last_index"]);
    }
    assert!(cluster.has_seen("an election is won"));
}

#[test]
fn acknowledged_values_read_back_unchanged() {
    guest_sdk::round_trip::check::<LinKv>(
        |_, value| format!(r#"{{"type":"write","key":{value},"value":{value}}}"#),
        |_, value| format!(r#"{{"type":"read","key":{value}}}"#),
    );
}

#[test]
fn a_follower_catches_up_with_a_large_state_on_a_bad_network() {
    let value = |key: u64| json!(format!("{key}\"é{}", "x".repeat(5000)));
    for seed in 0..4 {
        let mut cluster = cluster::<LinKv>(3, 5, seed);
        cluster.kill("n3");
        for key in 0..700 {
            write(&mut cluster, "n2", json!(key), value(key)).expect("write_ok");
        }
        cluster.set_loss(0.2);
        cluster.set_duplication(0.2);
        cluster.set_jitter(Duration::from_millis(20));
        // The second restart interrupts the transfer.
        cluster.restart("n3");
        cluster.advance(Duration::from_millis(100 + 50 * seed));
        cluster.restart("n3");
        cluster.advance(10 * SECOND);
        assert!(cluster.has_seen("a snapshot is installed"));
        assert_eq!(cluster.inspect("n3")["keys"], 700, "seed {seed}");
        cluster.set_loss(0.0);
        kill_all(&mut cluster);
        cluster.advance(3 * SECOND);
        for key in (0..700).step_by(33) {
            assert_eq!(read(&mut cluster, "n3", json!(key)), Ok(value(key)));
        }
    }
}

#[test]
fn a_client_gets_an_error_within_a_second_despite_late_timers_and_a_stalled_disk() {
    for sync_latency in [Duration::ZERO, 10 * SECOND] {
        let mut cluster = cluster::<LinKv>(3, 5, 7);
        cluster.set_scheduling_delay(Duration::from_millis(50));
        cluster.set_sync_latency(sync_latency);
        cluster.partition(&[&["n1"], &["n2"], &["n3"]]);
        let tickets = ["n1", "n2"].map(|node| cluster.submit(node, r#"{"type":"write","key":0,"value":1}"#));
        cluster.advance(SECOND);
        for ticket in tickets {
            assert_eq!(
                cluster.answer(ticket).expect("a reply").expect_err("refused").code,
                ErrorCode::Timeout
            );
        }
    }
}

#[test]
fn a_full_store_refuses_to_grow_until_space_is_freed() {
    let settings = vec![("max-store-mib".to_owned(), "1".to_owned())];
    let mut cluster = Cluster::<LinKv>::start(Config { settings, ..Config::default() }).expect("it starts");
    write(&mut cluster, "n1", json!(0), json!("x".repeat(1 << 20))).expect("write_ok");
    assert_eq!(code(write(&mut cluster, "n1", json!(1), json!(1))), ErrorCode::Abort);
    write(&mut cluster, "n1", json!(0), json!(null)).expect("write_ok");
    write(&mut cluster, "n1", json!(1), json!(1)).expect("write_ok");
}

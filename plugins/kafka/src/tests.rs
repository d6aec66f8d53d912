//! Tests the guarantees of `kafka` on the SDK's in-memory cluster.

mod cost;
mod restores;

use std::collections::BTreeMap;
use std::time::Duration;

use guest_sdk::testing::{Cluster, Config, QUIESCENCE, Ticket};
use serde_json::{Value, json};

use super::Kafka;
use super::broker::owner;

const SECOND: Duration = Duration::from_secs(1);

fn cluster(nodes: usize, seed: u64) -> Cluster<Kafka> {
    with_settings(nodes, seed, &[])
}

fn with_settings(nodes: usize, seed: u64, settings: &[(&str, &str)]) -> Cluster<Kafka> {
    let settings = settings.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    Cluster::start(Config { nodes, seed, settings, ..Config::default() }).expect("the nodes start")
}

fn submit(cluster: &mut Cluster<Kafka>, node: &str, key: &str, message: i64) -> Ticket {
    cluster.submit(node, &json!({"type": "send", "key": key, "msg": message}).to_string())
}

/// Sends a message and waits for its offset.
fn send(cluster: &mut Cluster<Kafka>, node: &str, key: &str, message: i64) -> u64 {
    let answer = cluster.request(node, json!({"type": "send", "key": key, "msg": message}));
    answer.expect("an answer")["offset"].as_u64().expect("an offset")
}

/// Polls a log on one node from offset `from`. Returns `[[offset, message], …]`.
fn poll(cluster: &mut Cluster<Kafka>, node: &str, key: &str, from: u64) -> Value {
    let answer = cluster.request(node, json!({"type": "poll", "offsets": {key: from}}));
    let mut msgs = answer.expect("an answer")["msgs"].take();
    msgs.get_mut(key).map_or(json!([]), Value::take)
}

fn commit(cluster: &mut Cluster<Kafka>, node: &str, key: &str, offset: u64) {
    let answer = cluster.request(node, json!({"type": "commit_offsets", "offsets": {key: offset}}));
    assert_eq!(answer, Ok(json!({"type": "commit_offsets_ok"})));
}

fn committed(cluster: &mut Cluster<Kafka>, node: &str, key: &str) -> Option<u64> {
    let answer = cluster.request(node, json!({"type": "list_committed_offsets", "keys": [key]}));
    answer.expect("an answer")["offsets"].get(key).map(|offset| offset.as_u64().expect("an offset"))
}

/// A key whose log this node owns.
fn key_of(node: &str, nodes: usize) -> String {
    let owns = |key: &String| format!("n{}", owner(key, nodes) + 1) == node;
    (0..).map(|number| number.to_string()).find(owns).expect("every node owns keys")
}

#[test]
fn offsets_have_no_gaps_and_all_nodes_show_the_same_log() {
    let mut cluster = cluster(5, 1);
    for message in 0..20 {
        let node = format!("n{}", message % 5 + 1);
        assert_eq!(send(&mut cluster, &node, "k", message), message as u64);
    }
    cluster.advance(SECOND);
    for node in cluster.names().to_vec() {
        assert_eq!(poll(&mut cluster, &node, "k", 17), json!([[17, 17], [18, 18], [19, 19]]), "{node}");
    }
}

#[test]
fn a_poll_leaves_out_keys_without_messages() {
    let mut cluster = cluster(1, 1);
    send(&mut cluster, "n1", "9", 7);
    let polled = cluster.request("n1", json!({"type": "poll", "offsets": {"9": 0, "8": 0}}));
    assert_eq!(polled, Ok(json!({"type": "poll_ok", "msgs": {"9": [[0, 7]]}})));
    assert_eq!(poll(&mut cluster, "n1", "9", u64::MAX), json!([]));
}

#[test]
fn a_long_log_is_polled_in_pieces() {
    let mut cluster = cluster(1, 1);
    for message in 0..2500 {
        send(&mut cluster, "n1", "9", message);
    }
    let pieces = [0, 1000, 2000].map(|from| poll(&mut cluster, "n1", "9", from));
    assert_eq!(
        pieces.each_ref().map(|piece| piece.as_array().map(Vec::len)),
        [Some(1000), Some(1000), Some(500)]
    );
    assert_eq!(pieces[2][0], json!([2000, 2000]));
}

#[test]
fn a_send_to_an_idle_owner_is_answered_at_once() {
    let mut cluster = cluster(2, 1);
    cluster.advance(SECOND);
    let (before, key) = (cluster.now(), key_of("n2", 2));
    send(&mut cluster, "n1", &key, 7);
    assert_eq!(cluster.now(), before);
}

#[test]
fn polls_and_commits_are_answered_at_once_during_a_partition() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n2", 2);
    send(&mut cluster, "n1", &key, 7);
    cluster.advance(SECOND);
    cluster.partition(&[&["n1"], &["n2"]]);
    let before = cluster.now();
    assert_eq!(poll(&mut cluster, "n1", &key, 0), json!([[0, 7]]));
    commit(&mut cluster, "n1", &key, 0);
    assert_eq!(committed(&mut cluster, "n1", &key), Some(0));
    assert_eq!(cluster.now(), before);
}

#[test]
fn a_message_reaches_its_owner_when_the_partition_ends() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n2", 2);
    cluster.partition(&[&["n1"], &["n2"]]);
    let sent = submit(&mut cluster, "n1", &key, 7);
    cluster.advance(2 * SECOND);
    assert_eq!(cluster.answer(sent), None);
    cluster.heal();
    cluster.advance(2 * SECOND);
    assert_eq!(cluster.answer(sent), Some(Ok(r#"{"type":"send_ok","offset":0}"#.into())));
    assert_eq!(poll(&mut cluster, "n2", &key, 0), json!([[0, 7]]));
}

#[test]
fn a_send_to_an_unreachable_owner_times_out_with_an_unknown_outcome() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n2", 2);
    cluster.partition(&[&["n1"], &["n2"]]);
    // Cover sends with and without other waiting clients, at varying times within a timeout step.
    let (least, most) = (Duration::from_millis(3800), Duration::from_secs(4));
    for message in 0..30 {
        let sent = submit(&mut cluster, "n1", &key, message);
        cluster.advance(Duration::from_millis(70));
        let later = submit(&mut cluster, "n1", &key, 100 + message);
        cluster.advance(least - Duration::from_millis(70));
        assert_eq!(cluster.answer(sent), None);
        cluster.advance(most - least);
        for (ticket, overtime) in [(sent, Duration::ZERO), (later, Duration::from_millis(70))] {
            cluster.advance(overtime);
            let answer = cluster.answer(ticket).expect("an answer");
            assert_eq!(answer.expect_err("no offset").code.number(), 0);
        }
        cluster.advance(Duration::from_millis(30 + 7 * message as u64));
    }
    cluster.heal();
    cluster.advance(2 * SECOND);
    let log = poll(&mut cluster, "n2", &key, 0);
    assert_eq!(log.as_array().map(Vec::len), Some(60), "what was given up is appended all the same");
}

#[test]
fn committed_offsets_reach_all_nodes_and_never_fall() {
    let mut cluster = cluster(3, 1);
    assert_eq!(committed(&mut cluster, "n1", "9"), None);
    commit(&mut cluster, "n1", "9", 5);
    commit(&mut cluster, "n2", "9", 3);
    assert_eq!(committed(&mut cluster, "n1", "9"), Some(5));
    cluster.advance(SECOND);
    commit(&mut cluster, "n3", "9", 4);
    cluster.advance(SECOND);
    assert_eq!(["n1", "n2", "n3"].map(|node| committed(&mut cluster, node, "9")), [Some(5); 3]);
}

/// Sends 200 messages from all nodes under faults, and checks throughout that every node has a growing prefix
/// of the same log. Finally, each acknowledged message must be at its offset, and no message may appear
/// twice. Returns the number of acknowledged messages.
fn logs_agree_under(nodes: usize, seed: u64, fault: impl Fn(&mut Cluster<Kafka>, i64)) -> usize {
    let mut cluster = cluster(nodes, seed);
    let mut sent: BTreeMap<(String, i64), Ticket> = BTreeMap::new();
    let mut logs: BTreeMap<String, Log> = BTreeMap::new();
    for message in 0..200 {
        fault(&mut cluster, message);
        let (node, key) = (format!("n{}", message as usize % nodes + 1), (message * message % 7).to_string());
        sent.insert((key.clone(), message), submit(&mut cluster, &node, &key, message));
        cluster.advance(Duration::from_millis(20));
        check_prefixes(&mut cluster, &key, logs.entry(key.clone()).or_default());
    }
    cluster.heal();
    cluster.set_loss(0.0);
    cluster.advance(QUIESCENCE);
    let mut acknowledged = 0;
    for ((key, message), ticket) in sent {
        let log = poll(&mut cluster, "n1", &key, 0);
        let places = log.as_array().expect("a log").iter().filter(|placed| placed[1] == message);
        let places: Vec<_> = places.collect();
        if let Some(Ok(answer)) = cluster.answer(ticket) {
            let offset = serde_json::from_str::<Value>(&answer).expect("JSON")["offset"].take();
            assert_eq!(places, [&json!([offset, message])], "seed {seed}, key {key}");
            acknowledged += 1;
        }
        assert!(places.len() <= 1, "seed {seed}: {message} is in the log twice: {places:?}");
        check_prefixes(&mut cluster, &key, logs.entry(key.clone()).or_default());
    }
    acknowledged
}

/// The results of all polls of one log so far.
#[derive(Default)]
struct Log {
    longest: Vec<Value>,
    /// The length of the prefix that each node last returned.
    shown: BTreeMap<String, usize>,
}

/// Checks that all nodes return prefixes of the same log, and that no node's prefix has shrunk.
fn check_prefixes(cluster: &mut Cluster<Kafka>, key: &str, Log { longest, shown }: &mut Log) {
    for node in cluster.names().to_vec() {
        let Value::Array(log) = poll(cluster, &node, key, 0) else { panic!("no log") };
        let before = shown.insert(node.clone(), log.len()).unwrap_or_default();
        assert!(before <= log.len(), "{node} has shown {before} messages of {log:?}");
        assert!((0..).zip(&log).all(|(offset, placed)| placed[0] == offset), "a gap in {log:?}");
        let common = log.len().min(longest.len());
        assert_eq!(log[..common], longest[..common], "{node} shows another log");
        if log.len() > longest.len() {
            *longest = log;
        }
    }
}

#[test]
fn logs_agree_under_loss_duplication_and_reordering() {
    for (seed, nodes) in (0..30).zip([2, 3, 5].into_iter().cycle()) {
        let acknowledged = logs_agree_under(nodes, seed, |cluster, message| {
            if message == 0 {
                cluster.set_loss(0.3);
                cluster.set_duplication(0.3);
                cluster.set_jitter(Duration::from_millis(200));
            }
        });
        assert_eq!(acknowledged, 200);
    }
}

#[test]
fn logs_agree_when_nodes_are_killed_alone_and_all_at_once() {
    for (seed, nodes) in (0..30).zip([2, 3, 5].into_iter().cycle()) {
        let acknowledged = logs_agree_under(nodes, seed, |cluster, message| {
            let names = cluster.names().to_vec();
            match message % 20 {
                0 if message == 0 => {
                    cluster.set_loss(0.2);
                    cluster.set_duplication(0.3);
                    cluster.set_jitter(Duration::from_millis(200));
                    cluster.set_sync_latency(Duration::from_millis(3));
                }
                7 => cluster.restart(&names[message as usize / 20 % nodes]),
                19 => {
                    // A restarted owner appends only after its handshakes. Every other round is long enough
                    // for them.
                    if message % 40 == 19 {
                        cluster.advance(3 * SECOND);
                    }
                    names.iter().for_each(|name| cluster.kill(name));
                    names.iter().for_each(|name| cluster.restart(name));
                }
                _ => {}
            }
        });
        assert!(acknowledged > 50, "{acknowledged}");
    }
}

#[test]
fn logs_agree_under_partitions_and_cuts_of_one_direction() {
    for (seed, nodes) in (0..10).zip([2, 3, 5].into_iter().cycle()) {
        let acknowledged = logs_agree_under(nodes, seed, |cluster, message| match message {
            0 => cluster.set_jitter(Duration::from_millis(100)),
            30 => cluster.partition(&[&["n1", "n3"], &["n2"]]),
            70 | 140 => cluster.heal(),
            80 => cluster.cut("n1", "n2"),
            100 => cluster.cut("n2", "n1"),
            150 => cluster.cut("n2", "n1"),
            _ => {}
        });
        assert_eq!(acknowledged, 200);
    }
}

#[test]
fn nodes_catch_up_within_two_seconds_after_a_partition() {
    let mut cluster = cluster(5, 1);
    cluster.partition(&[&["n1"], &["n2", "n3", "n4", "n5"]]);
    let key = key_of("n1", 5);
    for message in 0..100 {
        send(&mut cluster, "n1", &key, message);
        cluster.advance(SECOND / 5);
    }
    assert_eq!(poll(&mut cluster, "n4", &key, 0), json!([]));
    cluster.heal();
    cluster.advance(2 * SECOND);
    assert_eq!(poll(&mut cluster, "n4", &key, 99), json!([[99, 99]]));
}

#[test]
fn a_replicated_log_survives_the_disk_of_a_replica_or_of_its_owner() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n1", 2);
    send(&mut cluster, "n1", &key, 7);
    cluster.advance(SECOND);
    cluster.wipe("n2");
    cluster.restart("n2");
    cluster.advance(SECOND);
    assert_eq!(poll(&mut cluster, "n2", &key, 0), json!([[0, 7]]));
    cluster.wipe("n1");
    cluster.restart("n1");
    cluster.advance(SECOND);
    assert_eq!(send(&mut cluster, "n2", &key, 8), 1);
    cluster.advance(SECOND);
    assert_eq!(
        ["n1", "n2"].map(|node| poll(&mut cluster, node, &key, 0)),
        [json!([[0, 7], [1, 8]]), json!([[0, 7], [1, 8]])]
    );
}

#[test]
fn a_pending_send_gets_its_offset_after_the_owner_restarts() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n1", 2);
    cluster.cut("n1", "n2");
    let sent = submit(&mut cluster, "n2", &key, 7);
    cluster.advance(SECOND);
    cluster.restart("n1");
    cluster.heal();
    cluster.advance(2 * SECOND);
    assert_eq!(cluster.answer(sent), Some(Ok(r#"{"type":"send_ok","offset":0}"#.into())));
    assert_eq!(poll(&mut cluster, "n2", &key, 0), json!([[0, 7]]));
}

#[test]
fn a_pending_send_fails_when_the_owner_loses_its_disk() {
    let mut cluster = cluster(2, 1);
    cluster.advance(SECOND);
    let key = key_of("n1", 2);
    cluster.cut("n1", "n2");
    let sent = submit(&mut cluster, "n2", &key, 7);
    cluster.advance(SECOND);
    cluster.heal();
    cluster.wipe("n1");
    cluster.restart("n1");
    cluster.advance(SECOND);
    let answer = cluster.answer(sent).expect("an answer");
    assert_eq!(answer.expect_err("lost").code.number(), 13);
}

#[test]
fn keys_are_spread_evenly_over_the_nodes() {
    for nodes in [2, 3, 5] {
        let mut owned = vec![0usize; nodes];
        (0..1000).for_each(|key: i32| owned[owner(&key.to_string(), nodes)] += 1);
        assert!(owned.iter().all(|count| count.abs_diff(1000 / nodes) < 100), "{owned:?}");
    }
}

#[test]
fn with_one_owner_all_logs_are_on_the_first_node() {
    let mut cluster = with_settings(3, 1, &[("owners", "1")]);
    cluster.advance(SECOND);
    cluster.partition(&[&["n1"], &["n2", "n3"]]);
    for key in 0..20 {
        assert_eq!(send(&mut cluster, "n1", &key.to_string(), 7), 0);
    }
}

#[test]
fn a_batch_from_an_unknown_sender_is_refused() {
    let mut cluster = cluster(2, 1);
    let header = json!({"incarnation": 1, "from": 0, "upto": 1, "ack": null, "confirm": true});
    let changes = json!([{"committed": {"key": "9", "offset": 5}}]);
    let batch = json!({"type": "batch", "header": header, "changes": changes});
    assert_eq!(cluster.request("n1", batch).expect_err("refused").code.number(), 12);
    assert_eq!(committed(&mut cluster, "n1", "9"), None);
}

#[test]
fn a_node_shows_its_logs_and_what_its_peers_have_not_confirmed() {
    let mut cluster = cluster(2, 1);
    let key = key_of("n1", 2);
    assert_eq!([7, 8, 9].map(|message| send(&mut cluster, "n1", &key, message)), [0, 1, 2]);
    commit(&mut cluster, "n1", &key, 1);
    cluster.advance(SECOND);
    let logs = json!({&key: {"length": 3, "committed": 1}});
    let shown = |peer: &str, unconfirmed: u64| json!({"keys": 1, "logs": logs, "waiting": 0, "unconfirmed": {peer: unconfirmed}});
    assert_eq!((cluster.inspect("n1"), cluster.inspect("n2")), (shown("n2", 0), shown("n1", 0)));
    cluster.partition(&[&["n1"], &["n2"]]);
    send(&mut cluster, "n1", &key, 3);
    assert_eq!(cluster.inspect("n1")["unconfirmed"], json!({"n2": 1}));
}

#[test]
fn acknowledged_values_read_back_unchanged() {
    guest_sdk::round_trip::check::<Kafka>(
        |number, value| format!(r#"{{"type":"send","key":"é/\u0000{number}","msg":{value}}}"#),
        |number, _| format!(r#"{{"type":"poll","offsets":{{"é/\u0000{number}":0}}}}"#),
    );
}

#[test]
fn messages_for_an_unreachable_owner_count_until_it_confirms_them() {
    let mut cluster = with_settings(2, 1, &[("max-store-mib", "1")]);
    let request = json!({"type": "send", "key": key_of("n2", 2), "msg": "x".repeat(300_000)});
    cluster.partition(&[&["n1"], &["n2"]]);
    let codes =
        [(); 3].map(|()| cluster.request("n1", request.clone()).expect_err("no offset").code.number());
    assert_eq!(codes, [0, 0, 14]);
    cluster.heal();
    cluster.advance(3 * SECOND);
    assert_eq!(cluster.request("n1", request).expect("there is room")["offset"], 2);
}

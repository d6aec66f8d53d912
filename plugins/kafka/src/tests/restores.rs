//! Tests of nodes that restart on an older copy of their disks, or on an empty one.

use super::*;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

type Backup = Vec<(Vec<u8>, Vec<u8>)>;

fn back_up(cluster: &Cluster<Kafka>, node: &str) -> Backup {
    cluster.node(node).disk().scan_bytes("").expect("the disk is readable")
}

/// Replaces the disks of idle nodes, and restarts the nodes together.
fn restore(cluster: &mut Cluster<Kafka>, backups: &[(&str, &Backup)]) {
    cluster.advance(QUIESCENCE);
    for (name, backup) in backups {
        let disk = cluster.node(name).disk();
        back_up(cluster, name).iter().for_each(|(key, _)| disk.remove(key));
        backup.iter().for_each(|(key, value)| disk.write_bytes(key, value.clone()).expect("there is room"));
        cluster.node(name).spawn(async move { disk.sync().await });
        // Send any request, because the spawned sync starts only with the node's next event.
        poll(cluster, name, "", 0);
    }
    cluster.advance(Duration::from_millis(1));
    for (name, backup) in backups {
        cluster.restart(name);
        assert!(backup.is_empty() || back_up(cluster, name) == **backup);
    }
}

fn refusal(cluster: &mut Cluster<Kafka>, node: &str, key: &str) -> String {
    let error = cluster.request(node, json!({"type": "send", "key": key, "msg": 0})).expect_err("refused");
    assert_eq!(error.code.number(), 11);
    error.text
}

fn assert_everywhere(cluster: &mut Cluster<Kafka>, key: &str, log: Value) {
    cluster.advance(QUIESCENCE);
    NODES.iter().for_each(|node| assert_eq!(poll(cluster, node, key, 0), log, "{node}"));
}

/// Sends from every node to every owner at once. Returns the key and entry of each acknowledged message.
fn send_round(cluster: &mut Cluster<Kafka>, round: usize) -> Vec<(String, Value)> {
    let mut sent = Vec::new();
    for number in 0..9 {
        let (key, message) = (key_of(NODES[number / 3], 3), (10 * round + number) as i64);
        sent.push((submit(cluster, NODES[number % 3], &key, message), key, message));
    }
    cluster.advance(QUIESCENCE);
    let acknowledged = sent.into_iter().filter_map(|(ticket, key, message)| {
        let reply: Value = serde_json::from_str(&cluster.answer(ticket)?.ok()?).expect("JSON");
        Some((key, json!([reply["offset"], message])))
    });
    acknowledged.collect()
}

#[test]
fn messages_keep_their_offsets_when_nodes_are_restored_from_different_moments() {
    for seed in 0..54 {
        let mut cluster = with_settings(3, seed as u64, [&[][..], &[("batch-bytes", "1")]][seed % 2]);
        cluster.set_jitter(Duration::from_millis(100));
        cluster.set_duplication(0.2);
        let (mut acknowledged, mut backups) = (Vec::new(), vec![NODES.map(|_| Backup::new())]);
        for round in 0..2 {
            acknowledged.extend(send_round(&mut cluster, round));
            backups.push(NODES.map(|node| back_up(&cluster, node)));
        }
        // One node keeps its disk. The other two are restored twice from the same backups.
        let (first, second) = (seed % 3, (seed + 1) % 3);
        let old =
            [(NODES[first], &backups[seed / 3 % 3][first]), (NODES[second], &backups[seed / 9 % 3][second])];
        for round in 2..4 {
            restore(&mut cluster, &old);
            acknowledged.extend(send_round(&mut cluster, round));
        }
        let last = send_round(&mut cluster, 4);
        assert_eq!(last.len(), 9, "seed {seed}");
        for (key, entry) in acknowledged.into_iter().chain(last) {
            for node in NODES {
                let log = poll(&mut cluster, node, &key, 0);
                let found: Vec<_> =
                    log.as_array().expect("a log").iter().filter(|other| other[1] == entry[1]).collect();
                assert_eq!(found, [&entry], "seed {seed}, {node}");
            }
        }
    }
}

#[test]
fn an_owner_that_has_lost_data_waits_for_every_peer_but_an_intact_one_does_not() {
    let (mut cluster, key) = (cluster(3, 1), key_of("n1", 3));
    send(&mut cluster, "n1", &key, 7);
    commit(&mut cluster, "n1", &key, 0);
    cluster.advance(SECOND);
    cluster.kill("n2");
    cluster.restart("n1");
    assert_eq!(send(&mut cluster, "n1", &key, 8), 1);
    cluster.advance(SECOND);
    cluster.kill("n3");
    cluster.wipe("n1");
    cluster.restart("n2");
    for _ in 0..2 {
        cluster.restart("n1");
        assert!(refusal(&mut cluster, "n1", &key).contains("make sure that n3 is up"));
    }
    cluster.restart("n3");
    cluster.advance(SECOND);
    assert_eq!(send(&mut cluster, "n2", &key, 9), 2);
    assert_everywhere(&mut cluster, &key, json!([[0, 7], [1, 8], [2, 9]]));
    assert_eq!(committed(&mut cluster, "n1", &key), Some(0));
}

#[test]
fn an_offset_that_an_isolated_owner_reuses_blocks_its_log_and_erases_nothing() {
    let (mut cluster, key) = (cluster(3, 1), key_of("n1", 3));
    cluster.advance(SECOND);
    let backup = back_up(&cluster, "n1");
    send(&mut cluster, "n1", &key, 7);
    cluster.advance(SECOND);
    cluster.partition(&[&["n1"], &["n2", "n3"]]);
    restore(&mut cluster, &[("n1", &backup)]);
    assert_eq!([8, 9].map(|message| send(&mut cluster, "n1", &key, message)), [0, 1]);
    cluster.restart("n1");
    cluster.heal();
    cluster.advance(QUIESCENCE);
    for node in NODES {
        cluster.restart(node);
        assert!(refusal(&mut cluster, node, &key).contains("differs from another node's copy"));
    }
    assert_eq!(poll(&mut cluster, "n1", &key, 0), json!([[0, 8], [1, 9]]));
    assert_eq!(poll(&mut cluster, "n2", &key, 0), json!([[0, 7]]));
    restore(&mut cluster, &[("n1", &Backup::new())]);
    cluster.advance(SECOND);
    assert_eq!(send(&mut cluster, "n2", &key, 10), 1);
    assert_everywhere(&mut cluster, &key, json!([[0, 7], [1, 10]]));
}

#[test]
fn a_crash_during_the_handshake_is_not_mistaken_for_a_restore() {
    let incarnation = |cluster: &Cluster<Kafka>| cluster.node("n1").state().broker.exchange.incarnation();
    for seed in 0..200 {
        let mut cluster = with_settings(2, seed, &[]);
        cluster.set_jitter(Duration::from_millis(100));
        cluster.advance(SECOND);
        let before = incarnation(&cluster);
        cluster.restart("n1");
        cluster.restart("n2");
        submit(&mut cluster, "n1", &key_of("n2", 2), 1);
        cluster.advance(Duration::from_millis(3 * seed));
        cluster.restart("n1");
        cluster.advance(QUIESCENCE);
        assert_eq!(incarnation(&cluster), before, "seed {seed}");
    }
}

#[test]
fn an_emptied_owner_that_hears_of_its_loss_but_cannot_reply_assigns_no_offset() {
    let (mut cluster, key) = (cluster(3, 1), key_of("n1", 3));
    send(&mut cluster, "n1", &key, 7);
    cluster.advance(SECOND);
    cluster.cut("n1", "n2");
    cluster.cut("n1", "n3");
    cluster.wipe("n1");
    cluster.restart("n1");
    send(&mut cluster, "n2", &key_of("n2", 3), 1);
    assert!(refusal(&mut cluster, "n1", &key).contains("recovering its data"));
    cluster.heal();
    cluster.advance(QUIESCENCE);
    assert_eq!(send(&mut cluster, "n1", &key, 8), 1);
}

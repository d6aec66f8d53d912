//! A replicated node never continues on a stream that has lost entries, or could lose some.

use std::fs;
use std::process::Command;

use glomers_test_support::process::{Process, eventually};
use glomers_test_support::tools::with_nats;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Hosts, STREAM, Site, assert_fails, run};

fn sell(site: &Site, id: u64) {
    assert_eq!(site.insist(json!({"type": "sell", "id": id}))["type"], "done");
}

/// Checks that all processes report the loss, and that no old or new machine serves.
fn assert_stopped(site: &Site, processes: [Process; 2], loss: &str) {
    let mut processes = processes;
    processes.iter_mut().for_each(|process| process.expect_logged(loss));
    assert_eq!(site.client.call("n1", json!({"type": "audit"})), Value::Null);
    assert_fails(&mut site.servers.host(&["cluster", "status"]), loss);
    assert_fails(&mut site.replicated(7), "acknowledged writes may be lost");
    assert_fails(&mut site.transfer("export", 8), "acknowledged writes may be lost");
    drop(processes);
    assert_fails(&mut site.replicated(0), loss);
}

#[test]
#[ignore = "suite: replication"]
fn a_deleted_or_shortened_stream_stops_the_node_until_an_import() {
    type Damage = fn(&Site, Value) -> Value;
    let damages: [(&str, Damage); 4] = [
        ("no longer exists", |site, _| site.stream("DELETE", json!({}))),
        ("was purged", |site, _| site.stream("PURGE", json!({}))),
        ("lacks its first entries", |site, _| site.stream("PURGE", json!({"keep": 1}))),
        ("has gone backwards", |site, config| {
            site.stream("DELETE", json!({}));
            site.stream("CREATE", config)
        }),
    ];
    with_nats(|program| {
        for (loss, damage) in damages {
            let site = Site::with_one_server(program.clone());
            let processes = [site.start(0, "serving"), site.start(1, "standing by")];
            sell(&site, 1);
            assert!(run(&mut site.transfer("export", 9)).0);
            assert_eq!(damage(&site, site.stream("INFO", json!({}))["config"].take())["error"], Value::Null);
            assert_stopped(&site, processes, loss);

            site.stream("DELETE", json!({}));
            assert!(run(&mut site.transfer("import", 9)).0);
            let _process = site.start(0, "serving");
            assert_eq!(site.sales(), [1]);
        }
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_restored_server_is_noticed_even_after_its_log_has_grown_again() {
    with_nats(|program| {
        let mut site = Site::with_one_server(program);
        let first = site.start(0, "serving");
        sell(&site, 1);
        let (store, backup) = (site.servers.folder(0), site.data(9));
        first.signal(Signal::STOP);
        assert!(run(Command::new("cp").arg("-R").args([&store, &backup])).0);
        first.signal(Signal::CONT);
        sell(&site, 2);
        drop((first, site.servers.take(0)));
        site.servers.wipe(0);
        fs::rename(backup, store).unwrap();
        site.servers.run(0);
        assert_fails(&mut site.replicated(0), "has gone backwards");

        // A new machine cannot know of the loss.
        let second = site.start(1, "serving");
        (10..30).for_each(|id| sell(&site, id));
        drop(second);
        assert_fails(&mut site.replicated(0), "has gone backwards");
        fs::remove_file(site.data(0).join("glomers/n1/disk.replicated")).unwrap();
        let _first = site.start(0, "serving");
        assert_eq!(site.sales()[..2], [1, 10]);
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_stream_that_another_machine_has_created_again_is_refused() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        drop(site.start(0, "serving"));
        assert_fails(&mut site.plain(2), "this node is replicated");
        site.stream("DELETE", json!({}));
        drop(site.start(1, "serving"));
        assert_fails(&mut site.replicated(0), "was replaced");
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_setting_that_drops_entries_and_a_foreign_entry_stop_the_node() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        let mut process = site.start(0, "serving");
        sell(&site, 1);
        site.configure("max_age", json!(3_600_000_000_000_u64));
        process.expect_logged("cannot be used, because it has max_age");
        site.configure("max_age", json!(0));
        assert_eq!(site.sales(), [1]);
        site.client.publish("glomers.host.disk.n1.x", &json!({}));
        process.expect_logged("damaged or foreign entry");
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_full_stream_stops_the_replies_in_bounded_memory_and_loses_nothing() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        let config = json!({
            "name": STREAM, "subjects": ["glomers.host.disk.n1.*"], "allow_direct": true, "discard": "new", "max_bytes": 2 << 20,
        });
        assert_eq!(site.stream("CREATE", config)["error"], Value::Null);
        let (mut process, mut standby) = (site.start(0, "serving"), site.start(1, "standing by"));
        // A stream with a limit is trimmed early enough.
        for byte in 0..50 {
            assert_eq!(
                site.insist(json!({"type": "fill", "keys": 1, "bytes": 200_000, "byte": byte}))["type"],
                "done"
            );
        }
        sell(&site, 1);
        let before = process.peak_memory();
        for first in 0..300 {
            site.client.publish(
                "glomers.n1",
                &json!({"type": "fill", "first": first, "keys": 1, "bytes": 3 << 20, "byte": 1}),
            );
        }
        assert_eq!(site.client.call("n1", json!({"type": "version"})), Value::Null);
        eventually("the problem", || {
            run(&mut site.servers.host(&["cluster", "status"])).1.contains("maximum bytes exceeded")
        });
        assert!(process.peak_memory() < before + (100 << 20));
        process.expect_logged("it is full; raise");
        standby.expect_logged("it is full; raise");
        assert!(!standby.logged().contains("active with"));
        drop(process);
        site.configure("max_bytes", json!(-1));
        let audit = site.insist(json!({"type": "audit"}));
        assert_eq!((&audit["sales"], &audit["fills"]), (&json!([1]), &json!([49])));
    });
}

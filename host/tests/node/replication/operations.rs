//! What an operator does with a replicated node: status, backups, migration and new versions.

use std::fs;
use std::net::TcpListener;

use glomers_test_support::http::get;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::tools::with_nats;
use rustix::process::Signal;
use serde_json::json;

use super::links::{Link, Rule};
use super::load::Load;
use super::{Hosts, Site, assert_fails, run, version};

fn status(site: &Site) -> (bool, String) {
    run(&mut site.servers.host(&["cluster", "status"]))
}

#[test]
#[ignore = "suite: replication"]
fn the_status_and_the_metrics_show_each_role() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        let first = site.start(0, "serving");
        let (is_healthy, text) = status(&site);
        assert!(is_healthy && text.contains("warning: n1 has no standby"), "{text}");

        let http = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let mut second = Process::start(site.replicated(1).args(["--http", &http]));
        second.expect_logged("standing by");
        let (is_healthy, text) = status(&site);
        let roles = Vec::from_iter(text.lines().filter_map(|row| row.split_whitespace().nth(1)));
        assert!(is_healthy && roles == ["role", "active", "standby"], "{text}");
        let metrics = || get(&format!("http://{http}/metrics"));
        assert!(metrics().contains(r#"glomers_replica_lag_seconds{role="standby"} "#), "{}", metrics());
        assert!(get(&format!("http://{http}/healthz")).contains(" 200 "));

        first.signal(Signal::STOP);
        second.expect_logged("serving");
        assert!(metrics().contains(r#"glomers_replica{role="active"} 1"#) && !metrics().contains("standby"));
        second.signal(Signal::STOP);
        first.signal(Signal::CONT);
        eventually("a second takeover", || first.logged().matches("serving").count() == 2);
        second.signal(Signal::CONT);
        second.expect_logged("no longer active");
        eventually("the port of the deposed process", || {
            metrics().contains(r#"glomers_replica{role="standby"} 1"#)
        });
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_deposed_process_calls_no_service() {
    with_nats(|program| {
        let (site, link) = (Site::with_one_server(program), Link::default());
        let port = link.proxy(site.servers.urls()[0].rsplit(':').next().unwrap().parse().unwrap());
        let mut first =
            Process::start(site.replicated(0).env("NATS_URL", format!("nats://127.0.0.1:{port}")));
        first.expect_logged("serving");
        let increment = || site.insist(json!({"type": "increment"}))["value"].take();
        assert_eq!(increment(), 1);
        link.set(Rule::DropJetStream);
        let _second = site.start(1, "serving");
        assert_eq!(increment(), 2);
        let (is_healthy, text) = status(&site);
        assert!(text.contains("deposed"), "{is_healthy}: {text}");
        link.set(Rule::Pass);
        first.expect_logged("standing by");
        assert_eq!(increment(), 3);
    });
}

#[test]
#[ignore = "suite: replication"]
fn an_export_under_load_has_every_earlier_write_and_an_import_keeps_them() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        let process = site.start(0, "serving");
        let load = Load::start(&site.servers.urls(), 1, true);
        let fill = |byte: u8| json!({"type": "fill", "keys": 5, "bytes": 400_000, "byte": byte});
        let mut backups = Vec::new();
        for machine in 1..6 {
            load.await_replies(20);
            let sold = load.sold();
            (0..20).for_each(|byte| site.client.publish("glomers.n1", &fill(byte)));
            let (has_succeeded, text) = run(&mut site.transfer("export", machine));
            assert!(has_succeeded && text.starts_with("exported "), "{text}");
            backups.push((machine, sold));
        }
        assert_fails(&mut site.transfer("export", 1), "already holds the data of a node");
        assert_fails(&mut site.transfer("import", 1), "an import fills only an absent one");
        eventually("a short log", || {
            site.stream("INFO", json!({}))["state"]["bytes"].as_u64() < Some(12 << 20)
        });
        drop(process);
        for (machine, sold) in backups {
            site.stream("DELETE", json!({}));
            let mut process = Process::start(&mut site.plain(machine));
            process.expect_logged("serving");
            assert_fails(&mut site.transfer("import", machine), "running without --replicated");
            let sales = site.sales();
            assert!(!sold.is_empty() && sold.iter().all(|id| sales.contains(id)));
            drop(process);
            assert!(run(&mut site.transfer("import", machine)).0);
            let _process = site.start(0, "serving");
            let imported = site.sales();
            assert!(sales.iter().all(|id| imported.contains(id)));
            assert!(site.insist(json!({"type": "audit"}))["fills"][1].is_null());
        }
    });
}

#[test]
#[ignore = "suite: replication"]
fn the_commands_of_the_manual_work() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        site.install(0, &version('A'));
        let lines = include_str!("../../../docs/replication.md")
            .lines()
            .filter_map(|it| it.strip_prefix("    host "));
        let [mut serve, mut export, mut import] = <[_; 3]>::try_from(Vec::from_iter(lines.map(|line| {
            let line = line.replace(" /", " ./").replace("seats.wasm", "0.wasm");
            let mut command = site.servers.host(&Vec::from_iter(line.split(' ')));
            command.current_dir(site.servers.data());
            command
        })))
        .unwrap();
        let mut process = Process::start(&mut serve);
        process.expect_logged("serving");
        assert_eq!(site.client.call("seats", json!({"type": "sell", "id": 1}))["type"], "done");
        assert!(run(&mut export).0);
        drop(process);
        assert_eq!(
            site.client.request("$JS.API.STREAM.DELETE.DISK_glomers+seats", &json!({}))["success"],
            true
        );
        assert!(run(&mut import).0);
        let mut process = Process::start(&mut serve);
        process.expect_logged("serving");
        assert_eq!(site.client.call("seats", json!({"type": "audit"}))["sales"], json!([1]));
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_local_disk_and_a_replicated_one_are_never_confused() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        assert_fails(&mut site.transfer("export", 0), "there is no stream");
        assert_fails(&mut site.transfer("import", 0), "holds no disk");
        let mut plain = Process::start(&mut site.plain(0));
        site.insist(json!({"type": "sell", "id": 1}));
        assert_fails(&mut site.replicated(1), "running without --replicated");
        plain.expect_logged("is new and empty");
        drop(plain);
        assert_fails(&mut site.replicated(0), "holds a local disk");
        assert!(run(&mut site.transfer("import", 0)).0);

        let other_nodes = ["--nodes", "n1,n2"];
        let mut changed = site.servers.host(&["serve", "--node", "n1", "--replicated", "--plugin"]);
        changed.arg(site.file(1)).arg("--data").arg(site.data(1)).args(other_nodes);
        assert_fails(&mut changed, "was written with --nodes n1, not n1,n2");
        let process = site.start(1, "serving");
        assert_eq!(site.sales(), [1]);
        assert_fails(&mut site.plain(2), "already running in another process");
        drop(process);
        assert_fails(&mut site.plain(1), "belongs to a replicated node");
    });
}

#[test]
#[ignore = "suite: replication"]
fn no_machine_revives_a_version_that_was_rolled_back() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        let [first, second] = [site.start(0, "serving"), site.start(1, "standing by")];
        let upgrade = || site.servers.host(&["cluster", "upgrade", "--watch-for", "0s"]);
        site.install(0, &version('C'));
        assert_fails(&mut upgrade(), "different plugin files");
        site.install(1, &version('C'));
        assert!(run(&mut upgrade()).0);
        assert_eq!(site.letter(), "C");
        site.insist(json!({"type": "crash"}));
        assert_eq!(site.letter(), "A");
        eventually("the standby's copy", || {
            fs::read_dir(site.data(1).join("glomers/n1")).unwrap().count() == 2
        });
        drop((first, second));

        site.install(2, &version('C'));
        assert_fails(&mut site.replicated(2), "crashed and was rolled back");
        for machine in [1, 0] {
            let _process = site.start(machine, "serving");
            assert_eq!(site.letter(), "A");
            assert_fails(&mut upgrade(), "this file crashed and was rolled back");
        }
        site.install(2, &version('B'));
        let _process = site.start(2, "serving");
        assert_eq!(site.letter(), "B");
    });
}

#[test]
#[ignore = "suite: replication"]
fn a_version_that_cannot_read_the_disk_resigns_and_exits() {
    with_nats(|program| {
        let site = Site::with_one_server(program);
        site.install(0, &version('F'));
        let first = site.start(0, "serving");
        site.insist(json!({"type": "sell", "id": 1}));
        let second = site.start(1, "but the node runs");
        first.signal(Signal::TERM);
        assert!(first.wait().status.success());
        let ended = second.wait();
        assert!(
            !ended.status.success() && ended.stderr.contains("does not read format 2"),
            "{}",
            ended.stderr
        );
        let first = site.start(0, "serving");
        assert!(!first.logged().contains("standing by"), "{}", first.logged());
        assert_eq!(site.sales(), [1]);
    });
}

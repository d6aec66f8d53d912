//! The same plugins on a real engine: `host serve` processes over NATS servers.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use glomers_test_support::plugins::plugins;
use glomers_test_support::process::{PATIENCE, Process};
use glomers_test_support::runs::{Finished, test, test_with};
use glomers_test_support::servers::{PASSWORD, Servers, USER};
use glomers_test_support::{host_executable, tools};
use rustix::process::Signal;

fn scenario(name: &str, words: &[&str]) -> Finished {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios").join(name);
    test_with(&[&["--on", "nats", "--schedule", file.to_str().unwrap()], words].concat())
}

#[test]
#[ignore = "suite: nats"]
fn a_plugin_survives_kills_of_nodes_and_of_its_server() {
    tools::with_nats(|_| {
        let run = test(
            "-w broadcast --plugin broadcast --on nats --node-count 3 --rate 20 --time-limit 6 \
         --nemesis kill,kill-server --nemesis-interval 1 --seed 3",
        );
        assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
        let results = run.results();
        assert!(results["net"]["servers"]["send-count"].as_u64().unwrap() > 0, "{results}");
        assert!(run.file("history.jsonl").contains("kill-server"));
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_node_that_is_cut_off_reads_what_is_no_longer_true_from_lww_kv_and_nothing_from_lin_kv() {
    tools::with_nats(|_| {
        let stale = scenario("nats-cut-off.json", &["--nats-servers", "3", "--set", "store=lww-kv"]);
        assert_eq!(stale.status(), 1, "{}{}", stale.stdout(), stale.stderr());
        assert!(stale.stdout().contains("but key 0 could only be "), "{}", stale.stdout());
        assert!(!stale.stdout().contains("no node sent a message"), "{}", stale.stdout());
        let current = scenario("nats-cut-off.json", &["--nats-servers", "3"]);
        assert_eq!(current.status(), 0, "{}{}", current.stdout(), current.stderr());
    });
}

#[test]
#[ignore = "suite: nats"]
fn a_run_that_is_interrupted_leaves_nothing_on_the_servers_of_others() {
    tools::with_nats(|program| {
        let (server, store) = (Servers::start(program, 1), tempfile::tempdir().unwrap());
        let url = server.urls()[0].replace("nats://", &format!("nats://{USER}:{PASSWORD}@"));
        let words = "test -w g-counter --plugin g-counter --on nats --node-count 1 --time-limit 600 --nats";
        let mut command = Command::new(host_executable());
        command
            .args(words.split(' '))
            .arg(url)
            .arg("--store")
            .arg(store.path())
            .env("GLOMERS_PLUGINS", plugins());
        let run = Process::start(&mut command);
        let began = Instant::now();
        while server.buckets(0) == 0 {
            assert!(began.elapsed() < PATIENCE, "{}", run.logged());
            thread::sleep(Duration::from_millis(10));
        }
        run.signal(Signal::INT);
        assert_eq!(run.wait().status.code(), Some(130));
        assert_eq!(server.buckets(0), 0);
    });
}

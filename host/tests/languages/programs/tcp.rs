//! What programs meet on a real machine: short reads, timeouts, half-open connections and the stubs of their packages.

use glomers_test_support::tools::with_language;

use super::{Session, source};

const FLAGS: &str = "-w echo --node-count 2";

fn test(session: &Session, status: i32, design: &str, flags: &str) -> String {
    let words = format!("test {FLAGS} --seed 1 --no-report --env DESIGN={design} {flags} --program {{}}");
    session.expect(status, &words, &source("tcp"))
}

/// Runs 300 s with one fault from the first second on.
fn with_fault(session: &Session, status: i32, flags: &str, fault: &str) -> String {
    let scenario = format!(
        r#"{{"test": "{FLAGS} --time-limit 300 {flags}", "schedule": [{{"at": 1, {fault}}},
            {{"at": 2, "node": "n1", "f": "echo", "value": "a"}}, {{"at": 3, "node": "n1", "f": "echo", "value": "b"}},
            {{"at": 299, "node": "n1", "f": "echo", "value": "c"}}]}}"#
    );
    session.write("scenario.json", &scenario);
    session.expect(status, "test --schedule scenario.json --no-report --program {}", &source("tcp"))
}

#[test]
#[ignore = "suite: go-servers"]
fn only_a_program_that_takes_a_read_for_a_message_fails() {
    with_language("go", |_| {
        let session = Session::new();
        for (design, size, status) in [("read-full", 5000, 0), ("one-read", 1000, 0), ("one-read", 5000, 1)] {
            let flags = format!("--time-limit 10 --env SIZE={size}");
            assert_eq!(test(&session, status, design, &flags).contains("a read was short"), status == 1);
        }
        let journal = session.latest("journal.jsonl");
        session.expect(1, "test --schedule store/latest/schedule.json --no-report", session.path());
        assert!(session.latest("journal.jsonl") == journal);
        let paused = "--time-limit 10 --rate 30 --env SIZE=100 --nemesis pause --nemesis-interval 0.5";
        assert!(test(&session, 1, "one-read", paused).contains("frames shared a read"));
        test(&session, 0, "read-full", paused);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn keepalive_and_a_dial_time_out_and_a_restart_leaves_a_connection_half_open() {
    with_language("go", |_| {
        let on_n0 =
            |fault: &str, until: u32| format!(r#""fault": "{fault}", "nodes": ["n0"], "until": {until}"#);
        let dial = "after 2m7s: dial tcp 10.0.0.1:7000: connect: connection timed out";
        for (design, fault, expected) in [
            ("default", on_n0("kill", 290), &["after 2m30s: read: connection timed out", dial][..]),
            ("quick-keepalive", on_n0("pause", 10), &["after 5s: read: connection timed out"]),
            ("quick-keepalive", on_n0("pause", 4), &[]),
            ("default", on_n0("kill", 2), &["after 15s: read: connection reset by peer"]),
            ("no-keepalive", on_n0("kill", 2), &[]),
        ] {
            let session = Session::new();
            with_fault(&session, 0, &format!("--env DESIGN={design}"), &fault);
            let log = session.latest("node-logs/n1.log");
            let lines: Vec<_> = log.lines().filter_map(|line| Some(&line[line.find("after ")?..])).collect();
            assert_eq!(lines, expected, "{design}, {fault}");
            assert!(!session.latest("journal.jsonl").contains("tcp/data"), "probes are no messages");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_disk_and_the_processor_are_slow_only_under_load() {
    with_language("go", |_| {
        // This program is no server, so its processor is fast only once it has used the network.
        for (slowness, is_first_fast) in
            [("--sync-latency 40", true), ("--sync-latency 1 --scheduling-jitter 200", false)]
        {
            let session = Session::new();
            test(&session, 0, "sync", &format!("--time-limit 2 {slowness} --liveness"));
            let log = session.latest("node-logs/n0.log");
            let times: Vec<_> =
                log.lines().filter_map(|line| Some(line.split_once("synced in ")?.1)).collect();
            assert_eq!([times[0] == "0s", times[times.len() - 1] == "0s"], [is_first_fast, true], "{log}");
            assert!(times.iter().any(|time| *time != "0s"), "{log}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_failure_after_the_stub_of_a_package_has_no_verdict_unless_the_stub_was_harmless() {
    with_language("go", |_| {
        for (design, status, expected) in [
            ("fatal-stub", 255, "a feature that WASI lacks"),
            ("silent-stub", 255, "does not provide on WebAssembly"),
            ("mapping-stub", 255, "used a memory mapping"),
            ("harmless-stub", 1, "a bug"),
        ] {
            let text = test(&Session::new(), status, design, "--time-limit 3");
            assert!(text.contains(expected), "{design}: {text}");
        }
    });
}

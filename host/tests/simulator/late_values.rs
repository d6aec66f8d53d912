//! With `--liveness`, a value that arrives after the final reads is late. One that never arrives is lost.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::runs::{Finished, test, test_with};

fn run(flags: &str, status: i32) -> Finished {
    let run = test(&format!("--node-count 3 --time-limit 3 --rate 20 --seed 1 --no-report {flags}"));
    assert_eq!(run.status(), status, "{flags}\n{}{}", run.stdout(), run.stderr());
    run
}

fn is_late(run: &Finished) -> bool {
    run.results()["warnings"].as_array().unwrap().iter().any(|warning| warning["which"] == "convergence")
}

#[test]
fn slow_replication_fails_only_without_the_liveness_check() {
    for (workload, plugin) in [
        ("broadcast", "broadcast"),
        ("g-set --awkward-values", "g-set"),
        ("g-counter", "g-counter-crdt"),
        ("pn-counter", "pn-counter"),
        ("g-set-workload", "g-set"),
        ("or-set", "or-set"),
    ] {
        let slow = format!("-w {workload} --plugin {plugin} --set interval-ms=30000");
        run(&slow, 1);
        assert!(!is_late(&run(&format!("{slow} --liveness --recovery-time 2s"), 1)), "{slow}");
        for mode in ["all --strict", "majority"] {
            assert!(is_late(&run(&format!("{slow} --liveness={mode}"), 0)), "{slow}");
        }
        assert!(!is_late(&run(&format!("-w {workload} --plugin {plugin} --liveness"), 0)), "{plugin}");
    }
}

#[test]
fn a_lost_value_has_the_same_history_and_finding_with_the_liveness_check() {
    for flags in [
        "-w g-set --plugin g-set --node-count 1 --nemesis wipe --nemesis-interval 0.5",
        "-w pn-counter --plugin pn-counter --node-count 1 --nemesis wipe --nemesis-interval 0.5",
        "-w g-set-workload --plugin g-set --set interval-ms=3600000",
        "-w or-set --plugin crooked --set design=in-memory",
    ] {
        let (plain, patient) = (run(flags, 1), run(&format!("{flags} --liveness"), 1));
        assert_eq!(plain.file("history.jsonl"), patient.file("history.jsonl"), "{flags}");
        assert_eq!(plain.results()["violations"][0]["text"], patient.results()["violations"][0]["text"]);
    }
}

#[test]
fn a_late_run_replays_and_its_history_is_valid_by_itself() {
    let late = run("-w pn-counter --plugin pn-counter --set interval-ms=30000 --liveness", 0);
    let directory = tempfile::tempdir().unwrap();
    let [schedule, history] = ["schedule.json", "history.jsonl"].map(|name| {
        let path = directory.path().join(name);
        std::fs::write(&path, late.file(name)).unwrap();
        path
    });
    let entries: serde_json::Value = serde_json::from_str(&late.file("schedule.json")).unwrap();
    let mut operations =
        entries["schedule"].as_array().unwrap().iter().filter(|entry| entry["f"].is_string());
    assert!(operations.all(|entry| entry["at"].as_f64().unwrap() <= 3.0), "a final read is in the schedule");
    let replay = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
    assert_eq!(replay.file("history.jsonl"), late.file("history.jsonl"));
    let check =
        Command::new(host_executable()).args(["check", "-w", "pn-counter"]).arg(history).output().unwrap();
    assert!(check.status.success(), "{check:?}");
}

#[test]
fn shrinking_does_not_turn_a_lost_value_into_a_late_one() {
    let directory = tempfile::tempdir().unwrap();
    let host = |words: &str| {
        let output = Command::new(host_executable()).args(words.split(' ')).current_dir(&directory).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    let original = host(
        "test -w g-set --plugin g-set --set interval-ms=30000 --node-count 2 --time-limit 2 --rate 10 \
         --nemesis wipe --nemesis-interval 0.5 --liveness --recovery-time 100s --seed 1 --no-report",
    );
    assert!(original.contains("Lost element"), "{original}");
    let shrunk = host("shrink store/latest");
    let replay = host("test --schedule store/latest/schedule.json --liveness --no-report");
    assert!(replay.contains("lost-element, as expected"), "{shrunk}{replay}");
}

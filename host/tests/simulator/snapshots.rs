//! The main terminal outputs, word for word. In the files of `snapshots/`, `[..]` stands for a wall time or a path. After a
//! deliberate change, `SNAPSHOTS=overwrite cargo test --test simulator snapshots` updates them; review the difference.

use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use snapbox::{Data, assert_data_eq};
use tempfile::TempDir;

/// A register that sometimes returns an old value.
const STALE: &str =
    "-w lin-kv --plugin saboteur --set fault=stale --node-count 1 --concurrency 4 --rate 100 --time-limit 2";

/// A directory in which commands run one after the other.
struct Terminal(TempDir);

impl Terminal {
    fn new() -> Terminal {
        Terminal(tempfile::tempdir().unwrap())
    }

    fn run(&self, words: &str, status: i32) -> String {
        let output = Command::new(host_executable())
            .args(words.split_whitespace())
            .env("GLOMERS_PLUGINS", plugins())
            .current_dir(&self.0)
            .output()
            .unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(status), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
        stdout
    }

    #[track_caller]
    fn expect(&self, snapshot: &str, words: &str, status: i32) {
        let stdout = self.run(words, status);
        let is_too_long = |line: &&str| line.chars().count() > 240 && !line.contains("replay");
        assert_eq!(stdout.lines().find(is_too_long), None);
        let file =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/simulator/snapshots/{snapshot}.txt"));
        assert_data_eq!(stdout, Data::read_from(&file, None));
    }
}

#[test]
fn a_passing_verdict() {
    Terminal::new().expect(
        "valid",
        "test -w broadcast --plugin broadcast --node-count 3 --time-limit 2 --seed 1",
        0,
    );
}

#[test]
fn a_failure_from_its_verdict_to_its_counterexample() {
    let terminal = Terminal::new();
    terminal.expect("invalid", &format!("test {STALE} --seed 1"), 1);
    terminal.expect("check", "check store/latest", 1);
    terminal.expect("shrink", "shrink store/latest --budget 1h", 0);
    terminal.expect("trace", "report store/latest --trace", 0);
    // The shrunk run expects its anomaly, and has no other finding.
    terminal.expect("shrunk", "check store/latest", 1);
    let results = std::fs::read_to_string(terminal.0.path().join("store/latest/results.json")).unwrap();
    assert!(!results.contains("no-success"), "{results}");
    terminal.expect("why", "why store/latest --budget 1h", 0);
}

#[test]
fn a_dependency_cycle() {
    let words = "test -w txn-list-append --plugin saboteur --set fault=stale --node-count 1 --rate 20 --time-limit 1 --seed 1";
    Terminal::new().expect("cycle", words, 1);
}

#[test]
fn a_sweep() {
    Terminal::new().expect("sweep", &format!("test {STALE} --seeds 1 --no-shrink"), 1);
}

#[test]
fn a_hunt() {
    Terminal::new().expect(
        "hunt",
        &format!("hunt {STALE} --nemesis pause --jobs 1 --runs 1 --first --for 1h"),
        1,
    );
}

#[test]
fn a_failed_challenge() {
    Terminal::new().expect("challenge", "challenges 3a --plugin saboteur --set fault=lose", 1);
}

#[test]
fn a_scenario_reports_its_violation_and_not_the_operation_that_never_succeeded() {
    let terminal = Terminal::new();
    terminal.run(&format!("test {STALE} --seed 1"), 1);
    terminal.run("shrink store/latest --budget 1h", 0);
    let schedule =
        glomers_report::store::file::read(&terminal.0.path().join("store/latest/schedule.json")).unwrap();
    let mut scenario: serde_json::Value = serde_json::from_slice(&schedule).unwrap();
    // No compare-and-set can succeed on a key that was never written.
    for entry in scenario["schedule"].as_array_mut().unwrap().iter_mut().filter(|entry| entry["f"] == "cas") {
        entry["value"] = serde_json::json!([77, [1, 2]]);
    }
    let mut write = |expect: &str| {
        scenario["expect"] = expect.into();
        std::fs::write(terminal.0.path().join("stale.json"), scenario.to_string()).unwrap();
    };
    write("valid");
    terminal.expect("scenario", "test --schedule stale.json", 1);
    let results = std::fs::read_to_string(terminal.0.path().join("store/latest/results.json")).unwrap();
    let results: serde_json::Value = serde_json::from_str(&results).unwrap();
    assert_eq!(results["stats"]["by-f"]["cas"]["ok-count"], 0);
    assert_eq!(results["violations"].as_array().unwrap().len(), 1, "{results}");
    assert_eq!(results["errors"]["findings"], serde_json::json!([]));
    // A stored scenario that expects the omitted finding is still met.
    write("no-success");
    terminal.run("test --schedule stale.json", 0);
}

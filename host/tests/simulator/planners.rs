//! The faults and nodes that a user asks for appear in the runs of a hunt, whichever planner a run has.

use std::process::Command;

use glomers_simulator::nemesis::{Fault, Requirement, describe};
use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{test, test_with};
use serde_json::Value;

const SUBJECT: &str = "-w unique-ids --plugin unique-ids";

/// In how many of `runs` runs a hunt injects a fault of this family.
fn runs_with(family: &str, flags: &str, runs: u64) -> u64 {
    let folder = tempfile::tempdir().unwrap();
    let words = format!("hunt {SUBJECT} {flags} --runs {runs} --seed 1000 --liveness=off --for 1h --json");
    let output = Command::new(host_executable())
        .args(words.split_whitespace())
        .env("GLOMERS_PLUGINS", plugins())
        .current_dir(&folder)
        .output()
        .unwrap();
    let summary: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{words}: {}", String::from_utf8_lossy(&output.stderr)));
    assert_eq!(summary["runs"], runs, "{words}: {summary}");
    summary["faults"][family].as_u64().unwrap_or_default()
}

#[test]
fn most_runs_of_a_hunt_inject_the_only_requested_fault() {
    let suits_plugins =
        |fault: &Fault| !matches!(describe(*fault).requires, Requirement::Servers | Requirement::Programs);
    for fault in Fault::all().filter(suits_plugins).map(Fault::as_str) {
        let family = if fault == "one-way" { "partition" } else { fault };
        let runs = runs_with(family, &format!("--nemesis {fault}"), 40);
        assert!(runs >= 28, "{fault} in {runs} of 40 runs");
    }
    let runs = runs_with("swap", "--nemesis swap=unique-ids --swap-fresh", 40);
    assert!(runs >= 28, "swap in {runs} of 40 runs");
}

#[test]
fn a_fault_for_programs_is_refused_for_a_plugin() {
    for fault in ["reset", "bit-flip", "truncate"] {
        let run = test(&format!("{SUBJECT} --nemesis {fault}"));
        assert!(run.status() == 254 && run.stderr().contains("--program"), "{fault}: {}", run.stderr());
    }
}

#[test]
fn rounds_inject_a_fault_beside_partitions() {
    let runs = runs_with("skew", "--nemesis partition,skew", 100);
    assert!(runs >= 12, "skew in {runs} of 100 runs");
}

/// `--rate` rules out rounds, so each run has steady faults or ambushes.
#[test]
fn ambushes_inject_the_only_requested_fault() {
    for fault in ["wipe", "corrupt"] {
        let runs = runs_with(fault, &format!("--nemesis {fault} --rate 50 --time-limit 3"), 20);
        assert!(runs >= 18, "{fault} in {runs} of 20 runs");
    }
}

#[test]
fn rounds_with_any_fault_replay_byte_for_byte() {
    for faults in ["skew", "duplicate", "slow-disk", "restore", "skew,corrupt,swap=lin-kv"] {
        for seed in 1000..1002 {
            let flags = format!("--swarm --strategies --nemesis {faults} --seed {seed} --no-report");
            let first = test(&format!("-w lin-kv --plugin lin-kv {flags}"));
            let schedule = first.store.path().join("latest/schedule.json");
            let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
            for file in ["journal.jsonl", "history.jsonl"] {
                assert!(first.file(file) == again.file(file), "{flags}: {file} differs");
            }
        }
    }
}

#[test]
fn every_run_has_the_nodes_that_a_flag_names() {
    let has_node = |flag: &str, node: &str, seed: u64| {
        let flags = format!("{flag} --swarm --strategies --time-limit 1 --seed {seed} --no-report");
        test(&format!("-w lin-kv --plugin lin-kv {flags}"))
            .file("journal.jsonl")
            .contains(&format!("\"{node}\""))
    };
    for (flag, node) in [
        ("--node-plugin n5=lin-kv", "n5"),
        ("--slow-timers n4=2", "n4"),
        ("--invariant nodes.all(n,n.id!='n5'||time>=0.0)", "n5"),
    ] {
        assert!((1000..1004).all(|seed| has_node(flag, node, seed)), "{flag}");
    }
    assert!(!(1000..1004).all(|seed| has_node("--slow-timers n1=2", "n4", seed)), "the size still varies");
}

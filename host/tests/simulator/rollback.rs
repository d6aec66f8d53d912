//! Versions that crash after a swap, and a `save` that crashes, in the simulator.

use std::path::PathBuf;
use std::sync::LazyLock;

use glomers_campaign::subject::plugin::PluginSubject;
use glomers_campaign::trial::load;
use glomers_campaign::trial::scenario::PluginName;
use glomers_campaign::trial::spec::TestSpec;
use glomers_checker::checker::Valid;
use glomers_simulator::random::Seed;
use glomers_simulator::workload::Definition;
use glomers_test_support::runs::{Finished, test};
use glomers_test_support::{host_executable, scratch, unstable};

fn file(letter: char) -> String {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let folder = scratch().join("unstable");
        std::fs::create_dir_all(&folder).unwrap();
        for letter in 'A'..='H' {
            std::fs::write(folder.join(format!("{letter}.wasm")), unstable::version(letter)).unwrap();
        }
        folder
    });
    FOLDER.join(format!("{letter}.wasm")).display().to_string()
}

fn swap(workload: &str, from: char, to: char, more: &str) -> Finished {
    let flags = "--node-count 3 --time-limit 6 --nemesis-interval 1 --rate 20 --seed 1 --no-report";
    test(&format!("-w {workload} --plugin {} --nemesis swap={} {flags} {more}", file(from), file(to)))
}

/// The numbers of runs that the workload's checker does not accept, and of rollbacks. No node may die.
fn sweep(workload: &'static str, successor: char, seeds: u64) -> (usize, usize) {
    let flags = format!(
        "-w {workload} --node-count 3 --time-limit 4 --rate 15 --latency 10 --nemesis-interval 0.7 \
         --nemesis partition,swap={}",
        file(successor)
    );
    let spec: TestSpec = flags.parse().unwrap();
    let plugin = |letter| load::plugin("unstable".as_ref(), &unstable::version(letter)).unwrap();
    let name = PluginName { name: "unstable".to_owned(), hash: None };
    let subject = std::sync::Arc::new(PluginSubject {
        fakes: Vec::new(),
        name,
        plugin: plugin('A'),
        successor: Some(plugin(successor)),
        setup: spec.setup(),
        optimizer: None,
    });
    let trial = spec.trial_on(spec.test(Definition::BuiltIn(workload), Seed(1)).unwrap(), subject).unwrap();
    let (mut failures, mut rollbacks) = (0, 0);
    for seed in 1..=seeds {
        let results = trial.run(Seed(seed), &mut |_| {}).results;
        for crash in &results.nodes.crashes {
            assert!(
                crash.reason.ends_with("the node rolled back to the old one)"),
                "seed {seed}: {}",
                crash.reason
            );
        }
        rollbacks += results.nodes.crashes.len();
        failures += usize::from(results.workload.valid != Valid::True);
    }
    (failures, rollbacks)
}

#[test]
#[ignore = "suite: rust-swaps"]
fn a_thousand_runs_with_rollbacks_lose_no_value_and_repeat_no_id() {
    for workload in ["broadcast", "unique-ids"] {
        let (failures, rollbacks) = sweep(workload, 'B', 500);
        assert_eq!(failures, 0, "{workload}");
        assert!(rollbacks > 1000, "{workload}: only {rollbacks} rollbacks");
    }
}

/// Version C saves the state that it loaded, so the old version resumes from where it stopped.
#[test]
fn the_same_runs_detect_a_stale_rollback() {
    for workload in ["broadcast", "unique-ids"] {
        let (failures, _) = sweep(workload, 'C', 20);
        assert!(failures >= 5, "{workload}: only {failures} of 20 runs fail");
    }
}

#[test]
fn a_crash_that_was_rolled_back_is_a_finding_and_replays() {
    let run = swap("unique-ids", 'A', 'B', "--availability total --check-determinism");
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    assert!(run.stdout().contains("this version is broken"), "{}", run.stdout());
    let results = run.results();
    assert_eq!(
        (&results["workload"]["valid?"], &results["availability"]["valid?"]),
        (&true.into(), &true.into())
    );
    assert!(run.file("results.json").contains("this file crashed and was rolled back"));

    let file = run.store.path().join("replayed.json");
    std::fs::write(&file, run.file("schedule.json")).unwrap();
    let replayed = test(&format!("--schedule {} --no-report", file.display()));
    assert_eq!(replayed.file("history.jsonl"), run.file("history.jsonl"));
}

#[test]
fn a_version_that_crashes_while_it_is_busy_is_rolled_back() {
    let run = swap("unique-ids", 'A', 'D', "--latency 50 --concurrency 3n");
    let results = run.results();
    assert_eq!(results["workload"]["valid?"], true, "{}", run.stdout());
    let crashes = results["nodes"]["crashes"].as_array().unwrap();
    assert!(!crashes.is_empty(), "{}", run.stdout());
    assert!(
        crashes.iter().all(|crash| crash["reason"].as_str().unwrap().contains("rolled back")),
        "{crashes:?}"
    );
}

#[test]
fn a_degraded_node_that_keeps_crashing_ends_the_run_with_only_that_finding() {
    let flags = "--time-limit 20 --latency 50 --availability total";
    let run = swap("broadcast", 'A', 'G', &format!("{flags} --check-determinism"));
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    let results = run.results();
    for violation in results["violations"].as_array().unwrap() {
        assert!(violation["text"].as_str().unwrap().contains("this version cannot read"), "{violation}");
    }
    assert_eq!(results["workload"]["valid?"], "unknown");
    assert!(run.stdout().contains("kept crashing"), "{}", run.stdout());
    let file = run.store.path().join("replayed.json");
    std::fs::write(&file, run.file("schedule.json")).unwrap();
    let replayed = test(&format!("--schedule {} --no-report", file.display()));
    assert_eq!(replayed.results()["violations"], results["violations"]);
    assert_eq!(replayed.file("history.jsonl"), run.file("history.jsonl"));
}

#[test]
fn a_crash_is_reported_once_even_if_its_rollback_is_pending_at_the_end() {
    for (seconds, sequel) in
        [(3, "was stopped while it waited to roll back)"), (8, "kept serving, degraded)")]
    {
        let run = swap("unique-ids", 'A', 'H', &format!("--node-count 1 --rate 3 --time-limit {seconds}"));
        assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
        let results = run.results();
        let [crash] = &results["nodes"]["crashes"].as_array().unwrap()[..] else {
            panic!("{}", run.stdout())
        };
        let reason = crash["reason"].as_str().unwrap();
        assert!(reason.contains("cannot handle its own message") && reason.ends_with(sequel), "{reason}");
        let is_frame = |line: &serde_json::Value| line.as_str().unwrap().starts_with("at ");
        assert!(crash["details"].as_array().unwrap().iter().all(is_frame), "{crash}");
    }
}

#[test]
fn a_hunt_finds_and_shrinks_a_version_that_keeps_crashing() {
    let folder = tempfile::tempdir().unwrap();
    let mut hunt = std::process::Command::new(host_executable());
    hunt.args(["hunt", "-w", "broadcast", "--node-count", "3", "--runs", "4", "--seed", "1"]);
    hunt.args(["--plugin", &file('A'), "--nemesis", &format!("swap={}", file('G'))]);
    let output = glomers_test_support::process::output(hunt.current_dir(&folder));
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("this version cannot read"), "{output:?}");
}

#[test]
fn a_save_that_crashes_refuses_the_swap_and_the_test_has_no_verdict() {
    for (from, to, reason) in [
        ('E', 'A', "the running plugin cannot save its state: `save` crashed"),
        ('A', 'E', "the new plugin cannot save the state that it loaded: `save` crashed"),
    ] {
        let run = swap("unique-ids", from, to, "--availability total");
        assert_eq!(run.status(), 2, "{}{}", run.stdout(), run.stderr());
        let results = run.results();
        assert_eq!(
            (&results["workload"]["valid?"], &results["availability"]["valid?"]),
            (&true.into(), &true.into())
        );
        let text = results["unjudged"][0]["text"].as_str().unwrap();
        assert!(text.starts_with("no swap succeeded") && text.contains(reason), "{text}");
    }
    assert_eq!(swap("unique-ids", 'A', 'A', "").status(), 0);
}

#[test]
fn a_hunt_in_which_no_swap_succeeds_does_not_pass() {
    for (successor, status) in [('E', 2), ('A', 0)] {
        let folder = tempfile::tempdir().unwrap();
        let mut hunt = std::process::Command::new(host_executable());
        hunt.args([
            "hunt",
            "-w",
            "unique-ids",
            "--runs",
            "6",
            "--seed",
            "1",
            "--plugin",
            &file('A'),
            "--nemesis",
        ]);
        let output = glomers_test_support::process::output(
            hunt.arg(format!("swap={}", file(successor))).current_dir(&folder),
        );
        assert_eq!(output.status.code(), Some(status), "{output:?}");
    }
}

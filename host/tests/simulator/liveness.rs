//! `--liveness` and `--final-invariant`: a cluster that stays stuck is reported, and one that is only slow is not.

use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::{Value, json};

/// Runs a scenario on three nodes.
fn play(plugin: &str, schedule: Value, flags: &[&str]) -> Finished {
    let scenario = json!({
        "plugin": {"name": plugin},
        "test": format!("-w {plugin} --nodes n1,n2,n3 --concurrency 2n --time-limit 2"),
        "seed": 1,
        "schedule": schedule,
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, scenario.to_string()).unwrap();
    test_with(&[&["--schedule", file.path().to_str().unwrap(), "--no-report"], flags].concat())
}

/// A write to `lin-kv`, followed by a fault.
fn after_a_write(fault: Value) -> Value {
    json!([{"at": 0, "node": "n1", "f": "write", "value": [0, 1]}, fault])
}

fn first_violation(run: &Finished) -> Value {
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    run.results()["violations"][0].clone()
}

fn assert_valid(run: &Finished) {
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
}

#[test]
fn a_cluster_that_never_recovers_fails_only_with_the_flag() {
    let dead =
        after_a_write(json!({"at": 1, "until": 1.1, "fault": "corrupt", "nodes": ["n1", "n2"], "key": 0}));
    let plain = play("lin-kv", dead.clone(), &[]);
    assert_valid(&plain);
    assert!(plain.results().get("liveness").is_none());
    let violation = first_violation(&play("lin-kv", dead, &["--liveness", "--recovery-time", "30s"]));
    assert_eq!(violation["kind"], "no-progress");
    assert_eq!(violation["nodes"].as_array().unwrap().len(), 3, "{violation}");
}

#[test]
fn a_slow_recovery_is_not_a_failure() {
    // With this latency, an election takes several seconds.
    let restart = after_a_write(json!({"at": 1.9, "fault": "kill", "nodes": ["n1", "n2", "n3"]}));
    let slow = ["--liveness", "--latency=400"];
    let patient = play("lin-kv", restart.clone(), &slow);
    assert_eq!(patient.results()["liveness"]["valid?"], true, "{}", patient.stdout());
    let impatient = play("lin-kv", restart, &[&slow[..], &["--recovery-time", "1s"]].concat());
    assert_eq!(first_violation(&impatient)["kind"], "no-progress");
}

#[test]
fn a_majority_must_make_progress_only_when_that_is_asked_for() {
    let all_down = json!({"at": 1, "fault": "kill", "nodes": ["n1", "n2", "n3"]});
    assert_valid(&play("lin-kv", after_a_write(all_down), &["--liveness=majority"]));
    // Here one node owns every log, so some majority cannot append.
    let flags = "-w kafka --plugin kafka --set owners=1 --node-count 3 --time-limit 3 --nemesis kill --nemesis-interval 100 \
                 --recovery-time 20s --seeds 12 --no-shrink --no-report";
    let (all, majority) =
        (test(&format!("{flags} --liveness")), test(&format!("{flags} --liveness=majority")));
    assert!(!all.stdout().contains("no-progress"), "{}", all.stdout());
    assert!(majority.stdout().contains("no-progress: majority"), "{}", majority.stdout());
}

#[test]
fn a_final_invariant_may_be_false_until_the_end() {
    let one_leader = r#"nodes.filter(n, n.state.role == "leader").size() == 1"#;
    let cut = after_a_write(json!({"at": 0.5, "fault": "partition", "isolated": ["n1"]}));
    assert_eq!(
        first_violation(&play("lin-kv", cut.clone(), &["--invariant", one_leader]))["kind"],
        "broken-invariant"
    );
    assert_valid(&play("lin-kv", cut.clone(), &["--final-invariant", one_leader]));
    let never = ["--final-invariant", "nodes.all(n, n.state.term == 0)", "--recovery-time", "5s"];
    assert_eq!(first_violation(&play("lin-kv", cut, &never))["kind"], "broken-invariant");
}

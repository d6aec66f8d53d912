//! The timeline of a counterexample shows every entry of its schedule, and warnings say what the faults left untested.

use glomers_report::recording::Recording;
use glomers_report::story;
use glomers_test_support::runs::{test, test_with};
use serde_json::{Value, json};

/// The timeline of a scenario, from its stored files.
fn timeline(flags: &str, schedule: Value) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({"test": flags, "seed": 1, "schedule": schedule}).to_string()).unwrap();
    let run = test_with(&["--schedule", file.path().to_str().unwrap(), "--no-report"]);
    let recording = Recording::read(&run.store.path().join("latest"));
    story::of(&recording.unwrap_or_else(|error| panic!("{error:#}: {}", run.stderr()))).join("\n")
}

#[test]
fn every_kind_of_entry_has_a_line() {
    let told = timeline(
        "-w lin-kv --plugin lin-kv --nodes n1,n2,n3 --concurrency 2n --time-limit 2 --latency 10 --sync-latency 5 \
         --scheduling-jitter 5 --start-timers",
        json!([
            {"start": "n2", "after-ms": 30},
            {"turn": "n3", "nth": 1, "after-ms": 2.5},
            {"sync": "n1", "nth": 1, "latency-ms": 40},
            {"message": "n1 -> n2", "nth": 1, "latency-ms": 1},
            {"message": "n1 -> n3", "nth": 2, "again-ms": 300},
        ]),
    );
    for line in [
        "before the load, n2 starts 30 ms late",
        "n3 waits 2.5 ms for a processor",
        "a disk sync of n1 takes 40 ms instead of 5 ms",
        "`raft` from n1 to n2 arrives early, at ",
        "`raft` from n1 to n3 arrives twice, the second time at ",
    ] {
        assert_eq!(told.matches(line).count(), 1, "{line}\n{told}");
    }
    assert_eq!(told.matches(r#""payload":{"#).count(), 2, "each message has an excerpt: {told}");
}

#[test]
fn only_a_message_that_the_schedule_delays_is_called_delayed() {
    let flags =
        "-w g-set --plugin g-set --nodes n1,n2 --time-limit 1 --latency 25 --transient-delays=latency";
    let delays = |entry: Option<Value>| {
        let add = json!({"at": 0.1, "node": "n2", "f": "add", "value": 4});
        timeline(flags, [add].into_iter().chain(entry).collect()).matches("delayed").count()
    };
    assert_eq!(delays(None), 0);
    assert_eq!(delays(Some(json!({"link": "n2 -> n1", "always": "slow"}))), 0);
    assert_eq!(delays(Some(json!({"message": "n2 -> n1", "nth": 1, "latency-ms": 200}))), 1);
}

#[test]
fn a_test_warns_unless_a_node_crashes_with_state_and_is_used_again() {
    let warns = |flags: &str| {
        let run =
            test(&format!("-w unique-ids --plugin unique-ids --nemesis kill --seed 2 --no-report {flags}"));
        assert_eq!(run.status(), 0, "{}", run.stdout());
        run.stdout().contains("recovery from crashes is untested")
    };
    assert!(warns("--time-limit 10"));
    assert!(!warns("--time-limit 30 --nemesis-interval 1"));
}

#[test]
fn a_test_warns_if_its_faults_end_before_the_first_operation() {
    let warns = |until: f64| {
        let scenario = json!({
            "test": "-w echo --plugin echo --nodes n1,n2 --nemesis partition --time-limit 3",
            "schedule": [
                {"at": 0, "until": until, "fault": "partition", "isolated": ["n1"]},
                {"at": 1, "node": "n1", "f": "echo", "value": "hello"},
            ],
        });
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, scenario.to_string()).unwrap();
        let run = test_with(&["--schedule", file.path().to_str().unwrap(), "--no-report"]);
        assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
        run.stdout().contains("all faults ended before any node had state")
    };
    assert!(warns(0.5));
    assert!(!warns(2.0));
}

//! `--target`: a run that misses a limit fails and says why, wherever its verdict is shown.

use glomers_test_support::host_executable;
use glomers_test_support::runs::{Finished, test};
use serde_json::{Value, json};

const LOAD: &str = "-w broadcast --node-count 5 --rate 40 --time-limit 3 --latency 100 --seed 1 --no-report";

/// One message and one acknowledgement for each value on each link, without waiting.
const FLOOD: &str = "--plugin broadcast-flood --topology line";

/// A hub that sends batches twice a second.
const BATCHES: &str = "--plugin broadcast --set interval-ms=500";

#[track_caller]
fn assert_prints(run: &Finished, status: i32, parts: &[&str]) {
    let output = run.stdout() + &run.stderr();
    assert_eq!(run.status(), status, "{output}");
    assert_eq!(output.contains("Everything looks good"), status == 0, "{output}");
    for part in parts {
        assert!(output.contains(part), "{part}:\n{output}");
    }
}

#[test]
fn flooding_misses_a_message_target_that_batching_meets() {
    let run = test(&format!("{LOAD} {FLOOD} --target msgs-per-op=2,stable-max-ms=500"));
    let messages = run.results()["net"]["servers"]["msg-count"].as_u64().unwrap();
    let parts = [
        "missed target: msgs-per-op is ",
        &format!("- broadcast: {} (", messages / 2),
        &format!("- broadcast_ok: {} (", messages / 2),
        "4 hops to reach the last node",
        "400 ms in flight",
        "-> n2 ->",
        "No anomalies found, but missed the target msgs-per-op.",
    ];
    assert_prints(&run, 1, &parts);
    assert_prints(&test(&format!("{LOAD} {BATCHES} --target msgs-per-op=2")), 0, &[]);
}

#[test]
fn batching_misses_a_latency_target_that_flooding_meets() {
    let run = test(&format!("{LOAD} {BATCHES} --target stable-max-ms=500"));
    let slowest = &run.results()["workload"]["worst-stale"][0]["element"];
    let value = format!("the slowest value, {slowest}, took ");
    assert_prints(&run, 1, &["missed target: stable-max-ms is ", &value, "2 hops", "-> n0 -> "]);
    assert_prints(&test(&format!("{LOAD} {FLOOD} --target stable-max-ms=500")), 0, &[]);
}

#[test]
fn a_workload_component_gets_the_route_of_its_slowest_value() {
    let load = LOAD.replace("-w broadcast", "--plugin g-set --target stable-max-ms=1");
    let [built_in, component] = ["g-set", "g-set-workload"].map(|workload| {
        let run = test(&format!("-w {workload} {load}"));
        assert_prints(&run, 1, &["the slowest value, ", "- route: "]);
        run.stdout().lines().find(|line| line.contains("- route: ")).map(str::to_owned)
    });
    assert_eq!(built_in, component);
}

#[test]
fn a_long_path_is_summarized() {
    let run = test(&format!("{} {FLOOD} --target stable-median-ms=1", LOAD.replace("count 5", "count 25")));
    assert_prints(&run, 1, &["24 hops", "- route: ", " -> ... -> "]);
    let stdout = run.stdout();
    assert!(stdout.lines().filter(|line| line.starts_with("    ")).count() <= 15, "{stdout}");
}

#[test]
fn the_replay_command_and_the_schedule_keep_the_targets() {
    let first = test(&format!("{LOAD} {FLOOD} --target msgs-per-op=2"));
    let about: Value = serde_json::from_str(&first.file("test.json")).unwrap();
    let (_, flags) = about["replay"].as_str().unwrap().split_once(" test ").unwrap();
    let flags = flags.replace(&format!("--store {}", first.store.path().display()), "");
    let schedule = format!("--no-report --schedule {}/latest/schedule.json", first.store.path().display());
    for flags in [&flags, &schedule] {
        assert_prints(&test(flags), 1, &["missed target: msgs-per-op"]);
    }
    assert_prints(&test(&format!("{schedule} --target msgs-per-op=9")), 0, &[]);
}

#[test]
fn a_kafka_schedule_with_targets_replays_the_same_run() {
    let flags =
        "-w kafka --plugin kafka-lin-kv --node-count 2 --concurrency 2n --rate 50 --time-limit 2 --latency 5";
    let first = test(&format!("{flags} --seed 1 --no-report --target send-max-ms=5"));
    assert_prints(&first, 1, &["send-max-ms is ", "the slowest send began at ", "- cas: "]);
    let again =
        test(&format!("--no-report --schedule {}/latest/schedule.json", first.store.path().display()));
    assert!(again.file("journal.jsonl") == first.file("journal.jsonl"));
}

#[test]
fn json_and_junit_report_the_miss_and_the_run_stays_valid() {
    let run = test(&format!("{LOAD} {FLOOD} --target msgs-per-op=2,read-max-ms=50 --json --junit junit.xml"));
    let results: Value = serde_json::from_str(&run.stdout()).unwrap();
    assert_eq!((run.status(), &results["valid?"], &results), (1, &json!(true), &run.results()));
    let value = &results["net"]["servers"]["msgs-per-op"];
    assert_eq!(
        results["targets"][0],
        json!({"name": "msgs-per-op", "value": value, "below": 2.0, "met?": false})
    );
    assert_eq!(results["targets"][1]["met?"], true);
    let junit = std::fs::read_to_string(run.store.path().join("junit.xml")).unwrap();
    assert!(junit.contains(r#"<failure type="missed""#) && junit.contains("broadcast_ok: "), "{junit}");
    assert!(test(&format!("{LOAD} {FLOOD}")).results().get("targets").is_none());
}

#[test]
fn a_sweep_fails_for_the_seeds_that_miss() {
    let run = test(&format!("{LOAD} {FLOOD} --seeds 2 --target msgs-per-op=2 --junit junit.xml"));
    assert_prints(&run, 1, &["2 of 2 failed", "missed target msgs-per-op: seeds 1, 2", "- broadcast_ok: "]);
    assert!(run.kept("broadcast").iter().all(|results| results["targets"][0]["met?"] == false));
    assert!(std::fs::read_to_string(run.store.path().join("junit.xml")).unwrap().contains(r#"failures="2""#));
    assert_prints(&test(&format!("{LOAD} {BATCHES} --seeds 2 --target msgs-per-op=2")), 0, &["all valid"]);
}

#[test]
fn an_anomaly_matters_more_than_a_target() {
    let run =
        test(&format!("{LOAD} --plugin saboteur --set fault=lose --target stable-max-ms=0.001,slowest-ms=9"));
    assert_prints(&run, 1, &["Analysis invalid!"]);
    assert!(!run.stdout().contains("missed"), "{}", run.stdout());
}

#[test]
fn a_target_that_cannot_be_checked_is_refused() {
    for (target, error) in [
        ("msgs-per-op", "expected METRIC=LIMIT"),
        ("speed=3", "unknown metric `speed`; use msgs-per-op, "),
        ("slowest-ms=1s", "must be a positive number"),
        ("slowest-ms=nan", "must be a positive number"),
        ("stable-max-ms=5", "the echo workload has no stable latencies"),
        ("msgs-per-op=5 --on nats", "cannot count the messages that travel over NATS"),
        ("read-max-ms=5", "the echo workload has no operation `read`; it has echo"),
    ] {
        assert_prints(&test(&format!("-w echo --plugin echo --target {target}")), 254, &[error]);
    }
    let hunt = std::process::Command::new(host_executable())
        .args(["hunt", "-w", "echo", "--plugin", "echo", "--target", "slowest-ms=5"])
        .output()
        .unwrap();
    assert_eq!(hunt.status.code(), Some(254));
    assert!(String::from_utf8_lossy(&hunt.stderr).contains("--target applies only to"));
}

#[test]
fn a_schedule_that_misses_its_target_fails_in_junit_and_against_its_expectation() {
    let first = test(&format!("{LOAD} {FLOOD} --target msgs-per-op=2"));
    let (stored, expecting) =
        (first.store.path().join("latest/schedule.json"), first.store.path().join("valid.json"));
    std::fs::write(&expecting, first.file("schedule.json").replacen('{', r#"{"expect": "valid","#, 1))
        .unwrap();
    for file in [&stored, &expecting] {
        let run = test(&format!("--no-report --junit junit.xml --schedule {}", file.display()));
        assert_prints(&run, 1, &["missed target: msgs-per-op"]);
        assert!(
            std::fs::read_to_string(run.store.path().join("junit.xml"))
                .unwrap()
                .contains(r#"<failure type="missed""#)
        );
    }
    let runs = std::process::Command::new(host_executable()).arg("runs").arg(first.store.path()).output();
    assert!(String::from_utf8_lossy(&runs.unwrap().stdout).contains("valid, but missed msgs-per-op"));
    let library =
        host::Simulation::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../plugins/broadcast-flood.wasm"));
    let error = library.store(first.store.path()).scenarios(stored.to_str().unwrap()).unwrap_err();
    assert!(error.to_string().contains("missed target: msgs-per-op"), "{error}");
}

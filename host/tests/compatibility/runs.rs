//! Stored runs, schedules and corpora can be read, and replay identically with the released plugin binary.

use serde_json::Value;

use super::fixtures::{Fixtures, unpack};

/// Each stored run and its exit status.
const RUNS: [(&str, i32); 3] = [("runs/valid", 0), ("runs/invalid", 1), ("runs/compressed", 0)];

/// Two more runs of the hunt that wrote the corpora.
const HUNT: &str = "hunt -w broadcast --plugin flood --node-count 3 --nemesis wipe --runs 2";

/// The keys of a finding whose values are prose, which may be reworded.
const PROSE: [&str; 3] = ["/text", "/role", "/details/0"];

/// Asserts that `current` has every key and value of `released`. New keys are allowed.
pub fn assert_extends(current: &Value, released: &Value, path: &str) {
    match (current, released) {
        (Value::Object(current), Value::Object(released)) => {
            for (key, value) in released {
                let path = format!("{path}/{key}");
                assert_extends(current.get(key).expect(&path), value, &path);
            }
        }
        (Value::Array(current), Value::Array(released)) if current.len() == released.len() => {
            for (index, (current, released)) in current.iter().zip(released).enumerate() {
                assert_extends(current, released, &format!("{path}/{index}"));
            }
        }
        (Value::String(_), Value::String(_)) if PROSE.iter().any(|key| path.ends_with(key)) => {}
        _ => assert_eq!(current, released, "{path}"),
    }
}

/// Asserts that the latest run has the history and the journal of a released run.
pub fn assert_replayed(fixtures: &Fixtures, run: &str) {
    for file in ["history.jsonl", "journal.jsonl"] {
        let [current, released] = ["store/latest", run].map(|run| fixtures.read(&format!("{run}/{file}")));
        assert!(current == released, "{run}/{file} differs");
    }
}

/// Replays the schedule of a released run, and asserts its exit status, history and journal. Returns the new results.
pub fn replay_journal(fixtures: &Fixtures, run: &str) -> Value {
    let status = match fixtures.json(&format!("{run}/results.json"))["verdict"].as_str().unwrap() {
        "invalid" => 1,
        // The plugin of this run applies requests that it has refused. Its release only warned of that.
        _ if run == "fault-runs/service" => 1,
        "unproven" | "unknown" => 2,
        _ => 0,
    };
    fixtures.run(&format!("test --no-report --schedule {run}/schedule.json"), status);
    assert_replayed(fixtures, run);
    fixtures.json("store/latest/results.json")
}

#[test]
fn stored_runs_keep_their_verdicts() {
    for fixtures in Fixtures::all() {
        for (run, status) in RUNS {
            fixtures.run(&format!("check {run}"), status);
        }
    }
}

#[test]
fn a_stored_verdict_is_read_and_reproduced() {
    for fixtures in Fixtures::since("c4e64b01") {
        for (verdict, status) in [("valid", 0), ("invalid", 1), ("unproven", 2), ("missed", 1)] {
            let run = format!("runs/{verdict}");
            unpack(&fixtures.path(&run), &fixtures.path("listed/broadcast/20260101T000000.000Z"));
            let listing = fixtures.run("runs listed", 0).to_lowercase();
            assert!(listing.contains(&format!(" {verdict}")), "{listing}");
            fixtures.run(&format!("test --no-report --schedule {run}/schedule.json"), status);
            assert_eq!(fixtures.json("store/latest/results.json")["verdict"], verdict);
        }
    }
}

#[test]
fn reports_can_be_built_from_stored_runs() {
    for fixtures in Fixtures::all() {
        for (run, _) in RUNS {
            fixtures.run(&format!("report {run}"), 0);
            assert!(fixtures.read(&format!("{run}/report.html")).contains("</html>"));
        }
    }
}

#[test]
fn replay_commands_reproduce_stored_runs() {
    for fixtures in Fixtures::all() {
        for (run, status) in RUNS {
            let test = fixtures.json(&format!("{run}/test.json"));
            fixtures.run(test["replay"].as_str().unwrap().strip_prefix("host ").unwrap(), status);
            assert_replayed(&fixtures, run);
            let results = format!("{run}/results.json");
            assert_extends(&fixtures.json("store/latest/results.json"), &fixtures.json(&results), &results);
            let current = fixtures.json("store/latest/test.json");
            for key in test.as_object().unwrap().keys() {
                assert!(current.get(key).is_some(), "test.json has lost `{key}`");
            }
        }
    }
}

#[test]
fn schedules_reproduce_stored_runs() {
    for fixtures in Fixtures::all() {
        for (run, status) in RUNS {
            fixtures.run(&format!("test --no-report --schedule {run}/schedule.json"), status);
            assert_replayed(&fixtures, run);
        }
    }
}

#[test]
fn a_stored_failure_can_be_shrunk() {
    for fixtures in Fixtures::all() {
        fixtures.run("shrink runs/invalid", 0);
    }
}

#[test]
fn scenarios_in_a_corpus_have_the_expected_outcome() {
    for fixtures in Fixtures::all() {
        fixtures.run("test --schedule corpus/*.json", 0);
    }
}

#[test]
fn a_hunt_resumes_from_its_corpus() {
    for fixtures in Fixtures::all() {
        fixtures.run(&format!("{HUNT} --corpus corpus"), 1);
        assert_eq!(fixtures.json("corpus/hunt.progress")["runs"], 8 + 2);
    }
}

#[test]
fn shards_resume_from_their_own_progress() {
    for fixtures in Fixtures::since("725df5b") {
        fixtures.run("test --schedule shards/*.json", 0);
        let progress = |shard| fixtures.json(&format!("shards/hunt-shard-{shard}-of-2.progress"));
        let released = [1, 2].map(progress);
        fixtures.run(&format!("{HUNT} --shard 2/2 --corpus shards"), 1);
        assert_eq!(progress(1), released[0]);
        assert_eq!(progress(2)["runs"], 8 + 2);
        assert_eq!(progress(2)["next"], released[1]["next"].as_u64().unwrap() + 2 * 2);
    }
}

//! Runs with failing services, restored disks and late values replay with the journal that the release recorded.

use serde_json::Value;

use super::fixtures::Fixtures;
use super::runs::replay_journal;

const FIRST_RELEASE: &str = "939cb437";

fn has(list: &Value, key: &str, value: &str) -> bool {
    list.as_array().unwrap().iter().any(|entry| entry[key] == value)
}

#[test]
fn each_failure_of_a_service_replays() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        replay_journal(&fixtures, "fault-runs/service");
        let schedule = fixtures.json("store/latest/schedule.json");
        for failure in ["lost-request", "lost-reply", "unavailable", "crash-before", "crash-after"] {
            assert!(has(&schedule["schedule"], "failure", failure), "{failure}");
        }
        let journal = fixtures.json_lines("store/latest/journal.jsonl");
        for code in [11, 13] {
            assert!(journal.iter().any(|it| it["src"] == "lin-kv" && it["body"]["code"] == code), "{code}");
        }
    }
}

#[test]
fn restoring_every_disk_loses_the_same_values() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        let results = replay_journal(&fixtures, "fault-runs/restore");
        assert!(has(&fixtures.json("store/latest/schedule.json")["schedule"], "fault", "restore"));
        assert!(has(&results["violations"], "kind", "lost-element"), "{results}");
    }
}

#[test]
fn the_liveness_model_of_a_schedule_decides_whether_a_late_value_is_lost() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        let run = "fault-runs/late-values";
        let results = replay_journal(&fixtures, run);
        assert!(
            results["verdict"] == "valid" && has(&results["warnings"], "which", "convergence"),
            "{results}"
        );
        let schedule = format!("{run}/schedule.json");
        fixtures.replace(&schedule, "--liveness-model 2", "--liveness-model 1");
        fixtures.run(&format!("test --no-report --schedule {schedule}"), 1);
        let older = fixtures.json("store/latest/results.json");
        assert!(has(&older["violations"], "kind", "lost-element"), "{older}");
    }
}

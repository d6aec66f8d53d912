//! Schedules of swap models 2 and 3 replay with the history, the swaps and the rollbacks that the release recorded.

use std::fs;

use serde_json::Value;

use super::fixtures::Fixtures;
use super::runs::assert_replayed;

/// The swaps and crashes of a run, without their prose.
fn incidents(results: &Value) -> [Vec<Value>; 2] {
    ["swaps", "crashes"].map(|key| {
        let mut incidents = results["nodes"][key].as_array().cloned().unwrap_or_default();
        for incident in &mut incidents {
            incident
                .as_object_mut()
                .unwrap()
                .retain(|key, value| key == "node" || value.is_number() || value.is_boolean());
        }
        incidents
    })
}

/// Replays a schedule, and passes its swaps and crashes to `check`.
fn assert_replays(name: &str, status: i32, check: impl Fn(&[Value], &[Value]) -> bool) {
    for fixtures in Fixtures::since("a4b294de") {
        let released = format!("schedules/{name}");
        fixtures.run(&format!("test --no-report --schedule {released}/schedule.json"), status);
        let runs = ["store/latest", &released];
        let [current, recorded] = runs.map(|run| fixtures.read(&format!("{run}/history.jsonl")));
        assert!(current == recorded, "the history of {name} differs");
        let [current, recorded] = runs.map(|run| incidents(&fixtures.json(&format!("{run}/results.json"))));
        assert_eq!(current, recorded);
        assert!(check(&current[0], &current[1]), "{current:?}");
    }
}

#[test]
fn completed_swaps_replay() {
    assert_replays("swaps", 0, |swaps, _| swaps.iter().any(|swap| swap["done"] == true));
}

#[test]
fn refused_swaps_replay() {
    assert_replays("refused-swaps", 2, |swaps, _| {
        !swaps.is_empty() && swaps.iter().all(|swap| swap["done"] == false)
    });
}

#[test]
fn rollbacks_replay() {
    for name in ["rollbacks", "busy-rollbacks"] {
        assert_replays(name, 1, |_, crashes| !crashes.is_empty());
    }
}

#[test]
fn each_decision_of_a_swap_replays() {
    for fixtures in Fixtures::since("c4e64b01") {
        for entry in fs::read_dir(fixtures.path("swap-runs")).unwrap() {
            let run = format!("swap-runs/{}", entry.unwrap().file_name().display());
            let recorded = fixtures.json(&format!("{run}/results.json"));
            let status = match recorded["verdict"].as_str().unwrap() {
                "invalid" => 1,
                "unknown" => 2,
                _ => 0,
            };
            fixtures.run(&format!("test --no-report --schedule {run}/schedule.json"), status);
            assert_eq!(incidents(&fixtures.json("store/latest/results.json")), incidents(&recorded), "{run}");
            assert_replayed(&fixtures, &run);
        }
    }
}

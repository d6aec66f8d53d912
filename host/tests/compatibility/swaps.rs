//! Schedules of swap model 2 replay with the history, the swaps and the rollbacks that the release recorded.

use serde_json::Value;

use super::fixtures::Fixtures;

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

//! Schedules of swap models 2 to 7 replay with the history, the swaps and the rollbacks that the release recorded.

use std::fs;

use serde_json::Value;

use super::fixtures::Fixtures;
use super::runs::replay_journal;

/// The swaps and crashes of a run, without their prose.
pub fn incidents(results: &Value) -> [Vec<Value>; 2] {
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
            assert_eq!(incidents(&replay_journal(&fixtures, &run)), incidents(&recorded), "{run}");
        }
    }
}

/// Replays a run of swap model 4, and returns the part of its results that is about the nodes.
fn replay_model_4(name: &str) -> (Fixtures, Value) {
    let fixtures = Fixtures::of("939cb437");
    let nodes = replay_journal(&fixtures, &format!("swap-runs/{name}"))["nodes"].take();
    assert!(fixtures.read("store/latest/schedule.json").contains("--swap-model 4"));
    (fixtures, nodes)
}

/// For each reply that a poller received, the time until its next call to that peer left the node.
fn polling_delays_ns(journal: &[Value], node: &str) -> Vec<u64> {
    let time = |event: &Value| event["time"].as_u64().unwrap();
    let replies = journal.iter().filter(|it| it["dest"] == node && it["body"]["type"] == "read_ok");
    let delays = replies.filter_map(|reply| {
        let mut events = journal.iter();
        let arrival = events.find(|it| it["type"] == "recv" && it["id"] == reply["id"])?;
        let call = events
            .find(|it| it["src"] == node && it["dest"] == reply["src"] && it["body"]["type"] == "read")?;
        Some(time(call) - time(arrival))
    });
    delays.collect()
}

/// The poller calls again in the event of each reply, so only the host can delay that call.
#[test]
fn model_4_withholds_a_call_and_sends_it_later() {
    let (fixtures, nodes) = replay_model_4("poller");
    let swap = nodes["swaps"].as_array().unwrap().iter().find(|swap| swap["node"] == "n1").unwrap();
    assert_eq!(swap["done"], true);
    let mut journal = fixtures.json_lines("store/latest/journal.jsonl");
    journal.retain(|event| event["time"].as_u64() < swap["time"].as_u64());
    let delays = polling_delays_ns(&journal, "n1");
    assert!(delays[0] == 0 && delays.iter().any(|delay| *delay > 0), "{delays:?}");
}

#[test]
fn model_4_refuses_to_lose_state_or_work() {
    for (name, is_done) in [("forgetful", false), ("lazy", false), ("member", true)] {
        let (_, nodes) = replay_model_4(name);
        let swaps = nodes["swaps"].as_array().unwrap();
        assert!(!swaps.is_empty() && swaps.iter().all(|swap| swap["done"] == is_done), "{name}: {swaps:?}");
    }
}

/// Each `broadcast` crashes the new version. The old version handles it after a rollback, and a degraded node fails it.
#[test]
fn model_4_rolls_back_or_keeps_serving_degraded() {
    for (name, is_degraded) in [("crash-after-request", false), ("degraded-by-request", true)] {
        let (fixtures, nodes) = replay_model_4(name);
        let crashes = nodes["crashes"].as_array().unwrap();
        // The results have no field for the outcome of a crash.
        let outcome = if is_degraded { "degraded" } else { "rolled back" };
        let crash =
            crashes.iter().find(|crash| crash["reason"].as_str().unwrap().contains(outcome)).expect(name);
        let mut sent = fixtures.json_lines("store/latest/journal.jsonl");
        sent.retain(|event| {
            event["src"] == crash["node"] && event["time"].as_u64() >= crash["time"].as_u64()
        });
        assert_eq!(sent.iter().any(|event| event["body"]["code"] == 13), is_degraded, "{name}");
        let success = if is_degraded { "read_ok" } else { "broadcast_ok" };
        assert!(sent.iter().any(|event| event["body"]["type"] == success), "{name}");
    }
}

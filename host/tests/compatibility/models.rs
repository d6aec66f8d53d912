//! Runs of run models 2 and 3 and of swap model 5 replay with the journal that the release recorded, and depend on those models.

use serde_json::Value;

use super::fixtures::Fixtures;
use super::runs::replay_journal;

const FIRST_RELEASE: &str = "be001423";

#[test]
fn the_run_model_of_a_schedule_decides_its_clocks_and_its_verdict() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        for (name, verdict, older_status) in [("clocks", "valid", 0), ("outage", "unknown", 2)] {
            let run = format!("model-runs/{name}");
            assert_eq!(replay_journal(&fixtures, &run)["verdict"], verdict, "{name}");
            let schedule = format!("{run}/schedule.json");
            let model = if fixtures.is_before("5d1e39ad") { "--run-model 2" } else { "--run-model 3" };
            fixtures.replace(&schedule, model, "--run-model 1");
            fixtures.run(&format!("test --no-report --schedule {schedule}"), older_status);
            let [older, recorded] =
                ["store/latest", &run].map(|run| fixtures.read(&format!("{run}/history.jsonl")));
            assert_eq!(older != recorded, name == "clocks");
        }
    }
}

/// Replays a run of run model 3, and then its schedule under model 2. Returns the verdict and the length of the journal of both.
fn under_run_models_3_and_2(fixtures: &Fixtures, name: &str, older_status: i32) -> [(Value, usize); 2] {
    let run = format!("failure-runs/{name}");
    let latest = || {
        let verdict = fixtures.json("store/latest/results.json")["verdict"].take();
        (verdict, fixtures.read("store/latest/journal.jsonl").lines().count())
    };
    replay_journal(fixtures, &run);
    let recorded = latest();
    let schedule = format!("{run}/schedule.json");
    fixtures.replace(&schedule, "--run-model 3", "--run-model 2");
    fixtures.run(&format!("test --no-report --schedule {schedule}"), older_status);
    [recorded, latest()]
}

#[test]
fn run_model_3_doubts_a_node_that_keeps_refusing() {
    let outcomes = under_run_models_3_and_2(&Fixtures::of("5d1e39ad"), "refusal", 0);
    assert_eq!(outcomes.map(|(verdict, _)| verdict), ["unproven", "valid"]);
}

#[test]
fn run_model_3_counts_a_crash_during_the_start() {
    let outcomes = under_run_models_3_and_2(&Fixtures::of("5d1e39ad"), "early-crash", 255);
    assert_eq!(outcomes.map(|(verdict, _)| verdict), ["invalid", "not-run"]);
}

#[test]
fn run_model_3_stops_probing_after_a_certain_violation() {
    let [(verdict, events), (older_verdict, older_events)] =
        under_run_models_3_and_2(&Fixtures::of("5d1e39ad"), "certain-violation", 1);
    assert_eq!([verdict, older_verdict], ["invalid"; 2]);
    assert!(events < older_events, "{events} events, and {older_events} under model 2");
}

#[test]
fn the_swap_model_of_a_schedule_decides_its_messages() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    let (run, schedule) = ("swap-runs/poller", "swap-runs/poller/schedule.json");
    let results = replay_journal(&fixtures, run);
    let swaps = results["nodes"]["swaps"].as_array().unwrap();
    assert!(!swaps.is_empty() && swaps.iter().all(|swap| swap["done"] == true), "{swaps:?}");
    fixtures.replace(schedule, "--swap-model 5", "--swap-model 4");
    fixtures.run(&format!("test --no-report --schedule {schedule}"), 0);
    let [older, recorded] = ["store/latest", run].map(|run| fixtures.read(&format!("{run}/journal.jsonl")));
    assert!(older != recorded, "swap model 4 gives the same journal");
}

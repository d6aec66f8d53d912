//! Runs of run model 2 and swap model 5 replay with the journal that the release recorded, and depend on those models.

use super::fixtures::Fixtures;
use super::runs::replay_journal;

const FIRST_RELEASE: &str = "be001423";

#[test]
fn the_run_model_of_a_schedule_decides_its_clocks_and_its_verdict() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        for (name, verdict, older_status) in [("clocks", "valid", 0), ("outage", "unknown", 1)] {
            let run = format!("model-runs/{name}");
            assert_eq!(replay_journal(&fixtures, &run)["verdict"], verdict, "{name}");
            let schedule = format!("{run}/schedule.json");
            fixtures.replace(&schedule, "--run-model 2", "--run-model 1");
            fixtures.run(&format!("test --no-report --schedule {schedule}"), older_status);
            let [older, recorded] =
                ["store/latest", &run].map(|run| fixtures.read(&format!("{run}/history.jsonl")));
            assert_eq!(older != recorded, name == "clocks");
        }
    }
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

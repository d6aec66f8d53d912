//! Runs with protected jobs replay with the journal that the release recorded, and depend on swap models 6 and 7.

use super::fixtures::Fixtures;
use super::runs::replay_journal;
use super::swaps::incidents;

const FIRST_RELEASE: &str = "ac518f71";
const RUNS: [&str; 6] = ["kills", "outage", "long", "crash-in-job", "long-poll", "memory"];

#[test]
fn swaps_and_rollbacks_with_protected_jobs_replay() {
    for fixtures in Fixtures::since(FIRST_RELEASE) {
        for name in RUNS {
            let run = format!("job-runs/{name}");
            let recorded = fixtures.json(&format!("{run}/results.json"));
            let [swaps, crashes] = incidents(&replay_journal(&fixtures, &run));
            assert!(swaps.iter().any(|swap| swap["done"] == true), "{run}: {swaps:?}");
            assert_eq!([swaps, crashes], incidents(&recorded), "{run}");
        }
    }
}

#[test]
fn swap_model_5_gives_each_run_another_journal() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    for name in RUNS {
        let run = format!("job-runs/{name}");
        let schedule = format!("{run}/schedule.json");
        fixtures.replace(&schedule, "--swap-model 6", "--swap-model 5");
        let status = i32::from(["crash-in-job", "long-poll", "memory"].contains(&name));
        fixtures.run(&format!("test --no-report --schedule {schedule}"), status);
        let [older, recorded] =
            ["store/latest", &run].map(|run| fixtures.read(&format!("{run}/journal.jsonl")));
        assert!(older != recorded, "swap model 5 gives the same journal for {run}");
    }
}

#[test]
fn jobs_that_stall_a_swap_replay_and_depend_on_swap_model_7() {
    let fixtures = Fixtures::of("5d1e39ad");
    for (name, older_status) in [("dependent", 2), ("slow", 0)] {
        let run = format!("bounded-runs/{name}");
        let recorded = fixtures.json(&format!("{run}/results.json"));
        assert_eq!(incidents(&replay_journal(&fixtures, &run)), incidents(&recorded), "{run}");
        let schedule = format!("{run}/schedule.json");
        fixtures.replace(&schedule, "--swap-model 7", "--swap-model 6");
        fixtures.run(&format!("test --no-report --schedule {schedule}"), older_status);
        let [older, recorded] =
            ["store/latest", &run].map(|run| fixtures.read(&format!("{run}/journal.jsonl")));
        assert!(older != recorded, "swap model 6 gives the same journal for {run}");
    }
}

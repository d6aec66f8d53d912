//! Schedules of rounds, operator actions, upgrades and threads replay to the history that the release recorded.

use super::fixtures::Fixtures;

/// Replays a recorded schedule and returns its history.
pub fn replay(fixtures: &Fixtures, name: &str) -> String {
    fixtures.run(&format!("test --no-report --schedule schedules/{name}/schedule.json"), 0);
    fixtures.read("store/latest/history.jsonl")
}

pub fn assert_replays(name: &str) {
    assert_replays_since("725df5b", name);
}

pub fn assert_replays_since(release: &str, name: &str) {
    for fixtures in Fixtures::since(release) {
        let (current, released) =
            (replay(&fixtures, name), fixtures.read(&format!("schedules/{name}/history.jsonl")));
        for (current, released) in current.lines().zip(released.lines()) {
            assert_eq!(current, released, "the history of {name} differs");
        }
        assert_eq!(current.len(), released.len(), "the history of {name} has another length");
    }
}

#[test]
fn rounds_replay() {
    assert_replays("rounds");
}

#[test]
fn overlapping_faults_replay() {
    assert_replays_since("c4e64b01", "overlaps");
}

#[test]
fn operator_actions_replay() {
    assert_replays("actions");
}

#[test]
fn upgrades_over_ordered_links_replay() {
    assert_replays("upgrades");
}

#[test]
fn the_threads_of_a_compiled_program_replay() {
    assert_replays("threads");
}

#[test]
fn another_seed_interleaves_the_threads_differently() {
    for fixtures in Fixtures::since("725df5b") {
        let file = "schedules/threads/schedule.json";
        let mut schedule = fixtures.json(file);
        schedule["seed"] = 2.into();
        std::fs::write(fixtures.path(file), schedule.to_string()).unwrap();
        assert_ne!(replay(&fixtures, "threads"), fixtures.read("schedules/threads/history.jsonl"));
    }
}

#[test]
fn the_process_model_of_a_schedule_decides_its_history() {
    let fixtures = Fixtures::of("4795894");
    fixtures.replace("schedules/threads/schedule.json", "--process-model 2", "--process-model 1");
    assert_ne!(replay(&fixtures, "threads"), fixtures.read("schedules/threads/history.jsonl"));
}

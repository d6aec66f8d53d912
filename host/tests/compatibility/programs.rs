//! Schedules of programs in each language replay to the history that the release recorded, with today's compilers and shims.

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;
use super::schedules::{assert_replays, assert_replays_since, replay};

#[test]
#[ignore = "suite: go-programs"]
fn a_go_program_replays() {
    with_language("go", |_| assert_replays("go"));
}

#[test]
fn a_rust_program_replays() {
    with_language("rust", |_| assert_replays("rust"));
}

#[test]
#[ignore = "suite: python-programs"]
fn a_python_program_replays() {
    with_language("python", |_| assert_replays("python"));
}

#[test]
#[ignore = "suite: js-programs"]
fn a_javascript_program_replays() {
    with_language("js", |_| assert_replays("js"));
}

#[test]
#[ignore = "suite: python-programs"]
fn the_hashes_of_tuples_replay_only_under_their_process_model() {
    with_language("python", |_| {
        assert_replays_since("939cb437", "hashes");
        let fixtures = Fixtures::of("939cb437");
        fixtures.replace("schedules/hashes/schedule.json", "--process-model 4", "--process-model 3");
        assert_ne!(replay(&fixtures, "hashes"), fixtures.read("schedules/hashes/history.jsonl"));
    });
}

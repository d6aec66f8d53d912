//! Schedules of programs in each language replay to the history that the release recorded, with today's compilers and shims.

use glomers_test_support::tools::with_language;

use super::schedules::assert_replays;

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

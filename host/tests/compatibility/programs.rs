//! Schedules of programs in each language replay to the history that the release recorded, with today's compilers and shims.

use super::schedules::assert_replays;
use super::tools::with_language;

#[test]
fn a_go_program_replays() {
    with_language("go", |_| assert_replays("go"));
}

#[test]
fn a_rust_program_replays() {
    with_language("rust", |_| assert_replays("rust"));
}

#[test]
fn a_python_program_replays() {
    with_language("python", |_| assert_replays("python"));
}

#[test]
fn a_javascript_program_replays() {
    with_language("js", |_| assert_replays("js"));
}

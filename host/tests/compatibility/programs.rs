//! Released schedules of programs in each language keep their verdict, with today's compilers and shims.

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;

fn assert_replays(language: &str) {
    with_language(language, |_| {
        assert_eq!(Fixtures::of("725df5b").replay(&format!("schedules/programs/{language}.json")), true);
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_go_program_replays() {
    assert_replays("go");
}

#[test]
fn a_rust_program_replays() {
    assert_replays("rust");
}

#[test]
#[ignore = "suite: python-programs"]
fn a_python_program_replays() {
    assert_replays("python");
}

#[test]
#[ignore = "suite: js-programs"]
fn a_javascript_program_replays() {
    assert_replays("js");
}

//! The schedules of earlier releases run under today's rules, and keep their verdicts.

use super::fixtures::Fixtures;

#[test]
fn each_kind_of_entry_and_flag_keeps_its_verdict() {
    for (directory, is_valid) in [("schedules/valid", true), ("schedules/invalid", false)] {
        for fixtures in Fixtures::with(directory) {
            for schedule in fixtures.list(directory) {
                assert_eq!(fixtures.replay(&schedule), is_valid, "{schedule}");
            }
        }
    }
}

#[test]
fn the_schedule_of_a_stored_run_keeps_its_verdict() {
    for (release, runs) in [
        ("6000b72", &["valid", "invalid", "compressed"][..]),
        ("4795894", &["continued"]),
        ("c4e64b01", &["unproven", "missed"]),
    ] {
        let fixtures = Fixtures::of(release);
        for run in runs {
            let stored = fixtures.json(&format!("runs/{run}/results.json"));
            assert_eq!(fixtures.replay(&format!("runs/{run}")), stored["valid?"], "{run}");
        }
    }
}

/// The release refused this run's swaps, which today's rules complete.
#[test]
fn a_replay_that_other_rules_have_changed_says_so() {
    let fixtures = Fixtures::of("c4e64b01");
    let (valid, warning) = fixtures.judge("test --no-report --schedule differing");
    assert_eq!((valid, &fixtures.json("differing/results.json")["valid?"]), (true.into(), &"unknown".into()));
    assert!(
        warning.contains("an earlier release with the same code") && warning.contains("rules"),
        "{warning}"
    );
    assert!(!fixtures.read("store/latest/schedule.json").contains("-model"));
}

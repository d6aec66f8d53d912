//! A run of a release's `host shell` replays with its own builds.

use std::fs::{self, File};

use super::fixtures::Fixtures;

const RUN: &str = "runs/shell";

#[test]
fn a_run_is_replayed_debugged_and_shrunk_with_its_own_builds() {
    let fixtures = Fixtures::of("e0fd5571");
    fs::remove_dir_all(fixtures.path("plugins")).unwrap();
    assert_eq!(fixtures.replay(RUN), false);
    for run in [RUN, "store/latest"] {
        let schedule = fixtures.json(&format!("{run}/schedule.json"));
        let has = |key: &str| schedule["schedule"].as_array().unwrap().iter().any(|it| !it[key].is_null());
        assert!(has("check") && has("reset"), "{schedule}");
    }

    fs::write(fixtures.path("commands"), "run").unwrap();
    let commands = File::open(fixtures.path("commands")).unwrap();
    let output = fixtures.command(&format!("debug {RUN} --terminal")).stdin(commands).output().unwrap();
    assert!(
        output.status.success() && String::from_utf8_lossy(&output.stdout).contains("INVALID"),
        "{output:?}"
    );

    let output = fixtures.run(&format!("shrink {RUN} --budget 1h"), 0);
    assert!(output.contains("planted crash"), "{output}");
}

//! A stored run keeps its history, its verdict and its report, without the code that it tested.

use std::fs;

use super::fixtures::{Fixtures, unpack};

/// Asserts that `check`, `report` and `runs` show what a run has stored.
pub fn assert_opens(fixtures: &Fixtures, run: &str) {
    let results = fixtures.json(&format!("{run}/results.json"));
    assert_eq!(fixtures.judge(&format!("check {run}")).0, results["valid?"], "{run}");

    fixtures.run(&format!("report {run}"), 0);
    assert!(fixtures.read(&format!("{run}/report.html")).contains("</html>"), "{run}");
    let history = fixtures.run(&format!("report {run} --file history.jsonl"), 0);
    assert!(history.lines().count() as u64 >= 2 * results["stats"]["count"].as_u64().unwrap(), "{run}");

    let store = tempfile::tempdir_in(fixtures.path("")).unwrap();
    unpack(&fixtures.path(run), &store.path().join("workload/20260101T000000.000Z"));
    let listing = fixtures.run(&format!("runs {}", store.path().file_name().unwrap().display()), 0);
    // The first releases stored only `valid?`.
    let verdict =
        results["verdict"].as_str().unwrap_or(if results["valid?"] == true { "valid" } else { "invalid" });
    assert!(listing.to_lowercase().contains(&format!(" {verdict}")), "{run}: {listing}");
}

#[test]
fn every_stored_run_opens_without_its_code() {
    for fixtures in Fixtures::with("runs") {
        let runs = fixtures.list("runs");
        let builds = runs.iter().map(|run| format!("{run}/plugin-builds"));
        for code in builds.chain(["plugins", "server", "kv"].map(str::to_owned)) {
            let path = fixtures.path(&code);
            if path.exists() {
                fs::remove_dir_all(path).unwrap();
            }
        }
        for run in runs {
            assert_opens(&fixtures, &run);
        }
    }
}

#[test]
fn a_stored_failure_can_be_shrunk() {
    Fixtures::of("6000b72").run("shrink runs/invalid", 0);
}

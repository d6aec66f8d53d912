//! A whole store of a release opens, with its links, its explanations and the builds that its runs have tested.

use std::fs;

use super::fixtures::Fixtures;
use super::runs::assert_opens;

/// The fixtures, with only the builds in the store, and the directory of each run.
fn stores() -> impl Iterator<Item = (Fixtures, Vec<String>)> {
    Fixtures::with("store.tar.gz").map(|fixtures| {
        fixtures.extract("store.tar");
        fs::remove_dir_all(fixtures.path("plugins")).unwrap();
        let mut runs = [fixtures.list("store/broadcast"), fixtures.list("store/echo")].concat();
        runs.retain(|run| !fixtures.path(run).is_symlink());
        assert_eq!(runs.len(), 3);
        (fixtures, runs)
    })
}

#[test]
fn each_run_is_listed_once_and_opens() {
    for (fixtures, runs) in stores() {
        let listing = fixtures.run("runs", 0);
        for run in &runs {
            assert_eq!(listing.matches(run.as_str()).count(), 1, "{listing}");
            assert_opens(&fixtures, run);
        }
        assert_eq!(fixtures.judge("check store/current").0, false);
    }
}

#[test]
fn each_run_is_debugged_with_its_stored_build() {
    for (fixtures, runs) in stores() {
        for run in runs {
            let is_valid = fixtures.json(&format!("{run}/results.json"))["valid?"] == true;
            let session = fixtures.run(&format!("debug {run} --terminal"), 0);
            assert_eq!(session.contains("INVALID"), !is_valid, "{run}: {session}");
        }
    }
}

#[test]
fn a_report_includes_the_stored_explanation() {
    for (fixtures, _) in stores() {
        let page = || {
            fixtures.run("report store/latest", 0);
            fixtures.read("store/latest/report.html")
        };
        let explained = page();
        fs::remove_file(fixtures.path("store/latest/why.json")).unwrap();
        assert!(page().len() < explained.len());
    }
}

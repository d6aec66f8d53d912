//! The stored runs of a release's `host shell` replay with their own builds, and every tool opens them.

use std::fs::{self, File};

use serde_json::Value;

use super::fixtures::Fixtures;
use super::runs::{assert_extends, replay_journal};
use super::swaps::incidents;

const FIRST_RELEASE: &str = "5d1e39ad";
const CORRECTION: &str = "shell-runs/correction";

/// Each run and its exit status.
const RUNS: [(&str, i32); 2] = [("shell-runs/upgrade", 0), (CORRECTION, 1)];

/// The fixtures of each release without `plugins`, so that a run has only the builds in its directory.
fn releases() -> impl Iterator<Item = Fixtures> {
    Fixtures::since(FIRST_RELEASE).inspect(|fixtures| fs::remove_dir_all(fixtures.path("plugins")).unwrap())
}

#[test]
fn a_run_replays_with_its_own_builds() {
    for fixtures in releases() {
        for (run, _) in RUNS {
            assert_eq!(fs::read_dir(fixtures.path(&format!("{run}/plugin-builds"))).unwrap().count(), 3);
            let (current, recorded) =
                (replay_journal(&fixtures, run), fixtures.json(&format!("{run}/results.json")));
            assert_eq!(incidents(&current), incidents(&recorded), "{run}");
            for key in ["verdict", "stats", "workload"] {
                assert_extends(&current[key], &recorded[key], key);
            }
        }
    }
}

#[test]
fn a_run_can_be_checked_reported_and_debugged() {
    for fixtures in releases() {
        fs::write(fixtures.path("commands"), "run").unwrap();
        for (run, status) in RUNS {
            fixtures.run(&format!("check {run}"), status);
            fixtures.run(&format!("report {run}"), 0);
            assert!(fixtures.read(&format!("{run}/report.html")).contains("</html>"));

            let commands = File::open(fixtures.path("commands")).unwrap();
            let output =
                fixtures.command(&format!("debug {run} --terminal")).stdin(commands).output().unwrap();
            let verdict = if status == 0 { ": valid" } else { "INVALID" };
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(output.status.success() && text.contains(verdict), "{output:?}");
        }
    }
}

#[test]
fn a_failure_shrinks_to_the_swap_that_caused_it() {
    for fixtures in releases() {
        let output = fixtures.run(&format!("shrink {CORRECTION} --budget 1h"), 0);
        assert!(output.contains("to build 2"), "{output}");
    }
}

/// The jobs of n1 that have begun and never ended, in the latest run.
fn unfinished_jobs(fixtures: &Fixtures) -> Vec<Value> {
    let journal = fixtures.json_lines("store/latest/journal.jsonl");
    let jobs = |kind: &str| -> Vec<Value> {
        let events = journal.iter().filter(|it| it["src"] == "n1" && it["body"]["type"] == kind);
        events.map(|event| event["body"]["job"].clone()).collect()
    };
    let ended = jobs("end");
    jobs("begin").into_iter().filter(|job| !ended.contains(job)).collect()
}

#[test]
fn only_swap_model_7_lets_a_healthy_job_end_before_a_correction() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    replay_journal(&fixtures, CORRECTION);
    let recorded = unfinished_jobs(&fixtures);
    let schedule = format!("{CORRECTION}/schedule.json");
    fixtures.replace(&schedule, "--swap-model 7", "--swap-model 6");
    fixtures.run(&format!("test --no-report --schedule {schedule}"), 1);
    assert_ne!(unfinished_jobs(&fixtures), recorded);
}

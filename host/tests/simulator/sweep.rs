//! `host test --seeds`: many seeds at once.

use std::path::Path;
use std::process::{Command, Stdio};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;

const SABOTEUR: &str =
    "-w broadcast --plugin saboteur --node-count 1 --concurrency 4n --rate 50 --time-limit 4";

fn runs_kept(store: &Path) -> usize {
    std::fs::read_dir(store.join("broadcast")).map_or(0, |folder| {
        folder.filter(|entry| entry.as_ref().is_ok_and(|entry| !entry.path().is_symlink())).count()
    })
}

#[test]
fn valid_seeds_leave_nothing_behind() {
    let sweep = test(&format!("{SABOTEUR} --seeds 8"));
    assert_eq!(sweep.status(), 0, "{}{}", sweep.stdout(), sweep.stderr());
    assert!(sweep.stdout().contains("seeds 1 to 8:"), "{}", sweep.stdout());
    assert!(sweep.stdout().contains("all valid"), "{}", sweep.stdout());
    assert_eq!(runs_kept(sweep.store.path()), 0);
}

#[test]
fn what_is_suspicious_in_valid_runs_is_told_with_a_seed_that_shows_it() {
    let sweep =
        test("-w echo --plugin echo --node-count 1 --nemesis partition --time-limit 2 --seed 7 --seeds 4");
    assert_eq!(sweep.status(), 0, "{}{}", sweep.stdout(), sweep.stderr());
    let warning =
        "  warning in 4 of 4 runs, such as --seed 7: no fault affected any node, although --nemesis is set";
    assert!(sweep.stdout().contains(warning), "{}", sweep.stdout());
}

#[test]
fn what_is_wrong_is_told_once_however_many_seeds_show_it() {
    let sweep = test(&format!("{SABOTEUR} --set fault=lose --seed 40 --seeds 30 --no-report --no-shrink"));
    let stdout = sweep.stdout();
    assert_eq!(sweep.status(), 1, "{stdout}{}", sweep.stderr());
    assert!(stdout.contains("30 of 30 not valid: seeds 40, 41, 42, "), "{stdout}");
    assert_eq!(stdout.matches("INVALID: Lost element: element ").count(), 1, "{stdout}");
    assert!(
        stdout.contains("  lost-element: seeds 40, 41, 42, ") && stdout.contains(" and 20 more"),
        "{stdout}"
    );
    assert!(stdout.lines().count() < 10, "{stdout}");
    assert_eq!(runs_kept(sweep.store.path()), 3, "a few are enough");
    let commands: Vec<_> = stdout.lines().filter_map(|line| line.trim().strip_prefix("replay: ")).collect();
    assert!(commands.len() == 1 && !commands[0].contains("--seeds"), "{stdout}");
}

#[test]
fn the_first_seed_that_fails_is_made_small_too() {
    let sweep = test(&format!("{SABOTEUR} --set fault=lose --seed 40 --seeds 3 --no-report"));
    let stdout = sweep.stdout();
    assert!(stdout.contains("shrinking seed 40:"), "{stdout}");
    assert!(stdout.contains("no single schedule entry can be removed"), "{stdout}");
    assert_eq!(runs_kept(sweep.store.path()), 4);
}

#[test]
fn a_seed_of_a_sweep_is_the_same_run_by_itself() {
    let words = format!("{SABOTEUR} --set fault=lose --no-report");
    let sweep = test(&format!("{words} --seed 7 --seeds 1 --no-shrink"));
    let alone = test(&format!("{words} --seed 7"));
    for file in ["journal.jsonl", "history.jsonl", "results.json"] {
        assert!(sweep.file(file) == alone.file(file), "{file} differs");
    }
}

#[test]
fn a_reader_that_has_seen_enough_does_no_harm() {
    let store = tempfile::tempdir().unwrap();
    let mut sweep = Command::new(host_executable())
        .arg("test")
        .args(SABOTEUR.split_whitespace())
        .args(["--seeds", "3"])
        .current_dir(&store)
        .env("GLOMERS_PLUGINS", plugins())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(sweep.stdout.take());
    let output = sweep.wait_with_output().unwrap();
    assert!(output.status.success());
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

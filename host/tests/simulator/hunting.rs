//! `host hunt`: what it finds, what it says when there is nothing, and that it goes on where it was.

use std::path::Path;
use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{test, test_with};
use serde_json::Value;

fn hunt(words: &str, more: &[&str]) -> Output {
    let store = tempfile::tempdir().expect("a folder");
    Command::new(host_executable())
        // A later --for replaces this one. The default would end a hunt before its runs on a slow machine.
        .args(["hunt", "--for", "1h"])
        .args(words.split_whitespace())
        .args(more)
        .arg("--store")
        .arg(store.path())
        .env("GLOMERS_PLUGINS", plugins())
        .output()
        .expect("the host runs")
}

fn told(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Its snapshots lack what came last.
const HOLLOW: &str = "-w g-set --plugin forgetful --set breaks=snapshots --no-report --for 1h \
                      --strategies=none --liveness=off \
                      --nemesis partition,one-way,kill,pause,loss,duplicate,slow";

#[test]
fn a_hunt_finds_the_same_on_any_number_of_processors() {
    let runs = ["1", "3"].map(|jobs| hunt(&format!("{HOLLOW} --json --first --runs 64 --jobs {jobs}"), &[]));
    let [mut one, mut three] = runs.map(|output| -> Value {
        assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_str(&told(&output)).expect("it is JSON")
    });
    assert!(one["findings"].as_array().is_some_and(|found| !found.is_empty()), "{one}");
    for result in [&mut one, &mut three] {
        result["seconds"].take();
        result["cpu-seconds"].take();
    }
    assert_eq!(one, three);
}

#[test]
#[ignore = "suite: long-runs"]
fn what_was_found_is_kept_and_the_next_hunt_goes_on_from_there() {
    let corpus = tempfile::tempdir().expect("a folder");
    let path = corpus.path().to_str().expect("a path of letters");
    let first = hunt(&format!("{HOLLOW} --runs 64"), &["--corpus", path]);
    let first = told(&first);
    assert!(first.contains("found in run ") && first.contains("replay: host test --schedule"), "{first}");
    let scenario = glob::glob(&format!("{path}/lost-*.json")).expect("a pattern").find_map(Result::ok);
    let scenario = scenario.unwrap_or_else(|| panic!("no scenario is kept: {first}"));
    assert_eq!(test_with(&["--schedule", scenario.to_str().expect("letters"), "--no-report"]).status(), 0);
    let all = test_with(&["--schedule", &format!("{path}/*.json"), "--no-report"]);
    assert_eq!(all.status(), 0, "every such file is a scenario: {}{}", all.stdout(), all.stderr());

    let second = told(&hunt(&format!("{HOLLOW} --runs 64"), &["--corpus", path]));
    assert!(second.contains("still reproduces") && second.contains("of 128\n"), "{second}");
    let is_found = |line: &str| line.starts_with("found in run ") && line.contains(": lost-element");
    assert!(!second.lines().any(is_found), "it is known: {second}");
    let other = hunt("-w g-set --plugin forgetful --rate 5 --runs 16", &["--corpus", path]);
    let error = String::from_utf8_lossy(&other.stderr).into_owned();
    assert!(error.contains("belongs to a hunt with different flags"), "{error}");
}

#[test]
fn silence_says_what_it_covers() {
    let output = hunt("-w g-set --plugin forgetful --runs 32 --for 1h", &[]);
    let told = told(&output);
    assert_eq!(output.status.code(), Some(0), "{told}");
    assert!(told.contains("32 runs in ") && told.contains("no violations found"), "{told}");
    assert!(
        told.contains("kinds of message exchanges and outcomes; the last new one appeared in run "),
        "{told}"
    );
    assert!(told.contains("of 32 runs: an election is won"), "{told}");
}

#[test]
fn programs_in_real_time_are_not_hunted() {
    for words in ["-w echo --bin /usr/bin/true", "-w echo --plugin echo --real-time"] {
        let output = hunt(words, &[]);
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(254), "{error}");
        assert!(error.contains("needs virtual time"), "{error}");
    }
}

#[test]
fn a_seed_of_a_swarm_is_the_same_run_by_itself_and_from_its_schedule() {
    for (workload, plugin) in [("broadcast", "broadcast"), ("lin-kv", "lin-kv"), ("kafka", "kafka-lin-kv")] {
        for seed in 1..6 {
            let words = format!(
                "-w {workload} --plugin {plugin} --swarm --seed {seed} --no-report \
                 --nemesis partition,one-way,kill,pause,loss,duplicate,slow,slow-disk,skew"
            );
            let first = test(&words);
            let schedule = first.store.path().join("latest/schedule.json");
            let again = test_with(&["--schedule", schedule.to_str().expect("letters"), "--no-report"]);
            for file in ["journal.jsonl", "history.jsonl", "results.json", "schedule.json"] {
                assert!(first.file(file) == again.file(file), "{plugin}, seed {seed}: {file} differs");
            }
        }
    }
}

#[test]
fn a_folder_that_cannot_be_written_is_named() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let path: &Path = file.path();
    let output = hunt(HOLLOW, &["--corpus", path.to_str().expect("letters")]);
    assert_eq!(output.status.code(), Some(255));
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(error.contains("cannot write to"), "{error}");
}

#[test]
fn a_hunt_in_which_nothing_works_does_not_say_that_nothing_is_wrong() {
    let output = hunt("-w unique-ids --plugin echo --runs 3", &[]);
    let told = told(&output);
    assert_eq!(output.status.code(), Some(2), "{told}");
    assert!(
        told.contains("3 runs in ") && told.contains("every run was inconclusive: no `generate`"),
        "{told}"
    );
}

#[test]
fn the_first_finding_is_told_with_the_command_that_shows_it() {
    let output = hunt(&format!("{HOLLOW} --first"), &[]);
    let told = told(&output);
    let command = told.lines().find_map(|line| line.strip_prefix("  replay: host test "));
    let command = command.unwrap_or_else(|| panic!("{told}"));
    let mut words = shlex::split(command).expect("quotes are closed");
    // The folder is no more.
    let store = words.iter().position(|word| word == "--store").expect("it was said");
    words.drain(store..store + 2);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    assert_eq!(test_with(&words).status(), 1, "{told}");
}

/// Changes a file of a corpus.
fn edit(file: &Path, from: &str, to: &str) -> String {
    let text = std::fs::read_to_string(file).expect("it is there");
    assert!(text.contains(from), "{text}");
    std::fs::write(file, text.replace(from, to)).expect("it can be written");
    text.replace(from, to)
}

#[test]
#[ignore = "suite: long-runs"]
fn what_was_kept_is_a_test_that_no_hunt_overwrites() {
    let found = hunt(&format!("{HOLLOW} --first --json"), &[]);
    let found: Value = serde_json::from_str(&told(&found)).expect("it is JSON");
    let (seed, problem) = (&found["findings"][0]["seed"], &found["findings"][0]["problem"]);
    let name = problem.as_str().expect("a name");
    let corpus = tempfile::tempdir().expect("a folder");
    let again = || {
        let path = corpus.path().to_str().expect("a path of letters");
        let output = hunt(&format!("{HOLLOW} --seed {seed} --runs 1"), &["--corpus", path]);
        assert_eq!(output.status.code(), Some(1), "{}", told(&output));
        told(&output)
    };
    let of_another_version = || edit(&corpus.path().join("hunt.progress"), "\"plugin\":\"", "\"plugin\":\"0");
    again();
    let (first, second) =
        (corpus.path().join(format!("{name}.json")), corpus.path().join(format!("{name}-2.json")));

    // Called mended, but it is not.
    edit(&first, &format!("\"expect\": \"{name}\""), "\"expect\": \"valid\"");
    of_another_version();
    let back = again();
    assert!(back.contains("expected valid, got ") && !second.exists(), "{back}");

    // It is mended, and there is another mistake of the same kind.
    let mine = edit(&first, "--set breaks=snapshots", "");
    of_another_version();
    let other = again();
    assert!(other.contains("valid, as expected") && other.contains("found in run 1: "), "{other}");
    assert_eq!(std::fs::read_to_string(&first).expect("it is there"), mine);
    assert!(second.exists(), "{other}");
}

#[test]
fn what_cannot_work_is_not_tried_for_an_hour() {
    for (words, why) in [
        ("-w lin-kv --plugin lin-kv --set storage=clouds", "the test cannot start"),
        ("-w unique-ids --plugin echo", "no `generate`"),
    ] {
        let output = hunt(&format!("{words} --for 1h"), &[]);
        assert_eq!(output.status.code(), Some(2), "{}", told(&output));
        assert!(told(&output).contains(&format!("every run was inconclusive: {why}")), "{}", told(&output));
    }
    for words in ["--runz 3", "-w lin-kv --plugin lin-kv --nemesis partitions"] {
        assert_eq!(hunt(words, &[]).status.code(), Some(254), "{words}");
    }
}

/// Of so many values none is ever there that a `cas` expects.
const WITHOUT_CAS: &str = "-w lin-kv --plugin lin-kv --values 1000000 --nemesis partition --no-report";

#[test]
fn a_search_in_which_one_operation_never_succeeds_is_unproven() {
    let output = hunt(&format!("{WITHOUT_CAS} --strategies=none --runs 3"), &[]);
    assert_eq!(output.status.code(), Some(2), "{}", told(&output));
    assert!(told(&output).contains("unproven: with --seed 1, no `cas`"), "{}", told(&output));
    let sweep = test(&format!("{WITHOUT_CAS} --swarm --seeds 3"));
    assert_eq!(sweep.status(), 2, "{}", sweep.stdout());
    assert!(sweep.stdout().contains("no `cas`"), "{}", sweep.stdout());
    assert_eq!(test(&format!("{WITHOUT_CAS} --seeds 1 --no-shrink")).status(), 2);
}

#[test]
fn a_short_hunt_says_that_it_has_hardly_searched() {
    for (runs, is_short) in [(4, true), (100, false)] {
        let text = told(&hunt(&format!("-w unique-ids --plugin unique-ids --seed 1000 --runs {runs}"), &[]));
        assert!(
            text.contains("no violations found") && text.contains("hardly searched") == is_short,
            "{text}"
        );
    }
}

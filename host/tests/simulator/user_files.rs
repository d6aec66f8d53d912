//! Commands that delete or overwrite files leave the user's own files alone.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::process::output;

const TEST: &str = "test -w echo --plugin echo --time-limit 1";

fn host(dir: &Path, words: &str) -> Output {
    output(
        Command::new(host_executable())
            .args(words.split(' '))
            .env("GLOMERS_PLUGINS", plugins())
            .current_dir(dir),
    )
}

#[test]
fn pruning_keeps_added_files_and_renamed_runs() {
    let dir = tempfile::tempdir().unwrap();
    let [plain, annotated, renamed, latest] = [(); 4].map(|()| {
        host(dir.path(), TEST);
        fs::canonicalize(dir.path().join("store/latest")).unwrap()
    });
    let (notes, saved) = (annotated.join("node-logs/notes.log"), renamed.with_file_name("1st-bug"));
    fs::write(&notes, "mine").unwrap();
    fs::rename(renamed, &saved).unwrap();
    assert_eq!(host(dir.path(), "runs --keep 0").stdout, b"2 runs deleted, 2 left\n");
    assert!(!plain.exists() && notes.exists());
    assert_eq!([annotated, saved, latest].map(|run| run.join("results.json").exists()), [false, true, true]);
}

#[test]
fn a_file_named_latest_is_not_replaced_by_the_link() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("latest"), "mine").unwrap();
    assert!(host(dir.path(), &format!("{TEST} --store .")).status.success());
    assert_eq!(fs::read(dir.path().join("latest")).unwrap(), b"mine");
}

#[test]
fn man_replaces_only_its_own_pages() {
    let dir = tempfile::tempdir().unwrap();
    assert!(host(dir.path(), "man .").status.success() && host(dir.path(), "man .").status.success());
    let (page, text) = (dir.path().join("host.1"), ".TH host 1\nDNS lookup utility\n");
    fs::write(&page, text).unwrap();
    let refused = host(dir.path(), "man .");
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("host.1 was not written by `host man`"),
        "{refused:?}"
    );
    assert_eq!(fs::read_to_string(page).unwrap(), text);
}

#[test]
fn an_output_flag_never_replaces_an_input_or_another_kind_of_file() {
    let dir = tempfile::tempdir().unwrap();
    host(dir.path(), TEST);
    fs::copy(dir.path().join("store/latest/schedule.json"), dir.path().join("scenario.xml")).unwrap();
    fs::write(dir.path().join("pom.xml"), "<?xml version=\"1.0\"?>\n<project/>").unwrap();
    fs::write(dir.path().join("main.go"), "package main").unwrap();
    for (command, file) in [
        ("test --schedule store/latest/schedule.json --junit", "store/latest/schedule.json"),
        ("test --schedule scenario.xml --store other --junit", "scenario.xml"),
        ("hunt -w echo --plugin echo --runs 1 --junit", "main.go"),
        ("challenges 1 --plugin echo --junit", "pom.xml"),
        ("test -w echo --plugin echo --coverage", "main.go"),
        ("report store/latest --output", "store/latest/history.jsonl"),
        ("report store/latest/history.jsonl -w echo --output", "store/latest/history.jsonl"),
    ] {
        let before = fs::read(dir.path().join(file)).unwrap();
        let run = host(dir.path(), &format!("{command} {file}"));
        let stderr = String::from_utf8_lossy(&run.stderr);
        assert!(
            run.status.code() >= Some(254) && stderr.contains("pass another path to"),
            "{command}: {stderr}"
        );
        assert!(fs::read(dir.path().join(file)).unwrap() == before, "{command}");
    }
}

#[test]
fn an_output_replaces_an_earlier_one_and_a_file_that_is_meant_for_it() {
    let dir = tempfile::tempdir().unwrap();
    for (file, old) in [("empty", ""), ("old.xml", "old"), ("report.txt", "<testsuites name=\"old\"/>")] {
        fs::write(dir.path().join(file), old).unwrap();
        assert!(host(dir.path(), &format!("{TEST} --junit {file}")).status.success(), "{file}");
        let report = fs::read_to_string(dir.path().join(file)).unwrap();
        assert!(report.contains(r#"tests="1" failures="0" errors="0""#), "{report}");
    }
}

#[test]
fn a_pipe_gets_one_report_even_if_the_command_fails() {
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    for (flags, errors) in [("--test-count 2", 0), ("--target read-max-ms=1", 1)] {
        let report = std::thread::scope(|scope| {
            let reader = scope.spawn(|| fs::read_to_string(&pipe).unwrap());
            host(dir.path(), &format!("{TEST} {flags} --junit pipe"));
            reader.join().unwrap()
        });
        assert_eq!(report.matches("<?xml").count(), 1, "{report}");
        assert!(report.contains(&format!(r#"errors="{errors}""#)) && !pipe.is_file(), "{report}");
    }
}

#[test]
fn a_report_on_redirected_standard_output_leaves_the_other_text_whole() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    let mut hunt = Command::new(host_executable());
    hunt.args("hunt -w echo --plugin echo --runs 1 --junit /dev/stdout".split(' ')).current_dir(&dir);
    hunt.env("GLOMERS_PLUGINS", plugins()).stdout(fs::File::create(&log).unwrap());
    assert!(hunt.status().unwrap().success());
    let text = fs::read_to_string(log).unwrap();
    assert!(
        ["hunting with", "<?xml", "</testsuites>", "no violations found"]
            .iter()
            .all(|part| text.contains(part)),
        "{text}"
    );
}

#[test]
fn an_output_leaves_other_markup_with_its_extension_alone() {
    let dir = tempfile::tempdir().unwrap();
    assert!(host(dir.path(), &format!("{TEST} --no-shrink")).status.success());
    let junit = format!("{TEST} --junit");
    for (command, file, text) in [
        (junit.as_str(), "logback.xml", "<configuration>\n</configuration>\n"),
        (&junit, "phpunit.xml", "<?xml version=\"1.0\"?>\n<phpunit><testsuites/></phpunit>\n"),
        ("report store/latest --output", "index.html", "<!doctype html>\n<h1>My page</h1>\n"),
    ] {
        fs::write(dir.path().join(file), text).unwrap();
        let run = host(dir.path(), &format!("{command} {file}"));
        assert!(String::from_utf8_lossy(&run.stderr).contains("pass another path to"), "{run:?}");
        assert_eq!(fs::read_to_string(dir.path().join(file)).unwrap(), text);
    }
}

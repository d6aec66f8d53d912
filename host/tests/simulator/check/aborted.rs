//! Runs of Maelstrom that ended with an error, which only their `jepsen.log` shows.

use std::fs::File;
use std::io::Write;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;

use super::stores::store;
use super::{check, pair, told};

const CRASH: &str = "clojure.lang.ExceptionInfo: Node n2 crashed with exit status 3. Before crashing, it wrote to \
                     STDOUT:\n\n{}\n\nAnd to STDERR:\n\npanic: \u{1b}[2Jno handler\n\nFull STDERR logs are available in n2.log";

const NO_INIT: &str =
    "clojure.lang.ExceptionInfo: Expected node n2 to respond to an init message, but node did not respond.";

fn entry(level: &str, thread: &str, text: &str) -> String {
    format!("2026-01-01 00:00:00,000{{GMT}}\t{level}\t[{thread}] {text}\n")
}

fn header() -> String {
    entry("INFO", "jepsen test runner", "jepsen.core: Command line:\nlein run test -w unique-ids --bin node")
}

fn aborted(exception: &str) -> String {
    header() + &entry("WARN", "jepsen test runner", &format!("jepsen.core: Test crashed!\n{exception}"))
}

fn history() -> String {
    pair("generate", "nil", "1") + &pair("generate", "nil", "2")
}

/// The status and all output for a run with these files.
fn checked(files: &[(&str, &str)], flags: &[&str]) -> (i32, String) {
    let (_store, run) = store("unique-ids", files);
    let (status, stdout, stderr) = told(&check(&[&[&*run], flags].concat(), b""));
    (status, stdout + &stderr)
}

#[test]
fn a_crashed_node_makes_a_run_invalid_in_every_form_of_the_log() {
    let json = serde_json::json!({
        "message": "Test crashed!", "logger_name": "jepsen.core", "level": "WARN", "stack_trace": CRASH,
    });
    for log in [
        aborted(CRASH),
        aborted(CRASH).replace('\n', "\r\n"),
        aborted(&format!("java.util.concurrent.ExecutionException: {CRASH}")),
        aborted(&format!("java.lang.RuntimeException: null\n\tat a.b(c)\nCaused by: {CRASH}")),
        format!("WARN [2026-01-01 00:00:00,000] jepsen test runner - jepsen.core Test crashed!\n{CRASH}"),
        format!("{json}\n"),
    ] {
        let (status, text) =
            checked(&[("history.edn", &history()), ("jepsen.log", &log)], &["-w", "unique-ids"]);
        assert!(status == 1 && text.contains("node n2 crashed with exit status 3"), "{log}\n{text}");
        assert!(text.contains("no handler") && !text.contains('\u{1b}'), "{text}");
    }
    let (_store, run) = store("moved", &[("history.edn", &history()), ("results.edn", "{}")]);
    let mut log =
        GzEncoder::new(File::create(Path::new(&run).join("jepsen.log.gz")).unwrap(), Compression::fast());
    log.write_all(aborted(CRASH).as_bytes()).unwrap();
    log.finish().unwrap();
    assert_eq!(told(&check(&[&run], b"")).0, 1);
}

#[test]
fn the_output_of_nodes_and_the_work_of_the_nemesis_are_not_crashes() {
    let forged = entry("WARN", "jepsen test runner", "jepsen.core: Test crashed!");
    let not_json = "maelstrom.process: Error!\nclojure.lang.ExceptionInfo: Node n1 printed a line to STDOUT which \
                    was not well-formed JSON:";
    let log = header()
        + &entry("INFO", "n1 stderr", &format!("maelstrom.process: {}", forged.trim_end()))
        + &entry("INFO", "n1 stderr", "maelstrom.process: Node n2 crashed with exit status 3.")
        + &entry("WARN", "n1 stdout", not_json)
        + &forged
        + &entry("INFO", "jepsen node n2", "maelstrom.db: Killing n2")
        + &entry(
            "WARN",
            "jepsen worker nemesis",
            &format!("jepsen.generator.interpreter: Process :nemesis crashed\n{CRASH}"),
        );
    let (status, text) = checked(&[("history.edn", &history()), ("jepsen.log", &log)], &[]);
    assert!(status == 0 && text.contains("its run did not finish"), "{text}");

    let kill = "{:type :info, :process :nemesis, :f :kill, :value :one}\n";
    for (nemesis, status, expected) in [(kill, "137", 2), ("", "137", 1), (kill, "3", 1), ("", "130", 2)] {
        let log = aborted(&CRASH.replace("status 3", &format!("status {status}")));
        assert_eq!(
            checked(&[("history.edn", &(history() + nemesis)), ("jepsen.log", &log)], &[]).0,
            expected
        );
    }
}

#[test]
fn another_error_leaves_the_verdict_open_unless_maelstrom_gave_one() {
    let (log, valid) = (aborted("java.lang.OutOfMemoryError: Java heap space"), history());
    let duplicates = valid.repeat(2);
    for (history, results, expected) in [(&valid, None, 2), (&valid, Some("{}"), 0), (&duplicates, None, 1)] {
        let mut files = vec![("history.edn", &**history), ("jepsen.log", &log)];
        files.extend(results.map(|results| ("results.edn", results)));
        let (status, text) = checked(&files, &[]);
        assert!(status == expected && text.contains("aborted: Java heap space"), "{text}");
    }
}

#[test]
fn a_run_that_never_started_says_why() {
    for (exception, reason) in [
        (NO_INIT, "node n2 to respond to an init message"),
        (CRASH, "node n2 crashed with exit status 3"),
        (
            "java.io.IOException: Cannot run program \"/a/node\": error=13, Permission denied",
            "\"/a/node\": error=13",
        ),
    ] {
        let log = aborted(exception);
        for files in [&[("jepsen.log", &*log)][..], &[("jepsen.log", &log), ("history.edn", "")]] {
            let (status, text) = checked(files, &[]);
            assert!(
                status == 255 && text.contains("before its first operation") && text.contains(reason),
                "{text}"
            );
        }
    }
    assert!(checked(&[("jepsen.log", &header())], &[]).1.contains("may have been interrupted"));
    let (_, text) = checked(&[("jepsen.log", &aborted(CRASH)), ("history.edn", "{:type")], &[]);
    assert!(text.contains("cannot read") && text.contains("n2 crashed"), "{text}");
}

//! Reports of histories that other tools wrote.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;

use super::browser::{no_complaints, pixels};

/// Makes a report and opens it; `None` if there is no browser here.
fn report(path: &Path, flags: &[&str]) -> Browser {
    let output = Command::new(host_executable()).arg("report").arg(path).args(flags).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Browser::open(Path::new(String::from_utf8_lossy(&output.stdout).trim()))
}

fn panes(browser: &mut Browser) -> serde_json::Value {
    browser.eval("[...document.querySelectorAll('.pane')].map(pane => pane.id.slice(5)).join(' ')")
}

#[test]
#[ignore = "suite: browser"]
fn a_history_without_times_shows_its_operations_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("h.txt");
    fs::write(&file, "7 :invoke :put \"a\"\n7 :ok :put \"a\"\n900 :invoke :get nil\n900 :ok :get \"<b>\"\n")
        .unwrap();
    let mut browser = report(&file, &["-w", "kv"]);
    assert_eq!((browser.text("#verdict"), browser.text("h1")), ("INVALID".into(), "kv · h.txt".into()));
    assert_eq!(panes(&mut browser), "operations");
    assert!(browser.text("#anomalies").contains("\"<b>\"") && browser.text("#anomalies").contains("index 3"));
    assert!(pixels(&mut browser, "operations", "ok") > 0);
    ["j", "j", "n", "e", "s", "c", "w", "0", "Escape"].into_iter().for_each(|key| browser.press(key));
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_run_of_maelstrom_shows_faults_and_logs_and_keeps_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let history = [
        ":invoke :process 0 :f :broadcast :value 1",
        ":ok :process 0 :f :broadcast :value 1",
        ":info :process :nemesis :f :start-partition :value :one",
        ":info :process :nemesis :f :start-partition :value [:isolated {\"n0\" #{\"n1\"} \"n1\" #{\"n0\"}}]",
        ":invoke :process 1 :f :read :value nil",
        ":ok :process 1 :f :read :value [1]",
    ];
    let history: String =
        (1..).zip(history).map(|(time, op)| format!("{{:time {time}00000000 :type {op}}}\n")).collect();
    let log = "jepsen.core: Running test:\n{:bin \"/a/node.py\"\n :nodes [\"n0\" \"n1\"]\n :concurrency 2\n :workload :broadcast}\n";
    let results = "{:net {:all {:msg-count 77} :servers {:msg-count 3 :msgs-per-op 1.5}}}";
    fs::create_dir(folder.path().join("node-logs")).unwrap();
    let files = [
        ("history.edn", &*history),
        ("jepsen.log", log),
        ("results.edn", results),
        ("node-logs/n1.log", "hello\n"),
    ];
    for (name, text) in files.into_iter().chain([("messages.svg", "theirs")]) {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let mut browser = report(folder.path(), &[]);
    assert_eq!(fs::read_to_string(folder.path().join("messages.svg")).unwrap(), "theirs");
    assert_eq!(browser.text("#verdict"), "VALID");
    assert!(browser.text("h1").starts_with("broadcast · node.py on 2 nodes"));
    assert_eq!(panes(&mut browser), "operations latency rate logs");
    assert!(browser.text("#figures").contains("77") && browser.text("#pane-logs").contains("hello"));
    assert_eq!(
        browser.eval("run.bands.map(band => `${band.from} ${aboutBand(band)}`).join()"),
        "300 n0  |  n1"
    );
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn a_partial_check_is_unproven_in_a_report() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("h.edn");
    let line = |steps: &str| format!("{{:type :ok :process 0 :f :txn :value [{steps}]}}\n");
    fs::write(&file, line("[:append 1 1]") + &line("[:r 1 [1]]")).unwrap();
    for (model, verdict) in [("prefix", "UNPROVEN"), ("causal", "VALID")] {
        let mut browser = report(&file, &["-w", "list-append", "--consistency-models", model]);
        assert_eq!(browser.text("#verdict"), verdict, "{model}");
        no_complaints(&browser);
    }
}

//! Maelstrom's store in both directions: `host check` reads it, and `host test` writes its EDN files.

use std::fs;
use std::process::Command;

use glomers_checker::history::Value;
use glomers_test_support::host_executable;
use glomers_test_support::runs::test;
use tempfile::TempDir;

use super::{check, judged, pair, told};

/// A store with one run of a workload that has these files. Returns the run's folder too.
pub(super) fn store(workload: &str, files: &[(&str, &str)]) -> (TempDir, String) {
    let store = tempfile::tempdir().unwrap();
    let folder = store.path().join(workload).join("20260101T000000.000Z");
    fs::create_dir_all(&folder).unwrap();
    files.iter().for_each(|(name, text)| fs::write(folder.join(name), text).unwrap());
    (store, folder.to_str().unwrap().to_owned())
}

/// The status and output for a run of Maelstrom, whose options are named on standard error.
fn checked(words: &[&str]) -> (i32, String) {
    let (status, stdout, stderr) = told(&check(words, b""));
    assert!(stderr.contains("this is a Maelstrom run, with -w "), "{stderr}");
    (status, stdout)
}

const PREFIX: &str = "2026-01-01 00:00:00,000{GMT}\tINFO\t[jepsen test runner] jepsen.core: ";

/// The two ways in which a log names options: the command line, and the map of the test.
fn logs(models: &str, availability: &str) -> [String; 2] {
    let flags = format!(
        "-w txn-rw-register --bin \"my node\" --availability {availability} --consistency-models={models}"
    );
    let map = format!(
        "{{:args []\n :db\n #object[a.b$c\n         \"0x1\"]\n :availability {}\n :bin \"node\"\n :workload :txn-rw-register\n \
         :consistency-models\n (:{models})}}",
        availability.replace("total", ":total")
    );
    [
        format!("{PREFIX}Command line:\nlein run test {flags}\n"),
        format!("{PREFIX}Running test:\n{map}\n\n{PREFIX}Other\n"),
    ]
}

#[test]
fn a_run_of_maelstrom_is_checked_with_its_own_options() {
    let read = |value| pair("txn", "[[:r 1 nil]]", &format!("[[:r 1 {value}]]"));
    let stale = pair("txn", "[[:w 1 1]]", "[[:w 1 1]]")
        + &read("1")
        + &read("nil")
        + &read("nil").replace(":ok", ":fail");
    let files = [("history.edn", &*stale), ("results.edn", "{:stats {:count 4}}")];
    for (models, availability, expected) in
        [("read-committed", "0.5", 0), ("read-committed", "total", 1), ("strict-serializable", "0.5", 1)]
    {
        for log in logs(models, availability) {
            let (_store, run) = store("moved", &[files[0], files[1], ("jepsen.log", &log)]);
            assert_eq!(checked(&[&run]).0, expected, "{log}");
            assert_eq!(checked(&[&run, "--consistency-models", "strict-serializable"]).0, 1);
        }
    }
    let (_store, run) = store("txn-rw-register", &files);
    let (status, stdout) = checked(&[&run]);
    assert!(status == 2 && stdout.contains("pass --consistency-models"), "{stdout}");
    let (_store, run) = store("txn-rw-register", &[files[0], ("results.edn", "{:stats {:count 5}}")]);
    assert!(told(&check(&[&run], b"")).2.contains("it is truncated"));
}

#[test]
fn final_polls_without_results_are_taken_from_history_txt_or_left_open() {
    let ops = [
        ("assign", "[\"1\"]", "[\"1\"]"),
        ("send", "[[:send \"1\" 1]]", "[[:send \"1\" [0 1]]]"),
        ("poll", "[[:poll]]", "[[:poll {\"1\" [[0 1]]}]]"),
        ("send", "[[:send \"1\" 2]]", "[[:send \"1\" [1 2]]]"),
        ("poll", "[[:poll]]", "[[:poll {\"1\" [[1 2]]}]]"),
    ];
    let edn = ops.map(|(f, asked, result)| pair(f, asked, result)).concat().replace(" {\"1\" [[1 2]]}", "");
    let text =
        ops.map(|(f, asked, result)| format!("0\t:invoke\t:{f}\t{asked}\n0\t:ok\t:{f}\t{result}\n")).concat();
    let (status, stdout) = judged(&["-", "-w", "kafka"], &edn);
    assert!(status == 2 && stdout.contains("its result was not recorded"), "{stdout}");
    for (text, expected) in [(text.clone(), 0), (text.replace("{\"1\" [[1 2]]}", "{}"), 1)] {
        let (_store, run) =
            store("kafka", &[("history.edn", &edn), ("history.txt", &text), ("results.edn", "{}")]);
        assert_eq!(checked(&[&run]).0, expected);
    }
}

#[test]
fn a_log_of_jepsen_is_a_history() {
    let log = |read: &str| {
        let ops = [
            "0\t:invoke\t:write\t1",
            "0\t:ok\t:write\t1",
            "1\t:invoke\t:cas\t[1 2]",
            "1\t:info\t:cas\t:timed-out",
        ];
        let ops =
            ops.into_iter().chain([":nemesis\t:info\t:start\t\"Cut off\"", "2\t:invoke\t:read\tnil", read]);
        format!("{PREFIX}Running test:\n{{:name \"a\"}}\n")
            + &ops.map(|op| format!("INFO  jepsen.util - {op}\n")).collect::<String>()
    };
    let words = ["-", "-w", "cas-register"];
    assert_eq!(judged(&words, &log("2\t:ok\t:read\t2")).0, 0);
    assert_eq!(judged(&words, &log("2   :ok   :read   3")).0, 1);
    let error = |log: String| told(&check(&words, log.as_bytes())).2;
    assert!(error(log("2\t:ok\t:read\t[")).contains("line 9, column 1: in the value of this operation"));
    assert!(
        error(log("2\t:ok\t:read\t2").repeat(2)).contains("line 10, column 1: a second test begins here")
    );
}

#[test]
fn history_edn_gives_the_results_of_the_run() {
    for workload in ["echo", "kafka", "txn-list-append", "broadcast"] {
        let run = test(&format!(
            "-w {workload} --plugin {workload} --node-count 2 --time-limit 2 --seed 1 --no-report"
        ));
        let edn = run.file("history.edn");
        assert!(edn.starts_with("{:index 0, :time ") && edn.contains(":type :ok, :process "), "{edn}");
        assert!(!["\"r\"", "\"send\"", "\"echo\""].iter().any(|string| edn.contains(string)), "{edn}");
        let json: serde_json::Value =
            serde_json::from_str(&judged(&["-", "-w", workload, "--json"], &edn).1).unwrap();
        assert_eq!(json["result"], run.results()["workload"]);

        let text = run.file("results.edn");
        assert!(text.ends_with("\n :valid? true}\n"), "{text}");
        assert!(workload != "broadcast" || text.contains(":stable-latencies {0 0, 0.5 "), "{text}");
        let results: serde_json::Value =
            serde_json::from_str(&Value::from_edn(&text).unwrap().to_string()).unwrap();
        assert!(
            ["stats", "net", "workload"].iter().all(|part| results[part] == run.results()[part]),
            "{text}"
        );

        let folder = run.store.path().join("latest");
        fs::remove_file(folder.join("history.edn")).unwrap();
        Command::new(host_executable()).args(["report", "--edn"]).arg(&folder).output().unwrap();
        assert_eq!(run.file("history.edn"), edn);
    }
}

#[test]
fn history_txt_has_the_columns_of_each_record() {
    let run = test(
        "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --time-limit 10 --nemesis partition \
         --nemesis-interval 2 --seed 1 --no-report",
    );
    let (edn, text) = (run.file("history.edn"), run.file("history.txt"));
    assert!(edn.contains(":error ") && edn.contains(":process :nemesis"), "{edn}");
    assert_eq!(text.lines().count(), edn.lines().count());
    for (row, record) in text.lines().zip(edn.lines()) {
        let fields = Value::from_edn(record).unwrap();
        let expected = ["process", "type", "f", "value", "error"].map(|name| fields.get(name).cloned());
        let columns: Vec<_> = row.split('\t').map(|column| Value::from_edn(column).unwrap()).collect();
        assert_eq!(columns, expected.into_iter().flatten().collect::<Vec<_>>(), "{row}");
    }
}

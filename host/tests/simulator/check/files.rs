//! Histories as others keep them: with less than ours have, in folders, or cut off.

use std::fs;

use super::{check, judged, pair, told};

/// The same with more in each operation.
fn with(history: &str, fields: &str) -> String {
    history.replace(":process 0,", &format!(":process 0, {fields},"))
}

#[test]
fn what_is_no_time_and_no_index_counts_as_none() {
    let good = pair("write", "1", "1") + &pair("read", "nil", "1");
    let bad = pair("write", "1", "1") + &pair("read", "nil", "2");
    for fields in
        ["", ":time -1", ":time -1, :index -1", ":time \"2026-01-01T00:00:00Z\"", ":time 1735026000.12"]
    {
        assert_eq!(judged(&["-", "-w", "register"], &with(&good, fields)).0, 0, "{fields}");
        let (status, stdout) = judged(&["-", "-w", "register"], &with(&bad, fields));
        assert!(status == 1 && !stdout.contains(" 0.000 s"), "{fields}: {stdout}");
        assert_eq!(stdout.contains("at 1735026000.120 s"), fields.contains(".12"), "{stdout}");
    }
}

#[test]
fn the_folder_of_a_run_of_jepsen_is_judged_by_its_history() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let (status, _, stderr) = told(&check(&[path, "-w", "lin-kv"], b""));
    assert!(status == 255 && stderr.contains("no history.jsonl or history.edn"), "{stderr}");
    fs::write(folder.path().join("results.edn"), "{:valid? true}").unwrap();
    fs::write(folder.path().join("history.edn"), pair("write", "[0 1]", "[0 1]")).unwrap();
    assert_eq!(judged(&[path, "-w", "lin-kv"], "").0, 0);
    let results = folder.path().join("results.edn");
    let (status, _, stderr) = told(&check(&[results.to_str().unwrap(), "-w", "lin-kv"], b""));
    assert!(status == 255 && stderr.contains("this is a test result"), "{stderr}");
}

#[test]
fn a_history_without_its_beginning_is_judged_with_a_warning() {
    let cut = "{:process 1, :type :ok, :f :write, :value 4}".to_owned() + &pair("read", "nil", "4");
    let (status, stdout) = judged(&["-", "-w", "register"], &cut);
    assert!(status == 0 && stdout.contains("warning: the history starts in the middle of a run"), "{stdout}");
    // Somebody may have written 5 before.
    let (status, stdout) = judged(&["-", "-w", "register"], &(cut.clone() + &pair("read", "nil", "5")));
    assert!(status == 2 && stdout.contains("; but the history starts in the middle of a run"), "{stdout}");
    // The write may have come before the read or after it.
    let after = "{:process 1, :type :ok, :f :write, :value 4}";
    assert_eq!(judged(&["-", "-w", "register"], &(pair("read", "nil", "nil") + after)).0, 0);
}

/// As clients in JavaScript, Lua or Python write them.
#[test]
fn processes_may_have_names_and_whole_numbers_a_fraction() {
    let line = |kind: &str, process: &str, f: &str, value: &str| {
        format!(r#"{{"type":"{kind}","process":"{process}","f":"{f}","value":{value}}}"#)
    };
    for [writer, reader] in [["0", "1"], ["client-1", "client-2"], ["a-1", "b-1"], ["ann", "bob"]] {
        let add = [line("invoke", writer, "add", "2.0"), line("invoke", reader, "read", "null")];
        let done = |read| [line("ok", writer, "add", "2.0"), line("ok", reader, "read", read)];
        let input = |read| [add.join("\n"), done(read).join("\n")].join("\n");
        assert_eq!(judged(&["-", "-w", "counter"], &input("2.0")).0, 0, "{writer}");
        let (status, stdout) = judged(&["-", "-w", "counter"], &input("3.0"));
        assert_eq!(status, 1, "{stdout}");
        assert!(reader != "client-2" || stdout.contains("process 2"), "{stdout}");
    }
}

#[test]
fn a_history_that_cannot_be_read_keeps_no_other_from_being_judged() {
    let add = |process| format!(r#"{{"type":"invoke","process":{process},"f":"add","value":1}}"#);
    let record = |id, workload, op| format!(r#"{{"id":"{id}","workload":"{workload}","history":[{op}]}}"#);
    let records = [
        record("a", "g-set", add("0")),
        record("b", "g-set", add("-7")),
        record("c", "no-such", add("0")),
        record("d", "g-set", add("0")),
    ];
    let (status, stdout, stderr) = told(&check(&["-"], records.join("\n").as_bytes()));
    assert_eq!((status, stdout.matches("g-set: ").count(), stderr.lines().count()), (255, 2, 2), "{stderr}");
    assert!(stderr.contains(r#"line 2, column 1: history "b": operation 0: `process` must be"#), "{stderr}");
    assert!(stderr.contains("cannot check c: "), "{stderr}");
    // A mistake in the notation, and a line that is cut off.
    for damaged in [records[0].replace("\"f\":", "\"f\""), records[0][..90].to_owned()] {
        let input = [&damaged, &records[0], &damaged, &records[3]].map(String::as_str).join("\n");
        let (status, stdout, stderr) = told(&check(&["-"], input.as_bytes()));
        assert_eq!(
            (status, stdout.matches("g-set: ").count(), stderr.lines().count()),
            (255, 2, 2),
            "{stderr}"
        );
    }
}

#[test]
fn programs_find_operations_in_the_file_again() {
    let stale = pair("write", "1", "1") + &pair("read", "nil", "2");
    let counted = stale.lines().zip([10, 20, 30, 40]);
    let counted: String =
        counted.map(|(line, index)| line.replacen('{', &format!("{{:index {index}, "), 1)).collect();
    let (_, stdout) = judged(&["-", "-w", "register", "--json"], &counted);
    let json: serde_json::Value = serde_json::from_str(&stdout).unwrap();
    let op = json["violations"][0]["op-index"].to_string();
    assert_eq!((&*op, &json["file-indices"][&op]), ("3", &40.into()));
}

#[test]
fn outcomes_are_counted_unless_all_operations_succeeded() {
    let counts = |workload: &str, history: &str| {
        let stdout = judged(&["-", "-w", workload], history).1;
        stdout.lines().find_map(|line| line.contains(" ok, ").then(|| line.trim().to_owned()))
    };
    let write = pair("write", "1", "1");
    assert_eq!(counts("register", &write), None);
    let (failed, incomplete) = (write.replace(":ok", ":fail"), "{:process 1, :type :invoke, :f :read}\n");
    assert_eq!(
        counts("register", &format!("{write}{failed}{incomplete}")).unwrap(),
        "3 operations: 1 ok, 1 failed, 1 of unknown outcome"
    );
    assert_eq!(counts("register", &failed).unwrap(), "1 operation: 0 ok, 1 failed, 0 of unknown outcome");
    let send = pair("send", r#"[[:send "k" 1]]"#, r#"[[:send "k" [0 1]]]"#);
    let crash = pair("crash", "nil", "nil").replace(":ok", ":info");
    assert_eq!(counts("kafka", &(send + &crash)), None, "the test crashes clients on purpose");
}

//! Input that is skipped or not understood may make a verdict unknown, but never invalid.

use super::{judged, pair};

fn status(flags: &str, history: &str) -> i32 {
    let words: Vec<&str> = ["-", "-w"].into_iter().chain(flags.split(' ')).collect();
    judged(&words, history).0
}

/// An operation that returns its argument.
fn done(f: &str, value: &str) -> String {
    pair(f, value, value)
}

#[test]
fn a_violation_that_a_skipped_operation_could_explain_is_unknown() {
    let read_list = |list| pair("txn", "[[:r 1 nil]]", &format!("[[:r 1 {list}]]"));
    for (flags, before, skipped, after) in [
        (
            "cas-register --independent",
            done("write", "[1 5]"),
            done("cas", "[1 5 6]"),
            pair("read", "[1 nil]", "[1 6]"),
        ),
        ("set --strict", done("add", "1"), done("remove", "1"), pair("read", "nil", "[]")),
        ("g-set", done("add", "1"), done("clear", "nil"), pair("read", "nil", "[]")),
        ("counter", done("add", "1"), done("add", "\"2\""), pair("read", "nil", "3")),
        ("total-queue", done("enqueue", "1"), pair("drain", "nil", "1"), pair("drain", "nil", "[]")),
        (
            "list-append",
            done("txn", "[[:append 1 1]]") + &read_list("[1]"),
            done("txn", "[[:delete 1 nil]]"),
            read_list("nil"),
        ),
    ] {
        assert_eq!(status(flags, &format!("{before}{after}")), 1, "{flags}");
        assert_eq!(status(flags, &format!("{before}{skipped}{after}")), 2, "{flags}");
        let failed = skipped.replace(":ok", ":fail");
        assert_eq!(status(flags, &format!("{before}{failed}{after}")), 1, "{flags}: it did not happen");
    }
}

#[test]
fn a_skipped_operation_excuses_nothing_before_it_or_on_other_keys() {
    let (write, read) = (done("write", "[1 5]"), pair("read", "[1 nil]", "[1 6]"));
    for flags in ["lin-kv", "cas-register --independent"] {
        assert_eq!(status(flags, &format!("{write}{}{read}", done("delete", "[2 nil]"))), 1);
    }
    assert_eq!(status("register --independent", &format!("{write}{read}{}", done("cas", "[1 5 6]"))), 1);
}

#[test]
fn a_register_understands_compare_and_set() {
    assert_eq!(
        status("register", &(done("write", "1") + &done("cas", "[1 2]") + &pair("read", "nil", "1"))),
        1
    );
}

#[test]
fn a_named_process_never_shares_a_number() {
    let (write, read) = (done("txn", "[[:append 1 1]]"), done("txn", "[[:r 1 nil]]"));
    let by = |ops: &str, process: &str| ops.replace(":process 0", &format!(":process {process}"));
    let flags = "list-append --consistency-models strong-session-serializable";
    for (writer, reader) in [("0", ":reader"), (":writer", "0"), ("1", "\"client-1\""), (":a1", ":b1")] {
        assert_eq!(
            status(flags, &(by(&write, writer) + &by(&read, reader))),
            2,
            "unproven, as every read is empty: {writer} {reader}"
        );
    }
    assert_eq!(status(flags, &(by(&write, "3") + &by(&read, "\"3\""))), 1);
    let (_, stdout) = judged(&["-", "-w", "list-append"], &(write + &by(&read, ":reader")));
    assert!(stdout.contains("in the file, process 1 is \"reader\""), "{stdout}");
}

#[test]
fn times_in_any_notation_reveal_concatenated_logs() {
    let lines = done("write", "1")
        + &done("write", "2")
        + &pair("read", "nil", "1").replace(":process 0", ":process 1");
    let timed = |notation: &str| -> String {
        let line = |(line, second): (&str, &str)| {
            line.replacen('{', &format!("{{:time {} ", notation.replace('S', second)), 1)
        };
        lines.lines().zip(["1", "2", "5", "6", "3", "4"]).map(line).collect()
    };
    for notation in [
        "S000000000",
        "\"S000000000\"",
        "\"S.5\"",
        "\"2026-01-01T00:00:0SZ\"",
        "#inst \"2026-01-01T00:00:0SZ\"",
    ] {
        let (status, stdout) = judged(&["-", "-w", "register"], &timed(notation));
        assert!(status == 2 && stdout.contains("time goes backwards"), "{notation}: {stdout}");
    }
    let (_, stdout) = judged(&["-", "-w", "register"], &timed("\"second S\""));
    assert!(stdout.contains("the `time` \"second 1\" is neither a number nor a date"), "{stdout}");
}

#[test]
fn reads_whose_results_have_another_name_are_not_empty() {
    let history = done("add", "1") + &pair("read", "nil", "[1]").replace(":value [1]", ":result [1]");
    let (status, stdout) = judged(&["-", "-w", "set-full"], &history);
    assert!(status == 2 && stdout.contains("no successful read has a `value` field"), "{stdout}");
}

//! Histories that are not what their judge would take them for.

use super::{judged, pair};

/// A line a record: process, type, f, and whatever else it has.
fn lines(records: &[(u8, &str, &str, &str)]) -> String {
    let line = |(process, kind, f, rest): &(u8, &str, &str, &str)| {
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"{rest}}}\n")
    };
    records.iter().map(line).collect()
}

/// Two keys that are written, and a read of the first.
fn keyed(read: &str) -> String {
    lines(&[
        (0, "invoke", "write", r#","key":"a","value":1"#),
        (0, "ok", "write", r#","key":"a""#),
        (0, "invoke", "write", r#","key":"b","value":2"#),
        (0, "ok", "write", r#","key":"b","value":2"#),
        (1, "invoke", "read", r#","key":"a""#),
        (1, "ok", "read", &format!(r#","value":{read}"#)),
    ])
}

#[test]
fn a_key_beside_the_value_is_the_key() {
    for words in [&["-", "-w", "lin-kv"][..], &["-", "-w", "register", "--independent"]] {
        assert_eq!(judged(words, &keyed("1")).0, 0, "{words:?}");
        let (status, stdout) = judged(words, &keyed("2"));
        assert!(
            status == 1 && stdout.contains("→ 2 (operation 5)") && stdout.contains("read a → 2"),
            "{stdout}"
        );
    }
    let twice =
        keyed("1").replace("\"value\":1", r#""value":["a",1]"#).replace("\"value\":2", r#""value":["b",2]"#);
    assert_eq!(judged(&["-", "-w", "lin-kv"], &twice).0, 0);
    let partly = keyed("1").replace(r#","key":"b""#, "");
    let (status, stdout) = judged(&["-", "-w", "lin-kv"], &partly);
    assert!(status == 2 && stdout.contains("the value must be [key, value], not 2"), "{stdout}");
    let cas = lines(&[
        (0, "invoke", "write", r#","key":1,"value":1"#),
        (0, "ok", "write", r#","key":1,"value":1"#),
        (0, "invoke", "cas", r#","key":1,"value":[1,2]"#),
        (0, "ok", "cas", r#","key":1,"value":[1,2]"#),
    ]);
    assert_eq!(judged(&["-", "-w", "lin-kv"], &cas).0, 0);
}

#[test]
fn who_judges_one_object_says_so_of_several() {
    let tuples = pair("write", "[:a 1]", "[:a 1]")
        + &pair("write", "[:b 2]", "[:b 2]")
        + &pair("read", "[:a nil]", "[:a 1]");
    for input in [tuples, keyed("1")] {
        let (status, stdout) = judged(&["-", "-w", "register"], &input);
        assert!(status == 2 && stdout.contains("add --independent to check each key separately"), "{stdout}");
        assert_eq!(judged(&["-", "-w", "register", "--independent"], &input).0, 0);
    }
    let one = keyed("2").replace("\"b\"", "\"a\"");
    assert_eq!(judged(&["-", "-w", "register"], &one).0, 0);
    // What else a key may mean, nobody knows.
    let ids = lines(&[
        (0, "invoke", "generate", r#","key":"x""#),
        (0, "ok", "generate", r#","key":"x","value":1"#),
        (0, "invoke", "generate", r#","key":"y""#),
        (0, "ok", "generate", r#","key":"y","value":1"#),
    ]);
    let (status, stdout) = judged(&["-", "-w", "unique-ids"], &ids);
    assert!(status == 1 && stdout.contains("ignores the `key`"), "{stdout}");
}

#[test]
fn a_history_of_another_workload_is_unknown() {
    let input = pair("zap", "nil", "1");
    for workload in [
        "bank",
        "broadcast",
        "closed-predicate",
        "comments",
        "counter",
        "echo",
        "g-counter",
        "g-set",
        "g2",
        "kafka",
        "lin-kv",
        "list-append",
        "long-fork",
        "multi-register",
        "mutex",
        "pn-counter",
        "register",
        "rw-register",
        "sequential",
        "set",
        "set-full",
        "total-queue",
        "txn-list-append",
        "txn-rw-register",
        "unique-ids",
    ] {
        let (status, stdout) = judged(&["-", "-w", workload], &input);
        assert_eq!((status, stdout.lines().count()), (2, 2), "{stdout}");
        assert!(stdout.contains("but none of this workload's operations (`"), "{stdout}");
        assert!(stdout.contains("has `zap`, but none"), "{stdout}");
    }
}

/// A client's log: its process, then when each of its operations began and ended, and what it did.
fn log(process: u8, operations: &[(u64, u64, &str, &str)]) -> String {
    let line = |(begun, ended, f, value): &(u64, u64, &str, &str)| {
        let time = |time: &u64| format!(r#","time":{time},"value":{value}"#);
        lines(&[(process, "invoke", f, &time(begun)), (process, "ok", f, &time(ended))])
    };
    operations.iter().map(line).collect()
}

#[test]
fn logs_of_clients_one_after_the_other_are_noticed() {
    let reader = log(0, &[(10, 20, "read", "null"), (200, 210, "read", "0")]);
    let writer = log(1, &[(100, 110, "write", "1")]);
    let (_, stdout) = judged(&["-", "-w", "register", "--initial", "0"], &(reader + &writer));
    let told = "time goes backwards from operation 3 to operation 4, so the order in the file was used; sort the operations";
    assert!(stdout.contains(told), "{stdout}");
    let overlapping = log(0, &[(10, 100, "write", "1")]) + &log(1, &[(50, 150, "read", "0")]);
    assert!(judged(&["-", "-w", "register"], &overlapping).1.contains("goes backwards"));
    // Clients that look at the clock before they get to write.
    let jepsens =
        log(0, &[(1_000_000, 9_000_000, "write", "1")]) + &log(1, &[(8_990_000, 20_000_000, "read", "1")]);
    assert_eq!(judged(&["-", "-w", "register"], &jepsens), (0, "register: valid\n".to_owned()));
}

#[test]
fn runs_one_after_the_other_are_noticed() {
    let run = pair("write", "1", "1") + &pair("read", "nil", "1");
    let counted = |run: &str| -> String {
        run.lines()
            .enumerate()
            .map(|(index, line)| line.replacen('{', &format!("{{:index {index}, "), 1))
            .collect()
    };
    let (_, stdout) = judged(&["-", "-w", "register"], &counted(&run).repeat(2));
    assert!(
        stdout.contains("the indices restart at operation 4, but the file was checked as one run"),
        "{stdout}"
    );
    // Each client may count for itself.
    let clients = counted(&run) + &counted(&run.replace(":process 0", ":process 1"));
    assert_eq!(judged(&["-", "-w", "register"], &clients), (0, "register: valid\n".to_owned()));
}

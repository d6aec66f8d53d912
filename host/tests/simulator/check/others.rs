//! Histories of tests that the bench does not run: each checker refuses what it must, and accepts the same without it.

use glomers_test_support::runs::test;

use super::{check, judged, pair, told};

/// Operations one after the other, each with its value when it was asked for and when it was done.
fn history(operations: &[(&str, &str, &str)]) -> String {
    operations.iter().map(|(f, asked, done)| pair(f, asked, done)).collect()
}

#[test]
fn every_checker_refuses_what_breaks_its_promise() {
    let acquire = ("acquire", "nil", "nil");
    let fork = |x: &str, y: &str| format!("[[:r 1 {x}] [:r 2 {y}]]");
    let (only_x, only_y, both) = (fork("1", "nil"), fork("nil", "1"), fork("1", "1"));
    let phantom = [
        "[[:insert 1 1] [:rp :true {1 1}]]",
        "[[:insert 2 1] [:rp :true {2 1}]]",
        "[[:insert 2 1] [:rp :true {1 1 2 1}]]",
    ];
    for (words, common, wrong, right, finding) in [
        (
            "bank",
            ("read", "nil", "{0 9 1 1}"),
            ("read", "nil", "{0 9 1 2}"),
            ("read", "nil", "{0 8 1 2}"),
            "shows a total of 11",
        ),
        (
            "cas-register",
            ("write", "1", "1"),
            ("cas", "[2 3]", "[2 3]"),
            ("cas", "[1 3]", "[1 3]"),
            "no operation can have written 2",
        ),
        (
            "closed-predicate",
            ("txn", phantom[0], phantom[0]),
            ("txn", phantom[1], phantom[1]),
            ("txn", phantom[2], phantom[2]),
            "G-single-realtime",
        ),
        ("counter", ("add", "3", "3"), ("read", "nil", "2"), ("read", "nil", "3"), "allow only 3"),
        (
            "g2",
            ("insert", "[1 [1 nil]]", "[1 [1 nil]]"),
            ("insert", "[1 [nil 2]]", "[1 [nil 2]]"),
            ("insert", "[2 [nil 2]]", "[2 [nil 2]]"),
            "both found no rows for key 1",
        ),
        (
            "total-queue",
            ("enqueue", "1", "1"),
            ("drain", "nil", "[]"),
            ("drain", "nil", "[1]"),
            "message 1, acknowledged",
        ),
        (
            "long-fork",
            ("read", &only_x, &only_x),
            ("read", &only_y, &only_y),
            ("read", &both, &both),
            "the opposite",
        ),
        (
            "multi-register",
            ("txn", "[[:write :x 1] [:write :y 1]]", "[[:write :x 1] [:write :y 1]]"),
            ("read", "nil", "[[:r :x 1] [:r :y 2]]"),
            ("read", "nil", "[[:r :x 1] [:r :y 1]]"),
            "read [read x → 1, read y → 2]",
        ),
        ("mutex", acquire, acquire, ("release", "nil", "nil"), "the mutex could only be held"),
        (
            "register",
            ("write", "1", "1"),
            ("read", "nil", "2"),
            ("read", "nil", "1"),
            "no operation can have written 2",
        ),
        (
            "sequential",
            ("read", "nil", "[0 [nil]]"),
            ("read", "nil", "[0 [2 nil]]"),
            ("read", "nil", "[0 [nil 1]]"),
            "found 2 of key 0",
        ),
        (
            "set",
            ("add", "1", "1"),
            ("read", "nil", "#{}"),
            ("read", "nil", "#{1}"),
            "element 1, acknowledged",
        ),
        (
            "set-full",
            ("add", "1", "1"),
            ("read", "nil", "#{}"),
            ("read", "nil", "#{1}"),
            "element 1 (acknowledged",
        ),
    ] {
        let writes = ["[[:w 1 1]]", "[[:w 2 1]]"].map(|steps| ("write", steps, steps));
        let history =
            |ops: &[_]| history(&[if words == "long-fork" { &writes[..] } else { &[] }, ops].concat());
        let (status, stdout) = judged(&["-", "-w", words], &history(&[common, wrong]));
        assert!(status == 1 && stdout.contains(finding), "{stdout}");
        let (status, stdout) = judged(&["-", "-w", words], &history(&[common, right]));
        assert!(status == 0 && stdout.starts_with(&format!("{words}: valid\n")), "{stdout}");
    }
    let comments = |read| history(&[("write", "1", "1"), ("write", "2", "2"), ("read", "nil", read)]);
    assert_eq!(judged(&["-", "-w", "comments"], &comments("#{2}")).0, 1);
    assert_eq!(judged(&["-", "-w", "comments"], &comments("#{1}")).0, 0);
}

#[test]
fn what_is_promised_can_be_told() {
    let overdrawn = history(&[("read", "nil", "{0 9 1 1}"), ("read", "nil", "{0 11 1 -1}")]);
    let flickering = history(&[("add", "1", "1"), ("read", "nil", "[]"), ("read", "nil", "[1]")]);
    let begun = history(&[("read", "nil", "0")]);
    let blind = history(&[
        ("txn", "[[:w 1 1]]", "[[:w 1 1]]"),
        ("txn", "[[:w 1 2]]", "[[:w 1 2]]"),
        ("txn", "[[:r 1 nil]]", "[[:r 1 1]]"),
    ]);
    let circular = history(&[("txn", "[[:r 1 nil]]", "[[:r 1 1]]"), ("txn", "[[:w 1 1]]", "[[:w 1 1]]")]);
    let keyed = history(&[("acquire", "[1 nil]", "[1 nil]"), ("acquire", "[2 nil]", "[2 nil]")]);
    let twice = history(&[("enqueue", "1", "1"), ("dequeue", "nil", "1"), ("dequeue", "nil", "1")]);
    let preset = history(&[("txn", "[[:read :x nil]]", "[[:read :x 0]]")]);
    let tables = history(&[
        ("write", "[1 [[:w 0 1]]]", "[1 [[:w 0 1]]]"),
        ("write", "[2 [[:w 0 2]]]", "[2 [[:w 0 2]]]"),
        ("read", "[1 [[:r 0 nil]]]", "[1 [[:r 0 1]]]"),
    ]);
    for (checker, input, flags, without, with) in [
        ("total-queue", &twice, &["--strict"][..], 1, 1),
        ("multi-register", &preset, &["--initial", "{:x 0}"], 1, 0),
        ("multi-register", &tables, &["--independent"], 2, 0),
        ("bank", &overdrawn, &["--negative-balances"], 1, 0),
        ("bank", &overdrawn, &["--negative-balances", "--total-amount", "11"], 1, 1),
        ("set-full", &flickering, &["--linearizable"], 0, 1),
        ("register", &begun, &["--initial", "0"], 1, 0),
        ("rw-register --consistency-models serializable", &blind, &["--linearizable-keys"], 0, 1),
        ("rw-register --consistency-models serializable", &blind, &["--sequential-keys"], 0, 1),
        ("rw-register --consistency-models serializable", &blind, &["--wfr-keys"], 0, 0),
        ("rw-register", &circular, &["--anomalies", "G1c,G1a"], 1, 0),
        ("rw-register", &circular, &["--anomalies", "G1c-realtime"], 1, 1),
        ("mutex", &keyed, &["--independent"], 2, 0),
    ] {
        let words = Vec::from_iter(["-", "-w"].into_iter().chain(checker.split(' ')));
        assert_eq!(judged(&words, input).0, without, "{checker}");
        assert_eq!(judged(&[&words[..], flags].concat(), input).0, with, "{checker} {flags:?}");
    }
}

#[test]
fn other_register_checkers_point_to_multi_register() {
    let write = "[[:write :x 1] [:write :y 1]]";
    for (checker, f) in [("rw-register", "txn"), ("register", "txn"), ("cas-register", "write")] {
        let (status, stdout) = judged(&["-", "-w", checker], &pair(f, write, write));
        assert!(status == 2 && stdout.contains("pass -w multi-register"), "{stdout}");
    }
}

#[test]
fn an_echo_without_a_reply_fails_without_faults() {
    let flags = "-w echo --plugin saboteur --node-count 1 --time-limit 10 --seed 1 --no-report";
    for (more, expected) in
        [("--set fault=late", 1), ("--nemesis kill --nemesis-interval 1 --rate 50 --strict", 0)]
    {
        let run = test(&format!("{flags} {more}"));
        assert!(run.status() == expected && run.stdout().contains(" timed out"), "{more}: {}", run.stdout());
        let (status, stdout, _) = told(&check(&[run.store.path().join("latest").to_str().unwrap()], b""));
        assert!(status == expected && stdout.contains("the echo of "), "{more}: {stdout}");
    }
}

#[test]
fn a_flag_that_the_checker_does_not_know_is_refused() {
    for (words, message) in [
        (
            &["-w", "txn-rw-register", "--linearizable-keys"][..],
            "--linearizable-keys is for -w rw-register, not for txn-rw-register",
        ),
        (
            &["-w", "mutex", "--initial", "1"],
            "--initial is for -w cas-register, multi-register, register, not for mutex",
        ),
        (
            &["-w", "lin-kv", "--independent"],
            "--independent does not apply to simulator workloads such as lin-kv",
        ),
        (
            &["-w", "lin-kv", "--consistency-models", "serializable"],
            "--consistency-models is for -w closed-predicate, list-append, rw-register, txn-list-append, txn-rw-register, not",
        ),
        (&["-w", "set", "--option", "a=1"], "--option applies only to workload components, not to set"),
        (
            &["-w", "rw-register", "--anomalies", "G9"],
            "unknown anomaly \"G9\"; expected one of: G-nonadjacent, ",
        ),
    ] {
        let (status, stdout, stderr) = told(&check(&[&["-"], words].concat(), b""));
        assert!(status == 254 && stdout.is_empty() && stderr.contains(message), "{stderr}");
    }
}

#[test]
fn a_history_without_reads_is_not_silently_valid() {
    let (status, stdout) = judged(&["-", "-w", "counter"], &history(&[("add", "1", "1")]));
    assert_eq!(
        (status, &*stdout),
        (2, "counter: UNKNOWN\n  inconclusive: nothing was checked: no `read` succeeded\n")
    );
}

#[test]
fn all_that_transactions_show_is_summed_up() {
    let txn = |value: &str| pair("txn", value, value);
    let intermediate = txn("[[:append :y 1] [:append :y 2]]") + &txn("[[:r :y [1]]]").repeat(7);
    let aborted = txn("[[:append :z 1]]").replace(":ok", ":fail") + &txn("[[:r :z [1]]]");
    let input = intermediate + &aborted;
    let (status, stdout) = judged(&["-", "-w", "list-append"], &input);
    assert!(status == 1 && stdout.contains("found: 1 G1a, 7 G1b"), "{stdout}");
    assert!(stdout.contains("\n  Aborted read (G1a): "), "one of each kind is shown: {stdout}");
    assert!(stdout.contains("this rules out read-"), "{stdout}");
}

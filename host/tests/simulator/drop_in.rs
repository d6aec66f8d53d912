//! Command lines that were written for Maelstrom, and loads that cannot be simulated.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::runs::{test, test_with};

use super::native::INIT_OK;

const ECHO: &str = "-w echo --plugin echo --time-limit 1 --seed 1 --no-report";

#[test]
fn the_last_of_a_repeated_flag_wins() {
    for (flags, nodes) in [
        ("--node-count 1 -w echo --no-report --node-count 2", "2 nodes"),
        ("--nodes a,b,d --nodes e,f", "2 nodes"),
        ("-n a -n b -n d", "3 nodes"),
    ] {
        let run = test(&format!("{ECHO} {flags}"));
        assert!(run.stdout().starts_with(&format!("echo on {nodes}: valid")), "{flags}: {}", run.stderr());
    }
}

#[test]
fn jepsen_flags_are_ignored_with_a_note() {
    let run = test(&format!("{ECHO} --no-ssh --username me --password hunter2 --leave-db-running --no-ssh"));
    assert_eq!(run.status(), 0, "{}", run.stderr());
    assert_eq!(run.stderr().matches(" is ignored").count(), 4, "{}", run.stderr());
    assert!(!(run.stdout() + &run.stderr() + &run.file("test.json")).contains("hunter2"));
}

#[test]
fn node_arguments_need_no_separator() {
    let script = tempfile::NamedTempFile::new().unwrap();
    fs::write(script.path(), format!("echo \"got $*\" >&2; {INIT_OK} cat >/dev/null")).unwrap();
    let path = script.path().to_str().unwrap();
    let words = [
        "-w",
        "echo",
        "--bin",
        "/bin/sh",
        path,
        "--nodes",
        "n1",
        "one",
        "--rate",
        "0",
        "--time-limit",
        "0.1",
    ];
    let run = test_with(&[&words[..], &["--", "--two"]].concat());
    assert_eq!(run.file("node-logs/n1.log"), "got one --two\n");
    // Neither a mistyped flag nor a stray word after a plugin is an argument.
    for run in [test_with(&[&words[..], &["–-nemesis"]].concat()), test(&format!("{ECHO} stray"))] {
        assert_eq!(run.status(), 254, "{}", run.stdout());
    }
}

#[test]
fn maelstrom_commands_name_their_equivalent() {
    for (command, equivalent) in [("demo", "host challenges"), ("doc", "host man"), ("analyze", "host check")]
    {
        let output = Command::new(host_executable()).args([command, "-t", "-1"]).output().unwrap();
        assert_eq!(output.status.code(), Some(254));
        assert!(String::from_utf8_lossy(&output.stderr).contains(equivalent), "{output:?}");
    }
}

#[test]
fn kafka_clients_start_at_zero_except_in_old_schedules() {
    let kafka = "-w kafka --plugin kafka --node-count 1 --concurrency 2n --rate 200 --time-limit 3 --seed 1 --no-report";
    let (zero, committed) = (test(kafka), test(&format!("{kafka} --kafka-start committed")));
    assert!(zero.file("journal.jsonl") != committed.file("journal.jsonl"));
    let old = committed.file("schedule.json").replace(" --kafka-start committed", "");
    assert!(!old.contains("kafka-start"));
    for (schedule, original) in [(zero.file("schedule.json"), &zero), (old, &committed)] {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), schedule).unwrap();
        let replay = test_with(&["--no-report", "--schedule", file.path().to_str().unwrap()]);
        assert!(replay.file("journal.jsonl") == original.file("journal.jsonl"));
    }
}

#[test]
fn a_load_that_cannot_be_simulated_is_refused() {
    for (flags, advice) in [
        ("--rate 1000000000", "lower --rate"),
        ("--time-limit 1000000000", "lower --rate or --time-limit"),
        ("--nemesis kill --nemesis-interval 0.000000001", "raise --nemesis-interval"),
        ("-w txn-list-append --rate 10000 --max-txn-length 1000000", "lower --max-txn-length"),
    ] {
        let run = test(&format!("{ECHO} {flags}"));
        assert!(run.status() == 254 && run.stderr().contains(advice), "{flags}: {}", run.stderr());
    }
}

//! `schedule.json`: a run done again, and scenarios that somebody has written.

use std::path::Path;

use glomers_test_support::runs::{EVERYTHING, Finished, test, test_with};

/// A scenario in a file of its own, with this in its schedule.
fn scenario(test: &str, entries: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let text = format!(
        "{{\"plugin\": {{\"name\": \"unique-ids\"}},\n\"test\": \"{test}\",\n\"schedule\": [\n{entries}\n]}}\n"
    );
    std::fs::write(file.path(), text).expect("it can be written");
    file
}

fn run(file: &Path) -> Finished {
    test_with(&["--schedule", file.to_str().expect("a path of letters"), "--no-report"])
}

#[test]
fn every_run_can_be_done_again_from_its_schedule() {
    let swaps = "partition,pause,swap=lin-kv";
    for (workload, plugin, more) in [
        ("echo", "echo", ""),
        ("unique-ids", "unique-ids", "--latency 20 --latency-dist exponential"),
        ("broadcast", "broadcast", "--latency 10 --loss 0.1 --duplicate 0.1 --scheduling-jitter 20"),
        ("g-set", "g-set", "--slow-links 0.2 --one-way-cuts 0.1"),
        ("g-counter", "g-counter", "--latency 5"),
        ("pn-counter", "pn-counter", "--start-spread 2000"),
        ("kafka", "kafka", "--latency 5 --head-of-line"),
        ("kafka", "kafka-lin-kv", "--lww-merge"),
        ("lin-kv", "lin-kv", "--latency 10"),
        ("txn-list-append", "txn-list-append", "--latency 5 --latency-dist uniform"),
        ("txn-rw-register", "txn-rw-register", "--latency 10"),
        ("lin-kv", "lin-kv", "--swap-fresh"),
    ] {
        let faults = if more == "--swap-fresh" {
            swaps.to_owned()
        } else {
            format!("{EVERYTHING},kill,wipe,corrupt,slow-disk")
        };
        let first = test(&format!(
            "-w {workload} --plugin {plugin} --concurrency 2n --rate 50 --time-limit 10 --nemesis {faults} \
             --nemesis-interval 2 --seed 3 --no-report {more}"
        ));
        let again = run(&first.store.path().join("latest/schedule.json"));
        assert_eq!(first.status(), again.status(), "{plugin}: {}", again.stderr());
        for file in ["journal.jsonl", "history.jsonl", "results.json", "node-logs/n1.log", "schedule.json"] {
            assert!(first.file(file) == again.file(file), "{plugin}: {file} differs");
        }
    }
}

/// It is compressed, and has another name.
#[test]
fn a_long_schedule_is_found_all_the_same() {
    let first = test("-w echo --plugin echo --rate 2000 --time-limit 15 --seed 1 --no-report");
    let schedule = first.store.path().join("latest/schedule.json");
    assert!(!schedule.exists());
    assert!(run(&schedule).file("journal.jsonl") == first.file("journal.jsonl"));
}

#[test]
fn our_own_scenarios_come_out_as_expected() {
    let pattern = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/*.json");
    let run = test_with(&["--schedule", pattern]);
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    assert!(run.stdout().contains("scenarios, 0 not as expected"), "{}", run.stdout());
}

/// Every scenario in a text of ours, between "```json" and "```".
fn examples(text: &str) -> impl Iterator<Item = &str> {
    let blocks = text.split("```json\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.filter(|block| block.contains("\"schedule\""))
}

#[test]
fn the_scenarios_in_the_docs_come_out_as_they_say() {
    for example in examples(include_str!("../../docs/schedule.md")) {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), example).expect("it can be written");
        let run = run(file.path());
        assert!(run.stdout().contains(", as expected"), "{example}\n{}{}", run.stdout(), run.stderr());
    }
}

#[test]
fn another_plugin_runs_the_same_scenario_and_is_told_apart() {
    let first = test("-w broadcast --plugin broadcast --rate 20 --time-limit 5 --seed 1 --no-report");
    let schedule = first.store.path().join("latest/schedule.json");
    let other =
        test_with(&["--schedule", schedule.to_str().unwrap(), "--plugin", "broadcast-flood", "--no-report"]);
    assert_eq!(other.status(), 0, "{}{}", other.stdout(), other.stderr());
    assert!(
        other.stderr().contains("was recorded with a different version of broadcast"),
        "{}",
        other.stderr()
    );
    assert!(first.file("history.jsonl").lines().count() == other.file("history.jsonl").lines().count());
}

#[test]
fn what_makes_no_sense_is_named_with_its_line() {
    for (entry, complaint) in [
        (r#"{"at": 1, "node": "n9", "f": "generate"}"#, "unknown node n9; the nodes are n1, n2"),
        (r#"{"at": 1, "node": "n1", "f": "read"}"#, "unknown operation read; expected one of: generate"),
        (r#"{"at": 1, "node": "n1", "f": "generate", "value": 3}"#, "generate: `value` must be null, got 3"),
        (r#"{"at": -1, "node": "n1", "f": "generate"}"#, "`at` must be from 0 to 10^9 seconds"),
        (r#"{"at": 1, "fault": "earthquake"}"#, "unknown fault `earthquake`"),
        (r#"{"at": 2, "until": 1, "fault": "kill", "nodes": ["n1"]}"#, "the fault ends before it begins"),
        (r#"{"message": "n1 to n2", "lost": true}"#, r#"must have the form "n1 -> n2""#),
        (r#"{"message": "n1 -> n2"}"#, "a message entry needs"),
        (r#"{"at": 1, "who": "n1"}"#, "unknown field `who`"),
        (
            r#"{"at": 1, "node": "n1", "f": "generate", "fault": "kill", "nodes": ["n1"]}"#,
            "`fault` in an entry with `f`",
        ),
        ("{}", "unknown kind of entry"),
        (
            r#"{"at": 1, "node": "n1", "worker": 1, "f": "generate"}"#,
            "worker 1 is connected to n2, not to n1; give only one of `worker` and `node`",
        ),
        (r#"{"at": 1, "fault": "partition", "isolated": ["n1"], "cut": {}}"#, "`cut` for this partition"),
        (r#"{"at": 1, "until": 2, "fault": "swap", "nodes": ["n1"]}"#, "`until` for this swap"),
        (r#"{"message": "n1 -> n2", "lost": true, "latency-ms": 3}"#, "a `lost` message never arrives"),
        (r#"{"crash": "n1", "kept": [0, 0]}"#, "`kept` must name each write once, in ascending order"),
        (r#"{"crash": "n1", "kept": [1, 0]}"#, "`kept` must name each write once, in ascending order"),
        (r#"{"crash": "n1", "kept": [0], "torn": 3}"#, "`torn` is the fraction of the value that remains"),
    ] {
        let file = scenario(
            "-w unique-ids --nodes n1,n2",
            &format!("{{\"start\": \"n1\", \"after-ms\": 1}},\n{entry}"),
        );
        let run = run(file.path());
        assert_eq!((run.status(), run.stderr().lines().count()), (254, 1), "{entry}: {}", run.stderr());
        assert!(run.stderr().contains("line 5: "), "{entry}: {}", run.stderr());
        assert!(run.stderr().contains(complaint), "{entry}: {}", run.stderr());
    }
}

/// What is passed over could be all that the scenario is about.
#[test]
fn a_key_that_nobody_knows_is_no_scenario() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    for (head, complaint) in [
        (r#""shedule": []"#, "line 2: unknown field `shedule`"),
        (r#""program": {"name": "x"}"#, "line 2: invalid type: map"),
    ] {
        std::fs::write(file.path(), format!("{{\"test\": \"-w echo\",\n{head}}}"))
            .expect("it can be written");
        let run = run(file.path());
        assert_eq!((run.status(), run.stderr().lines().count()), (254, 1), "{}", run.stderr());
        assert!(run.stderr().contains(complaint), "{}", run.stderr());
    }
}

#[test]
fn an_entry_that_finds_nothing_to_decide_is_told() {
    let entries = "{\"at\": 0.5, \"node\": \"n1\", \"f\": \"generate\"},\n{\"message\": \"n1 -> n2\", \"nth\": 7, \"lost\": true}";
    let file = scenario("-w unique-ids --nodes n1,n2 --time-limit 1", entries);
    let run = run(file.path());
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    assert!(run.stderr().contains("line 5: ") && run.stderr().contains("had no effect"), "{}", run.stderr());
    assert_eq!(run.file("history.jsonl").lines().count(), 2);
}

#[test]
fn a_fault_that_begins_when_the_load_is_over_is_told() {
    let kill = |at| format!("{{\"at\": {at}, \"until\": 9, \"fault\": \"kill\", \"nodes\": [\"n1\"]}}");
    for (at, is_idle) in [(0.5, false), (1.5, true)] {
        let run = run(scenario("-w unique-ids --nodes n1,n2 --time-limit 1", &kill(at)).path());
        let told = run.stderr().contains("had no effect: the load had ended by then");
        assert_eq!(told, is_idle, "at {at}: {}", run.stderr());
    }
}

#[test]
fn writes_that_a_crash_cannot_keep_are_told() {
    for (kept, is_idle) in [("[0]", false), ("[0, 70]", true)] {
        let entries = format!(
            r#"{{"at": 0.5, "node": "n1", "f": "write", "value": [0, 1]}},
               {{"at": 0.55, "until": 1, "fault": "kill", "nodes": ["n1"]}},
               {{"crash": "n1", "kept": {kept}}}"#
        );
        let file = scenario("-w lin-kv --nodes n1 --time-limit 2 --sync-latency 100", &entries);
        let run = test_with(&["--schedule", file.path().to_str().expect("letters"), "--plugin", "lin-kv"]);
        let told = run.stderr().contains("no such crash had that many unsynced writes");
        assert_eq!(told, is_idle, "{kept}: {}", run.stderr());
    }
}

/// A value is broadcast while n1 is hit, and another fault of the kind is over.
#[test]
fn a_fault_lasts_until_its_own_end_whatever_becomes_of_others_of_its_kind() {
    for (long, short) in [
        (r#""kill", "nodes": ["n1"]"#, r#""kill", "nodes": ["n1", "n2"]"#),
        (r#""kill", "nodes": ["n1"]"#, r#""wipe", "nodes": ["n2"]"#),
        (r#""pause", "nodes": ["n1"]"#, r#""pause", "nodes": ["n2"]"#),
        (r#""partition", "isolated": ["n1"]"#, r#""partition", "isolated": ["n2"]"#),
    ] {
        let entries = format!(
            r#"{{"at": 1, "until": 4, "fault": {long}}},
               {{"at": 1.5, "until": 2, "fault": {short}}},
               {{"at": 2.5, "node": "n3", "f": "broadcast", "value": 7}},
               {{"at": 3.5, "node": "n1", "f": "read"}},
               {{"at": 9.5, "node": "n1", "f": "read"}}"#
        );
        let file = scenario("-w broadcast --nodes n1,n2,n3 --time-limit 10", &entries);
        let first =
            test_with(&["--schedule", file.path().to_str().expect("letters"), "--plugin", "broadcast"]);
        let history = first.file("history.jsonl");
        let found = history.lines().filter(|line| line.contains(r#""f":"read","value":[7]"#));
        let times = found.map(|line| {
            let op: serde_json::Value = serde_json::from_str(line).expect("an operation is JSON");
            op["time"].as_u64().expect("a time")
        });
        let first_ns = times.min().expect("it is found in the end");
        assert!(first_ns >= 4_000_000_000, "{long}, {short}: {history}");
        let spans = first.file("spans.json");
        for span in [r#""from":1000000000,"to":4000000000"#, r#""from":1500000000,"to":2000000000"#] {
            assert!(spans.contains(span), "{long}, {short}: {spans}");
        }
        let again = run(&first.store.path().join("latest/schedule.json"));
        assert!(again.file("journal.jsonl") == first.file("journal.jsonl"), "{long}, {short}");
    }
}

#[test]
fn a_swap_that_did_not_happen_is_told() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    for (successor, told) in [
        ("", "had no effect: there is no plugin to swap to; add `--nemesis swap=FILE` to `test`"),
        (
            "--nemesis swap=unique-ids",
            "no swap succeeded, so the new plugin is untested: the new plugin would lose state",
        ),
    ] {
        let text = format!(
            r#"{{"plugin": {{"name": "g-set"}}, "test": "-w g-set --nodes n1,n2 --time-limit 2 {successor}", "expect": "valid",
                "schedule": [{{"at": 0.5, "node": "n1", "f": "add", "value": 1}}, {{"at": 1, "fault": "swap", "nodes": ["n1"]}}]}}"#
        );
        std::fs::write(file.path(), text).expect("it can be written");
        let run = run(file.path());
        let output = (run.stdout() + &run.stderr()).replace("\n  ", " ");
        assert!(output.contains(told), "{output}");
    }
}

#[test]
fn a_node_that_is_cut_off_may_refuse_where_nothing_wrong_is_expected() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let entries = r#"{"at": 0.5, "fault": "partition", "isolated": ["n1"]},
                     {"at": 1.0, "node": "n1", "f": "write", "value": [0, 1]}"#;
    let test = "-w lin-kv --nodes n1,n2,n3 --time-limit 2";
    let text = format!(
        r#"{{"plugin": {{"name": "lin-kv"}}, "test": "{test}", "expect": "valid", "schedule": [{entries}]}}"#
    );
    std::fs::write(file.path(), text).expect("it can be written");
    let run = run(file.path());
    assert_eq!(run.status(), 0, "{}", run.stdout());
    assert!(
        run.stdout().contains("valid, as expected; the run proves little: no `write`"),
        "{}",
        run.stdout()
    );
}

#[test]
fn operations_of_a_node_are_done_by_whoever_is_free_there() {
    let write = r#"{"at": 0.5, "node": "n1", "f": "write", "value": [0, 1]}"#;
    let file =
        scenario("-w lin-kv --nodes n1,n2 --concurrency 2n --time-limit 1", &format!("{write},\n{write}"));
    let run = test_with(&[
        "--schedule",
        file.path().to_str().expect("letters"),
        "--plugin",
        "lin-kv",
        "--no-report",
    ]);
    let history = run.file("history.jsonl");
    let kinds: Vec<_> = history.lines().take(2).map(|line| line.contains("\"invoke\"")).collect();
    assert_eq!(kinds, [true, true], "{history}");
}

#[test]
fn a_node_that_knows_nothing_of_what_it_is_asked_is_not_excused() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let text = r#"{"plugin": {"name": "unique-ids"}, "test": "-w echo --nodes n1,n2 --time-limit 2", "expect": "valid", "schedule": [
                    {"at": 0.1, "fault": "partition", "isolated": ["n1"]}, {"at": 0.5, "node": "n2", "f": "echo", "value": "a"}]}"#;
    std::fs::write(file.path(), text).expect("it can be written");
    let run = run(file.path());
    assert_eq!(run.status(), 1, "{}", run.stdout());
}

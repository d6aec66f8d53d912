//! A pass needs evidence. These tests use the cheapest mistakes of `benches/mistakes`; the benchmark grades all of them.

use glomers_test_support::design;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::host;

/// The JSON output of a command for the program `DESIGN/MISTAKE` or `DESIGN/correct`.
fn run(words: &str, name: &str) -> Value {
    let (design, mistake) = name.split_once('/').unwrap();
    let design = design::all().unwrap().into_iter().find(|known| known.name == design).unwrap();
    let mistake =
        (mistake != "correct").then(|| design.mistakes.iter().find(|known| known.name == mistake).unwrap());
    let place = tempfile::tempdir().unwrap();
    let program = design.write(mistake, place.path()).unwrap();
    let words: Vec<_> = words.split(' ').chain(["--json", "--program", program.to_str().unwrap()]).collect();
    let output = host(place.path(), &words);
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)))
}

/// Checks that each program is valid, and has a doubt with this text, or none if the text is empty.
fn assert_doubts(flags: &str, programs: &[(&str, &str)]) {
    with_language("js", |_| {
        for (name, expected) in programs {
            let results = run(&format!("test --no-report --seed 1 {flags}"), name);
            let doubt = results["doubt"].as_str().unwrap_or_default();
            assert_eq!(results["valid?"], true, "{name}: {}", results["violations"]);
            assert!(doubt.contains(expected) && doubt.is_empty() == expected.is_empty(), "{name}: {doubt:?}");
        }
    });
}

#[test]
fn every_mistake_applies_to_its_design() {
    let (place, designs) = (tempfile::tempdir().unwrap(), design::all().unwrap());
    for design in &designs {
        for mistake in &design.mistakes {
            design.write(Some(mistake), place.path()).unwrap();
        }
    }
    assert!(designs.iter().map(|design| design.mistakes.len()).sum::<usize>() >= 60);
}

#[test]
#[ignore = "suite: js-programs"]
fn a_store_must_return_the_writes_of_other_transactions() {
    assert_doubts(
        "-w txn-rw-register --consistency-models read-uncommitted --node-count 1 --concurrency 2n --rate 200 --time-limit 2",
        &[
            ("txn-eager/correct", ""),
            ("txn-batch/correct", ""),
            ("txn-eager/forgets-each-transaction", "n0 never read a value written by another transaction"),
            ("txn-eager/keeps-a-store-for-each-client", "not shared between clients"),
            ("txn-batch/never-replaces-a-value", "only the first write"),
        ],
    );
}

#[test]
#[ignore = "suite: js-programs"]
fn a_value_that_no_client_wrote_fails_the_test() {
    with_language("js", |_| {
        for (workload, name) in [
            (
                "txn-rw-register --consistency-models read-uncommitted",
                "txn-eager/reads-the-key-instead-of-its-value",
            ),
            ("broadcast", "broadcast-retry/returns-every-possible-value"),
        ] {
            let flags = "--node-count 1 --rate 200 --time-limit 2";
            let results = run(&format!("test --no-report --seed 1 -w {workload} {flags}"), name);
            assert!(results["violations"].to_string().contains("unwritten-read"), "{name}: {results}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_log_must_return_a_committed_offset() {
    assert_doubts(
        "-w kafka --node-count 1 --concurrency 2n --key-count 1 --max-writes-per-key 40 --rate 500 --time-limit 4",
        &[("kafka-memory/correct", ""), ("kafka-memory/does-not-store-commits", "returned none of them")],
    );
}

#[test]
#[ignore = "suite: js-programs"]
fn every_node_must_answer_and_its_reads_must_follow_the_writes() {
    assert_doubts(
        "-w broadcast --node-count 2 --rate 10 --time-limit 20",
        &[
            ("broadcast-retry/correct", ""),
            (
                "broadcast-retry/waits-for-a-lock-that-only-the-first-node-releases",
                "n1 did not answer the final read",
            ),
        ],
    );
}

#[test]
#[ignore = "suite: js-programs"]
fn every_node_must_complete_each_kind_of_operation() {
    assert_doubts(
        "-w g-counter --node-count 2 --rate 10 --time-limit 20",
        &[
            ("counter-cas/correct", ""),
            ("counter-cas/adds-only-at-the-first-node", "no `add` succeeded at n1"),
        ],
    );
}

#[test]
#[ignore = "suite: js-programs"]
fn a_race_that_only_some_seeds_show_fails_the_grade() {
    with_language("js", |_| {
        for (challenge, name, verdict) in [
            ("4", "counter-buffer/zeroes-the-buffer-after-the-write", "invalid"),
            ("4", "counter-buffer/correct", "pass"),
            ("3b", "broadcast-log/moves-the-cursor-of-a-slow-timer", "invalid"),
            ("3b", "broadcast-log/correct", "pass"),
        ] {
            let rows = run(&format!("challenges {challenge}"), name);
            assert_eq!(rows[0]["verdict"], verdict, "{name}: {rows}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_node_that_crashed_before_the_setup_is_not_told_to_check_its_handlers() {
    with_language("js", |_| {
        let reason =
            run("challenges 3b", "broadcast-gossip/starts-its-timer-before-the-topology")[0]["reason"]
                .to_string();
        assert!(reason.contains("TypeError") && !reason.contains("check that"), "{reason}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_deadlock_that_only_a_search_reaches_fails_its_challenge() {
    with_language("js", |_| {
        let row = &run("challenges 3b", "broadcast-gossip/deadlocks-if-two-broadcasts-overlap")[0];
        assert!(row["verdict"] != "pass" && row["evidence"].to_string().contains("deadlock"), "{row}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_race_on_one_key_fails_5b_before_the_main_run() {
    with_language("js", |_| {
        let row = &run("challenges 5b", "kafka-lists/creates-a-log-without-comparing")[0];
        assert!(row["verdict"] == "invalid" && row["replay"].to_string().contains("--key-count 1 "), "{row}");
        assert!(row["figures"].as_array().unwrap().is_empty(), "only the main run has figures: {row}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_reply_that_maelstrom_ignores_fails_the_test_and_the_check() {
    let adds_despite_error = "let sum = 0;
        require('readline').createInterface({ input: process.stdin }).on('line', line => {
          const { src, dest, body } = JSON.parse(line);
          sum += body.delta ?? 0;
          const success = { type: `${body.type}_ok`, value: body.type === 'read' ? sum : undefined };
          const reply = body.delta === 4 ? { type: 'error', code: 11 } : success;
          console.log(JSON.stringify({ src: dest, dest: src, body: { ...reply, in_reply_to: body.msg_id } }));
        });";
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        std::fs::write(place.path().join("main.js"), adds_despite_error).unwrap();
        let status =
            |words: &str| host(place.path(), &Vec::from_iter(words.split(' '))).status.code().unwrap();
        let test = "test -w g-counter --program main.js --node-count 1 --rate 50 --time-limit 2 --seed 1";
        let history = "check store/latest/history.jsonl -w g-counter";
        assert_eq!([test, "check store/latest", history].map(status), [1, 1, 1]);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_grade_says_what_the_nodes_did() {
    with_language("js", |_| {
        for (challenge, name, verdict, text) in [
            ("4", "counter-backup/correct", "pass", ""),
            (
                "4",
                "counter-backup/waits-for-a-lost-copy-under-its-lock",
                "unproven",
                "stopped answering `add`",
            ),
            ("3b", "broadcast-direct/does-not-answer-its-peers", "invalid", "received the `rumour`"),
            ("3b", "broadcast-gossip/stores-positions-instead-of-values", "invalid", "--scattered-values"),
        ] {
            let row = &run(&format!("challenges {challenge}"), name)[0];
            assert!(row["verdict"] == verdict && row.to_string().contains(text), "{name}: {row}");
        }
        assert!(!run("challenges 3b", "broadcast-gossip/correct").to_string().contains("scattered"));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_hunt_blames_short_timeouts_only_on_a_network_that_the_user_chose() {
    with_language("js", |_| {
        let hunt = |flags| run(&format!("hunt -w g-counter --first {flags}"), "counter-impatient/correct");
        assert_eq!(hunt("--runs 60")["invalid"], 0);
        assert_eq!(
            hunt("--runs 8 --latency 100 --latency-dist constant")["findings"][0]["problem"],
            "no-progress"
        );
    });
}

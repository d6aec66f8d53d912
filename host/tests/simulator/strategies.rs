//! Search strategies, shards and JUnit reports, as a user of `host hunt` meets them.

use std::path::Path;
use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{test, test_with};
use serde_json::Value;

fn host(folder: &Path, words: &str) -> Output {
    let mut command = Command::new(host_executable());
    command
        .args(words.split_whitespace())
        .env("GLOMERS_PLUGINS", plugins())
        .current_dir(folder)
        .output()
        .unwrap()
}

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn runs_with_strategies_replay_byte_for_byte_from_their_schedules() {
    for (subject, seeds) in [("-w lin-kv --plugin lin-kv", 1..13), ("-w g-counter --plugin g-counter", 1..5)]
    {
        for seed in seeds {
            let first = test(&format!(
                "{subject} --swarm --strategies --liveness --seed {seed} --no-report \
                 --nemesis partition,one-way,kill,pause,loss,duplicate,slow,slow-disk"
            ));
            let schedule = first.store.path().join("latest/schedule.json");
            let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
            for file in ["journal.jsonl", "history.jsonl", "results.json", "schedule.json"] {
                assert!(first.file(file) == again.file(file), "{subject}, seed {seed}: {file} differs");
            }
        }
    }
}

#[test]
fn only_the_strategy_of_overlaps_slows_one_node_while_another_is_down() {
    let overlaps = |strategies: &str, seed: u64| {
        let flags = "-w unique-ids --plugin unique-ids --nemesis slow,kill --no-report";
        let run = test(&format!("{flags} --seed {seed} --strategies={strategies}"));
        let spans: Value = serde_json::from_str(&run.file("spans.json")).unwrap();
        let of = |family: &'static str| {
            spans["faults"].as_array().unwrap().iter().filter(move |it| it["family"] == family)
        };
        // The handover between two rounds takes less than a millisecond.
        let begins_in = |one: &Value, other: &Value| {
            one["from"].as_u64().unwrap() + 1_000_000 < other["to"].as_u64().unwrap_or(u64::MAX)
        };
        of("slow").any(|slow| {
            of("kill")
                .any(|down| slow["nodes"] != down["nodes"] && begins_in(slow, down) && begins_in(down, slow))
        })
    };
    // None of these seeds has steady load, whose faults are independent of each other.
    let seed = (2000..2024).find(|seed| overlaps("rounds,overlaps", *seed)).expect("a run with an overlap");
    assert!(!overlaps("rounds", seed));
}

/// n2 backs off during the partition. If its timers stayed slow afterwards, its next retry would come after the final reads.
#[test]
fn slow_timers_end_before_the_final_reads() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = serde_json::json!({
        "version": 1,
        "test": "-w broadcast --plugin broadcast-flood --nodes n1,n2 --start-timers --time-limit 5 --slow-timers n2=1000",
        "schedule": [
            {"at": 1, "until": 5, "fault": "partition", "isolated": ["n2"]},
            {"at": 2, "node": "n2", "f": "broadcast", "value": 9},
        ],
        "expect": "valid",
    });
    std::fs::write(folder.path().join("slow.json"), scenario.to_string()).unwrap();
    let replay = host(folder.path(), "test --no-report --schedule slow.json");
    assert_eq!(replay.status.code(), Some(0), "{}", stdout(&replay));
}

#[test]
fn a_varied_setting_that_causes_a_bug_is_in_the_shrunk_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let flags = "-w lin-kv --plugin lin-kv --nemesis kill --liveness=off --no-report --for 1h --runs 16";
    let found = host(folder.path(), &format!("hunt {flags} --vary storage=disk,memory --corpus corpus"));
    assert!(stdout(&found).contains("--set storage=memory"), "{}", stdout(&found));
    assert_eq!(host(folder.path(), "test --no-report --schedule corpus/*.json").status.code(), Some(0));
    let both = host(folder.path(), &format!("hunt {flags} --vary storage=disk,memory --set storage=disk"));
    assert_eq!(both.status.code(), Some(254));
}

#[test]
fn a_hunt_honours_the_availability_that_is_asked_for() {
    let folder = tempfile::tempdir().unwrap();
    let flags =
        "-w lin-kv --plugin lin-kv --nemesis partition --availability total --runs 16 --first --for 1h";
    let found = host(folder.path(), &format!("hunt {flags}"));
    assert!(stdout(&found).contains(": not-available"), "{}", stdout(&found));
}

#[test]
fn shards_try_the_seeds_of_the_whole_hunt_and_their_corpora_merge() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = |more: &str| host(folder.path(), &format!("hunt -w g-set --plugin g-set --for 1h {more}"));
    let events = |more: &str| {
        let summary: Value = serde_json::from_slice(&hunt(&format!("--json {more}")).stdout).unwrap();
        summary["events"].as_u64().unwrap()
    };
    let shards = events("--runs 3 --shard 1/2 --corpus one") + events("--runs 3 --shard 2/2 --corpus two");
    assert_eq!(shards, events("--runs 6"));
    for file in std::fs::read_dir(folder.path().join("two")).unwrap().map(Result::unwrap) {
        std::fs::rename(file.path(), folder.path().join("one").join(file.file_name())).unwrap();
    }
    assert!(stdout(&hunt("--runs 1 --corpus one")).contains("also records 6 runs by other shards"));
    let progress = std::fs::read(folder.path().join("one/hunt.progress")).unwrap();
    assert!(serde_json::from_slice::<Value>(&progress).unwrap()["next"].as_u64().unwrap() > 7);
    for shard in ["0/2", "3/2", "2", "1/0"] {
        assert_eq!(hunt(&format!("--shard {shard}")).status.code(), Some(254), "{shard}");
    }
}

#[test]
fn junit_reports_count_what_passed_and_what_failed() {
    let folder = tempfile::tempdir().unwrap();
    let wrong = "-w unique-ids --plugin echo --time-limit 2 --no-report";
    for (words, totals) in [
        ("test -w echo --plugin echo --time-limit 2 --no-report --test-count 2".to_owned(), [2, 0, 0]),
        (format!("test {wrong} --seeds 2 --no-shrink"), [2, 2, 0]),
        ("test --no-report --schedule store/echo/latest/schedule.json".to_owned(), [1, 0, 0]),
        (format!("hunt {wrong} --runs 2 --for 1h"), [1, 0, 1]),
        (
            "hunt -w lin-kv --plugin lin-kv --nemesis partition --availability total --first --for 1h"
                .to_owned(),
            [1, 1, 0],
        ),
        ("challenges 1 --bundled".to_owned(), [1, 0, 0]),
        ("test -w echo --plugin missing".to_owned(), [1, 0, 1]),
    ] {
        host(folder.path(), &format!("{words} --junit reports/junit.xml"));
        let xml = std::fs::read_to_string(folder.path().join("reports/junit.xml")).unwrap();
        let [tests, failures, errors] = totals;
        assert!(
            xml.contains(&format!(r#"tests="{tests}" failures="{failures}" errors="{errors}""#)),
            "{words}: {xml}"
        );
    }
}

#[test]
fn every_strategy_but_restarts_needs_rounds() {
    let run = |list: &str| {
        test(&format!(
            "-w echo --plugin echo --swarm --strategies={list} --time-limit 1 --seed 1 --no-report"
        ))
    };
    let refusal = |name: &str| format!("`{name}` needs the strategy `rounds`");
    for name in
        ["triggers", "holds", "continuations", "overlaps", "requests", "clients", "outages", "messages"]
    {
        let stderr = run(&format!("restarts,{name}")).stderr();
        assert!(stderr.contains(&refusal(name)), "{stderr}");
    }
    for list in ["restarts", "rounds", "holds,rounds"] {
        let accepted = run(list);
        assert!(accepted.stdout().contains("echo on "), "{list}: {}", accepted.stderr());
    }
}

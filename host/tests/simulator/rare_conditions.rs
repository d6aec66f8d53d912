//! The plots, unusual clients and different clocks that the runs of a hunt have.

use std::collections::BTreeSet;
use std::process::Command;

use glomers_campaign::trial::spec::TestSpec;
use glomers_campaign::trial::swarm::{Parts, Swarm};
use glomers_simulator::Test;
use glomers_simulator::random::Seed;
use glomers_simulator::strategies::Plot;
use glomers_simulator::workload::Definition;
use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::{Value, json};

const SEARCH: &str = "--swarm --strategies --liveness --strict=answers --max-skew 4m";
const FAULTS: &str = "--nemesis partition,one-way,kill,pause,loss,duplicate,slow,service";

/// The runs of the first `count` seeds whose tests `is_wanted` accepts.
fn runs(workload: &str, plugin: &str, count: usize, is_wanted: fn(&Test) -> bool) -> Vec<Finished> {
    let flags = format!("-w {workload} {SEARCH} {FAULTS}");
    let base =
        flags.parse::<TestSpec>().unwrap().test(Definition::named(workload).unwrap(), Seed(0)).unwrap();
    let swarm = Swarm { parts: Parts::ALL, fixed: Vec::new() };
    let seeds = (1..10_000).filter(|seed| is_wanted(&swarm.test(&base, Seed(*seed)))).take(count);
    let runs: Vec<_> =
        seeds.map(|seed| test(&format!("{flags} --plugin {plugin} --seed {seed} --no-report"))).collect();
    assert_eq!(runs.len(), count);
    runs
}

fn entries(run: &Finished) -> Vec<Value> {
    serde_json::from_str::<Value>(&run.file("schedule.json")).unwrap()["schedule"].as_array().unwrap().clone()
}

fn history(run: &Finished) -> Vec<Value> {
    run.file("history.jsonl").lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn assert_replays(run: &Finished) {
    let schedule = run.store.path().join("latest/schedule.json");
    let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
    for file in ["journal.jsonl", "history.jsonl", "results.json"] {
        assert!(run.file(file) == again.file(file), "{file} differs: {}", run.stdout());
    }
}

#[test]
fn a_long_outage_replays_even_if_its_budget_ends_it_early() {
    let is_long = |test: &Test| matches!(test.variation.plot, Some(Plot::Outage { length_ms: 200_000.. }));
    let longest = |run: &Finished| {
        let length = |entry: &Value| Some(entry["until"].as_f64()? - entry["at"].as_f64()?);
        entries(run).iter().filter_map(length).fold(0.0, f64::max)
    };
    // Raft's heartbeats spend the budget, but a counter in a service is silent between requests.
    for (workload, is_cut) in [("lin-kv", true), ("g-counter", false)] {
        let runs = runs(workload, workload, 4, is_long);
        runs.iter().for_each(assert_replays);
        let is_expected =
            |seconds: f64| if is_cut { (5.0..200.0).contains(&seconds) } else { seconds >= 200.0 };
        assert!(runs.iter().map(longest).any(is_expected), "{workload}");
    }
}

#[test]
fn a_quiet_run_has_exactly_one_fault_and_each_kind_occurs() {
    let is_quiet = |test: &Test| {
        // With a constant latency, a schedule lists only the messages that a fault has hit.
        let is_constant = test.network.latency.distribution.as_str() == "constant";
        matches!(test.variation.plot, Some(Plot::SingleMessage { delay_ms: ..20_000 })) && is_constant
    };
    let mut kinds = BTreeSet::new();
    for run in [runs("broadcast", "broadcast", 16, is_quiet), runs("g-counter", "g-counter", 16, is_quiet)]
        .iter()
        .flatten()
    {
        let kind = |entry: &Value| {
            let is_fault = entry["message"].is_string() || entry["fault"].is_string();
            ["fault", "lost", "latency-ms", "again-ms", "failure"]
                .into_iter()
                .find(|key| is_fault && !entry[key].is_null())
        };
        let faults: Vec<&str> = entries(run).iter().filter_map(kind).collect();
        assert_eq!(faults.len(), 1, "{faults:?}: {}", run.stdout());
        kinds.extend(faults);
        assert_replays(run);
    }
    assert_eq!(Vec::from_iter(kinds), ["again-ms", "failure", "fault", "latency-ms", "lost"]);
}

/// The start and the end of each fault of one kind, in seconds.
fn periods(entries: &[Value], fault: &str) -> Vec<(f64, f64)> {
    let of_kind = entries.iter().filter(|entry| entry["fault"] == fault);
    of_kind
        .map(|entry| (entry["at"].as_f64().unwrap(), entry["until"].as_f64().unwrap_or(f64::MAX)))
        .collect()
}

#[test]
fn a_clock_steps_while_its_node_is_cut_off_from_peers_and_services() {
    let has_takeovers = |test: &Test| matches!(test.variation.plot, Some(Plot::Takeovers { .. }));
    let mut steps = 0;
    for run in runs("g-counter", "g-counter", 3, has_takeovers) {
        assert_replays(&run);
        let entries = entries(&run);
        let is_during = |fault: &str, at: f64| {
            periods(&entries, fault).iter().any(|(from, until)| (from - 0.001..*until).contains(&at))
        };
        for (at, _) in periods(&entries, "skew") {
            assert!(is_during("service", at), "{entries:?}");
            steps += usize::from(is_during("partition", at));
        }
    }
    assert!(steps > 0);
}

#[test]
fn a_crash_that_leaves_a_hole_is_followed_by_a_write_and_another_crash() {
    let mut holes = 0;
    for run in runs("g-set", "g-set", 4, |test| test.variation.plot == Some(Plot::Crashes)) {
        assert_replays(&run);
        let entries = entries(&run);
        let kept = entries.iter().filter_map(|entry| entry["kept"].as_array());
        holes += kept.filter(|kept| kept.last().is_some_and(|last| *last != kept.len())).count();
        let [(first, _), (second, _), ..] = periods(&entries, "kill")[..] else { panic!("{entries:?}") };
        let is_between = |entry: &Value| entry["at"].as_f64().is_some_and(|at| (first..second).contains(&at));
        assert!(entries.iter().any(|entry| entry["f"] == "add" && is_between(entry)), "{entries:?}");
    }
    assert!(holes > 0);
}

#[test]
fn a_run_of_high_volume_ends_with_a_restart_only_if_nodes_may_crash() {
    for (faults, restarts) in [("kill", true), ("partition", false)] {
        let flags = format!("-w g-set --plugin g-set {SEARCH} --nemesis {faults} --time-limit 0.5");
        let run = test(&format!("{flags} --seed 999999 --no-report"));
        assert_replays(&run);
        let last = periods(&entries(&run), "kill").pop();
        assert_eq!(last.is_some_and(|(at, _)| at > 0.499), restarts, "{last:?}");
    }
}

#[test]
fn clients_repeat_failed_writes_only_if_the_checker_allows_that() {
    let is_wanted = |test: &Test| test.variation.clients_give_up && test.variation.clients_retry;
    for (workload, f, is_allowed) in [("g-set", "add", true), ("kafka", "send", false)] {
        let has_repetition = |run: &Finished| {
            assert_replays(run);
            let history = history(run);
            let writes = history.iter().filter(|op| op["type"] == "invoke" && op["f"] == f);
            let values: Vec<String> = writes.map(|op| op["value"].to_string()).collect();
            BTreeSet::from_iter(&values).len() < values.len()
        };
        let repeating = runs(workload, workload, 6, is_wanted).into_iter().filter(has_repetition).count();
        assert_eq!(repeating > 0, is_allowed, "{workload}");
    }
}

#[test]
fn an_impatient_client_gives_up_at_its_timeout_and_the_node_is_not_blamed() {
    let folder = tempfile::tempdir().unwrap();
    let add = |at: f64| json!({"at": at, "node": "n1", "f": "add", "value": 1});
    // The second request outlasts the fault, so the node replies to a client that has gone.
    let scenario = json!({
        "test": "-w g-counter --plugin g-counter --nodes n1 --time-limit 9 --latency 100 --strict",
        "schedule": [{"at": 1, "until": 3.01, "fault": "give-up", "nodes": ["n1"], "timeout-ms": 50}, add(1.5), add(3.0), add(6.0)],
    });
    let file = folder.path().join("impatient.json");
    std::fs::write(&file, scenario.to_string()).unwrap();
    let run = test_with(&["--schedule", file.to_str().unwrap(), "--no-report"]);
    assert_eq!((run.status(), &run.results()["nodes"]["offences"]), (0, &json!([])), "{}", run.stdout());
    let history = history(&run);
    let ends: Vec<_> = history.iter().filter(|op| op["f"] == "add" && op["type"] != "invoke").collect();
    assert_eq!(Vec::from_iter(ends.iter().map(|op| op["type"].as_str().unwrap())), ["info", "info", "ok"]);
    assert_eq!(ends[0]["time"], 1_550_000_000);
}

#[test]
fn a_lost_value_that_was_sent_twice_is_said_to_be_repeated() {
    let folder = tempfile::tempdir().unwrap();
    for second in [7, 8] {
        let add = |at: f64, value: u32| json!({"at": at, "node": "n1", "f": "add", "value": value});
        let wipe = json!({"at": 3, "until": 4, "fault": "wipe", "nodes": ["n1"]});
        let scenario = json!({
            "test": "-w g-set --plugin g-set --nodes n1 --time-limit 5",
            "schedule": [add(1.0, 7), add(2.0, second), wipe],
        });
        let file = folder.path().join("repeated.json");
        std::fs::write(&file, scenario.to_string()).unwrap();
        let results = test_with(&["--schedule", file.to_str().unwrap(), "--no-report"]).results();
        let finding = results["violations"][0].to_string();
        assert!(finding.contains("lost-element"), "{finding}");
        assert_eq!(finding.contains("clients sent `add 7` more than once"), second == 7, "{finding}");
    }
}

#[test]
fn a_hunt_without_a_finding_says_what_it_did_not_try() {
    let hunt = |flags: &str| {
        let folder = tempfile::tempdir().unwrap();
        let words = format!("hunt -w g-set --plugin g-set --for 1h {flags}");
        let mut command = Command::new(host_executable());
        command.args(words.split_whitespace()).env("GLOMERS_PLUGINS", plugins()).current_dir(&folder);
        let text = String::from_utf8(command.output().unwrap().stdout).unwrap();
        Vec::from_iter(text.split_whitespace()).join(" ")
    };
    let short = hunt("--runs 3");
    assert!(short.contains("not tried: outages longer than "), "{short}");
    assert!(
        short.contains("; wall clocks that differ; clients that retry; a fault at a single message"),
        "{short}"
    );
    let long = hunt("--runs 100 --seed 100");
    assert!(long.contains("wall clocks that differ by more than "), "{long}");
    assert!(!long.contains("clients that retry") && !long.contains("at a single message"), "{long}");
    assert!(!long.contains("faults not tried: skew"), "{long}");
}

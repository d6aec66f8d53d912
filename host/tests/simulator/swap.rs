//! Plugins that are swapped under load, while everything else goes wrong too.

use std::sync::Arc;

use glomers_campaign::subject::plugin::PluginSource;
use glomers_campaign::swap_traffic::SwapTraffic;
use glomers_campaign::{Campaign, Files, Goal, Plan, Request};
use glomers_simulator::random::Seed;
use glomers_test_support::plugins::plugin;
use glomers_test_support::promises::Promise;
use glomers_test_support::runs::{EVERYTHING, Finished, test, test_with};
use serde_json::Value;

/// Runs one plugin while its nodes are swapped for another one; ten seeds on each of two networks.
fn survives(workload: &str, plugin: &str, successor: &str, more: &str, faults: &str) {
    for (network, seed) in [("--latency 5", 1), ("--latency 30 --latency-dist exponential", 11)] {
        let words = format!(
            "-w {workload} --plugin {plugin} --nemesis {faults},swap={successor} --nemesis-interval 2 \
             --time-limit 15 --seed {seed} {network} {more} --no-report"
        );
        let sweep = test(&format!("{words} --seeds 10"));
        assert_eq!(sweep.status(), 0, "{plugin} to {successor}: {}{}", sweep.stdout(), sweep.stderr());
        assert!(done(&test(&words)) > 0, "{plugin} to {successor}, seed {seed}");
    }
}

/// How many swaps of a run were carried out.
fn done(run: &Finished) -> usize {
    let results = run.results();
    let swaps = results["nodes"]["swaps"].as_array().map_or(&[][..], Vec::as_slice);
    swaps.iter().filter(|swap| swap["done"] == true).count()
}

#[test]
fn nothing_acknowledged_is_lost_while_flooding_becomes_hub_and_leaves() {
    survives(
        "broadcast",
        "broadcast-flood",
        "broadcast",
        "--rate 20",
        "partition,pause,loss,duplicate,slow,skew",
    );
}

#[test]
#[ignore = "suite: rust-swaps"]
fn sets_and_counters_keep_what_was_acknowledged() {
    for (workload, plugin, faults) in [
        ("g-set", "g-set", EVERYTHING),
        ("or-set", "or-set", EVERYTHING),
        ("pn-counter", "pn-counter", EVERYTHING),
        ("g-counter", "g-counter-crdt", EVERYTHING),
        ("g-counter", "g-counter", "partition,kill,loss,duplicate,slow,skew"),
    ] {
        survives(workload, plugin, plugin, "--rate 20", faults);
    }
}

#[test]
fn ids_stay_unique_and_every_request_is_answered() {
    let more = "--rate 100 --availability total";
    survives("unique-ids", "unique-ids", "unique-ids", more, "partition,one-way,loss");
}

#[test]
#[ignore = "suite: bundled-loads"]
fn logs_keep_their_messages_and_offsets() {
    survives("kafka", "kafka", "kafka", "--rate 50 --concurrency 2n", EVERYTHING);
    survives("kafka", "kafka-lin-kv", "kafka-lin-kv", "--rate 20", "partition,kill,loss,duplicate,skew");
}

#[test]
#[ignore = "suite: bundled-loads"]
fn transactions_stay_read_atomic_and_available() {
    let more =
        "--rate 50 --concurrency 2n --node-count 3 --consistency-models read-atomic --availability total";
    survives(
        "txn-rw-register",
        "txn-rw-register",
        "txn-rw-register",
        more,
        "partition,one-way,loss,duplicate,slow,skew",
    );
}

#[test]
#[ignore = "suite: bundled-loads"]
fn a_lock_has_one_holder() {
    survives("lock", "objects", "objects", "--rate 20", "partition,pause,loss");
}

/// What Raft promises always is the workload's own verdict; see `faults`.
#[test]
#[ignore = "suite: bundled-loads"]
fn raft_stays_safe_and_keeps_its_votes_and_its_log() {
    for (workload, more) in [("lin-kv", "--concurrency 4n"), ("txn-list-append", "--concurrency 2n")] {
        for seed in 1..=10 {
            let run = test(&format!(
                "-w {workload} --plugin {workload} --nemesis {EVERYTHING},swap={workload} --nemesis-interval 2 \
                 --time-limit 15 --seed {seed} --rate 50 --node-count 3 --latency 10 {more} -q --no-report"
            ));
            assert_eq!(
                run.results()["workload"]["valid?"],
                true,
                "{workload}, seed {seed}: {}",
                run.stderr()
            );
            assert!(done(&run) > 0, "{workload}, seed {seed}");
        }
    }
}

#[test]
fn without_faults_every_swap_of_a_bundled_plugin_completes_in_silence() {
    // The workload `queue` needs Python.
    for Promise { plugin, workload, flags, .. } in
        Promise::all().into_iter().filter(|it| it.workload != "queue")
    {
        let run = test(&format!(
            "-w {workload} --plugin {plugin} --nemesis swap={plugin} --nemesis-interval 0.3 --time-limit 4 --rate 50 \
             --latency 20 --seed 1 --no-report {flags}"
        ));
        let swaps = run.results()["nodes"]["swaps"].as_array().map_or(0, Vec::len);
        assert!(swaps > 0 && done(&run) == swaps, "{plugin}: {}{}", run.stdout(), run.stderr());
        assert!(!run.stdout().contains("was swapped at"), "{plugin}: {}", run.stdout());
    }
}

#[test]
fn a_successor_that_does_not_understand_the_state_changes_nothing_and_is_told() {
    let run = test(
        "-w g-set --plugin g-set --nemesis swap=unique-ids --time-limit 10 --nemesis-interval 1 --seed 3",
    );
    assert_eq!(run.status(), 2, "{}{}", run.stdout(), run.stderr());
    assert_eq!((done(&run), &run.results()["workload"]["valid?"]), (0, &true.into()));
    let told = "the new plugin would lose state: `replication` is";
    assert!(run.stdout().contains(told), "{}", run.stdout());
}

#[test]
fn a_version_that_was_refused_does_not_run_after_a_crash_either() {
    let words = "--node-count 1 --nemesis kill,swap=unique-ids --nemesis-interval 3 --time-limit 15 --rate 5";
    for seed in 1..=5 {
        let run = test(&format!("-w broadcast --plugin broadcast {words} --seed {seed} --no-report"));
        assert_eq!((run.status(), done(&run)), (2, 0), "seed {seed}: {}", run.stdout());
        assert!(!run.stdout().contains("not-supported"), "seed {seed}: {}", run.stdout());
    }
}

#[test]
fn a_node_that_is_down_is_swapped_when_it_is_back() {
    let swap = |schedule: &str| {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let test = "-w broadcast --nodes n1,n2 --time-limit 5 --nemesis swap=broadcast";
        let text = format!(
            r#"{{"plugin": {{"name": "broadcast-flood"}}, "test": "{test}", "schedule": [{schedule}]}}"#
        );
        std::fs::write(file.path(), text).expect("it can be written");
        let run = test_with(&["--schedule", file.path().to_str().expect("letters"), "--no-report"]);
        run.results()["nodes"]["swaps"][0].clone()
    };
    let kill = r#"{"at": 1, "until": 3, "fault": "kill", "nodes": ["n1"]}"#;
    let swapped = swap(&format!(r#"{kill}, {{"at": 2, "fault": "swap", "nodes": ["n1"]}}"#));
    assert_eq!((&swapped["node"], &swapped["done"]), (&"n1".into(), &true.into()), "{swapped}");
    assert!(swapped["time"].as_u64() >= Some(3_000_000_000), "{swapped}");
}

#[test]
fn a_cold_swap_loses_what_the_node_alone_knew_and_the_bench_says_so() {
    let words = "-w broadcast --plugin saboteur --nemesis swap=saboteur --node-count 1 --time-limit 10 \
                 --nemesis-interval 1 --rate 50 --seed 3";
    let refused = test(words);
    assert_eq!((refused.status(), done(&refused)), (2, 0), "{}", refused.stdout());
    let cold = test(&format!("{words} --swap-fresh"));
    assert_eq!(cold.status(), 1, "{}", cold.stdout());
    assert!(done(&cold) > 0);
}

#[test]
fn swaps_are_part_of_what_a_seed_decides() {
    let words = "-w lin-kv --plugin lin-kv --concurrency 2n --time-limit 10 --nemesis partition,kill,pause,swap=lin-kv \
                 --nemesis-interval 1 --check-determinism";
    let run = test(words);
    assert_ne!(run.status(), 255, "{}", run.stderr());
    let history = run.file("history.jsonl");
    let swapped = history.lines().filter(|line| {
        let op: Value = serde_json::from_str(line).expect("an operation is JSON");
        op["f"] == "swap"
    });
    assert!(swapped.count() > 4);
}

/// The swaps in the history of a run, each with its time in microseconds.
fn swaps_in(run: &Finished) -> Vec<(u64, String)> {
    let history = run.file("history.jsonl");
    let operations =
        history.lines().map(|line| serde_json::from_str::<Value>(line).expect("an operation is JSON"));
    let swaps = operations
        .filter(|op| op["value"].is_object() && matches!(op["f"].as_str(), Some("swap" | "swap-back")));
    swaps.map(|op| (op["time"].as_u64().unwrap() / 1000, op["f"].as_str().unwrap().to_owned())).collect()
}

#[test]
fn swaps_hit_open_calls_and_all_nodes_at_once_and_go_back() {
    let words = "-w broadcast --plugin broadcast-flood --nemesis swap=broadcast --node-count 3 --latency 20 --time-limit 20 \
                 --seed 1 --no-report";
    let run = test(words);
    assert_eq!(run.status(), 0, "{}", run.stdout());
    let swaps = swaps_in(&run);
    assert!(swaps.windows(3).any(|three| three[2].0 - three[0].0 <= 1), "{swaps:?}");
    let outcomes = run.results()["nodes"]["swaps"].to_string();
    assert!(outcomes.contains("version 2") && outcomes.contains("ready after 4"), "{outcomes}");

    let schedule = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&schedule, run.file("schedule.json")).expect("it can be written");
    let replay = test_with(&["--schedule", schedule.path().to_str().expect("letters"), "--no-report"]);
    assert_eq!(replay.file("history.jsonl"), run.file("history.jsonl"));
}

#[test]
fn the_traffic_of_a_version_counts_only_while_every_node_runs_it() {
    let traffic = |successor: &str, seed: u64| {
        let load = "-w broadcast --node-count 5 --rate 100 --time-limit 6 --nemesis-interval 1";
        let spec = format!("{load} --nemesis swap={}", plugin(successor).display()).parse().unwrap();
        let source = Arc::new(PluginSource(plugin("broadcast-flood").display().to_string()));
        let mut request = Request::new(source, spec, "store".as_ref());
        request.seed = Some(Seed(seed));
        let plan = Plan::new(request, Goal::Test, &Files).unwrap();
        SwapTraffic::of(
            &plan.trial.test,
            &Campaign::new(&plan).run(&plan.trial.test, &mut |_| {}).outcome.run,
        )
    };
    // The last two seeds also swap back.
    for seed in [1, 28, 53] {
        let SwapTraffic { before, after } = traffic("broadcast", seed).unwrap();
        assert!(before > 5.0 && after < 1.2, "seed {seed}: {before} and {after}");
    }
    assert!(traffic("mortal", 1).is_none(), "no swap succeeds");
}

//! Each plugin under every fault it promises to survive, on twenty seeds. What is promised stands in `tests/promises.toml`, and
//! in the table of `plugins/README.md` in words.

use glomers_test_support::promises::Promise;
use glomers_test_support::runs::{EVERYTHING, test};

/// Networks to be tried, each with five seeds of its own.
const NETWORKS: [(&str, u64); 4] = [
    ("", 1),
    ("--latency 20", 6),
    ("--latency 50 --latency-dist uniform", 11),
    ("--latency 20 --latency-dist exponential", 16),
];

/// Holds a plugin to its promise.
fn keeps_its_promise(plugin: &str, more: &str) {
    for Promise { workload, faults, flags, .. } in promises_of(plugin) {
        survives(&workload, plugin, &format!("{flags} {more}"), &faults);
    }
}

fn promises_of(plugin: &str) -> Vec<Promise> {
    let promises: Vec<_> = Promise::all().into_iter().filter(|promise| promise.plugin == plugin).collect();
    assert!(!promises.is_empty(), "{plugin} promises nothing");
    promises
}

fn survives(workload: &str, plugin: &str, more: &str, faults: &str) {
    for (network, seed) in NETWORKS {
        survives_on(workload, plugin, &format!("--seeds 5 --seed {seed} {network} {more}"), faults);
    }
}

fn survives_on(workload: &str, plugin: &str, more: &str, faults: &str) {
    let run = test(&format!(
        "-w {workload} --plugin {plugin} --time-limit 15 --nemesis {faults} --nemesis-interval 3 --no-report {more}"
    ));
    assert_eq!(run.status(), 0, "{plugin}: {}{}", run.stdout(), run.stderr());
}

/// Clients of a stopped node time out, which even strict checks must accept.
#[test]
fn echo_survives_everything() {
    keeps_its_promise("echo", "--strict=answers");
}

#[test]
fn unique_ids_survives_everything_and_kill() {
    keeps_its_promise("unique-ids", "--rate 100");
}

#[test]
fn unique_ids_is_totally_available_under_partition() {
    survives("unique-ids", "unique-ids", "--rate 100 --availability total", "partition,one-way,loss");
}

#[test]
fn broadcast_survives_everything_and_kill() {
    keeps_its_promise("broadcast", "--rate 20");
}

#[test]
fn broadcast_flood_survives_everything_and_kill() {
    keeps_its_promise("broadcast-flood", "--rate 20");
}

#[test]
fn sets_and_counters_without_services_survive_everything_and_kill() {
    for plugin in ["g-set", "pn-counter", "g-counter-crdt"] {
        keeps_its_promise(plugin, "--rate 20");
    }
}

#[test]
fn g_counter_survives_everything_and_kill() {
    keeps_its_promise("g-counter", "--rate 20");
}

#[test]
fn kafka_survives_everything_and_kill() {
    keeps_its_promise("kafka", "--rate 50");
}

/// Each step of it waits for the one before, so with high latency its clients give up.
#[test]
fn kafka_on_lin_kv_survives_everything_and_kill_on_a_fast_network() {
    for Promise { workload, plugin, faults, flags } in promises_of("kafka-lin-kv") {
        survives_on(&workload, &plugin, &format!("{flags} --rate 20 --seeds 20"), &faults);
    }
}

#[test]
fn an_owner_without_its_disk_loses_its_log_and_the_bench_says_so() {
    let words = "-w kafka --plugin kafka --nemesis wipe --nemesis-interval 3 --rate 50 --time-limit 15 --concurrency 2n";
    let sweep = test(&format!("{words} --seeds 5 --no-report --no-shrink"));
    assert_eq!(sweep.status(), 1, "{}", sweep.stdout());
}

/// A log with a hole would give wrong answers.
#[test]
fn a_node_whose_log_is_damaged_ends_and_says_what_to_do() {
    let words = "-w kafka --plugin kafka --nemesis corrupt --nemesis-interval 2 --rate 50 --time-limit 15";
    let sweep = test(&format!("{words} --concurrency 2n --latency 10 --seeds 2 --no-report --no-shrink"));
    assert_eq!(sweep.status(), 1, "{}", sweep.stdout());
    assert!(sweep.stdout().contains("Restart this node"), "{}", sweep.stdout());
}

/// Where no majority can talk for nearly the whole run hardly any operation succeeds, and the run is invalid by its
/// counts alone. What is promised always is the workload's own verdict, and a valid run in nearly all cases.
fn stays_safe(workload: &str, more: &str) {
    let mut invalid = 0;
    for (seed, latency) in [(1, ""), (8, "--latency 20"), (15, "--latency 50 --latency-dist uniform")] {
        let sweep = test(&format!(
            "-w {workload} --plugin {workload} --time-limit 15 --nemesis {EVERYTHING} --nemesis-interval 3 --rate 50 \
             --node-count 3 --seeds 7 --seed {seed} {latency} {more} --no-report --no-shrink"
        ));
        for run in sweep.kept(workload) {
            invalid += 1;
            assert_eq!(run["workload"]["valid?"], true, "{workload}: {}", sweep.stdout());
        }
    }
    assert!(invalid <= 5, "{invalid} of 21 runs of {workload} are not wholly valid");
}

#[test]
fn registers_stay_linearizable_under_everything() {
    stays_safe("lin-kv", "--concurrency 4n");
}

#[test]
fn transactions_on_raft_stay_strict_serializable_under_everything() {
    stays_safe("txn-list-append", "--concurrency 2n --consistency-models strict-serializable");
}

#[test]
fn available_transactions_stay_read_atomic_under_everything_and_kill() {
    keeps_its_promise("txn-rw-register", "--rate 50 --node-count 3");
}

/// A stopped node answers nobody.
#[test]
fn available_transactions_are_totally_available_under_everything_but_pause() {
    let more =
        "--rate 50 --concurrency 2n --node-count 3 --consistency-models read-atomic --availability total";
    survives("txn-rw-register", "txn-rw-register", more, "partition,one-way,loss,duplicate,slow,skew");
}

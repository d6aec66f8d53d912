//! The strategy `requests` sends clients' requests into short windows, and its runs replay like any other.

use glomers_simulator::random::Seed;
use glomers_simulator::strategies::{Strategies, has_timed_requests};
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::Value;

const WITHOUT: &str = "rounds,triggers,restarts,holds";
const WITH: &str = "rounds,triggers,restarts,holds,requests";

/// The seeds that time their requests, or the others.
fn seeds(are_timed: bool) -> impl Iterator<Item = u64> {
    (100..).filter(move |seed| has_timed_requests(&Strategies::all(), Seed(*seed)) == are_timed)
}

fn run(plugin: &str, strategies: &str, seed: u64) -> Finished {
    test(&format!(
        "-w {plugin} --plugin {plugin} --swarm --strategies={strategies} --nemesis partition,kill,pause \
         --strict=answers --liveness --seed {seed} --no-report"
    ))
}

fn entries(run: &Finished) -> Vec<Value> {
    let file: Value = serde_json::from_str(&run.file("schedule.json")).unwrap();
    file["schedule"].as_array().unwrap().clone()
}

/// Whether `later` is at most 0.1 ms after `earlier`. Both are simulated times in seconds.
fn follows(earlier: &Value, later: &Value) -> bool {
    earlier.as_f64().zip(later.as_f64()).is_some_and(|(from, to)| (0.0..1e-4).contains(&(to - from)))
}

#[test]
fn a_client_reads_right_after_each_kind_of_fault() {
    let mut missing = vec!["partition", "pause", "kill"];
    let has_all = seeds(true).take(20).any(|seed| {
        let entries = entries(&run("g-set", WITH, seed));
        for read in entries.iter().filter(|entry| entry["f"] == "read") {
            for fault in entries.iter().filter(|fault| follows(&fault["until"], &read["at"])) {
                missing.retain(|kind| fault["fault"] != *kind);
            }
        }
        missing.is_empty()
    });
    assert!(has_all, "no read follows {missing:?}");
}

#[test]
fn a_client_polls_the_key_of_an_open_sync_and_then_the_node_crashes() {
    assert!(seeds(true).take(20).any(|seed| {
        let entries = entries(&run("kafka", WITH, seed));
        let all = |field, name| entries.iter().filter(move |entry: &&Value| entry[field] == name);
        all("f", "assign").any(|assign| {
            let has_key = |send: &Value| assign["value"].as_array().unwrap().contains(&send["value"][0][1]);
            all("f", "send").any(|send| follows(&send["at"], &assign["at"]) && has_key(send))
                && all("f", "poll").any(|poll| poll["at"] == assign["at"])
                && all("fault", "kill").any(|kill| follows(&assign["at"], &kill["at"]))
        })
    }));
}

#[test]
fn correct_plugins_pass_timed_runs_which_replay_byte_for_byte() {
    for plugin in ["kafka", "txn-list-append"] {
        for seed in seeds(true).take(3) {
            let first = run(plugin, WITH, seed);
            assert_eq!(first.results()["workload"]["valid?"], true, "{}", first.stdout());
            let schedule = first.store.path().join("latest/schedule.json");
            let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
            for file in ["journal.jsonl", "history.jsonl"] {
                assert!(first.file(file) == again.file(file), "{plugin}, seed {seed}: {file} differs");
            }
        }
    }
}

#[test]
fn the_other_seeds_keep_their_runs() {
    for seed in seeds(false).take(2) {
        assert_eq!(entries(&run("g-set", WITH, seed)), entries(&run("g-set", WITHOUT, seed)));
    }
}

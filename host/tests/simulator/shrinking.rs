//! `host shrink`: the smallest run that shows the same anomaly.

use std::process::Command;
use std::sync::{Arc, Mutex};

use glomers_campaign::counterexample::what_is_wrong;
use glomers_campaign::subject::plugin::PluginSource;
use glomers_campaign::{Campaign, Event, Files, Goal, Plan, Request, SHRINK_TIME};
use glomers_search::shrink::Candidate;
use glomers_simulator::random::Seed;
use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::{Value, json};

/// Shrinks the run of these words; returns what was printed and the schedule that is left.
fn shrunk(words: &str) -> (String, Value) {
    let run = test(&format!("{words} --no-report"));
    assert_eq!(run.status(), 1, "{}", run.stdout());
    let output = Command::new(host_executable())
        .arg("shrink")
        .arg(run.store.path().join("latest"))
        .arg("--store")
        .arg(run.store.path())
        .args(["--budget", "300s"])
        .env("GLOMERS_PLUGINS", plugins())
        .output()
        .expect("the host runs");
    let told = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{told}{}", String::from_utf8_lossy(&output.stderr));
    (told, serde_json::from_str(&run.file("schedule.json")).expect("a schedule is JSON"))
}

fn runs(scenario: &Value) -> Finished {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), scenario.to_string()).expect("it can be written");
    test_with(&["--schedule", file.path().to_str().unwrap(), "--no-report"])
}

/// The scenario comes out as it expects, and without any one of its entries it does not.
#[track_caller]
fn is_minimal(told: &str, scenario: &Value, anomaly: &str, most: usize) {
    assert_eq!(scenario["expect"], anomaly, "{told}");
    assert!(told.contains("no single schedule entry can be removed"), "{told}");
    let whole = runs(scenario);
    assert_eq!(whole.status(), 0, "{told}{}", whole.stdout());
    let entries = scenario["schedule"].as_array().expect("a list");
    assert!(entries.len() <= most, "{} entries are left: {scenario}", entries.len());
    for place in 0..entries.len() {
        let mut less = scenario.clone();
        less["schedule"].as_array_mut().expect("a list").remove(place);
        assert_eq!(runs(&less).status(), 1, "without entry {place} it is still {anomaly}: {scenario}");
    }
}

#[test]
fn a_register_that_forgets_is_a_few_operations_and_a_fault() {
    let (told, scenario) = shrunk(
        "-w lin-kv --plugin lin-kv --set storage=memory --node-count 5 --nemesis kill,partition --nemesis-interval 2 --rate 100 \
         --concurrency 4n --latency 10 --time-limit 20 --seed 5",
    );
    is_minimal(&told, &scenario, "not-linearizable", 7);
}

#[test]
fn a_log_that_dies_with_its_owner_is_a_kill_between_sends() {
    let (told, scenario) = shrunk(
        "-w kafka --plugin kafka --nemesis wipe --nemesis-interval 3 --rate 50 --time-limit 15 --concurrency 2n --seed 3",
    );
    is_minimal(&told, &scenario, "lost-write", 6);
}

#[test]
fn what_a_crash_kept_holds_no_operation_in_place() {
    let write =
        |nth: usize| json!({"at": nth as f64 / 10.0, "node": "n1", "f": "write", "value": [nth % 2, nth]});
    let mut schedule: Vec<Value> = (0..20).map(write).collect();
    schedule.push(json!({"at": 2.0, "until": 2.1, "fault": "kill", "nodes": ["n1"]}));
    schedule.push(json!({"crash": "n1", "kept": (0..17).collect::<Vec<_>>()}));
    schedule.extend([0, 1].map(|key| json!({"at": 2.2, "node": "n1", "f": "read", "value": [key, null]})));
    let file = tempfile::NamedTempFile::new().expect("a file");
    let test = "-w lin-kv --set fault=unsynced --nodes n1 --concurrency 2n --time-limit 3";
    let scenario = json!({"plugin": {"name": "saboteur"}, "test": test, "schedule": schedule});
    std::fs::write(file.path(), scenario.to_string()).expect("it can be written");
    let (told, scenario) = shrunk(&format!("--schedule {}", file.path().display()));
    // A write that lasted, one that did not, the crash, what it kept, a read.
    is_minimal(&told, &scenario, "not-linearizable", 5);
    assert!(told.contains("the disk of n1 loses one unsynced write ("), "{told}");
}

#[test]
fn a_stale_read_is_two_transactions() {
    let (told, scenario) = shrunk(
        "-w txn-rw-register --plugin txn-rw-register --rate 50 --time-limit 10 --latency 20 --concurrency 2n \
         --nemesis partition --nemesis-interval 2 --seed 1",
    );
    is_minimal(&told, &scenario, "G-single-item-realtime", 2);
}

#[test]
fn a_plugin_that_dies_is_shrunk_to_what_kills_it() {
    let (told, scenario) =
        shrunk("-w echo --plugin saboteur --set fault=die --node-count 1 --rate 50 --time-limit 5 --seed 1");
    // It dies of its 21st request; `init` is none.
    is_minimal(&told, &scenario, "node-died", 21);
}

#[test]
fn a_run_is_cut_at_its_first_anomaly_and_no_sooner() {
    let store = tempfile::tempdir().unwrap();
    // The plugin dies of its 21st request.
    for (time_limit, is_early) in [(60.0, true), (0.6, false)] {
        let spec = format!("-w echo --set fault=die --node-count 1 --rate 50 --time-limit {time_limit}");
        let source = Arc::new(PluginSource(plugins().join("saboteur.wasm").display().to_string()));
        let plan =
            Plan::new(Request::new(source, spec.parse().unwrap(), store.path()), Goal::Test, &Files).unwrap();
        let test = plan.trial.test_of(Seed(1));
        let (outcome, loads_ns) = (plan.trial.run_as(&test, &mut |_| {}), Mutex::new(Vec::new()));
        let listener = |event: Event<'_>| {
            if let Event::Shrinking(size) = event {
                loads_ns.lock().unwrap().push(size.load_ns);
            }
            Ok(())
        };
        let (run, problem) = (Candidate::of(&test, &outcome), what_is_wrong(&outcome).unwrap());
        let small =
            Campaign::new(&plan).reporting_to(&listener).shrink(run, &problem, 100 * SHRINK_TIME).unwrap();
        assert_eq!(loads_ns.lock().unwrap()[0] < test.time_limit_ns, is_early);
        assert_eq!(small.shrunk.candidate.size().operations, 21);
    }
}

#[test]
fn that_nothing_succeeded_is_not_made_small_since_few_operations_prove_it_of_every_system() {
    let run = test("-w lin-kv --plugin echo --concurrency 2n --time-limit 5 --seed 1 --no-report");
    assert!(!run.stdout().contains("host shrink"), "{}", run.stdout());
    let output = Command::new(host_executable())
        .arg("shrink")
        .arg(run.store.path().join("latest"))
        .env("GLOMERS_PLUGINS", plugins())
        .output()
        .expect("the host runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(255), "{stderr}");
    assert!(stderr.lines().count() == 1 && stderr.contains("no-success: cas: not shrunk"), "{stderr}");
    let sweep = test("-w lin-kv --plugin echo --concurrency 2n --time-limit 5 --seeds 2 --no-report");
    assert!(sweep.stdout().contains("no-success: cas: not shrunk"), "{}", sweep.stdout());
}

#[test]
fn there_is_nothing_to_shrink_in_a_valid_run() {
    let run = test("-w echo --plugin echo --time-limit 2 --no-report");
    let folder = run.store.path().join("latest");
    let output = Command::new(host_executable()).arg("shrink").arg(folder).output().expect("it runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(255));
    assert!(stderr.contains("the replay does not fail"), "{stderr}");
}

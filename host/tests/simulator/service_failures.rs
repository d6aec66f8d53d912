//! The `service` fault: what each failure does, that hunts find mishandled ones, and that correct handling passes.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use glomers_simulator::nemesis::CallFailure;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test, test_with};
use glomers_test_support::{host_executable, tools};
use serde_json::{Value, json};

const CLERK: &str = "-w lin-kv --plugin clerk";

const NOTE: &str = "Maelstrom's own services never fail";

/// Each mistake of `clerk`, its correction, and the failure that exposes it.
const MISTAKES: [(&str, &str, &str); 3] = [
    ("acknowledge", "forward", "fails with error 11"),
    ("retry-crash", "retry-unavailable", "takes effect, but fails with error 13"),
    ("report-abort", "report-crash", "takes effect, but fails with error 13"),
];

pub fn hunt(flags: &str) -> Finished {
    let store = tempfile::tempdir().unwrap();
    let mut command = Command::new(host_executable());
    command.args(format!("hunt --for 1h {flags}").split_whitespace());
    let output = command.env("GLOMERS_PLUGINS", plugins()).current_dir(&store).output().unwrap();
    Finished { store, output }
}

/// Replays a schedule on a plugin.
pub fn replay(plugin: &str, flags: &str, schedule: &[Value], more: &[&str]) -> Finished {
    replay_scenario(&json!({"plugin": {"name": plugin}, "test": flags, "schedule": schedule}), more)
}

fn replay_scenario(scenario: &Value, more: &[&str]) -> Finished {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("scenario.json");
    fs::write(&file, scenario.to_string()).unwrap();
    test_with(&[&["--schedule", file.to_str().unwrap(), "--no-report"], more].concat())
}

/// The completions of the clients' operations.
pub fn completions(run: &Finished) -> Vec<Value> {
    let history = run.file("history.jsonl");
    let ops = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    ops.filter(|op| op["type"] != "invoke" && op["process"].is_number()).collect()
}

/// The codes of the errors that clients received. A client's own timeout counts as error 0.
fn error_codes(run: &Finished) -> BTreeSet<u64> {
    let results = run.results();
    let by_f = results["errors"]["by-f"].as_object().unwrap().values();
    let timeout = by_f.clone().any(|of_f| of_f["no-answer-count"] != 0).then_some(0);
    by_f.flat_map(|of_f| of_f["errors"].as_array().unwrap())
        .map(|error| error["code"].as_u64().unwrap())
        .chain(timeout)
        .collect()
}

/// n2 writes 1, n1 writes 2 with its first call, and n1 reads after 3 s.
fn overwrite(entry: Value, more: &[&str]) -> Finished {
    let schedule = [
        json!({"at": 0.1, "node": "n2", "f": "write", "value": [0, 1]}),
        json!({"at": 0.5, "node": "n1", "f": "write", "value": [0, 2]}),
        json!({"at": 3, "node": "n1", "f": "read", "value": [0, null]}),
        entry,
    ];
    replay("clerk", "-w lin-kv --nodes n1,n2 --concurrency 2n --time-limit 4", &schedule, more)
}

fn failed_call(nth: u32, failure: &str) -> Value {
    json!({"message": "n1 -> lin-kv", "nth": nth, "failure": failure})
}

fn outage(failure: &str) -> Value {
    json!({"at": 0, "until": 2, "fault": "service", "nodes": ["n1"], "failure": failure})
}

#[test]
fn each_failure_has_its_error_and_its_effect() {
    for (failure, code, value) in [
        ("lost-request", 0, 1),
        ("lost-reply", 0, 2),
        ("unavailable", 11, 1),
        ("crash-before", 13, 1),
        ("crash-after", 13, 2),
    ] {
        for entry in [failed_call(1, failure), outage(failure)] {
            let run = overwrite(entry.clone(), &[]);
            assert_eq!(run.status(), 0, "{entry}: {}{}", run.stdout(), run.stderr());
            assert_eq!(error_codes(&run), [code].into(), "{entry}");
            let ops = completions(&run);
            assert_eq!((&ops[0]["type"], &ops[2]["value"]), (&json!("ok"), &json!([0, value])), "{entry}");
        }
    }
}

#[test]
fn immediate_retries_outlast_an_outage_without_latency() {
    let run = overwrite(outage("unavailable"), &["--set", "on-error=retry-unavailable"]);
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    assert_eq!(completions(&run)[2]["value"], json!([0, 2]));
}

#[test]
fn no_call_fails_once_the_faults_have_ended() {
    let run = overwrite(failed_call(3, "unavailable"), &["--liveness"]);
    assert!(completions(&run).len() > 3 && error_codes(&run).is_empty(), "{}", run.stdout());
}

#[test]
fn an_invalid_entry_is_explained() {
    for (entry, error) in [
        (failed_call(1, "late"), "unknown failure `late`; expected one of: lost-request"),
        (json!({"message": "n1 -> n2", "failure": "unavailable"}), "needs a request to a service"),
        (json!({"message": "lin-kv -> n1", "failure": "lost-reply"}), "needs a request to a service"),
        (json!({"at": 0, "fault": "service", "nodes": ["n1"]}), "`failure` is missing"),
        (
            json!({"at": 0, "fault": "kill", "nodes": ["n1"], "failure": "unavailable"}),
            "unexpected key `failure`",
        ),
    ] {
        let run = overwrite(entry, &[]);
        assert!(run.status() == 254 && run.stderr().contains(error), "{error}: {}", run.stderr());
    }
}

#[test]
fn a_replay_notes_that_faults_of_nats_servers_have_no_effect() {
    let has_note = |fault| {
        overwrite(json!({"at": 1, "until": 2, "fault": fault, "nodes": ["n1"]}), &[])
            .stderr()
            .contains("--nemesis service")
    };
    assert!(has_note("kill-server") && !has_note("kill"));
}

#[test]
fn runs_with_failed_calls_replay_byte_for_byte() {
    let mut schedules = String::new();
    for (seed, store) in (1..=12).zip(["lin-kv", "seq-kv", "lww-kv"].iter().cycle()) {
        let first = test(&format!(
            "{CLERK} --set store={store} --swarm --strategies --nemesis service,kill --time-limit 3 --seed {seed} --no-report"
        ));
        let schedule = first.store.path().join("latest/schedule.json");
        let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
        assert!(first.file("journal.jsonl") == again.file("journal.jsonl"), "seed {seed}");
        schedules += &first.file("schedule.json");
    }
    assert!(CallFailure::ALL.iter().all(|failure| schedules.contains(failure.as_str())));
}

#[test]
fn a_default_hunt_finds_and_shrinks_each_mishandled_error() {
    for (mistake, correction, failure) in MISTAKES {
        let found = hunt(&format!("{CLERK} --set on-error={mistake} --first --runs 200"));
        assert!(found.status() == 1 && found.stdout().contains(NOTE), "{mistake}: {}", found.stdout());

        let mut shrink = Command::new(host_executable());
        shrink.args(["shrink", "store/latest", "--budget", "1h"]).env("GLOMERS_PLUGINS", plugins());
        let shrunk = String::from_utf8(shrink.current_dir(&found.store).output().unwrap().stdout).unwrap();
        assert!(shrunk.contains(failure) && shrunk.contains(NOTE), "{mistake}: {shrunk}");

        let mut scenario: Value = serde_json::from_str(
            &fs::read_to_string(found.store.path().join("store/latest/schedule.json")).unwrap(),
        )
        .unwrap();
        let schedule = scenario["schedule"].as_array().unwrap();
        assert!(schedule.len() <= 8, "{shrunk}");
        scenario["test"] = scenario["test"].as_str().unwrap().replace(mistake, correction).into();
        // The only write may now fail with the service's error 13, which is no bug.
        scenario["expect"] = "valid".into();
        let corrected = replay_scenario(&scenario, &[]);
        assert_eq!(corrected.status(), 0, "{correction}: {}{}", corrected.stdout(), corrected.stderr());
    }
}

#[test]
#[ignore = "suite: long-runs"]
fn a_default_hunt_finds_nothing_in_the_corrections() {
    for (_, correction, _) in MISTAKES {
        let run = hunt(&format!("{CLERK} --set on-error={correction} --runs 1000 --json"));
        let summary: Value = serde_json::from_str(&run.stdout()).unwrap();
        assert_eq!(
            (&summary["verdict"], &summary["runs"]),
            (&json!("valid"), &json!(1000)),
            "{correction}: {summary}"
        );
        assert!(summary["faults"]["service"].as_u64().unwrap() >= 200, "{summary}");
    }
}

#[test]
fn a_hunt_without_the_fault_suggests_it_only_if_nodes_call_a_service() {
    let left_out = hunt(&format!("{CLERK} --set on-error=acknowledge --nemesis pause --seed 1000 --runs 20"));
    assert!(
        left_out.status() == 0 && left_out.stdout().contains("service, restore; add them"),
        "{}",
        left_out.stdout()
    );
    let unused = hunt("-w unique-ids --plugin unique-ids --seed 1000 --runs 2");
    assert!(unused.status() == 0 && !unused.stdout().contains("service"), "{}", unused.stdout());
}

#[test]
fn a_finding_without_failed_calls_does_not_mention_them() {
    let run = test(&format!("{CLERK} --set store=lww-kv --rate 50 --time-limit 3 --seed 1 --no-report"));
    assert!(run.status() == 1 && !run.stdout().contains(NOTE), "{}", run.stdout());
}

/// n1 keeps its own server, while JetStream loses its majority.
#[test]
#[ignore = "suite: nats"]
fn the_simulator_has_every_error_of_an_outage_on_nats() {
    tools::with_nats(|_| {
        let operation = |nth: usize| {
            let (f, value) =
                &[("write", json!([0, 1])), ("read", json!([0, null])), ("cas", json!([0, [1, 1]]))][nth % 3];
            json!({"at": nth as f64 / 2.0, "node": "n1", "f": f, "value": value})
        };
        let mut schedule: Vec<Value> = (0..30).map(operation).collect();
        schedule.push(json!({"at": 3, "fault": "kill-server", "nodes": ["n2", "n3"]}));
        let flags = "-w lin-kv --nodes n1,n2,n3 --concurrency 4n --time-limit 15";
        let mut real =
            error_codes(&replay("clerk", flags, &schedule, &["--on", "nats", "--nats-servers", "3"]));
        // A missing key is a result.
        real.remove(&20);
        let simulated = CallFailure::ALL
            .iter()
            .flat_map(|failure| error_codes(&overwrite(outage(failure.as_str()), &[])))
            .collect();
        assert!(
            !real.is_empty() && real.is_subset(&simulated),
            "{real:?} on NATS, {simulated:?} in the simulator"
        );
    });
}

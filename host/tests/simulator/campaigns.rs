//! What holds for every command that runs tests: one validation, one time budget, and stored runs that replay exactly.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use glomers_report::store;
use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{slow_condition, test};
use host::{Simulation, SimulationError};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A single node that loses acknowledged messages.
const LOSSY: &str = "-w broadcast --plugin saboteur --set fault=lose --node-count 1 --time-limit 1 --rate 30";

fn command(place: &TempDir, words: &str) -> Command {
    let mut command = Command::new(host_executable());
    command.args(words.split_whitespace()).env("GLOMERS_PLUGINS", plugins()).current_dir(place);
    command
}

#[track_caller]
fn host(place: &TempDir, words: &str, status: i32) -> Output {
    let output = command(place, words).output().unwrap();
    assert_eq!(
        output.status.code(),
        Some(status),
        "{words}: {}{}",
        text(&output.stdout),
        text(&output.stderr)
    );
    output
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn files(place: &TempDir, pattern: &str) -> Vec<PathBuf> {
    glob::glob(&format!("{}/{pattern}", place.path().display())).unwrap().map(Result::unwrap).collect()
}

fn read(file: &Path) -> String {
    text(&store::file::read(file).unwrap())
}

/// Replays each stored run, and checks that a scenario passes with `expect: valid` once `bug` is removed from its flags.
fn check_store(place: &TempDir, bug: &str) {
    let runs = files(place, "store/*/2*");
    assert!(!runs.is_empty());
    for run in runs {
        let schedule = run.join("schedule.json");
        let replay = test(&format!("--schedule {} --json --no-report", schedule.display()));
        assert_eq!(replay.stderr().lines().find(|line| line.contains("differs")), None);
        for file in ["journal.jsonl", "history.jsonl"] {
            assert!(read(&run.join(file)) == replay.file(file), "{file} differs: {}", read(&schedule));
        }
        let mut scenario: Value = serde_json::from_str(&read(&schedule)).unwrap();
        if scenario.get("expect").is_some() {
            assert_eq!(replay.status(), 0, "the anomaly is gone: {scenario}");
            scenario["test"] = scenario["test"].as_str().unwrap().replace(bug, "").into();
            scenario["expect"] = "valid".into();
            fs::write(place.path().join("fixed.json"), scenario.to_string()).unwrap();
            host(place, "test --no-report --schedule fixed.json", 0);
        }
    }
}

#[test]
#[ignore = "suite: long-runs"]
fn every_stored_run_equals_its_replay_and_passes_once_the_bug_is_fixed() {
    let subjects = [
        ("broadcast", "--set fault=lose", "--rate 40 --nemesis partition,pause,loss,duplicate,slow"),
        ("lin-kv", "--set fault=stale", "--rate 100 --concurrency 4 --nemesis pause,skew,slow-disk"),
        ("txn-list-append", "--set fault=stale", "--rate 60 --nemesis pause,one-way"),
    ];
    for (seed, (workload, bug, more)) in (1..).step_by(100).zip(subjects) {
        let place = tempfile::tempdir().unwrap();
        let flags = format!(
            "-w {workload} --plugin saboteur {bug} --node-count 1 --time-limit 1 {more} --seed {seed} --no-report"
        );
        host(&place, &format!("test {flags} --seeds 2 --nemesis-interval 0.2 --swarm"), 1);
        host(&place, &format!("hunt {flags} --runs 8 --for 1h --first"), 1);
        host(&place, "shrink store/latest --budget 1h", 0);
        host(&place, &format!("hunt {flags} --runs 2 --for 1h"), 1);
        check_store(&place, bug);
    }
}

#[test]
fn a_finding_of_rounds_on_several_nodes_equals_its_replay() {
    let place = tempfile::tempdir().unwrap();
    for seed in [101, 201] {
        let flags = "-w lin-kv --plugin lin-kv --set storage=memory --nemesis kill,partition,pause,loss";
        host(
            &place,
            &format!("hunt {flags} --node-count 3 --liveness=off --first --for 1h --no-report --seed {seed}"),
            1,
        );
    }
    check_store(&place, "--set storage=memory");
}

#[test]
fn a_scenario_passes_with_whatever_operations_shrinking_has_left() {
    let isolate = |fault| json!({"at": 0.2, "fault": fault, "nodes": ["n1"]});
    let operation = |f, value| json!({"at": 1.0, "node": "n1", "f": f, "value": value});
    let place = tempfile::tempdir().unwrap();
    for schedule in [
        json!([isolate("kill")]),
        json!([operation("read", json!([0, null]))]),
        json!([operation("cas", json!([0, [1, 2]]))]),
        json!([isolate("kill"), operation("write", json!([0, 1]))]),
    ] {
        let flags = "-w lin-kv --nodes n1,n2,n3 --time-limit 1.5 --strict=answers";
        let scenario =
            json!({"plugin": {"name": "lin-kv"}, "test": flags, "expect": "valid", "schedule": schedule});
        fs::write(place.path().join("fixed.json"), scenario.to_string()).unwrap();
        host(&place, "test --no-report --schedule fixed.json", 0);
    }
}

#[test]
fn every_front_end_refuses_the_same_requests() {
    let place = tempfile::tempdir().unwrap();
    for (flags, reason) in [
        ("--nemesis kill-server", "needs --on nats"),
        ("--nemesis partition,pause-server", "needs --on nats"),
        ("--env A=1", "--env needs --program"),
        ("--rate 1000000 --time-limit 1000", "lower --rate or --time-limit"),
    ] {
        for command in ["test", "test --seeds 2", "hunt"] {
            let error = text(&host(&place, &format!("{command} -w echo --plugin echo {flags}"), 254).stderr);
            assert!(error.contains(reason), "{command}: {error}");
        }
        let simulation = Simulation::new(plugins().join("saboteur.wasm")).flags("-w echo").flags(flags);
        for error in [simulation.seeds(1..=1).unwrap_err(), simulation.hunt(1).unwrap_err()] {
            assert!(
                matches!(error, SimulationError::Setup(_)) && error.to_string().contains(reason),
                "{error}"
            );
        }
    }
}

#[test]
fn the_output_format_does_not_change_what_a_hunt_stores() {
    let hunt = |place: &TempDir, more: &str| {
        host(place, &format!("hunt {LOSSY} --runs 2 --for 1h --no-report --corpus corpus {more}"), 1)
    };
    for stop in ["", "--first"] {
        let [plain, json] = ["", "--json"].map(|format| {
            let place = tempfile::tempdir().unwrap();
            hunt(&place, &format!("{stop} {format}"));
            let latest = read(&place.path().join("store/latest/schedule.json"));
            let corpus: Vec<_> = files(&place, "corpus/*.json").iter().map(|file| read(file)).collect();
            assert!(corpus.contains(&latest), "{stop} {format}: {corpus:?}");
            let again = hunt(&place, "--json");
            serde_json::from_slice::<Value>(&again.stdout).expect("a replayed corpus adds no text");
            corpus
        });
        assert_eq!(plain, json, "{stop}");
    }
}

#[test]
fn the_time_limit_ends_a_run_that_would_take_hours() {
    let place = tempfile::tempdir().unwrap();
    let mut hunt =
        command(&place, "hunt -w g-set --plugin g-set --swarm=none --time-limit 1000 --jobs 1 --for 50ms");
    let output = hunt.args(["--invariant", &slow_condition()]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{}{}", text(&output.stdout), text(&output.stderr));
    assert!(text(&output.stdout).contains("ended before its first run"), "{}", text(&output.stdout));
}

#[test]
fn a_finding_is_stored_before_it_is_shrunk_and_survives_ctrl_c() {
    let place = tempfile::tempdir().unwrap();
    let mut hunt = command(&place, &format!("hunt {LOSSY} --for 1h --no-report --corpus corpus"));
    let mut hunt = hunt.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(hunt.stderr.take().unwrap()).lines().map(Result::unwrap);
    let folder = lines.find_map(|line| Some(line.split_once("stored the failing run in ")?.1.to_owned()));
    kill_process(Pid::from_child(&hunt), Signal::INT).unwrap();
    assert_eq!(hunt.wait().unwrap().code(), Some(1));
    assert!(place.path().join("corpus/hunt.progress").exists());
    for schedule in
        [&format!("{}/schedule.json", folder.unwrap()), "store/latest/schedule.json", "corpus/*.json"]
    {
        let replay = text(&host(&place, &format!("test --no-report --schedule {schedule}"), 0).stdout);
        assert!(replay.contains("lost-element, as expected"), "{replay}");
    }
}

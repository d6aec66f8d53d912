//! One table of runs goes through every front end, and all of them give the same verdict.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::process::{Process, output};
use host::{Simulation, SimulationError};
use serde_json::Value;

const CORRECT: &str = "-w broadcast --node-count 1";
const LOSSY: &str = "-w broadcast --node-count 1 --set fault=lose";
const UNSWAPPED: &str = "-w broadcast --node-count 1 --nemesis swap=saboteur.wasm --nemesis-interval 0.5";
const CHATTY: &str = "-w broadcast --node-count 3 --target msgs-per-op=0.5";
const THRIFTY: &str = "-w broadcast --node-count 3 --target msgs-per-op=50";
const EARLY: &str = "-w echo --set fault=early --node-count 25 --cluster-wait 0s --strict";
const REFUSING: &str = "-w unique-ids --node-count 1 --set fault=full";
const MALFORMED: &str = "-w g-counter --node-count 1 --set fault=lose";
const NO_CAS: &str = "-w lin-kv --node-count 1 --values 1000000";
const BROKEN_WORKLOAD: &str = "-w picky-workload.wasm --option fails=request";

/// The plugin, the flags, the scenario's `expect`, the verdict and the exit status.
const RUNS: [(&str, &str, Option<&str>, &str, i32); 18] = [
    ("saboteur", CORRECT, None, "valid", 0),
    ("saboteur", CORRECT, Some("valid"), "expected", 0),
    ("saboteur", CORRECT, Some("lost-element"), "unexpected", 1),
    ("saboteur", LOSSY, None, "invalid", 1),
    ("saboteur", LOSSY, Some("valid"), "unexpected", 1),
    ("saboteur", LOSSY, Some("lost-element"), "expected", 0),
    ("saboteur", REFUSING, None, "unproven", 2),
    ("saboteur", MALFORMED, None, "invalid", 1),
    ("saboteur", MALFORMED, Some("valid"), "unexpected", 1),
    ("saboteur", NO_CAS, None, "unproven", 2),
    ("saboteur", EARLY, None, "invalid", 1),
    ("saboteur", UNSWAPPED, None, "unknown", 2),
    ("saboteur", UNSWAPPED, Some("valid"), "unknown", 2),
    ("broadcast-flood", THRIFTY, None, "valid", 0),
    ("broadcast-flood", CHATTY, None, "missed", 1),
    ("broadcast-flood", CHATTY, Some("valid"), "missed", 1),
    ("g-set", BROKEN_WORKLOAD, None, "not-run", 255),
    ("g-set", BROKEN_WORKLOAD, Some("valid"), "not-run", 255),
];

fn host(directory: &Path, words: &str) -> Command {
    let mut command = Command::new(host_executable());
    command.args(words.split(' ')).current_dir(directory);
    command
}

/// Runs a command with `--junit`, and checks its exit status and its report.
#[track_caller]
fn assert_status(directory: &Path, words: &str, status: i32) -> Output {
    let run = output(&mut host(directory, &format!("{words} --no-report --junit junit.xml")));
    let text = String::from_utf8_lossy(&[&*run.stdout, &*run.stderr].concat()).into_owned();
    assert_eq!(run.status.code(), Some(status), "{words}\n{text}");
    let junit = fs::read_to_string(directory.join("junit.xml")).unwrap();
    let found = (junit.contains("<failure"), junit.contains("<error"));
    assert_eq!(found, (status == 1, status > 1), "{words}\n{junit}");
    run
}

/// Checks every reader of the latest stored run. Without an expectation, they must agree on a run that lacks the key `verdict` too.
fn assert_stored(directory: &Path, verdict: &str) {
    let file = directory.join("store/latest/results.json");
    let mut results: Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!(results["verdict"], verdict);
    let printed = |words: &str| {
        String::from_utf8(output(host(directory, words).env("COLUMNS", "1000")).stdout).unwrap()
    };
    for _ in 0..if verdict == "unexpected" { 1 } else { 2 } {
        let list = printed("runs").to_lowercase();
        let last = list.lines().rfind(|line| line.contains("store/")).unwrap();
        assert!(last.contains(&format!(" {verdict}")), "{list}");

        let mut server = Process::start(&mut host(directory, "serve --port 0"));
        let line = std::iter::repeat_with(|| server.hear()).find(|line| line.contains("http://")).unwrap();
        let address = line.split("http://").nth(1).unwrap().split('/').next().unwrap();
        let get = |path: &str| {
            let mut stream = TcpStream::connect(address).unwrap();
            write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
            io::read_to_string(stream).unwrap()
        };
        let index = get("/").to_lowercase();
        assert!(index.split("<td class=").nth(1).unwrap().starts_with(&format!("\"{verdict}\"")), "{index}");

        results.as_object_mut().unwrap().remove("verdict");
        fs::write(&file, results.to_string()).unwrap();
    }
    if ["valid", "unproven"].contains(&verdict) {
        let check = |flags: &str| -> Value {
            serde_json::from_str(&printed(&format!("check store/latest {flags}"))).unwrap()
        };
        let checked = check("--json");
        assert_eq!(checked["verdict"], verdict);
        let workload = checked["workload"].as_str().unwrap();
        assert_eq!(check(&format!("--json -w {workload}"))["verdict"], verdict);
    }
}

#[test]
fn a_hunt_is_unproven_only_if_its_runs_are() {
    let place = tempfile::tempdir().unwrap();
    let hunt = |plugin: &str, flags: &str, status: i32| {
        let plugin = glomers_test_support::plugins::plugin(plugin);
        let words = format!(
            "hunt -w txn-rw-register --plugin {} --node-count 2 --rate 100 --runs 12 --for 1h --json {flags}",
            plugin.display()
        );
        serde_json::from_slice::<Value>(&assert_status(place.path(), &words, status).stdout).unwrap()
    };
    // Without a fault to commit, the saboteur is a correct single node that ignores its peers.
    let isolated =
        hunt("saboteur", "--consistency-models read-uncommitted --nemesis partition --liveness=off", 2);
    assert!(
        isolated["verdict"] == "unproven"
            && isolated["doubt"]["reason"].to_string().contains("not replicated"),
        "{isolated}"
    );
    assert_eq!(hunt("txn-rw-register", "--consistency-models read-atomic", 0)["verdict"], "valid");
}

/// The line of `host dev`'s table for the only test of the project.
fn dev_row(directory: &Path, plugin: &str, test: &str) -> String {
    fs::write(directory.join("host.toml"), format!("tests = [{test:?}]")).unwrap();
    let mut dev = Process::start(&mut host(directory, &format!("dev {plugin}.wasm")));
    let is_row = |line: &String| ["pass ", "FAIL "].iter().any(|word| line.trim_start().starts_with(word));
    std::iter::repeat_with(|| dev.hear()).find(is_row).unwrap()
}

#[test]
fn every_front_end_gives_the_same_verdict() {
    let picky = glomers_test_support::plugins::plugin("picky-workload");
    for (plugin, flags, expect, verdict, status) in RUNS {
        println!("{plugin} {flags}, expecting {expect:?}");
        let place = tempfile::tempdir().unwrap();
        let (directory, name) = (place.path(), format!("{plugin}.wasm"));
        fs::copy(glomers_test_support::plugins::plugin(plugin), directory.join(&name)).unwrap();
        // The library resolves a scenario's paths in the working directory of this process.
        let flags = flags.replace("picky-workload.wasm", picky.to_str().unwrap());
        let flags = flags.replace("swap=", &format!("swap={}/", directory.display()));
        let flags = format!("{flags} --time-limit 2 --rate 30 --seed 1");

        output(&mut host(directory, &format!("test {flags} --plugin {name} --no-report")));
        let schedule = fs::read_to_string(directory.join("store/latest/schedule.json")).unwrap();
        let field = expect.map(|expect| format!(r#""expect": "{expect}","#)).unwrap_or_default();
        fs::create_dir(directory.join("corpus")).unwrap();
        let scenario = directory.join("corpus/a.json");
        fs::write(&scenario, schedule.replacen('{', &format!("{{{field}"), 1)).unwrap();

        let passes_in_dev = status == 0;
        if expect.is_none() {
            assert_status(directory, &format!("test {flags} --plugin {name}"), status);
            assert_stored(directory, verdict);
            assert_status(directory, &format!("test {flags} --plugin {name} --seeds 1 --no-shrink"), status);
            assert_eq!(dev_row(directory, plugin, &flags).contains("pass "), passes_in_dev);
        }
        assert_status(directory, "test --schedule corpus/a.json", status);
        if verdict == "unexpected" {
            assert_stored(directory, verdict);
        }
        let twice = assert_status(directory, "test --json --schedule corpus/a.json corpus/a.json", status);
        let values = serde_json::Deserializer::from_slice(&twice.stdout).into_iter::<Value>();
        assert_eq!(values.map(|value| value.unwrap()["verdict"].clone()).collect::<Vec<_>>(), [verdict; 2]);
        assert_eq!(dev_row(directory, plugin, "--schedule corpus/a.json").contains("pass "), passes_in_dev);

        let simulation = Simulation::new(directory.join(&name)).store(directory.join("store"));
        let in_library = match simulation.scenarios(scenario.to_str().unwrap()) {
            Ok(()) => 0,
            Err(SimulationError::Failed(_)) => 1,
            Err(SimulationError::Inconclusive(_)) => 2,
            Err(_) => 255,
        };
        assert_eq!(in_library, status);

        // A hunt asks whether the code has a bug, so it fails while an expected anomaly still occurs.
        let in_hunt = match expect {
            Some("lost-element") => 1 - status,
            _ => status.min(2),
        };
        let workload = if plugin == "g-set" { "g-set" } else { "broadcast" };
        assert_status(
            directory,
            &format!("hunt -w {workload} --plugin {name} --corpus corpus --runs 0"),
            in_hunt,
        );
    }
}

/// A correct node for unique IDs. In a cluster of five it also starts a subprocess, which the simulator lacks.
const SPAWNER: &str = r##"
fn main() {
    for (number, line) in std::io::stdin().lines().map(Result::unwrap).enumerate() {
        let field = |key: &str| line.split(&format!("\"{key}\":")).nth(1).unwrap().split([',', '}']).next().unwrap();
        let [node, client, id, kind] = ["dest", "src", "msg_id", "type"].map(field);
        let kind = kind.trim_matches('"');
        if kind == "init" && line.contains("n4") {
            std::process::Command::new("true").status().unwrap();
        }
        let body = format!(r#""type":"{kind}_ok","in_reply_to":{id},"id":[{node},{number}]"#);
        println!(r#"{{"src":{node},"dest":{client},"body":{{{body}}}}}"#);
    }
}
"##;

#[test]
fn a_hunt_does_not_pass_if_some_runs_reach_a_limitation() {
    let place = tempfile::tempdir().unwrap();
    fs::write(place.path().join("node.rs"), SPAWNER).unwrap();
    let hunt = "hunt -w unique-ids --program node.rs --nemesis partition --time-limit 2 --runs 12 --for 1h";
    assert_status(place.path(), &format!("{hunt} --node-count 2"), 0);
    let summary = String::from_utf8(assert_status(place.path(), hunt, 2).stdout).unwrap();
    assert!(summary.contains("has no verdict") && !summary.contains("every run"), "{summary}");
}

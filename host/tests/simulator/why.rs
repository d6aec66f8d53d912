//! `host why`: what a failure needs.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;
use serde_json::{Value, json};
use tempfile::TempDir;

/// What was found out about a run, and a store in which it is kept if it was in none.
struct Explained {
    output: Output,
    store: TempDir,
}

impl Explained {
    fn told(&self) -> String {
        let Output { stdout, stderr, .. } = &self.output;
        String::from_utf8_lossy(stdout).into_owned() + &String::from_utf8_lossy(stderr)
    }

    /// `why.json` of a schedule's run.
    fn causes(&self) -> Value {
        let file = self.store.path().join("latest/why.json");
        let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{error}: {}", self.told()));
        serde_json::from_str(&text).expect("why.json is JSON")
    }
}

fn scenario(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios").join(name)
}

fn why(run: &Path, cores: usize) -> Explained {
    why_with(run, cores, &["--budget", "600s"])
}

fn why_with(run: &Path, cores: usize, flags: &[&str]) -> Explained {
    let store = tempfile::tempdir().expect("a directory");
    let output = Command::new(host_executable())
        .arg("why")
        .arg(run)
        .arg("--store")
        .arg(store.path())
        .args(flags)
        .env("GLOMERS_PLUGINS", plugins())
        .env("RAYON_NUM_THREADS", cores.to_string())
        .output()
        .expect("the host runs");
    Explained { output, store }
}

#[test]
fn an_element_is_lost_from_the_moment_its_only_disk_is_wiped() {
    let explained = why(&scenario("g-set-untold.json"), 2);
    let told = explained.told();
    assert_eq!(explained.causes()["necessary-faults"][0]["time-ns"], 1_500_000_000, "{told}");
    assert!(told.contains("its restart at 1.800 s changes:") && told.contains("values: 1 → 0"), "{told}");
}

/// The necessary faults if n2 acknowledges an element, is isolated, and loses its disk at `wipe_at`.
fn necessary_faults(wipe_at: f64) -> Vec<String> {
    let schedule = json!([
        {"at": 1.0, "until": 4.0, "fault": "partition", "isolated": ["n2"]},
        {"at": 1.1, "node": "n2", "f": "add", "value": 7},
        {"at": wipe_at, "until": 3.5, "fault": "wipe", "nodes": ["n2"]},
        {"at": 4.2, "until": 4.4, "fault": "pause", "nodes": ["n3"]},
    ]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let flags = "-w g-set --plugin g-set --nodes n1,n2,n3 --time-limit 5";
    std::fs::write(&file, json!({"test": flags, "schedule": schedule}).to_string()).unwrap();
    let causes = why_with(file.path(), 2, &["--budget", "600s"]).causes();
    let faults = causes["necessary-faults"].as_array().expect("a list");
    faults.iter().map(|fault| fault["text"].as_str().expect("a text")[..14].to_owned()).collect()
}

#[test]
fn a_partition_is_necessary_only_if_the_element_would_have_left_before_the_wipe() {
    assert_eq!(necessary_faults(1.11), ["1.110 s  crash"]);
    assert_eq!(necessary_faults(3.0), ["1.000 s  parti", "3.000 s  crash"]);
}

#[test]
fn a_search_without_time_claims_nothing() {
    let explained = why_with(&scenario("g-set-untold.json"), 2, &["--budget", "1ns"]);
    let (told, causes) = (explained.told(), explained.causes());
    assert!(told.contains("it is unknown whether the bug needs a fault"), "{told}");
    let keys = ["needs-fault", "necessary-faults", "undecided-faults"];
    assert_eq!(keys.map(|key| causes[key].clone()), [json!(null), json!([]), json!(2)]);
}

#[test]
#[ignore = "suite: long-runs"]
fn a_write_is_forgotten_when_the_majority_that_knows_it_dies() {
    let explained = why(&scenario("lin-kv-forgets.json"), 2);
    let told = explained.told();
    assert!(
        told.contains("crash of n2, n3, n4") && told.contains(r#"role: "leader" → "follower""#),
        "{told}"
    );
}

#[test]
fn the_same_is_found_on_any_number_of_cores() {
    let found = [1, 3].map(|cores| why(&scenario("g-set-untold.json"), cores).causes());
    assert_eq!(found[0], found[1]);
}

#[test]
fn what_happens_with_every_seed_needs_no_fault() {
    let run = test(
        "-w echo --plugin saboteur --set fault=die --node-count 1 --rate 50 --time-limit 5 --seed 1 --no-report",
    );
    let folder = run.store.path().join("latest");
    let explained = why(&folder, 2);
    assert!(explained.told().contains("the bug needs no fault"), "{}", explained.told());
    let causes: Value = serde_json::from_str(&run.file("why.json")).expect("it is kept beside the run");
    assert_eq!((&causes["problem"], &causes["needs-fault"]), (&"node-died".into(), &false.into()));
    assert!(run.file("report.html").len() > 1000);
}

#[test]
fn there_is_nothing_to_explain_in_a_valid_run() {
    let run = test("-w echo --plugin echo --time-limit 2 --no-report");
    let explained = why(&run.store.path().join("latest"), 2);
    let stderr = String::from_utf8_lossy(&explained.output.stderr).into_owned();
    assert_eq!(explained.output.status.code(), Some(255));
    assert!(stderr.lines().count() == 1 && stderr.contains("the replay does not fail"), "{stderr}");
}

//! Grades generated counters and broadcasts, of which it is known by construction whether they recover from a
//! partition.

#[expect(dead_code, reason = "only the benchmark validates the names of causes")]
#[path = "../../../benches/mistakes/causes.rs"]
mod causes;
mod starts;

use std::fs;
use std::ops::Range;
use std::path::Path;

use glomers_simulator::random::Seed;
use glomers_test_support::tools::with_language;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use super::support::{host, new_project};

const LIBRARY: &str = include_str!("../../programs/grading/designs/node.js");

/// The parameters of `design.mjs`.
fn design(seed: u64) -> Value {
    let mut rng = Seed(seed).stream("design", 0);
    let pause_ms = rng.random_range(100..900);
    let mut pick = |options: &[&'static str]| *options.choose(&mut rng).unwrap();
    json!({
        "kind": pick(&["plugin", "program"]),
        "workload": pick(&["counter", "broadcast"]),
        "awaits": pick(&["nobody", "backup", "any-peer", "all-peers", "service"]),
        "retries": pick(&["never", "bounded", "constant", "exponential"]),
        "pauseMs": pause_ms,
        "meanwhile": pick(&["queue", "queue", "nothing", "0", "11", "13", "22", "1000"]),
        "defect": pick(&["none", "none", "no-timeout", "leak"]),
    })
}

/// Partitions do not affect services, so a copy to one is never overdue.
fn recovers(design: &Value) -> bool {
    design["defect"] == "none" || design["awaits"] == "service"
}

/// Runs a command with `--json` in `place`.
fn json_of(place: &Path, words: &str) -> Value {
    let output = host(place, &Vec::from_iter(words.split(' ').chain(["--json"])));
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)))
}

fn run(design: &Value, words: &str) -> Value {
    let place = tempfile::tempdir().unwrap();
    let (project, entry, library, subject) = match design["kind"] == "plugin" {
        true => (new_project(place.path(), "mine", "js"), "plugin.js", "sdk.mjs", "--plugin ."),
        false => (place.path().to_owned(), "main.mjs", "node.cjs", "--program main.mjs"),
    };
    let source = format!(
        "import api from './{library}'; import {{ start }} from './design.mjs'; start(api, {design});"
    );
    let shared = [("design.mjs", include_str!("design.mjs")), ("sdk.mjs", include_str!("sdk.mjs"))];
    for (name, text) in shared.into_iter().chain([("node.cjs", LIBRARY), (entry, &source)]) {
        fs::write(project.join(name), text).unwrap();
    }
    json_of(&project, &format!("{words} {subject}"))
}

/// Describes a false verdict or cause in the grade of a design.
fn wrong_grade(design: &Value) -> Option<String> {
    let challenge = if design["workload"] == "counter" { "4" } else { "3c" };
    let row = &run(design, &format!("challenges {challenge} --no-cache"))[0];
    let lines = [&row["evidence"], &row["warnings"]].into_iter().filter_map(Value::as_array).flatten();
    let text = Vec::from_iter(lines.chain([&row["reason"]]).filter_map(Value::as_str)).join(" ");
    let always_copies = design["defect"] == "leak" && design["retries"] == "constant";
    let is_true = |cause: &&str| match *cause {
        "hang" => !recovers(design),
        "dropped-call" => !recovers(design) && !always_copies,
        _ => false,
    };
    let verdicts: &[&str] = if recovers(design) { &["pass"] } else { &["unproven", "invalid"] };
    let is_right =
        verdicts.iter().any(|it| row["verdict"] == *it) && causes::named_in(&text).iter().all(is_true);
    (!is_right).then(|| format!("{}: {text}; {}", row["verdict"], row["replay"]))
}

fn wrong_hunt(design: &Value) -> Option<String> {
    let workload = if design["workload"] == "counter" { "g-counter" } else { "broadcast" };
    // A hunt also delays the replies of services, so only some of its runs make such a design stop.
    (design["awaits"] != "service" || design["defect"] == "none").then_some(())?;
    let flags =
        "--nemesis partition --node-count 3 --latency 5 --scheduling-jitter 0 --first --runs 16 --for 20m";
    let hunt = run(design, &format!("hunt -w {workload} {flags}"));
    let expected = if recovers(design) { Value::Null } else { "no-progress".into() };
    (hunt["findings"][0]["problem"] != expected).then(|| hunt["findings"].to_string())
}

fn check(seeds: Range<u64>, mistake: fn(&Value) -> Option<String>) {
    with_language("js", |_| {
        let designs: Vec<Value> = seeds.map(design).collect();
        assert!(designs.iter().any(recovers) && !designs.iter().all(recovers));
        let wrong = designs.iter().filter_map(|design| Some(format!("{design}\n  {}", mistake(design)?)));
        let wrong: Vec<String> = wrong.collect();
        assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
    });
}

#[test]
#[ignore = "suite: js-recoveries"]
fn the_first_hundred_designs_get_their_true_grade() {
    check(0..100, wrong_grade);
}

#[test]
#[ignore = "suite: js-recoveries"]
fn the_second_hundred_designs_get_their_true_grade() {
    check(100..200, wrong_grade);
}

#[test]
#[ignore = "suite: js-recoveries"]
fn a_hunt_reports_exactly_the_designs_that_never_recover() {
    check(0..30, wrong_hunt);
}

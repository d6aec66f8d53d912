//! The bug bench's mutants: each is a bug, and its scenario proves it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::mutant::{self, Mutant};
use glomers_test_support::runs::{Finished, test_with};

fn mutants() -> Vec<Mutant> {
    mutant::all().unwrap_or_else(|error| panic!("{error:#}"))
}

/// Runs a scenario that expects an anomaly.
fn play(scenario: &Path, more: &[&str]) -> Finished {
    let scenario = scenario.to_str().expect("a path of letters");
    test_with(&[&["--schedule", scenario, "--no-report"], more].concat())
}

#[test]
#[ignore = "suite: mutants"]
fn each_mutant_is_wrong_where_the_real_plugin_is_right() {
    for mutant in mutants() {
        let wasm = mutant.build().unwrap_or_else(|error| panic!("{error:#}"));
        let about = format!("{}/{}: {} {}", mutant.plugin, mutant.name, mutant.mistake, mutant.violates);
        let wrong = play(&mutant.scenario, &["--plugin", wasm.to_str().expect("a path of letters")]);
        assert!(wrong.stdout().contains(", as expected"), "{about}\n{}{}", wrong.stdout(), wrong.stderr());
        let right = play(&mutant.scenario, &[]);
        assert!(right.stdout().contains(", got valid"), "{about}\n{}{}", right.stdout(), right.stderr());
    }
}

#[test]
#[ignore = "suite: mutants"]
fn each_invariant_of_raft_fails_on_a_mutant_and_holds_on_the_real_plugin() {
    for (name, invariant) in [
        ("counts-a-vote-of-an-earlier-term", "at most one leader per term"),
        ("commits-an-old-term", "committed prefixes agree"),
        ("votes-by-index-alone", "a leader has every committed entry"),
    ] {
        let mutant = mutants().into_iter().find(|mutant| mutant.name == name).expect(name);
        let wasm = mutant.build().unwrap_or_else(|error| panic!("{error:#}"));
        let broken = |plugin: &str| -> Vec<String> {
            let run = play(&mutant.scenario, &["--plugin", plugin, "--invariant", "declared", "--json"]);
            let results: serde_json::Value = serde_json::from_str(&run.stdout()).expect(name);
            assert_ne!(results["invariants"]["valid?"], "unknown", "{name}");
            let breaches = results["invariants"]["breaches"].as_array().into_iter().flatten();
            breaches.map(|breach| breach["invariant"].as_str().expect("a name").to_owned()).collect()
        };
        assert!(broken(wasm.to_str().expect("a path of letters")).contains(&invariant.to_owned()), "{name}");
        assert_eq!(broken(&mutant.plugin), [""; 0], "{name}");
    }
}

#[test]
fn the_real_plugins_pass_the_sweeps_that_look_for_their_mutants() {
    let flags: BTreeMap<_, _> = mutants().into_iter().map(|mutant| (mutant.plugin, mutant.flags)).collect();
    for (plugin, flags) in flags {
        let flags = flags.iter().map(String::as_str);
        let sweep =
            test_with(&flags.chain(["--plugin", &plugin, "--seeds", "5", "--no-report"]).collect::<Vec<_>>());
        assert_eq!(sweep.status(), 0, "{plugin}: {}{}", sweep.stdout(), sweep.stderr());
    }
}

#[test]
fn every_patch_applies_to_its_plugin() {
    let errors: Vec<_> =
        mutants().iter().filter_map(|mutant| Some(mutant.sources().err()?.to_string())).collect();
    assert_eq!(errors, [""; 0]);
}

#[test]
fn there_are_at_least_twenty_mutants() {
    assert!(mutants().len() >= 20, "there are {}", mutants().len());
}

#[test]
#[ignore = "suite: mutants"]
fn a_hunt_finds_a_bug_that_needs_faults_on_three_nodes() {
    let mutant = mutants().into_iter().find(|mutant| mutant.name == "commits-before-its-own-sync").unwrap();
    let (wasm, directory) = (mutant.build().unwrap(), tempfile::tempdir().unwrap());
    let mut hunt = Command::new(host_executable());
    hunt.args("hunt -w lin-kv --first --runs 300 --for 1h --no-report --plugin".split(' ')).arg(wasm);
    assert_eq!(hunt.current_dir(&directory).output().unwrap().status.code(), Some(1));
}

#[test]
#[ignore = "suite: mutants"]
fn a_hunt_finds_a_bug_that_needs_a_request_during_a_sync() {
    let mutant = mutants().into_iter().find(|mutant| mutant.name == "polls-during-a-sync").unwrap();
    let (wasm, directory) = (mutant.build().unwrap(), tempfile::tempdir().unwrap());
    let mut hunt = Command::new(host_executable());
    hunt.args("hunt -w kafka --first --runs 2000 --for 1h --no-report --plugin".split(' ')).arg(wasm);
    assert_eq!(hunt.current_dir(&directory).output().unwrap().status.code(), Some(1));
}

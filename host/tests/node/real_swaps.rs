//! `host test --real-time --nemesis swap=FILE` swaps real node processes, and judges the swaps as the simulator does.

use std::fs;

use glomers_test_support::runs::{Finished, test};
use glomers_test_support::unstable;

fn swap(to: &[u8]) -> Finished {
    let place = tempfile::tempdir().unwrap();
    let [first, second] =
        [("first.wasm", &unstable::version('A')[..]), ("second.wasm", to)].map(|(name, wasm)| {
            fs::write(place.path().join(name), wasm).unwrap();
            place.path().join(name).display().to_string()
        });
    let load = "--node-count 2 --rate 100 --time-limit 3 --nemesis-interval 0.5 --seed 1 --no-report";
    test(&format!("-w unique-ids --real-time --plugin {first} --nemesis swap={second} {load}"))
}

fn outcomes(run: &Finished) -> Vec<bool> {
    let swaps = run.results()["nodes"]["swaps"].take();
    swaps.as_array().unwrap().iter().map(|swap| swap["done"] == true).collect()
}

#[test]
fn a_correct_version_takes_over_with_the_state() {
    let run = swap(&unstable::version('A'));
    assert!(run.status() == 0 && outcomes(&run).contains(&true), "{}", run.stdout());
}

#[test]
fn a_version_that_crashes_is_a_violation_although_its_node_survives() {
    let run = swap(&unstable::version('H'));
    assert!(run.status() == 1 && run.stdout().contains("(in the new version;"), "{}", run.stdout());
}

#[test]
fn a_refused_swap_proves_nothing() {
    let run = swap(&glomers_test_support::plugins::component("mortal"));
    assert!(run.status() == 2 && outcomes(&run).iter().all(|is_done| !is_done), "{}", run.stdout());
    assert!(run.stdout().contains("no swap succeeded"), "{}", run.stdout());
}

#[test]
fn a_native_program_and_a_cluster_on_nats_cannot_be_swapped() {
    for (subject, advice) in
        [("--bin /usr/bin/true", "needs a plugin"), ("--plugin echo --on nats", "with --real-time")]
    {
        let run = test(&format!("-w echo {subject} --nemesis swap=echo"));
        assert!(run.status() == 254 && run.stderr().contains(advice), "{}", run.stderr());
    }
}

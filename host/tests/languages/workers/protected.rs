//! A job inside `uninterrupted` has each effect once, whatever the network does and wherever it sleeps.

use std::ops::Range;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::Versions;
use super::design::{Design, Situation};
use super::run::{Outcome, schedule, simulate};

fn run(versions: &Versions, design: &Design, situation: Situation, random: &mut ChaCha8Rng) -> [Outcome; 2] {
    simulate(&versions.files, design, &situation.flags(), &schedule(design, situation, random))
}

/// Runs each seed's design without faults and with them, and every fourth one with a rollback.
pub fn assert_guarantee(versions: &Versions, seeds: Range<u64>) {
    let designs = seeds.clone().count();
    let (mut slow, mut swapped_despite_faults, mut rolled_back) = (Vec::new(), 0, 0);
    for seed in seeds {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let design = Design::draw_protected(random);
        let mut exact_run = |situation| {
            let nodes = run(versions, &design, situation, random);
            for Outcome { errors, log, .. } in &nodes {
                assert!(errors.is_empty(), "seed {seed}: {errors:?}, {design:?}, {situation:?}\n{log}");
            }
            nodes
        };
        let waits_ms = exact_run(Situation::Healthy).map(|node| node.longest_swap_ms);
        if waits_ms.iter().any(|wait_ms| wait_ms.is_none_or(|wait_ms| wait_ms > 2000)) {
            slow.push(format!("seed {seed}: {waits_ms:?}, {design:?}"));
        }
        let nodes = exact_run(Situation::PartitionsAndLoss);
        swapped_despite_faults += usize::from(nodes.iter().all(|node| node.has_swapped_under_load));
        if seed % 4 == 0 {
            let place = if seed % 8 == 0 { "request" } else { "step" };
            let nodes = exact_run(Situation::Crash { place, pass: 2, replay: "works" });
            rolled_back += usize::from(nodes.iter().any(|node| node.log.contains("the node rolled back")));
        }
    }
    println!(
        "{designs} designs, {swapped_despite_faults} swapped despite faults, {rolled_back} rolled back; slow: {slow:#?}"
    );
    assert!(slow.len() * 100 <= designs);
    // A host that never swaps or rolls back would lose nothing either.
    assert!(swapped_despite_faults * 100 >= designs * 90 && rolled_back * 400 >= designs * 90);
}

#[test]
fn a_sample_of_protected_jobs_has_each_effect_once() {
    assert_guarantee(&Versions::in_rust(), 0..5);
}

#[test]
fn the_same_designs_lose_or_repeat_effects_without_protection() {
    let versions = Versions::in_rust();
    assert!((0..20).any(|seed| {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let design = Design { protection: "nothing", ..Design::draw_protected(random) };
        run(&versions, &design, Situation::PartitionsAndLoss, random)
            .iter()
            .any(|node| !node.errors.is_empty())
    }));
}

#[test]
#[ignore = "suite: rust-workers"]
fn protected_jobs_have_each_effect_once() {
    assert_guarantee(&Versions::in_rust(), 0..1000);
}

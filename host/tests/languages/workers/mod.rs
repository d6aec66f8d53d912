//! Tests the guarantee of hot swap on generated background workers: if the saved state says what is left to
//! do wherever a task sleeps, waits for work or polls, no effect is lost or repeated.
//!
//! Each seed gives one design and one situation. `--nocapture` shows the totals.

mod design;
mod protected;
mod run;

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use glomers_test_support::plugins::component;
use glomers_test_support::tools::with_language;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

use self::design::{Design, Situation};
use self::run::{Outcome, schedule, simulate};
use super::support::build_source;

/// Two versions of the plugin. Only the second can crash.
struct Versions {
    files: [PathBuf; 2],
    _directory: TempDir,
}

impl Versions {
    fn new(mut wasm: Vec<u8>) -> Versions {
        const MARKER: &str = "workers-version=";
        let directory = tempfile::tempdir().unwrap();
        let markers: Vec<_> = memchr::memmem::find_iter(&wasm, MARKER).collect();
        let files = ['A', 'B'].map(|letter| {
            markers.iter().for_each(|at| wasm[at + MARKER.len()] = letter as u8);
            let file = directory.path().join(format!("{letter}.wasm"));
            fs::write(&file, &wasm).unwrap();
            file
        });
        Versions { files, _directory: directory }
    }

    fn in_rust() -> Versions {
        Versions::new(component("workers"))
    }
}

/// Numbers of runs.
#[derive(Debug, Default)]
struct Tally {
    /// Those without faults whose workers sleep, and those among them in which both nodes swapped under load.
    sleeping: usize,
    swapped: usize,
    /// Those with a crash whose work the old version can finish, and those among them with a rollback.
    crashed: usize,
    rolled_back: usize,
    /// Those whose errors follow a logged overdue call, or a crashed task that has degraded its node.
    overdue: usize,
    degraded: usize,
    violations: Vec<String>,
}

impl Tally {
    fn of(versions: &Versions, seeds: impl Iterator<Item = u64>) -> Tally {
        let mut tally = Tally::default();
        for seed in seeds {
            let random = &mut ChaCha8Rng::seed_from_u64(seed);
            let (design, situation) = (Design::draw(random), Situation::draw(seed, random));
            let flags = situation.flags();
            let nodes = simulate(&versions.files, &design, &flags, &schedule(&design, situation, random));
            if let Err(problem) = tally.add(&design, situation, &nodes) {
                let logs = nodes.map(|node| node.log).concat();
                tally
                    .violations
                    .push(format!("{problem}, with seed {seed}: {design:?}, {situation:?}\n{logs}"));
            }
        }
        tally
    }

    fn add(&mut self, design: &Design, situation: Situation, nodes: &[Outcome; 2]) -> Result<(), String> {
        let has_logged = |text| nodes.iter().any(|node| node.log.contains(text));
        if situation == Situation::Healthy && design.driver != "poll" {
            self.sleeping += 1;
            self.swapped += usize::from(nodes.iter().all(|node| node.has_swapped_under_load));
        }
        let is_unrecoverable = matches!(situation, Situation::Crash { place: "step", replay: "fails", .. });
        if !is_unrecoverable {
            self.crashed += usize::from(has_logged("the new plugin crashed,"));
            self.rolled_back += usize::from(has_logged("the node rolled back"));
        } else if has_logged("is degraded") {
            self.degraded += 1;
            return Ok(());
        }
        let may_be_overdue =
            matches!(situation, Situation::Partitions | Situation::SlowReplies { delay_ms: 600.. });
        for node in nodes {
            // A swap that gives up calls can interrupt one job of each worker.
            let swaps = if may_be_overdue { node.log.matches("gave up an overdue call").count() } else { 0 };
            let errors: u64 = node.errors.values().map(|count| count.unsigned_abs()).sum();
            if errors as usize > swaps * design.workers * design.steps.len() {
                return Err(format!("effects were lost or repeated: {:?}", node.errors));
            }
            if situation == Situation::Healthy && (node.retries > 0 || node.longest_request_ms > 1500) {
                return Err(format!(
                    "{} retries, and a request of {} ms",
                    node.retries, node.longest_request_ms
                ));
            }
        }
        self.overdue += usize::from(nodes.iter().any(|node| !node.errors.is_empty()));
        // A swap that stays pending also names what force would drop in the middle of a job.
        let lines = nodes.iter().flat_map(|node| node.log.lines());
        let mut outcomes = lines.filter(|line| !line.contains("The node swaps when that has ended"));
        if outcomes.any(|line| line.contains("erases state") || line.contains("lose state")) {
            return Err("a correct plugin was refused".to_owned());
        }
        Ok(())
    }
}

fn assert_guarantee(versions: &Versions, seeds: Range<u64>) {
    let mut tally = Tally::of(versions, seeds);
    let violations = std::mem::take(&mut tally.violations);
    println!("{tally:?}");
    assert!(violations.is_empty(), "{} violations:\n{}", violations.len(), violations.join("\n"));
    // A host that never swaps or rolls back would lose nothing either.
    assert!(tally.sleeping > 0 && tally.swapped * 100 >= tally.sleeping * 95, "{tally:?}");
    assert!(tally.crashed > 0 && tally.rolled_back * 100 >= tally.crashed * 95, "{tally:?}");
}

fn assert_guarantee_in(language: &str, source: &str, seeds: Range<u64>) {
    with_language(language, |language| {
        let place = tempfile::tempdir().unwrap();
        let versions =
            Versions::new(fs::read(build_source(place.path(), "workers", language, source)).unwrap());
        protected::assert_guarantee(&versions, seeds.start..seeds.start + 25);
        assert_guarantee(&versions, seeds);
        assert_a_faulty_worker_fails(&versions);
    });
}

/// This worker sleeps in a job without saving its progress, so it repeats effects, but only in swaps.
fn assert_a_faulty_worker_fails(versions: &Versions) {
    let (situation, random) = (Situation::Healthy, &mut ChaCha8Rng::seed_from_u64(0));
    let design =
        Design { driver: "loop", steps: vec!["send", "sleep"], progress: "end", ..Design::draw(random) };
    let judge = |entries: &[_]| {
        Tally::default().add(
            &design,
            situation,
            &simulate(&versions.files, &design, &situation.flags(), entries),
        )
    };
    let mut entries = schedule(&design, situation, random);
    let problem = judge(&entries).unwrap_err();
    assert!(problem.starts_with("effects were lost or repeated"), "{problem}");
    entries.retain(|entry| entry["fault"] != "swap");
    assert_eq!(judge(&entries), Ok(()));
}

#[test]
fn a_sample_of_rust_workers_has_each_effect_once() {
    assert_guarantee(&Versions::in_rust(), 0..12);
}

#[test]
fn a_sleep_in_a_job_without_saved_progress_repeats_effects_only_in_swaps() {
    assert_a_faulty_worker_fails(&Versions::in_rust());
}

#[test]
#[ignore = "suite: rust-workers"]
fn rust_workers_have_each_effect_once() {
    assert_guarantee(&Versions::in_rust(), 12..800);
}

#[test]
#[ignore = "suite: js-workers"]
fn javascript_workers_have_each_effect_once() {
    assert_guarantee_in("js", include_str!("plugin.js"), 800..900);
}

#[test]
#[ignore = "suite: go-workers"]
fn go_workers_have_each_effect_once() {
    assert_guarantee_in("go", include_str!("plugin.go"), 900..1000);
}

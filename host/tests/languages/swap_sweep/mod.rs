//! Exhaustive sweeps of swaps and rollbacks: the bundled plugins, the guide's solutions, and the idioms and examples of each SDK.
//!
//! `--nocapture` shows how many swaps completed, were refused, rolled back or stayed degraded, and how many runs needed a rerun.

mod harness;

use std::path::Path;

use glomers_simulator::workload::Definition;
use glomers_test_support::plugins::plugin;
use glomers_test_support::promises::Promise;
use glomers_test_support::tools::with_language;
use glomers_test_support::{root, scratch};
use glomers_toolchains::Language;

use self::harness::{Sweep, Tally};
use super::support::{guest, idioms};

/// The largest share of a sweep's runs that may need a rerun. More would mean that swaps or rollbacks have become slow.
const MAX_RERUN_PERCENT: usize = 10;

fn has_too_many_reruns(tally: &Tally) -> bool {
    tally.reruns * 100 > tally.runs * MAX_RERUN_PERCENT
}

#[test]
fn reruns_are_accepted_up_to_their_bound() {
    for (reruns, is_rejected) in
        [(0, false), (2 * MAX_RERUN_PERCENT, false), (2 * MAX_RERUN_PERCENT + 1, true)]
    {
        assert_eq!(has_too_many_reruns(&Tally { runs: 200, reruns, ..Tally::default() }), is_rejected);
    }
}

/// Returns what is wrong with a plugin's swaps, with and without partitions. `flags` must make the run valid.
fn problems_of(name: &str, plugin: &Path, flags: &str, has_partitions: bool) -> Vec<String> {
    let mut problems = Vec::new();
    for nemesis in ["", "with partitions"].into_iter().take(1 + usize::from(has_partitions)) {
        let sweep = Sweep::new(plugin, flags);
        let sweep = if nemesis.is_empty() { sweep } else { sweep.with_partitions() };
        let (swaps, crashes) = (sweep.swap_at_every_event(), sweep.crash_at_every_event());
        let report = format!("{name} {nemesis}\n  swaps: {swaps}\n  crashes: {crashes}");
        println!("{report}");
        // Refusing everything would lose nothing either.
        let reaches =
            |percent: usize, count: usize, total: usize| total > 0 && count * 100 >= total * percent;
        let is_useful = reaches(if nemesis.is_empty() { 95 } else { 50 }, swaps.completed, swaps.requested)
            && reaches(75, crashes.rolled_back, crashes.runs);
        if has_too_many_reruns(&swaps) || has_too_many_reruns(&crashes) {
            problems.push(format!("more than {MAX_RERUN_PERCENT}% of the runs needed a rerun: {report}"));
        } else if !is_useful || !swaps.violations.is_empty() || !crashes.violations.is_empty() {
            problems.push(report);
        }
    }
    problems
}

#[track_caller]
fn assert_none(problems: impl IntoIterator<Item = Vec<String>>) {
    let problems: Vec<String> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
#[ignore = "suite: rust-swaps"]
fn the_bundled_plugins_survive() {
    // The workload `queue` needs Python.
    let promises = Promise::all().into_iter().filter(|it| it.workload != "queue");
    assert_none(promises.map(|Promise { plugin: name, workload, flags, .. }| {
        let component = plugin(&name).with_file_name(format!("{workload}-workload.wasm"));
        let workload =
            if Definition::named(&workload).is_err() { component.display().to_string() } else { workload };
        problems_of(&name, &plugin(&name), &format!("-w {workload} {flags}"), true)
    }));
}

/// Each solution of the guide, its flags, and whether it tolerates partitions.
const SOLUTIONS: [(&str, &str, bool); 16] = [
    ("challenge_1_2", "-w echo", true),
    ("challenge_2_3", "-w unique-ids", true),
    ("challenge_3a_2", "-w broadcast --node-count 1", false),
    ("challenge_3b_1", "-w broadcast", false),
    ("challenge_3c_1", "-w broadcast", true),
    ("challenge_3d_1", "-w broadcast", true),
    ("challenge_3e_1", "-w broadcast", true),
    ("challenge_4_3", "-w g-counter", true),
    ("challenge_5a_2", "-w kafka --node-count 1", false),
    ("challenge_5b_1", "-w kafka --latency 1", true),
    ("challenge_5c_1", "-w kafka", false),
    ("challenge_6a_2", "-w txn-rw-register --node-count 1", false),
    ("challenge_6b_2", "-w txn-rw-register --consistency-models read-uncommitted", true),
    ("challenge_6c_1", "-w txn-rw-register --consistency-models read-committed", true),
    ("faults_2", "-w g-counter", true),
    ("storage_2", "-w g-counter", true),
];

#[test]
#[ignore = "suite: rust-swaps"]
fn the_solutions_of_the_guide_survive() {
    with_language("rust", |_| {
        let guide = glomers_toolchains::one(
            &root().join("host/tests/plugins/guide"),
            Some(&scratch().join("guests")),
        )
        .unwrap();
        assert_none(SOLUTIONS.map(|(name, flags, has_partitions)| {
            problems_of(name, &guide.wasm, &format!("{flags} --set node={name}"), has_partitions)
        }));
    });
}

mod of_idioms {
    use super::*;

    super::super::each_language!(
        #[ignore = "suite: rust-swaps"]
        the_idioms_survive_only_with_their_state
    );

    fn the_idioms_survive_only_with_their_state(language: &'static Language) {
        let plugin = idioms(language);
        assert_none([problems_of(
            &format!("idioms in {}", language.title),
            &plugin,
            "-w g-counter --rate 100",
            true,
        )]);
        let lossy =
            Sweep::new(&plugin, "-w g-counter --rate 20").without_state(&plugin).swap_at_every_event();
        assert!(lossy.violations.iter().any(|violation| violation.contains("final read")), "{lossy}");
    }
}

mod of_examples {
    use super::*;

    super::super::each_language!(@other_than_rust the_examples_survive);

    fn the_examples_survive(language: &'static Language) {
        assert_none(["echo", "broadcast", "g-counter"].map(|workload| {
            let name = format!("lang/{workload}-{}", language.name);
            problems_of(&name, &guest(&name), &format!("-w {workload} --rate 20"), workload == "broadcast")
        }));
    }
}

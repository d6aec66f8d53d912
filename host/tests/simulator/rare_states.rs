//! How a hunt reaches and notices rare states: declared invariants, high volume and continuations.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::Value;

/// Hunts `guarded` on one node until the first finding.
fn hunt(words: &str, more: &[&str]) -> Finished {
    hunt_with(&format!("-w echo --plugin guarded --node-count 1 {words}"), more)
}

fn hunt_with(words: &str, more: &[&str]) -> Finished {
    let store = tempfile::tempdir().unwrap();
    let output = Command::new(host_executable())
        .args(["hunt", "--for", "1h", "--first", "--no-report"])
        .args(words.split_whitespace())
        .args(more)
        .env("GLOMERS_PLUGINS", plugins())
        .current_dir(&store)
        .output()
        .unwrap();
    Finished { store, output }
}

/// Runs the command that a hunt printed for its finding, and the schedule that it stored.
#[track_caller]
fn assert_reproducible(hunt: &Finished, anomaly: &str) {
    let told = hunt.stdout();
    let command = told.lines().find_map(|line| line.strip_prefix("  replay: host test "));
    let words = shlex::split(command.unwrap_or_else(|| panic!("{told}{}", hunt.stderr()))).unwrap();
    let replay = test_with(&words.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(replay.results()["violations"][0]["kind"], anomaly, "{told}");
    let schedule = hunt.store.path().join("store/latest/schedule.json");
    let stored = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
    assert!(stored.stdout().contains(", as expected"), "{}", stored.stdout());
    let journal = glomers_report::store::file::read(&schedule.with_file_name("journal.jsonl")).unwrap();
    assert!(journal == replay.file("journal.jsonl").as_bytes(), "{told}");
}

const FEW_ECHOES: &str = "invariant=nodes.all(n, n.state.echoes < 5)";

#[test]
fn a_hunt_checks_a_declared_invariant() {
    let found = hunt("--runs 50", &["--set", FEW_ECHOES]);
    assert!(found.stdout().contains("broken-invariant: given"), "{}", found.stdout());
    assert_reproducible(&found, "broken-invariant");
    let holds = hunt("--runs 50", &["--set", "invariant=nodes.all(n, n.state.level == 0)"]);
    assert_eq!(holds.status(), 0, "{}", holds.stdout());
    let replaced = hunt("--runs 50 --invariant none", &["--set", FEW_ECHOES]);
    assert_eq!(replaced.status(), 0, "{}", replaced.stdout());
}

#[test]
fn a_test_checks_declared_invariants_only_on_request() {
    let run = |more: &[&str]| {
        test_with(
            &[&["--plugin", "guarded", "-w", "echo", "--seed", "1", "--node-count", "1"], more].concat(),
        )
    };
    assert_eq!(run(&["--set", FEW_ECHOES]).status(), 0);
    let broken = run(&["--set", FEW_ECHOES, "--invariant", "declared"]).results();
    assert_eq!(
        broken["invariants"]["breaches"][0]["states"]["n0"]["echoes"], 5,
        "the first event that breaks it"
    );
    let none = run(&["--invariant", "declared"]);
    assert!(none.status() == 254 && none.stderr().contains("declare no invariant"), "{}", none.stderr());
}

#[test]
fn a_hunt_does_not_pass_an_invariant_that_it_cannot_evaluate() {
    let misspelt = hunt("--runs 20", &["--set", "invariant=nodes.all(n, n.state.ecos < 5)"]);
    assert_eq!(misspelt.status(), 2, "{}", misspelt.stdout());
    assert!(misspelt.stdout().contains("`ecos`"), "{}", misspelt.stdout());
    let invalid = hunt("--runs 20", &["--set", "invariant=nodes.all(n,"]);
    assert!(invalid.status() == 254 && invalid.stderr().contains("`given`"), "{}", invalid.stderr());
}

#[test]
fn a_file_without_invariants_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for text in ["", "# \"one leader\" = 'true'\r\n"] {
        std::fs::write(&file, text).unwrap();
        let run = test_with(&["--plugin", "guarded", "--invariants", file.path().to_str().unwrap()]);
        assert!(run.status() == 254 && run.stderr().contains("holds no invariant"), "{}", run.stderr());
    }
}

#[test]
fn a_hunt_of_raft_checks_its_invariants_and_reaches_its_snapshots() {
    let flags = "-w lin-kv --plugin lin-kv --runs 24";
    let told = hunt_with(flags, &[]).stdout();
    assert!(told.contains("no violations found") && told.contains("--invariant declared"), "{told}");
    assert!(!told.contains("could not be checked"), "{told}");
    assert!(told.contains("runs: a snapshot is installed"), "small thresholds are tried: {told}");
}

#[test]
fn a_hunt_raises_the_volume_for_an_assertion_that_stays_unreached() {
    let flags = "--set capacity=560 --time-limit 2";
    let found = hunt(&format!("{flags} --runs 20000"), &[]);
    assert_reproducible(&found, "broken-assertion");
    let fixed = hunt(&format!("{flags} --rate 200 --runs 400"), &[]).stdout();
    assert!(fixed.contains("never happened: the capacity is exceeded"), "{fixed}");
}

#[test]
#[ignore = "suite: long-runs"]
fn continuations_climb_a_chain_of_rare_states_on_any_number_of_cores() {
    let flags = "--set depth=10 --runs 3000";
    let found = hunt(flags, &[]);
    assert!(found.stdout().contains(" --branch "), "{}", found.stdout());
    assert_reproducible(&found, "broken-assertion");
    let [one, three] = ["1", "3"].map(|jobs| {
        let summary: Value =
            serde_json::from_str(&hunt(flags, &["--json", "--jobs", jobs]).stdout()).unwrap();
        (summary["findings"].clone(), summary["events"].clone())
    });
    assert_eq!(one, three);
    assert_eq!(hunt(flags, &["--strategies=rounds,triggers"]).status(), 0, "fresh seeds do not find it");
}

#[test]
fn a_branch_changes_a_run_only_from_its_time_on() {
    let journal = |branch: &str| {
        let flags = "-w lin-kv --plugin lin-kv --swarm --strategies --nemesis partition,kill --time-limit 4 --seed 100";
        test(&format!("{flags} --no-report {branch}")).file("journal.jsonl")
    };
    let (plain, branched) = (journal(""), journal("--branch 2000000000=7"));
    let (first, _) =
        plain.lines().zip(branched.lines()).find(|(one, other)| one != other).expect("they differ");
    assert!(
        serde_json::from_str::<Value>(first).unwrap()["time"].as_u64().unwrap() > 2_000_000_000,
        "{first}"
    );
}

#[test]
fn a_hunt_applies_declarations_although_its_first_run_cannot_start() {
    let told = hunt_with("-w broadcast --plugin guarded --set invariant=true --runs 1", &[]).stdout();
    assert!(told.contains("the test cannot start") && told.contains("--invariant declared"), "{told}");
}

#[test]
fn a_hunt_checks_only_the_invariants_that_every_version_declares() {
    let checks = |successor: &str| {
        let flags =
            format!("-w echo --plugin guarded --set invariant=true --nemesis swap={successor} --runs 1");
        let hunt = hunt_with(&format!("{flags} --swap-fresh"), &[]);
        assert!(hunt.stdout().contains("replay any run"), "{}", hunt.stderr());
        hunt.stdout().contains("--invariant declared")
    };
    assert!(checks("guarded"));
    assert!(!checks("echo"));
}

/// With one kept entry, a snapshot covers the set-up of some nodes, which then do not know its outcome.
#[test]
fn a_workload_component_repeats_a_refused_set_up_but_not_an_unsupported_one() {
    let flags = "-w bank --time-limit 1 --latency 10 --seed 1 --no-report";
    let refused = test(&format!("{flags} --plugin objects --set kept-entries=1"));
    assert_eq!(refused.status(), 0, "{}{}", refused.stdout(), refused.stderr());
    let opens = |run: &Finished| run.file("journal.jsonl").matches(r#""type":"open","#).count();
    assert!(opens(&refused) > 5, "some of the five nodes were asked again");
    let unsupported = test(&format!("{flags} --plugin guarded --node-count 1"));
    assert_eq!((unsupported.results()["aborted"].is_object(), opens(&unsupported)), (true, 1));
}

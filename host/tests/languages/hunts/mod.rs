//! A default hunt finds ordinary bugs, and passes the correct twin of each. A plugin with a twin has the line
//! [`SWITCH`].

use std::fs;
use std::path::PathBuf;

use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::support::{host, new_project};

const SWITCH: &str = "const BUG = false";

/// A project with one of the plugins in this directory.
struct Project {
    directory: PathBuf,
    workload: &'static str,
    _place: TempDir,
}

impl Project {
    fn new(name: &str, workload: &'static str, has_bug: bool) -> Project {
        let place = tempfile::tempdir().unwrap();
        let directory = new_project(place.path(), "mine", "js");
        let source =
            fs::read_to_string(root().join(format!("host/tests/languages/hunts/{name}.js"))).unwrap();
        let source = source.replace(SWITCH, &format!("const BUG = {has_bug}"));
        fs::write(directory.join("plugin.js"), source).unwrap();
        Project { directory, workload, _place: place }
    }

    /// The standard output of a command, with each run of white space replaced by one space.
    fn run(&self, words: &str) -> String {
        let output = host(&self.directory, &Vec::from_iter(words.split_whitespace()));
        assert!(!output.stdout.is_empty(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        Vec::from_iter(String::from_utf8_lossy(&output.stdout).split_whitespace()).join(" ")
    }

    fn hunt_text(&self, flags: &str) -> String {
        self.run(&format!("hunt -w {} --plugin . --first --for 1h --no-report {flags}", self.workload))
    }

    fn hunt(&self, flags: &str) -> Value {
        serde_json::from_str(&self.hunt_text(&format!("{flags} --json"))).unwrap()
    }
}

fn assert_found_only_in_the_wrong_twin(plugins: &[(&str, &'static str)]) {
    with_language("js", |_| {
        for (name, workload) in plugins {
            let wrong = Project::new(name, workload, true).hunt("--runs 300");
            assert_eq!(wrong["verdict"], "invalid", "{name}: {wrong}");
            let correct = Project::new(name, workload, false).hunt("--runs 60 --seed 65");
            assert_eq!(correct["verdict"], "valid", "{name}: {correct}");
        }
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_hunt_finds_the_bugs_of_replicas() {
    assert_found_only_in_the_wrong_twin(&[
        ("abandoned-batch", "g-counter"),
        ("down-peers-forgotten", "pn-counter"),
        ("eight-attempts", "g-set"),
        ("evicted-backlog", "broadcast"),
        ("sequence-after-restart", "g-set"),
        ("stream-first-batch", "broadcast"),
    ]);
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_hunt_finds_the_bugs_of_clocks_calls_and_disks() {
    assert_found_only_in_the_wrong_twin(&[
        ("cache-before-commit", "txn-rw-register"),
        ("cached-rejection", "kafka"),
        ("clock-steps-back", "unique-ids"),
        ("gap-timeout", "kafka"),
        ("lease-no-fencing", "txn-rw-register"),
        ("retry-unknown-commit", "g-counter"),
        ("reused-call-slot", "lin-kv"),
        ("visible-before-durable", "lin-kv"),
        ("wall-clock-lease", "lin-kv"),
    ]);
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_hunt_finds_the_bugs_of_leases_and_of_holes_in_a_log() {
    assert_found_only_in_the_wrong_twin(&[
        ("append-after-gap", "g-counter"),
        ("leader-lease", "lin-kv"),
        ("read-leases", "txn-list-append"),
        ("revived-tail", "txn-list-append"),
    ]);
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_hunt_restarts_nodes_that_hold_much_data() {
    with_language("js", |_| {
        for (name, workload) in [("one-byte-reservation", "unique-ids"), ("unpadded-segments", "kafka")] {
            let wrong = Project::new(name, workload, true).hunt("--events 400000");
            assert_eq!(wrong["verdict"], "invalid", "{name}: {wrong}");
            let flags = format!("--runs 1 --seed {}", wrong["findings"][0]["seed"]);
            let correct = Project::new(name, workload, false).hunt(&flags);
            assert_eq!(correct["verdict"], "valid", "{name}: {correct}");
        }
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_hunt_has_no_faults_before_its_load() {
    with_language("js", |_| {
        // A service fault could fail every broadcast of a short load, which leaves the run undecided too.
        for (name, workload, flags) in
            [("calls-in-init", "unique-ids", ""), ("calls-in-setup", "broadcast", "--nemesis loss")]
        {
            let hunt = Project::new(name, workload, false).hunt(&format!("--runs 64 --time-limit 3 {flags}"));
            assert_eq!((&hunt["verdict"], &hunt["undecided"]), (&json!("valid"), &json!(0)), "{hunt}");
        }
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_finding_says_how_much_skew_it_needs_and_that_much_can_be_excluded() {
    with_language("js", |_| {
        let project = Project::new("wall-clock-lease", "lin-kv", true);
        let finding = &project.hunt("--runs 300")["findings"][0];
        // The amount belongs to this run, so it can be longer than the lease.
        assert!(finding["needed-skew-ms"].as_u64().is_some_and(|ms| (1..10_000).contains(&ms)), "{finding}");
        let (seed, runs) = (&finding["seed"], &finding["runs"]);
        let text = project.hunt_text(&format!("--seed {seed} --runs 1"));
        assert!(
            text.contains("fails if they differ by ") && text.contains("state it with --max-skew"),
            "{text}"
        );
        assert_eq!(project.hunt(&format!("--runs {runs} --max-skew 0s"))["verdict"], "valid");

        // This bug does not depend on the clocks, although the run that shows it has different ones.
        let other = Project::new("retry-unknown-commit", "g-counter", true);
        let hunts = (17..).map(|seed| other.hunt(&format!("--seed {seed} --runs 1")));
        let skewed =
            hunts.take(200).find(|it| it["verdict"] == "invalid" && it["faults"]["skew"] == 1).unwrap();
        assert_eq!(skewed["findings"][0]["needed-skew-ms"], Value::Null);
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_back_off_without_a_limit_gets_its_time_after_a_long_outage() {
    with_language("js", |_| {
        let hunt = Project::new("unbounded-back-off", "g-set", false).hunt("--runs 300 --seed 65");
        assert_eq!(hunt["verdict"], "valid", "{hunt}");
        assert!(hunt["reach"]["longest-outage-ms"].as_u64().unwrap() > 300_000, "{hunt}");
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn the_liveness_check_does_not_wait_for_retries_that_pile_up() {
    with_language("js", |_| {
        let project = Project::new("endless-retries", "broadcast", true);
        let hunt = project.hunt("--runs 16");
        assert_eq!(hunt["findings"][0]["problem"], "lost-element", "{hunt}");
        assert!(hunt["events"].as_u64().unwrap() < 200_000, "{hunt}");
        let replay = project.run("test --schedule store/latest --no-report");
        assert!(replay.contains("the liveness check therefore waited only"), "{replay}");

        let correct = Project::new("rising-pings", "g-set", false);
        let flags =
            "--nodes n1,n2,n3 --time-limit 2 --seed 1 --start-timers --liveness --strict=answers --no-report";
        let verdict = correct.run(&format!("test -w g-set --plugin . {flags}"));
        assert!(verdict.starts_with("g-set on 3 nodes: valid") && verdict.contains("were late"), "{verdict}");
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn a_shrunk_outage_is_barely_long_enough_and_passes_after_the_fix() {
    with_language("js", |_| {
        let project = Project::new("eight-attempts", "g-set", true);
        let seed = &project.hunt("--runs 300")["findings"][0]["seed"];
        project.run(&format!(
            "hunt -w g-set --plugin . --seed {seed} --runs 1 --for 1h --no-report --corpus corpus"
        ));
        let scenario = project.directory.join("corpus/lost-element.json");
        let text = fs::read_to_string(&scenario).unwrap();
        let seconds =
            text.split("--time-limit ").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<f64>().ok());
        // The plugin gives up after 55 s.
        assert!(seconds.is_some_and(|seconds| (40.0..80.0).contains(&seconds)), "{text}");
        let fixed = Project::new("unbounded-back-off", "g-set", false);
        let replay = fixed.run(&format!("test --schedule {} --plugin . --no-report", scenario.display()));
        assert!(replay.contains("got valid"), "{replay}");
    });
}

#[test]
#[ignore = "suite: js-hunts"]
fn skew_does_not_set_a_monotonic_clock_back() {
    with_language("js", |_| {
        let project = Project::new("monotonic-ids", "unique-ids", false);
        let generate = |at: u32| json!({"at": at, "node": "n1", "f": "generate"});
        let skew = json!({"at": 5, "until": 8, "fault": "skew", "clocks": {"n1": {"offset-ms": -4000}}});
        let scenario = json!({
            "test": "-w unique-ids --plugin . --nodes n1 --time-limit 10",
            "schedule": [generate(4), skew, generate(6), generate(7), generate(9)],
        });
        fs::write(project.directory.join("skew.json"), scenario.to_string()).unwrap();
        let results: Value =
            serde_json::from_str(&project.run("test --schedule skew.json --no-report --json")).unwrap();
        assert_eq!(results["verdict"], "valid");
    });
}

//! A failing run explains itself: `host why` names what the failure needs, and the timeline shows the timers
//! that matter. The plugins are in `explanations/`.

use std::fs;

use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::support::{build_source, host_ok};

const FLAGS: &str = "-w g-set --nodes n1,n2 --start-timers --latency 10 --strict=answers";

/// A directory with a built plugin.
struct Project {
    place: TempDir,
    plugin: String,
}

impl Project {
    /// Builds a plugin of `explanations/`, and passes it to `check`.
    fn with(file: &str, check: impl FnOnce(&Project)) {
        with_language("js", |language| {
            let place = tempfile::tempdir().unwrap();
            let source =
                fs::read_to_string(root().join("host/tests/languages/explanations").join(file)).unwrap();
            let plugin = build_source(place.path(), "mine", language, &source).display().to_string();
            check(&Project { place, plugin });
        });
    }

    fn run(&self, words: &[&str], flags: &str, schedule: &Value) -> String {
        let scenario = json!({"test": format!("{FLAGS} {flags}"), "schedule": schedule});
        fs::write(self.place.path().join("scenario.json"), scenario.to_string()).unwrap();
        host_ok(self.place.path(), &[words, &["scenario.json", "--plugin", &self.plugin]].concat())
    }

    /// The output of `host why`, and its `why.json`.
    fn why(&self, flags: &str, schedule: &Value) -> (String, Value) {
        let output = self.run(&["why", "--budget", "1h"], flags, schedule);
        let file = fs::read(self.place.path().join("store/latest/why.json")).unwrap();
        (output, serde_json::from_slice(&file).unwrap())
    }

    fn shrunk_timeline(&self, flags: &str, schedule: &Value) -> String {
        let output = self.run(&["shrink", "--budget", "1h"], flags, schedule);
        output.split_once("timeline:").unwrap().1.split_once("INVALID").unwrap().0.to_owned()
    }
}

fn add(at: f64, value: u32) -> Value {
    json!({"at": at, "node": "n1", "f": "add", "value": value})
}

fn lost(nth: u32) -> Value {
    json!({"message": "n1 -> n2", "nth": nth, "lost": true})
}

#[track_caller]
fn assert_steps(steps: &Value, expected: &[&str]) {
    let texts: Vec<&str> =
        steps.as_array().unwrap().iter().map(|step| step["text"].as_str().unwrap()).collect();
    let is_each_found = texts.iter().zip(expected).all(|(text, expected)| text.contains(expected));
    assert!(texts.len() == expected.len() && is_each_found, "{texts:#?}");
}

#[test]
#[ignore = "suite: js"]
fn only_the_necessary_faults_are_named() {
    Project::with("retries.js", |project| {
        // Both losses hide among hundreds of delayed and repeated heartbeats.
        let mut schedule = vec![add(0.1, 4), lost(1), lost(2)];
        schedule.push(json!({"at": 1.2, "until": 1.5, "fault": "pause", "nodes": ["n2"]}));
        for nth in 3..250 {
            schedule.push(json!({"message": "n1 -> n2", "nth": nth, "latency-ms": 90}));
            schedule.push(json!({"message": "n2 -> n1", "nth": nth, "again-ms": 30}));
        }
        let (output, why) = project.why("--time-limit 180", &schedule.into());
        let losses = ["0.100 s  `copy` from n1 to n2 is lost", "0.200 s  `copy` from n1 to n2 is lost"];
        assert_steps(&why["necessary-faults"], &losses);
        assert!(output.contains("2 of 497 injected faults are necessary"), "{output}");
        assert!(output.contains("the first difference is on n2 at 0.210 s"), "{output}");
        assert!(output.contains("read → [] | read → [4]") && !output.contains("pause of"), "{output}");
        assert!(why["replays"].as_u64().unwrap() < 60 && why["undecided-faults"] == 0, "{why}");

        let clocks = json!({"n2": {"offset-ms": 9000, "gain-ppm": 0}});
        let skew = json!({"at": 0.05, "until": 1, "fault": "skew", "clocks": clocks});
        let (output, why) = project.why("--time-limit 2", &json!([add(0.1, 4), skew, lost(1)]));
        assert_steps(&why["necessary-faults"], &["clock skew on n2"]);
        assert!(output.contains("elements.0: nothing → 4"), "{output}");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_bug_without_a_fault_is_told_from_one_that_needs_a_delay() {
    Project::with("outbox.js", |project| {
        let pause = json!({"at": 1.3, "until": 1.4, "fault": "pause", "nodes": ["n2"]});
        let (output, why) =
            project.why("--time-limit 2", &json!([add(0.1, 1), add(0.415, 2), add(0.835, 3), pause]));
        assert!(output.contains("the bug needs no fault: the run also fails without its 1 "), "{output}");
        assert_eq!((&why["needs-fault"], &why["necessary-faults"]), (&json!(false), &json!([])));

        let delay = json!({"message": "n2 -> n1", "nth": 2, "latency-ms": 200});
        let (output, why) = project.why("--time-limit 2", &json!([add(0.5, 1), delay]));
        assert_steps(&why["necessary-faults"], &["`batch_ok` from n2 to n1 is delayed until 0.610 s"]);
        assert!(!output.contains("needs no fault"), "{output}");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_timeline_has_the_timeouts_but_no_heartbeats() {
    Project::with("retries.js", |project| {
        let timeline = project.shrunk_timeline("--time-limit 2", &json!([add(0.1, 4), lost(1), lost(2)]));
        for effect in ["sends `copy` to n2", "changes `abandoned`"] {
            assert!(timeline.contains(&format!("n1: timeout of `copy` to n2; it {effect}")), "{timeline}");
        }
        assert!(!timeline.contains("heartbeat"), "{timeline}");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_timeline_has_no_delay_that_was_not_injected() {
    Project::with("outbox.js", |project| {
        let timeline =
            project.shrunk_timeline("--time-limit 0.5 --transient-delays=latency", &json!([add(0.405, 1)]));
        assert!(timeline.contains("n1: add 1"), "{timeline}");
        for word in ["delayed", "in flight", "timeout", "like it"] {
            assert!(!timeline.contains(word), "{timeline}");
        }
    });
}

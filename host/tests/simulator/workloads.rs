//! Workloads that are components: they ask and judge as those that are compiled in, accept what is right, catch what is not,
//! and are blamed for their own failures.

use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;
use serde_json::Value;

const RIGHT: &str = "--nemesis partition,one-way,pause,loss,duplicate,slow,skew,kill --nemesis-interval 3 --time-limit 15 \
    --rate 20 --seeds 10 --no-report --no-shrink";

#[test]
fn a_component_asks_the_same_as_the_workload_that_is_compiled_in() {
    let faults =
        "--nemesis partition,loss --nemesis-interval 2 --time-limit 10 --rate 50 --seed 7 --no-report";
    for (workload, component, more) in
        [("lin-kv", "lin-kv-workload", "--concurrency 4n --values 7"), ("g-set", "g-set-workload", "")]
    {
        let run = |name: &str| test(&format!("-w {name} --plugin {workload} {faults} {more}"));
        let (built_in, foreign) = (run(workload), run(component));
        assert_eq!((built_in.status(), foreign.status()), (0, 0), "{}{}", foreign.stdout(), foreign.stderr());
        assert!(built_in.file("history.jsonl") == foreign.file("history.jsonl"), "{workload}");
    }
}

/// Each history in a file with the verdict of its original checker, and the operations where that finds something wrong.
fn judged(workload: &str, file: &str) -> Vec<(String, Value, Vec<Value>)> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors").join(file);
    let output = Command::new(host_executable())
        .args(["check", "--json", "-w", workload])
        .arg(file)
        .env("GLOMERS_PLUGINS", plugins())
        .output()
        .expect("the host runs");
    let lines = String::from_utf8(output.stdout).expect("it writes text");
    let of_line = |line: &str| {
        let judged: Value = serde_json::from_str(line).expect("it writes JSON");
        let violations = judged["violations"].as_array().expect("a list");
        let original = violations.iter().filter(|violation| violation["strict"] != true);
        let ops = original.map(|violation| violation["op-index"].clone()).collect();
        (judged["id"].to_string(), judged["result"]["valid?"].clone(), ops)
    };
    lines.lines().map(of_line).collect()
}

#[test]
fn a_component_judges_every_judged_history_as_the_workload_that_is_compiled_in() {
    for (workload, component) in [("lin-kv", "lin-kv-workload"), ("g-set", "g-set-workload")] {
        let file = format!("{workload}.jsonl.gz");
        let (ours, theirs) = (judged(workload, &file), judged(component, &file));
        assert!(ours.len() > 40 && ours.len() == theirs.len(), "{} and {}", ours.len(), theirs.len());
        for (ours, theirs) in ours.iter().zip(&theirs) {
            assert_eq!(ours, theirs, "{workload}");
        }
    }
}

#[test]
fn a_stored_run_is_judged_by_the_workload_that_it_had() {
    let run = test(
        "-w bank --option accounts=3 --option balance=7 --plugin crooked --set design=two-steps --latency 10 --rate 20 \
         --time-limit 5 --seed 1 --no-report",
    );
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    let check = |words: &[&str]| {
        let output = Command::new(host_executable())
            .arg("check")
            .arg(run.store.path().join("latest"))
            .args(words)
            .env("GLOMERS_PLUGINS", plugins())
            .output()
            .expect("the host runs");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let told = check(&[]);
    assert!(told.starts_with("bank: INVALID\n") && told.contains("instead of 21"), "{told}");
    assert_eq!(check(&["-w", "bank"]), told, "it has the name that it had then");
}

#[test]
fn what_is_right_passes_under_everything() {
    for (workload, plugin) in [("lock", "objects"), ("bank", "objects"), ("or-set", "or-set")] {
        let sweep = test(&format!("-w {workload} --plugin {plugin} {RIGHT}"));
        assert_eq!(sweep.status(), 0, "{workload}: {}{}", sweep.stdout(), sweep.stderr());
    }
}

/// A crooked design: the workload that catches it, where it shows, and what is wrong with it.
const CROOKED: [(&str, &str, &str, &str); 6] = [
    ("leases", "lock", "--nemesis skew --nemesis-interval 2 --seed 6", "not-linearizable"),
    ("local-locks", "lock", "--seed 1", "not-linearizable"),
    ("two-steps", "bank", "--latency 10 --seed 1", "broken-rule: the sum is another one"),
    ("old-balance", "bank", "--seed 1", "broken-rule: an account is overdrawn"),
    ("two-sets", "or-set", "--seed 1", "broken-rule: an element is lost"),
    ("additions-only", "or-set", "--seed 1", "broken-rule: a removed element is back"),
];

#[test]
fn what_is_wrong_is_caught_and_made_small() {
    for (design, workload, where_it_shows, problem) in CROOKED {
        let run = test(&format!(
            "-w {workload} --plugin crooked --set design={design} --time-limit 15 --rate 20 --no-report --shrink {where_it_shows}"
        ));
        assert_eq!(run.status(), 1, "{design}: {}{}", run.stdout(), run.stderr());
        let small: Value = serde_json::from_str(&run.file("schedule.json")).expect("a schedule is JSON");
        assert_eq!(small["expect"], problem, "{design}");
        let operations =
            small["schedule"].as_array().expect("a list").iter().filter(|entry| entry["f"].is_string());
        assert!((1..=6).contains(&operations.count()), "{design}: {small:#}");
    }
}

#[test]
fn leases_are_good_as_long_as_clocks_are() {
    let sweep =
        test("-w lock --plugin crooked --set design=leases --time-limit 15 --rate 20 --seeds 10 --no-report");
    assert_eq!(sweep.status(), 0, "{}", sweep.stdout());
}

#[test]
fn a_workload_can_watch_what_no_client_sees() {
    let run = test(
        "-w picky-workload --plugin g-set --option most=5 --time-limit 5 --rate 20 --seed 1 --no-report",
    );
    assert_eq!(run.status(), 1);
    let results = run.results();
    let violation = &results["violations"][0];
    assert_eq!(violation["which"], "a node holds too much");
    assert!(violation["text"].as_str().expect("text").ends_with(" holds 6"), "{violation}");
    assert_eq!(results["workload"]["clients"]["valid?"], true);
}

#[test]
fn what_fails_in_a_workload_is_its_own_fault() {
    let run = |fails: &str| {
        test(&format!(
            "-w picky-workload --plugin g-set --option fails={fails} --time-limit 2 --seed 1 --no-report --event-timeout 900ms"
        ))
    };
    for (fails, status, told) in [
        ("start", 254, "host: picky: it does not want to"),
        ("next", 255, "host: the workload failed: panicked at host/tests/plugins/picky-workload/src/lib.rs:"),
        ("request", 255, "host: the workload failed: `begin` returned something that is not JSON"),
        (
            "loop",
            255,
            "host: the workload failed: one event took longer than 900ms; look for an infinite loop",
        ),
        ("end", 255, "host: the workload failed: its operation `read` exceeded the limit of 10000 requests"),
    ] {
        let run = run(fails);
        assert_eq!(run.status(), status, "{fails}: {}", run.stderr());
        assert!(run.stderr().starts_with(told), "{}", run.stderr());
    }
    let judging = run("project");
    assert_eq!(judging.status(), 2, "{}", judging.stdout());
    assert!(judging.stdout().contains("inconclusive: the workload failed"), "{}", judging.stdout());
}

/// Each operation of a lock may fail always. All of them together may not.
#[test]
fn a_system_that_does_nothing_that_is_asked_is_not_valid() {
    let run = test("-w lock --plugin echo --time-limit 5 --seed 1 --no-report");
    assert_eq!(run.status(), 1, "{}", run.stdout());
    assert!(run.stdout().contains(": no operation succeeded: "), "{}", run.stdout());
}

#[test]
fn what_makes_no_sense_is_refused_in_a_line() {
    let refused = |words: &str| {
        let run = test(words);
        assert_eq!((run.status(), run.stderr().lines().count()), (254, 1), "{}", run.stderr());
        run.stderr()
    };
    for (words, told) in [
        ("-w lock --plugin objects --option key=1", "--option key: lock has hold"),
        ("-w g-set --plugin g-set --option key=1", "g-set is a built-in"),
        ("-w plugins/clerk.wasm --plugin echo", "expected a WebAssembly component for glomers:workload@"),
        ("-w nowhere.wasm --plugin echo", "cannot find the workload nowhere.wasm"),
    ] {
        let refused = refused(words);
        assert!(refused.contains(told), "{refused}");
    }
    let schedule = tempfile::NamedTempFile::with_suffix(".json").expect("a file").into_temp_path();
    let text = r#"{"plugin": {"name": "objects"}, "test": "-w lock",
        "schedule": [{"at": 1, "node": "n1", "f": "release", "value": "mine"}]}"#;
    std::fs::write(&schedule, text).expect("it can be written");
    let told = refused(&format!("--schedule {}", schedule.display()));
    assert!(told.contains("line 2: release: invalid type: string \"mine\""), "{told}");
}

const CONVERGENCE: &str = "--node-count 3 --time-limit 4 --rate 30 --latency 50 --seed 1 --liveness --recovery-time 20s --no-report";

#[test]
fn a_component_reports_replicas_that_never_agree_on_its_convergent_read() {
    // With this design, each node keeps its set to itself.
    let flags = format!("-w or-set --plugin crooked --set design=in-memory {CONVERGENCE}");
    assert_eq!(test(&flags).results()["liveness"]["valid?"], true);
    let run = test(&format!("{flags} --option convergent-read=read"));
    let results = run.results();
    let mut violations = results["violations"].as_array().unwrap().iter();
    assert!(violations.any(|violation| violation["kind"] == "not-converged"), "{}", run.stdout());
}

#[test]
fn correct_replicas_converge_under_a_component_in_whatever_order_they_list_their_elements() {
    for subject in ["-w g-set-workload --plugin g-set", "-w or-set --plugin or-set"] {
        let faults = "--nemesis partition,kill --nemesis-interval 1";
        let run = test(&format!("{subject} {faults} {CONVERGENCE} --option convergent-read=read"));
        assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
        assert_eq!(run.results()["liveness"]["valid?"], true, "{}", run.stdout());
    }
}

#[test]
fn a_convergent_read_must_be_an_operation_without_an_argument() {
    for operation in ["peek", "add"] {
        let run =
            test(&format!("-w or-set --plugin or-set {CONVERGENCE} --option convergent-read={operation}"));
        assert_eq!(run.status(), 254, "{}{}", run.stdout(), run.stderr());
        assert!(run.stderr().contains("must name a read that takes no argument"), "{}", run.stderr());
    }
}

#[test]
fn a_component_can_declare_its_convergent_read_and_the_user_can_turn_it_off() {
    // These nodes replicate only after the recovery time is over.
    let flags = format!("-w picky-workload --plugin g-set --set interval-ms=3600000 {CONVERGENCE}");
    assert_eq!(test(&flags).results()["liveness"]["valid?"], false);
    assert_eq!(test(&format!("{flags} --option convergent-read=")).results()["liveness"]["valid?"], true);
}

//! Rust's common libraries must behave in the simulator as they do natively. The node in
//! `tests/programs/rust/waiting` waits for a timer and for input with each of them.

use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::process::Process;
use serde_json::{Value, json};

use super::{Session, source};

const TEST: &str = "test -w unique-ids --rate 20 --time-limit 1 --availability total --no-report";

/// The features of the build that has everything but tokio's optional parts.
const BASIC: &str = "libraries,tokio";

fn program(features: &str) -> PathBuf {
    source(&format!("rust/waiting@{features}"))
}

/// Builds the node natively. All feature sets share one executable, so only one test may call this.
fn build_natively(features: &str) -> PathBuf {
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("waiting");
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--quiet", "--locked", "--features", features, "--target-dir"]).arg(&target);
    assert!(cargo.current_dir(source("rust/waiting")).status().unwrap().success());
    target.join("debug/waiting")
}

/// The IDs that a native node returns for `count` requests.
fn native_ids(executable: &Path, mode: &str, count: usize) -> Vec<Value> {
    let mut node = Process::start(Command::new(executable).arg(mode));
    let mut call = |kind: &str| {
        node.say(&json!({"src": "c1", "dest": "n0", "body": {"type": kind, "msg_id": 1}}).to_string());
        serde_json::from_str::<Value>(&node.hear()).unwrap()["body"]["id"].take()
    };
    call("init");
    (0..count).map(|_| call("generate")).collect()
}

/// The IDs that a simulated node returns. It must also answer every request in other interleavings.
fn simulated_ids(features: &str, mode: &str) -> Vec<Value> {
    let session = Session::new();
    for flags in ["--concurrency 4 --scheduling-jitter 2 --seeds 5 --no-shrink", "--concurrency 1 --seed 1"] {
        let test = format!("{TEST} --node-count 1 {flags} --program {{}} -- {mode}");
        session.expect(0, &test, &program(features));
    }
    let history = session.latest("history.jsonl");
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["type"] == "ok").map(|mut event| event["value"].take()).collect()
}

fn tokio_modes(schedulers: &[&str]) -> Vec<String> {
    let options = ["all-task", "all-thread", "time-task", "time-thread"];
    schedulers.iter().flat_map(|scheduler| options.map(|rest| format!("tokio-{scheduler}-{rest}"))).collect()
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_wait_for_a_timer_and_input_ends_as_it_does_natively() {
    let libraries = ["std-channel", "std-condvar", "crossbeam-select", "flume-timeout", "smol-executor"];
    for (features, modes) in [
        (BASIC, [libraries.map(str::to_owned).into(), tokio_modes(&["current"])].concat()),
        ("tokio-threads", tokio_modes(&["multi"])),
        ("tokio-full", tokio_modes(&["current", "multi"])),
    ] {
        let native = build_natively(features);
        for mode in modes {
            let ids = simulated_ids(features, &mode);
            assert!(ids.len() > 5, "{features}, {mode}: {ids:?}");
            assert_eq!(ids, native_ids(&native, &mode, ids.len()), "{features}, {mode}");
        }
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn the_reactor_of_smol_is_refused_with_a_native_command() {
    let text = Session::new().expect(254, &format!("{TEST} --program {{}} -- smol-timer"), &program("smol"));
    assert!(text.contains("builds natively, but not for WebAssembly") && text.contains("--bin "), "{text}");
}

#[test]
#[ignore = "suite: rust-programs"]
fn patched_crates_draw_distinct_numbers_and_wake_up_for_input() {
    let (session, program) = (Session::new(), program(BASIC));
    // Unpatched, fastrand repeats IDs across nodes, and tokio sleeps through `init` or a later request.
    for (mode, nodes) in [("fastrand-ids", 3), ("tokio-current-all-task", 1)] {
        let test = format!("{TEST} --node-count {nodes} --start-spread 0 --seed 1");
        session.expect(0, &format!("{test} --program {{}} -- {mode}"), &program);
    }
}

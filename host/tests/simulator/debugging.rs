//! `host debug`: forth and back through a run, why a field is what it is, and what would have been.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::process::Process;
use glomers_test_support::runs::{LONG_SCENARIO, slow_condition, test, test_with};
use rustix::process::Signal;

fn scenario(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios").join(name)
}

/// What comes out when these lines are said.
fn say(run: &Path, lines: &str) -> Output {
    let mut child = Command::new(host_executable())
        .args(["debug"])
        .arg(run)
        .env("GLOMERS_PLUGINS", plugins())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the host runs");
    child.stdin.take().expect("a pipe").write_all(lines.as_bytes()).expect("it listens");
    child.wait_with_output().expect("it ends")
}

/// The answer to each line.
fn answers(run: &Path, lines: &str) -> Vec<String> {
    let output = say(run, lines);
    let told = String::from_utf8(output.stdout).expect("it is text");
    assert!(output.status.success(), "{told}{}", String::from_utf8_lossy(&output.stderr));
    told.split("\n> ").skip(1).map(str::to_owned).collect()
}

/// n1 dies before it has told anybody of 7, because it was cut off.
const UNTOLD: &str = "g-set-untold.json";

#[test]
fn a_branch_can_fail_service_calls_or_restore_a_disk() {
    for (subject, change, usage) in [
        ("-w lin-kv --plugin clerk --set on-error=acknowledge", "service unavailable n1", "service n1"),
        ("-w g-set --plugin g-set", "restore 800 n1", "restore n1"),
    ] {
        let run = test(&format!(
            "{subject} --nodes n1 --concurrency 2 --rate 50 --time-limit 3 --seed 1 --no-report"
        ));
        let run = run.store.path().join("latest");
        let answer = &answers(&run, &format!("go 1\n{change} for 500\n"))[1];
        assert!(
            answer.contains("original: valid") && answer.to_lowercase().contains("branch 1: invalid"),
            "{answer}"
        );
        let refused = say(&run, &format!("go 1\n{usage}\n"));
        assert!(String::from_utf8_lossy(&[refused.stdout, refused.stderr].concat()).contains("usage: "));
    }
}

#[test]
fn back_and_forth_lead_through_the_same_events() {
    let answers = answers(
        &scenario("lin-kv-forgets.json"),
        "step\nstep\nstep\nback\nback\nstep\nrun n2\nback n2\nrun\nback message\ngo 1.45\ngo #12\nrewind\n",
    );
    let place = |answer: usize| {
        let line = answers[answer].lines().find(|line| line.starts_with('@')).expect("an event");
        line.split_once("  ").expect("its number").0.to_owned()
    };
    assert_eq!([0, 1, 2, 3, 4, 5].map(place), ["@1", "@2", "@3", "@2", "@1", "@2"]);
    assert!(answers[11].contains("received") && answers[11].contains("#12"), "{}", answers[11]);
    assert!(answers[12].contains("before the first event"), "{}", answers[12]);
}

#[test]
fn a_state_is_explained_back_to_the_request_that_led_to_it() {
    let leads = "nodes.exists(n, n.state.role == 'leader')";
    let said = format!(
        "run {leads}\nback {leads}\ngo 1.45\nwhy last_index n1\nback change last_index n1\nstate n1\nwhy no n1\n"
    );
    let output = say(&scenario("lin-kv-forgets.json"), &said);
    let told = String::from_utf8(output.stdout).expect("it is text");
    let answers: Vec<&str> = told.split("\n> ").skip(1).collect();
    assert!(answers[0].contains("role: ") && answers[0].contains("→ \"leader\""), "{}", answers[0]);
    assert!(answers[1].contains("no matching event before this one"), "{}", answers[1]);
    let why: Vec<&str> = answers[3].lines().skip(1).collect();
    assert_eq!(why[0], "last_index of n1 is 4; before it was 3");
    assert!(why[1].contains("  n1  received raft #") && why[2].contains("  n2  received write #"), "{why:?}");
    assert!(why[3].ends_with("requested write key 0 = 2 (process 1, 1.400 s)"), "{why:?}");
    assert!(answers[4].contains("last_index: 3 → 4"), "{}", answers[4]);
    assert!(answers[5].contains("\"last_index\":4"), "{}", answers[5]);
    assert!(answers[6].contains("n1 has had no field `no` so far; its fields: role, term"), "{}", answers[6]);
}

#[test]
fn a_failure_that_would_not_have_been_is_kept_as_a_scenario() {
    let place = tempfile::tempdir().expect("a directory");
    let file = place.path().join("spared.json");
    let answers = answers(
        &scenario(UNTOLD),
        &format!("run anomaly\ngo 1.2\nwithout wipe\nbranches\nsave {}\n", file.display()),
    );
    assert!(answers[0].contains("! element 7"), "{}", answers[0]);
    let spared = &answers[2];
    for words in [
        "branch 1: without the next wipe at 1.200 s",
        "original: INVALID, Lost element: ",
        "branch 1: valid",
        "the first difference is at 1.",
    ] {
        assert!(spared.contains(words), "{words}: {spared}");
    }
    assert!(
        answers[3].contains("* 1  valid  without the next wipe at 1.200 s, from branch 0"),
        "{}",
        answers[3]
    );
    let again = test_with(&["--schedule", file.to_str().expect("a path of letters")]);
    assert!(again.stdout().contains(": valid, as expected"), "{}{}", again.stdout(), again.stderr());
}

#[test]
fn a_fault_can_be_skipped_from_the_violation_that_it_caused() {
    for (name, command, change, effect) in [
        ("lin-kv-forgets.json", "without kill", "without the kill at 1.500 s", "has a different result"),
        (UNTOLD, "without partition", "without the partition at 1.000 s", "no message differs"),
        (UNTOLD, "without", "without the wipe at 1.500 s", "branch 1: valid"),
    ] {
        let answer = &answers(&scenario(name), &format!("run anomaly\n{command}\n"))[1];
        assert!(answer.contains(change) && answer.contains("original: INVALID"), "{answer}");
        assert!(answer.contains(effect), "{answer}");
    }
    let refused = String::from_utf8(say(&scenario(UNTOLD), "without kill\n").stdout).expect("it is text");
    assert!(refused.contains("there is no kill in this run; its faults: partition, wipe"), "{refused}");
}

#[test]
fn an_anomaly_stops_at_the_node_that_gave_the_wrong_reply() {
    let answer = &answers(&scenario(UNTOLD), "run anomaly\n")[0];
    assert!(answer.contains("  n2  received read"), "{answer}");
}

#[test]
fn whatever_is_changed_is_where_the_runs_part() {
    let what_if = [
        ("lose", "is lost (loss)"),
        ("delay 50", "branch 2: "),
        ("duplicate 5", "branch 3: "),
        ("kill n2 for 300", "branch 4: "),
        ("pause n2", "branch 5: "),
        ("cut n2 -> n1", "is lost (partition)"),
        ("reseed 7", "branch 7: "),
    ];
    let said: String =
        what_if.iter().map(|(said, _)| format!("branch 0\ngo 1.35\nrun message raft\n{said}\n")).collect();
    let answers = answers(&scenario("lin-kv-forgets.json"), &said);
    for ((said, expected), told) in what_if.iter().zip(answers.iter().skip(3).step_by(4)) {
        assert!(told.contains(expected), "{expected}: {told}");
        let (_, at) =
            told.split_once("the first difference is at ").unwrap_or_else(|| panic!("{said}: {told}"));
        let at: f64 = at.split(' ').next().and_then(|at| at.parse().ok()).expect("a time");
        assert!(at >= 1.35, "{told}");
    }
}

#[test]
fn what_cannot_be_said_or_done_is_told_in_a_line() {
    let lines = [
        ("jump", "unknown command `jump`"),
        ("why", "usage: why FIELD [NODE]"),
        ("go n1", "or #MESSAGE, found `n1`"),
        ("go #999999", "there is no message #999999"),
        ("state n9", "unknown node n9; the nodes are n1, n2, n3"),
        ("run nodes.all(n, n.stat", "column"),
        ("lose", "this event receives no message"),
        ("lose #0", "and network faults do not apply to client messages"),
        ("kill n9", "unknown node n9"),
        ("branch 7", "there is no branch 7"),
    ];
    let said: Vec<_> = lines.iter().map(|(line, _)| *line).collect();
    let output = say(&scenario(UNTOLD), &said.join("\n"));
    assert_eq!(output.status.code(), Some(1));
    let told = String::from_utf8(output.stdout).expect("it is text");
    for ((line, expected), answer) in lines.iter().zip(told.split("\n> ").skip(1)) {
        assert!(answer.starts_with(line) && answer.contains(expected), "{expected}: {answer}");
        assert_eq!(answer.trim_end().lines().count(), 2, "{answer}");
    }
}

#[test]
fn a_plugin_can_lose_its_process_but_has_no_files_or_sockets() {
    let run = scenario(UNTOLD);
    assert!(answers(&run, "go 1.2\nkill-process n1\n")[1].contains("branch 1: kill-process n1"));
    for fault in ["reset", "bit-flip", "truncate"] {
        let output = say(&run, &format!("{fault} n1\n"));
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!output.status.success() && text.contains("needs a run with --program"), "{fault}: {text}");
    }
}

#[test]
fn a_run_that_cannot_be_debugged_is_refused_in_a_line() {
    let empty = tempfile::tempdir().expect("a directory");
    let gone = empty.path().join("gone.json");
    std::fs::write(&gone, r#"{"plugin": {"name": "gone"}, "test": "-w echo"}"#).expect("it can be written");
    let native = empty.path().join("native.json");
    std::fs::write(&native, r#"{"program": ["/usr/bin/true"], "test": "-w echo"}"#)
        .expect("it can be written");
    for (run, complaint) in [
        (empty.path(), "has no schedule.json"),
        (&gone, "no plugin gone"),
        (&native, "native processes cannot be debugged"),
    ] {
        let output = say(run, "");
        let told = String::from_utf8(output.stderr).expect("it is text");
        assert!(!output.status.success() && told.contains(complaint) && told.lines().count() == 1, "{told}");
    }
}

#[test]
fn a_stored_run_is_debugged_as_it_was() {
    let run = test("-w echo --plugin echo --node-count 2 --time-limit 3 --seed 5 --no-report");
    let output = say(&run.store.path().join("latest"), "run message echo\nstate\nback n0\n");
    let told = String::from_utf8(output.stdout).expect("it is text");
    assert!(told.starts_with("echo on n0, n1: valid\n"), "{told}");
    assert!(told.contains("received echo #"), "{told}");
}

#[test]
fn ctrl_c_stops_what_takes_long_and_leaves_the_session() {
    let mut command = Command::new(host_executable());
    command.args(["debug"]).arg(scenario(LONG_SCENARIO)).env("GLOMERS_PLUGINS", plugins());
    let mut session = Process::start(&mut command);
    let slow = format!("run {}", slow_condition());
    for line in ["go @9", "kill n1", &slow] {
        session.say(line);
        while session.hear() != format!("> {line}") {}
    }
    session.signal(Signal::INT);
    assert!(session.hear().starts_with("cancelled"));
    session.say("branches");
    let ending = session.finish();
    assert!(ending.stdout.iter().any(|line| line.starts_with("* 1 ")), "{:?}", ending.stdout);
}

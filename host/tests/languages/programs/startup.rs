//! A server that does not start is explained, and one that does is a subject like any other. `tests/programs/startup` has both.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use host::{Simulation, SimulationError};

use super::{Session, snapshot, source};

fn table() -> PathBuf {
    source("startup/host.toml")
}

/// Runs a command on the server. Returns its output with single spaces, because long lines are wrapped.
fn run(session: &Session, status: i32, command: &str, flags: &str) -> String {
    let text = session.expect(status, format!("{command} --seed 1 --program {{}} {flags}").trim(), &table());
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing from: {text}");
    }
}

#[test]
#[ignore = "suite: go-servers"]
fn a_failed_start_gets_a_diagnosis_and_its_evidence() {
    with_language("go", |_| {
        let loopback = "n0 listens only on the loopback address 127.0.0.1:7000";
        for (flags, expected) in [
            (
                "--env MISTAKE=loopback",
                &[
                    loopback,
                    "n0, n1: 127.0.0.1:7000",
                    "client-n1 → n1:7000: 24 refused",
                    "log of n0:",
                    "starting",
                ][..],
            ),
            ("--env MISTAKE=loopback --env CLIENT=eager --nemesis pause --nemesis-interval 0.2", &[loopback]),
            ("--env MISTAKE=idle", &["n0, n1: nothing", "log of client-n0:", "connection refused"]),
            ("--env MISTAKE=deaf", &["n0:7000 sent its client nothing", r#""NEXT\n""#]),
            ("--env MISTAKE=hangs-up", &["accepted, no reply"]),
            ("--env MISTAKE=half-deaf", &[r#"to n0:7000: "NEXT\n" from n0:7000: nothing"#]),
            ("--env MISTAKE=deaf-at-first", &["although n0:7000 sent data"]),
            (
                "--env MISTAKE=refuses",
                &["although n0:7000 sent data", r#"from n0:7000: "ERR no leader \u{1b}[2J\n""#],
            ),
            (
                "--env MISTAKE=localhost",
                &["n0 dialled localhost:7002, but it is n1 that listens", "out of scope"],
            ),
            (
                "--env MISTAKE=peers",
                &["n1 died before it was ready", "n0 listens only on the loopback address 127.0.0.1:7001"],
            ),
            ("--env CLIENT=localhost", &["client program that dialled localhost:7000", "as in n0:7000"]),
            ("--env CLIENT=no-in-reply-to", &["a message without `in_reply_to`"]),
            ("-- --port 1", &["usage message", "flag provided but not defined: -port", "the data directory"]),
        ] {
            let text = run(&Session::new(), 255, "test --no-report", flags);
            assert_contains(&text, expected);
            for wrong in ["INVALID", "reply to the `src`", "tcp/", "flushes", "\x1b"] {
                assert!(!text.contains(wrong), "{flags}: {text}");
            }
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_hunt_searches_only_if_the_server_serves_without_faults() {
    with_language("go", |_| {
        let hunt = "hunt --no-report --runs 1 --for 1h --nemesis pause";
        for (flags, expected) in [
            (
                "--env MISTAKE=refuses --env CLIENT=eager",
                &["the run without faults failed", "from n0:7000: \"ERR"][..],
            ),
            ("--env MISTAKE=polls --node-count 1", &["had not become ready", "limit of simulated events"]),
        ] {
            let session = Session::new();
            let text = run(&session, 2, hunt, flags);
            assert_contains(&text, expected);
            assert!(!text.contains("hunting with"), "{text}");
            assert_contains(&session.latest("node-logs/n0.log"), &["starting"]);
        }
        let slow = "--env MISTAKE=slow --env CLIENT=eager --time-limit 30";
        assert_contains(&run(&Session::new(), 2, hunt, slow), &["no violations found"]);
        let text = run(&Session::new(), 1, &format!("{hunt} --first"), "--env MISTAKE=repeats");
        assert_contains(&text, &["Duplicate ID"]);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_server_starts_on_a_fast_processor() {
    with_language("go", |_| {
        let session = Session::new();
        run(&session, 0, "test --no-report", "--env MISTAKE=sleeps --scheduling-jitter 200");
        assert_contains(&session.latest("node-logs/n0.log"), &["slept for 1s"]);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_time_limit_ends_the_runs_before_a_hunt_without_a_verdict() {
    with_language("go", |_| {
        let text = run(
            &Session::new(),
            2,
            "hunt --no-report --for 1ms --json",
            "--env MISTAKE=polls --node-count 20",
        );
        assert_contains(&text, &[r#""verdict":"unknown""#, "ended before its first run"]);
    });
}

#[test]
#[ignore = "suite: go-servers browser"]
fn an_operation_names_its_node_and_the_logs_open_at_the_violation() {
    with_language("go", |_| {
        let session = Session::new();
        let scenario = r#"{"test":"-w unique-ids --node-count 2 --time-limit 2 --env MISTAKE=repeats","schedule":[
            {"at":0.1,"node":"n0","f":"generate"},{"at":0.5,"node":"n1","f":"generate"}]}"#;
        session.write("scenario.json", scenario);
        session.expect(1, "test --schedule scenario.json --program {}", &table());
        let page = fs::canonicalize(session.path().join("store/latest/report.html")).unwrap();
        let mut browser = Browser::open(&page);
        assert_contains(&browser.text("#pane-logs .scroll"), &["0.500 s"]);
        browser.eval("select({ kind: 'op', id: 1 })");
        assert_contains(&browser.text("#detail").replace('\n', ""), &["noden1"]);
        assert!(browser.complaints.is_empty(), "{:?}", browser.complaints);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_simulation_runs_a_server() {
    with_language("go", |_| {
        let session = Session::new();
        let simulation = Simulation::program(table()).store(session.path());
        simulation.seeds(1..=1).unwrap();
        let repeats = simulation.clone().flags("--env MISTAKE=repeats").seeds(1..=1);
        let Err(SimulationError::Failed(failure)) = repeats else { panic!("{repeats:?}") };
        assert_contains(&failure.description, &["Duplicate ID"]);
        let loopback = simulation.flags("--env MISTAKE=loopback").hunt(1);
        let Err(SimulationError::Inconclusive(reason)) = loopback else { panic!("{loopback:?}") };
        assert_contains(&reason, &["loopback address", "dialled:"]);
        let missing = Simulation::program(session.path().join("host.toml")).seeds(1..=1);
        assert!(matches!(missing, Err(SimulationError::Setup(_))), "{missing:?}");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn dev_watches_the_server_its_client_its_files_and_its_table() {
    with_language("go", |_| {
        let (session, original) = (Session::new(), source("startup"));
        for (path, bytes) in snapshot(&original) {
            let name = path.strip_prefix(&original).unwrap().to_str().unwrap();
            session.write(name, str::from_utf8(&bytes).unwrap());
        }
        let mut dev = Process::start(Command::new(host_executable()).arg("dev").current_dir(session.path()));
        let mut hear = |expected: &str| while !dev.hear().contains(expected) {};
        hear("all pass");
        // The server is built before its client, so each change hides the result of the one before.
        for (file, old, new, expected) in [
            ("prefix.txt", "ID", "WRONG", "WRONG"),
            ("host.toml", "env = {", "env = { MISTAKE = 'port',", "port 8080"),
            ("client/main.go", "log.Print(err)", "inClient(log.Print)", "undefined: inClient"),
            ("server/main.go", "log.Println(\"starting\")", "inServer()", "undefined: inServer"),
        ] {
            let text = fs::read_to_string(original.join(file)).unwrap();
            session.write(file, &text.replace(old, new));
            hear(expected);
        }
    });
}

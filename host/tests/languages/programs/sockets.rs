//! Sockets between Go programs. `differential` compares their errors with those of Linux.

use std::path::Path;
use std::process::Command;

use glomers_test_support::chromium::Browser;
use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools;
use glomers_test_support::tools::with_language;

use super::{Session, source};
use crate::support::PATIENCE;

/// Runs `host` on the register, which replicates over the transport that `arguments` select.
fn on_register(session: &Session, status: i32, words: &str, arguments: &str) -> String {
    let words = format!("{words} -w lin-kv --node-count 3 --seed 1 --program {{}} -- {arguments}");
    session.expect(status, &words, &source("register"))
}

/// Runs `check` with a function that runs `host` on Debian's Go sources, checks its exit status, and returns its output.
/// The sources must include `package`.
pub(super) fn with_debian_sources(
    package: &str,
    check: impl FnOnce(&Session, &dyn Fn(i32, &str, &Path) -> String),
) {
    let sources = tools::go_sources(package);
    with_language("go", |_| {
        let session = Session::new();
        check(&session, &|status, words, program| {
            let mut command = Command::new(host_executable());
            command.current_dir(session.path()).env("GO111MODULE", "off").env("GOPATH", &sources);
            let output =
                output_within(command.args(words.split(' ')).arg("--program").arg(program), PATIENCE);
            let text = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
            assert!(super::has_status(&output, status), "host {words}: {}\n{text}", output.status);
            text
        });
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_register_is_valid_and_repeatable_on_each_transport_and_a_hunt_finds_its_bugs() {
    with_language("go", |_| {
        let session = Session::new();
        let faults = "partition,kill,pause,loss,duplicate,reset,kill-process";
        let test = format!(
            "test --check-determinism --liveness --time-limit 20 --rate 20 --values 2 --nemesis {faults} --nemesis-interval 3"
        );
        for transport in ["http", "rpc", "tcp", "udp"] {
            on_register(&session, super::NO_VIOLATION, &test, &format!("-transport {transport}"));
        }
        on_register(&session, 0, "hunt --runs 20 --for 1h", "-transport tcp");
        for bug in ["late-reply", "no-sync"] {
            let hunt = "hunt --runs 100 --first --for 1h";
            let text = on_register(&session, 1, hunt, &format!("-transport tcp -bug {bug}"));
            assert!(text.contains("not-linearizable"), "{bug}: {text}");
            session.expect(0, "test --schedule store/latest/schedule.json", session.path());
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn rounds_that_hold_and_repeat_segments_replay_byte_for_byte() {
    with_language("go", |_| {
        for seed in 1000..1012 {
            let session = Session::new();
            let flags = "--swarm --strategies --nemesis partition,kill,pause,duplicate,reset --no-report";
            let words = format!("test {flags} -w lin-kv --node-count 3 --seed {seed} --program");
            let mut command = Command::new(host_executable());
            command.current_dir(session.path()).args(words.split(' ')).arg(source("register"));
            let status = output_within(&mut command, PATIENCE).status.code().unwrap();
            let journal = session.latest("journal.jsonl");
            session.expect(status, "test --schedule store/latest/schedule.json --no-report", session.path());
            assert!(session.latest("journal.jsonl") == journal, "seed {seed}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers browser"]
fn the_report_hides_segments_and_shows_the_text_of_a_selected_one() {
    with_language("go", |_| {
        let session = Session::new();
        let test = "test --time-limit 10 --rate 30 --values 2 --nemesis partition,reset --nemesis-interval 1";
        on_register(&session, 0, test, "-transport http");
        let mut browser = Browser::open(&session.path().join("store/latest/report.html"));
        assert!(browser.text("#pane-messages").contains("segments hidden"));
        browser.eval(
            "select({ kind: 'message', id: run.messages.type.indexOf(run.types.indexOf('tcp/data')) })",
        );
        assert!(browser.text("#detail").contains("HTTP/1.1"), "{}", browser.text("#detail"));
        assert_eq!(browser.complaints, [""; 0]);
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn connections_pass_nettest_and_carry_tls() {
    with_debian_sources("golang.org/x/net/nettest", |session, host| {
        host(0, "test -w echo --node-count 2 --time-limit 20 --rate 2 --seed 1", &source("nettest"));
        assert!(session.latest("node-logs/n0.log").contains("all connections passed"));
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn outside_the_simulator_no_address_of_another_machine_is_used() {
    with_language("go", |_| {
        let mut command = Command::new("sh");
        let init =
            r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
        command.args(["-c", r#"echo "$2" | "$0" --program "$1""#, host_executable()]);
        let output = output_within(command.arg(source("register")).arg(init), PATIENCE);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && text.contains("only in the simulator"), "{text}");
    });
}

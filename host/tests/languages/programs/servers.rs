//! Servers with client programs, as `[server]` in `host.toml` describes them, and the faults of their machines.

use std::process::Command;

use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, root};

use super::sockets::with_debian_sources;
use super::{NO_VIOLATION, Session, source};
use crate::support::PATIENCE;

fn on_counter(session: &Session, status: i32, words: &str) -> String {
    session.expect(status, &format!("{words} --seed 1 --program {{}}"), &source("counter/host.toml"))
}

#[test]
#[ignore = "suite: go-servers"]
fn a_server_gets_its_configuration_may_start_slowly_and_keeps_its_client() {
    with_language("go", |_| {
        let session = Session::new();
        on_counter(&session, 0, "test --check-determinism --liveness --nemesis kill,pause,partition");
        let log = session.latest("node-logs/n1.log");
        assert!(
            log.matches("stdout: n1 [2@10.0.0.2 n0:7000,n2:7000] hello n1 { of n0,n1,n2 }").count() > 1,
            "{log}"
        );
        assert!(log.contains("client: "), "{log}");
        assert!(log.find("stdout: n1") < log.find("greeted"), "both streams share one order: {log}");
        assert_eq!(session.latest("journal.jsonl").matches("init_ok").count(), 3, "no client restarts");
        session.expect(0, "test --schedule store/latest/schedule.json", session.path());
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn each_fault_of_a_machine_breaks_only_the_server_that_ignores_it() {
    with_language("go", |_| {
        for (fault, design, status, expected) in [
            ("kill", "no-sync", 1, "Duplicate ID"),
            ("kill-process", "no-sync", 0, "connection refused"),
            ("reset", "syncs", 0, "connection reset by peer"),
            ("truncate", "syncs", 1, "Duplicate ID"),
            ("truncate", "checks", 2, "the file is damaged"),
            ("bit-flip", "syncs", 1, "Duplicate ID"),
            ("bit-flip", "checks", super::NO_VIOLATION, "the file is damaged"),
        ] {
            let session = Session::new();
            let flags =
                format!("--node-count 1 --time-limit 60 --rate 3 --nemesis {fault} --env DESIGN={design}");
            let text =
                on_counter(&session, status, &format!("test {flags}")) + &session.latest("node-logs/n0.log");
            assert!(text.contains(expected), "{fault}, {design}: {text}");
            session.expect(status, "test --schedule store/latest/schedule.json", session.path());
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_failure_that_is_not_the_servers_gives_no_verdict() {
    with_language("go", |_| {
        for (design, cause) in [
            (
                "needs-internet",
                "looked up the name \"license.invalid\", which is outside the simulated cluster",
            ),
            ("fragile-client", "lost its client program, which exited with status 1"),
        ] {
            let text =
                on_counter(&Session::new(), 255, &format!("test --nemesis kill --env DESIGN={design}"));
            assert!(text.contains(cause) && !text.contains("INVALID"), "{text}");
        }
    });
}

#[test]
fn a_mistake_in_the_server_table_is_named_before_anything_is_built() {
    for (line, expected) in [
        ("arg = []", "host.toml, line 4: unknown field `arg`"),
        ("args = ['--id={nod}']", "`args` of [server]: \"--id={nod}\" has an invalid placeholder `nod`"),
        ("env = { A = '{peers:{ip}' }", "`env` of [server]"),
        ("flags = '--no-such-flag'", "`flags` of [server]"),
        ("files = { 'a.conf' = 'host.toml' }", "\"a.conf\" is no absolute path"),
        ("files = { '/a.conf' = 'missing.conf' }", "cannot read missing.conf"),
    ] {
        let session = Session::new();
        session.write("host.toml", &format!("[server]\npackage = './server'\nclient = 'client'\n{line}\n"));
        let text = session.expect(254, "hunt -w echo", session.path());
        assert!(text.contains(expected), "{line}: {text}");
    }
}

#[test]
#[ignore = "suite: go-servers"]
fn the_debugger_injects_the_faults_of_a_machine() {
    with_language("go", |_| {
        let session = Session::new();
        on_counter(&session, 0, "test --node-count 1 --time-limit 3");
        let script = r#"printf 'go 1\nreset n0\nbit-flip n0\ntruncate n0\n' | "$0" debug store/latest"#;
        let mut command = Command::new("sh");
        command.current_dir(session.path()).args(["-c", script, host_executable()]);
        let text = String::from_utf8(output_within(&mut command, PATIENCE).stdout).unwrap();
        for branch in ["branch 1: reset n0", "branch 2: bit-flip n0", "branch 3: truncate n0"] {
            assert!(text.contains(branch), "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn hashicorp_raft_passes_a_hunt_on_its_own_time_scale() {
    with_debian_sources("github.com/hashicorp/raft", |_, host| {
        let example = root().join("plugins/third-party/servers/hashicorp-raft/host.toml");
        host(
            super::NO_VIOLATION,
            "test --seed 1 --time-limit 10 --nemesis kill,partition --nemesis-interval 3 --check-determinism",
            &example,
        );
        let without_code = root().join("plugins/third-party/servers/no-client-code/host.toml");
        host(
            super::NO_VIOLATION,
            "test --seed 1 --time-limit 10 --nemesis kill,partition --nemesis-interval 3",
            &without_code,
        );
        // The library has a liveness bug, which is in plugins/third-party/diagnoses.md.
        let text = host(super::NO_VIOLATION, "hunt --runs 3 --for 1h --seed 100 --liveness=off", &example);
        assert!(text.contains("--failover-time") && text.contains("kill-process"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-large-servers"]
fn large_servers_are_deterministic_and_their_scenarios_fail() {
    with_debian_sources("go.etcd.io/etcd", |session, host| {
        for (server, flags) in [
            ("hashicorp-raft", "--time-limit 20 --nemesis-interval 3"),
            ("etcd", "--time-limit 20 --nemesis-interval 3"),
            ("nats", "--time-limit 60 --nemesis-interval 8 --env SYNC_INTERVAL=always"),
        ] {
            let example = root().join("plugins/third-party/servers").join(server);
            let table = example.join("host.toml");
            host(
                NO_VIOLATION,
                &format!("test --seed 1 --nemesis kill,partition --check-determinism {flags}"),
                &table,
            );
            for scenario in std::fs::read_dir(example.join("scenarios")).unwrap() {
                session.write("scenario.json", &std::fs::read_to_string(scenario.unwrap().path()).unwrap());
                host(0, "test --schedule scenario.json", &table);
            }
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn a_failover_that_is_slow_only_after_a_partition_stretches_only_some_runs() {
    with_language("go", |_| {
        let (session, program) = (Session::new(), source("failover"));
        for (more, is_split) in [("-- crash", true), ("-- lease", false), ("--failover-time 12s", false)] {
            let words = format!(
                "hunt -w unique-ids --node-count 3 --nemesis reset --latency 1 --runs 2 --for 1h --program {{}} {more}"
            );
            let text = session.expect(0, &words, &program);
            assert!(text.contains("--failover-time"), "{text}");
            assert_eq!(
                [text.contains("--crash-failover 1"), text.contains("if it crashes")],
                [is_split; 2],
                "{text}"
            );
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn polling_over_a_socket_is_slowed_down_and_fails_only_if_it_never_ends() {
    with_language("go", |_| {
        for (duration, status) in [("4m", 0), ("100h", 1)] {
            let words = format!(
                "test -w unique-ids --node-count 2 --rate 20 --time-limit 1 --latency 1 --liveness --message-loops slow --seed 1 \
                 --no-report --program {{}} -- {duration}"
            );
            let text = Session::new().expect(status, &words, &source("poller"));
            assert!(text.contains("as in a livelock"), "{text}");
            assert_eq!(text.contains("No progress"), status == 1, "{text}");
        }
    });
}

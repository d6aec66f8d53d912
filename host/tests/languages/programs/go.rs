//! Go programs: goroutines, faults, files, limits, and the commands that run a test again.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;

use super::{Session, snapshot, source};

pub(super) fn with_go(check: impl FnOnce(Session, &Path)) {
    with_language("go", |_| check(Session::new(), &source("go")));
}

#[test]
#[ignore = "suite: go-programs"]
fn a_solution_passes_its_challenge_and_its_files_are_unchanged() {
    with_go(|session, go| {
        let before = snapshot(go);
        let text = session.expect(0, "challenges 3c --program {}", go);
        assert!(text.contains("pass"), "{text}");
        assert_eq!(snapshot(go), before);
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_seed_gives_the_same_run_under_all_faults() {
    with_go(|session, go| {
        let faults = "partition,one-way,pause,loss,duplicate,slow,skew,slow-disk";
        let test = format!(
            "test -w broadcast --time-limit 8 --nemesis {faults} --nemesis-interval 1 --seed 3 --program {{}}"
        );
        let runs = [(); 2].map(|()| {
            session.expect(0, &test, go);
            (session.latest("journal.jsonl"), session.latest("node-logs/n1.log"))
        });
        assert!(runs[0].1.contains("stderr: 2030/01/01 00:00:00 received"), "{}", runs[0].1);
        assert!(runs[0] == runs[1]);
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn busy_loops_let_virtual_time_pass() {
    with_go(|session, go| {
        drop(session.expect(
            0,
            "test -w echo --node-count 1 --time-limit 2 --seed 1 --program {} -- busy",
            go,
        ))
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn nodes_have_different_process_ids() {
    with_go(|session, go| {
        drop(session.expect(0, "test -w unique-ids --rate 50 --time-limit 2 --seed 1 --program {}", go))
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_hunt_finds_a_lost_update_and_every_command_replays_it() {
    with_go(|session, go| {
        let hunt = "hunt -w g-counter --node-count 1 --time-limit 3 --runs 40 --for 10m --program {} --";
        let text = session.expect(0, &format!("{hunt} counter"), go);
        assert!(text.contains("--seed N -- counter"), "{text}");
        let text = session.expect(1, &format!("{hunt} lost-update"), go);
        assert!(text.contains("replay: ") && !text.contains("--seed N"), "{text}");
        let schedule = session.latest("schedule.json");
        assert!(schedule.matches("\"f\":\"add\"").count() <= 6, "{schedule}");
        session.write("bug.json", &schedule);
        assert!(session.expect(0, "test --schedule bug.json", go).contains("as expected"));
        session.expect(1, "test --schedule bug.json --program {} -- counter", go);
        assert!(session.expect(0, "why bug.json --budget 1h", go).contains("fault"));
        session.expect(0, "shrink bug.json", go);
        session.expect(0, "debug bug.json", go);
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_missing_retry_and_a_deadlocked_queue_lose_values() {
    with_go(|session, go| {
        for bug in ["no-retry", "worker-queue"] {
            let text = session.expect(
                1,
                &format!("hunt -w broadcast --first --runs 20 --for 10m --program {{}} -- {bug}"),
                go,
            );
            assert!(text.contains("lost-element"), "{text}");
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn only_synced_data_is_sure_to_survive_a_kill() {
    with_go(|session, go| {
        let test = "test -w broadcast --node-count 1 --concurrency 30 --rate 20 --time-limit 8 --nemesis kill --nemesis-interval 1 --seeds 4 --no-shrink";
        session.expect(0, &format!("{test} --program {{}} -- synced"), go);
        session.expect(1, &format!("{test} --program {{}} -- unsynced"), go);
        let hunt =
            "hunt -w broadcast --node-count 1 --time-limit 2 --first --runs 50 --program {} -- unsynced";
        assert!(session.expect(1, hunt, go).contains("lost-element"));
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_panic_is_a_crash_with_its_message() {
    with_go(|session, go| {
        let text = session.expect(1, "test -w echo --time-limit 2 --seed 1 --program {} -- panic", go);
        assert!(text.contains("panic: assignment to entry in nil map"), "{text}");
        assert!(session.latest("results.json").contains(&format!("({}:", go.join("main.go").display())));
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_limit_of_the_simulator_gives_no_verdict_and_names_the_native_command() {
    with_go(|session, go| {
        for (flags, mode, cause) in [
            ("--nemesis skew,partition", "socket", "tried to reach port 1 of its own machine"),
            ("--rate 10", "subprocess", "uses subprocesses"),
            ("--event-timeout 100ms", "endless", "computed for 100ms"),
            ("--max-memory 32MiB", "memory", "more than 32 MiB of memory (--max-memory)"),
            ("--rate 10", "configured", "could not open \"/settings.json\""),
            ("--max-disk 100KiB", "files", "for its files (--max-disk)"),
        ] {
            let text = session.expect(
                255,
                &format!("test -w echo --time-limit 2 --seed 1 {flags} --program {{}} -- {mode}"),
                go,
            );
            assert!(text.contains(cause) && !text.contains("INVALID"), "{text}");
            let advice = text.lines().find_map(|line| line.split_once(" && host test ")).unwrap().1;
            assert!(
                advice.ends_with(&format!("node.bin -- {mode}"))
                    && !advice.contains("skew")
                    && !advice.contains("--max"),
                "{text}"
            );
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn under_maelstrom_a_program_sees_only_its_arguments_and_variables() {
    with_go(|session, go| {
        let mut node = Command::new(host_executable());
        node.arg("--program").arg(go).args(["--env", "MODE=a b", "--", "surroundings", "x"]);
        let mut node = node
            .current_dir(session.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let request = r#"{"src":"c1","dest":"n1","body":{"type":"echo","msg_id":2}}"#;
        writeln!(node.stdin.take().unwrap(), "{request}").unwrap();
        let output = node.wait_with_output().unwrap();
        let reply = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success());
        assert!(
            reply.contains("[surroundings x] [HOME=/home MODE=a b PWD=/ TMPDIR=/tmp] [d home/ d tmp/]"),
            "{reply}"
        );
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn dev_rebuilds_a_program_in_a_workspace_when_it_is_saved() {
    with_go(|session, go| {
        for name in ["go.mod", "main.go", "node.go"] {
            session.write(&format!("solution/{name}"), &fs::read_to_string(go.join(name)).unwrap());
        }
        session.write("go.work", "go 1.21\n\nuse ./solution\n");
        let mut dev = Command::new(host_executable());
        dev.args(["dev", "--program", "solution", "-w", "echo", "--", "--time-limit", "2"])
            .current_dir(session.path());
        let mut dev = Process::start(&mut dev);
        let mut wait_for =
            |text: &str| std::iter::repeat_with(|| dev.hear()).find(|line| line.contains(text));
        assert!(wait_for("solution").unwrap().contains("all pass"));
        session.write("solution/extra.go", "package main\n\nvar x = missing\n");
        assert!(wait_for("solution").unwrap().contains("does not compile"));
        assert!(wait_for("extra.go").unwrap().contains("undefined: missing"));
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_seed_gives_the_same_run_before_and_after_the_program_is_optimized() {
    with_go(|session, go| {
        let cache = session.path().join("cache");
        let run = |flags: &str| {
            let mut host = Command::new(host_executable());
            host.current_dir(session.path()).env("GLOMERS_CACHE", &cache);
            host.args(["test", "--seed", "3", "--program"]).arg(go).args(flags.split(' '));
            let output = glomers_test_support::process::output(&mut host);
            let log = String::from_utf8_lossy(&output.stderr);
            if cfg!(target_arch = "x86_64") {
                assert_eq!(log.contains("optimizing"), flags.contains("endless"), "{log}");
            }
            (output.status.code(), super::tiers_in(&cache))
        };
        let light = "-w broadcast --time-limit 8 --nemesis partition,pause --nemesis-interval 1";
        let files = || (session.latest("journal.jsonl"), session.latest("node-logs/n1.log"));
        assert_eq!(run(light), (Some(0), 1));
        let before = files();
        // Optimized code might stay within the limit on CPU time, so it decides this run.
        let tiers = if cfg!(target_arch = "x86_64") { 2 } else { 1 };
        assert_eq!(run("-w echo --event-timeout 100ms -- endless"), (Some(255), tiers));
        assert_eq!(run(light), (Some(0), tiers));
        assert!(files() == before);
    });
}

#[cfg(target_arch = "x86_64")]
#[test]
#[ignore = "suite: go-programs"]
fn light_commands_add_up_to_optimized_code() {
    with_go(|session, go| {
        let cache = session.path().join("cache");
        let tiers_after_run = || {
            let mut host = Command::new(host_executable());
            host.current_dir(session.path()).env("GLOMERS_CACHE", &cache);
            host.args("test -w echo --rate 500 --time-limit 10 --no-report --program".split(' ')).arg(go);
            assert!(glomers_test_support::process::output(&mut host).status.success());
            super::tiers_in(&cache)
        };
        assert_eq!(tiers_after_run(), 1);
        assert!((0..1000).any(|_| tiers_after_run() == 2));
    });
}

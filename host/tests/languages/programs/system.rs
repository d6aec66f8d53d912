//! What a crash leaves of the files of a program, and how its input falls into reads.

use glomers_test_support::tools::with_language;
use serde_json::json;

use super::{Session, source};

/// Runs `host` on a design of `system.rs`, checks the exit status, and returns the output.
fn expect(session: &Session, status: i32, words: &str, design: &str) -> String {
    let words = format!("{words} -w unique-ids --node-count 1 --seed 1 --program {{}} -- {design}");
    session.expect(status, &words, &source("rust/system.rs"))
}

#[test]
#[ignore = "suite: rust-programs long-runs"]
fn a_default_hunt_finds_each_durability_bug() {
    with_language("rust", |_| {
        for design in ["no-sync", "no-directory-sync", "no-parent-sync", "wrong-file", "rewrite-in-place"] {
            let session = Session::new();
            let text = expect(&session, 1, "hunt --runs 2000 --first", design);
            let replayed = session.expect(0, "test --schedule store/latest/schedule.json", session.path());
            assert!(replayed.contains("duplicate-id"), "{design}: {replayed}");
            assert!(text.to_lowercase().contains("duplicate id"), "{design}: {text}");
        }
    });
}

#[test]
fn a_default_hunt_passes_durable_programs_and_does_not_kill_one_that_only_logs() {
    with_language("rust", |_| {
        for (design, is_killed) in [("rename", true), ("append", true), ("log-only", false)] {
            let text = expect(&Session::new(), 0, "hunt --runs 100", design);
            assert_eq!(
                text.lines().any(|line| line.starts_with("hunting with") && line.contains("kill")),
                is_killed,
                "{design}: {text}"
            );
        }
    });
}

#[test]
fn lines_share_a_read_on_an_idle_machine_and_after_a_pause() {
    with_language("rust", |_| {
        let session = Session::new();
        for load in
            ["--rate 2000 --time-limit 2", "--rate 20 --time-limit 5 --nemesis pause --nemesis-interval 0.5"]
        {
            let words = format!("test --concurrency 10 {load}");
            assert!(expect(&session, 1, &words, "one-line-per-read").contains("two lines shared a read"));
            expect(&session, 0, &words, "buffered");
        }
    });
}

#[test]
fn a_long_line_spans_reads_in_a_new_test_in_its_replay_and_in_a_written_scenario() {
    const FAILURE: &str = "a line spanned two reads";
    with_language("rust", |_| {
        let (session, program) = (Session::new(), source("rust/system.rs"));
        assert!(expect(&session, 1, "test --time-limit 5", "complete-lines").contains(FAILURE));
        let replayed = session.expect(1, "test --schedule store/latest/schedule.json", &program);
        assert!(replayed.contains(FAILURE), "{replayed}");

        let requests: Vec<_> = (1..20).map(|at| json!({"at": at, "node": "n1", "f": "generate"})).collect();
        let scenario = json!({"test": "-w unique-ids --nodes n1 --time-limit 20", "schedule": requests});
        session.write("scenario.json", &scenario.to_string());
        for (design, status) in [("complete-lines", 1), ("buffered", 0)] {
            let words = format!("test --schedule scenario.json --program {{}} -- {design}");
            assert_eq!(session.expect(status, &words, &program).contains(FAILURE), status == 1);
        }
    });
}
